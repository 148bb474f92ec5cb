"""When the process of a member had ended, by its own log or by those of its peers. Pure."""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Final

from helios_desktop.core.model.times import TimeBounds
from helios_desktop.etcd.logs.history import LoggedFault
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag
from helios_desktop.etcd.logs.timeline.leaders import DELAY_NS, NO_RESPONSE, ClusterPast, error_of
from helios_desktop.etcd.logs.timeline.members import FIRST_PROBE_NS, NEVER, PROBE_NS, MemberTimeline, Run, Stay
from helios_protocol.timestamps import NS

_CLOSED: Final = re.compile(r"^(?!.*on pipeline).*(?:\bEOF\b|connection reset)|connection refused|find local node")
"""A member that shuts down forgets its peers before it stops listening. In the text format, only that shows it."""
_REFUSED: Final = re.compile("connection refused")
_ABRUPT: Final = re.compile("unexpected EOF|reset")
_RECONNECT_NS: Final = NS // 2
"""A connection that is back sooner was only replaced. That happens long after a machine is back."""
_EXACT_NS: Final = 2 * NS
"""If the end of a process is less certain than this, the member was down for "at least" as long as is said."""


class ProcessEnd(Enum):
    """How a process ended. The value is the sentence about it."""

    SHUT_DOWN = "{name} was shut down cleanly."
    SIGNALLED = "{name} was shut down by a signal, such as SIGTERM."
    REMOVED = "{name} shut down because it was removed from the cluster."
    CRASHED = "{name} crashed with an error in its log."
    KILLED = "{name} was killed or crashed: its connections were closed abruptly."
    MACHINE_LOST = (
        "{name} did not respond to its peers until it was started again. Its machine was probably lost or cut off."
    )
    UNNOTICED = "{name} was started again. The logs do not show how it had ended."
    CLOSED = "{name} closed its connections cleanly, as in a shutdown."
    CUT = "The connections of {name} were closed abruptly, which suggests a kill or a crash."
    REFUSING = "{name} refused the connections of its peers."


_DETAILS: Final = {
    ProcessEnd.CRASHED: "crashed",
    ProcessEnd.KILLED: "killed or crashed",
    ProcessEnd.MACHINE_LOST: "machine probably lost",
}
"""The logs add these details to “down”."""
_VARIANTS: Final = {
    ProcessEnd.SHUT_DOWN: "shut_down",
    ProcessEnd.SIGNALLED: "shut_down",
    ProcessEnd.REMOVED: "shut_down",
    ProcessEnd.CRASHED: "crashed",
    ProcessEnd.KILLED: "killed",
    ProcessEnd.MACHINE_LOST: "machine_lost",
}
"""These are the keys of the variants of the rule `stopped`."""


@dataclass(slots=True, eq=False)
class Downtime:
    """A time in which a member did not run.

    Attributes:
        ended: When its process ended; `since_ns` is the best estimate.
        until_ns: When it ran again; without `is_end_seen`, the last time at which it is known to have been down.
    """

    member: str
    ending: ProcessEnd
    ended: TimeBounds
    since_ns: int
    evidence: list[LineEntry]
    until_ns: int = NEVER
    run: Run | None = None
    is_end_seen: bool = True

    @property
    def is_orderly(self) -> bool:
        """Whether the member was shut down."""
        return self.ending in {ProcessEnd.SIGNALLED, ProcessEnd.SHUT_DOWN, ProcessEnd.CLOSED}

    def fault(self, past: ClusterPast) -> LoggedFault:
        """Return the downtime as a fault."""
        name = past.name(self.member)
        is_seen_by_peers = self.ending in {ProcessEnd.CLOSED, ProcessEnd.CUT, ProcessEnd.REFUSING}
        fault = LoggedFault(
            cause="stopped",
            members=(name,),
            since_ns=self.since_ns,
            until_ns=None if self.until_ns == NEVER else self.until_ns,
            text=self.ending.value.format(name=name),
            lines=tuple(entry.line for entry in self.evidence),
            detail=_DETAILS.get(self.ending, ""),
            variant=_VARIANTS.get(self.ending, ""),
            is_lost=True,
            is_probable=is_seen_by_peers,
            is_begin_seen=self.ended.latest - self.ended.earliest < _EXACT_NS,
        )
        return fault if self.is_end_seen else fault.known_until(self.until_ns)


class Stops:
    """The stops of all members, in the order of time."""

    def __init__(self, past: ClusterPast) -> None:
        self._past = past

        # What its peers have logged about each member
        self._closings: dict[str, list[tuple[LineEntry, int]]] = defaultdict(list)  # with the time of the reconnection
        self._probes: dict[str, list[LineEntry]] = defaultdict(list)
        self._lasting: dict[str, list[LineEntry]] = defaultdict(list)  # closings and refusals without a prompt return
        for timeline in past.timelines.values():
            self._collect(timeline)

        for closings in self._closings.values():
            closings.sort(key=lambda closing: closing[0].at_ns)
        for entries in (*self._probes.values(), *self._lasting.values()):
            entries.sort(key=lambda entry: entry.at_ns)

        self.by_member = {member: self._stops_of(member) for member in past.names}
        self.all = sorted((stop for own in self.by_member.values() for stop in own), key=lambda stop: stop.since_ns)

    def during(self, member: str, since_ns: int, until_ns: int) -> Downtime | None:
        """Return the first stop of a member that can overlap that time."""
        stops = self.by_member.get(member, [])
        index = bisect_right(stops, since_ns, key=lambda stop: stop.until_ns)
        return stops[index] if index < len(stops) and stops[index].since_ns <= until_ns else None

    def _collect(self, timeline: MemberTimeline) -> None:
        for pause in timeline.breaks:
            closing = next((entry for entry in pause.errors if _CLOSED.search(error_of(entry))), None)
            if closing is not None:
                self._closings[pause.peer].append((closing, pause.until_ns))
                # Without the level info, neither a new connection nor the observer's own shutdown is logged.
                if pause.run.shows_raft and min(pause.until_ns, pause.run.last_ns) - closing.at_ns > _RECONNECT_NS:
                    self._lasting[pause.peer].append(closing)

        for entry in timeline.probes:
            self._probes[entry.peer].append(entry)
            # A member that wakes up reports a probe from before its pause, although the peer can be back.
            back_ns = self._past.next_sign_of_life(entry.peer, entry.at_ns) or NEVER
            is_back = back_ns - entry.at_ns <= _RECONNECT_NS
            if _REFUSED.search(error_of(entry)) and timeline.has_joined(entry.at_ns) and not is_back:
                self._lasting[entry.peer].append(entry)

    def _stops_of(self, member: str) -> list[Downtime]:
        timeline = self._past.timelines.get(member)
        stops = list(self._by_own_log(timeline)) if timeline else []
        stops += self._by_peers(member, timeline)

        without_overlap: list[Downtime] = []
        for stop in sorted(stops, key=lambda stop: stop.since_ns):
            if not without_overlap or stop.since_ns >= without_overlap[-1].until_ns:
                without_overlap.append(stop)
        return without_overlap

    def _by_own_log(self, timeline: MemberTimeline) -> Iterator[Downtime]:
        runs = timeline.runs
        stop = None
        for run, following in zip(runs, [*runs[1:], None], strict=False):
            restart = following if following is not None and following.is_begin_seen else None
            # A start that fails does not end a stop, and before the first start that works there is none.
            is_failed_start = run.is_replaying and run.end is not None and not any(state.leader for state in run.states)
            if not is_failed_start:
                if stop is not None:
                    yield stop
                stop = self._ending(timeline, run, restart)
            if stop is None:
                continue

            if restart is not None and (stop.ending is ProcessEnd.UNNOTICED or not self._has_run(stop, run, restart)):
                stop.until_ns = max((restart.raft_start or restart.first).at_ns, stop.since_ns + 1)
            else:
                self._find_end(stop, max(stop.since_ns, run.last.at_ns))
                yield stop
                stop = None
        if stop is not None:
            yield stop

    def _has_run(self, stop: Downtime, run: Run, restart: Run) -> bool:
        """Return whether there was another process between two that the log has."""
        is_ahead = restart.raft_start is not None and restart.raft_start.term > run.term > 0
        seen_ns = self._past.last_sign_of_life(stop.member, restart.since_ns - NS)
        return (is_ahead and run.end is not None) or seen_ns > max(stop.since_ns, run.last_ns) + NS

    def _find_end(self, stop: Downtime, down_ns: int) -> None:
        """End a stop whose next start is in no log. It lasts only while peers keep missing the member."""
        past = self._past
        own = past.timelines.get(stop.member)
        back_ns = past.next_sign_of_life(stop.member, down_ns + _RECONNECT_NS) or NEVER
        if own is not None:
            back_ns = min(back_ns, own.log.next_written_ns(down_ns + _EXACT_NS) or NEVER)

        due_ns = down_ns + FIRST_PROBE_NS
        probes = self._probes[stop.member]
        first = bisect_left(probes, down_ns, key=lambda probe: probe.at_ns)
        for probe in probes[first:]:
            if probe.line.first_ns > min(due_ns, back_ns):
                break
            down_ns = min(max(down_ns, probe.line.last_ns), back_ns)
            due_ns = down_ns + PROBE_NS

        last_ns = min(back_ns, past.end_ns) - _EXACT_NS
        is_watched = any(peer.watches(down_ns, last_ns) for peer in past.timelines.values() if peer is not own)
        stop.is_end_seen = last_ns <= (due_ns if is_watched else down_ns)
        stop.until_ns = max(back_ns if stop.is_end_seen else down_ns, stop.since_ns + 1)

    def _ending(self, timeline: MemberTimeline, run: Run, restart: Run | None) -> Downtime | None:
        """Return the downtime after a process, still without its end; None if the log does not show that it ended."""
        member = timeline.log.member_id
        slack_ns = timeline.log.slack_ns
        if run.end is not None:
            at_ns = run.end.at_ns
            latest_ns = run.last.at_ns + DELAY_NS
            if restart is not None:
                latest_ns = min(latest_ns, max(at_ns, restart.first.at_ns))
            ended = TimeBounds(at_ns - slack_ns, latest_ns)
            return Downtime(member, _logged_ending(run.end), ended, since_ns=at_ns, evidence=[run.end], run=run)
        if restart is None:
            return None

        start = restart.first
        seen_ns = self._past.last_sign_of_life(member, start.at_ns - NS) - DELAY_NS
        last_ns = max(run.last_ns, seen_ns, timeline.log.last_written_ns(start.at_ns))
        closing = self._closing(member, last_ns, start.at_ns, DELAY_NS + slack_ns)
        if closing and not _REFUSED.search(error_of(closing)):
            at_ns = max(closing.at_ns, last_ns)
            ended = TimeBounds(max(last_ns, at_ns - DELAY_NS) - slack_ns, at_ns + slack_ns)
            ending = ProcessEnd.KILLED if _ABRUPT.search(error_of(closing)) else ProcessEnd.CLOSED
            return Downtime(member, ending, ended, since_ns=at_ns, evidence=[closing, start], run=run)
        if not timeline.log.covers(run.last_ns, start.at_ns):
            ended = TimeBounds(last_ns, start.at_ns)
            return Downtime(member, ProcessEnd.UNNOTICED, ended, since_ns=start.at_ns, evidence=[start], run=run)

        probe = _first(self._probes[member], last_ns + _EXACT_NS, start.at_ns)
        ended = TimeBounds(last_ns, (probe or start).at_ns)
        evidence = [start, probe] if probe else [start]
        ending = ProcessEnd.MACHINE_LOST if probe and NO_RESPONSE.search(error_of(probe)) else ProcessEnd.UNNOTICED

        stay = timeline.stay_at(last_ns)
        if stay is not None and stay.run is run and stay.left is None:
            is_too_short_for_probe = start.at_ns - last_ns < FIRST_PROBE_NS
            leader_loss = self._missed(stay, ended) if probe or is_too_short_for_probe else None
            if leader_loss is not None:
                ended, entry = leader_loss
                evidence = [start, entry]
        return Downtime(member, ending, ended, since_ns=ended.latest, evidence=evidence, run=run)

    def _closing(self, member: str, last_ns: int, start_ns: int, margin_ns: int) -> LineEntry | None:
        """Return the first connection that was closed after the last line of a process, and stayed so until the next.

        A member that starts turns its peers away for a moment, and may log nothing afterwards.
        """
        closings = self._closings[member]
        first = bisect_left(closings, last_ns - margin_ns, key=lambda closing: closing[0].at_ns)
        last = bisect_right(closings, start_ns, key=lambda closing: closing[0].at_ns)
        return next((entry for entry, until_ns in closings[first:last] if until_ns >= start_ns - margin_ns), None)

    def _missed(self, stay: Stay, silent: TimeBounds) -> tuple[TimeBounds, LineEntry] | None:
        """Return when a silent member ended at the latest, if the others lost their leader meanwhile, and that line."""
        leadership = self._past.leadership_of(stay)
        timers = self._past.timers(stay.member)
        since_ns, until_ns = silent
        losses = [other.left for other in leadership.last_stays if other.left]
        losses = [entry for entry in losses if since_ns < entry.at_ns <= until_ns]
        if not losses:
            return None

        # One follower alone can have lost a leader that still led the others.
        step_downs = [entry for entry in losses if entry.tag is Tag.STEPPED_DOWN]
        is_leader_involved = stay.member == stay.leader or bool(step_downs)
        if not is_leader_involved and leadership.own is not None and leadership.own.until_ns > until_ns:
            return None

        losses = step_downs or sorted(losses, key=lambda entry: entry.at_ns)
        low_ns = timers.contact_ended(losses[0].at_ns).earliest if is_leader_involved else since_ns
        high_ns = timers.contact_ended(losses[-1].at_ns).latest
        return TimeBounds(max(low_ns, since_ns), max(high_ns, since_ns)), losses[0]

    def _by_peers(self, member: str, timeline: MemberTimeline | None) -> Iterator[Downtime]:
        """Yield the stops for which the member's own log is missing, or has ended."""
        until_ns = 0
        for entry in self._lasting[member]:
            run = None if timeline is None else timeline.run_at(entry.at_ns)
            is_logged = timeline is not None and timeline.log.covers(entry.at_ns, entry.at_ns + _RECONNECT_NS)
            config = self._past.config(entry.own, entry.at_ns + NS)
            if entry.at_ns < until_ns or is_logged or member not in config.members:
                continue

            error = error_of(entry)
            at_ns = entry.at_ns
            if not _REFUSED.search(error):
                ending = ProcessEnd.CUT if _ABRUPT.search(error) else ProcessEnd.CLOSED
                ended = TimeBounds(at_ns - DELAY_NS, at_ns)
                stop = Downtime(member, ending, ended, since_ns=at_ns, evidence=[entry], run=run)
            elif self._past.is_awaited(member, at_ns):
                continue
            else:
                ended = TimeBounds(at_ns - FIRST_PROBE_NS, at_ns)
                stop = Downtime(member, ProcessEnd.REFUSING, ended, since_ns=at_ns, evidence=[entry])

            self._find_end(stop, at_ns)
            until_ns = stop.until_ns + _RECONNECT_NS
            yield stop


def _logged_ending(end: LineEntry) -> ProcessEnd:
    if end.tag is Tag.CRASH:
        return ProcessEnd.CRASHED
    if end.line.msg.startswith("received "):
        return ProcessEnd.SIGNALLED
    if end.line.msg.startswith("data-dir "):
        return ProcessEnd.REMOVED
    return ProcessEnd.SHUT_DOWN


def _first(entries: list[LineEntry], since_ns: int, until_ns: int) -> LineEntry | None:
    index = bisect_left(entries, since_ns, key=lambda entry: entry.at_ns)
    return entries[index] if index < len(entries) and entries[index].at_ns <= until_ns else None
