"""The ground truth excuses only what a plain server's messages cannot show."""

from typing import Final

import pytest

from tests.replays.sequences.judge import mistakes
from tests.replays.sequences.plan import SequenceTruth, TrueFault, TrueOutage
from tests.replays.sequences.visibility import Visibility
from tests.replays.simulation.sequence import SequenceRun, Setup

ALL: Final = frozenset({"n1", "n2", "n3"})


def marked(
    kind: str, led: frozenset[str], *, has_outage: bool, watched: frozenset[str] = ALL, reports_peers: bool = False
) -> SequenceTruth:
    """Return the truth about a fault of n1 from 0 to 30 s, during which only `led` name a leader."""
    outages = (TrueOutage(0, 30),) if has_outage else ()
    truth = SequenceTruth((TrueFault(0, 30, kind, "n1"),), outages, end=60)
    led_members = {at: led if 0 <= at < 30 else ALL for at in range(-30, 60)}
    return Visibility(truth, watched, {}, led_members, reports_peers=reports_peers).marked()


@pytest.mark.parametrize(
    ("kind", "led", "has_outage", "hidden_count"),
    [
        ("drop_sent", ALL, False, 31),
        ("drop_received", ALL, True, 31),
        ("drop_received", ALL, False, 13),
        ("partition", ALL, False, 13),
        ("freeze", ALL - {"n1"}, False, 0),
    ],
)
def test_hidden_seconds(kind: str, led: frozenset[str], has_outage: bool, hidden_count: int) -> None:
    (fault,) = marked(kind, led, has_outage=has_outage).faults
    assert fault.hidden_s == tuple(range(hidden_count))


def test_member_without_a_leader_is_not_hidden() -> None:
    (fault,) = marked("drop_sent", ALL - {"n1"}, has_outage=False).faults
    assert set(fault.hidden_s).isdisjoint(range(7, 30))


@pytest.mark.parametrize(
    ("led", "watched", "looks_idle"),
    [
        (ALL, ALL, True),
        (ALL - {"n1"}, ALL, True),
        ({"n3"}, ALL, False),
        ({"n3"}, {"n2", "n3"}, True),
        ({"n2"}, {"n3"}, False),
    ],
)
def test_outage_looks_idle_if_a_quorum_may_have_a_leader(led: set[str], watched: set[str], looks_idle: bool) -> None:
    (outage,) = marked("partition", frozenset(led), has_outage=True, watched=frozenset(watched)).outages
    assert outage.looks_idle == looks_idle


def test_peer_reports_excuse_nothing() -> None:
    truth = marked("drop_received", ALL, has_outage=True, reports_peers=True)
    assert not truth.faults[0].hidden_s
    assert not truth.outages[0].looks_idle


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "places", "looks_idle"), [("drop_received", [0], True), ("kill", [1, 2], False)])
def test_simulated_outage(kind: str, places: list[int], looks_idle: bool) -> None:
    setup = Setup(3, "guide", (0, 1, 2), is_patient=True)
    run = SequenceRun(1, setup, lambda members: [TrueFault(0, 25, kind, members[place]) for place in places])

    recording = run.record()
    history, judgments = recording.judged()

    assert [outage.looks_idle for outage in recording.truth.outages] == [looks_idle]
    assert {alert.level for alert in history.sent()} == {"warning" if looks_idle else "critical"}
    assert mistakes(judgments) == []
