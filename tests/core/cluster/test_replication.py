"""Replication links as each leader reports them."""

from pathlib import Path

from hypothesis import given

from helios_desktop.core.cluster.replication import LinkHealth, commit_latency_ms, find_links
from helios_desktop.core.model.observation import Cause, Observation, Phase
from tests.core.cluster.scene import NS, START_S, THREE, Scene, captured, latency, peer, three_live
from tests.core.cluster.test_fold_properties import play, recordings
from tests.examples import examples


def health(scene: Scene) -> dict[tuple[str, str], tuple[LinkHealth, str]]:
    return {(link.source, link.target): (link.health, link.reason) for link in find_links(scene.state)}


def played(path: Path, until_s: float) -> Scene:
    scene = Scene()
    for observation in captured(path):
        if observation.received_ns <= (START_S + until_s) * NS:
            scene.see(observation)
    return scene


def test_leader_has_a_link_to_each_member() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2", p50=0.8), peer("node3", p50=1.1)))
    assert health(scene) == {("node1", "node2"): (LinkHealth.HEALTHY, ""), ("node1", "node3"): (LinkHealth.HEALTHY, "")}
    first, _second = find_links(scene.state)
    assert (first.lag, first.latency_ms, first.index) == (0, 0.8, 100)


def test_lagging_or_slow_link_has_a_reason() -> None:
    scene = three_live()
    scene.wait(5)
    scene.status("node1", "Leader", commit=5_000)
    scene.status("node2", commit=100)
    scene.status("node3", commit=5_000)
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3", p50=180)))
    assert health(scene) == {
        ("node1", "node2"): (LinkHealth.DEGRADED, "lagging"),
        ("node1", "node3"): (LinkHealth.DEGRADED, "slow"),
    }
    scene.frame("node1", "latency", latency(peer("node2", errors=1), peer("node3")))
    assert health(scene)["node1", "node2"] == (LinkHealth.DEGRADED, "1 RPC failed")


def test_link_without_response_is_broken() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False, errors=7)))
    link = next(link for link in find_links(scene.state) if link.target == "node3")
    assert (link.health, link.reason) == (LinkHealth.BROKEN, "7 RPCs failed")


def test_links_of_a_leader_without_a_gateway_are_unknown() -> None:
    scene = Scene()
    scene.live("node2")
    scene.status("node2")
    assert health(scene) == {
        ("node1", "node2"): (LinkHealth.UNKNOWN, "no gateway connected for node1"),
        ("node1", "node3"): (LinkHealth.UNKNOWN, "no gateway connected for node1"),
    }


def test_stale_leader_has_links_of_unknown_health() -> None:
    scene = three_live()
    scene.phase("node1", Phase.BACKOFF, Cause.TIMEOUT)
    assert {one for one, _reason in health(scene).values()} == {LinkHealth.UNKNOWN}


def test_both_leaders_of_a_split_brain_have_links() -> None:
    scene = three_live()
    scene.wait(5)
    scene.beat(commit=110, but=("node3",))
    scene.status("node3", "Leader", 1, 110, leader="node3")
    assert set(health(scene)) == {("node1", "node2"), ("node1", "node3"), ("node3", "node1"), ("node3", "node2")}


def test_isolated_old_leader_still_has_its_broken_links() -> None:
    scene = three_live()
    scene.wait(5)
    scene.status("node1", "Leader", 1, 100)
    scene.status("node2", "Leader", 2, 140, leader="node2")
    scene.status("node3", "Follower", 2, 140, leader="node2")
    scene.frame("node1", "latency", latency(peer("node2", reachable=False), peer("node3", reachable=False, errors=3)))
    reported = health(scene)
    assert reported["node1", "node3"] == (LinkHealth.BROKEN, "3 RPCs failed")
    assert reported["node2", "node3"][0] is LinkHealth.HEALTHY


def test_match_index_from_a_go_gateway_is_the_index_of_the_link(captures: Path) -> None:
    scene = played(captures / "steady_leader_60s_query.jsonl", 30)
    links = find_links(scene.state)
    assert [(link.source, link.target, link.health) for link in links] == [
        ("node-3", "node-1", LinkHealth.HEALTHY),
        ("node-3", "node-2", LinkHealth.HEALTHY),
    ]
    assert all(link.index is not None and link.latency_ms is not None for link in links)


def test_candidate_has_vote_links_without_a_leader(captures: Path) -> None:
    scene = played(captures / "no_quorum_candidate_loop.jsonl", 28)
    links = find_links(scene.state)
    assert [(link.source, link.target, link.health) for link in links] == [
        ("node-2", "node-1", LinkHealth.BROKEN),
        ("node-2", "node-3", LinkHealth.BROKEN),
    ]


def test_removed_candidate_has_no_links() -> None:
    """The window can only draw links between members."""
    scene = three_live()
    scene.frame("node1", "peer_change", {"peer_id": "node3", "action": "removed"})
    for node in ("node1", "node2"):
        scene.status(node, term=2, leader=None, members=("node1", "node2"))
    scene.status("node3", "Candidate", term=3, leader=None)
    scene.frame("node3", "latency", latency(peer("node1"), peer("node2", reachable=False)))
    assert scene.state.members == {"node1", "node2"}
    assert find_links(scene.state) == ()


def test_follower_behind_a_go_gateway_has_no_links(captures: Path) -> None:
    assert find_links(played(captures / "steady_follower_60s_header.jsonl", 30).state) == ()


@examples(15)
@given(recordings())
def test_links_connect_members_without_duplicates(recording: list[Observation]) -> None:
    state, _events = play(recording)
    links = find_links(state)
    ends = [(link.source, link.target) for link in links]
    assert len(set(ends)) == len(ends)
    assert all({link.source, link.target} <= state.members and link.source != link.target for link in links)


def test_members_without_a_leader_have_no_links() -> None:
    scene = Scene()
    scene.live(*THREE)
    for node in THREE:
        scene.status(node, leader="")
    assert find_links(scene.state) == ()


def test_write_waits_for_the_fastest_majority() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2", p50=0.8), peer("node3", p50=300)))
    assert commit_latency_ms(scene.state) == 0.8
    scene.frame("node1", "latency", latency(peer("node2", reachable=False, errors=7), peer("node3", p50=300)))
    assert commit_latency_ms(scene.state) == 300
    scene.frame("node1", "latency", latency(peer("node2", reachable=False, errors=7), peer("node3", reachable=False)))
    assert commit_latency_ms(scene.state) is None
