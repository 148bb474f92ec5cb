"""Replication links as the view shows them."""

from pathlib import Path

import pytest
from hypothesis import given

from helios_desktop.core.cluster.health.replication import find_link
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.formatting import latency_text
from helios_desktop.core.model.observation import Observation
from tests.core.cluster.reporting import report, viewed, watched
from tests.core.cluster.strategies import play, recordings
from tests.support.examples import examples
from tests.support.fold_driver import NS, THREE, FoldDriver, latency, peer, played, three_live


def links(state: ClusterState) -> dict[str, str]:
    return {node: f"{link.verdict} {link.details}" for node in state.nodes if (link := find_link(state, node))}


def heard(driver: FoldDriver, node: str, p50: float) -> dict[str, object]:
    return peer(node, p50=p50) | {"last_contact_unix": driver.now_ns // NS}


def test_leader_has_a_link_to_each_member() -> None:
    driver = three_live()
    driver.wait(1)
    driver.frame("node1", "latency", latency(heard(driver, "node2", 0.8), heard(driver, "node3", 1.1)))
    assert links(viewed(driver)) == {
        "node2": f"It responds. Median round trip {latency_text(0.8)}. Its log matches up to 100.",
        "node3": f"It responds. Median round trip {latency_text(1.1)}. Its log matches up to 100.",
    }


def test_lagging_link_without_a_round_trip_says_so() -> None:
    driver = three_live()
    driver.wait(5)
    driver.status("node1", "Leader", commit=5_000)
    driver.status("node2", commit=100)
    driver.status("node3", commit=5_000)
    found = links(viewed(driver))
    assert found["node2"] == "It responds. Lagging. Its log matches up to 100."
    assert "Lagging" not in found["node3"]


def test_link_without_response_is_broken() -> None:
    driver = watched(*THREE)
    report(driver, lost=("node3",))
    assert links(viewed(driver))["node3"].startswith("No response. Partitioned.")


def test_links_of_a_leader_without_a_gateway_are_unknown() -> None:
    driver = FoldDriver("node2")
    driver.status("node2")
    assert links(viewed(driver)) == {
        "node2": "Unknown. Not reported. Its log matches up to 100.",
        "node3": "Unknown. Not reported.",
    }


def test_match_index_from_a_go_gateway_is_the_index_of_the_link(captures: Path) -> None:
    driver = played(captures / "steady_leader_60s_query.jsonl", 30)
    found = links(viewed(driver))
    assert list(found) == ["node-1", "node-2"]
    assert all(text.startswith("It responds. Median") and "log matches" in text for text in found.values())


def test_follower_behind_a_go_gateway_has_no_links(captures: Path) -> None:
    assert links(played(captures / "steady_follower_60s_header.jsonl", 30).state) == {}


@pytest.mark.slow
@examples(15)
@given(recordings())
def test_links_lead_only_to_other_members(recording: list[Observation]) -> None:
    state, _events = play(recording)
    assert links(state).keys() <= state.members.keys() - {state.health.leader}


def test_members_without_a_leader_have_no_links() -> None:
    driver = FoldDriver(*THREE)
    for node in THREE:
        driver.status(node, leader="")
    assert links(viewed(driver)) == {}
