"""Restarts in a crash loop keep their timeline rows, and only the actual leader is labelled as leader."""

from collections.abc import Sequence

import pytest

from helios_desktop.core.model.observation import Observation
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS
from tests.replays.lab.replay import RECORDINGS, read_run
from tests.replays.sequences.plan import TrueFault
from tests.replays.simulation.sequence import SequenceRun, Setup
from tests.support.real_faults import real_fault
from tests.support.timelines import build_live_timeline, rows_of

pytestmark = pytest.mark.slow
SETUP = Setup(3, "go", (0, 1, 2))


def _rows(observations: Sequence[Observation], row_type: str = "fault") -> list[Row]:
    return [row for row in rows_of(build_live_timeline(observations, every=100)) if row.type == row_type]


def test_rolling_restart_after_two_kills_keeps_its_rows() -> None:
    rows = _rows(real_fault("kills_then_rolling_restart.json.xz"))
    assert sorted(row.subject for row in rows[4:8]) == [
        "node-1 was down.",
        "node-1 was probably in a crash loop (3 restarts).",
        "node-2, the leader, was down.",
        "node-3 was down.",
    ]


def test_crash_loop_outage_names_only_down_member() -> None:
    outages = _rows(read_run(RECORDINGS / "crashes-in-turn.json.xz").product, "outage")
    assert [row.rest for row in outages] == ["n3 was down.", "n1 was down."]


@pytest.mark.parametrize(("places", "alerts"), [([0] * 5, 3), ([0, 1, 2] * 3, 7)])
def test_each_crash_has_a_row_but_not_an_alert(places: list[int], alerts: int) -> None:
    def plan(nodes: list[str]) -> list[TrueFault]:
        return [TrueFault(25 * turn, 25 * turn + 12, "kill", nodes[place]) for turn, place in enumerate(places)]

    recording = SequenceRun(1, SETUP, plan).record()
    starts_s = [(row.at_ns - recording.zero_ns) / NS for row in _rows(recording.observations) if row.is_loss]
    assert starts_s == pytest.approx([fault.since for fault in recording.truth.faults], abs=3)
    assert len(recording.history().sent()) == alerts


def test_replaced_leader_loses_label_on_fault_change() -> None:
    def plan(nodes: list[str]) -> list[TrueFault]:
        return [TrueFault(0, 45, "partition", nodes[0]), TrueFault(40, 70, "kill", nodes[0])]

    rows = _rows(SequenceRun(1, SETUP, plan).record().observations)
    assert [row.subject for row in rows] == ["node1, the leader, was partitioned.", "node1 was down."]


def test_known_slow_loops_are_silent_until_quorum_loss() -> None:
    def plan(nodes: list[str]) -> list[TrueFault]:
        crashes = [TrueFault(55 * turn, 55 * turn + 12, "kill", nodes[turn % 2]) for turn in range(8)]
        return crashes + [TrueFault(440, 480, "kill", node) for node in nodes[:2]]

    alerts = SequenceRun(1, SETUP, plan).record().history().sent()
    third_restarts_s = 300
    assert {alert.level for alert in alerts if alert.at > third_restarts_s} == {"critical"}
