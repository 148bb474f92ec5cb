"""The monitor makes no false statements about simulated clusters with random faults."""

from typing import Final

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import ClusterHealth, Health, Writes
from tests.replays.simulation.incidents import judge_incidents
from tests.replays.simulation.run import ALL_GATEWAYS, RUN_S, VARIANTS, Result, Run, Scenario, random_scenario
from tests.support.incidents import incident_of
from tests.tiers import slow_except

pytestmark = pytest.mark.slow

LEADER: Final = True
FOLLOWER: Final = False
SCENARIOS: Final = {
    "leader is killed": (Scenario("kill", LEADER), "stopped"),
    "follower is killed and comes back": (Scenario("kill", FOLLOWER, 5, 20.0), "stopped"),
    "leader of an idle cluster restarts": (Scenario("restart", LEADER, write_s=RUN_S), "stopped"),
    "follower is in a crash loop": (Scenario("crash_loop", FOLLOWER), "crash_loop"),
    "new member is started late": (Scenario("never_started", LEADER, 3, 25.0), "membership_change"),
    "node stops behind its gateway": (Scenario("node_down", FOLLOWER, 3, 25.0), "stopped"),
    "gateway stops without its node": (Scenario("gateway_down", LEADER, 3, 25.0), ""),
    "follower restarts with an empty disk": (Scenario("empty_disk", FOLLOWER), "stopped"),
    "leader is frozen": (Scenario("freeze", LEADER, 3, 25.0), "frozen"),
    "follower stays frozen": (Scenario("freeze", FOLLOWER, 4), "unreachable"),
    "leader stays partitioned": (Scenario("partition", LEADER), "partitioned"),
    "follower is partitioned and comes back": (Scenario("partition", FOLLOWER, 5, 20.0), "partitioned"),
    "leader and a follower are split off": (Scenario("split", LEADER, 5, 30.0), "partitioned"),
    "follower cannot send": (Scenario("drop_sent", FOLLOWER, 3, 30.0), "partitioned"),
    "leader receives nothing": (Scenario("drop_received", LEADER, 3, 30.0), "partitioned"),
    "leadership is transferred": (Scenario("transfer", FOLLOWER), "leader_change"),
    "follower is removed": (Scenario("remove", FOLLOWER, 5), "membership_change"),
    "two nodes have one id": (Scenario("same_id", LEADER), "duplicate_id"),
    "clock of the leader is wrong": (Scenario("clock_skew", LEADER), ""),
    "reports of the leader arrive late": (Scenario("late_reports", LEADER, 3, 20.0), ""),
    "reports arrive twice": (Scenario("repeated_reports", LEADER), ""),
    "monitor is suspended": (Scenario("suspended_monitor", LEADER), ""),
}
"""Scenarios and the expected cause of their single incident ("" for none) when all gateways are monitored."""


def assert_nothing_false(results: list[Result]) -> None:
    assert not [line for result in results for line in result.false_statements]
    assert not any(result.incidents.wrong for result in results), [result.found for result in results]


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize("name", slow_except(SCENARIOS, "leader is killed"))
def test_fault_is_one_incident_without_false_statements(name: str, variant: str) -> None:
    scenario, cause = SCENARIOS[name]
    results = Run(scenario, variant).run()
    assert_nothing_false(results)
    (result,) = (result for result in results if result.connections == ALL_GATEWAYS)
    assert [incident.cause for incident in result.found] == ([cause] if cause else [])
    assert result.incidents.is_right


@pytest.mark.parametrize("variant", VARIANTS)
def test_rolling_restart_is_one_incident(variant: str) -> None:
    results = Run(Scenario("rolling_restart", LEADER), variant).run()
    assert_nothing_false(results)
    (result,) = (result for result in results if result.connections == ALL_GATEWAYS)
    (incident,) = result.found
    assert sorted((fault.cause, fault.node) for fault in incident.faults) == [("stopped", f"node{n}") for n in "123"]


def test_even_split_is_one_incident_with_outage() -> None:
    """The Go server would keep committing: see `sequences/test_sizes.py`."""
    results = Run(Scenario("split", LEADER, 4, 30.0), "ours").run()
    assert_nothing_false(results)
    (incident,) = results[0].found
    assert incident.cause in ("partitioned", "no_leader")  # neither side is the one that is cut off
    assert incident.outage is not None
    assert incident.outage.is_proved


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize("seed", range(5))
def test_random_fault_has_no_false_statements(seed: int, variant: str) -> None:
    assert_nothing_false(Run(random_scenario(seed), variant, seed).run())


def test_incident_with_a_wrong_node_or_cause_is_counted() -> None:
    frozen = incident_of(subject="node1", cause="frozen", nodes=("node1",), since_ns=0)
    for cause, node in (("frozen", "node2"), ("stopped", "node1")):
        tally = judge_incidents([frozen], [frozen], causes={cause}, nodes={node}, is_due=True)
        assert not tally.is_right
    assert judge_incidents([frozen], [frozen], causes=(), nodes={"node1"}, is_due=False).wrong
    assert judge_incidents([], [], causes={"frozen"}, nodes={"node1"}, is_due=True).missed


def always_healthy(_state: ClusterState, _now_ns: int) -> ClusterHealth:
    return ClusterHealth(Health.HEALTHY, writes=Writes.WORKING)


def test_false_cluster_health_is_counted() -> None:
    results = Run(Scenario("split", LEADER, 4), "go", assess=always_healthy).run()
    assert all(result.tallies[name].false > 10 for result in results for name in ("health", "writes"))
