"""Tests for how certain a member's loss is if only the leader is monitored."""

import pytest

from tests.replays.sequences.plan import TrueFault
from tests.replays.simulation.sequence import SequenceRun, Setup


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "is_probable"), [("freeze", True), ("kill", False)])
def test_loss_is_probable_if_the_leader_may_be_cut_off(kind: str, *, is_probable: bool) -> None:
    """Requests to a frozen node hang, as they do in a partition. A killed node refuses them."""

    def plan(nodes: list[str]) -> list[TrueFault]:
        return [TrueFault(0, 50, kind, nodes[1]), TrueFault(25, 50, "freeze", nodes[2])]

    history = SequenceRun(1, Setup(3, "go", (0,)), plan).record().history()

    faults = sorted(history.incidents[0].faults, key=lambda fault: fault.since)
    assert [fault.is_probable for fault in faults] == [False, is_probable]
