"""Simulated machine that hosts a Raft server and its disk."""

import random
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from helios_gateway.simulation.engine.history import RoundTrips, RunHistory
from helios_gateway.simulation.engine.network import EventQueue, Network
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import (
    Configuration,
    InstallSnapshot,
    LogEntry,
    Message,
    RaftSettings,
    RaftSnapshot,
    RaftState,
    Reply,
    Request,
    Storage,
)
from helios_gateway.simulation.engine.reports import (
    MetricView,
    NodeView,
    PeerChanged,
    PeerView,
    SimulationEvent,
    SnapshotRecord,
    SnapshotTaken,
    Started,
    StateChanged,
    Stopped,
)

BASE_PORT: Final = 8000
SNAPSHOT_SETUP_S: Final = 0.004


def address_of(node: str) -> str:
    """Return the address of a node, such as localhost:8001 for node1."""
    return f"localhost:{BASE_PORT + int(node.removeprefix('node'))}"


@dataclass(eq=False)
class World:
    """Environment shared by all nodes in a simulation.

    Attributes:
        event_queue: The simulated clock and its scheduled actions.
        network: Decides when messages arrive.
        rng: The source of randomness for the servers and the speed of their disks.
        settings: The timing and limits of each server.
        raft_class: `Raft`, or a subclass in a test.
        servers: The nodes by name, running or not.
        events: Pending events from all nodes.
        on_committed: Called with the entries that a leader has committed.
    """

    event_queue: EventQueue
    network: Network
    rng: random.Random
    settings: RaftSettings
    raft_class: type[Raft]
    servers: dict[str, SimulatedNode] = field(default_factory=dict)
    events: list[SimulationEvent] = field(default_factory=list)
    on_committed: Callable[[list[LogEntry]], None] = lambda _entries: None

    def add_event(self, event: SimulationEvent) -> None:
        """Append an event to the simulation's pending events."""
        self.events.append(event)


class SimulatedNode:
    """A simulated machine that hosts a Raft server and its disk. Initially stopped.

    Args:
        node: The name, such as "node1".
        storage: The simulated disk, which persists across restarts. It is also kept when the node is removed, because a
            re-added node that forgot its vote could vote twice in one term.
        world: The environment shared with the other nodes.

    Attributes:
        raft: The server, or None while the process is stopped.
        is_frozen: Whether the process is suspended. It keeps its state, and handles arriving messages after `thaw`.
        metrics: The custom metrics that the simulated clients last reported, by name.
        disk_delay_s: The injected disk write latency, or 0 for a normal disk.
    """

    def __init__(self, node: str, storage: Storage, world: World) -> None:
        self.id = node
        self.address = address_of(node)
        self.storage = storage
        self.raft: Raft | None = None
        self.is_frozen = False
        self.disk_delay_s = 0.0
        self.uptime = RunHistory()
        self.snapshots: deque[SnapshotRecord] = deque(maxlen=100)
        self.metrics: dict[str, MetricView] = {}
        self._world = world
        self._event_queue = world.event_queue
        self._round_trips = RoundTrips()
        self._applied: deque[tuple[float, int]] = deque()
        self._backlog: list[Callable[[], None]] = []
        self._disk_bytes_per_s = world.rng.uniform(4e6, 12e6)
        self._snapshot_started_s = 0.0
        self._timer_s = float("inf")

    def start(self) -> None:
        """Start the process, which must be stopped."""
        now = self._event_queue.now
        self._round_trips = RoundTrips()
        self.metrics = {}
        self.raft = self._world.raft_class(self.id, self.storage, self, self._world.settings, self._world.rng, now)
        self.uptime.started(now, self.storage.term)
        self._world.add_event(Started(now, self.id))
        self.update_timer()

    def stop(self, reason: str) -> None:
        """Stop the process, which must be running. `reason` is "stop", "crash" or "removed"."""
        now = self._event_queue.now
        self.uptime.stopped(now, self.storage.term, reason)
        self.raft = None
        self.is_frozen = False
        self._backlog.clear()
        self._timer_s = float("inf")
        self._world.add_event(Stopped(now, self.id, reason))

    def freeze(self) -> None:
        """Suspend the process, which must be running, as SIGSTOP does."""
        self.is_frozen = True

    def thaw(self) -> None:
        """Resume a frozen process.

        Messages that arrived during the freeze are handled before any overdue timer fires.
        """
        self.is_frozen = False
        backlog = self._backlog
        self._backlog = []
        for handle in backlog:
            handle()
        self.update_timer()

    def erase_disk(self) -> None:
        """Erase a stopped node's stored data, keeping only the cluster membership."""
        self.storage = Storage(self.storage.configurations[-1][1])
        self.uptime = RunHistory()
        self.snapshots.clear()

    @property
    def is_responding(self) -> bool:
        """Whether the process is running and not frozen."""
        return self.raft is not None and not self.is_frozen

    def receive(self, message: Message) -> None:
        """Pass a message from the network to the server. While the process is stopped, the message is lost."""
        raft = self.raft
        if self.is_frozen:
            self._backlog.append(partial(self.receive, message))
        elif raft is not None:
            now = self._event_queue.now
            if isinstance(message, Reply):
                self._round_trips.reply_received(message, now)
            raft.receive(message, now)
            if self.disk_delay_s:
                self._applied.append((now, raft.last_applied))
                self._drop_old_applied(now)
            if raft.deadline < self._timer_s:
                self.update_timer()
        elif isinstance(message, Request) and self._world.network.is_open(self.id, message.sender):
            sender = self._world.servers.get(message.sender)
            if sender is not None:
                sender.connection_refused(message)

    def _drop_old_applied(self, now: float) -> None:
        """Discard past values of the applied index that are too old to be reported.

        To simulate a slow disk, the node reports an earlier applied index, which lags by the injected disk latency.
        After this call, the oldest remaining value is the one to report at `now`.
        """
        applied = self._applied
        while len(applied) > 1 and applied[1][0] <= now - self.disk_delay_s:
            applied.popleft()

    def connection_refused(self, request: Request) -> None:
        """Record that a request was refused because its destination is stopped."""
        self._round_trips.connection_refused(request)

    def change_membership(self, voter: str, *, is_add: bool) -> bool:
        """Ask this node, as leader, to add or remove a member.

        Args:
            voter: The member's name.
            is_add: True to add the member, or False to remove it.

        Returns:
            True once the change is committed. Until then, the caller must retry. A stopped node always returns False.
        """
        if self.raft is None:
            return False
        # A process that was never started cannot catch up before it becomes a voter.
        has_learner = voter not in self._world.servers or self._world.servers[voter].uptime.has_started
        is_done = self.raft.change_membership(
            voter=voter, is_add=is_add, now=self._event_queue.now, has_learner=has_learner
        )
        self.update_timer()
        return is_done

    def update_timer(self) -> None:
        """Schedule the Raft server's next heartbeat or election timeout.

        Does nothing if the process is stopped or an earlier timer is already scheduled. Call this after any `Raft`
        method that can change the deadline.
        """
        if self.raft is not None and self.raft.deadline < self._timer_s:
            # The deadline of a process that was frozen can be in the past.
            at_s = max(self.raft.deadline, self._event_queue.now)
            self._timer_s = at_s
            self._event_queue.schedule(at_s, self._on_timer, at_s)

    def _on_timer(self, at_s: float) -> None:
        # Each heartbeat moves a follower's deadline. Instead of rescheduling the timer every time, check it here.
        raft = self.raft
        if at_s == self._timer_s and raft is not None:
            self._timer_s = float("inf")
            if self.is_frozen:
                return
            if raft.deadline <= at_s:
                self._round_trips.expire(at_s)
                raft.tick(at_s)
            self.update_timer()

    def view(self) -> NodeView:
        """Return the node's current self-reported state."""
        now = self._event_queue.now
        raft = self.raft
        storage = self.storage
        configuration = storage.configurations[-1][1]
        peers = [peer for peer in configuration.voters if peer != self.id]
        self._round_trips.expire(now)

        commit_index = raft.last_applied if raft else storage.snapshot.index
        applied = commit_index
        if self.disk_delay_s and self._applied:
            self._drop_old_applied(now)
            applied = min(applied, self._applied[0][1])

        return NodeView(
            id=self.id,
            address=self.address,
            is_running=self.is_responding,
            role=str(raft.role if raft else RaftState.FOLLOWER),
            term=storage.term,
            commit_index=commit_index,
            last_applied=applied,
            last_log_index=storage.log.last_index,
            last_log_term=storage.log.last_term,
            leader=raft.leader if raft else "",
            peers=tuple(self._view_peer(peer) for peer in peers),
            latency=self._round_trips.to_record({peer: address_of(peer) for peer in peers}) if raft else {},
            uptime=self.uptime.to_record(),
            snapshots=tuple(self.snapshots),
            metrics=self.metrics,
        )

    def _view_peer(self, peer: str) -> PeerView:
        leader_state = self.raft.leader_state if self.raft else None
        progress = leader_state.progress.get(peer) if leader_state else None
        if progress is None:
            return PeerView(peer, address_of(peer), None, None)
        return PeerView(peer, address_of(peer), progress.match_index, progress.next_index)

    # Called by the Raft server (`NodeEnvironment`)

    def send_request(self, request: Request) -> None:
        """Send a request and measure its round trip."""
        self._round_trips.request_sent(request, self._event_queue.now)
        self.send(request)

    def send(self, message: Message) -> None:
        """Send a message over the network."""
        event_queue = self._event_queue
        receiver = self._world.servers.get(message.receiver)
        if receiver is not None:
            # A server writes its state to disk before it sends a message.
            sent_s = event_queue.now + self.disk_delay_s
            if isinstance(message, InstallSnapshot):
                sent_s += self._world.network.transfer_s(message.snapshot.size_bytes)
            for at_s in self._world.network.arrivals(self.id, message.receiver, sent_s):
                event_queue.schedule(at_s, receiver.receive, message)

    def role_changed(self, old: RaftState, new: RaftState) -> None:
        """Record and report the new role."""
        now = self._event_queue.now
        term = self.storage.term
        self.uptime.role_changed(now, old, new, term)
        self._world.add_event(StateChanged(at_s=now, node=self.id, old_state=str(old), new_state=str(new), term=term))

    def configuration_changed(self, old: Configuration, new: Configuration) -> None:
        """Add a `PeerChanged` event to the simulation for each voter that was added or removed, except this node."""
        now = self._event_queue.now
        for event_type, peers in (
            ("added", [peer for peer in new.voters if peer not in old.voters]),
            ("removed", [peer for peer in old.voters if peer not in new.voters]),
        ):
            for peer in peers:
                if peer != self.id:
                    self._world.add_event(
                        PeerChanged(
                            at_s=now, node=self.id, event_type=event_type, peer_id=peer, peer_address=address_of(peer)
                        )
                    )

    def committed(self, entries: list[LogEntry]) -> None:
        """Notify the simulation of entries that this node has committed as leader. Called by `Raft`."""
        self._world.on_committed(entries)

    def snapshot_started(self, snapshot: RaftSnapshot) -> None:
        """Schedule the completion of a simulated snapshot write, based on its size and the disk speed.

        Called by `Raft` when it starts a snapshot.
        """
        now = self._event_queue.now
        self._snapshot_started_s = now
        duration_s = SNAPSHOT_SETUP_S + self.disk_delay_s + snapshot.size_bytes / self._disk_bytes_per_s
        self._event_queue.schedule(now + duration_s, self._on_snapshot_written, (self.raft, snapshot))

    def snapshot_installed(self, snapshot: RaftSnapshot) -> None:
        """Record a snapshot received from the leader, without emitting an event. Called by `Raft`."""
        now = self._event_queue.now
        self.snapshots.append(SnapshotRecord(snapshot.index, snapshot.term, snapshot.size_bytes, now, None))

    def _on_snapshot_written(self, started: tuple[Raft | None, RaftSnapshot]) -> None:
        if self.is_frozen:
            self._backlog.append(partial(self._on_snapshot_written, started))
            return
        raft, snapshot = started
        now = self._event_queue.now
        if raft is None or raft is not self.raft or not raft.finish_snapshot():
            return  # the process has since stopped, or the leader has sent a newer snapshot
        duration_ms = (now - self._snapshot_started_s) * 1e3
        self.snapshots.append(SnapshotRecord(snapshot.index, snapshot.term, snapshot.size_bytes, now, duration_ms))
        self._world.add_event(
            SnapshotTaken(now, self.id, snapshot.index, snapshot.term, snapshot.size_bytes, duration_ms)
        )
