"""Captured messages of a Go gateway lead to the right state and events.

The expected values were taken from the captures by hand (states, terms, indices, peers, actions), and not printed
by the program.
"""

from dataclasses import dataclass, field
from pathlib import Path

import pytest

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.health import Health, assess
from helios_desktop.core.cluster.series import SeriesKey
from helios_desktop.core.cluster.state import ClusterState, Role
from helios_desktop.core.model.event import Event, LeaderChange, LeaderLost, NodeReach, TermChange, summary
from helios_desktop.core.model.messages import PeerChange, Snapshot, StateChange
from tests.core.cluster.scene import NS, START_S, Scene, captured, keep

SILENT = frozenset({"status", "status_update", "pong", "connection", "latency", "uptime"})
LEADS = "ƒ leader_change node-3 is leader, term 1"
SUCCESS = "Healthy. node-3 is leader. Writes work, and the cluster tolerates 1 failure."
UNKNOWN_PEERS = "Unknown. node-3 is leader. Whether node-1 and node-2 respond is unknown."
"""The leader did not report when its peers responded."""
NO_LEADER_REPORTED = "Unknown. No gateway reports a leader. Writes may still work."
STALLED = "Writes are stalled. The commit index does not move, although entries wait."
THREE = {"node-1": "unknown None None", "node-2": "unknown None None", "node-3": "leader 1 126"}
"""The result if only the leader is connected: its role, term and commit index, and the names of the other members."""
EMPTY = {"node-1": "unknown None None", "node-2": "unknown None None", "node-3": "leader 1 1"}
PUSHED_METRICS = "custom_metrics"


@dataclass(frozen=True)
class Scenario:
    """The expected state at the end, and the events: `ƒ` if inferred, the type, and the beginning of the summary."""

    leader: str | None
    nodes: dict[str, str]
    health: str
    story: list[str] = field(default_factory=lambda: [LEADS])


STEADY = Scenario("node-3", THREE, SUCCESS)
ERROR = "error adapter error"
SCENARIOS = {
    "custom_metrics_rest": Scenario("node-3", EMPTY, SUCCESS, [LEADS, *[PUSHED_METRICS] * 12]),
    "latency_broadcast": Scenario("node-3", EMPTY, SUCCESS),
    "peer_added_removed": Scenario(
        "node-3",
        {**THREE, "node-4": "unreachable None None"},
        "node-4 is unreachable. Writes work. One more failure stops them.",
        [
            LEADS,
            "peer_change node-4 added (127.0.0.1:17003)",
            "ƒ node_unreachable node-4 is unreachable: no response to its peers",
        ],
    ),
    "ping_pong": STEADY,
    "snapshot": Scenario(
        "node-2",
        {"node-1": "unknown None None", "node-2": "leader 3 2063", "node-3": "unknown None None"},
        STALLED,
        [
            "ƒ leader_change node-2 is leader, term 3",
            "snapshot no snapshot yet",
            "snapshot snapshot up to index 2063, term 3, 14.3\xa0kB, took 1\xa0ms",
            "ƒ commit_stalled commit index 2063 stalled for 15.0\xa0s",
        ],
    ),
    "status_single_node": Scenario(
        "node-1",
        {"node-1": "leader 1 0"},
        STALLED,  # it has 6 entries, and never committed any
        ["ƒ leader_change node-1 is leader, term 1"],
    ),
    "steady_follower_60s_header": Scenario(
        None,
        {"node-1": "follower 1 1", "node-2": "unknown None None", "node-3": "unknown None None"},
        NO_LEADER_REPORTED,
        [],
    ),
    "steady_leader_60s_query": Scenario("node-3", EMPTY, SUCCESS),
    "subscribe_partial_data": Scenario(
        "node-3",
        THREE,
        "Unknown. No gateway is reporting. Writes may still work.",  # at the end, the client unsubscribed from `status`
        [LEADS, *[ERROR] * 5, "ƒ gap custom_metrics was turned off", PUSHED_METRICS, ERROR, PUSHED_METRICS, ERROR],
    ),
    "subscribe_subset": Scenario(
        "node-3",
        {**THREE, "node-9": "unknown None None"},
        "Unknown. node-3 is leader. Whether node-1, node-2 and node-9 respond is unknown.",
        [LEADS, PUSHED_METRICS, "peer_change node-9 added (127.0.0.1:7009)", ERROR],
    ),
    "token_expires_while_connected": STEADY,
    "two_clients": STEADY,
    "unknown_type": STEADY,
    "unsubscribe": Scenario("node-3", THREE, UNKNOWN_PEERS, [LEADS, ERROR, ERROR]),
    "uptime_broadcast": Scenario("node-3", EMPTY, UNKNOWN_PEERS),
    "no_quorum_candidate_loop": Scenario(
        None,
        {"node-1": "unreachable None None", "node-2": "candidate 21 4", "node-3": "unreachable None None"},
        NO_LEADER_REPORTED,
        [
            "state_change Follower → Candidate, term 4",
            "ƒ term_change term 1 → 4",
            "ƒ node_unreachable node-1 is unreachable: no response to its peers",
            "ƒ node_unreachable node-3 is unreachable: no response to its peers",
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


def played(path: Path) -> Scene:
    scene = Scene()
    for observation in captured(path):
        scene.see(observation)
    return scene


def story(scene: Scene) -> list[tuple[str, object]]:
    ordinary = ("status", "status_update", "connection", "pong")
    return [(event.type, event.body) for event in scene.events if event.type not in ordinary]


@pytest.mark.parametrize("name", SCENARIOS)
def test_captured_scenario_leads_to_the_expected_state_and_events(captures: Path, name: str) -> None:
    expected = SCENARIOS[name]
    scene = played(captures / f"{name}.jsonl")
    nodes = {node.id: f"{node.role.value} {node.term} {node.commit_index}" for node in scene.state.nodes.values()}
    assert (scene.state.leader, nodes, assess(scene.state).text) == (expected.leader, expected.nodes, expected.health)
    events = [event for event in scene.events if event.type not in SILENT]
    rows = [f"{'ƒ ' if event.is_derived else ''}{event.type} {summary(event)}" for event in events]
    assert len(rows) == len(expected.story)
    assert [row for row, begin in zip(rows, expected.story, strict=True) if not row.startswith(begin)] == []


def test_every_capture_has_a_scenario(captures: Path) -> None:
    assert {path.stem for path in captures.glob("*.jsonl")} == SCENARIOS.keys() | OTHERS


def test_stopped_leader_leads_to_leader_lost_and_leader_change(captures: Path) -> None:
    scene = played(captures / "leader_stopped_election_upstream_wiring.jsonl")
    reported = story(scene)
    assert reported[0] == ("leader_change", LeaderChange(None, "node-1", 2))
    assert [name for name, _ in reported[1:4]] == ["connection_lost", "leader_lost", "node_unreachable"]
    assert reported[2][1] == LeaderLost("node-1", 2, "its gateway refuses connections")
    assert [name for name, _ in reported[7:] if name != "node_reachable"] == ["incident", "incident_resolved"]
    assert [row for row in reported[4:] if not row[0].startswith("incident")] == [
        ("state_change", StateChange("Follower", "Leader", 3)),
        ("term_change", TermChange(2, 3)),
        ("leader_change", LeaderChange("node-1", "node-2", 3)),
        # It was started again. There is no connection to its gateway here, but the new leader reaches it.
        ("node_reachable", NodeReach("node-1", "", START_S * NS + 6_202_000_000)),
    ]
    assert [led.leader for led in scene.state.leaderships] == ["node-1", None, "node-2"]
    node3 = scene.node("node-3")
    assert (node3.role, node3.lag, node3.address) == (Role.FOLLOWER, 0, "127.0.0.1:17002")
    assert node3.latency is not None
    assert node3.uptime_ns is not None


def test_new_leader_begins_new_segments_in_captured_election(captures: Path) -> None:
    scene = played(captures / "leader_stopped_election_upstream_wiring.jsonl")
    series = scene.series.get(SeriesKey("peer", "node-3", "p50"))
    assert series is not None
    assert [round(at - START_S) for at in series.breaks_s] == [7]
    assert (series.values > 0).all()


def test_node_without_quorum_raises_its_term_and_reports_unreachable_peers(captures: Path) -> None:
    scene = Scene()
    for observation in captured(captures / "no_quorum_candidate_loop.jsonl"):
        if observation.received_ns < (START_S + 30) * NS:
            scene.see(observation)
    reported = story(scene)
    # The push contained neither: the old role is known from before, the term from the next status.
    assert reported[0] == ("state_change", StateChange("Follower", "Candidate", 4))
    assert [body for name, body in reported if name == "term_change"][:2] == [TermChange(1, 4), TermChange(4, 7)]
    lost = [body for name, body in reported if name == "node_unreachable"]
    assert [body.node_id for body in lost if isinstance(body, NodeReach)] == ["node-1", "node-3"]
    assert (scene.state.leader, scene.state.leaderships) == (None, ())
    # The others may have elected a leader without it.
    assert assess(scene.state).level is Health.UNKNOWN


def peer_changes(scene: Scene) -> list[tuple[str, str, bool]]:
    """Return change, peer, and whether the event was inferred."""
    return [
        (event.body.event_type, event.body.peer_id, event.is_derived)
        for event in scene.events
        if isinstance(event.body, PeerChange)
    ]


def test_each_peer_change_is_one_event(captures: Path) -> None:
    observations = captured(captures / "peer_added_removed.jsonl")
    first_status = next(seen.text for seen in observations if '"status"' in seen.text)
    pushed, unpushed = Scene(), Scene()
    for observation in observations:
        pushed.see(observation)
        if '"peer_change"' not in observation.text:
            unpushed.see(observation)
    assert peer_changes(pushed) == [("added", "node-4", False)]
    assert peer_changes(unpushed) == [("added", "node-4", True)]
    derived = next(event for event in unpushed.events if event.type == "peer_change")
    assert derived.body == PeerChange("node-4", "added", "127.0.0.1:17003")
    for scene in (pushed, unpushed):
        # The capture ends with the fourth peer. The leader's old list removes it again.
        scene.text("gateway:8443", first_status)
        assert peer_changes(scene)[1:] == [("removed", "node-4", True)]
        assert list(scene.state.nodes) == ["node-1", "node-2", "node-3"]


def test_leader_reports_lag_latency_and_reachability_of_its_peers(captures: Path) -> None:
    scene = played(captures / "steady_leader_60s_query.jsonl")
    peers = [node for node in scene.state.nodes.values() if node.id != scene.state.leader]
    assert len(peers) == 2
    for node in peers:
        assert (node.role, node.is_direct, node.is_reachable, node.lag) == (Role.UNKNOWN, False, True, 0)
        assert node.latency is not None
    assert assess(scene.state).text == "Healthy. node-3 is leader. Writes work, and the cluster tolerates 1 failure."
    assert scene.state.term == scene.state.leaderships[-1].term


def test_push_completes_a_snapshot_that_was_inferred_from_a_status(captures: Path) -> None:
    observations = captured(captures / "snapshot.jsonl")
    scene = Scene()
    found: list[Event] = []
    for observation in observations:
        found += [event for event in scene.see(observation) if event.type == "snapshot" and event.node == "node-2"]
    _none_yet, derived, completed = found
    assert (derived.is_derived, derived.completes) == (True, None)
    assert isinstance(derived.body, Snapshot)
    assert (derived.body.index, derived.body.duration_ms) == (2063, None)
    assert [reported.received_ns for reported in derived.evidence] == [derived.after_ns, derived.at_ns]
    assert completed.completes is derived
    assert (completed.is_derived, completed.at_ns, completed.after_ns) == (False, derived.at_ns, derived.after_ns)
    assert isinstance(completed.body, Snapshot)
    assert completed.body.duration_ms == 1
    assert [event.type for event in scene.events].count("snapshot") == 2


def test_folding_a_capture_is_deterministic(captures: Path) -> None:
    files = sorted(captures.glob("*.jsonl"))
    assert files
    for path in files:
        scene = played(path)
        state = ClusterState()
        events: list[Event] = []
        for observation in scene.observations:
            state, more = fold(state, observation)
            keep(events, more)
        assert state == scene.state
        assert events == scene.events
