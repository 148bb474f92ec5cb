"""The monitor must not say anything false about simulated clusters with random faults. `make truth` runs many more."""

from typing import Final

import pytest

from helios_desktop.core.cluster.health import ClusterHealth, Health
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Incident, IncidentCause
from tests.tools.truth.incidents import judge_incidents
from tests.tools.truth.run import VARIANTS, Run

REGRESSIONS: Final = (
    (16, "partition"),
    (31, "late_reports"),
    (65, "transfer"),
    (86, "empty_disk"),
    (107, "same_id"),
    (136, "restart"),
    (139, "kill"),
    (179, "drop_sent"),
    (213, "freeze"),
    (232, "loss"),
    (244, "empty_disk"),
    (329, "snapshot"),
    (336, "drop_received"),
    (516, "drop_received"),
    (657, "partition"),
    (343, "node_down"),
    (428, "gateway_down"),
    (6403, "delay"),
    (1187, "remove"),
    (1252, "freeze"),
    (1321, "late_reports"),
    (2259, "clock_skew"),
    (20232, "empty_disk"),
    (5, "split"),
    (4202, "delay"),
    (62113, "drop_sent"),
    (63285, "never_started"),
    (8032, ""),
)
"""Seed and kind of faults about which the monitor once said something false."""
INCIDENTS: Final = (
    (2, "empty_disk"),
    (23, "kill"),
    (27, "node_down"),
    (40, "same_id"),
    (57, "restart"),
    (71, "remove"),
    (83, "drop_received"),
    (200, "partition"),
    (603, "partition"),
    (60011, "slow_disk"),
    (60132, "delay"),
    (60146, "drop_received"),
    (60163, "drop_received"),
    (60223, "drop_received"),
    (5, "split"),
)
"""Seed and kind of faults whose incident once had a wrong node or cause."""
RANDOM_SEEDS: Final = range(1, 11)


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize(("seed", "kind"), [*REGRESSIONS, *((seed, "") for seed in RANDOM_SEEDS)])
def test_cluster_health_is_never_false_during_faults(seed: int, kind: str, variant: str) -> None:
    results = Run(seed, variant, kind).run()
    assert not sum(result.false for result in results), "\n".join(
        line for result in results for line in result.false_statements
    )


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize(("seed", "kind"), INCIDENTS)
def test_incident_has_the_right_node_and_cause(seed: int, kind: str, variant: str) -> None:
    results = Run(seed, variant, kind).run()
    assert all(result.incidents.is_right for result in results), [result.found for result in results]


def test_incident_with_a_wrong_node_or_cause_is_counted() -> None:
    frozen = Incident(IncidentCause.FROZEN, "node1", 0)
    for cause, node in ((IncidentCause.FROZEN, "node2"), (IncidentCause.STOPPED, "node1")):
        tally = judge_incidents([frozen], [frozen], causes={cause}, nodes={node}, is_due=True)
        assert not tally.is_right
    assert judge_incidents([frozen], [frozen], causes=(), nodes={"node1"}, is_due=False).wrong
    assert judge_incidents([], [], causes={IncidentCause.FROZEN}, nodes={"node1"}, is_due=True).missed


def always_healthy(_state: ClusterState, _now_ns: int) -> ClusterHealth:
    return ClusterHealth(Health.HEALTHY, "")


def test_false_cluster_health_is_counted() -> None:
    results = Run(0, "go", "partition", assess=always_healthy).run()
    assert all(result.tallies["health"].false > 10 for result in results)
