"""Finds the leader in the reports of all observers."""

from collections.abc import Mapping

from msgspec import Struct

from helios_desktop.core.cluster.state import ClusterState, ObserverState, Role


class LeadershipClaim(Struct, frozen=True, gc=False):
    """A report that `leader` is leader in `term`, from the node itself (`is_direct`) or from another one."""

    term: int
    is_direct: bool
    at_ns: int
    leader: str


def find_leader(state: ClusterState, observers: Mapping[str, ObserverState]) -> LeadershipClaim | None:
    """Return the claim with the highest term, preferably a node's own claim; None if no leader is known.

    If two nodes claim the same term, the present leader stays; the conflict is reported separately. A claim about
    another node does not count if that node has denied it since. Without new reports the last known leader stays, until
    its own report, a majority or a later term shows otherwise.
    """
    claims = [claim for observer in observers.values() if (claim := _claim(observer, observers)) is not None]
    best = max(
        claims,
        key=lambda claim: (claim.term, claim.is_direct, claim.leader == state.leader, claim.at_ns, claim.leader),
        default=None,
    )
    # A claim for an earlier term comes from a deposed leader that does not know about its successor yet.
    if best is not None and best.term >= state.last_led_term:
        return best
    if state.leader is None or why_lost(state, state.leader, observers):
        return None
    return LeadershipClaim(state.last_led_term, False, state.leader_since_ns or 0, state.leader)


def is_leader_unknown(state: ClusterState, observers: Mapping[str, ObserverState], now_ns: int) -> bool:
    """Return whether there probably is a leader that no gateway names: a member without a status.

    A follower receives heartbeats from a leader, or it would become a candidate (Raft paper §5.2). Behind a Go gateway
    it does not know which node that is (wire.md §4, row 10).
    """
    if not state.leaderships:
        return False
    last, fresh = state.leaderships[-1], [observer for observer in observers.values() if not observer.is_stale]
    if last.until_ns is not None and not fresh:
        return True  # it was unknown before
    lost_ns = last.since_ns if last.leader is None else last.until_ns or now_ns
    return any(_follows_unnamed(observer, lost_ns) for observer in fresh) and any(
        node not in state.unreachable
        and (node not in observers or (observers[node].is_stale and not observers[node].is_down))
        for node in state.voters
    )


def _follows_unnamed(observer: ObserverState, since_ns: int) -> bool:
    status = observer.report.status
    if status is None or status.at_ns < since_ns or not observer.report.has_role(Role.FOLLOWER):
        return False
    return status.value.leader_id is None and not _knows_no_leader(observer)


def _claim(observer: ObserverState, observers: Mapping[str, ObserverState]) -> LeadershipClaim | None:
    if observer.is_stale or observer.report.role is None or observer.report.status is None or observer.node is None:
        return None
    if observer.report.role.value is Role.LEADER:
        return LeadershipClaim(observer.report.term or 0, True, observer.last_report_ns, observer.node)
    status = observer.report.status.value
    named = status.leader_id
    if named is None or named == observer.node or observer.report.role.value is not Role.FOLLOWER:
        return None
    if observer.report.term is not None and status.term is not None and observer.report.term > status.term:
        return None  # it named the leader of an earlier term
    other = observers.get(named)
    if other is not None and (
        other.is_down or other.report.cannot_lead(status.term) or _denies(other, observer.report.status.at_ns)
    ):
        return None
    return LeadershipClaim(status.term or 0, False, observer.report.status.at_ns, named)


def _denies(observer: ObserverState, since_ns: int) -> bool:
    """Return whether the node itself reported, at `since_ns` or later, that it is not the leader."""
    return (
        observer.report.role is not None
        and observer.report.role.value not in (Role.LEADER, Role.UNKNOWN)
        and observer.last_report_ns >= since_ns
    )


def why_lost(state: ClusterState, leader: str, observers: Mapping[str, ObserverState]) -> str:
    """Return why `leader`, the last known one, lost leadership, as a phrase; "" if it may still be leader."""
    old = observers.get(leader)
    if old is not None and old.is_down:
        if old.report.has_role(Role.UNREACHABLE):
            return "its gateway reports that the node is stopped"
        # Without a status from another node, the leader is unknown, which does not mean that there is none.
        if any(not observer.is_stale for observer in observers.values()):
            return "it refuses connections" if old.is_member else "its gateway refuses connections"
    if (
        old is not None
        and not old.is_stale
        and old.report.role is not None
        and old.report.role.value is not Role.LEADER
    ):
        return f"its new role is {old.report.role.value.value}"
    if not state.last_led_term and not state.leader:
        return "the cluster was reset"
    fresh = [
        observer for observer in observers.values() if not observer.is_stale and observer.report.status is not None
    ]
    if not fresh:
        return ""
    term = next((led.term for led in reversed(state.leaderships) if led.leader == leader), None)
    if term is not None and any(observer.report.term is not None and observer.report.term > term for observer in fresh):
        return "a later term has begun"
    if leader in state.unreachable:
        return "it is unreachable"
    if leader not in state.members:
        return "it was removed from the cluster"
    # A node that is stuck in an earlier term does not know the leader of this one.
    up_to_date = [
        observer for observer in fresh if term is None or observer.report.term is None or observer.report.term >= term
    ]
    return "no node knows a leader" if up_to_date and all(map(_knows_no_leader, up_to_date)) else ""


def _knows_no_leader(observer: ObserverState) -> bool:
    """Return whether the node reports that it knows no leader, as opposed to not naming one (wire.md §4, row 10)."""
    if observer.report.has_role(Role.CANDIDATE):
        return True
    return observer.report.status is not None and observer.report.status.value.leader == ""
