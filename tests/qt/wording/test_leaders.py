"""Two nodes that claim one term are both named, and neither is shown as the leader alone."""

import pytest

from helios_desktop.core.cluster.state import Role
from helios_desktop.qt.wording.leaders import leader_words
from tests.qt.real_cluster import RealCluster
from tests.qt.scene import Story


@pytest.fixture
def cluster() -> RealCluster:
    """Give three real gateways; node-1 and node-3 lead."""
    made = RealCluster()
    made.open()
    made.run(20)
    made.leaders = ("node-1", "node-3")
    made.run(5)
    return made


def test_split_brain_names_all_leaders(cluster: RealCluster) -> None:
    story = cluster.story
    assert leader_words(story.monitor.state, story.now_ns) == (
        "≠",
        "node-1 and node-3 both claim term 42",
        Role.UNREACHABLE,
    )
    cluster.leaders = ("node-1", "node-2", "node-3")
    cluster.run(5)
    assert leader_words(story.monitor.state, story.now_ns)[1] == "node-1, node-2 and node-3 all claim term 42"


def test_leader_that_a_follower_names_counts_as_a_claim(live: Story) -> None:
    live.now_s += 5
    live.status("node3", leader="node3")
    live.status("node1")
    live.status("node2")
    assert leader_words(live.monitor.state, live.now_ns)[1] == "node1 and node3 both claim term 4"
    live.now_s += 12
    assert leader_words(live.monitor.state, live.now_ns)[1] == "node1 was leader at last report"
