"""How the leader's entries are replicated to a member, in words."""

from typing import Final

from msgspec import Struct

from helios_desktop.core.cluster.state import ClusterState, NodeState, observers_by_node
from helios_desktop.core.model.formatting import amount_text, latency_text
from helios_desktop.core.model.health import MemberHealth, Reachability
from helios_protocol.timestamps import EpochNs

HIGH_LAG: Final = 1_000
"""A lag of fewer entries is not worth mentioning. We chose a round number."""
IN_FLIGHT_LAG: Final = 10
"""A member that is only this many entries behind has caught up.

We chose it because a few entries are always in flight.
"""
SLOW_MS: Final = 100.0
"""A Helios leader sends a heartbeat this often. A round trip that takes longer delays the next heartbeat."""


class Link(Struct, frozen=True, gc=False):
    """The replication from the leader to one member.

    Attributes:
        verdict: A sentence that says whether the member responds.
        details: Sentences with its round trip or its trouble, and with its index; "" if none of these is known.
        reported_ns: The time of the latest report about the link; None if there is none.
    """

    verdict: str
    details: str
    reported_ns: EpochNs | None


def find_link(state: ClusterState, target: str) -> Link | None:
    """Return the link from the leader to the member `target`; None unless another member is known to lead."""
    leader = state.health.leader
    member = state.health.members.get(target)
    if leader is None or member is None or target == leader:
        return None

    observer = observers_by_node(state.observers.values(), connected_only=True).get(leader)
    status = None if observer is None or observer.freshness.is_stale else observer.report.status
    node = state.nodes[target]
    index = node.commit_index
    index_ns = node.reported_ns
    if status is not None and target in status.value.match_indices:
        index = status.value.match_indices[target]
        index_ns = status.at_ns

    verdict, details = _describe(member, node)
    if index is not None:
        details = f"{details} Its log matches up to {amount_text(index)}.".lstrip()

    reason_ns = None if member.reason is None else member.reason.at_ns
    times_ns = node.lag_ns, node.latency_ns, index_ns, reason_ns
    return Link(verdict, details, max((at_ns for at_ns in times_ns if at_ns is not None), default=None))


def _describe(member: MemberHealth, node: NodeState) -> tuple[str, str]:
    if member.is_lost:
        return "No response.", f"{member.reachability.value.capitalize()}."

    round_trip = ""
    if (latency := node.latency) is not None:
        typical_ms = latency.avg_value_ms if latency.p50_value_ms is None else latency.p50_value_ms
        round_trip = f"Median round trip {latency_text(typical_ms)}."

    if member.reachability is Reachability.UNKNOWN:
        return "Unknown.", round_trip or "Not reported."
    if not round_trip and (node.lag or 0) >= HIGH_LAG:
        return "It responds.", "Lagging."
    return "It responds.", round_trip
