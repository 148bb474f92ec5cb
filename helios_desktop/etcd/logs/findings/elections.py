"""How each leader was followed by the next one, and for how long there was none. Pure.

A follower notices the loss of its leader one to two election timeouts late, and so does a leader that of its quorum.
So the lines about an election are milliseconds apart, and the begin of the outage is computed from the timers.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from helios_desktop.core.model.times import TimeBounds
from helios_desktop.etcd.logs.findings.stops import Downtime, Stops
from helios_desktop.etcd.logs.history import LoggedOutage
from helios_desktop.etcd.logs.parse.thinning import merge_spans
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag, heartbeat_pause_ns
from helios_desktop.etcd.logs.timeline.leaders import DELAY_NS, ClusterPast, LoggedLeadership
from helios_desktop.etcd.logs.timeline.members import NEVER, Stay
from helios_protocol.timestamps import NS


@dataclass(frozen=True, slots=True)
class LeaderTransition:
    """The end of a leadership.

    Attributes:
        handover: The line that shows a transfer.
        stop: The downtime of the old leader, if it ended the leadership.
    """

    old: LoggedLeadership
    handover: LineEntry | None = None
    outage: LoggedOutage | None = None
    stop: Downtime | None = None


def find_transitions(past: ClusterPast, stops: Stops) -> list[LeaderTransition]:
    """Return the end of each leadership that the logs show."""
    transitions = (_transition(past, stops, leadership) for leadership in past.leaderships)
    return [transition for transition in transitions if transition is not None]


def _transition(past: ClusterPast, stops: Stops, old: LoggedLeadership) -> LeaderTransition | None:
    new = old.following
    if new is not None and is_split(past, old, new):
        return None

    end_ns = NEVER if new is None else new.since_ns
    first_stay, *other_stays = old.stays
    joined_ns = max([first_stay.since_ns, *(stay.since_ns for stay in other_stays if stay.since_ns <= end_ns)])
    stop = stops.during(old.leader, joined_ns + 1, end_ns + DELAY_NS)
    if new is not None and (handover := _handover(past, old, new)):
        return LeaderTransition(old, handover, stop=stop)

    outage = _outage(past, stops, old, stop)
    if new is None and outage is None:
        return None
    return LeaderTransition(old, outage=outage, stop=stop)


def _outage(past: ClusterPast, stops: Stops, old: LoggedLeadership, stop: Downtime | None) -> LoggedOutage | None:
    """Return the outage with which a leadership ended; None if the logs show none."""
    new = old.following
    end_ns = NEVER if new is None else new.since_ns
    last_ns = min(max(stay.until_ns for stay in old.stays), end_ns)
    losses = _losses(past, stops, old, last_ns, end_ns)
    blocking = past.blocking(old.leader, last_ns)
    if losses:
        blocking = max(blocking, past.blocking(old.leader, min(losses[-1].latest, last_ns)))
    is_quorum_lost = len(losses) >= blocking
    is_elected = new is not None and _is_won(old, new) and (blocking == 1 or _has_voters(past, new))

    # Each of these ends the leadership: what the leader logged, its stop, and the loss that left it without a quorum.
    causes = list(_own_account(past, old, end_ns))
    if stop is not None:
        causes.append(stop.ended)
    causes += losses[blocking - 1 : blocking]
    if not causes:
        is_given_up = is_elected or any(stay.left for stay in old.last_stays)
        if not losses or not is_given_up or (new is None and _goes_on(past, old)):
            return None
    is_orderly = stop is not None and stop.is_orderly and not is_quorum_lost
    if is_orderly and not is_elected and not any(map(has_timed_out, old.last_stays)):
        return None  # a leader hands over before it shuts down

    low_ns, high_ns = _outage_began(past, old, causes, losses, blocking, is_elected=is_elected)
    earliest_ns = 0 if old.elected is None else old.elected.earliest
    low_ns = max(low_ns, earliest_ns)
    high_ns = max(high_ns, earliest_ns)

    # Only an election in the very next term rules out that there were leaders whose lines are missing.
    limit_ns = min(end_ns, past.end_ns)
    if is_elected:
        leaderless_until_ns = [limit_ns] * blocking
    else:
        leaderless_until_ns = _without_leader_until(past, stops, old, high_ns, limit_ns)
    lasted_ns = min(leaderless_until_ns[:blocking]) if is_quorum_lost else leaderless_until_ns[0]
    if leaderless_until_ns[0] < limit_ns:
        return LoggedOutage(
            TimeBounds(low_ns, high_ns), TimeBounds(lasted_ns, lasted_ns), is_proved=is_quorum_lost, is_end_seen=False
        )
    if new is None:
        return LoggedOutage(TimeBounds(low_ns, high_ns), None, is_proved=is_quorum_lost and lasted_ns == limit_ns)

    if new.elected is None and new.since_ns - high_ns < past.timers(old.leader).shortest_ns:
        # No election is that fast. The member that saw both may have been frozen since it last wrote a line.
        written_ns = past.timelines[new.stays[0].member].log.last_written_ns(low_ns)
        low_ns = max(earliest_ns, min(low_ns, written_ns))
    # If no log shows the election, the members without a log may have held it at once.
    first_ns, last_ns = new.elected or (low_ns, new.since_ns)
    began = TimeBounds(min(low_ns, last_ns), min(high_ns, last_ns))
    ended = TimeBounds(max(min(first_ns, lasted_ns), began.earliest), last_ns)
    is_proved = is_elected or (new.elected is not None and is_quorum_lost and _is_contested(old, new))
    return LoggedOutage(began, ended, is_proved=is_proved)


def _outage_began(
    past: ClusterPast,
    old: LoggedLeadership,
    causes: list[TimeBounds],
    losses: list[TimeBounds],
    blocking: int,
    *,
    is_elected: bool,
) -> TimeBounds:
    """Return when an outage began: with its first cause, unless the followers had lost the leader well before that."""
    if losses and (is_elected or not causes):
        timers = past.timers(old.leader)
        low_ns, high_ns = losses[0]
        if blocking > 2:
            # In a larger cluster, the leader can have lost its quorum before it lost this follower.
            low_ns -= 2 * timers.longest_ns
        if is_elected and old.following is not None:
            # A majority had no heartbeat for an election timeout, or it would not have voted.
            # So a leader that was killed just before the election had stood still already.
            high_ns = timers.contact_ended(old.following.since_ns).latest

        limits_ns = (max(first_ns, last_ns - timers.shortest_ns) for first_ns, last_ns in causes)
        if all(low_ns < high_ns < limit_ns for limit_ns in limits_ns):
            return TimeBounds(low_ns, max(low_ns, high_ns))
    return min(causes, key=lambda bounds: bounds.latest)


def _without_leader_until(
    past: ClusterPast, stops: Stops, old: LoggedLeadership, since_ns: int, end_ns: int
) -> list[int]:
    """Return until when each voter kept campaigning or was down, the latest first, and `end_ns` at most."""
    times = []
    for member in past.config(old.leader, since_ns).voters | {old.leader}:
        timeline = past.timelines.get(member)
        pause_ns = 2 * past.timers(member).longest_ns + 2 * NS
        campaigns = timeline.campaigns(since_ns, end_ns) if timeline else []
        spans = [(since_ns, since_ns), *((entry.line.first_ns, entry.line.last_ns) for entry in campaigns)]
        at_ns = since_ns
        while stop := stops.during(member, at_ns, end_ns):
            spans.append((stop.ended.earliest, stop.until_ns))
            at_ns = stop.until_ns

        until_ns = merge_spans(spans, pause_ns)[0][1]
        times.append(end_ns if until_ns + pause_ns >= end_ns else until_ns)
    return sorted(times, reverse=True)


def is_split(past: ClusterPast, old: LoggedLeadership, new: LoggedLeadership) -> bool:
    """Return whether the new leader forced a cluster of its own, while the old one went on."""
    return new.is_forced and new.leader != old.leader and _goes_on(past, old, new.since_ns)


def _goes_on(past: ClusterPast, leadership: LoggedLeadership, at_ns: int = 0) -> bool:
    """Return whether a member still had this leader well after the others had lost it, and after `at_ns`."""
    stays = leadership.last_stays
    lost_ns = max([at_ns, *(stay.left.at_ns for stay in stays if stay.left)])
    after_ns = lost_ns + 4 * past.timers(leadership.leader).longest_ns
    return any(stay.left is None and stay.until_ns > after_ns for stay in stays)


def _is_won(old: LoggedLeadership, new: LoggedLeadership) -> bool:
    """Return whether a majority of the old cluster gave up its leader, and no other one can lie between the two."""
    return new.elected is not None and new.term <= old.term + 1 and not new.is_forced and _is_contested(old, new)


def _has_voters(past: ClusterPast, new: LoggedLeadership) -> bool:
    """Return whether another member took part. One that has forced a cluster of its own elects itself."""
    if any(stay.member != new.leader for stay in new.stays):
        return True
    entries = past.timelines[new.leader].log.between(new.since_ns - NS, new.since_ns)
    return any(entry.tag is Tag.GOT_VOTE and entry.peer != new.leader for entry in entries)


def _is_contested(old: LoggedLeadership, new: LoggedLeadership) -> bool:
    """Return whether the election was no transfer. Without pre-votes, the log of a voter does not show that."""
    if any(stay.pre_vote for stay in new.stays) or any(map(has_timed_out, old.last_stays)):
        return True
    if new.own is not None and new.own.run.raft_start is not None and new.own.run.since_ns > old.since_ns:
        return not any(stay.run is new.own.run for stay in old.stays)  # only a follower can take over
    return old.own is not None and old.own.left is not None and old.own.handover is None


def has_timed_out(stay: Stay) -> bool:
    """Return whether an election timeout ended the stay."""
    return stay.left is not None and stay.left.tag in {Tag.PRE_CANDIDATE, Tag.CANDIDATE, Tag.STEPPED_DOWN}


def _handover(past: ClusterPast, old: LoggedLeadership, new: LoggedLeadership) -> LineEntry | None:
    if new.term != old.term + 1:
        return None
    recent_ns = new.since_ns - past.timers(old.leader).shortest_ns
    for stay in old.last_stays:
        entry = stay.handover
        if entry is not None and entry.at_ns >= recent_ns:
            heir = stay.member if entry.tag is Tag.TAKES_OVER else entry.peer
            if heir == new.leader:
                return entry
    return None


def contact_ended(past: ClusterPast, stay: Stay, left: LineEntry) -> TimeBounds:
    """Return when a member lost contact, if it gave up its leader with the line `left`."""
    timers = past.timers(stay.member)
    low_ns, high_ns = timers.contact_ended(left.at_ns)
    log = past.timelines[stay.member].log
    for entry in log.between(max(low_ns, stay.since_ns), left.at_ns):
        if entry.tag in {Tag.REFUSED, Tag.PRE_VOTE} and entry.peer == stay.leader:
            # Its leader already campaigns, so it was late to notice. The timers of a frozen member do not run.
            low_ns = min(low_ns, log.last_written_ns(entry.at_ns))

    earliest_ns = stay.since_ns if stay.is_begin_seen else stay.since_ns - 2 * timers.longest_ns
    low_ns = max(low_ns, earliest_ns)
    return TimeBounds(low_ns - log.slack_ns, max(low_ns, high_ns) + log.slack_ns)


def pause_began(past: ClusterPast, leader: str, sent_ns: int) -> TimeBounds:
    """Return when a leader paused, if it sent its last heartbeat at that time."""
    heartbeat_ns = past.timers(leader).heartbeat_ns
    margin_ns = heartbeat_ns + past.timelines[leader].log.slack_ns
    return TimeBounds(sent_ns - margin_ns, sent_ns + heartbeat_ns + margin_ns)


def _own_account(past: ClusterPast, old: LoggedLeadership, end_ns: int) -> Iterator[TimeBounds]:
    """Yield when the leadership ended according to the log of the leader."""
    own = old.own
    timers = past.timers(old.leader)
    if own is None or own.left is None:
        return

    log = past.timelines[old.leader].log
    at_ns = own.left.at_ns
    for entry in log.between(at_ns - NS, at_ns + NS):
        if entry.tag is Tag.LATE_HEARTBEAT and (pause_ns := heartbeat_pause_ns(entry)) > timers.shortest_ns:
            yield pause_began(past, old.leader, entry.at_ns - pause_ns)
    if at_ns > end_ns + DELAY_NS:
        return

    low_ns, high_ns = contact_ended(past, own, own.left)
    if own.left.tag is Tag.STEPPED_DOWN:
        yield TimeBounds(low_ns, high_ns)
    elif is_deposed(own):
        yield TimeBounds(at_ns - DELAY_NS - log.slack_ns, at_ns + log.slack_ns)
    elif old.following is not None and old.following.elected is None:
        yield TimeBounds(min(low_ns, max(own.since_ns, log.last_written_ns(at_ns))), at_ns)  # it may have been frozen
    else:
        yield TimeBounds(low_ns, at_ns)


def is_deposed(stay: Stay | None) -> bool:
    """Return whether a response with a higher term ended the stay, which takes no timeout."""
    return stay is not None and stay.left is not None and "Resp message" in stay.left.line.msg


def _losses(past: ClusterPast, stops: Stops, old: LoggedLeadership, last_ns: int, end_ns: int) -> list[TimeBounds]:
    """Return when each voter lost the leader for good, the first one first. The leader counts if it gave up."""
    stays = {stay.member: stay for stay in old.last_stays}
    losses = []
    for member in past.config(old.leader, last_ns).voters:
        stay = stays.get(member)
        if stay is not None and stay.left is not None:
            if stay.left.at_ns <= end_ns + DELAY_NS:
                low_ns, high_ns = contact_ended(past, stay, stay.left)
                is_informed = member == old.leader or is_deposed(old.own) or is_deposed(stay)
                is_sudden = is_informed and not has_timed_out(stay)
                losses.append(TimeBounds(low_ns, stay.left.at_ns if is_sudden else high_ns))
        elif stop := _last_stop(past, stops, member, (stay or old).since_ns, last_ns, end_ns):
            low_ns, high_ns = stop.ended
            if old.own is None and member != old.leader:
                # A leader without a log can have ended shortly before, unnoticed.
                low_ns -= 2 * past.timers(member).longest_ns
            losses.append(TimeBounds(low_ns, high_ns))
    return sorted(losses, key=lambda bounds: bounds.latest)


def _last_stop(
    past: ClusterPast, stops: Stops, member: str, since_ns: int, last_ns: int, end_ns: int
) -> Downtime | None:
    """Return the stop after which the member did not return to the old leader."""
    stop = stops.during(member, since_ns + 1, end_ns)
    timeline = past.timelines.get(member)
    if stop is None or (timeline is not None and timeline.log.covers(stop.since_ns, last_ns)):
        return stop
    # Without its log, it may have returned after each stop but the last.
    return stops.during(member, max(since_ns + 1, last_ns), end_ns)
