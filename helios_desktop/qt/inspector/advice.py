"""What to do about the state of a cluster: concrete steps that follow from the causes of its incidents."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.advice import ADVICE
from helios_desktop.core.cluster.health import HIGH_LAG, LOST, ClusterHealth, Health, side_text
from helios_desktop.core.cluster.state import ClusterState, ObserverState, observers_by_node
from helios_desktop.core.model.event import Incident, IncidentCause
from helios_desktop.core.model.event_types import explanation
from helios_desktop.core.model.formatting import TimeStyle, clock_style
from helios_desktop.core.model.observation import RECEIVING, Cause
from helios_desktop.core.model.sentences import names_text
from helios_desktop.core.sources.failures import explain
from helios_desktop.qt.inspector.details_page import short_time

MAX_STEPS: Final = 5
Step = tuple[str, str]
"""What to do, and why or where."""


def cluster_steps(state: ClusterState, health: ClusterHealth, times: TimeStyle) -> list[Step]:
    """Return the steps for the whole cluster, most useful first."""
    steps: list[Step] = []
    if health.level is Health.UNKNOWN:
        steps += _connection_steps(state, health)
    if steps:
        return steps[:MAX_STEPS]  # the causes of incidents are from before the connections were lost
    voters = [member for member in health.members.values() if member.id in state.voters]
    lost = [member.id for member in voters if member.reachability in LOST]
    quorum = len(voters) // 2 + 1
    missing = quorum - (len(voters) - len(lost))
    if 0 < missing < len(lost):
        which = " or ".join(lost) if missing == 1 else f"{missing} of {', '.join(lost)}"
        steps.append((f"Bring back {which}.", f"A leader needs {quorum} of {len(voters)} votes."))
    # A process that stopped is the easiest to bring back.
    incidents = sorted(state.open_incidents.incidents, key=lambda one: one.cause is not IncidentCause.STOPPED)
    for incident in incidents:
        found = list(incident_steps(incident, state, times))
        # The members on one side of a partition need the same step.
        steps += [step for step in (found[:1] if len(incidents) > 1 else found) if step not in steps]
    if not steps:
        steps += _steps_without_incident(state, health)
    return steps[:MAX_STEPS]


def node_steps(node: str, state: ClusterState, times: TimeStyle) -> list[Step]:
    """Return the steps for one node."""
    steps = [
        step
        for incident in state.open_incidents.incidents
        if incident.node == node
        for step in incident_steps(incident, state, times)
    ]
    return steps or list(_lag_steps(state, node))


def _steps_without_incident(state: ClusterState, health: ClusterHealth) -> Iterator[Step]:
    if state.is_commit_stalled and health.has_leader:
        yield "Check the disks of the followers.", "An entry counts only once a majority has written it."
    elif health.has_leader is False:
        yield "Wait a few seconds.", "An election usually takes little more than an election timeout."
    for conflict in state.disagreements:
        yield "", explanation(conflict.kind.value, conflict.subject).rpartition(". ")[2]
    for node in state.nodes:
        yield from _lag_steps(state, node)


def _connection_steps(state: ClusterState, health: ClusterHealth) -> Iterator[Step]:
    """Yield what to do so that more is known about the cluster."""
    gateways: dict[str, list[str]] = {}
    for observer in state.observers.values():
        if step := explain(observer.cause, "", observer.server).next_step:
            gateways.setdefault(step, []).append(observer.name)
    for step, names in gateways.items():
        yield step, ", ".join(names)
    missing = sorted(state.members - observers_by_node(state.observers.values(), connected_only=True).keys())
    if missing and health.leader is None:
        what = f"Add the gateways of {', '.join(missing[:3])} to this connection."
        yield what, "Only the leader's gateway reports who the leader is."


def _lag_steps(state: ClusterState, node: str) -> Iterator[Step]:
    if (state.nodes[node].lag or 0) >= HIGH_LAG:
        what = f"Check the disk of {node} and its network to the leader."
        yield what, "It is behind, and does not count towards committing new entries until it has caught up."


def incident_steps(incident: Incident, state: ClusterState, times: TimeStyle) -> Iterator[Step]:
    """Yield the steps for one incident."""
    node = incident.node
    for what, why in ADVICE.get(incident.cause, ()):
        yield what.format(node=node), why.format(node=node)
    own = observers_by_node(state.observers.values()).get(node)
    hosts = _find_hosts(state)
    host = hosts.get(node, node)
    at = short_time(incident.since_ns, state.now_ns, clock_style(times))
    match incident.cause:
        case IncidentCause.STOPPED:
            yield f"Start {node}.", _stopped_text(own)
            yield f"Check the last lines of its log before {at},", "and the system log for an out-of-memory kill."
        case IncidentCause.FROZEN:
            yield f"Check whether {host} responds,", "and whether its disk is full or very slow."
            yield f"If only the process hangs, restart {node}.", "Its data is on disk."
        case IncidentCause.PARTITIONED:
            others = state.open_incidents.incidents
            side = {node, *(one.node for one in others if one.cause is IncidentCause.PARTITIONED)}
            rest = sorted(state.nodes.keys() - side - {one.node for one in others})
            source = names_text([hosts.get(one, one) for one in sorted(side)])
            config = side_text([hosts.get(one, one) for one in rest]) if rest else "the other members"
            yield (
                f"Check the network from {source} to {config},",
                "in both directions: firewall rules, routes, a switch.",
            )
            yield "", f"Do not restart {node}. Its process runs, and it catches up by itself."
        case IncidentCause.UNREACHABLE:
            machine = "its machine" if host == node else host
            yield f"Check that {node} and {machine} run.", ""
            yield "If they do, check the network to the leader,", "in both directions."
        case IncidentCause.SLOW:
            yield f"Check the disk and the network of {host or 'the cluster'}.", "Heartbeats came too late."
            yield "", "Its latency shows whether it is still slow."
        case IncidentCause.NO_LEADER:
            yield "Check that the nodes reach each other.", "A leader needs the votes of a majority."
            yield "", f"Look for election timeouts in the log of each node from {at} on."
        case IncidentCause.FLAPPING:
            yield "Compare the round trips with the election timeout.", "Heartbeats must be much faster."
            yield "Check the load and the disk of each node that was leader.", ""
        case IncidentCause.SPLIT_BRAIN:
            yield "Stop all writes by clients.", "They may be lost."
            yield "Back up the logs of all nodes", "before you restart anything."
            yield "Compare the member lists.", "Two clusters may share the names of their nodes."
        case IncidentCause.DUPLICATE_ID:
            yield f"Find out which processes use the id {node}.", ""
            yield ("Give one of them another id.", f"Until then, reports about {node} are uncertain.")
        case IncidentCause.DATA_LOST:
            yield "", explanation("data_lost", node, at)


def _find_hosts(state: ClusterState) -> dict[str, str]:
    """Return the host of each node; its id if several nodes are on one host, like those of the demo."""
    hosts = {known.id: known.address.rpartition(":")[0] for known in state.nodes.values()}
    counts = Counter(hosts.values())
    return {node: host if host and counts[host] == 1 else node for node, host in hosts.items()}


def _stopped_text(own: ObserverState | None) -> str:
    """Return what is known about the node's gateway, which shows where to look."""
    if own is None:
        return ""
    if own.phase in RECEIVING:
        return "Its gateway still responds, but Raft is not running."
    if own.cause is Cause.REFUSED:
        return f"Nothing is listening on {own.name}."
    return "Its gateway does not respond either."
