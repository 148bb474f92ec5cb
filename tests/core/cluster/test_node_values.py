"""The table of values displayed for a node."""

import pytest

from helios_desktop.core.cluster.node_values import LAG, NodeContext
from tests.support.guide_messages import Guide


@pytest.mark.parametrize("unapplied", [0, 40])
def test_leader_lag_is_its_unapplied_entries(unapplied: int) -> None:
    guide = Guide(commit_index=1000, last_applied=1000 - unapplied)
    guide.run(5)
    state = guide.state

    assert LAG.current(NodeContext("node1", state, state.health, state.now_ns)) == unapplied
