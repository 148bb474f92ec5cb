"""The sequence oracle accepts a correct history and detects each injected error."""

import math
from dataclasses import replace
from typing import Any, Final

import pytest

from tests.replays.judging.statements import Claim, FinalFault, FinalIncident, History, Notification, Row, StatedOutage
from tests.replays.sequences.judge import Verdict, false_seconds, judge, mistakes
from tests.replays.sequences.plan import SequenceTruth, TrueFault, TrueOutage

TRUTH: Final = SequenceTruth(
    (
        TrueFault(0, 40, "kill", "n1"),
        TrueFault(20, 50, "freeze", "n2"),
        TrueFault(80, 110, "slow_disk", "n3"),
        TrueFault(130, 150, "gateway_dropped", "n1", is_visible=False),
    ),
    (TrueOutage(20, 41),),
    end=200,
)
FROZEN: Final = FinalFault(21, 51, "frozen", "n2")
OTHERS: Final = (FinalFault(0, 41, "stopped", "n1"), FinalFault(82, 112, "slow_disk", "n3"))
OUTAGE: Final = StatedOutage(19, 42, 20, 23)
FIRST: Final = Notification(4, "warning", nodes=("n1",))
WORSE: Final = Notification(25, "critical", nodes=("n1", "n2"))
STUCK_LEADER: Final = SequenceTruth(
    (TrueFault(0, 30, "drop_received", "n1", is_visible=False),), (TrueOutage(0, 30, looks_idle=True),), end=200
)
STALL: Final = FinalFault(3, 33, "commits_stopped")
STALL_ALERT: Final = Notification(14, "warning")
UNREPORTED: Final = [Verdict.ABSENT_OUTAGE, Verdict.NO_CRITICAL_ALERT]


def verdicts(
    faults: tuple[FinalFault, ...] = (FROZEN,),
    outages: tuple[StatedOutage, ...] = (OUTAGE,),
    sent: tuple[Notification, ...] = (WORSE,),
    more: tuple[FinalIncident, ...] = (),
    *,
    may_guess: bool = False,
) -> list[Verdict]:
    history = History((FinalIncident(0, 112, "", (*OTHERS, *faults), outages), *more), (FIRST, *sent))
    return [judgment.verdict for judgment in judge(TRUTH, history, may_guess=may_guess)]


def test_correct_history_passes() -> None:
    assert verdicts() == [Verdict.RIGHT] * 3


@pytest.mark.parametrize(
    ("lie", "verdict"),
    [
        ({"faults": ()}, Verdict.MISSED),
        ({"faults": (replace(FROZEN, cause="unreachable"),)}, Verdict.VAGUE),
        ({"faults": (replace(FROZEN, cause="stopped", is_probable=True),), "may_guess": True}, Verdict.VAGUE),
        ({"faults": (replace(FROZEN, cause="stopped", is_probable=True),)}, Verdict.WRONG_CAUSE),
        ({"faults": (FROZEN, FinalFault(131, 150, "unreachable", "n1"))}, Verdict.BLAMED),
        ({"more": (FinalIncident(100, 120, "", ()),)}, Verdict.OVERLAP),
        ({"outages": (replace(OUTAGE, longest_s=45),)}, Verdict.WIDE_OUTAGE),
        ({"outages": (replace(OUTAGE, shortest_s=0),)}, Verdict.WIDE_OUTAGE),
        ({"outages": (replace(OUTAGE, until=math.inf, longest_s=math.inf),)}, Verdict.WIDE_OUTAGE),
        ({"sent": (WORSE, replace(WORSE, key=("incident", "space")))}, Verdict.DOUBLE_ALERT),
        ({"faults": (FROZEN, replace(FROZEN, cause="stopped"))}, Verdict.WRONG_CAUSE),
        ({"faults": (FROZEN, replace(FROZEN, node="n3", is_probable=True))}, Verdict.BLAMED),
        ({"faults": (FROZEN, FinalFault(20, 30, "slow_replication"))}, Verdict.INVENTED),
        ({"faults": (FROZEN, FinalFault(150, 160, "no_leader"))}, Verdict.INVENTED),
        ({"faults": (replace(FROZEN, since=0),)}, Verdict.WRONG_TIME),
        ({"faults": (replace(FROZEN, until=math.inf),)}, Verdict.WRONG_TIME),
        ({"outages": ()}, Verdict.ABSENT_OUTAGE),
        ({"outages": (replace(OUTAGE, shortest_s=2, longest_s=5),)}, Verdict.WRONG_OUTAGE),
        ({"outages": (OUTAGE, StatedOutage(90, 100, 8, 10))}, Verdict.WRONG_OUTAGE),
        ({"sent": (replace(WORSE, nodes=("n1",)),)}, Verdict.NO_ALERT),
        ({"sent": (replace(WORSE, level="warning"),)}, Verdict.NO_CRITICAL_ALERT),
        ({"sent": (WORSE, replace(FIRST, at=100))}, Verdict.FALSE_ALERT),
        ({"sent": (WORSE, replace(FIRST, at=180))}, Verdict.FALSE_ALERT),
    ],
)
def test_injected_error_is_detected(lie: dict[str, Any], verdict: Verdict) -> None:
    assert [result for result in verdicts(**lie) if result is not Verdict.RIGHT] == [verdict]


@pytest.mark.parametrize(
    ("writes", "n2", "expected"),
    [
        ("working", "unknown", "writes work (12 s between 29 and 40 s)"),
        ("stopped", "unknown", "writes are stopped (16 s between 15 and 59 s)"),
        ("unknown", "reachable", "n2 is reachable (21 s between 29 and 49 s)"),
        ("unknown", "partitioned", "n2 is lost (7 s between 15 and 59 s)"),
    ],
)
def test_statement_is_false_once_the_truth_has_settled(writes: str, n2: str, expected: str) -> None:
    rows = [Row(at, "unknown", writes, members={"n2": n2}) for at in range(15, 60)]
    assert mistakes(false_seconds(TRUTH, rows)) == [f"false statement: {expected}"]


def test_writes_never_work_while_a_majority_is_called_lost() -> None:
    row = Row(22, "degraded", "working", members={"n1": "unreachable", "n2": "unreachable", "n3": "reachable"})
    assert mistakes(false_seconds(TRUTH, [row])) == ["false statement: writes work (1 s between 22 and 22 s)"]


@pytest.mark.parametrize(
    ("truth", "stalls", "alerts", "expected"),
    [
        (STUCK_LEADER, (STALL,), (STALL_ALERT,), []),
        (STUCK_LEADER, (STALL,), (), [Verdict.NO_ALERT]),
        (STUCK_LEADER, (), (STALL_ALERT,), UNREPORTED),
        (STUCK_LEADER, (replace(STALL, since=15),), (STALL_ALERT,), UNREPORTED),
        (STUCK_LEADER, (replace(STALL, until=15),), (STALL_ALERT,), UNREPORTED),
        (STUCK_LEADER, (replace(STALL, until=math.inf),), (STALL_ALERT,), [Verdict.INVENTED]),
        (replace(STUCK_LEADER, outages=(TrueOutage(0, 30),)), (STALL,), (STALL_ALERT,), UNREPORTED),
        (replace(STUCK_LEADER, outages=()), (STALL,), (STALL_ALERT,), [Verdict.INVENTED]),
        (replace(STUCK_LEADER, outages=(), blind_s=tuple(range(30))), (STALL,), (STALL_ALERT,), []),
    ],
    ids=["told", "no alert", "no row", "late", "short", "endless", "provable", "committing", "all watched cut off"],
)
def test_stall_warning_counts_only_for_an_outage_that_looks_idle(
    truth: SequenceTruth, stalls: tuple[FinalFault, ...], alerts: tuple[Notification, ...], expected: list[Verdict]
) -> None:
    history = History((FinalIncident(0, 40, "", stalls),), alerts)
    assert [judgment.verdict for judgment in judge(truth, history)] == expected


def test_live_stall_warning_is_false_once_commits_have_resumed() -> None:
    rows = [Row(at, "degraded", "idle", findings=(Claim("commits_stopped"),)) for at in range(12, 41)]
    assert mistakes(false_seconds(STUCK_LEADER, rows)) == [
        "false statement: commits have stopped (3 s between 38 and 40 s)"
    ]


def test_member_may_be_called_reachable_while_its_fault_is_hidden() -> None:
    truth = SequenceTruth((TrueFault(0, 30, "drop_received", "n1", hidden_s=tuple(range(20))),), (), end=60)
    rows = [Row(at, "healthy", "working", members={"n1": "reachable"}) for at in range(40)]
    assert mistakes(false_seconds(truth, rows)) == ["false statement: n1 is reachable (10 s between 20 and 29 s)"]
