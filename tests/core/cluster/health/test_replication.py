"""Replication links as the view shows them."""

from pathlib import Path

from hypothesis import given

from helios_desktop.core.cluster.health.replication import LinkHealth, find_links
from helios_desktop.core.model.observation import Observation
from tests.core.cluster.reporting import report, viewed, watched
from tests.core.cluster.strategies import play, recordings
from tests.support.examples import examples
from tests.support.fold_driver import NS, THREE, FoldDriver, latency, peer, played, three_live


def health(driver: FoldDriver) -> dict[tuple[str, str], tuple[LinkHealth, str]]:
    return {(link.source, link.target): (link.health, link.reason) for link in find_links(viewed(driver))}


def heard(driver: FoldDriver, node: str, p50: float) -> dict[str, object]:
    return peer(node, p50=p50) | {"last_contact_unix": driver.now_ns // NS}


def test_leader_has_a_link_to_each_member() -> None:
    driver = three_live()
    driver.wait(1)
    driver.frame("node1", "latency", latency(heard(driver, "node2", 0.8), heard(driver, "node3", 1.1)))
    assert health(driver) == {
        ("node1", "node2"): (LinkHealth.HEALTHY, ""),
        ("node1", "node3"): (LinkHealth.HEALTHY, ""),
    }
    first, _second = find_links(viewed(driver))
    assert (first.latency_ms, first.index) == (0.8, 100)


def test_lagging_or_slow_link_has_a_reason() -> None:
    driver = three_live()
    driver.wait(5)
    driver.status("node1", "Leader", commit=5_000)
    driver.status("node2", commit=100)
    driver.status("node3", commit=5_000)
    driver.frame("node1", "latency", latency(heard(driver, "node2", 1), heard(driver, "node3", 180)))
    assert health(driver) == {
        ("node1", "node2"): (LinkHealth.DEGRADED, "lagging"),
        ("node1", "node3"): (LinkHealth.DEGRADED, "slow"),
    }


def test_link_without_response_is_broken() -> None:
    driver = watched(*THREE)
    report(driver, lost=("node3",))
    assert health(driver)["node1", "node3"] == (LinkHealth.BROKEN, "partitioned")


def test_links_of_a_leader_without_a_gateway_are_unknown() -> None:
    driver = FoldDriver("node2")
    driver.status("node2")
    assert health(driver) == {
        ("node1", "node2"): (LinkHealth.UNKNOWN, "not reported"),
        ("node1", "node3"): (LinkHealth.UNKNOWN, "not reported"),
    }


def test_match_index_from_a_go_gateway_is_the_index_of_the_link(captures: Path) -> None:
    driver = played(captures / "steady_leader_60s_query.jsonl", 30)
    links = find_links(viewed(driver))
    assert [(link.source, link.target, link.health) for link in links] == [
        ("node-3", "node-1", LinkHealth.HEALTHY),
        ("node-3", "node-2", LinkHealth.HEALTHY),
    ]
    assert all(link.index is not None and link.latency_ms is not None for link in links)


def test_follower_behind_a_go_gateway_has_no_links(captures: Path) -> None:
    assert find_links(played(captures / "steady_follower_60s_header.jsonl", 30).state) == ()


@examples(15)
@given(recordings())
def test_links_connect_members_without_duplicates(recording: list[Observation]) -> None:
    state, _events = play(recording)
    links = find_links(state)
    ends = [(link.source, link.target) for link in links]
    assert len(set(ends)) == len(ends)
    assert all({link.source, link.target} <= set(state.members) and link.source != link.target for link in links)


def test_members_without_a_leader_have_no_links() -> None:
    driver = FoldDriver(*THREE)
    for node in THREE:
        driver.status(node, leader="")
    assert find_links(viewed(driver)) == ()
