"""The simulation's contract with the gateway: reproducible events, correct views and rejection of invalid faults."""

import math
from collections.abc import Callable

import msgspec
import pytest

from helios_gateway.simulation.engine.faults import (
    Add,
    AdvanceTime,
    ClusterFault,
    Fault,
    FaultError,
    Freeze,
    Heal,
    PacketLoss,
    Partition,
    Pause,
    Remove,
    Resume,
    Slow,
    SlowDisk,
    Speed,
    Start,
    Stop,
    TakeSnapshot,
    Thaw,
    Transfer,
    check,
)
from helios_gateway.simulation.engine.network import NetworkProfile
from helios_gateway.simulation.engine.raft_interface import RaftSettings
from helios_gateway.simulation.engine.reports import (
    NodeView,
    PeerChanged,
    SimulationEvent,
    SnapshotTaken,
    Started,
    StateChanged,
    Stopped,
)
from helios_gateway.simulation.engine.simulation import Simulation
from tests.gateway.simulation.engine.leaders import leader_of

SCENARIO: list[tuple[float, ClusterFault]] = [
    (3.0, Stop("node1")),
    (4.0, Add()),
    (2.0, Start("node1")),
    (1.0, Partition(("node2",), one_way=True)),
    (5.0, Slow(40.0)),
    (2.0, PacketLoss(0.1, "node3")),
    (5.0, Heal()),
    (40.0, Remove("node4")),
    (30.0, Transfer()),
]


def run_scenario(seed: int, tick_s: float) -> tuple[list[SimulationEvent], list[NodeView]]:
    simulation = Simulation(seed=seed)
    events: list[SimulationEvent] = []
    for seconds, fault in SCENARIO:
        for _ in range(round(seconds / tick_s)):
            events += simulation.advance(tick_s)
        try:
            events += simulation.apply(fault)
        except FaultError:
            assert isinstance(fault, Transfer)  # with some seeds, there is no leader at this time
    events += simulation.advance(20.0)
    return events, [simulation.view(node) for node in simulation.members()]


@pytest.mark.slow
def test_same_seed_and_faults_give_identical_events() -> None:
    first = run_scenario(17, 0.5)
    second = run_scenario(17, 0.5)
    assert msgspec.json.encode(first) == msgspec.json.encode(second)
    assert msgspec.json.encode(run_scenario(18, 0.5)) != msgspec.json.encode(first)


@pytest.mark.slow
def test_events_do_not_depend_on_the_step_size() -> None:
    assert msgspec.json.encode(run_scenario(17, 0.01)) == msgspec.json.encode(run_scenario(17, 1.0))


@pytest.mark.slow
def test_reading_views_has_no_side_effects() -> None:
    unread = Simulation(seed=6)
    inspected_simulation = Simulation(seed=6)
    events = []
    for _ in range(120):
        events += inspected_simulation.advance(1.0)
        for node in inspected_simulation.members():
            inspected_simulation.view(node)
    assert events == unread.advance(120.0)


def test_new_simulation_has_a_leader_and_consistent_uptime() -> None:
    for seed in range(30):
        simulation = Simulation(seed=seed, nodes=5)
        views = [simulation.view(node) for node in simulation.members()]
        assert len({view.leader for view in views}) == 1
        assert [view.role for view in views].count("Leader") == 1
        assert {view.commit_index for view in views} == {views[0].last_log_index}
        for view in views:
            (session,) = view.uptime.sessions
            assert session.start_s == 0.0
            assert session.end_s is None


def test_only_the_leader_reports_match_and_next_index() -> None:
    simulation = Simulation(seed=2, is_stable=True)
    simulation.advance(10.0)
    leader = simulation.view(leader_of(simulation))
    for peer in leader.peers:
        assert peer.match_index is not None
        assert peer.next_index is not None
        assert leader.commit_index - 10 <= peer.match_index <= leader.last_log_index
        follower = simulation.view(peer.id)
        assert [(other.match_index, other.next_index) for other in follower.peers] == [(None, None), (None, None)]
        assert follower.address == f"localhost:800{peer.id[-1]}" == peer.address
    assert [peer.id for peer in leader.peers] == sorted({"node1", "node2", "node3"} - {leader.id})


@pytest.mark.slow
def test_latency_increases_on_a_slow_link() -> None:
    simulation = Simulation(seed=2, is_stable=True)
    simulation.advance(30.0)
    leader = leader_of(simulation)
    slow, other = simulation.view(leader).latency
    before = simulation.view(leader).latency[slow].append_entries
    assert 0.4 < before.min_ms <= before.p50_ms <= before.p90_ms <= before.p99_ms <= before.max_ms < 6.0
    assert before.count == pytest.approx(300, abs=25)
    simulation.apply(Slow(50.0, slow))
    simulation.advance(15.0)
    after = simulation.view(leader).latency
    assert 100.0 < after[slow].append_entries.p50_ms < 106.0
    assert after[other].append_entries.p50_ms < 6.0
    assert after[slow].aggregated.count >= after[slow].append_entries.count


def test_stopped_peer_is_unreachable_after_three_errors() -> None:
    simulation = Simulation(seed=2, is_stable=True)
    simulation.advance(5.0)
    leader = leader_of(simulation)
    peer = next(iter(simulation.view(leader).latency))
    simulation.apply(Stop(peer))
    simulation.advance(1.0)
    assert simulation.view(leader).latency[peer].reachable
    simulation.advance(0.5)
    record = simulation.view(leader).latency[peer]
    assert not record.reachable
    assert record.consecutive_errors == record.append_entries.error_count >= 3
    assert record.last_contact_s == pytest.approx(simulation.now_s - 1.5, abs=0.15)
    simulation.apply(Start(peer))
    simulation.advance(0.3)
    record = simulation.view(leader).latency[peer]
    assert record.reachable
    assert record.consecutive_errors == 0
    assert record.append_entries.error_count >= 3


def test_restart_keeps_the_log_and_is_recorded_in_the_uptime() -> None:
    simulation = Simulation(seed=9, is_stable=True)
    simulation.advance(5.0)
    leader = leader_of(simulation)
    before = simulation.view(leader)
    (stop_event,) = simulation.apply(Stop(leader))
    assert stop_event == Stopped(simulation.now_s, leader, "stop")
    stopped_view = simulation.view(leader)
    assert stopped_view.is_running is False
    assert stopped_view.role == "Follower"
    assert stopped_view.leader == ""
    assert stopped_view.term == before.term
    assert stopped_view.last_log_index == before.last_log_index
    assert stopped_view.latency == {}
    assert leader in simulation.members()
    simulation.advance(5.0)
    assert simulation.apply(Start(leader)) == [Started(simulation.now_s, leader)]
    simulation.advance(3.0)
    uptime = simulation.view(leader).uptime
    assert [event.type for event in uptime.events] == ["start", "election", "stop", "restart"]
    first, second = uptime.sessions
    assert first.end_reason == "stop"
    assert first.end_s is not None
    assert second.start_s == pytest.approx(first.end_s + 5.0)


@pytest.mark.slow
def test_added_node_gets_log_and_is_reported_by_all() -> None:
    simulation = Simulation(seed=9, is_stable=True)
    simulation.advance(60.0)
    (start_event,) = simulation.apply(Add())
    assert start_event == Started(simulation.now_s, "node4")
    changes = [event for event in simulation.advance(3.0) if isinstance(event, PeerChanged)]
    assert {change.node for change in changes if change.peer_id == "node4"} == {"node1", "node2", "node3"}
    assert {change.peer_id for change in changes if change.node == "node4"} == {"node1", "node2", "node3"}
    assert {change.peer_address for change in changes if change.peer_id == "node4"} == {"localhost:8004"}
    view = simulation.view("node4")
    assert [snapshot.creation_ms for snapshot in view.snapshots].count(None) == 1
    assert view.commit_index > simulation.view("node1").commit_index - 20
    simulation.apply(Remove("node4"))
    events_after_removal = simulation.advance(3.0)
    assert simulation.members() == ("node1", "node2", "node3")
    assert [event.node for event in events_after_removal if isinstance(event, Stopped)] == ["node4"]
    with pytest.raises(KeyError):
        simulation.view("node4")


@pytest.mark.slow
def test_snapshot_transfer_takes_time_according_to_its_size() -> None:
    simulation = Simulation(seed=9, is_stable=True, network_profile=NetworkProfile(bytes_per_s=100_000.0))
    simulation.advance(60.0)
    added_s = simulation.now_s
    simulation.apply(Add("node4"))
    simulation.advance(10.0)
    snapshot = simulation.view("node4").snapshots[0]
    assert snapshot.creation_ms is None
    assert snapshot.size_bytes > 200_000
    assert snapshot.created_s - added_s == pytest.approx(snapshot.size_bytes / 100_000.0, abs=0.1)


def test_removal_waits_for_quorum() -> None:
    simulation = Simulation(seed=9, is_stable=True)
    leader = leader_of(simulation)
    others = [node for node in simulation.members() if node != leader]
    for node in others:
        simulation.apply(Stop(node))
    simulation.apply(Remove(others[0]))
    simulation.advance(20.0)
    assert others[0] in simulation.members()
    simulation.apply(Start(others[1]))
    simulation.advance(10.0)
    assert simulation.members() == tuple(sorted({leader, others[1]}))


def test_leadership_is_transferred_to_the_requested_node() -> None:
    simulation = Simulation(seed=9, is_stable=True)
    old = leader_of(simulation)
    target = next(node for node in simulation.members() if node != old)
    simulation.apply(Transfer(target))
    changes = [event for event in simulation.advance(1.0) if isinstance(event, StateChanged)]
    assert leader_of(simulation) == target
    assert {(change.node, change.old_state, change.new_state) for change in changes} == {
        (target, "Follower", "Candidate"),
        (target, "Candidate", "Leader"),
        (old, "Leader", "Follower"),
    }


def test_snapshot_duration_depends_on_its_size() -> None:
    simulation = Simulation(seed=9, is_stable=True)
    simulation.advance(8.0)
    assert simulation.apply(TakeSnapshot("node2")) == []
    (snapshot_event,) = [event for event in simulation.advance(1.0) if isinstance(event, SnapshotTaken)]
    assert snapshot_event.duration_ms == pytest.approx((snapshot_event.at_s - (simulation.now_s - 1.0)) * 1e3)
    assert snapshot_event.size_bytes > 200 * 50
    (record,) = simulation.view("node2").snapshots
    assert record.index == snapshot_event.index
    assert record.term == snapshot_event.term
    assert record.size_bytes == snapshot_event.size_bytes


def test_snapshot_is_recorded_even_if_no_entry_is_compacted() -> None:
    simulation = Simulation(seed=4, nodes=1, settings=RaftSettings(trailing_entries=1_000_000))
    before = len(simulation.view("node1").snapshots)
    simulation.apply(TakeSnapshot("node1"))
    simulation.advance(1.0)
    assert len(simulation.view("node1").snapshots) == before + 1


def test_metrics_describe_the_client_requests() -> None:
    simulation = Simulation(seed=9, is_stable=True)
    simulation.advance(20.0)
    metrics = simulation.view("node1").metrics
    assert {name: metric.type for name, metric in metrics.items()} == {
        "request_count": "counter",
        "request_errors": "counter",
        "active_sessions": "gauge",
        "request_duration_seconds": "histogram",
    }
    durations = metrics["request_duration_seconds"]
    assert durations.value == metrics["request_count"].value > 0
    assert metrics["request_errors"].value == 0
    assert 5 < metrics["active_sessions"].value < 60


INVALID: list[tuple[ClusterFault, str]] = [
    (Stop("node9"), "node"),
    (Stop(""), "node"),
    (Start("node1"), "node"),
    (Start("node0"), "node"),
    (Add("node1"), "node"),
    (Add("../etc"), "node"),
    (Add(""), "node"),
    (Remove("unknown"), "node"),
    (Transfer("node7"), "node"),
    (TakeSnapshot("node7"), "node"),
    (Partition(()), "nodes"),
    (Partition(("node1", "node1")), "nodes"),
    (Partition(("node1", "node8")), "nodes"),
    (Partition(("node1", "node2", "node3")), "nodes"),
    (Heal(("node8",)), "nodes"),
    (Heal(()), "nodes"),
    (Slow(-1.0), "delay_ms"),
    (Slow(math.nan), "delay_ms"),
    (Slow(math.inf), "delay_ms"),
    (Slow(5.0, "node8"), "node"),
    (Slow(5.0, jitter_ms=-1.0), "jitter_ms"),
    (SlowDisk("node1", -1.0), "delay_ms"),
    (SlowDisk("node8", 5.0), "node"),
    (Freeze("node8"), "node"),
    (Thaw("node1"), "node"),
    (PacketLoss(1.01), "loss"),
    (PacketLoss(math.nan), "loss"),
    (PacketLoss(0.5, "node8"), "node"),
]


@pytest.mark.parametrize(("fault", "field"), INVALID, ids=str)
def test_invalid_fault_is_rejected_without_side_effects(fault: ClusterFault, field: str) -> None:
    simulation = Simulation(seed=1)
    control = Simulation(seed=1)
    with pytest.raises(FaultError) as error:
        simulation.apply(fault)
    assert error.value.field == field
    assert error.value.reason
    assert simulation.advance(5.0) == control.advance(5.0)


def rejection(*faults: ClusterFault) -> Callable[[Simulation], str]:
    def run(simulation: Simulation) -> str:
        for fault in faults[:-1]:
            simulation.apply(fault)
        with pytest.raises(FaultError) as error:
            simulation.apply(faults[-1])
        return error.value.reason

    return run


@pytest.mark.parametrize(
    ("run", "reason"),
    [
        (rejection(Stop("node1"), Stop("node1")), "node1 is not running"),
        (rejection(Stop("node1"), TakeSnapshot("node1")), "node1 is not running"),
        (rejection(Stop("node1"), Stop("node2"), Stop("node3"), Transfer()), "there is no leader"),
        (rejection(Remove("node1"), Remove("node1")), "already"),
        (rejection(Remove("node1"), Remove("node2"), Remove("node3")), "last"),
        (rejection(*(Add() for _ in range(13))), "already has 15 nodes"),
        (rejection(Add("node7"), Transfer("node7")), "not a member yet"),
    ],
)
def test_impossible_fault_is_rejected_with_its_reason(run: Callable[[Simulation], str], reason: str) -> None:
    assert reason in run(Simulation(seed=1, is_stable=True))


@pytest.mark.parametrize(
    ("fault", "field"),
    [
        (Speed(0.5), "factor"),
        (Speed(50.1), "factor"),
        (Speed(math.nan), "factor"),
        (AdvanceTime(0.0), "seconds"),
        (AdvanceTime(-1.0), "seconds"),
        (AdvanceTime(math.inf), "seconds"),
    ],
    ids=str,
)
def test_speed_or_step_out_of_range_is_rejected(fault: Fault, field: str) -> None:
    with pytest.raises(FaultError) as error:
        check(fault)
    assert error.value.field == field


@pytest.mark.parametrize(
    ("raw", "fault"),
    [
        ('{"fault":"stop","node":"node3"}', Stop("node3")),
        ('{"fault":"start","node":"node3","empty_disk":true}', Start("node3", empty_disk=True)),
        ('{"fault":"freeze","node":"node3"}', Freeze("node3")),
        ('{"fault":"add"}', Add()),
        ('{"fault":"add","start":false}', Add(start=False)),
        ('{"fault":"slow_disk","node":"node3","delay_ms":5}', SlowDisk("node3", 5.0)),
        ('{"fault":"snapshot","node":"node1"}', TakeSnapshot("node1")),
        ('{"fault":"partition","nodes":["node1"],"one_way":true}', Partition(("node1",), one_way=True)),
        ('{"fault":"heal"}', Heal()),
        ('{"fault":"slow","delay_ms":20}', Slow(20.0)),
        ('{"fault":"lose","loss":0.5,"node":"node1"}', PacketLoss(0.5, "node1")),
        ('{"fault":"speed","factor":50}', Speed(50.0)),
        ('{"fault":"pause"}', Pause()),
        ('{"fault":"resume"}', Resume()),
        ('{"fault":"step","seconds":1.5}', AdvanceTime(1.5)),
    ],
)
def test_fault_is_decoded_from_json(raw: str, fault: Fault) -> None:
    decoded_fault = msgspec.json.decode(raw, type=Fault)
    assert decoded_fault == fault
    check(decoded_fault)


@pytest.mark.parametrize("seconds", [-0.1, math.nan, math.inf])
def test_time_advances_only_by_a_finite_number_of_seconds(seconds: float) -> None:
    with pytest.raises(ValueError, match="finite number of seconds"):
        Simulation(seed=1).advance(seconds)


def test_simulation_starts_with_one_to_nine_nodes() -> None:
    assert Simulation(seed=1, nodes=1).view("node1").role == "Leader"
    for nodes in (0, 10):
        with pytest.raises(ValueError, match="1 to 9 nodes"):
            Simulation(seed=1, nodes=nodes)
