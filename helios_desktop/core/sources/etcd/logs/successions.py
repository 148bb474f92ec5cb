"""How each leader was followed by the next one, and for how long there was none. Pure.

A follower notices the loss of its leader one to two election timeouts late, and so does a leader that of its quorum.
So the lines about an election are milliseconds apart, and the begin of the outage is computed from the timers.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from helios_desktop.core.sources.etcd.logs.entries import Entry, Says
from helios_desktop.core.sources.etcd.logs.history import LoggedOutage
from helios_desktop.core.sources.etcd.logs.identities import Span
from helios_desktop.core.sources.etcd.logs.reigns import DELAY_NS, Past, Reign
from helios_desktop.core.sources.etcd.logs.stops import Stop, Stops
from helios_desktop.core.sources.etcd.logs.timelines import NEVER, Stay


@dataclass(frozen=True, slots=True)
class Succession:
    """The end of a reign.

    handover: the line that shows a transfer. If it is a vote, the transfer is only probable
    stop:     that of the old leader, if it ended the reign
    """

    old: Reign
    handover: Entry | None = None
    outage: LoggedOutage | None = None
    stop: Stop | None = None


def find_successions(past: Past, stops: Stops) -> list[Succession]:
    """Return the end of each reign that the logs show."""
    found = (_succession(past, stops, reign) for reign in past.reigns)
    return [one for one in found if one is not None]


def _succession(past: Past, stops: Stops, old: Reign) -> Succession | None:
    new = old.following
    if new is not None and _is_split(past, old, new):
        return None
    end_ns = NEVER if new is None else new.since_ns
    last_ns = max(stay.since_ns for stay in old.stays if stay is old.stays[0] or stay.since_ns <= end_ns)
    stop = stops.during(old.leader, last_ns + 1, end_ns + DELAY_NS)
    if new is not None and (handover := _handover(past, old, new)):
        return Succession(old, handover, stop=stop)
    losses = _losses(past, stops, old, end_ns)
    blocking = past.blocking(old.leader, min(end_ns, last_ns if new is None else end_ns))
    causes = [*_causes(past, old, end_ns), *([stop.ended] if stop else []), *losses[blocking - 1 : blocking]]
    is_elected = new is not None and new.elected is not None and _is_contested(old, new)
    if not causes and not losses:
        return None if new is None else Succession(old)
    is_proved = len(losses) >= blocking or (is_elected and new is not None and _is_direct(old, new))
    if new is None or new.elected is None:
        # Whoever has no log here may have elected a leader at once.
        is_proved = is_proved and new is None
    if not causes and not is_elected and not any(stay.left for stay in old.last_stays):
        return None if new is None else Succession(old)
    if not causes and new is None and _goes_on(past, old):
        return None
    began = _began(past, old, causes, losses, is_elected=is_elected)
    ended = None if new is None else new.elected or (began[0], new.since_ns)
    if ended is not None:
        began = (min(began[0], ended[1]), min(began[1], ended[1]))
        ended = (max(ended[0], began[0]), ended[1])
    return Succession(old, None, LoggedOutage(began, ended, is_proved=is_proved), stop)


def _is_split(past: Past, old: Reign, new: Reign) -> bool:
    """Return whether the new leader forced a cluster of its own, while the old one went on."""
    is_forced = new.own is not None and new.own.run.forced is not None
    return is_forced and new.leader != old.leader and _goes_on(past, old, new.since_ns)


def _goes_on(past: Past, reign: Reign, at_ns: int = 0) -> bool:
    """Return whether a member still had this leader well after the others had lost it, and after `at_ns`."""
    stays = reign.last_stays
    lost_ns = max([at_ns, *(stay.left.at_ns for stay in stays if stay.left)])
    after_ns = lost_ns + 4 * past.timers(reign.leader).longest_ns
    return any(stay.left is None and stay.until_ns > after_ns for stay in stays)


def _is_direct(old: Reign, new: Reign) -> bool:
    """Return whether no leader can be missing between the two."""
    return new.term <= old.term + 1


def _is_contested(old: Reign, new: Reign) -> bool:
    """Return whether the election was no transfer. Without pre-votes, a mere voter cannot tell."""
    if old.own is not None or new.own is not None or any(stay.pre_vote for stay in new.stays):
        return True
    return any(stay.left and stay.left.says in {Says.PRE_CANDIDATE, Says.CANDIDATE} for stay in old.last_stays)


def _handover(past: Past, old: Reign, new: Reign) -> Entry | None:
    if new.term != old.term + 1:
        return None
    recent_ns = new.since_ns - past.timers(old.leader).shortest_ns
    for stay in old.last_stays:
        entry = stay.handover
        if entry is not None and entry.at_ns >= recent_ns:
            heir = stay.member if entry.says is Says.TAKES_OVER else entry.peer
            if heir == new.leader:
                return entry
    has_pre_votes = any(stay.pre_vote for stay in old.stays) or any(
        stay.run.first.line.fields.get("pre-vote") == "true" for stay in new.stays
    )
    if has_pre_votes and not _is_contested(old, new):
        return next((stay.ballot for stay in new.stays if stay.ballot), None)
    return None


def _contact_ended(past: Past, stay: Stay, left: Entry) -> Span:
    low_ns, high_ns = past.timers(stay.member).contact_ended(left.at_ns)
    slack_ns = past.timelines[stay.member].log.slack_ns
    if stay.is_begin_seen:
        low_ns = max(low_ns, stay.since_ns)
    return low_ns - slack_ns, max(low_ns, high_ns) + slack_ns


def _causes(past: Past, old: Reign, end_ns: int) -> Iterator[Span]:
    """Yield when the reign ended by the leader's own account."""
    own = old.own
    if own is None or own.left is None or own.left.at_ns > end_ns + DELAY_NS:
        return
    if own.left.says is Says.STEPPED_DOWN:
        yield _contact_ended(past, own, own.left)
    else:
        # A member with a higher term deposes it at once. If that had already won, the followers know more.
        is_deposed = " MsgAppResp " in own.left.line.msg or " MsgHeartbeatResp " in own.left.line.msg
        at_ns = own.left.at_ns
        yield (at_ns - DELAY_NS, at_ns) if is_deposed else (_contact_ended(past, own, own.left)[0], at_ns)


def _losses(past: Past, stops: Stops, old: Reign, end_ns: int) -> list[Span]:
    """Return when each voter lost the leader for good, the first one first. The leader counts if it gave up."""
    stays = {stay.member: stay for stay in old.last_stays}
    losses = []
    own = old.own
    is_deposed = own is not None and own.left is not None and "Resp " in own.left.line.msg
    latest_ns = max(stay.since_ns for stay in old.stays) if end_ns == NEVER else end_ns
    for member in past.config(old.leader, latest_ns).voters:
        stay = stays.get(member)
        if stay is not None and stay.left is not None:
            if stay.left.at_ns <= end_ns + DELAY_NS:
                low_ns, high_ns = _contact_ended(past, stay, stay.left)
                is_timeout = stay.left.says in {Says.PRE_CANDIDATE, Says.CANDIDATE, Says.STEPPED_DOWN}
                is_sudden = not is_timeout and (is_deposed or member == old.leader or "Resp " in stay.left.line.msg)
                losses.append((low_ns, stay.left.at_ns if is_sudden else high_ns))
        elif stop := _last_stop(stops, member, old.since_ns if stay is None else stay.since_ns, end_ns):
            losses.append(stop.ended)
    return sorted(losses, key=lambda span: span[1])


def _last_stop(stops: Stops, member: str, since_ns: int, end_ns: int) -> Stop | None:
    """Return the stop after which the member did not return to the old leader."""
    stop = stops.during(member, since_ns + 1, end_ns)
    if stop is None or stop.run is not None:
        return stop
    # Without its log, it may have returned after each stop but the last.
    return stops.during(member, min(end_ns, NEVER - 1) - 8 * DELAY_NS, end_ns)


def _began(past: Past, old: Reign, causes: list[Span], losses: list[Span], *, is_elected: bool) -> Span:
    new, timers = old.following, past.timers(old.leader)
    if losses and (not causes or is_elected):
        low_ns, high_ns = losses[0][0], losses[0][1]
        if is_elected and new is not None:
            # A majority had no heartbeat for an election timeout, or it would not have voted.
            high_ns = timers.contact_ended(new.since_ns)[1]
            # In a larger cluster, the leader can have lost its quorum before it lost this follower.
            low_ns -= 2 * timers.longest_ns * (past.blocking(old.leader, new.since_ns) > 2)
        if not causes or (high_ns < min(span[1] for span in causes) - timers.shortest_ns and low_ns < high_ns):
            causes = [(low_ns, max(low_ns, high_ns))]
    low_ns, high_ns = min(causes, key=lambda span: span[1])
    if old.elected is not None:
        low_ns, high_ns = max(low_ns, old.elected[0]), max(high_ns, old.elected[0])
    return low_ns, high_ns
