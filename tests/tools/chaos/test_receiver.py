"""The chaos receiver detects each kind of delivery error."""

from dataclasses import replace

import pytest

from tests.tools.chaos.receiver import Arrival, ClusterFault, failing_periods, judge

FAULT = ClusterFault("c1", "kill a follower", ["n2"], began_s=10, repaired_s=30)


def arrival(
    at_s: float, status: str, outcome: str = "accepted", severity: str = "warning", summary: str = "n2 is down."
) -> Arrival:
    return Arrival(at_s, "gateway1", outcome, "c1", "id", status, severity, 0, summary)


ALERT, END = arrival(15, "active"), arrival(40, "resolved")


@pytest.mark.parametrize(
    ("arrivals", "errors"),
    [
        ([ALERT, END], []),
        ([ALERT, END, arrival(45, "active")], []),
        ([], ["no alert names n2"]),
        ([arrival(15, "active", summary="n1 is down; n2 took over."), END], ["no alert names n2"]),
        ([arrival(15, "active", "webhook 500"), END], ["no alert names n2", "an end without its alert: id"]),
        ([ALERT, arrival(40, "resolved", "webhook hangs")], ["no end: id"]),
        ([ALERT, arrival(20, "resolved")], ["resolved while the fault lasted: id"]),
        ([ALERT, END, arrival(45, "active", severity="critical")], ["active again after its end: id"]),
    ],
)
def test_errors(arrivals: list[Arrival], errors: list[str]) -> None:
    assert judge(FAULT, arrivals).errors == errors


def test_second_fault_needs_distinct_notification() -> None:
    fault = replace(FAULT, relapse=replace(FAULT, began_s=35, repaired_s=39))
    repeat = arrival(38, "active")
    assert judge(fault, [ALERT, repeat, END]).errors == ["the second fault was not announced"]
    assert judge(fault, [ALERT, replace(repeat, repeat=1), END]).errors == []
    assert judge(fault, [ALERT, replace(repeat, repeat=1, at_s=39.5), END]).errors


def test_duplicates_are_counted_also_under_another_id() -> None:
    verdict = judge(FAULT, [ALERT, ALERT, replace(ALERT, id="other"), END])
    assert verdict.duplicates == 1
    assert verdict.other_ids == 1
    assert verdict.errors == ["no end: other"]


def test_no_heartbeat_is_due_between_a_rejection_and_its_retry() -> None:
    arrivals = [arrival(15, "active", "webhook 404"), arrival(25, "active"), END]
    assert list(failing_periods(arrivals)) == [("gateway1", 18, 25)]
