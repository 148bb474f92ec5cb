"""What to do about the state of a cluster: the advice of the rules behind its incidents, filled in for its members."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.replication import HIGH_LAG
from helios_desktop.core.cluster.rules.adviser import adviser_of
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.commands import host_of
from helios_desktop.core.cluster.rules.rule import Rule, Step, Variant
from helios_desktop.core.cluster.state import ClusterState, observers_by_node
from helios_desktop.core.model.formatting import date_text, minute_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Clue, Fault, Incident, Votes, nodes_of
from helios_desktop.core.model.sentences import members_text, with_noun
from helios_desktop.core.sources.net.failures import explain
from helios_protocol.names import sorted_names
from helios_protocol.timestamps import NS, EpochNs

MAX_STEPS: Final = 6
_MINUTE_NS: Final = 60 * NS
TimeText = Callable[[EpochNs], str]
"""Formats a time."""


def steps(incident: Incident, state: ClusterState, time_text: TimeText, over_ns: EpochNs | None = None) -> list[Step]:
    """Return the advice for the main fault of an incident, and the first step for each other cause.

    Commands are for a POSIX shell. A command is left out if one of its values is unknown or unusual.

    Args:
        incident: An open or a closed incident.
        state: Supplies the addresses of the members, the votes and the kind of cluster.
        time_text: Formats a time.
        over_ns: When the incident ended, or was last seen; None while it lasts.
    """
    faults = sorted(incident.faults, key=lambda fault: fault.weight, reverse=True)
    by_cause: dict[str, list[Step]] = {}
    for fault in (fault for fault in faults if fault.cause not in by_cause):
        dated = replace(fault, until_ns=fault.until_ns or over_ns)
        nodes = sorted(nodes_of(incident.alike(fault)), key=fault.node.__ne__)  # the times are those of the first
        by_cause[fault.cause] = _fault_steps(dated, nodes, incident.clues, state, time_text)
    main, *others = by_cause.values()
    return [*main, *(step for own in others for step in own[:1])]


def _fault_steps(
    fault: Fault, nodes: Sequence[str], clues: Sequence[Clue], state: ClusterState, time_text: TimeText
) -> list[Step]:
    """Return the advice for members with this fault; none for a cause that only another version knows."""
    rule = RULES.get(fault.cause)
    over_ns = fault.until_ns
    if rule is None:
        return []
    hosts = _find_hosts(state)
    node = nodes[0] if nodes else ""
    host = hosts.get(node, node)
    words = {
        "nodes": members_text(sorted_names(nodes)) or "the cluster",
        "is": "are" if len(nodes) > 1 else "is",
        "node": node or "the cluster",
        # All other views have only its name.
        "host": (node if host == node else f"{node} ({host})") or "the cluster",
        "peers": members_text([hosts[peer] for peer in state.members if peer not in nodes])
        or f"the other {state.noun}s",
        "at": time_text(fault.since_ns),
        "pl": "s" if len(nodes) > 1 else "",
    }
    others = f"its peers {words['peers']}" if len(state.members.keys() - {node}) > 1 else words["peers"]
    words["ends"] = f"{words['host']} and {others}" if len(nodes) == 1 else f"the {state.noun}s"
    found = _templates(rule, rule.variant(clues, nodes), state.health.votes, is_over=over_ns is not None)
    if over_ns is None and fault.is_probable and rule.doubt:
        found[0] = found[0]._replace(why=f"{found[0].why} {rule.doubt}".lstrip())
    if rule.is_about_network and len(nodes) > 2:
        example = "The commands use {node} only as an example: check each of {nodes}."
        found[0] = found[0]._replace(why=f"{found[0].why} {example}".lstrip())

    def filled(template: str) -> str:
        return with_noun(template, state.noun).format_map(words)

    found = [step._replace(what=filled(step.what), why=filled(step.why)) for step in found]
    return adviser_of(state.observers.values()).complete(found, state, nodes, _period(fault.since_ns, over_ns))


def _templates(rule: Rule, variant: Variant, votes: Votes | None, *, is_over: bool) -> list[Step]:
    advice = variant.advice or rule.advice
    review = variant.review or rule.review
    if rule.advice_without_quorum and votes is not None and votes.left < votes.quorum:
        advice = rule.advice_without_quorum
    return list(review if is_over and review is not None else advice)


def cluster_steps(state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return up to `MAX_STEPS` steps of advice for the whole cluster, most useful first.

    Args:
        state: The current state. If the health is unknown, advice about the connections takes precedence.
        time_text: Formats a time.
    """
    is_unknown = state.health.level is Health.UNKNOWN
    found = (_proved_steps(state, time_text) or list(_connection_steps(state))) if is_unknown else []
    if found:
        return found[:MAX_STEPS]  # the causes of incidents are from before the connections were lost
    found += quorum_steps(state)
    incidents = sorted(
        state.open_incidents, key=lambda incident: RULES[incident.cause].rank if incident.cause in RULES else 0
    )
    for incident in incidents:
        own = steps(incident, state, time_text, incident.back_ns)
        found += own[:1] if len(incidents) > 1 else own
    found = found or [step for node in state.nodes for step in _lag_steps(state, node)]
    return list(dict.fromkeys(found))[:MAX_STEPS]


def node_steps(node: str, state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the advice for a member's faults in the open incidents, or else for a high lag; empty without either.

    Args:
        node: The member's id.
        state: The current state.
        time_text: Formats a time.
    """
    found: list[Step] = []
    for incident in state.open_incidents:
        if own := [fault for fault in incident.faults if fault.node == node]:
            fault = max(own, key=lambda fault: fault.weight)
            nodes = sorted(nodes_of(incident.alike(fault)), key=node.__ne__)
            found += _fault_steps(fault, nodes, incident.clues, state, time_text)
    return found or list(_lag_steps(state, node))


def _period(since_ns: int, over_ns: int | None) -> str:
    """Return the options of journalctl for whole minutes around an incident. UTC is the same on each machine."""
    ends = {"-S": since_ns - _MINUTE_NS} | ({} if over_ns is None else {"-U": over_ns + _MINUTE_NS})
    return " ".join(
        f"{option} '{date_text(at_ns, UTC)} {minute_text(at_ns, UTC)} UTC'" for option, at_ns in ends.items()
    )


def quorum_steps(state: ClusterState) -> Iterator[Step]:
    """Yield a step that says how many lost voters restore the quorum; nothing if none or all of them are needed."""
    votes = state.health.votes
    lost = [
        node
        for node, member in state.health.members.items()
        if member.is_lost and node in state.members and not state.members[node].is_learner
    ]
    if votes is not None and 0 < (missing := votes.quorum - votes.left) < len(lost):
        which = " or ".join(lost) if missing == 1 else f"{missing} of {', '.join(lost)}"
        yield Step(f"Bringing back {which} restores the quorum.")


def _proved_steps(state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the advice for what a source has proved while no member is known, so that there is no incident."""
    for observer in () if state.members else state.observers.values():
        for condition in observer.report.conditions:
            fault = Fault(cause=condition.cause, since_ns=state.now_ns)
            return _fault_steps(fault, condition.nodes, (), state, time_text)
    return []


def _connection_steps(state: ClusterState) -> Iterator[Step]:
    """Yield what to do so that more is known about the cluster."""
    servers: dict[str, list[str]] = {}
    for observer in state.observers.values():
        if step := explain(observer.connection.cause, "", observer.server, observer.connection.diagnosis).next_step:
            servers.setdefault(step, []).append(observer.name)
    for step, names in servers.items():
        yield Step(step, ", ".join(names))
    missing = sorted_names(
        state.members.keys() - observers_by_node(state.observers.values(), connected_only=True).keys()
    )
    if missing and state.health.leader is None:
        if state.lists_servers:
            yield Step(f"Add the addresses of {members_text(missing)} to this connection.")
        else:
            what = f"Add the gateways of {', '.join(missing[:3])} to this connection."
            yield Step(what, "Only the leader's gateway reports who the leader is.")


def _lag_steps(state: ClusterState, node: str) -> Iterator[Step]:
    if node in state.nodes and (state.nodes[node].lag or 0) >= HIGH_LAG:
        what = f"Check the disk of {node} and its network to the leader."
        yield Step(what, "It is behind, and does not count towards committing new entries until it has caught up.")


def _find_hosts(state: ClusterState) -> dict[str, str]:
    """Return the host of each member; its id if several are on one host, like those of the demo."""
    hosts = {node: host_of(state, node) for node in state.members}
    counts = Counter(hosts.values())
    return {node: host if host and counts[host] == 1 else node for node, host in hosts.items()}
