"""Collect each node's latest indices, lag, latency and uptime."""

from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState, observers_by_node
from helios_desktop.core.cluster.state import ClusterState, NodeState, RoleSpan
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.replication import IN_FLIGHT_LAG, IN_FLIGHT_NS, missing_entries, status_at
from helios_desktop.core.model.health import LOST, MemberHealth
from helios_desktop.core.model.member_report import MemberReport, MemberStatus
from helios_protocol.messages import Stats

SAME_PERIOD_NS: Final = 500_000_000
"""Maximum interval between statuses that are treated as simultaneous: half a polling period."""
_UPTIME_DUE_NS: Final = 20_000_000_000
"""Age at which an uptime report is overdue.

A gateway sends the uptime every 10 s, but a reconnect restarts its timer, so two periods are allowed.
"""


def collect_nodes(
    evidence: Evidence, leader: str | None, members: Mapping[str, MemberHealth]
) -> Mapping[str, NodeState]:
    """Return each member's statistics by ID, reusing unchanged objects.

    Args:
        evidence: The cluster state and the members' current reports.
        leader: The current leader. If None, lags and latencies are unknown.
        members: The health of each member, by ID. Used to discard the last known lag of lost members.
    """
    state = evidence.state
    observers = observers_by_node(state.observers.values())
    leader_report = evidence.valid_observers[leader].report if leader in evidence.valid_observers else MemberReport()

    nodes = {}
    for node, member in state.members.items():
        old = state.nodes.get(node)
        new = NodeState(node, member.address, member.member_id)
        if node in observers:
            new = _with_own_stats(new, observers[node], state.role_spans.get(node, ()))

        if node != leader and leader_report.status is not None:
            lag, lag_ns = _lag(node, evidence, leader_report)
            if lag is None and old is not None and not members[node].is_lost:
                lag = old.lag
                lag_ns = old.lag_ns
            latency = _round_trips(node, leader_report)
            latency_ns = None
            if latency is not None and old is not None and old.latency is not None:
                latency_ns = old.latency_ns if latency == old.latency else state.now_ns
            new = replace(new, lag=lag, lag_ns=lag_ns, latency=latency, latency_ns=latency_ns)
        nodes[node] = old if old is not None and old == new else new

    return state.nodes if nodes == state.nodes else nodes


def _with_own_stats(node: NodeState, observer: ObserverState, roles: Sequence[RoleSpan]) -> NodeState:
    """Return `node` with the values that the member reports about itself, such as its term, indices and uptime.

    Args:
        node: The statistics to fill in.
        observer: The member's own server.
        roles: The member's role and reachability history. Used to omit an uptime that could predate a restart.
    """
    report = observer.report
    status = None if report.status is None else report.status.value
    uptime = None if _may_have_restarted(report, roles) else report.uptime
    return replace(
        node,
        term=report.latest_term,
        commit_index=None if status is None else status.commit_index,
        last_applied=None if status is None else status.applied_index,
        reported_ns=None if status is None else status.at_ns,
        is_stale=observer.freshness.is_stale or report.stopped is not None,
        uptime_ns=None if uptime is None else uptime.value.current_ns,
        history=None if report.uptime_history is None else report.uptime_history.value,
        snapshot=report.snapshot,
    )


def with_latest_stats(state: ClusterState) -> ClusterState:
    """Return the state with its node statistics refreshed now, rather than at the next timer tick."""
    nodes = collect_nodes(Evidence(state), state.health.leader, state.health.members)
    return state if nodes is state.nodes else replace(state, nodes=nodes)


def _may_have_restarted(report: MemberReport, roles: Sequence[RoleSpan]) -> bool:
    """Return whether the member may have restarted since its last uptime report.

    True if the member was lost (unreachable or partitioned) at some point after that report. Also true if the monitor
    has since reconnected and the next uptime report is overdue.
    """
    uptime = report.uptime
    status = report.status
    if uptime is None or status is None:
        return False

    later_spans = takewhile(lambda span: span.since_ns >= uptime.at_ns, reversed(roles))
    if any(span.reachability in LOST and span.since_ns < status.at_ns for span in later_spans):
        return True
    return uptime.observation.epoch < status.observation.epoch and status.at_ns - uptime.at_ns > _UPTIME_DUE_NS


def _lag(node: str, evidence: Evidence, leader_report: MemberReport) -> tuple[int | None, int | None]:
    """Return how many committed entries a member is behind the leader.

    The lag normally comes from the leader's match index for the member. The member's own status is used instead in
    these cases:

    - It shows no lag, and is either about as recent as the leader's status or from the same term.
    - There is no match index, and it is about as recent as the leader's status.
    - It lacks more overdue entries than the match index implies, as after the member's disk was wiped.

    Returns:
        The lag and the time of the newest status used, or `(None, None)` if the lag is unknown.
    """
    leader_status = evidence.status(leader_report.node or "")
    own_status = evidence.status(node)
    if leader_status is None or leader_status.commit_index is None:
        return None, None

    match_index = None if leader_status.has_log_restarted else leader_status.match_indices.get(node)
    match_lag = None if match_index is None else max(0, leader_status.commit_index - match_index)
    if own_status is not None:
        own_lag = missing_entries(own_status, leader_status)
        is_recent = leader_status.at_ns - own_status.at_ns <= SAME_PERIOD_NS
        # Trust a member that reports having caught up, because match indices are reset with each new leader.
        has_caught_up = own_lag == 0 and (is_recent or own_status.term == leader_status.term)
        is_only_evidence = own_lag is not None and is_recent and match_index is None
        if has_caught_up or is_only_evidence:
            return own_lag, max(own_status.at_ns, leader_status.at_ns)

        overdue_lag = min(own_lag or 0, _overdue_lag(own_status, leader_report))
        if overdue_lag > (match_lag or 0):
            return overdue_lag, max(own_status.at_ns, leader_status.at_ns)

    return (None, None) if match_lag is None else (match_lag, leader_status.at_ns)


def _overdue_lag(own: MemberStatus, leader: MemberReport) -> int:
    """Return a member's lag at the time of its own status, or 0 if the missing entries may just be in flight."""
    target = status_at(leader, own.at_ns + SAME_PERIOD_NS)
    if target is None or target.at_ns > own.at_ns + SAME_PERIOD_NS:
        return 0
    overdue_count = missing_entries(own, status_at(leader, own.after_ns - IN_FLIGHT_NS)) or 0
    if overdue_count <= IN_FLIGHT_LAG:
        return 0
    return missing_entries(own, target) or 0


def _round_trips(node: str, leader_report: MemberReport) -> Stats | None:
    latency = leader_report.latency
    role = leader_report.role
    if latency is None or role is None or latency.at_ns < role.at_ns:
        return None  # the report predates this leadership

    peer_latency = (latency.value.peers or {}).get(node)
    if peer_latency is None:
        return None
    for stats in (peer_latency.append_entries, peer_latency.aggregated):
        if stats is not None and stats.count:
            return stats
    return None
