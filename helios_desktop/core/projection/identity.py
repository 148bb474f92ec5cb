"""Detect servers that belong to a different cluster, and ignore their reports.

etcd reports a cluster ID. The Helios protocol has none, so gateways are grouped if their member lists overlap. Real and
simulated gateways are never grouped together. The largest group is treated as the cluster. A node with neither data nor
peers is left out of the grouping.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS, ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis import evaluation
from helios_desktop.core.diagnosis.health.joining import is_unconfigured
from helios_desktop.core.model.event import Event, OtherCluster
from helios_desktop.core.model.member_report import MemberReport, Sourced
from helios_desktop.core.model.observation import CONNECTED, Observation, Phase
from helios_desktop.core.sources.reader import ParseResult

_SIMULATED: Final = "simulated\t"
"""Prefix for simulated member names, so that a simulated member list never overlaps a real one.

The tab rules out collisions, because real names contain no control characters.
"""


class IdentityCheck(NamedTuple):
    """Result of checking which cluster a report belongs to.

    Attributes:
        state: The cluster state to continue with.
        observer: The reporting server's state, with `other_cluster` set if it belongs to a different cluster.
        parsed: The parse result, which the caller still has to apply to `state` and `observer`.
        events: Any events that resulted from the check.
    """

    state: ClusterState
    observer: ObserverState
    parsed: ParseResult[Any]
    events: tuple[Event, ...] = ()


def check_cluster(
    state: ClusterState, before: ObserverState, parsed: ParseResult[Any], observation: Observation
) -> IdentityCheck:
    """Check whether a server's report belongs to the monitored cluster.

    A report from a different cluster is discarded. If that cluster has replaced the monitored cluster, the monitor
    switches to it instead.

    Args:
        state: The cluster state before the report is applied.
        before: The reporting server's entry in that state.
        parsed: The result of parsing `observation`, which contains the report.
        observation: The raw input from the server.
    """
    if parsed.ended_simulation:
        simulated = {name: _reset_observer(other) for name, other in state.observers.items() if other.is_simulated}
        state = _forget_cluster(state, simulated)
        before = _reset_observer(before)

    # Check every message type: a demo server whose node is down sends an error first.
    events: tuple[Event, ...] = ()
    is_simulated = parsed.frame is not None and bool(parsed.frame.type) and parsed.frame.simulated
    becomes_simulated = is_simulated and not before.is_simulated
    if becomes_simulated and _was_real(state):
        state = replace(state, mixes_simulation=True)
        events = (inferred("simulation_began", "", OtherCluster(is_simulated=True), observation, before=None),)

    result = IdentityCheck(state, before, parsed, events)
    is_status_frame = parsed.frame is not None and parsed.report.status is not before.report.status
    if parsed.report.cluster_id:
        result = _by_cluster_id(result, observation)
    elif is_status_frame or becomes_simulated:
        result = _by_members(result, observation, is_simulated=is_simulated)

    if result.observer.other_cluster is None:
        return result
    report = MemberReport() if before.other_cluster is None else before.report
    return result._replace(parsed=replace(parsed, report=report))


def _by_cluster_id(result: IdentityCheck, observation: Observation) -> IdentityCheck:
    """Mark the reporting server as part of a different cluster if its cluster ID differs from the active servers' ID.

    The cluster that responded first is the one to monitor. The monitor automatically connects to all of its members, so
    comparing the number of servers in each cluster would be biased towards it anyway.
    """
    state, before, parsed, _events = result
    cluster_ids = set()
    for observer in state.observers.values():
        if observer.name == before.name or not observer.report.cluster_id:
            continue
        awaits_first_status = observer.report.status is None and observer.connection.phase in CONNECTED
        if awaits_first_status or not observer.freshness.is_stale:
            cluster_ids.add(observer.report.cluster_id)

    if not cluster_ids or parsed.report.cluster_id in cluster_ids:
        other_cluster = None
    else:
        other_cluster = before.other_cluster or Sourced(parsed.report.cluster_id, observation)
    return result._replace(observer=_with_other_cluster(before, other_cluster))


def _by_members(result: IdentityCheck, observation: Observation, *, is_simulated: bool) -> IdentityCheck:
    state, before, parsed, events = result
    reported_members = _member_names(parsed.report, is_simulated=is_simulated)
    our_lists = _our_lists(state)
    our_members = frozenset[str]().union(*our_lists.values())
    if not reported_members and parsed.report.node not in state.members:
        return IdentityCheck(state, before, parsed, events)  # a missing member list is inconclusive
    if state.is_removed(before) and parsed.report.node == state.last_known_node(before):
        return IdentityCheck(state, before, parsed, events)  # every member it lists may have been replaced
    has_other_gateways = any(name != before.name for name in our_lists)
    is_new_node = is_unconfigured(parsed.report) and has_other_gateways and is_simulated == state.is_simulated
    if is_new_node or not reported_members or not our_members or reported_members & our_members:
        return IdentityCheck(state, _with_other_cluster(before, None), parsed, events)
    return _choose_cluster(result, reported_members, observation, is_simulated=is_simulated)


def _choose_cluster(
    result: IdentityCheck, reported_members: frozenset[str], observation: Observation, *, is_simulated: bool
) -> IdentityCheck:
    """Choose between disjoint member lists. The group with more gateways wins, and then the one with more members."""
    state, before, parsed, events = result
    our_lists = _our_lists(state)
    our_members = frozenset[str]().union(*our_lists.values())
    was_ours = our_lists.pop(before.name, None) is not None
    other_group = {
        name: replace(observer, other_cluster=None, report=MemberReport(members=parsed.report.members))
        for name, observer in state.observers.items()
        if name != before.name and observer.other_cluster
        if not reported_members.isdisjoint(observer.other_cluster.value.splitlines())
    }
    if our_lists and (len(other_group) + 1, len(reported_members)) <= (len(our_lists), len(our_members)):
        other = Sourced("\n".join(sorted(reported_members)), observation)
        is_same = before.other_cluster is not None and before.other_cluster.value == other.value
        return IdentityCheck(state, before if is_same else _with_other_cluster(before, other), parsed, events)

    # Emit no event at startup, when the response order is arbitrary.
    should_report = was_ours or any(_has_waited(state, observer) for observer in state.observers.values())
    if should_report and not is_simulated:
        members = tuple(member.id for member in parsed.report.members.value) if parsed.report.members else ()
        events = (inferred("unknown_members", "", OtherCluster(members), observation, before=None),)
    return _switch_cluster(IdentityCheck(state, before, parsed, events), our_lists, other_group, observation)


def _has_waited(state: ClusterState, observer: ObserverState) -> bool:
    """Return whether a server has reported for a full status period, in which the others could have contradicted it."""
    steady_since_ns = observer.freshness.steady_ns or state.now_ns
    return state.now_ns - steady_since_ns >= observer.capabilities.status_period_ns


def _our_lists(state: ClusterState) -> dict[str, frozenset[str]]:
    """Return the member lists of the current cluster's gateways, keyed by gateway name.

    Gateways that are down are included. Otherwise, a gateway from another cluster could make the monitor switch to that
    cluster during an outage. A list from the last run counts only until its gateway has had time to report.
    """
    member_lists = {}
    for name, observer in state.observers.items():
        can_be_member = observer.node is None or observer.node in state.members
        is_outdated = not observer.freshness.has_reported and 0 < state.launched_ns < state.now_ns - STALE_AFTER_NS
        if is_outdated or not can_be_member or observer.connection.phase is Phase.CLOSED:
            continue
        if members := _member_names(observer.report, is_simulated=observer.is_simulated):
            member_lists[name] = members
    return member_lists


def _switch_cluster(
    result: IdentityCheck,
    old: Mapping[str, frozenset[str]],
    new: Mapping[str, ObserverState],
    observation: Observation,
) -> IdentityCheck:
    """Forget the monitored cluster, and switch to the reporting gateway's cluster.

    Args:
        result: The identity check's result so far.
        old: The member lists of the previous cluster's gateways, by gateway name. These gateways are marked as
            belonging to a different cluster.
        new: The states to store for the new cluster's other gateways, by gateway name.
        observation: The message that caused the switch, kept as evidence.
    """
    state, before, parsed, events = result
    changed = dict(new)
    for name, members in old.items():
        other = Sourced("\n".join(sorted(members)), observation)
        changed[name] = replace(_reset_observer(state.observers[name]), report=MemberReport(), other_cluster=other)

    # Reset the report, so that the next status is not compared with data from a different cluster.
    blank = replace(_reset_observer(before), report=MemberReport(), other_cluster=None)
    report = MemberReport(parsed.report.node, members=parsed.report.members)
    state = replace(_forget_cluster(state, changed), leaderships=())  # switching clusters is not a leader change
    return IdentityCheck(state, blank, replace(parsed, report=report), events)


def _member_names(report: MemberReport, *, is_simulated: bool) -> frozenset[str]:
    if report.members is None or report.hides_members:
        return frozenset()
    prefix = _SIMULATED if is_simulated else ""
    return frozenset(prefix + member.id for member in report.members.value)


def _was_real(state: ClusterState) -> bool:
    """Return whether the cluster is known to have been real, rather than simulated, until now.

    This requires a status from this monitoring run, or data from an earlier run. The result is False if any server is
    already marked as simulated.
    """
    observers = [*state.observers.values(), *state.earlier_observers.values()]
    if any(observer.is_simulated for observer in observers):
        return False
    return state.mixes_simulation or any(observer.report.status for observer in observers)


def _with_other_cluster(observer: ObserverState, other: Sourced[str] | None) -> ObserverState:
    return observer if other is observer.other_cluster else replace(observer, other_cluster=other)


def _reset_observer(observer: ObserverState) -> ObserverState:
    return replace(observer, report=MemberReport(observer.node), freshness=replace(observer.freshness, is_silent=False))


def _forget_cluster(state: ClusterState, changed: Mapping[str, ObserverState]) -> ClusterState:
    observers = {**state.observers, **changed}
    return evaluation.reset_cluster(replace(state, observers=observers, pending_events=MappingProxyType({})))
