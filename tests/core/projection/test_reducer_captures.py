"""Reducer tests using messages captured from a Go gateway.

The expected values (states, terms, indices, peers, actions) come from the captures, not from the code under test.
"""

from dataclasses import dataclass, field
from pathlib import Path

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event, LeaderChange, NodeReach, TermChange, summary
from helios_desktop.core.model.health import Health, Reachability, Writes
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.projection.history.series import ALL_RPCS, SeriesKey
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.messages import PeerChange, Snapshot, StateChange
from tests.support.reducer_driver import NS, START_S, ReducerDriver, load_capture, merge_events, replay_capture

SILENT = frozenset({"status", "status_update", "pong", "subscription", "connection", "latency", "uptime"})
LEADS = "ƒ leader_change node-3 is leader, term 1"
IDLE = (Health.HEALTHY, Writes.IDLE)
"""Expected health when the leader does not report its peers' last contact times."""
UNKNOWN = (Health.UNKNOWN, Writes.UNKNOWN)
STALLED = (Health.CRITICAL, Writes.STOPPED)
THREE = {"node-1": "follower None None", "node-2": "follower None None", "node-3": "leader 1 126"}
"""Expected nodes when only the leader is connected: its role, term and commit index, and its responsive peers."""
EMPTY = {**THREE, "node-3": "leader 1 1"}
UNHEARD = {"node-1": "unknown None None", "node-2": "unknown None None"}
STATUS_OFF = {**UNHEARD, "node-3": "unknown 1 126"}
"""Expected nodes when the client ends up unsubscribed from `status`."""
PUSHED_METRICS = "custom_metrics"


@dataclass(frozen=True)
class Scenario:
    """Expected final state and events. Each event is written as `ƒ` (if inferred), its type and a summary prefix."""

    leader: str | None
    nodes: dict[str, str]
    health: tuple[Health, Writes]
    changes: list[str] = field(default_factory=lambda: [LEADS])


STEADY = Scenario("node-3", THREE, IDLE)
ERROR = "error adapter error"
SCENARIOS = {
    "custom_metrics_rest": Scenario("node-3", EMPTY, IDLE, [LEADS, *[PUSHED_METRICS] * 12]),
    "latency_broadcast": Scenario("node-3", EMPTY, IDLE),
    "peer_added_removed": Scenario(
        "node-3",
        {**THREE, "node-4": "unknown None None"},
        (Health.DEGRADED, Writes.IDLE),
        [
            LEADS,
            "peer_change node-4 added (127.0.0.1:17003)",
            "ƒ incident_noted membership is changing (node-4 added)",
            "ƒ node_unreachable node-4 is unreachable",
        ],
    ),
    "ping_pong": STEADY,
    "snapshot": Scenario(
        "node-2",
        {"node-1": "follower None None", "node-2": "leader 3 2063", "node-3": "follower None None"},
        STALLED,
        [
            "ƒ leader_change node-2 is leader, term 3",
            "snapshot no snapshot yet",
            "snapshot snapshot up to index 2063, term 3, 14.3\xa0kB, took 1\xa0ms",
            "ƒ outage writes are stopped",
        ],
    ),
    "status_single_node": Scenario(
        "node-1",
        {"node-1": "leader 1 0"},
        STALLED,  # it has 6 entries, and never committed any
        ["ƒ leader_change node-1 is leader, term 1", "ƒ outage writes are stopped"],
    ),
    "steady_follower_60s_header": Scenario(
        None,
        {"node-1": "follower 1 1", "node-2": "unknown None None", "node-3": "unknown None None"},
        UNKNOWN,
        [],
    ),
    "steady_leader_60s_query": Scenario("node-3", EMPTY, IDLE),
    "subscribe_partial_data": Scenario(
        None,
        STATUS_OFF,
        UNKNOWN,
        [LEADS, *[ERROR] * 5, PUSHED_METRICS, ERROR, PUSHED_METRICS, ERROR],
    ),
    "subscribe_subset": Scenario(
        None,
        {**STATUS_OFF, "node-9": "unknown None None"},
        UNKNOWN,
        [LEADS, PUSHED_METRICS, "peer_change node-9 added (127.0.0.1:7009)", ERROR],
    ),
    "token_expires_while_connected": STEADY,
    "two_clients": Scenario(None, STATUS_OFF, UNKNOWN),
    "unknown_type": STEADY,
    "unsubscribe": Scenario(None, STATUS_OFF, UNKNOWN, [LEADS, ERROR, ERROR]),
    "uptime_broadcast": Scenario("node-3", EMPTY, (Health.HEALTHY, Writes.IDLE)),
    "no_quorum_candidate_loop": Scenario(
        None,
        {"node-1": "unknown None None", "node-2": "candidate 21 4", "node-3": "unknown None None"},
        (Health.CRITICAL, Writes.UNKNOWN),
        [
            "state_change Follower → Candidate, term 4",
            "ƒ outage node-2 has no leader",
            "ƒ term_change term 1 → 4",
            *(f"ƒ term_change term {old} → {new}" for old, new in ((4, 7), (7, 11), (11, 15), (15, 18), (18, 21))),
        ],
    ),
}
OTHERS = {
    "client_invalid_json",  # the gateway closed these three connections because of what the client did
    "client_timestamp_empty",
    "no_control_pong",
    "slow_reader",  # its messages were counted, not captured
    "forced_broadcast_each",  # its pushes were invented and conflict with its statuses
    "leader_stopped_election_upstream_wiring",  # below
}


def changes(driver: ReducerDriver) -> list[tuple[str, object]]:
    ordinary = ("status", "status_update", "connection", "pong")
    return [(event.type, event.body) for event in driver.events if event.type not in ordinary]


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
def test_captured_scenario_state_and_events(captures: Path, name: str) -> None:
    expected = SCENARIOS[name]
    driver = replay_capture(captures / f"{name}.jsonl")
    health = driver.state.health
    nodes = {
        name: f"{health.members[name].role} {node.term} {node.commit_index}"
        for name, node in driver.state.nodes.items()
    }
    assert health.leader == expected.leader
    assert nodes == expected.nodes
    assert (health.level, health.writes) == expected.health
    events = [event for event in driver.events if event.type not in SILENT and not event.is_request]
    rows = [f"{'ƒ ' if event.is_derived else ''}{event.type} {summary(event)}" for event in events]
    assert len(rows) == len(expected.changes)
    assert [row for row, begin in zip(rows, expected.changes, strict=True) if not row.startswith(begin)] == []


def test_every_capture_has_a_scenario(captures: Path) -> None:
    assert {path.stem for path in captures.glob("*.jsonl")} == SCENARIOS.keys() | OTHERS


def test_stopped_leader_leads_to_a_leader_change(captures: Path) -> None:
    driver = replay_capture(captures / "leader_stopped_election_upstream_wiring.jsonl")
    change_events = changes(driver)
    assert change_events[0] == ("leader_change", LeaderChange(None, "node-1", 2))
    assert change_events[2:5] == [
        ("state_change", StateChange("Follower", "Leader", 3)),
        ("term_change", TermChange(2, 3)),
        ("leader_change", LeaderChange("node-1", "node-2", 3)),
    ]
    # It was started again. There is no connection to its gateway here, but the new leader reaches it.
    reach = [(name, body.node_id) for name, body in change_events if isinstance(body, NodeReach)]
    assert reach == [("node_unreachable", "node-1"), ("node_reachable", "node-1")]
    assert [leadership.leader for leadership in driver.state.leaderships] == ["node-1", "node-2"]
    node3 = driver.node("node-3")
    assert driver.state.health.members["node-3"].role == Role.FOLLOWER
    assert node3.lag == 0
    assert node3.address == "127.0.0.1:17002"
    assert node3.latency is not None
    assert node3.uptime_ns is not None


def test_new_leader_begins_new_segments_in_captured_election(captures: Path) -> None:
    driver = replay_capture(captures / "leader_stopped_election_upstream_wiring.jsonl")
    series = driver.series.get(SeriesKey("peer", "node-3", "p50", rpc=ALL_RPCS))
    assert series is not None
    assert [round(at - START_S) for at in series.breaks_s] == [7]
    assert (series.values > 0).all()


def test_node_without_quorum_leaves_peers_unknown(captures: Path) -> None:
    driver = ReducerDriver()
    for observation in load_capture(captures / "no_quorum_candidate_loop.jsonl"):
        if observation.received_ns < (START_S + 30) * NS:
            driver.see(observation)
    change_events = changes(driver)
    # The push contained neither: the old role is known from before, the term from the next status.
    assert change_events[0] == ("state_change", StateChange("Follower", "Candidate", 4))
    assert [body for name, body in change_events if name == "term_change"][:2] == [TermChange(1, 4), TermChange(4, 7)]
    assert "node_unreachable" not in [name for name, _body in change_events]
    assert driver.state.health.leader is None
    assert driver.state.leaderships == ()
    # The others may have elected a leader without it.
    assert driver.state.health.writes is Writes.UNKNOWN


def peer_changes(driver: ReducerDriver) -> list[tuple[str, str, bool]]:
    """Return `(change, peer, is_inferred)` for each peer change event."""
    return [
        (event.body.event_type, event.body.peer_id, event.is_derived)
        for event in driver.events
        if isinstance(event.body, PeerChange)
    ]


def test_each_peer_change_is_one_event(captures: Path) -> None:
    observations = load_capture(captures / "peer_added_removed.jsonl")
    first_status = next(item.text for item in observations if '"status"' in item.text)
    push_driver = ReducerDriver()
    status_driver = ReducerDriver()
    for observation in observations:
        push_driver.see(observation)
        if '"peer_change"' not in observation.text:
            status_driver.see(observation)
    assert peer_changes(push_driver) == [("added", "node-4", False)]
    assert peer_changes(status_driver) == [("added", "node-4", True)]
    inferred_event = next(event for event in status_driver.events if event.type == "peer_change")
    assert inferred_event.body == PeerChange("node-4", "added", "127.0.0.1:17003")
    for driver in (push_driver, status_driver):
        # The capture ends with the fourth peer. The leader's old list removes it again.
        driver.text("gateway:8443", first_status)
        assert peer_changes(driver)[1:] == [("removed", "node-4", True)]
        assert list(driver.state.nodes) == ["node-1", "node-2", "node-3"]


def test_leader_reports_peer_statistics(captures: Path) -> None:
    driver = replay_capture(captures / "steady_leader_60s_query.jsonl")
    peers = [node for node in driver.state.nodes.values() if node.id != driver.state.health.leader]
    assert len(peers) == 2
    for node in peers:
        assert driver.state.health.members[node.id].reachability == Reachability.REACHABLE
        assert node.lag == 0
        assert node.latency is not None
    assert driver.state.health.tolerance == 1
    assert driver.state.term == driver.state.leaderships[-1].term


def test_push_completes_inferred_snapshot(captures: Path) -> None:
    observations = load_capture(captures / "snapshot.jsonl")
    driver = ReducerDriver()
    snapshot_events: list[Event] = []
    for observation in observations:
        snapshot_events += [
            event for event in driver.see(observation) if event.type == "snapshot" and event.node == "node-2"
        ]
    _none_yet, inferred_event, completed_event = snapshot_events
    assert inferred_event.is_derived is True
    assert inferred_event.completes is None
    assert isinstance(inferred_event.body, Snapshot)
    assert inferred_event.body.index == 2063
    assert inferred_event.body.duration_ms is None
    assert [evidence.received_ns for evidence in inferred_event.evidence] == [
        inferred_event.after_ns,
        inferred_event.at_ns,
    ]
    assert completed_event.completes is inferred_event
    assert completed_event.is_derived is False
    assert completed_event.at_ns == inferred_event.at_ns
    assert completed_event.after_ns == inferred_event.after_ns
    assert isinstance(completed_event.body, Snapshot)
    assert completed_event.body.duration_ms == 1
    assert [event.type for event in driver.events].count("snapshot") == 2


@pytest.mark.slow
def test_capture_replay_is_deterministic(captures: Path) -> None:
    files = sorted(captures.glob("*.jsonl"))
    assert files
    for path in files:
        driver = replay_capture(path)
        state = ClusterState()
        events: list[Event] = []
        for observation in driver.observations:
            state, new_events = apply_observation(state, observation)
            merge_events(events, new_events)
        assert state == driver.state
        assert events == driver.events
