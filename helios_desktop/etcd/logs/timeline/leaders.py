"""The timelines of all members side by side: who led when, and who was a member. Pure."""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise
from typing import Final, TypeVar

from helios_desktop.core.model.times import RangeNs, TimeBounds
from helios_desktop.etcd.logs.history import LoggedFault
from helios_desktop.etcd.logs.parse.thinning import merge_spans
from helios_desktop.etcd.logs.timeline.entries import LineEntry, MemberIds, Tag, as_id
from helios_desktop.etcd.logs.timeline.identities import ClusterLogs
from helios_desktop.etcd.logs.timeline.members import NEVER, MemberTimeline, Run, Stay, Timers, read_timeline
from helios_protocol.timestamps import NS

T = TypeVar("T")

DELAY_NS: Final = NS // 4
"""A member that works can take this long to log what a peer did."""

NO_RESPONSE: Final = re.compile("timeout|deadline exceeded|no route to host|is unreachable|host is down")

_SIGNS_OF_LIFE: Final = frozenset(
    {Tag.PEER_UP, Tag.GOT_VOTE, Tag.GOT_RESPONSE, Tag.HIGHER_TERM, Tag.REFUSED, Tag.PRE_VOTE, Tag.ELECTED}
)


@dataclass(eq=False)
class LoggedLeadership:
    """One leader in one term. `stays` are those of all members with it, the earliest first.

    Attributes:
        elected: When it won. None if no log shows the election, but only its result.
    """

    term: int
    leader: str
    stays: list[Stay] = field(default_factory=list)
    elected: TimeBounds | None = None
    following: "LoggedLeadership | None" = None

    @property
    def since_ns(self) -> int:
        """When the member is first known to have led."""
        return self.stays[0].since_ns

    @cached_property
    def own(self) -> Stay | None:
        """The stay of the leader itself."""
        return next((stay for stay in self.stays if stay.member == self.leader), None)

    @property
    def is_forced(self) -> bool:
        """Whether the leader was started with `--force-new-cluster`."""
        return self.own is not None and self.own.run.forced is not None

    @cached_property
    def last_stays(self) -> list[Stay]:
        """The last stay of each member."""
        return list({stay.member: stay for stay in self.stays}.values())


class ClusterPast:
    """What the logs of a cluster say, with corrected clocks. Members are named by their ids."""

    def __init__(self, cluster: ClusterLogs) -> None:
        self.names = cluster.names
        self.end_ns = max(log.covered[-1][1] for log in cluster.logs.values())
        self.timelines = {member: read_timeline(log) for member, log in cluster.logs.items()}
        self._timers = next((timeline.timers for timeline in self.timelines.values() if timeline.timers), Timers())
        setbacks = [setback for timeline in self.timelines.values() for setback in _setbacks(timeline)]
        self.setbacks = [(member, run, before) for member, run, before in setbacks if not _is_above(run, before)]
        self.clocks_set_back = sorted({self.name(member) for member, run, before in setbacks if _is_above(run, before)})
        self.leaderships = self._leaderships()
        self._leadership_of = {stay: leadership for leadership in self.leaderships for stay in leadership.stays}
        self._configs = {member: _configs(timeline) for member, timeline in self.timelines.items()}
        self._all_configs = sorted((item for own in self._configs.values() for item in own), key=lambda item: item[0])
        self._first_config = self._guess_config()
        self._life: dict[str, list[int]] = defaultdict(list)
        for member, log in cluster.logs.items():
            for entry in log.entries:
                if entry.tag in _SIGNS_OF_LIFE and entry.peer != member:
                    self._life[entry.peer].append(entry.at_ns)
        for times in self._life.values():
            times.sort()

    def name(self, member: str) -> str:
        """Return the name of a member."""
        return self.names.get(member, member)

    def timers(self, member: str) -> Timers:
        """Return the timers of a member. If its start is missing, they are those of another one."""
        timeline = self.timelines.get(member)
        return (timeline and timeline.timers) or self._timers

    def leadership_of(self, stay: Stay) -> LoggedLeadership:
        """Return the leadership that a stay belongs to."""
        return self._leadership_of[stay]

    def next_sign_of_life(self, member: str, after_ns: int) -> int | None:
        """Return when a peer next got a message or a connection from that member."""
        times = self._life.get(member, [])
        index = bisect_right(times, after_ns)
        return times[index] if index < len(times) else None

    def last_sign_of_life(self, member: str, before_ns: int) -> int:
        """Return when a peer last got a message or a connection from that member; 0 if none did."""
        times = self._life.get(member, [])
        index = bisect_left(times, before_ns)
        return times[index - 1] if index else 0

    def is_awaited(self, member: str, at_ns: int) -> bool:
        """Return whether the member was added, and had shown no sign of life by then."""
        return member not in self._first_config.members and (self.next_sign_of_life(member, 0) or NEVER) > at_ns

    def config(self, member: str, at_ns: int) -> MemberIds:
        """Return the member list of a member at that time; if its log has none by then, that of the others."""
        for configs in (self._configs.get(member, []), self._all_configs):
            if index := bisect_right(configs, at_ns, key=lambda item: item[0]):
                return configs[index - 1][1]
        return self._first_config

    def blocking(self, member: str, at_ns: int) -> int:
        """Return how many voters have to be lost for the rest to have no quorum."""
        voters = len(self.config(member, at_ns).voters)
        # Without a member list, some members may just not be mentioned.
        return ((voters if self._all_configs else max(voters, 3)) + 1) // 2

    def _guess_config(self) -> MemberIds:
        """Return the member list before the first one that a log has."""
        entries = [entry for timeline in self.timelines.values() for entry in timeline.log.entries]
        if not self._all_configs:
            gone = {entry.peer for entry in entries if entry.tag is Tag.REMOVED}
            return MemberIds(frozenset(filter(as_id, self.names)) - gone)

        first_ns, first = self._all_configs[0]
        runs = (run for timeline in self.timelines.values() for run in timeline.runs)
        edits = [edit for run in runs for edit in run.edits if edit.at_ns <= first_ns + DELAY_NS]
        added = {edit.peer for edit in edits if edit.tag is Tag.ADDED}
        removed = {edit.peer for edit in edits if edit.tag is Tag.REMOVED}
        earlier_entries = (entry for entry in entries if entry.at_ns < first_ns)
        mentioned = {entry.peer for entry in earlier_entries if entry.tag in {Tag.ASKED, Tag.LOST}}
        return MemberIds((first.voters | removed | mentioned) - added, first.learners - added)

    def _leaderships(self) -> list[LoggedLeadership]:
        # After a restore, the terms begin again.
        epochs = sorted(run.since_ns for member, run, before in self.setbacks if self._is_restored(member, run, before))
        found: dict[tuple[int, int, str], LoggedLeadership] = {}
        stays = (stay for timeline in self.timelines.values() for stay in timeline.stays)
        for stay in sorted(stays, key=lambda stay: stay.since_ns):
            key = (bisect_right(epochs, stay.since_ns), stay.term, stay.leader)
            found.setdefault(key, LoggedLeadership(stay.term, stay.leader)).stays.append(stay)
        leaderships = [found[key] for key in sorted(found, key=lambda key: (*key[:2], found[key].since_ns))]
        for leadership in leaderships:
            leadership.elected = self._elected(leadership)
        for leadership, following in pairwise(leaderships):
            leadership.following = following
        return leaderships

    def _is_restored(self, member: str, run: Run, before: Run) -> bool:
        """Return whether the member then took part in an election for a term that it had been in before."""
        stays = self.timelines[member].stays
        index = bisect_left(stays, run.since_ns, key=lambda stay: stay.since_ns)
        return index < len(stays) and stays[index].ballot is not None and stays[index].term <= before.term

    def _elected(self, leadership: LoggedLeadership) -> TimeBounds | None:
        for stay in sorted(leadership.stays, key=lambda stay: stay.first.tag is not Tag.LEADER):
            slack_ns = self.timelines[stay.member].log.slack_ns
            if stay.first.tag is Tag.LEADER:
                return TimeBounds(stay.since_ns - slack_ns, stay.since_ns + slack_ns)
            if stay.ballot is not None and not self._may_be_late(stay):
                return TimeBounds(stay.ballot.at_ns - DELAY_NS - slack_ns, stay.since_ns + slack_ns)
        return None

    def _may_be_late(self, stay: Stay) -> bool:
        """Return whether a leader learned of an election from others. After a pause, that can be long over."""
        before = self.timelines[stay.member].stay_at(stay.since_ns - 1)
        if before is None or before.leader != stay.member or before.handover or before.left is None:
            return False
        return before.left.tag is Tag.HIGHER_TERM and stay.since_ns - before.left.at_ns < DELAY_NS


class FaultTimes:
    """When members had any of some faults. The name "" stands for any member."""

    def __init__(self, faults: Iterable[LoggedFault]) -> None:
        spans: dict[str, list[RangeNs]] = defaultdict(list)
        for fault in faults:
            for name in ("", *fault.members):
                spans[name].append((fault.since_ns, NEVER if fault.until_ns is None else fault.until_ns))
        self._spans = {name: merge_spans(own, 0) for name, own in spans.items()}

    def overlap(self, name: str, since_ns: int, until_ns: int | None) -> bool:
        """Return whether the member had one at any point of that time."""
        spans = self._spans.get(name, [])
        index = bisect_right(spans, NEVER if until_ns is None else until_ns, key=lambda span: span[0])
        return index > 0 and spans[index - 1][1] >= since_ns


def _setbacks(timeline: MemberTimeline) -> Iterator[tuple[str, Run, Run]]:
    """Yield the member and each of its processes that began with a lower term than the one before it had."""
    for before, run in pairwise(run for run in timeline.runs if run.term or run.raft_start):
        # A member can end between logging a term and saving it.
        if run.raft_start is not None and run.raft_start.term < max(before.term - 1, min(before.term, 2)):
            yield timeline.log.member_id, run, before


def _is_above(run: Run, other: Run) -> bool:
    """Return whether a process wrote to a file before another one. If its times are later, the clock was set back."""
    start = (run.raft_start or run.first).line
    line = other.last.line
    return start.file == line.file and start.number < line.number


def _configs(timeline: MemberTimeline) -> list[tuple[int, MemberIds]]:
    configs = []
    for run in timeline.runs:
        if run.config is not None:
            configs.append((run.since_ns, run.config))
        configs += [(entry.at_ns, config) for entry, config in run.changes]
    return configs


def in_series(items: Iterable[T], is_next: Callable[[T, T], bool]) -> Iterator[Sequence[T]]:
    """Yield the items in groups, in which each one is the next of the one before it."""
    series: list[T] = []
    for item in items:
        if series and not is_next(series[-1], item):
            yield series
            series = []
        series.append(item)
    if series:
        yield series


def error_of(entry: LineEntry) -> str:
    """Return the error in a line, "" if it has none."""
    return str(entry.line.fields.get("error", ""))
