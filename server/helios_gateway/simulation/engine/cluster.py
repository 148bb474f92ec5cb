"""Simulated Raft cluster, with operations to start, stop, add and remove nodes and to inject faults."""

import random
from collections import deque
from collections.abc import Iterator
from typing import Final

from helios_gateway.simulation.engine.faults import (
    Add,
    ClusterFault,
    FaultError,
    Freeze,
    Heal,
    NetworkFault,
    PacketLoss,
    Partition,
    Remove,
    Slow,
    SlowDisk,
    Start,
    Stop,
    TakeSnapshot,
    Thaw,
    Transfer,
    check,
    quoted,
)
from helios_gateway.simulation.engine.network import EventQueue, Network, NetworkProfile
from helios_gateway.simulation.engine.node import SimulatedNode, World
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import Configuration, RaftSettings, Storage
from helios_gateway.simulation.engine.reports import SimulationEvent

MAX_MEMBERS: Final = 15
MEMBERSHIP_RETRY_S: Final = 0.2


class RaftCluster(World):
    """A cluster of simulated nodes and their network. The constructor starts the nodes.

    Args:
        event_queue: The simulated clock and its scheduled actions.
        rng: The source of randomness for the nodes and the network.
        nodes: The number of nodes, which are named node1, node2 and so on.
        settings: The timing and limits of each server.
        network_profile: The baseline network characteristics.
        raft_class: `Raft`, or a subclass in a test.
    """

    def __init__(
        self,
        event_queue: EventQueue,
        rng: random.Random,
        *,
        nodes: int,
        settings: RaftSettings,
        network_profile: NetworkProfile,
        raft_class: type[Raft],
    ) -> None:
        super().__init__(event_queue, Network(network_profile, rng), rng, settings, raft_class)
        self._removed: dict[str, Storage] = {}
        self._membership_changes: deque[tuple[str, bool]] = deque()  # the node, and whether to add it
        configuration = Configuration(tuple(sorted(f"node{number}" for number in range(1, nodes + 1))))
        for number in range(1, nodes + 1):
            self._create_node(f"node{number}", Storage(configuration))
        for server in self.servers.values():
            server.start()

    def take_events(self) -> list[SimulationEvent]:
        """Return and clear the pending events, oldest first."""
        events = self.events
        self.events = []
        return events

    # State

    @property
    def leader(self) -> SimulatedNode | None:
        """The leader of the latest term, or None."""
        return max(self.leaders(), key=lambda server: server.storage.term, default=None)

    def leaders(self) -> list[SimulatedNode]:
        """Return all nodes that claim leadership. After a partition, there can be several for a while."""
        return [
            server
            for server in self.servers.values()
            if server.raft is not None and server.raft.leader_state and not server.is_frozen
        ]

    @property
    def is_healthy(self) -> bool:
        """Whether there is a leader, all nodes are running, and no fault or membership change is active."""
        return (
            not self._membership_changes
            and self.network.is_healthy
            and self.leader is not None
            and all(server.is_responding for server in self.servers.values())
        )

    def is_in_sync(self) -> bool:
        """Return whether all nodes follow one leader and have committed its whole log."""
        leader = self.leader
        if leader is None:
            return False
        rafts = [server.raft for server in self.servers.values()]
        return all(
            raft is not None
            and raft.leader == leader.id
            and raft.commit_index > 0
            and raft.commit_index == leader.storage.log.last_index
            for raft in rafts
        )

    def members(self) -> tuple[str, ...]:
        """Return the names of all nodes, running or not, in numeric order."""
        return tuple(sorted(self.servers, key=lambda node: int(node.removeprefix("node"))))

    def active_faults(self) -> Iterator[ClusterFault]:
        """Yield the process, disk and network faults that are in effect."""
        for node, server in self.servers.items():
            if server.raft is None:
                yield Stop(node)
            if server.is_frozen:
                yield Freeze(node)
            if server.disk_delay_s:
                yield SlowDisk(node, server.disk_delay_s * 1e3)
        yield from self.network.active_faults()

    # Operations

    def apply(self, fault: ClusterFault) -> None:
        """Inject a fault, or raise `FaultError`. A membership change continues in the background."""
        check(fault)
        match fault:
            case Stop(node):
                self.stop(node, "stop")
            case Start(node, empty_disk):
                self.start(node, empty_disk=empty_disk)
            case Freeze(node):
                self._running_raft(node)
                self.servers[node].freeze()
            case Thaw(node):
                if not self._server(node).is_frozen:
                    raise FaultError("node", f"{node} is not frozen")
                self.servers[node].thaw()
            case Add(node, is_started):
                self.add(node, is_started=is_started)
            case Remove(node):
                self.remove(node)
            case Transfer(node):
                self.transfer_leadership(node)
            case TakeSnapshot(node):
                if not self._running_raft(node).start_snapshot():
                    raise FaultError("node", f"{node} has nothing new to save, or is already taking a snapshot")
            case SlowDisk(node, delay_ms):
                self._server(node).disk_delay_s = delay_ms / 1e3
            case _:
                self._apply_network_fault(fault)

    def _apply_network_fault(self, fault: NetworkFault) -> None:
        match fault:
            case Partition(nodes, one_way):
                self._partition(frozenset(nodes), one_way=one_way)
            case Heal(nodes):
                self.network.heal(None if nodes is None else self._existing(frozenset(nodes)))
            case Slow(delay_ms, node, jitter_ms):
                self.network.set_delay(self._link(node), delay_ms / 1e3, jitter_ms / 1e3)
            case PacketLoss(loss, node):
                self.network.set_loss(self._link(node), loss)

    def start(self, node: str, *, empty_disk: bool = False) -> None:
        """Start a stopped node. With `empty_disk`, its term, vote and log are erased first.

        Raises:
            FaultError: The node does not exist, or is already running.
        """
        server = self._server(node)
        if server.raft is not None:
            raise FaultError("node", f"{node} is already running")
        if empty_disk:
            server.erase_disk()
            for leader in self.leaders():
                if leader.raft is not None:
                    leader.raft.reset_progress(node, self.event_queue.now)
        server.start()

    def stop(self, node: str, reason: str) -> None:
        """Stop a running node. `reason` is "stop", "crash" or "removed".

        Raises:
            FaultError: The node does not exist, or is not running.
        """
        if self._server(node).raft is None:
            raise FaultError("node", f"{node} is not running")
        self.servers[node].stop(reason)

    def add(self, node: str | None = None, *, is_started: bool = True) -> str:
        """Create a node and return its name.

        The node joins the cluster through a membership change, which completes as the simulation advances.

        Args:
            node: A name such as "node4", or None for the first free name.
            is_started: Whether to start the new member's process.

        Raises:
            FaultError: The node already exists, or the cluster has `MAX_MEMBERS` nodes.
        """
        if node is None:
            names = (f"node{number}" for number in range(1, 1000))
            node = next(name for name in names if name not in self.servers)
        if node in self.servers:
            raise FaultError("node", f"{node} already exists")
        if len(self.servers) >= MAX_MEMBERS:
            raise FaultError("node", f"the cluster already has {MAX_MEMBERS} nodes, which is the maximum")

        # A node that is removed and re-added keeps its disk, or it could vote twice in a term.
        self._create_node(node, self._removed.pop(node) if node in self._removed else Storage(Configuration(())))
        if is_started:
            self.servers[node].start()
        self._request_membership_change(node, is_add=True)
        return node

    def remove(self, node: str) -> None:
        """Request the removal of a node, which is stopped once the removal is committed.

        Raises:
            FaultError: The node does not exist, is already being removed, or is the last node.
        """
        self._server(node)
        if (node, False) in self._membership_changes:
            raise FaultError("node", f"{node} is already being removed")
        leaving = {name for name, is_add in self._membership_changes if not is_add}
        if not set(self.servers) - leaving - {node}:
            raise FaultError("node", f"{node} is the last node of the cluster")
        self._request_membership_change(node, is_add=False)

    def transfer_leadership(self, node: str | None) -> None:
        """Ask the leader to transfer leadership. The transfer happens as the simulation advances.

        Args:
            node: The name of the new leader, or None for the running follower with the longest matching log.

        Raises:
            FaultError: There is no leader, or the target is not another running voter.
        """
        leader = self.leader
        if leader is None or leader.raft is None or leader.raft.leader_state is None:
            raise FaultError("node", "there is no leader")

        progress = leader.raft.leader_state.progress
        if node is None:
            running = [
                peer for peer in leader.raft.configuration.voters if peer in progress and self.servers[peer].raft
            ]
            if not running:
                raise FaultError("node", "no other node is running")
            node = max(running, key=lambda peer: progress[peer].match_index)

        self._running_raft(node)
        if node == leader.id:
            raise FaultError("node", f"{node} is already the leader")
        if node not in leader.raft.configuration.voters:
            raise FaultError("node", f"{node} is not a member yet")

        leader.raft.transfer_leadership(node, self.event_queue.now)
        leader.update_timer()

    def _partition(self, nodes: frozenset[str], *, one_way: bool) -> None:
        others = frozenset(self.servers) - self._existing(nodes)
        if not others:
            raise FaultError("nodes", "must not contain every node of the cluster")
        self.network.partition(nodes, others, one_way=one_way)

    # Membership changes

    def _request_membership_change(self, node: str, *, is_add: bool) -> None:
        self._membership_changes.append((node, is_add))
        if len(self._membership_changes) == 1:
            self._continue_membership_change(node)

    def _continue_membership_change(self, _: str) -> None:
        """Submit the first pending membership change to the leader, and retry until all changes are committed."""
        node, is_add = self._membership_changes[0]
        if is_add and (node, False) in self._membership_changes and not self._is_voter(node):
            self._membership_changes.popleft()  # removal was requested before the node joined
        else:
            for leader in self.leaders():
                if leader.change_membership(node, is_add=is_add) and leader is self.leader:
                    self._membership_changes.popleft()
                    if not is_add:
                        self._delete_node(node)
                    break
        if self._membership_changes:
            retry_s = self.event_queue.now + MEMBERSHIP_RETRY_S
            self.event_queue.schedule(retry_s, self._continue_membership_change, node)

    def _is_voter(self, node: str) -> bool:
        return any(node in server.storage.configurations[-1][1].voters for server in self.servers.values())

    def _create_node(self, node: str, storage: Storage) -> None:
        self.servers[node] = SimulatedNode(node, storage, self)

    def _delete_node(self, node: str) -> None:
        server = self.servers[node]
        if server.raft is not None:
            server.stop("removed")
        self._removed[node] = server.storage
        del self.servers[node]
        self.network.heal(frozenset({node}))

    # Lookups, which raise `FaultError`

    def _server(self, node: str) -> SimulatedNode:
        self._existing(frozenset({node}), field="node")
        return self.servers[node]

    def _running_raft(self, node: str) -> Raft:
        raft = self._server(node).raft
        if raft is None:
            raise FaultError("node", f"{node} is not running")
        if self.servers[node].is_frozen:
            raise FaultError("node", f"{node} is frozen")
        return raft

    def _existing(self, nodes: frozenset[str], field: str = "nodes") -> frozenset[str]:
        unknown = sorted(nodes - set(self.servers))
        if unknown:
            raise FaultError(field, f"{quoted(unknown[0])} does not exist; the nodes are {', '.join(self.members())}")
        return nodes

    def _link(self, node: str | None) -> str:
        return Network.ALL_NODES if node is None else self._server(node).id
