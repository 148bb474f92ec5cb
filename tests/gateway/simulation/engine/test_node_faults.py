"""Process and disk faults, and how a Go gateway reports them."""

import pytest

from helios_gateway.simulation.engine.faults import (
    Add,
    Freeze,
    Partition,
    Slow,
    SlowDisk,
    Start,
    Stop,
    TakeSnapshot,
    Thaw,
)
from helios_gateway.simulation.engine.raft_interface import RaftSettings
from helios_gateway.simulation.engine.simulation import Simulation
from tests.gateway.simulation.engine.leaders import leader_of
from tests.support.go_gateway.reporting_quirks import as_go_gateway


def running_cluster(*, settings: RaftSettings | None = None) -> tuple[Simulation, str, str]:
    """Return a stable cluster that has run for ten seconds, its leader, and a follower."""
    simulation = Simulation(seed=2, is_stable=True, settings=settings)
    simulation.advance(10.0)
    leader = leader_of(simulation)
    return simulation, leader, next(node for node in simulation.members() if node != leader)


def test_frozen_leader_is_replaced_and_follows_once_thawed() -> None:
    simulation, leader, _follower = running_cluster()
    before = simulation.view(leader)
    simulation.apply(Freeze(leader))
    simulation.advance(10.0)
    frozen = simulation.view(leader)
    assert not frozen.is_running
    assert frozen.term == before.term
    assert frozen.commit_index == before.commit_index
    successor = leader_of(simulation)
    simulation.apply(Thaw(leader))
    simulation.advance(1.0)
    thawed_view = simulation.view(leader)
    assert thawed_view.role == "Follower"
    assert thawed_view.leader == successor
    assert thawed_view.uptime.sessions == before.uptime.sessions
    assert thawed_view.commit_index > before.commit_index


def test_frozen_process_can_be_stopped() -> None:
    simulation, leader, _follower = running_cluster()
    simulation.apply(Freeze(leader))
    simulation.advance(1.0)
    simulation.apply(Stop(leader))
    simulation.apply(Start(leader))
    assert simulation.view(leader).is_running


def test_node_with_an_empty_disk_receives_the_log_again() -> None:
    simulation, leader, follower = running_cluster()
    simulation.apply(Stop(follower))
    simulation.apply(Start(follower, empty_disk=True))
    empty = simulation.view(follower)
    assert empty.term == 0
    assert empty.last_log_index == 0
    assert len(empty.uptime.sessions) == 1
    simulation.advance(1.0)
    assert simulation.view(follower).commit_index >= simulation.view(leader).commit_index - 10


def test_cluster_with_empty_disks_starts_in_term_1() -> None:
    simulation, _leader, _follower = running_cluster()
    commit_index = max(simulation.view(node).commit_index for node in simulation.members())
    for node in simulation.members():
        simulation.apply(Stop(node))
    for node in simulation.members():
        simulation.apply(Start(node, empty_disk=True))
    simulation.advance(3.0)
    leader_view = simulation.view(leader_of(simulation))
    assert leader_view.term <= 2
    assert leader_view.commit_index < commit_index


def test_member_that_was_never_started_counts_for_the_quorum() -> None:
    simulation, leader, _follower = running_cluster()
    simulation.apply(Add("node4", start=False))
    simulation.advance(1.0)
    assert not simulation.view("node4").is_running
    assert "node4" in {peer.id for peer in simulation.view(leader).peers}
    assert simulation.view(leader).latency["node4"].last_contact_s is None
    simulation.apply(Start("node4"))
    simulation.advance(3.0)
    assert simulation.view("node4").leader == leader


def test_slow_disk_delays_round_trips_and_applied_entries() -> None:
    simulation, leader, follower = running_cluster()
    simulation.apply(SlowDisk(follower, 300.0))
    simulation.advance(20.0)
    assert simulation.view(leader).latency[follower].append_entries.p50_ms == pytest.approx(302.0, abs=5.0)
    slow = simulation.view(follower)
    assert slow.last_applied < slow.commit_index
    simulation.apply(SlowDisk(follower, 0.0))
    assert simulation.view(follower).last_applied == simulation.view(follower).commit_index


def test_jitter_varies_the_delay() -> None:
    simulation, leader, follower = running_cluster()
    simulation.apply(Slow(10.0, follower, jitter_ms=200.0))
    simulation.advance(20.0)
    latency = simulation.view(leader).latency[follower].append_entries
    assert 20.0 < latency.p50_ms < 420.0
    assert latency.p99_ms > latency.p50_ms + 50.0


def test_partitioned_leader_stays_without_check_quorum() -> None:
    simulation, leader, _follower = running_cluster(settings=RaftSettings(check_quorum=False))
    simulation.apply(Partition((leader,)))
    simulation.advance(38.0)
    assert simulation.view(leader).role == "Leader"
    assert leader_of(simulation) != leader


# What a Go gateway believes (wire.md §9)


def test_go_gateway_reports_blackholed_peer_reachable() -> None:
    simulation, leader, follower = running_cluster()
    simulation.apply(Partition((follower,)))
    simulation.advance(20.0)
    assert not simulation.view(leader).latency[follower].reachable
    view = as_go_gateway(simulation.view(leader))
    record = view.latency[follower]
    assert record.reachable is True
    assert record.consecutive_errors == 0
    assert record.last_contact_s is not None
    assert record.last_contact_s < simulation.now_s - 19.0
    match_index = next(peer.match_index for peer in view.peers if peer.id == follower)
    assert match_index is not None
    assert match_index < view.commit_index


def test_go_gateway_reports_stopped_peer_unreachable() -> None:
    simulation, leader, follower = running_cluster()
    simulation.apply(Stop(follower))
    simulation.advance(1.0)
    record = as_go_gateway(simulation.view(leader)).latency[follower]
    assert not record.reachable
    assert record.consecutive_errors >= 3
    simulation.apply(Start(follower))
    simulation.advance(1.0)
    assert as_go_gateway(simulation.view(leader)).latency[follower].consecutive_errors == 0


@pytest.mark.slow
def test_go_gateway_keeps_hung_requests_for_100_samples() -> None:
    simulation, leader, follower = running_cluster()
    simulation.apply(Freeze(follower))
    simulation.advance(20.0)
    simulation.apply(Thaw(follower))
    times_ms = []
    for seconds in (3.0, 60.0):
        simulation.advance(seconds)
        times_ms.append(as_go_gateway(simulation.view(leader)).latency[follower].append_entries)
    soon, later = times_ms
    assert soon.min_ms < 100 < 10_000 < soon.p90_ms
    assert later.max_ms < 1_000


def test_go_gateway_names_the_leader_only_if_its_node_leads() -> None:
    simulation, leader, follower = running_cluster()
    assert simulation.view(follower).leader == leader
    assert as_go_gateway(simulation.view(follower)).leader == ""
    assert as_go_gateway(simulation.view(leader)).leader == leader


def test_log_index_of_a_go_gateway_restarts_after_a_snapshot() -> None:
    simulation, leader, _follower = running_cluster()
    simulation.apply(TakeSnapshot(leader))
    simulation.advance(3.0)
    view = simulation.view(leader)
    snapshot = view.snapshots[0]
    go_view = as_go_gateway(view)
    assert go_view.last_log_index == view.last_log_index - snapshot.index < go_view.commit_index
    assert go_view.commit_index == go_view.last_applied == snapshot.index
    # Once the new index has passed the old commit index, entries are applied again.
    simulation.advance(15.0)
    go_view = as_go_gateway(simulation.view(leader))
    assert snapshot.index < go_view.commit_index <= go_view.last_log_index
