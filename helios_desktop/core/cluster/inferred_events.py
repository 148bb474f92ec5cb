"""The stage of the fold that infers events which no server reported, from what changed.

An inferred event names the observations that it follows from. It happened between the last two of them.
"""

from collections.abc import Iterable, Iterator
from typing import Final, TypeVar

from msgspec import MsgspecError
from msgspec.structs import replace

from helios_desktop.core.cluster.apply_message import uptime_ns
from helios_desktop.core.cluster.leadership import why_lost
from helios_desktop.core.cluster.state import (
    ClusterState,
    LeadershipSpan,
    ObserverState,
    Role,
    Sourced,
    observers_by_node,
)
from helios_desktop.core.model.event import (
    CommitProgress,
    Event,
    Fact,
    LeaderChange,
    LeaderLost,
    MonitorSuspended,
    NodeCrashed,
    NodeReach,
    NodeRestarted,
    TermChange,
)
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.messages import CustomMetrics, Metric, StateChange, Status
from helios_desktop.core.model.observation import Kind, Observation, clock_change
from helios_desktop.core.model.topics import Topic

T = TypeVar("T")
SUSPENDED_AFTER_NS: Final = 10_000_000_000
"""There is a tick per second, and a busy machine delays it by less than this."""
RESTART_TOLERANCE_NS: Final = 1_500_000_000
"""Uptimes are rounded to seconds, so a smaller step back means nothing."""
_RAFT_ROLES: Final = frozenset({Role.LEADER, Role.FOLLOWER, Role.CANDIDATE, Role.LEARNER})


def inferred(event_type: str, node: str, body: Fact, observation: Observation, before: Observation | None) -> Event:
    """Create an event that happened between `before`, the last observation that showed the old state, and now."""
    evidence = (observation,) if before is None else (before, observation)
    return inferred_from(event_type, node, body, observation, evidence)


def inferred_from(
    event_type: str, node: str, body: Fact, observation: Observation, evidence: Iterable[Observation]
) -> Event:
    """Create an event that follows from all of `evidence`."""
    distinct = {id(one): one for one in evidence}
    in_order = tuple(sorted(distinct.values(), key=_received_ns)) or (observation,)
    after_ns = in_order[-2].received_ns if len(in_order) > 1 else None
    at_ns, observer = observation.received_ns, observation.observer
    return Event(event_type, at_ns, "", observer, node, body, observation, in_order, after_ns)


def _received_ns(observation: Observation) -> int:
    return observation.received_ns


def _latest(observations: Iterable[Observation]) -> Observation | None:
    return max(observations, key=_received_ns, default=None)


# --- from ticks: what did not arrive ----------------------------------------------------------------------------------


def monitor_suspended(state: ClusterState, observation: Observation) -> Event | None:
    """Return an event if ticks are missing: this machine was asleep, or the program was frozen."""
    last = state.last_tick
    if last is None or observation.received_ns - last.received_ns < SUSPENDED_AFTER_NS:
        return None
    body = MonitorSuspended(last.received_ns, observation.received_ns)
    return inferred("monitor_suspended", "", body, observation, last)


def clock_changed(observation: Observation) -> Event | None:
    """Return an event if this machine's clock was set before this tick."""
    try:
        change = clock_change(observation)
    except MsgspecError:
        return None
    return None if change is None else inferred("clock_changed", "", change, observation, None)


def status_timeout(observer: ObserverState, observation: Observation) -> Event | None:
    """Return an event for a connection that has just become stale, if its status messages are subscribed to."""
    if not observer.is_stale or observer.node is None or not observer.topics[Topic.STATUS].requested:
        return None
    if observer.report.has_role(Role.UNREACHABLE):
        return None
    last_ns = observer.last_status_ns or observer.opened_ns or observation.received_ns
    body = NodeReach(observer.node, f"no status for {age_text(round(observation.received_ns - last_ns, -9))}", last_ns)
    status = observer.report.status
    return inferred("status_timeout", observer.node, body, observation, None if status is None else status.observation)


# --- from the report of one node --------------------------------------------------------------------------------------


def from_report(
    state: ClusterState, before: ObserverState, after: ObserverState, observation: Observation, body: Fact
) -> list[Event]:
    """Infer events from a change of one node's report, caused by a message or REST response with `body`.

    state: before the message
    """
    for other in state.observers.values():
        if other is not before and other.node == after.node is not None:
            before = _report_of_all_observers(state, before, after.node)
            break
    events: list[Event] = []
    node, old, new = after.node, before.report, after.report
    if node is not None and before.node == node:
        if type(body) is Status or observation.kind is Kind.REST:
            if old.role is not new.role:
                events += _state_change(node, before, after, observation)
            if old.snapshot is not new.snapshot:
                events += _new_snapshot(node, before, after, observation)
            if old.metrics is not None and new.metrics is not None and old.metrics.value != new.metrics.value:
                events += _changed_metrics(node, before, after, observation)
        if old.uptime is not new.uptime or old.status is not new.status:
            events += _restart(node, before, after, observation)
        if old.uptime is not new.uptime:
            events += _crash(node, before, after, observation)
    if node is not None and before.is_silent and not after.is_silent:
        last = None if old.status is None else old.status.observation
        body = NodeReach(node, "a status arrived", before.last_status_ns)
        events.append(inferred("status_resumed", node, body, observation, last))
    return events


def _report_of_all_observers(state: ClusterState, before: ObserverState, node: str | None) -> ObserverState:
    """Return the latest values from all observers of a node, so that two of them do not report one change twice."""
    each = [other for other in state.observers.values() if other is not before and other.node == node]
    if before.node == node:
        each.append(before)
    last = max(each, key=lambda other: other.last_report_ns)
    report = replace(
        last.report,
        metrics=_newest(other.report.metrics for other in each),
        uptime=_newest(other.report.uptime for other in each),
        snapshot=_newest(other.report.snapshot for other in each),
    )
    is_silent = any(other.is_silent for other in each) and all(other.is_stale for other in each)
    return replace(last, report=report, is_silent=is_silent)


def _newest(values: Iterable[Sourced[T] | None]) -> Sourced[T] | None:
    return max((value for value in values if value is not None), key=lambda value: value.at_ns, default=None)


def _state_change(node: str, before: ObserverState, after: ObserverState, observation: Observation) -> Iterator[Event]:
    if before.report.role is None or after.report.role is None:
        return
    old, new = before.report.role.value, after.report.role.value
    if old is not new and old in _RAFT_ROLES and new in _RAFT_ROLES:
        body = StateChange(old.value.capitalize(), new.value.capitalize(), after.report.term or 0)
        yield inferred("state_change", node, body, observation, _last_role_report(before))


def _new_snapshot(node: str, before: ObserverState, after: ObserverState, observation: Observation) -> Iterator[Event]:
    old, new, status = before.report.snapshot, after.report.snapshot, before.report.status
    if new is None or not new.value.index or status is None:
        return
    if old is None:
        # The node may have taken this snapshot long ago, unless its last status said that there was none.
        if status.value.snapshot is None or status.value.snapshot.has_snapshot:
            return
        last = status.observation
    else:
        if old.value.index is not None and new.value.index <= old.value.index:
            return
        # The Go gateway repeats the snapshot in every status, so the last status can be the newer evidence.
        last = max(old.observation, status.observation, key=_received_ns)
    yield inferred("snapshot", node, new.value, observation, last)


def _changed_metrics(
    node: str, before: ObserverState, after: ObserverState, observation: Observation
) -> Iterator[Event]:
    old, new = before.report.metrics, after.report.metrics
    if old is None or new is None or not (old.value.is_complete and new.value.is_complete):
        return
    known = {name: _content(metric) for name, metric in old.value.metrics.items()}
    changed = {name: metric for name, metric in new.value.metrics.items() if known.get(name) != _content(metric)}
    removed = tuple(sorted(old.value.metrics.keys() - new.value.metrics.keys()))
    if changed or removed:
        body = CustomMetrics(changed, removed=removed)
        yield inferred("custom_metrics", node, body, observation, old.observation)


def _content(metric: Metric) -> tuple[object, ...]:
    # Not `created_at` and `updated_at`, which change without a change of the metric.
    return metric.type, metric.value, metric.help, metric.labels


def _restart(node: str, before: ObserverState, after: ObserverState, observation: Observation) -> Iterator[Event]:
    """Yield `node_restarted` if the uptime fell, or the number of sessions rose."""
    old_ns, new_ns, last = _comparable_uptimes(before, after) or (None, None, None)
    is_measured = old_ns is not None and new_ns is not None
    if old_ns is None or new_ns is None or new_ns >= old_ns - RESTART_TOLERANCE_NS:
        old, new = before.report.uptime, after.report.uptime
        if old is None or new is None:
            return
        old_sessions, new_sessions = old.value.total_sessions, new.value.total_sessions
        if old_sessions is None or new_sessions is None or new_sessions <= old_sessions:
            return
        old_ns, new_ns, last = old.value.current_ns, new.value.current_ns, old.observation
    if old_ns is not None and new_ns is not None and not (is_measured and _is_session_known(before)):
        yield inferred("node_restarted", node, NodeRestarted(node, old_ns, new_ns), observation, last)


def _comparable_uptimes(
    before: ObserverState, after: ObserverState
) -> tuple[int | None, int | None, Observation] | None:
    """Return the old and the new uptime in nanoseconds, and the observation of the old one; None if they are unknown.

    The process and the gateway's uptime tracker have different clocks, so both values must come from the same one.
    """
    if after.is_go_gateway:
        # REST responses come from another clock, and may arrive late.
        last, status = before.report.status, after.report.status
        if last is None or status is None or last is status:
            return None
        is_same_clock = (last.value.uptime_stats is None) is (status.value.uptime_stats is None)
        return (uptime_ns(last.value), uptime_ns(status.value), last.observation) if is_same_clock else None
    old, new = before.report.uptime, after.report.uptime
    if old is None or new is None or old.value.current_uptime == new.value.current_uptime:
        return None
    is_same_clock = (old.value.statistics is None) is (new.value.statistics is None)
    return (old.value.current_ns, new.value.current_ns, old.observation) if is_same_clock else None


def _is_session_known(observer: ObserverState) -> bool:
    """Return whether a REST response reported the new session before the status that shows it."""
    status, uptime = observer.report.status, observer.report.uptime
    if status is None or uptime is None or uptime.at_ns <= status.at_ns or status.value.uptime_stats is None:
        return False
    old_sessions, new_sessions = status.value.uptime_stats.total_sessions, uptime.value.total_sessions
    return old_sessions is not None and new_sessions is not None and new_sessions > old_sessions


def _crash(node: str, before: ObserverState, after: ObserverState, observation: Observation) -> Iterator[Event]:
    old, new = before.report.uptime, after.report.uptime
    if old is None or new is None or old.value.statistics is None or new.value.statistics is None:
        return
    old_crashes, new_crashes = old.value.statistics.total_crashes, new.value.statistics.total_crashes
    if old_crashes is not None and new_crashes is not None and new_crashes > old_crashes:
        yield inferred("node_crashed", node, NodeCrashed(node, old_crashes, new_crashes), observation, old.observation)


# --- from the view of the cluster -------------------------------------------------------------------------------------


def from_cluster(before: ClusterState, after: ClusterState, observation: Observation) -> list[Event]:
    """Infer events from a change of the merged view, each once, however many nodes report it."""
    events: list[Event] = []
    if before.term is not None and after.term is not None and after.term > before.term:
        # Only this node's last report bounds the time, because an isolated node can stay in the old term.
        observer = before.observers.get(observation.observer)
        last = None if observer is None or observer.report.term is None else _last_role_report(observer)
        events.append(inferred("term_change", "", TermChange(before.term, after.term), observation, last))
    if before.leaderships is not after.leaderships and after.leaderships[-1].until_ns is None:
        events.append(_leadership(before, after, observation))
    if before.unreachable is not after.unreachable:
        events += _reachability(before, after, observation)
    if before.is_commit_stalled is not after.is_commit_stalled and after.commit_index is not None:
        events.append(_commit_progress(before, after, after.commit_index, observation))
    return events


def _leadership(before: ClusterState, after: ClusterState, observation: Observation) -> Event:
    span = after.leaderships[-1]
    led = next((led for led in reversed(before.leaderships) if led.leader is not None), None)
    old = None if led is None else led.leader
    if span.leader is not None:
        last = _last_report_before_leading(before, span) or _last_report_of_leading(before, old)
        return inferred("leader_change", span.leader, LeaderChange(old, span.leader, span.term), observation, last)
    leader, term = old or "", None if led is None else led.term
    reason = why_lost(after, leader, observers_by_node(after.observers.values())) or "no node claims leadership"
    last = _last_report_of_leading(before, old)
    return inferred("leader_lost", leader, LeaderLost(leader, term, reason), observation, last)


def _last_role_report(observer: ObserverState) -> Observation | None:
    """Return the last observation that reported the role of the node."""
    return _latest(known.observation for known in (observer.report.status, observer.report.role) if known is not None)


def _last_report_before_leading(state: ClusterState, led: LeadershipSpan) -> Observation | None:
    """Return the last report of the new leader from before it was elected.

    Other reports do not count, because an isolated old leader may claim leadership for a long time.
    """
    reports = [
        _last_role_report(observer)
        for observer in state.observers.values()
        if observer.node == led.leader
        and observer.report.role is not None
        and (observer.report.role.value is not Role.LEADER or (observer.report.term or 0) < (led.term or 0))
    ]
    return _latest(report for report in reports if report is not None)


def _last_report_of_leading(state: ClusterState, leader: str | None) -> Observation | None:
    """Return the last observation that showed `leader` as the leader, preferably its own report."""
    if leader is None:
        return None
    observers = [o for o in state.observers.values() if o.node == leader and o.report.role is not None]
    for observer in observers:
        if observer.report.has_role(Role.LEADER):
            return _last_role_report(observer)
    statuses = [observer.report.status for observer in state.observers.values()]
    named = _latest(s.observation for s in statuses if s is not None and s.value.leader_id == leader)
    return named if named is not None or not observers else _last_role_report(observers[0])


def _reachability(before: ClusterState, after: ClusterState, observation: Observation) -> Iterator[Event]:
    for node, reason in after.unreachable.items():
        if node not in before.unreachable:
            body = NodeReach(node, reason.value, reason.at_ns)
            last = _last_report_about(before, observation, node)
            yield inferred("node_unreachable", node, body, observation, last)
    for node, reason in before.unreachable.items():
        # A node is only reachable again if a report says so. Otherwise it is unknown.
        if node not in after.unreachable and node in after.nodes and after.nodes[node].is_reachable is True:
            last = _last_report_about(before, observation, "") or reason.observation
            yield inferred("node_reachable", node, NodeReach(node, "", reason.at_ns), observation, last)


def _last_report_about(state: ClusterState, observation: Observation, node: str) -> Observation | None:
    """Return the last result of the RPCs of the node that reports now; otherwise the last status of `node` itself."""
    source = state.observers.get(observation.observer)
    if source is not None and source.report.peer_latency is not None and source.node != node:
        return source.report.peer_latency.observation
    for observer in state.observers.values():
        if observer.node == node and observer.report.status is not None:
            return observer.report.status.observation
    return None


def _commit_progress(before: ClusterState, after: ClusterState, commit_index: int, observation: Observation) -> Event:
    since_ns = observation.received_ns if before.commit_moved_ns is None else before.commit_moved_ns
    body = CommitProgress(commit_index, max(0, observation.received_ns - since_ns))
    statuses = [observer.report.status for observer in before.observers.values()]
    last = _latest(s.observation for s in statuses if s is not None and s.value.commit_index == before.commit_index)
    return inferred("commit_stalled" if after.is_commit_stalled else "commit_resumed", "", body, observation, last)
