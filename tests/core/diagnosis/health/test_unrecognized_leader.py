"""Followers whose `leader` field is no member's ID."""

import pytest

from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.model.health import Health, Reachability
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.reducer_driver import THREE, ReducerDriver
from tests.support.spec_messages import GATEWAY, SpecDriver

HEADLINE = "Unrecognized leader ID"
ADDRESS = "localhost:8001"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "name", "shown"),
    [(THREE, ADDRESS, ADDRESS), (("node3",), "{m}\x1b", "{m}\\x1b"), (("node3",), "x" * 900, "x" * 59 + "…")],
    ids=["address", "hostile", "long"],
)
def test_name_is_explained(nodes: tuple[str, ...], name: str, shown: str) -> None:
    cluster = FakeSpecCluster()
    cluster.own |= {node: {"leader": name} for node in nodes}

    health = cluster.run(10)[-1]

    assert (health.level, health.headline, health.is_untroubled) == (Health.UNKNOWN, HEADLINE, False)
    sentence = f"node3 reports “{shown}” as its leader, but no known node has that ID."
    assert sentence in [reason.text for reason in health.reasons]
    assert tuple(health.members) == THREE


def test_headline_is_steady_with_one_gateway() -> None:
    driver = SpecDriver(state="Follower", leader=ADDRESS)

    texts = set()
    for index in range(2_000, 2_004):
        driver.frame(GATEWAY, "status", driver.data | {"commit_index": index, "last_applied": index})
        for _second in range(5):
            driver.wait(1)
            texts.add(driver.state.health.text)

    assert texts == {f"{HEADLINE}. node1 reports “{ADDRESS}” as its leader, but no known node has that ID."}


def test_partition_ends_when_a_leader_is_named() -> None:
    cluster = FakeSpecCluster()
    cluster.own["node3"] = {"leader": ""}
    assert cluster.run(20)[-1].members["node3"].reachability is Reachability.PARTITIONED

    cluster.own["node3"] = {"leader": ADDRESS}

    assert cluster.run(20)[-1].members["node3"].reachability is Reachability.UNKNOWN


def test_name_is_recognized_once_the_node_is_listed() -> None:
    driver = SpecDriver(state="Follower", leader="node4")
    assert driver.state.health.headline == HEADLINE

    driver.data |= {"peers": ["node2", "node3", "node4"]}
    driver.run(5)

    assert driver.state.health.leader == "node4"


def test_leader_that_was_just_removed_is_recognized() -> None:
    driver = SpecDriver(state="Follower", leader="node2")

    driver.data |= {"peers": ["node3"]}
    driver.run(5)

    assert "node2" not in driver.state.members
    assert Evidence(driver.state).unrecognized_leader("node1") == ""


def test_name_is_not_checked_without_a_member_list() -> None:
    driver = ReducerDriver(GATEWAY)

    driver.frame(GATEWAY, "status", {"node_id": "node1", "state": "Follower", "term": 5, "leader": "node2"})
    driver.wait(1)

    assert driver.state.health.headline == "node1 is a follower, term 5"
