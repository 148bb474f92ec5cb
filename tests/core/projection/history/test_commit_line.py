"""The commit rate's line has a gap only where data is missing."""

import random
from collections.abc import Callable

import pytest

from helios_desktop.core.export.report_charts import Curve
from helios_desktop.core.model.observation import Observation, tick
from helios_desktop.core.projection.history.series import Series, SeriesKey
from helios_desktop.core.projection.projection import blank_projection
from helios_desktop.demo.observer import SimulationObserver
from helios_gateway.simulation.engine.faults import ClusterFault, Freeze, Partition, Stop
from helios_gateway.simulation.engine.simulation import DEMO_SETTINGS, Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.timestamps import NS

START_NS = 1_800_000_000 * NS
LENGTH_S = 60
FAULTS: dict[str, Callable[[str], ClusterFault]] = {
    "killed": Stop,
    "frozen": Freeze,
    "partitioned": lambda node: Partition((node,)),
}


def fail_over(seed: int, fault: str, nodes: int, period_s: int, watched: str) -> Series:
    """Return the commit rate of a busy cluster whose leader fails. The seed also selects all phases."""
    rng = random.Random(seed)
    simulation = Simulation(seed=seed, nodes=nodes, is_stable=True, settings=DEMO_SETTINGS)
    cluster = SimulatedCluster(simulation, now_ns=lambda: START_NS, since_ns=START_NS)
    leader = next(node for node in cluster.members() if simulation.view(node).role == "Leader")
    followers = [node for node in cluster.members() if node != leader]
    watched_nodes = {"all": cluster.members(), "followers": followers, "one follower": followers[:1]}[watched]

    # In tenths of a second
    period = 10 * period_s
    phases = {node: rng.randrange(period) if seed % 2 else 0 for node in watched_nodes}
    fault_step = 250 + rng.randrange(period)

    projection = blank_projection(START_NS)

    def apply(observation: Observation) -> None:
        projection.apply(observation)

    observer = SimulationObserver(cluster, cluster.time_ns, apply)
    for step in range(10 * LENGTH_S):
        if step == fault_step:
            cluster.inject(FAULTS[fault](leader))
        for node, phase in phases.items():
            is_frozen = fault == "frozen" and node == leader and step >= fault_step
            if step % period == phase and not is_frozen:
                observer.send_status(node)
        if step % 10 == 3:
            projection.apply(tick(cluster.time_ns()))
        cluster.catch_up(0.1)

    series = projection.series.get(SeriesKey("commit_rate", "", "value"))
    assert series is not None
    return series


@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.slow)])
@pytest.mark.parametrize("watched", ["all", pytest.param("followers", marks=pytest.mark.slow), "one follower"])
@pytest.mark.parametrize(("nodes", "period_s"), [(3, 5), pytest.param(5, 1, marks=pytest.mark.slow)])
@pytest.mark.parametrize("fault", FAULTS)
def test_failover_leaves_no_gap(seed: int, fault: str, nodes: int, period_s: int, watched: str) -> None:
    series = fail_over(seed, fault, nodes, period_s, watched)

    assert series.breaks_s.tolist() == []
    assert series.last_s >= START_NS / NS + LENGTH_S - 6
    assert series.values[series.times_s > START_NS / NS + 45].all(), "a deposed leader's zero is not the cluster's rate"

    report_curve = Curve((START_NS, START_NS + LENGTH_S * NS))
    report_curve.add(series.times_s, series.values, series.breaks_s)
    assert (~report_curve.points().joins).sum() == 1
