"""What each member's own log says about it: its processes, the leaders that it followed, and its peers. Pure."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from helios_desktop.core.model.times import TimeBounds
from helios_desktop.etcd.logs.parse.messages import duration_ns
from helios_desktop.etcd.logs.timeline.entries import LineEntry, MemberIds, Tag, read_config
from helios_desktop.etcd.logs.timeline.identities import MemberLog
from helios_protocol.timestamps import NS

NEVER: Final = 2**80
"""This is the end of what lasts until the log ends."""

PROBE_NS: Final = 12 * NS
"""Peers are probed every 5 s, and a failure is reported every 5 s. The first report takes up to `FIRST_PROBE_NS`."""
FIRST_PROBE_NS: Final = 45 * NS

_MAX_TIMEOUT_NS: Final = 50 * NS
"""etcd does not start with a longer election timeout."""
_REPLAY_NS: Final = 2 * NS
"""Changes of the members so early in a log can be old ones, which a start replays."""
_LEAVING: Final = frozenset(
    {Tag.PRE_CANDIDATE, Tag.CANDIDATE, Tag.HIGHER_TERM, Tag.STEPPED_DOWN, Tag.TAKES_OVER, Tag.LOST}
)


@dataclass(frozen=True, slots=True)
class Timers:
    """The limits of the election timeout, and the longest heartbeat interval. Unknown, they span etcd's and k3s'."""

    shortest_ns: int = NS
    longest_ns: int = 5 * NS
    heartbeat_ns: int = NS // 2

    def contact_ended(self, noticed_ns: int) -> TimeBounds:
        """Return when contact ended, if a timeout showed it at that time. That takes one to two election timeouts."""
        heartbeat_ns = min(self.heartbeat_ns, self.shortest_ns // 5)
        earliest_ns = noticed_ns - 2 * self.longest_ns - self.heartbeat_ns
        latest_ns = noticed_ns - self.shortest_ns + 2 * heartbeat_ns
        return TimeBounds(earliest_ns, latest_ns)


class TermAndLeader(NamedTuple):
    """The term and the leader of a member from `at_ns` on. They are 0 and "" if there is none, or if unknown."""

    at_ns: int
    entry: LineEntry
    term: int
    leader: str


@dataclass(slots=True, eq=False)
class Run:
    """One process, or what the log has of it.

    Attributes:
        first: Its first line; `is_begin_seen` if that is its start.
        end: The line with which it shut down or crashed.
        last_ns: It ran until then at least.
        config: The member list with which it began. The earlier ones that it replayed are left out.
        changes: Its later member lists.
        edits: The lines that say who was added, promoted or removed.
    """

    first: LineEntry
    since_ns: int
    is_begin_seen: bool
    last: LineEntry
    last_ns: int = 0
    raft_start: LineEntry | None = None
    end: LineEntry | None = None
    forced: LineEntry | None = None
    is_replaying: bool = False
    """The process never got to the end of its start."""
    config: MemberIds | None = None
    changes: list[tuple[LineEntry, MemberIds]] = field(default_factory=list)
    edits: list[LineEntry] = field(default_factory=list)
    version: str = ""
    term: int = 0
    shows_raft: bool = False
    """Its lines include the level of elections and new connections, so that their absence means something."""
    states: list[TermAndLeader] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class Stay:
    """A time in which a member followed one leader, or was it.

    Attributes:
        ballot: Its vote or candidacy in that term.
        pre_vote: The same in the round before it, which a transfer skips.
        left: The line with which it gave up this leader. None if its process or its log ended first.
    """

    member: str
    run: Run
    term: int
    leader: str
    first: LineEntry
    since_ns: int
    is_begin_seen: bool = True
    ballot: LineEntry | None = None
    pre_vote: LineEntry | None = None
    left: LineEntry | None = None
    handover: LineEntry | None = None

    @property
    def until_ns(self) -> int:
        """When the stay ended, or the last time at which it is known to have lasted."""
        return self.run.last_ns if self.left is None else self.left.at_ns


@dataclass(slots=True, eq=False)
class Break:
    """A time in which a member had no connection from a peer. `errors` are the first lines about it."""

    run: Run
    peer: str
    errors: list[LineEntry]
    until_ns: int = NEVER

    @property
    def since_ns(self) -> int:
        """When the member noticed the break."""
        return self.errors[0].at_ns


@dataclass(slots=True, eq=False)
class MemberTimeline:
    """One member by its own log. All lists are in the order of time."""

    log: MemberLog
    timers: Timers | None = None
    runs: list[Run] = field(default_factory=list)
    stays: list[Stay] = field(default_factory=list)
    breaks: list[Break] = field(default_factory=list)
    probes: list[LineEntry] = field(default_factory=list)
    """The probes of peers that failed."""

    def run_at(self, at_ns: int) -> Run | None:
        """Return the last process that began at or before that time."""
        index = bisect_right(self.runs, at_ns, key=lambda run: run.since_ns)
        return self.runs[index - 1] if index else None

    def watches(self, since_ns: int, until_ns: int) -> bool:
        """Return whether one process would have logged an election or a new connection in all of that time."""
        run = self.run_at(since_ns)
        return run is not None and run.shows_raft and run.last_ns >= max(since_ns, until_ns)

    def campaigns(self, since_ns: int, until_ns: int) -> list[LineEntry]:
        """Return the lines of that time which show that the member has no leader."""
        return [
            entry
            for entry in self.log.between(since_ns, until_ns)
            if entry.tag in {Tag.PRE_CANDIDATE, Tag.CANDIDATE} or entry.line.msg == "serving /health false; no leader"
        ]

    def has_joined(self, at_ns: int) -> bool:
        """Return whether the member is past its very first start, in which members wait for each other."""
        start = self.runs[0].raft_start
        return start is None or start.term > 1 or self.stay_at(at_ns) is not None

    def stay_at(self, at_ns: int) -> Stay | None:
        """Return the last stay that began at or before that time."""
        index = bisect_right(self.stays, at_ns, key=lambda stay: stay.since_ns)
        return self.stays[index - 1] if index else None


def read_timeline(log: MemberLog) -> MemberTimeline:
    """Return the timeline of a member."""
    timeline = MemberTimeline(log)
    for first_ns, last_ns in log.covered:
        processes = _processes(list(log.between(first_ns, last_ns)))
        for entries, following in zip(processes, [*processes[1:], None], strict=False):
            is_start = any(entry.tag in {Tag.START, Tag.RAFT_START} for entry in entries)
            run = Run(entries[0], entries[0].at_ns if is_start else first_ns, is_start, entries[-1])
            written_ns = last_ns if following is None else log.last_written_ns(following[0].at_ns)
            run.last_ns = max(run.last.at_ns, written_ns)
            run.shows_raft = any(entry.line.level == "info" for entry in entries)
            _read_process(timeline, run, entries)
            _read_members(run, entries)
            timeline.runs.append(run)
            timeline.stays += _Follower(log.member_id, run).read(entries)
            timeline.breaks += _breaks(run, entries)
            timeline.probes += _failed_probes(entries)
    return timeline


def _failed_probes(entries: Sequence[LineEntry]) -> Iterator[LineEntry]:
    connected: dict[str, int] = {}
    for entry in entries:
        if entry.tag in {Tag.PEER_UP, Tag.ELECTED}:
            connected[entry.peer] = entry.at_ns
        # The warning is about an earlier probe, so it can come when the peer is back.
        elif entry.tag is Tag.PROBE_FAILED and entry.line.fields.get("error"):
            is_stale = entry.at_ns - connected.get(entry.peer, 0) <= PROBE_NS
            if entry.peer and not is_stale:
                yield entry


def _processes(entries: list[LineEntry]) -> list[list[LineEntry]]:
    processes: list[list[LineEntry]] = []
    for entry in entries:
        if entry.line.msg.startswith("server has ") and entry.tag is Tag.OTHER:
            continue  # the next process writes this before its start line
        if not processes or entry.tag is Tag.START:
            processes.append([])
        processes[-1].append(entry)
    return processes


def _read_process(timeline: MemberTimeline, run: Run, entries: Sequence[LineEntry]) -> None:
    for entry in entries:
        if entry.tag is Tag.START:
            fields = entry.line.fields
            run.version = str(fields.get("etcd-version", ""))
            timeout_ns = duration_ns(fields.get("election-timeout"))
            heartbeat_ns = duration_ns(fields.get("heartbeat-interval"))
            if 0 < heartbeat_ns < timeout_ns <= _MAX_TIMEOUT_NS:
                timeline.timers = Timers(timeout_ns, timeout_ns, heartbeat_ns)
        elif entry.tag is Tag.RAFT_START:
            run.raft_start = entry
        elif entry.tag is Tag.FORCED:
            run.forced = entry
        elif entry.tag is Tag.CRASH or (entry.tag is Tag.SHUTDOWN and run.end is None):
            run.end = entry


def _read_members(run: Run, entries: Sequence[LineEntry]) -> None:
    published = next((entry for entry in entries if entry.tag is Tag.PUBLISHED), None)
    run.is_replaying = run.is_begin_seen and published is None
    if published:
        replayed_ns = published.at_ns
    elif run.is_begin_seen:
        replayed_ns = NEVER
    else:
        replayed_ns = run.since_ns + _REPLAY_NS
    for entry in entries:
        is_replayed = entry.at_ns <= replayed_ns
        if entry.tag in {Tag.ADDED, Tag.PROMOTED, Tag.REMOVED} and entry.peer and not is_replayed:
            run.edits.append(entry)
        elif entry.tag is Tag.CONFIG and (config := read_config(entry.line)).voters:
            if not is_replayed:
                # In etcd 3.5, the line about a promotion does not name the member.
                before = run.changes[-1][1] if run.changes else run.config or config
                run.edits += (
                    replace(entry, tag=Tag.PROMOTED, peer=learner) for learner in before.learners & config.voters
                )
                run.changes.append((entry, config))
            elif published is not None:
                run.config = config


def _breaks(run: Run, entries: Sequence[LineEntry]) -> list[Break]:
    breaks: list[Break] = []
    current: dict[str, Break] = {}
    for entry in entries:
        if entry.tag is Tag.SHUTDOWN:
            break
        if entry.tag is Tag.PEER_UP and entry.peer in current:
            current.pop(entry.peer).until_ns = entry.at_ns
        elif entry.tag is Tag.PEER_DOWN and entry.peer and "error" in entry.line.fields:
            if entry.peer not in current:
                current[entry.peer] = Break(run, entry.peer, [])
                breaks.append(current[entry.peer])
            current[entry.peer].errors.append(entry)
    return breaks


class _Follower:
    """Follows the Raft state of one process through its lines."""

    def __init__(self, own: str, run: Run) -> None:
        self._own = own
        self._run = run
        self._stays: list[Stay] = []
        self._ballot: LineEntry | None = None
        self._pre_vote: LineEntry | None = None
        self._first_leaving: LineEntry | None = None
        self._is_known = run.is_begin_seen

    def read(self, entries: Sequence[LineEntry]) -> list[Stay]:
        for entry in entries:
            if entry.own or entry.tag is Tag.LATE_HEARTBEAT:
                if not self._is_known:
                    self._look_back(entry)
                self._apply(entry)
        return self._stays

    def _look_back(self, entry: LineEntry) -> None:
        """Infer the state in which a log without a start begins. Any change since then would have been logged."""
        run = self._run
        if self._first_leaving is None and entry.tag in _LEAVING:
            self._first_leaving = entry
        first = self._first_leaving

        leader = entry.peer if entry.tag in {Tag.LOST, Tag.TAKES_OVER} else ""
        if entry.tag is Tag.ELECTED and " from " in entry.line.msg:
            leader = entry.line.msg.partition(" from ")[2].partition(" ")[0].lstrip("0")
        elif first is None and entry.tag is Tag.HANDS_OVER:
            leader = self._own
        if not leader:
            has_left_earlier = first is not None and entry.at_ns - first.at_ns > NS
            self._is_known = entry.tag in {Tag.ELECTED, Tag.LEADER} or (has_left_earlier and entry.tag in _LEAVING)
            return

        self._is_known = True
        first = first or entry
        if first.tag in {Tag.LOST, Tag.ELECTED} or first.at_ns - run.since_ns < NS // 100:
            return  # the log can begin between the lines of one change

        if first.tag is Tag.STEPPED_DOWN:
            term = entry.term
        elif first.tag is Tag.CANDIDATE:
            term = first.term - 1  # a candidate has already raised its term
        else:
            term = first.term
        self._stays.append(Stay(self._own, run, term, leader, entry, run.since_ns, is_begin_seen=False))
        run.states[:] = [TermAndLeader(run.since_ns, entry, term, leader)]
        if first.tag is not Tag.HANDS_OVER:
            self._leave(first)

    def _apply(self, entry: LineEntry) -> None:
        tag = entry.tag
        run = self._run
        if tag in {Tag.FOLLOWER, Tag.PRE_CANDIDATE, Tag.CANDIDATE, Tag.LEADER, Tag.ELECTED, Tag.RAFT_START}:
            run.term = entry.term
        if tag in {Tag.PRE_CANDIDATE, Tag.PRE_VOTE}:
            self._pre_vote = entry
        elif tag in {Tag.CANDIDATE, Tag.VOTE}:
            self._ballot = entry
        if tag in _LEAVING:
            self._leave(entry)
        if tag in {Tag.LEADER, Tag.ELECTED}:
            self._follow(entry, entry.peer or self._own)
        elif tag in {Tag.RAFT_START, Tag.LOST, Tag.PRE_CANDIDATE, Tag.CANDIDATE, Tag.VOTE}:
            self._set(entry, run.term or entry.term, "")
        if tag in {Tag.HANDS_OVER, Tag.TAKES_OVER} and self._stays:
            self._stays[-1].handover = entry

    def _leave(self, entry: LineEntry) -> None:
        if self._stays and self._stays[-1].left is None:
            self._stays[-1].left = entry

    def _follow(self, entry: LineEntry, leader: str) -> None:
        last = self._stays[-1] if self._stays else None
        if last is not None and last.left is None and (last.term, last.leader) == (entry.term, leader):
            return
        self._leave(entry)
        stay = Stay(member=self._own, run=self._run, term=entry.term, leader=leader, first=entry, since_ns=entry.at_ns)
        if self._ballot is not None and self._ballot.term == entry.term:
            stay.ballot = self._ballot
            if self._pre_vote is not None and self._pre_vote.term == entry.term - 1:
                stay.pre_vote = self._pre_vote
        self._ballot = None
        self._pre_vote = None
        self._stays.append(stay)
        self._set(entry, entry.term, leader)

    def _set(self, entry: LineEntry, term: int, leader: str) -> None:
        states = self._run.states
        if not states or states[-1].term != term or states[-1].leader != leader:
            states.append(TermAndLeader(entry.at_ns, entry, term, leader))
