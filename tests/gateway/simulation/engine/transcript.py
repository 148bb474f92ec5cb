"""Scenarios as text: prose, commands, and the events that follow each command.

A line that starts with `$ ` is a command, the lines with `> ` after it are its events, all other lines are prose.
`play` runs the commands and returns the text with the actual events; a scenario passes if that changes nothing.

    $ cluster of 3, seed 7           must be first; starts without random faults, and with a leader
    $ wait 2.5 s
    $ stop the leader                start, stop, remove, snapshot: with a node
    $ add
    $ transfer                       or: transfer to node2
    $ partition node1 node2          or: partition node1 one way
    $ heal
    $ show                           role, term, indices, peers and received snapshots of each node

A node is a name, `the leader`, `a follower` (the first running one) or `it`, the node of the previous command.
"""

from helios_gateway.simulation.engine.faults import (
    Add,
    ClusterFault,
    FaultError,
    Heal,
    Partition,
    Remove,
    Start,
    Stop,
    TakeSnapshot,
    Transfer,
)
from helios_gateway.simulation.engine.raft_interface import RaftState
from helios_gateway.simulation.engine.reports import (
    MetricsChanged,
    PeerChanged,
    SimulationEvent,
    SnapshotTaken,
    Started,
    Stopped,
)
from helios_gateway.simulation.engine.simulation import Simulation


class TranscriptError(ValueError):
    """An invalid command. The message contains the line."""


def play(text: str) -> str:
    """Run the commands of a scenario, and return its text with the actual events."""
    lines: list[str] = []
    player: _Player | None = None
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("> "):
            continue
        lines.append(line)
        if not line.startswith("$ "):
            continue
        words = line[2:].replace(",", "").split()
        try:
            if words[:2] == ["cluster", "of"]:
                _, _, nodes, _, seed = words
                player = _Player(Simulation(seed=int(seed), nodes=int(nodes), is_stable=True))
            elif player is None:
                raise TranscriptError(f"line {number}: the first command must create a cluster: {line}")
            else:
                lines.extend(f"> {output}" for output in player.run(words))
        except (ValueError, IndexError) as error:
            raise TranscriptError(f"line {number}: {error}: {line}") from error
    return "\n".join(lines) + "\n"


class _Player:
    """Runs the commands of one scenario."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self._start_s = simulation.now_s
        self._last_node = ""

    def run(self, words: list[str]) -> list[str]:
        """Run a command, and return one line per event."""
        simulation = self._simulation
        match words:
            case ["wait", seconds, "s"]:
                return self._format_events(simulation.advance(float(seconds)))
            case ["show"]:
                return [self._show(node) for node in simulation.members()]
            case _:
                try:
                    return self._format_events(simulation.apply(self._fault(words)))
                except FaultError as error:
                    return [f"cannot: {error}"]

    def _fault(self, words: list[str]) -> ClusterFault:
        match words:
            case ["stop", *node]:
                return Stop(self._node(node))
            case ["start", *node]:
                return Start(self._node(node))
            case ["remove", *node]:
                return Remove(self._node(node))
            case ["snapshot", *node]:
                return TakeSnapshot(self._node(node))
            case ["add"]:
                return Add()
            case ["transfer"]:
                return Transfer(None)
            case ["transfer", "to", *node]:
                return Transfer(self._node(node))
            case _:
                return self._network_fault(words)

    def _network_fault(self, words: list[str]) -> ClusterFault:
        match words:
            case ["partition", *nodes, "one", "way"]:
                return Partition(self._nodes(nodes), one_way=True)
            case ["partition", *nodes]:
                return Partition(self._nodes(nodes))
            case ["heal"]:
                return Heal()
            case _:
                raise TranscriptError("no such command")

    def _nodes(self, words: list[str]) -> tuple[str, ...]:
        if words[0].startswith("node"):
            return tuple(words)
        return (self._node(words),)

    def _node(self, words: list[str]) -> str:
        views = [self._simulation.view(node) for node in self._simulation.members()]
        match words:
            case ["the", "leader"]:
                leaders = [view for view in views if view.is_running and view.role == RaftState.LEADER]
                self._last_node = max(leaders, key=lambda view: view.term).id
            case ["a", "follower"]:
                self._last_node = next(view.id for view in views if view.is_running and view.role == RaftState.FOLLOWER)
            case ["it"]:
                pass
            case [name]:
                self._last_node = name
            case _:
                raise TranscriptError("no such node")
        return self._last_node

    def _format_events(self, events: list[SimulationEvent]) -> list[str]:
        return [
            f"{event.at_s - self._start_s:6.1f} s  {event.node} {description}"
            for event in events
            if (description := _describe(event))
        ]

    def _show(self, node: str) -> str:
        view = self._simulation.view(node)
        if not view.is_running:
            return f"{node} is stopped"
        peers = " ".join(peer.id for peer in view.peers) or "no peers"
        follows = f" of {view.leader}" if view.leader not in ("", node) else ""
        received_count = sum(snapshot.creation_ms is None for snapshot in view.snapshots)
        snapshots = f", {received_count} snapshot received" if received_count else ""
        return (
            f"{node} {view.role}{follows}, term {view.term}, committed {view.commit_index} of {view.last_log_index}, "
            f"with {peers}{snapshots}"
        )


def _describe(event: SimulationEvent) -> str:
    match event:
        case MetricsChanged():
            return ""  # every five seconds on each node, which would hide the other events
        case PeerChanged():
            return f"has {event.event_type} {event.peer_id}"
        case SnapshotTaken():
            return f"took a snapshot of {event.index}, term {event.term}, {event.size_bytes} bytes"
        case Stopped():
            return f"stopped ({event.reason})"
        case Started():
            return "started"
        case _:
            return f"{event.old_state} → {event.new_state}, term {event.term}"
