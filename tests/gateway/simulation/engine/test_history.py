"""The history that a node records about its runs and snapshots."""

from helios_gateway.simulation.engine.history import RunHistory, SnapshotTracker
from helios_gateway.simulation.engine.raft_interface import Configuration, RaftSnapshot, RaftState
from helios_gateway.simulation.engine.reports import (
    SessionRecord,
    SimulatedSnapshotEvent,
    SimulatedSnapshotMeta,
    SimulatedUptimeEvent,
)

TWO = Configuration(("node1", "node2"))


def snapshot(index: int, size_bytes: int) -> RaftSnapshot:
    return RaftSnapshot(index, 2, TWO, {}, size_bytes)


def test_sessions_record_the_time_spent_in_each_role() -> None:
    uptime = RunHistory()
    uptime.started(10.0, 1)
    led_s = []
    for at_s, role, term, leader in (
        (12.0, RaftState.CANDIDATE, 2, ""),
        (13.0, RaftState.LEADER, 2, "node1"),
        (17.0, RaftState.FOLLOWER, 3, "node2"),
        (18.0, RaftState.CANDIDATE, 4, ""),
        (19.0, RaftState.FOLLOWER, 4, "node2"),
    ):
        uptime.role_changed(at_s, role, term, leader)
        led_s.append(uptime.last_leader_s)
    assert led_s == [None, 13.0, 17.0, 17.0, 17.0]
    assert uptime.to_record(20.0).sessions[0].follower_s == 4.0
    uptime.stopped(25.0, 4, "node2", "crash")
    assert uptime.to_record(30.0).session_started_s is None
    uptime.started(32.0, 4)
    assert uptime.last_leader_s is None
    record = uptime.to_record(40.0)
    assert (record.session_started_s, record.first_tracked_s) == (32.0, 10.0)
    assert record.sessions == (
        SessionRecord(10.0, 25.0, "crash", leader_s=4.0, follower_s=9.0, candidate_s=2.0, elections=1),
        SessionRecord(32.0, None, None, leader_s=0.0, follower_s=8.0, candidate_s=0.0, elections=0),
    )
    assert record.events == (
        SimulatedUptimeEvent(10.0, "start", "Follower", 1, "", "", None),
        SimulatedUptimeEvent(13.0, "election", "Leader", 2, "node1", "won election", 1.0),
        SimulatedUptimeEvent(17.0, "demote", "Follower", 3, "node2", "lost leadership", 4.0),
        SimulatedUptimeEvent(25.0, "crash", "Follower", 4, "node2", "crash", 15.0),
        SimulatedUptimeEvent(32.0, "restart", "Follower", 4, "", "after crash", 7.0),
    )


def test_snapshots_are_counted_as_created_or_received() -> None:
    snapshots = SnapshotTracker(500)
    snapshots.created(snapshot(10, 300), 1.0, 20.0, 7)
    snapshots.created(snapshot(20, 100), 2.0, 5.0, 10)
    snapshots.received(snapshot(30, 200), "node2", 2.5, 9)
    snapshots.received(snapshot(40, 200), "node2", 3.0, 4)
    snapshots.restored(snapshot(40, 200), 4.0)
    snapshots.failed(snapshot(50, 400), 5.0, "the process ended")
    snapshots.failed(snapshot(50, 400), 6.0, "the process ended")
    record = snapshots.to_record()
    latest = SimulatedSnapshotMeta(40, 2, 200, 3.0, 0.0, 4, TWO.voters, is_received=True, last_restored_s=4.0)
    assert record.latest == latest == record.snapshots[-1]
    assert record.snapshots[0] == SimulatedSnapshotMeta(10, 2, 300, 1.0, 20.0, 7, TWO.voters, False, None)
    assert (record.threshold, record.tracked, record.created, record.received) == (500, 4, 2, 2)
    assert (record.restores, record.failed_creations) == (3, 2)
    assert (record.bytes_written, record.total_size_bytes, record.largest_size_bytes) == (400, 800, 300)
    assert (record.total_creation_ms, record.max_creation_ms, record.last_creation_ms) == (25.0, 20.0, 5.0)
    assert record.entries_compacted == 30
    assert record.events == (
        SimulatedSnapshotEvent(1.0, "created", 10, 2, 300, 20.0, True, "", "", 7),
        SimulatedSnapshotEvent(2.0, "created", 20, 2, 100, 5.0, True, "", "", 10),
        SimulatedSnapshotEvent(2.5, "received", 30, 2, 200, 0.0, True, "", "node2", 9),
        SimulatedSnapshotEvent(2.5, "restored", 30, 2, 200, 0.0, True, "", "", 0),
        SimulatedSnapshotEvent(3.0, "received", 40, 2, 200, 0.0, True, "", "node2", 4),
        SimulatedSnapshotEvent(3.0, "restored", 40, 2, 200, 0.0, True, "", "", 0),
        SimulatedSnapshotEvent(4.0, "restored", 40, 2, 200, 0.0, True, "", "", 0),
        SimulatedSnapshotEvent(5.0, "error", 50, 2, 400, 0.0, False, "the process ended", "", 0),
        SimulatedSnapshotEvent(6.0, "error", 50, 2, 400, 0.0, False, "the process ended", "", 0),
    )


def test_restored_snapshot_does_not_count_as_created_or_received() -> None:
    snapshots = SnapshotTracker(500)
    snapshots.restored(snapshot(10, 300), 1.0)
    record = snapshots.to_record()
    assert (record.latest, record.snapshots, record.restores) == (None, (), 1)
    assert (record.total_creation_ms, record.max_creation_ms, record.last_creation_ms) == (0.0, 0.0, 0.0)


def test_history_has_a_maximum_length() -> None:
    uptime, snapshots = RunHistory(), SnapshotTracker(500)
    for run in range(1_100):
        uptime.started(run, 1)
        uptime.stopped(run + 0.5, 1, "", "stop")
        snapshots.created(snapshot(run, 300), run, 20.0, 7)
    runs, recorded = uptime.to_record(2_000.0), snapshots.to_record()
    assert [len(some) for some in (runs.sessions, runs.events, recorded.snapshots, recorded.events)] == [
        1000,
        1000,
        100,
        1000,
    ]
    assert (runs.sessions[-1].start_s, recorded.snapshots[-1].index, recorded.created) == (1_099, 1_099, 1_100)
