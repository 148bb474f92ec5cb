"""The random faults and the load of the demo, with many seeds."""

from collections import defaultdict

import pytest

from helios_gateway.simulation.engine.faults import Remove
from helios_gateway.simulation.engine.reports import (
    MetricsChanged,
    PeerChanged,
    SimulationEvent,
    SnapshotTaken,
    Started,
    StateChanged,
    Stopped,
)
from helios_gateway.simulation.engine.simulation import Simulation
from tests.gateway.simulation.engine.invariants import Safety
from tests.support.examples import IS_FUZZING

SEEDS = 1000 if IS_FUZZING else 6


def by_node(events: list[SimulationEvent]) -> dict[str, list[SimulationEvent]]:
    events_by_node: dict[str, list[SimulationEvent]] = defaultdict(list)
    for event in events:
        events_by_node[event.node].append(event)
    return events_by_node


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize("nodes", [3, 5])
def test_each_node_soon_reports_all_event_types(nodes: int) -> None:
    for seed in range(SEEDS):
        simulation = Simulation(seed=seed, nodes=nodes)
        first_minute = by_node(simulation.advance(60.0))
        later = by_node(simulation.advance(120.0))
        for number in range(1, nodes + 1):
            kinds = {type(event) for event in first_minute[f"node{number}"]}
            assert {SnapshotTaken, PeerChanged, MetricsChanged} <= kinds, (seed, number, kinds)
        elections = [
            event
            for node_events in later.values()
            for event in node_events
            if isinstance(event, StateChanged) and event.new_state == "Leader"
        ]
        assert elections, seed
        assert any(isinstance(event, StateChanged) for event in later["node1"]), seed


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [1, 2, 9])
def test_chaos_works_with_any_number_of_nodes(nodes: int) -> None:
    simulation = Simulation(seed=3, nodes=nodes, inspect=Safety())
    kinds = {type(event) for event in simulation.advance(180.0)}
    assert {StateChanged, PeerChanged, SnapshotTaken, MetricsChanged, Started, Stopped} <= kinds
    before = simulation.view("node1").commit_index
    simulation.advance(60.0)
    assert simulation.view("node1").commit_index > before


@pytest.mark.slow
def test_stable_simulation_has_only_load_and_snapshots() -> None:
    for seed in range(3):
        simulation = Simulation(seed=seed, is_stable=True)
        assert {type(event) for event in simulation.advance(300.0)} == {SnapshotTaken, MetricsChanged}


@pytest.mark.slow
def test_load_varies_over_time() -> None:
    simulation = Simulation(seed=5, is_stable=True)
    commits = []
    for _ in range(30):
        before = simulation.view("node1").commit_index
        simulation.advance(5.0)
        commits.append((simulation.view("node1").commit_index - before) / 5.0)
    assert min(commits) >= 8
    assert max(commits) <= 60
    assert max(commits) > 1.5 * min(commits)


@pytest.mark.slow
def test_chaos_adds_and_removes_the_same_node_repeatedly() -> None:
    simulation = Simulation(seed=8)
    changes = [
        (event.event_type, event.peer_id)
        for event in simulation.advance(900.0)
        if isinstance(event, PeerChanged) and event.node == "node1"
    ]
    assert changes[:4] == [("added", "node4"), ("removed", "node4"), ("added", "node4"), ("removed", "node4")]


def test_chaos_does_not_remove_last_node() -> None:
    simulation = Simulation(seed=8, nodes=1)
    simulation.advance(35.0)
    assert simulation.members() == ("node1", "node2")
    simulation.apply(Remove("node1"))
    simulation.advance(60.0)
    assert simulation.members() == ("node2",)
