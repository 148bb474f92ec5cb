"""Which role each node had at what time, and which node was leader.

The state has a `RoleSpan` for the start of each change. The functions here return periods with a start and an end. A
period without a status from any gateway is unknown: it counts neither as time with a leader nor without one.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import takewhile, zip_longest
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, NodeState, Role, RoleSpan

MAX_ROLE_SPANS: Final = 500
"""The maximum number of spans that are kept per node."""
MAX_REMOVED: Final = 32
"""The maximum number of removed nodes whose role history is kept. The one removed first is dropped first."""

Spans = tuple[RoleSpan, ...]


class RoleInterval(Struct, frozen=True, gc=False):
    """A node had `role` in `term` from `since_ns` until `until_ns`."""

    role: Role
    term: int | None
    since_ns: int
    until_ns: int


class LeadershipInterval(Struct, frozen=True, gc=False):
    """`leader` was leader in `term`. If `leader` is None, there was none, or it is unknown (`is_known` False)."""

    leader: str | None
    term: int | None
    since_ns: int
    until_ns: int
    is_known: bool = True

    @property
    def duration_ns(self) -> int:
        """How long it lasted."""
        return self.until_ns - self.since_ns


def update_role_spans(
    spans: Mapping[str, Spans], changed: Iterable[NodeState], removed: Iterable[str], now_ns: int
) -> Mapping[str, Spans]:
    """Begin a new span for each node whose role, term or staleness changed, and end those of removed nodes."""
    updated = dict(spans)
    for node in changed:
        updated[node.id] = _begin_span(spans.get(node.id, ()), present_role(node), present_term(node), now_ns)
    for name in removed:
        updated[name] = _begin_span(spans.get(name, ()), None, None, now_ns)
    gone = [name for name, node_spans in updated.items() if node_spans[-1].role is None]
    gone.sort(key=lambda name: updated[name][-1].since_ns)
    for name in gone[:-MAX_REMOVED]:
        del updated[name]
    return updated


def _begin_span(spans: Spans, role: Role | None, term: int | None, now_ns: int) -> Spans:
    # A later change at the same time replaces the earlier one, so that no span is empty.
    if spans and spans[-1].since_ns >= now_ns:
        now_ns, spans = spans[-1].since_ns, spans[:-1]
    if spans and spans[-1].role is role and spans[-1].term == term:
        return spans
    return (*spans, RoleSpan(role, term, now_ns))[-MAX_ROLE_SPANS:]


def present_role(node: NodeState) -> Role:
    """Return the present role. An old one is unknown, but a node stays unreachable until it is reported reachable."""
    return Role.UNKNOWN if node.is_stale and node.role is not Role.UNREACHABLE else node.role


def present_term(node: NodeState) -> int | None:
    """Return the present term; None if the last one is old."""
    return None if node.is_stale or node.role is Role.UNREACHABLE else node.term


def role_intervals(spans: Spans, now_ns: int) -> tuple[RoleInterval, ...]:
    """Return the roles of one node until `now_ns`, oldest first, without the times when it was not a member."""
    ends_ns = [*(span.since_ns for span in spans[1:]), now_ns]
    return tuple(
        RoleInterval(span.role, span.term, span.since_ns, until_ns)
        for span, until_ns in zip(spans, ends_ns, strict=False)
        if span.role is not None and until_ns > span.since_ns
    )


def known_since_ns(state: ClusterState, node: str) -> int | None:
    """Return the start of the known history of `node`: its membership and its roles. None if nothing is known."""
    node_spans = state.role_spans.get(node, ())
    if len(node_spans) >= MAX_ROLE_SPANS:
        return node_spans[0].since_ns  # older spans were dropped
    return min((spans[0].since_ns for spans in state.role_spans.values() if spans), default=None)


def member_since_ns(state: ClusterState, node: str) -> int:
    """Return since when `node` has been a member without a break; 0 if it is not a member."""
    latest = takewhile(lambda span: span.role is not None, reversed(state.role_spans.get(node, ())))
    return min((span.since_ns for span in latest), default=0)


def leadership_intervals(state: ClusterState) -> tuple[LeadershipInterval, ...]:
    """Return the leaders until `state.now_ns`, oldest first, with the periods in which the leader is unknown.

    The next leader may have led for a while before a gateway reported it. That time is unknown, and not leaderless.
    """
    found: list[LeadershipInterval] = []
    for span, following in zip_longest(state.leaderships, state.leaderships[1:]):
        for interval in _split_at_blind_spans(span, state):
            if span.leader is not None or span.until_ns is None or not interval.is_known:
                found.append(interval)
                continue
            certain_ns = span.since_ns if following is None or following.after_ns is None else following.after_ns
            certain_ns = min(max(certain_ns, interval.since_ns), interval.until_ns)
            if certain_ns > interval.since_ns:
                found.append(replace(interval, until_ns=certain_ns))
            if certain_ns < interval.until_ns:
                found.append(replace(interval, since_ns=certain_ns, is_known=False))
    return tuple(found)


def leaderless_since_ns(state: ClusterState) -> int | None:
    """Return since when there is no leader; None if there is one, or if it is unknown."""
    last = state.leaderships[-1] if state.leaderships else None
    return last.since_ns if last is not None and last.leader is None and last.until_ns is None else None


def leaderless_ns(state: ClusterState, since_ns: int, until_ns: int) -> int:
    """Return how long there was no leader in that period. Unknown time does not count."""
    leaderless = (one for one in leadership_intervals(state) if one.is_known and one.leader is None)
    return sum(_overlap_ns(interval, since_ns, until_ns) for interval in leaderless)


def unknown_ns(state: ClusterState, since_ns: int, until_ns: int) -> int:
    """Return how long the leader was unknown in that period, because no gateway sent a status."""
    return sum(_overlap_ns(one, since_ns, until_ns) for one in leadership_intervals(state) if not one.is_known)


def _overlap_ns(interval: LeadershipInterval, since_ns: int, until_ns: int) -> int:
    return max(0, min(interval.until_ns, until_ns) - max(interval.since_ns, since_ns))


def _split_at_blind_spans(span: LeadershipSpan, state: ClusterState) -> Iterator[LeadershipInterval]:
    at_ns, end_ns = span.since_ns, state.now_ns if span.until_ns is None else span.until_ns
    for blind in state.blind_spans:
        since_ns = max(blind.since_ns, at_ns)
        until_ns = min(state.now_ns if blind.until_ns is None else blind.until_ns, end_ns)
        if until_ns <= since_ns:
            continue
        if since_ns > at_ns:
            yield LeadershipInterval(span.leader, span.term, at_ns, since_ns)
        yield LeadershipInterval(None, None, since_ns, until_ns, is_known=False)
        at_ns = until_ns
    if end_ns > at_ns:
        yield LeadershipInterval(span.leader, span.term, at_ns, end_ns)
