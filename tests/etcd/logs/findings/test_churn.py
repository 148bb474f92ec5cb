"""Which restarts in logs are a crash loop."""

import pytest

from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.history import LogHistory
from tests.support.etcd.log_format import parsed, written
from tests.support.etcd.real_logs import whole_history

_ID = "61bafb7819993ab"


def _history(*runs: tuple[int, bool, float]) -> LogHistory:
    """Return the history of runs that each have a length, a clean end or none, and a time until the next start."""
    lines = []
    at_s = 0.0
    for term, (ran_s, is_clean, down_s) in enumerate((*runs, (10, False, 0)), 2):
        lines += [
            written("starting an etcd server", at_s, fields={"name": "m"}),
            written("restarting local member", at_s + 0.1, fields={"cluster-id": "7", "local-member-id": _ID}),
            written(f"{_ID} switched to configuration voters=({int(_ID, 16)})", at_s + 0.2),
            written(f"{_ID} became leader at term {term}", at_s + 1),
            written(f"raft.node: {_ID} elected leader {_ID} at term {term}", at_s + 1),
            written("published local member to cluster through raft", at_s + 1.1),
            written("received signal; shutting down" if is_clean else "saved snapshot", at_s + ran_s),
        ]
        at_s += ran_s + down_s
    (history,) = read_history([parsed(*lines)])
    return history


def _causes(*runs: tuple[int, bool, float]) -> list[str]:
    return [fault.cause for fault in _history(*runs).faults]


def test_outage_of_a_quick_restart_begins_within_its_stop() -> None:
    history = _history((10, True, 0.03))
    (stop,) = history.faults
    (outage,) = history.outages
    assert outage.began_ns.latest <= (stop.until_ns or 0)


def test_three_kills_in_a_row_are_a_crash_loop() -> None:
    assert _causes(*[(10, False, 2)] * 3).count("crash_loop") == 1


@pytest.mark.parametrize(
    "runs",
    [
        pytest.param([(10, True, 2)] * 5, id="clean stops"),
        pytest.param([(10, True, 8), (40, False, 5), (40, True, 300)], id="one kill among them"),
        pytest.param([(10, False, 2), (10, False, 2), (200, False, 2)], id="it kept running"),
        pytest.param([(10, False, 2), (10, False, 2), (10, False, 600)], id="it stayed down"),
    ],
)
def test_other_restarts_are_only_stops(runs: list[tuple[int, bool, int]]) -> None:
    assert _causes(*runs) == ["stopped"] * len(runs)


def test_members_that_crash_twice_in_turn_have_only_their_stops() -> None:
    assert [fault.cause for fault in whole_history("crashes-in-turn").faults] == ["stopped"] * 6
