"""The replication links between nodes, as each leader reports them."""

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.health import HIGH_LAG
from helios_desktop.core.cluster.merge import find_sources, merge_node, rpc_results
from helios_desktop.core.cluster.state import (
    ClusterState,
    NodeState,
    ObserverState,
    Role,
    observers_by_node,
)
from helios_desktop.core.model.messages import PeerLatency, Stats
from helios_desktop.core.model.sentences import plural

SLOW_MS: Final = 100.0
"""The heartbeat period of a Helios cluster. A round trip that takes longer delays the next one."""


class LinkHealth(StrEnum):
    """How well entries are replicated over a link."""

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    BROKEN = "broken"
    UNKNOWN = "unknown"


class Link(Struct, frozen=True, gc=False):
    """The RPCs from `source` to `target`, as `source` reports them. The source is a leader or a candidate.

    reason:   why the link is not healthy, as a phrase; "" if it is
    lag:      committed entries that the target is missing; lag_ns: when that was reported
    latency:  round trips from the source; latency_ns: when they were reported
    index:    how far the target's log is known to match; index_ns: when that was reported
    reachability_ns: when it was reported whether the target responds
    """

    source: str
    target: str
    health: LinkHealth
    reason: str = ""
    lag: int | None = None
    lag_ns: int | None = None
    latency: Stats | None = None
    latency_ns: int | None = None
    index: int | None = None
    index_ns: int | None = None
    reachability_ns: int | None = None

    @property
    def latency_ms(self) -> float | None:
        """The median round trip; the mean if the median is unknown."""
        if self.latency is None:
            return None
        median = self.latency.p50_value_ms
        return self.latency.avg_value_ms if median is None else median

    @property
    def reported_ns(self) -> int | None:
        """The time of the latest report."""
        times_ns = (self.lag_ns, self.latency_ns, self.index_ns, self.reachability_ns)
        return max((at_ns for at_ns in times_ns if at_ns is not None), default=None)


def find_links(state: ClusterState) -> tuple[Link, ...]:
    """Return the links from each leader to all other members, sorted by source and target.

    Without a leader, return those of the candidates that report their RPCs. There are two leaders in a split brain, and
    while a deposed leader is cut off from the others.
    """
    observers = observers_by_node(state.observers.values(), connected_only=True)
    current = {node: one.report for node, one in observers.items() if node in state.members and not one.is_stale}
    leaders = {node for node, report in current.items() if report.has_role(Role.LEADER)}
    if state.leader is not None and state.leader in state.members:
        leaders.add(state.leader)
    if leaders:
        return tuple(link for leader in sorted(leaders) for link in _replication_links(leader, state, observers))
    candidates = sorted(node for node, report in current.items() if report.has_role(Role.CANDIDATE))
    return tuple(link for node in candidates for link in _vote_links(node, state, observers[node]))


def commit_latency_ms(state: ClusterState) -> float | None:
    """Return the median round trip that a write waits for: that to the slowest follower of the fastest majority.

    None if too few followers have one.
    """
    voters = state.voters - {state.leader}
    links = (link for link in find_links(state) if link.source == state.leader and link.target in voters)
    working = (LinkHealth.HEALTHY, LinkHealth.DEGRADED)
    latencies = sorted(link.latency_ms for link in links if link.health in working and link.latency_ms is not None)
    needed = len(state.voters) // 2
    return latencies[needed - 1] if 0 < needed <= len(latencies) else None


def _replication_links(leader: str, state: ClusterState, observers: Mapping[str, ObserverState]) -> Iterator[Link]:
    """Yield the links of one leader."""
    # Another node that claims leadership is merged as if it were the leader.
    is_accepted = leader == state.leader
    view = state if is_accepted else replace(state, leader=leader)
    sources = find_sources(view, observers)
    observer = observers.get(leader)
    for target in sorted(state.members - {leader}):
        node = state.nodes[target] if is_accepted else merge_node(target, None, view, sources)
        detail = sources.details.get(target)
        index, index_ns = node.commit_index, node.own_report_ns
        status = None if observer is None else observer.report.status
        if detail is not None and detail.match_index is not None and status is not None:
            index, index_ns = detail.match_index, status.at_ns
        peer_latency = None if observer is None else observer.report.peer_latency
        link = Link(
            leader,
            target,
            LinkHealth.HEALTHY,
            lag=node.lag,
            lag_ns=node.lag_ns,
            latency=node.latency,
            latency_ns=node.latency_ns,
            index=index,
            index_ns=index_ns,
            reachability_ns=None if peer_latency is None else peer_latency.at_ns,
        )
        yield _with_health(link, node, state, observer, sources.reports.get(target))


def _with_health(
    link: Link, node: NodeState, state: ClusterState, observer: ObserverState | None, report: PeerLatency | None
) -> Link:
    """Return the link with its health. `observer` observes the source, and `report` says how its RPCs went."""
    lost = state.unreachable.get(link.target)
    if report is not None and report.reachable is False:
        return replace(link, health=LinkHealth.BROKEN, reason=_errors_text(report))
    if lost is not None and link.source == state.leader:
        return replace(link, health=LinkHealth.BROKEN, reason=lost.value)
    reason = ""
    if observer is None:
        reason = f"no gateway connected for {link.source}"
    elif observer.is_stale:
        reason = f"no status from the gateway of {link.source}"
    elif report is None and node.lag is None:
        reason = f"not reported by {link.source}"
    if reason:
        return replace(link, health=LinkHealth.UNKNOWN, reason=reason)
    if report is not None and report.consecutive_errors:
        reason = _errors_text(report)
    elif link.lag is not None and link.lag >= HIGH_LAG:
        reason = "lagging"
    elif link.latency_ms is not None and link.latency_ms >= SLOW_MS:
        reason = "slow"
    return replace(link, health=LinkHealth.DEGRADED, reason=reason) if reason else link


def _vote_links(candidate: str, state: ClusterState, observer: ObserverState) -> Iterator[Link]:
    results = rpc_results(observer, Role.CANDIDATE)
    for target in sorted(state.members - {candidate}):
        report = results.get(target)
        if report is None or report.reachable is None or observer.report.peer_latency is None:
            continue  # it is unknown whether the candidate sends RPCs to this node
        link = Link(candidate, target, LinkHealth.HEALTHY, reachability_ns=observer.report.peer_latency.at_ns)
        if not report.reachable:
            link = replace(link, health=LinkHealth.BROKEN, reason=_errors_text(report))
        yield link


def _errors_text(report: PeerLatency) -> str:
    return f"{plural(report.consecutive_errors, 'RPC')} failed" if report.consecutive_errors else "no response"
