"""Generate troubleshooting steps for incidents from the rules' advice templates."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import observers_by_node
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.rules.adviser import adviser_of
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.diagnosis.rules.commands import host_of
from helios_desktop.core.diagnosis.rules.rule import Rule, Step, Variant
from helios_desktop.core.model.fault import Fault, nodes_of
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.sources.net.failures import explain
from helios_desktop.core.text.formatting import date_text, minute_text
from helios_desktop.core.text.sentences import members_text, with_noun
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS, EpochNs

MAX_STEPS: Final = 6
_MINUTE_NS: Final = 60 * NS
TimeText = Callable[[EpochNs], str]
"""Function that formats a timestamp for display."""


def steps(incident: Incident, state: ClusterState, time_text: TimeText, over_ns: EpochNs | None = None) -> list[Step]:
    """Return all troubleshooting steps for an incident's most important fault, then the first step per other cause.

    The steps also cover the voters of other incidents that were missing during its outages. Commands are for a POSIX
    shell. A command is omitted if one of its arguments is unknown or not safe for a shell.

    Args:
        incident: An open or a closed incident.
        state: The cluster state, which provides member addresses, vote counts and the cluster type.
        time_text: The timestamp formatter.
        over_ns: The time at which the incident ended or was last observed, or None if it is ongoing.
    """
    losses = incident.other_losses
    if all(fault.until_ns for fault in incident.faults):  # a voter that is still out is reviewed along with these
        losses = tuple(replace(loss, until_ns=loss.until_ns or over_ns) for loss in losses)
    faults = (*sorted(incident.faults, key=lambda fault: fault.weight, reverse=True), *losses)
    incident = replace(incident, faults=(*incident.faults, *losses))
    by_cause: dict[str, list[Step]] = {}
    for fault in faults:
        if fault.cause in by_cause:
            continue
        dated_fault = replace(fault, until_ns=fault.until_ns or over_ns)
        nodes = _affected_nodes(incident, fault)
        by_cause[fault.cause] = _fault_steps(dated_fault, nodes, incident, state, time_text)

    main_steps, *others = by_cause.values()
    first_steps = [other_steps[0] for other_steps in others if other_steps]
    return main_steps + first_steps


def _affected_nodes(incident: Incident, fault: Fault) -> list[str]:
    """Return the members with a fault of the same cause and status (ongoing or ended) as `fault`.

    `fault.node` is listed first, because the advice shows the timestamps of `fault` next to the first member's name.
    """
    return sorted(nodes_of(incident.alike(fault)), key=lambda node: node != fault.node)


def _fault_steps(
    fault: Fault, nodes: Sequence[str], incident: Incident, state: ClusterState, time_text: TimeText
) -> list[Step]:
    """Fill in the advice templates of the rule that diagnosed a fault.

    Args:
        fault: The fault to give advice for.
        nodes: The IDs of all members with the same problem, starting with the fault's own member.
        incident: The fault's incident, which provides the evidence and the other members' start times.
        state: The cluster state, which provides member addresses and the cluster type.
        time_text: The timestamp formatter.

    Returns:
        The steps, or an empty list if this version of Helios Desktop does not have the rule.
    """
    rule = RULES.get(fault.cause)
    over_ns = fault.until_ns
    if rule is None:
        return []

    starts = {other.node: time_text(other.since_ns) for other in incident.faults if other.cause == fault.cause}
    others = [f"{node} ({starts[node]})" if node in starts else node for node in nodes[1:]]

    variables = _template_variables(nodes, state) | {"at": time_text(fault.since_ns), "others": members_text(others)}
    advice = _templates(rule, rule.variant(incident.clues, nodes), is_over=over_ns is not None)
    if over_ns is None and fault.is_probable and rule.caveat:
        advice[0] = advice[0]._replace(why=f"{advice[0].why} {rule.caveat}".lstrip())
    if rule.is_about_network and len(nodes) > 2:
        example = "The commands use {node} only as an example: check each of {nodes}."
        advice[0] = advice[0]._replace(why=f"{advice[0].why} {example}".lstrip())
    elif others:
        advice = _for_all_members(advice)

    def render(template: str) -> str:
        return with_noun(template, state.noun).format_map(variables)

    advice = [step._replace(what=render(step.what), why=render(step.why)) for step in advice]
    return adviser_of(state.observers.values()).complete(
        advice, state, nodes, _journalctl_range(fault.since_ns, over_ns)
    )


def _for_all_members(advice: list[Step]) -> list[Step]:
    """Extend advice written for one member to the other affected members.

    "Do the same for {others}." is appended to the explanation of the first step that names a single member or host.
    """
    first = next((step for step in advice if "{node}" in step.what or "{host}" in step.what), None)
    addition = "Do the same for {others}."
    return [step._replace(why=f"{step.why} {addition}".lstrip()) if step is first else step for step in advice]


def _template_variables(nodes: Sequence[str], state: ClusterState) -> dict[str, str]:
    """Return the values for the advice placeholders that describe the affected members (`nodes`) and their peers.

    For example, `{node}` becomes the first member's ID, "n1", and `{host}` becomes "n1 (10.0.0.1)".
    """
    hosts = _find_hosts(state)
    node = nodes[0] if nodes else ""
    if not node:
        host = "the cluster"
    elif hosts.get(node, node) == node:
        host = node
    else:
        host = f"{node} ({hosts[node]})"  # include the name, which is all that other views show

    peer_hosts = [hosts[peer] for peer in state.members if peer not in nodes]
    peers = members_text(peer_hosts) or f"the other {state.noun}s"
    if len(nodes) != 1:
        ends = f"the {state.noun}s"
    elif len(peer_hosts) > 1:
        ends = f"{host} and its peers {peers}"
    else:
        ends = f"{host} and {peers}"

    return {
        "nodes": members_text(sorted_names(nodes)) or "the cluster",
        "node": node or "the cluster",
        "host": host,
        "peers": peers,
        "ends": ends,
        "is": "are" if len(nodes) > 1 else "is",
        "pl": "s" if len(nodes) > 1 else "",
    }


def _templates(rule: Rule, variant: Variant, *, is_over: bool) -> list[Step]:
    review = variant.review or rule.review
    if is_over and review is not None:
        return list(review)
    return list(variant.advice or rule.advice)


def cluster_steps(state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return up to `MAX_STEPS` steps of advice for the whole cluster, most useful first.

    Args:
        state: The current state. If the health is unknown, advice about the connections takes precedence.
        time_text: The timestamp formatter.
    """
    if state.health.level is Health.UNKNOWN:
        advice = list(_connection_steps(state))
        if advice:
            return advice[:MAX_STEPS]  # incident diagnoses predate the connection loss

    advice = list(quorum_steps(state))
    incidents = sorted(
        state.open_incidents, key=lambda incident: RULES[incident.cause].rank if incident.cause in RULES else 0
    )
    for incident in incidents:
        own_part = replace(incident, other_losses=())  # those have their own incidents
        incident_steps = steps(own_part, state, time_text, incident.back_ns)
        advice += incident_steps[:1] if len(incidents) > 1 else incident_steps

    return list(dict.fromkeys(advice))[:MAX_STEPS]


def node_steps(node: str, state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the advice for a member's ongoing faults.

    Args:
        node: The member's ID.
        state: The current state.
        time_text: The timestamp formatter.
    """
    advice: list[Step] = []
    for incident in state.open_incidents:
        faults = [fault for fault in incident.faults if fault.node == node and fault.until_ns is None]
        if faults:
            worst_fault = max(faults, key=lambda fault: fault.weight)
            nodes = _affected_nodes(incident, worst_fault)
            advice += _fault_steps(worst_fault, nodes, incident, state, time_text)
    return advice


def _journalctl_range(since_ns: int, over_ns: int | None) -> str:
    """Return the journalctl options that select a fault's time range, such as `-S '2026-11-23 10:30 UTC'`.

    The range is extended by a minute at each end, and seconds are omitted. The times are given in UTC, so that the
    command works regardless of the host's time zone.

    Args:
        since_ns: The fault's start time.
        over_ns: The fault's end time, or None to leave the range open-ended.
    """
    ends = {"-S": since_ns - _MINUTE_NS}
    if over_ns is not None:
        ends["-U"] = over_ns + _MINUTE_NS
    return " ".join(
        f"{option} '{date_text(at_ns, UTC)} {minute_text(at_ns, UTC)} UTC'" for option, at_ns in ends.items()
    )


def quorum_steps(state: ClusterState) -> Iterator[Step]:
    """Yield a step that says which voters to bring back, such as "Bringing back n2 or n3 restores the quorum".

    Nothing is yielded if the cluster has a quorum, or if all lost voters are needed to restore it.
    """
    votes = state.health.votes
    if votes is None:
        return

    voters = {node for node, member in state.members.items() if not member.is_learner}
    lost_voters = [node for node, member in state.health.members.items() if member.is_lost and node in voters]
    missing = votes.quorum - votes.left
    if 0 < missing < len(lost_voters):
        which = " or ".join(lost_voters) if missing == 1 else f"{missing} of {', '.join(lost_voters)}"
        yield Step(f"Bringing back {which} will restore quorum.")


def _connection_steps(state: ClusterState) -> Iterator[Step]:
    """Yield steps for fixing failed connections and adding unmonitored members."""
    servers_by_step: dict[str, list[str]] = {}
    for observer in state.active_observers:
        if step := explain(observer.connection.cause, "", observer.server, observer.connection.diagnosis).next_step:
            servers_by_step.setdefault(step, []).append(observer.name)
    for step, names in servers_by_step.items():
        yield Step(step, ", ".join(names))

    watched_nodes = observers_by_node(state.observers.values(), connected_only=True).keys()
    missing = sorted_names(state.members.keys() - watched_nodes)
    if missing and state.health.leader is None:
        if state.lists_servers:
            yield Step(f"Add the addresses of {members_text(missing)} to this connection.")
        else:
            what = f"Add the gateways of {', '.join(missing[:3])} to this connection."
            yield Step(what, "Only the leader's gateway reports who the leader is.")


def _find_hosts(state: ClusterState) -> dict[str, str]:
    """Map member IDs to the host names that identify the members in advice.

    A host that several members share, as in the demo, identifies none of them. A member whose host is shared or unknown
    therefore maps to its own ID.
    """
    hosts = {node: host_of(state, node) for node in state.members}
    counts = Counter(hosts.values())
    return {node: host if host and counts[host] == 1 else node for node, host in hosts.items()}
