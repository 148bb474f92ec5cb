"""The replication links from the leader to the other members, as the view shows them."""

from enum import StrEnum
from typing import Final

from msgspec import Struct

from helios_desktop.core.cluster.state import ClusterState, NodeState, observers_by_node
from helios_desktop.core.model.health import MemberHealth, Reachability
from helios_desktop.core.model.messages import Stats
from helios_desktop.core.model.timestamps import EpochNs

HIGH_LAG: Final = 1_000
"""A lag of fewer entries is not worth mentioning. Our choice of a round number."""
IN_FLIGHT_LAG: Final = 10
"""A member that is only this many entries behind has caught up. Our choice: a few entries are always in flight."""
SLOW_MS: Final = 100.0
"""The heartbeat period of a Helios cluster. A round trip that takes longer delays the next heartbeat."""


class LinkHealth(StrEnum):
    """How well entries are replicated from the leader to one follower.

    Attributes:
        HEALTHY: None of the other values applies.
        DEGRADED: The follower lags by at least `HIGH_LAG` entries, or its latency is at least `SLOW_MS`.
        BROKEN: The follower is lost (`MemberHealth.is_lost`).
        UNKNOWN: The follower's reachability is unknown.
    """

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    BROKEN = "broken"
    UNKNOWN = "unknown"


class Link(Struct, frozen=True, gc=False):
    """The replication from the leader to one member. None means unknown.

    Attributes:
        source: The leader's id.
        target: The member's id.
        health: How well entries are replicated.
        reason: Why the link is not healthy, as a phrase; "" if it is.
        latency_ms: The median round trip from the leader to the target; the mean if the median is unknown.
        index: The leader's match index for the target, or else the target's own commit index.
        reported_ns: The time of the latest report about the link.
    """

    source: str
    target: str
    health: LinkHealth
    reason: str
    latency_ms: float | None
    index: int | None
    reported_ns: EpochNs | None


def find_links(state: ClusterState) -> tuple[Link, ...]:
    """Return the links from the leader to all other members, sorted by target; none if no leader is known."""
    leader = state.health.leader
    if leader is None:
        return ()
    observer = observers_by_node(state.observers.values(), connected_only=True).get(leader)
    status = None if observer is None or observer.freshness.is_stale else observer.report.status
    links = []
    for target, member in state.health.members.items():
        if target == leader:
            continue
        node = state.nodes[target]
        index, index_ns = node.commit_index, node.reported_ns
        if status is not None and target in status.value.match_indices:
            index, index_ns = status.value.match_indices[target], status.at_ns
        health, reason = _link_health(member, node)
        times_ns = node.lag_ns, node.latency_ns, index_ns, None if member.reason is None else member.reason.at_ns
        reported_ns = max((at_ns for at_ns in times_ns if at_ns is not None), default=None)
        links.append(Link(leader, target, health, reason, _typical_ms(node.latency), index, reported_ns))
    return tuple(links)


def _link_health(member: MemberHealth, node: NodeState) -> tuple[LinkHealth, str]:
    if member.is_lost:
        return LinkHealth.BROKEN, member.reachability.value
    if member.reachability is Reachability.UNKNOWN:
        return LinkHealth.UNKNOWN, "not reported"
    if (node.lag or 0) >= HIGH_LAG:
        return LinkHealth.DEGRADED, "lagging"
    if (_typical_ms(node.latency) or 0) >= SLOW_MS:
        return LinkHealth.DEGRADED, "slow"
    return LinkHealth.HEALTHY, ""


def _typical_ms(latency: Stats | None) -> float | None:
    if latency is None:
        return None
    return latency.avg_value_ms if latency.p50_value_ms is None else latency.p50_value_ms
