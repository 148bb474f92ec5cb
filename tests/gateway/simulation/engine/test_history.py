"""The history that a node records about its runs."""

from helios_gateway.simulation.engine.history import RunHistory
from helios_gateway.simulation.engine.raft_interface import RaftState
from helios_gateway.simulation.engine.reports import SessionRecord, SimulatedUptimeEvent


def test_runs_and_changes_of_leadership_are_recorded() -> None:
    uptime = RunHistory()
    uptime.started(10.0, 1)
    led_s = []
    old = RaftState.FOLLOWER
    for at_s, role, term in (
        (12.0, RaftState.CANDIDATE, 2),
        (13.0, RaftState.LEADER, 2),
        (17.0, RaftState.FOLLOWER, 3),
        (18.0, RaftState.CANDIDATE, 4),
    ):
        uptime.role_changed(at_s, old, role, term)
        led_s.append(uptime.last_leader_s)
        old = role
    assert led_s == [None, 13.0, 17.0, 17.0]
    uptime.stopped(25.0, 4, "crash")
    uptime.started(32.0, 4)
    assert uptime.last_leader_s is None
    record = uptime.to_record()
    assert record.sessions == (SessionRecord(10.0, 25.0, "crash"), SessionRecord(32.0))
    assert record.events == (
        SimulatedUptimeEvent(10.0, "start", 1, ""),
        SimulatedUptimeEvent(13.0, "election", 2, "won election"),
        SimulatedUptimeEvent(17.0, "demote", 3, "lost leadership"),
        SimulatedUptimeEvent(25.0, "crash", 4, "crash"),
        SimulatedUptimeEvent(32.0, "restart", 4, "after crash"),
    )


def test_history_has_a_maximum_length() -> None:
    uptime = RunHistory()
    for run in range(1_100):
        uptime.started(run, 1)
        uptime.stopped(run + 0.5, 1, "stop")
    record = uptime.to_record()
    assert len(record.sessions) == 1000
    assert len(record.events) == 100
    assert record.sessions[-1].start_s == 1_099
