"""Derive role and leadership intervals from the cluster state.

The state records only when each role began; this module converts those records into intervals with a start and an end.
Periods in which neither a leader nor the absence of one is confirmed are marked as unknown.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import chain, pairwise

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.state import MAX_SPANS, ClusterState
from helios_desktop.core.diagnosis.health.role_spans import Spans
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import without
from helios_protocol.timestamps import EpochNs


class RoleInterval(Struct, frozen=True, gc=False):
    """A period in which a node's role, term and reachability stayed the same.

    Attributes:
        role: The node's Raft role.
        term: The node's own term, or None if unknown.
        until_ns: The end time, or the current time if ongoing.
        reachability: The node's reachability from its peers during the period.
    """

    role: Role
    term: int | None
    since_ns: EpochNs
    until_ns: EpochNs
    reachability: Reachability = Reachability.UNKNOWN


class LeadershipInterval(Struct, frozen=True, gc=False):
    """A period with one leader, without a leader, or with an unknown leader.

    Attributes:
        leader: The leader's ID, or None if there was no leader or it is unknown.
        term: The leader's term, if known.
        until_ns: The end time, or `state.now_ns` if ongoing.
        is_known: Whether the leader, or the absence of one, is confirmed.
        outage: For a leaderless period, the corresponding outage. The interval covers only the time that was certainly
            leaderless, so its length can understate the outage. Display `outage.text` instead, which gives a range such
            as `0.9 to 2.1 s`.
        is_blind: Whether the leader is unknown because no server sent a status.
    """

    leader: str | None
    term: int | None
    since_ns: EpochNs
    until_ns: EpochNs
    is_known: bool = True
    outage: Outage | None = None
    is_blind: bool = False


def role_intervals(spans: Spans, now_ns: EpochNs) -> tuple[RoleInterval, ...]:
    """Return a node's role intervals, oldest first, excluding periods in which it was not a member.

    Args:
        spans: The node's recorded role changes, oldest first.
        now_ns: The end of the last interval.
    """
    ends_ns = [*(span.since_ns for span in spans[1:]), now_ns]
    return tuple(
        RoleInterval(span.role, span.term, span.since_ns, until_ns, span.reachability)
        for span, until_ns in zip(spans, ends_ns, strict=False)
        if span.role is not None and until_ns > span.since_ns
    )


def leadership_intervals(state: ClusterState) -> tuple[LeadershipInterval, ...]:
    """Return the leadership history up to `state.now_ns`, oldest first, including leaderless and unknown periods.

    An outage's start and end are only known approximately: a new leader, for example, may exist before any server
    reports it. Only the confirmed part of an outage counts as leaderless, and the rest counts as unknown.
    """

    def end_ns(until_ns: int | None) -> int:
        return state.now_ns if until_ns is None else until_ns

    no_data = [
        LeadershipInterval(None, None, span.since_ns, end_ns(span.until_ns), is_known=False, is_blind=True)
        for span in state.blind_spans
    ]
    leaderless = [
        LeadershipInterval(None, None, since_ns, until_ns, outage=outage)
        for outage in state.outages
        if outage.is_leaderless and outage.is_proved
        for since_ns, until_ns in without((outage.began_ns.latest, _certain_until_ns(outage, state)), outage.sleeps_ns)
    ]
    with_leader = [
        LeadershipInterval(leadership.leader, leadership.term, leadership.since_ns, end_ns(leadership.until_ns))
        for leadership in state.leaderships
    ]

    # Outages take precedence, because a leadership span only ends once the monitor notices the loss. The exceptions are
    # a leader that was elected during the outage, and one that kept its role while committing nothing.
    elections_ns = {leadership.elected_ns for leadership in state.leaderships}
    successors = [
        interval
        for interval in with_leader
        if interval.since_ns in elections_ns and _interval_at(leaderless, interval.since_ns)
    ]
    fully_leaderless = [interval for interval in leaderless if interval.outage and not interval.outage.had_leader]
    uncertain = list(_uncertain_ends(leaderless, with_leader, state.now_ns))
    return _flatten([no_data, successors, fully_leaderless, uncertain, with_leader, leaderless], state)


def _flatten(layers: Sequence[Sequence[LeadershipInterval]], state: ClusterState) -> tuple[LeadershipInterval, ...]:
    """Merge several sequences of intervals into one sequence without gaps or overlaps.

    Where intervals overlap, the sequence listed first in `layers` wins. Gaps are filled with unknown-leader intervals.
    """
    edges_ns = {edge_ns for interval in chain(*layers) for edge_ns in (interval.since_ns, interval.until_ns)}
    first_ns = kept_since_ns(state) or min(edges_ns, default=state.now_ns)
    unknown = LeadershipInterval(None, None, 0, 0, is_known=False)

    intervals: list[LeadershipInterval] = []
    previous_winner = None
    for since_ns, until_ns in pairwise(sorted({first_ns, state.now_ns, *edges_ns})):
        if since_ns < first_ns or until_ns > state.now_ns:
            continue
        candidates = (_interval_at(layer, since_ns) for layer in layers)
        winner = next(filter(None, candidates), unknown)
        if winner is previous_winner:
            intervals[-1] = replace(intervals[-1], until_ns=until_ns)
        else:
            intervals.append(replace(winner, since_ns=since_ns, until_ns=until_ns))
        previous_winner = winner
    return tuple(intervals)


def leadership_at(state: ClusterState, at_ns: int) -> LeadershipInterval | None:
    """Return the leadership interval containing `at_ns`, or None if the state does not cover that time."""
    leadership_count = bisect_right(state.leaderships, at_ns, key=lambda span: span.since_ns)
    outage_count = bisect_right(state.outages, at_ns, key=lambda outage: outage.began_ns.earliest)
    if not leadership_count:
        return None

    last_leaderships = state.leaderships[:leadership_count][-2:]
    last_outages = state.outages[:outage_count][-2:]
    intervals = leadership_intervals(replace(state, leaderships=last_leaderships, outages=last_outages))
    return _interval_at(intervals, at_ns)


def _uncertain_ends(
    leaderless: Sequence[LeadershipInterval], with_leader: Sequence[LeadershipInterval], now_ns: int
) -> Iterator[LeadershipInterval]:
    """Yield the periods after leaderless outages in which the leader is unknown.

    The old leader's recorded tenure ends only when the monitor detects the loss, so it can extend past the confirmed
    part of the outage. That extra time must not be attributed to the old leader.
    """
    for interval in leaderless:
        old = _interval_at(with_leader, interval.until_ns)
        if old is not None and old.since_ns < interval.since_ns and interval.outage is not None:
            until_ns = min(old.until_ns, interval.outage.ended_ns or now_ns)
            yield LeadershipInterval(None, None, interval.until_ns, until_ns, is_known=False)


def kept_since_ns(state: ClusterState) -> EpochNs | None:
    """Return the time before which the leadership history may be incomplete, or None if nothing was evicted.

    The state keeps only the latest leader tenures, outages and periods without data (`MAX_SPANS` of each).
    """
    starts_ns = [spans[0].since_ns for spans in (state.leaderships, state.blind_spans) if len(spans) >= MAX_SPANS]
    if len(state.outages) >= MAX_SPANS:
        starts_ns.append(state.outages[0].began_ns.latest)
    return max(starts_ns, default=None)


def _certain_until_ns(outage: Outage, state: ClusterState) -> int:
    return state.now_ns if outage.ended_ns is None and state.health.has_leader is False else outage.lasted_until_ns


def _interval_at(intervals: Sequence[LeadershipInterval], at_ns: int) -> LeadershipInterval | None:
    position = bisect_right(intervals, at_ns, key=lambda interval: interval.since_ns)
    return intervals[position - 1] if position and at_ns < intervals[position - 1].until_ns else None


def unknown_ns(state: ClusterState, since_ns: EpochNs, until_ns: EpochNs) -> int:
    """Return the total time between `since_ns` and `until_ns` in which the leader was unknown for lack of data."""
    no_data = (interval for interval in leadership_intervals(state) if interval.is_blind)
    return sum(max(0, min(interval.until_ns, until_ns) - max(interval.since_ns, since_ns)) for interval in no_data)
