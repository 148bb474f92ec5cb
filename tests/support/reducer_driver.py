"""Feed messages to the reducer one at a time."""

import json
import math
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, NodeState
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    launch,
    tick,
)
from helios_desktop.core.projection.history.sampling import add_samples
from helios_desktop.core.projection.history.series_store import SeriesStore
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.endpoints import RestCall

NS = 1_000_000_000
START_S = 1_800_000_000
THREE = ("node1", "node2", "node3")
STOPPED = {"error": "Failed to retrieve cluster status", "node_stopped": True}
"""Error payload that a gateway sends instead of a status while its node is stopped."""


def peer(peer_id: str, *, reachable: bool = True, errors: int = 0, p50: float = 1.0) -> dict[str, Any]:
    """Build one peer's entry for a `latency` message."""
    return {
        "peer_id": peer_id,
        "reachable": reachable,
        "consecutive_errors": errors,
        "append_entries": {
            "count": 10,
            "avg_value_ms": p50,
            "min_value_ms": p50,
            "max_value_ms": p50,
            "p50_value_ms": p50,
        },
    }


def latency(*peers: dict[str, Any]) -> dict[str, Any]:
    """Build the `data` of a `latency` message in the Python gateway's format."""
    return {"aggregated": {}, "peers": {entry["peer_id"]: entry for entry in peers}}


def go_status_data(node: str, state: str, term: int, commit: int, members: tuple[str, ...]) -> dict[str, Any]:
    """Build the `data` of a Go gateway's status message, omitting optional fields."""
    is_leader = state == "Leader"
    return {
        "node": {"id": node, "state": state, "term": term},
        "leader": {"id": node if is_leader else "", "address": "", "is_leader": is_leader},
        "indices": {"last_log": commit, "last_log_term": term, "commit_index": commit, "applied_index": commit},
        "peers": [{"id": member, "address": f"{member}:7000"} for member in members if member != node],
    }


def merge_events(events: list[Event], new_events: Iterable[Event]) -> None:
    """Append events. An event that completes an earlier one replaces it."""
    for event in new_events:
        place = len(events)
        if event.completes is not None:
            place = next((at for at in range(place - 1, -1, -1) if events[at] is event.completes), place)
        events[place : place + 1] = [event]


class ReducerDriver:
    """A test harness for the reducer, with a clock that `wait` advances. Input methods return the resulting events.

    Args:
        *live: Gateways that are connected from the start.
    """

    def __init__(self, *live: str) -> None:
        self.state = ClusterState()
        self.series = SeriesStore()
        self.events: list[Event] = []
        self.observations: list[Observation] = []
        self.now_ns = START_S * NS
        self.epochs: dict[str, int] = {}
        self.live(*live)

    def see(self, observation: Observation) -> tuple[Event, ...]:
        """Apply one observation, and add its samples to the series."""
        before = self.state
        self.state, events = apply_observation(before, observation)
        add_samples(self.series, before, self.state, observation)
        self.observations.append(observation)
        merge_events(self.events, events)
        return events

    def wait(self, seconds: float) -> tuple[Event, ...]:
        """Advance the clock, with one tick per second."""
        until_ns = self.now_ns + int(seconds * NS)
        events: tuple[Event, ...] = ()
        while self.now_ns + NS <= until_ns:
            self.now_ns += NS
            events += self.see(tick(self.now_ns))
        self.now_ns = until_ns
        return events

    def tick(self) -> tuple[Event, ...]:
        """Apply a tick at the current time to bring the health status up to date."""
        return self.see(tick(self.now_ns))

    def relaunch(self, *live: str, away_s: float = 60) -> None:
        """Quit, and continue from the stored state after `away_s`, with new connections to `live`. Clear the events."""
        self.state = restore(store(self.state))
        self.now_ns += int(away_s * NS)
        self.events = []
        self.see(launch(self.now_ns))
        self.live(*live)

    def live(self, *observers: str) -> tuple[Event, ...]:
        """Simulate a new connection to each gateway."""
        events: tuple[Event, ...] = ()
        for observer in observers:
            self.epochs[observer] = self.epochs.get(observer, 0) + 1
            events += self.phase(observer, Phase.SYNCING)
            events += self.phase(observer, Phase.LIVE)
        return events

    def phase(self, observer: str, phase: Phase, cause: Cause = Cause.NONE, attempt: int = 0) -> tuple[Event, ...]:
        """Change an observer's connection phase."""
        change = ConnectionChange(phase, cause, attempt=attempt)
        return self.see(connection_observation(observer, self.epochs.get(observer, 0), self.now_ns, change))

    def text(self, observer: str, text: str, kind: Kind = Kind.FRAME, source: str = "") -> tuple[Event, ...]:
        """Receive raw text, which need not be a valid message."""
        epoch = self.epochs.get(observer, 0)
        return self.see(Observation(observer, epoch, self.now_ns, kind, text, source))

    def frame(self, observer: str, message_type: str, data: Any, **envelope: Any) -> tuple[Event, ...]:
        """Receive a message."""
        return self.text(observer, json.dumps({"type": message_type, "data": data, **envelope}))

    def status(
        self,
        observer: str,
        state: str = "Follower",
        term: int = 1,
        commit: int = 100,
        leader: str | None = "node1",
        members: tuple[str, ...] = THREE,
        node: str | None = None,
    ) -> tuple[Event, ...]:
        """Receive a status in the documented form."""
        node = node or observer
        data = {
            "node_id": node,
            "state": state,
            "term": term,
            "commit_index": commit,
            "last_applied": commit,
            "leader": leader,
            "peers": [member for member in members if member != node],
        }
        return self.frame(observer, "status", data)

    def real_status(
        self,
        observer: str,
        state: str = "Follower",
        term: int = 1,
        commit: int = 100,
        members: tuple[str, ...] = THREE,
        node: str | None = None,
        **extra_fields: Any,
    ) -> tuple[Event, ...]:
        """Receive a Go gateway status (wire.md §3.1) with any extra fields. Followers omit the leader."""
        timestamp = extra_fields.pop("timestamp", None)
        data = go_status_data(node or observer, state, term, commit, members) | extra_fields
        stamp = {} if timestamp is None else {"timestamp": timestamp}
        return self.frame(observer, "status_update", data, **stamp)

    def rest(self, observer: str, call: RestCall, data: Any, status: int = 200) -> tuple[Event, ...]:
        """Receive a REST response."""
        text = data if isinstance(data, str) else json.dumps(data)
        epoch = self.epochs.get(observer, 0)
        return self.see(Observation(observer, epoch, self.now_ns, Kind.REST, text, call.source, status))

    def beat(
        self,
        leader: str = "node1",
        term: int = 1,
        commit: int = 100,
        members: tuple[str, ...] = THREE,
        but: tuple[str, ...] = (),
    ) -> tuple[Event, ...]:
        """Receive a status from every member except those in `but`, all at the same time."""
        events: tuple[Event, ...] = ()
        for node in members:
            if node not in but:
                role = "Leader" if node == leader else "Follower"
                events += self.status(node, role, term, commit, leader, members)
        return events

    def beat_with_contacts(self, leader: str = "node1", term: int = 1, but: tuple[str, ...] = ()) -> None:
        """Call `beat`, then receive the leader's latency report with each peer's last contact time."""
        self.beat(leader, term, but=but)
        others = [
            peer(node) | {"last_contact_unix": 0 if node in but else self.now_ns // NS}
            for node in THREE
            if node != leader
        ]
        self.frame(leader, "latency", latency(*others))

    def observer(self, name: str) -> ObserverState:
        """Return the state of one gateway."""
        return self.state.observers[name]

    @property
    def commit_index(self) -> int | None:
        """The commit index in the latest status that was applied."""
        statuses = [item.report.status for item in self.state.observers.values() if item.report.status is not None]
        return max(statuses, key=lambda status: status.at_ns).value.commit_index

    def node(self, name: str) -> NodeState:
        """Return the merged state of one member."""
        return self.state.nodes[name]


def types(events: tuple[Event, ...] | list[Event]) -> list[str]:
    """Return the event types, excluding status messages."""
    return [event.type for event in events if event.type not in ("status", "status_update")]


def three_node_driver() -> ReducerDriver:
    """Return a cluster of three members, each with its own gateway. node1 is leader in term 1."""
    driver = ReducerDriver(*THREE)
    driver.beat()
    return driver


def load_capture(path: Path) -> list[Observation]:
    """Load a captured scenario as observations, giving each gateway its own address and adding ticks."""
    observations: list[Observation] = []
    connected_gateways: set[str] = set()
    for line in path.read_text("utf-8").splitlines():
        row = json.loads(line)
        at_ns = START_S * NS + int(row["t"] * NS)
        name = f"{row.get('tag') or 'gateway'}:8443"
        if "handshake" in row:
            connected_gateways.add(name)
            observations += [connection_observation(name, 1, at_ns, ConnectionChange(Phase.LIVE))]
        elif row["dir"] == "recv" and row.get("opcode") == "text":
            observations.append(Observation(name, 1, at_ns, Kind.FRAME, row["raw"]))
        elif row["dir"] == "send" and "raw" in row:
            observations.append(Observation(name, 1, at_ns, Kind.SENT, row["raw"]))
        elif "close_code" in row and name in connected_gateways:
            for phase, cause in ((Phase.BACKOFF, Cause.SERVER_CLOSED), (Phase.CONNECTING, Cause.NONE)):
                observations.append(connection_observation(name, 1, at_ns, ConnectionChange(phase, cause, attempt=1)))
            change = ConnectionChange(Phase.BACKOFF, Cause.REFUSED)
            observations.append(connection_observation(name, 1, at_ns, change))
    last_s = (observations[-1].received_ns - START_S * NS) // NS
    observations += [tick((START_S + second) * NS) for second in range(1, last_s + 1)]
    return sorted(observations, key=lambda observation: observation.received_ns)


def replay_capture(path: Path, until_s: float = math.inf) -> ReducerDriver:
    """Return a driver that has replayed the first `until_s` seconds of a captured scenario."""
    driver = ReducerDriver()
    for observation in load_capture(path):
        if observation.received_ns <= (START_S + until_s) * NS:
            driver.see(observation)
    return driver
