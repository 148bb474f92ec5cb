"""A connected gateway that counts for no member of its own is named, with its address and its ID."""

import pytest

from helios_desktop.core.model.health import Health
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster, address_of
from tests.support.reducer_driver import THREE
from tests.tiers import slow_except

MISTAKES = {
    "addresses": lambda data: data.update(peers=[f"10.0.0.{peer[-1]}:7000" for peer in data["peers"]]),
    "case": lambda data: data.update(peers=[peer.upper() for peer in data["peers"]]),
    "no peers": lambda data: data.pop("peers"),
    "no leader": lambda data: data.update(peers=[peer.upper() for peer in data["peers"]], leader=""),
}


@pytest.mark.parametrize("writes", [50, pytest.param(0, marks=pytest.mark.slow)])
@pytest.mark.parametrize("mistake", slow_except(MISTAKES, "addresses"))
def test_ignored_gateways_are_named(mistake, writes):
    cluster = FakeSpecCluster(spell=MISTAKES[mistake], writes=writes)

    healths = cluster.run(10)

    assert {(health.level, health.headline) for health in healths} == {(Health.UNKNOWN, "Unrecognized node ID")}
    assert healths[-1].detail.startswith("node2:8080 (“node2”) and node3:8080 (“node3”) are ignored")
    assert not healths[-1].is_available


@pytest.mark.slow
@pytest.mark.parametrize("writes", [50, 0])
def test_former_leaders_stay_named(writes):
    cluster = FakeSpecCluster(spell=MISTAKES["addresses"], writes=writes)

    for term, leader in enumerate(THREE[1:], 2):
        cluster.elect(leader, term)
        health = cluster.run(60)[-1]

    assert "node1:8080 (“node1”) and node2:8080 (“node2”) are ignored" in health.detail


def with_copied_id(data):
    if data["node_id"] == "node3":
        data.update(node_id="node2", peers=["node1", "node3"])


def test_shared_id_is_named_but_does_not_replace_a_fault():
    cluster = FakeSpecCluster(spell=with_copied_id)
    assert cluster.state.health.headline == "Duplicate node ID"

    cluster.fail(["node1"])
    health = cluster.run(15)[-1]

    assert health.headline == "node1 is not responding"
    assert "node2:8080 and node3:8080 report the same ID, “node2”." in health.detail


@pytest.mark.slow
def test_extra_gateway_changes_nothing_if_each_member_has_one():
    cluster = FakeSpecCluster(
        (*THREE, "node4"), spell=lambda data: data.update(peers=sorted({*THREE} - {data["node_id"]}))
    )

    assert cluster.state.health.level is Health.HEALTHY
    assert address_of("node4") not in cluster.state.health.detail


@pytest.mark.slow
def test_waiting_and_removed_nodes_are_no_mistake():
    cluster = FakeSpecCluster((*THREE, "node4"), monitored=("node1", "node3", "node4"))
    cluster.own["node1"] = {"peers": ["node2", "node3"]}
    cluster.own["node4"] = {"commit_index": cluster.commit, "last_applied": cluster.commit}
    cluster.own["node3"] = {"peers": ["node1", "node2"]}
    assert not any("ignored" in health.text for health in cluster.run(30))
    cluster.own["node4"]["peers"] = []
    assert "ignored" not in cluster.run(30)[-1].text

    waiting = {"node_id": "node5", "peers": [], "leader": "", "term": 0, "commit_index": 0, "last_applied": 0}
    cluster.own["node4"] = waiting
    assert "ignored" not in cluster.run(30)[-1].text

    cluster.own["node4"] = {"node_id": "node5"}
    assert "node4:8080 (“node5”) is ignored" in cluster.run(30)[-1].text
