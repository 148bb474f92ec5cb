"""The rows that do not follow from one event alone. They are few, and are kept in memory.

These are faults and outages, periods without data, the start, and the events that one of those may already say.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate, chain, groupby, pairwise
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.incidents.rows import IncidentRow, final_rows, incident_row, open_rows
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.manifest import MissingSpan
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.writer import NOT_FETCHED
from helios_desktop.core.model.change_text import was_leader_already
from helios_desktop.core.model.event import (
    ConnectionEvent,
    Event,
    Fact,
    Gap,
    LatencyRise,
    LeaderChange,
    MonitorSuspended,
    NodeReach,
    NodeRestarted,
    one_line,
)
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import length_text
from helios_desktop.core.model.incident import CALM_NS, Incident
from helios_desktop.core.model.report import Role, role_of
from helios_desktop.core.model.sentences import as_sentence, members_text, names_text
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.timeline.faults import END_UNKNOWN, rows_of_incident
from helios_desktop.core.timeline.row import Row, RowKind, event_row
from helios_protocol.message_types import SUBSCRIPTIONS
from helios_protocol.messages import StateChange
from helios_protocol.names import sorted_names
from helios_protocol.timestamps import NS, EpochNs

CONTEXT_TYPES: Final = frozenset(
    {"leader_change", "node_restarted", "node_crashed", "status_timeout", "connection_lost", "gap"}
    | {"connection_failed", "monitor_suspended", "subscription", "latency_rise", "latency_rise_ended"}
)
"""The events whose rows are made here."""
_SAME_TIME_NS: Final = 12 * NS
"""Two status periods, and a little more."""
_TOGETHER_NS: Final = 2 * NS
_SHORTEST_GAP_NS: Final = 10 * NS
_NO_END: Final = 2**62

Period = tuple[int, int]


class _Periods:
    """Periods by name, which may overlap."""

    def __init__(self, named: Iterable[tuple[str, Period]]) -> None:
        self._periods: dict[str, tuple[Sequence[int], list[int]]] = {}
        for name, own in groupby(sorted(named), lambda item: item[0]):
            starts_ns, ends_ns = zip(*(period for _name, period in own), strict=True)
            self._periods[name] = starts_ns, list(accumulate(ends_ns, max))

    def cover(self, name: str, period: Period, late_ns: int = _SAME_TIME_NS) -> bool:
        """Return whether one of that name contains the period, as far as reports can tell."""
        starts_ns, ends_ns = self._periods.get(name, ((), ()))
        begun = bisect_right(starts_ns, period[0] + _SAME_TIME_NS)
        return begun > 0 and period[1] <= ends_ns[begun - 1] + late_ns


def _period(row: Row) -> Period:
    return row.at_ns, _NO_END if row.is_lasting else row.until_ns


def _with_end(row: Row, until_ns: int) -> Row:
    duration = length_text(row.at_ns, until_ns) if until_ns > row.at_ns else ""
    end_ns = None if row.is_lasting else until_ns
    return replace(row, duration=duration, duration_ns=max(0, until_ns - row.at_ns), end_ns=end_ns)


def _without_end(row: Row) -> Row:
    return replace(row, end_ns=None, is_end_unknown=True)


def _no_data(since_ns: int, until_ns: int | None, reason: str) -> Row:
    key = f"no data {since_ns}"
    row = Row(key=key, at_ns=since_ns, kind=RowKind.OTHER, type="no_data", subject="No data.", rest=reason)
    return replace(row, is_lasting=True) if until_ns is None else _with_end(row, until_ns)


def note_row(note: Note) -> Row:
    """Return the row of a note or a bookmark."""
    subject = one_line(note.text) or "Bookmark"
    row = Row(key=f"note {note.id}", at_ns=note.at_ns, kind=RowKind.NOTES, type="note", subject=subject, note=note)
    return row if note.until_ns is None else _with_end(row, note.until_ns)


class Context:
    """Builds the timeline rows that depend on more than one event, such as incidents and periods without data.

    Call `set_runs` if there are finished monitoring runs, then `add` for each event, and `rows` for the result.

    Args:
        is_recorded: Whether the oldest row says "Recording started." instead of "Monitoring started."

    Attributes:
        first_ns: When the first observation was received. The caller sets it; while it is None, there is no start row.
    """

    def __init__(self, *, is_recorded: bool) -> None:
        self.first_ns: EpochNs | None = None
        self._begin = "Recording started." if is_recorded else "Monitoring started."
        self._events: dict[int, tuple[Row, Fact]] = {}
        self._elected: dict[int, Row] = {}  # what new leaders sent themselves
        self._incidents: dict[tuple[str, int], tuple[int, list[Row]]] = {}  # with the number of the last event
        self._final: dict[tuple[str, int], IncidentRow] = {}
        self._cut_rises: dict[LatencyRise, int] = {}
        self._blind: dict[int, int] = {}
        self._ends_ns: list[EpochNs] = []
        self._missing: Sequence[MissingSpan] = ()
        self._settled: list[Row] = []
        self._settled_for: object = None

    @property
    def reported_wins(self) -> Mapping[int, Row]:
        """The rows in which a node itself reported that it became leader, by the number of their event."""
        return self._elected

    def add(self, number: int, event: Event) -> None:
        """Remember an event about an incident, a won election or one of `CONTEXT_TYPES`. Others are ignored.

        Args:
            number: The number of the event in the log; -1 for an incident from before the first event.
            event: The event. Per incident, the event with the highest number counts.
        """
        body = event.body
        if isinstance(body, Incident):
            if number >= self._incidents.get(body.key, (-1,))[0]:
                known = None if body.is_closed else self._final.get(body.key)
                self._incidents[body.key] = number, list(rows_of_incident(known or incident_row(body, event.at_ns)))
        elif event.type in CONTEXT_TYPES:
            row = event_row(number, event)
            self._events[number] = replace(row, kind=RowKind.OTHER) if was_leader_already(event) else row, body
        elif isinstance(body, StateChange) and not event.is_derived and role_of(body.new_state) is Role.LEADER:
            self._elected[number] = event_row(number, event)
        else:
            return
        self._settled_for = None

    def set_runs(self, ends: Iterable[ClusterState], missing: Sequence[MissingSpan]) -> None:
        """Replace what is known about the finished runs. Call it before adding their events.

        A run is one session of the monitor, from its start to its stop. A journal can contain several.

        Args:
            ends: The last state of each finished run, oldest first.
            missing: The periods that were not recorded.
        """
        self._missing = missing
        self._settled_for = None
        self._ends_ns = []
        self._blind = {}
        for state in ends:
            if not self._ends_ns:
                self._begin = SOURCES[state.source].wording.begin or self._begin
            self._ends_ns.append(state.now_ns)
            self._cut_rises |= _rising(state)
            self._blind |= {span.since_ns: span.until_ns or state.now_ns for span in state.blind_spans}
            for known in final_rows(state):
                self._final[known.incident.key] = known
        self._ends_ns.sort()

    def keep(self, is_kept: Callable[[int], bool]) -> None:
        """Forget each event for whose number `is_kept` returns False."""
        for known in (self._events, self._elected):
            for number in [number for number in known if not is_kept(number)]:
                del known[number]
                self._settled_for = None
        for key in [key for key, (number, _rows) in self._incidents.items() if number >= 0 and not is_kept(number)]:
            del self._incidents[key]
            self._settled_for = None

    def rows(self, live: ClusterState | None, now_ns: EpochNs) -> list[Row]:
        """Return the rows, in no order. Unless something has changed, only the ongoing rows are built again.

        Args:
            live: The current state of a live cluster; None for a file.
            now_ns: The current time, which ends the durations of the rows that still last.
        """
        if live is None:
            incidents = []
        elif live.is_disconnected:
            incidents = final_rows(live)
        else:
            incidents = open_rows(live, now_ns)
        lasting = [row for known in incidents for row in rows_of_incident(known)]
        shape = (
            self.first_ns,
            live and live.blind_spans,
            list(_rising(live)),
            [(row.key, row.at_ns, row.is_lasting) for row in lasting],
        )
        if shape != self._settled_for:
            self._settled = list(self._settle(live, lasting))
            self._settled_for = shape
        return [_with_end(row, now_ns) if row.is_lasting else row for row in self._settled] + lasting

    def _settle(self, live: ClusterState | None, lasting: Sequence[Row]) -> Iterator[Row]:
        """Yield all rows except those of open incidents."""
        open_keys = {incident.key for incident in live.open_incidents} if live else set()
        over = [row for key, (_number, rows) in self._incidents.items() if key not in open_keys for row in rows]
        yield from over
        events = [self._events[number] for number in sorted(self._events)]
        faults = _Periods((row.fault.node, _period(row)) for row in (*over, *lasting) if row.fault is not None)
        # Where several rows would say that nothing was seen, the one that knows the reason stays.
        gaps = [
            _no_data(gap.since_ns, gap.until_ns, one_line(as_sentence(f"nothing was recorded: {gap.reason_text}")))
            for gap in self._missing
            if gap.lost or gap.reason != NOT_FETCHED or gap.until_ns - gap.since_ns >= _SHORTEST_GAP_NS
        ]
        changed = {row.key: row for row in chain(_subscriptions(events), self._start(events))}
        for row, body in events:
            if isinstance(body, MonitorSuspended):
                gap = _no_data(body.since_ns, body.until_ns, "Helios Desktop was suspended.")
                changed[row.key] = replace(gap, key=row.key, type=row.type, event=row.event, observer=row.observer)
        changed |= {row.key: row for row in self._disconnections(events, faults, is_live=live is not None)}
        silent = [*gaps, *(row for row in changed.values() if row.duration_ns or row.is_lasting)]
        explained = _Periods(("", _period(row)) for row in (*silent, *filter(_leaves_nobody, (*over, *lasting))))
        blind = self._blind | {span.since_ns: span.until_ns for span in (live.blind_spans if live else ())}
        gaps += (
            self._cut_off(_no_data(since_ns, until_ns, "The state of the cluster was not reported."))
            for since_ns, until_ns in blind.items()
            if (until_ns or _NO_END) - since_ns >= _SHORTEST_GAP_NS
            and not explained.cover("", (since_ns, until_ns or _NO_END))
        )
        yield from gaps
        changed |= _latency_rises(events, _rising(live), self._cut_rises)
        is_redundant = self._is_redundant(events, faults, _Periods(("", _period(row)) for row in (*silent, *gaps)))
        for row, body in events:
            if row.key not in changed:
                yield replace(row, kind=RowKind.STEPS) if is_redundant(row, body) else row
        yield from changed.values()

    def _is_redundant(
        self, events: Sequence[tuple[Row, Fact]], faults: _Periods, silent: _Periods
    ) -> Callable[[Row, Fact], bool]:
        """Return the test of whether an event adds nothing to another row."""
        elected = _Periods((f"{_name(row)} {row.term or 0}", _period(row)) for row in self._elected.values())
        repeated = _repeated_wins([*self._elected.values(), *(row for row, _body in events if row.is_election)])
        crashes = _Periods((_name(row), _period(row)) for row, _body in events if row.type == "node_crashed")

        def is_redundant(row: Row, body: Fact) -> bool:
            node = _name(row)
            period = _period(row)
            match body:
                case LeaderChange(term=term):
                    is_reported = any(elected.cover(f"{node} {known or 0}", period) for known in (term, None))
                    return is_reported or row.key in repeated
                case NodeRestarted():  # it is only noticed with the next uptime
                    return faults.cover(node, period, CALM_NS) or crashes.cover(node, period)
                case NodeReach():
                    return faults.cover(node, period) or silent.cover("", period, 0)
                case Gap(cause=cause):
                    return cause != "lost"
                case _:
                    return isinstance(body, ConnectionEvent | LatencyRise)

        return is_redundant

    def _start(self, events: Sequence[tuple[Row, Fact]]) -> Iterator[Row]:
        """Yield the oldest row, which also names the leader if one was reported at once."""
        if (at_ns := self.first_ns) is None:
            return
        start = Row(key="begin", at_ns=at_ns, kind=RowKind.OTHER, type="start", subject=self._begin)
        first = next((row for row, body in events if isinstance(body, LeaderChange)), None)
        if first is not None and first.kind is RowKind.OTHER and 0 <= first.at_ns - at_ns <= _SAME_TIME_NS:
            start = replace(start, rest=f"{first.text.removesuffix('.')}.")
            yield replace(first, kind=RowKind.STEPS)
        yield start

    def _disconnections(self, events: Sequence[tuple[Row, Fact]], faults: _Periods, *, is_live: bool) -> Iterator[Row]:
        """Yield one row for the connections that were lost together, unless faults of their nodes explain that."""
        groups: list[list[Row]] = []
        open_until_ns: dict[str, EpochNs] = {}  # further attempts belong to the same row
        back_ns = defaultdict[str, list[int]](list)
        for row, body in events:
            if isinstance(body, Gap) and body.cause == "disconnected":
                back_ns[row.observer].append(row.at_ns)
                open_until_ns.pop(row.observer, None)
            elif isinstance(body, ConnectionEvent) and open_until_ns.get(row.observer, 0) < row.at_ns:
                open_until_ns[row.observer] = _next(self._ends_ns, row.at_ns)
                if faults.cover(_name(row), _period(row), 0):
                    continue
                if not groups or not 0 <= row.at_ns - groups[-1][0].at_ns <= _TOGETHER_NS:
                    groups.append([])
                groups[-1].append(row)
        for group in groups:
            first = group[0]
            until_ns = max(
                min(_next(back_ns[row.observer], row.at_ns), _next(self._ends_ns, row.at_ns)) for row in group
            )
            names = members_text(sorted_names({_name(row) for row in group}))
            verb = "could not connect" if first.type == "connection_failed" else "lost its connection"
            row = replace(
                first,
                severity=Severity.WARNING,
                nodes=tuple(sorted_names({node for row in group for node in row.nodes})),
                subject=one_line(f"Helios Desktop {verb} to {names}{'' if first.rest.startswith('(') else '.'}"),
            )
            yield replace(row, is_lasting=is_live) if until_ns == _NO_END else self._cut_off(_with_end(row, until_ns))

    def _cut_off(self, row: Row) -> Row:
        """Mark the end of a period as unknown if it is only the end of a run."""
        return _without_end(row) if row.end_ns in self._ends_ns else row


def _name(row: Row) -> str:
    return row.nodes[0] if row.nodes else row.observer


def _repeated_wins(wins: Iterable[Row]) -> set[str]:
    """Return the keys of the wins that name the node and the term of the win before, however much later.

    Only neighbours are compared, because terms begin again in a cluster that has lost its data.
    """
    pairs = pairwise(sorted(wins, key=attrgetter("position")))
    return {row.key for before, row in pairs if before.nodes == row.nodes and before.term in (None, row.term)}


def _next(times_ns: Sequence[int], at_ns: int) -> int:
    """Return the first of the sorted times from `at_ns` on."""
    place = bisect_right(times_ns, at_ns - 1)
    return times_ns[place] if place < len(times_ns) else _NO_END


def _leaves_nobody(row: Row) -> bool:
    """Return whether the row says that no member ran, so that there could be no data."""
    fault = row.fault
    votes = row.incident and row.incident.votes
    return bool(fault and fault.cause == "stopped" and not fault.is_probable and votes and not votes.left)


def _rising(state: ClusterState | None) -> dict[LatencyRise, int]:
    """Return the rises that last, each with the time of its last value."""
    levels = (
        level for observer in (state.observers.values() if state else ()) for level in observer.latency_levels.values()
    )
    return {level.rise: level.last_ns for level in levels if level.rise}


def _latency_rises(
    events: Iterable[tuple[Row, Fact]], lasting: Collection[LatencyRise], cut_ns: Mapping[LatencyRise, int]
) -> Iterator[tuple[str, Row]]:
    """Yield one row per rise, after the key of the row that it replaces: that of the message with the peak."""
    peaks: dict[object, Row] = {}
    latest: dict[object, LatencyRise] = {}
    for row, body in events:
        if isinstance(body, LatencyRise):
            key = row.observer, body.rpc, body.since_ns
            latest[key] = body
            if body.until_ns is None:
                peaks[key] = row
    for name, peak in peaks.items():
        rise = latest[name]
        row = replace(peak, key=f"rise {name}", at_ns=rise.since_ns, is_lasting=rise in lasting)
        row = _with_end(row, rise.until_ns or cut_ns.get(rise, peak.at_ns))
        if not (rise.is_end_seen or row.is_lasting):
            row = replace(_without_end(row), rest=END_UNKNOWN, duration=row.duration and f"> {row.duration}")
        yield peak.key, row


def _subscriptions(events: Iterable[tuple[Row, Fact]]) -> Iterator[Row]:
    """Yield one row for the subscriptions that the user turned off or on together."""
    switched: dict[tuple[str, int], tuple[Row, list[str]]] = {}
    for row, body in events:
        if row.type == "subscription" and isinstance(body, Gap) and body.topic is not None:
            key = "off" if body.until_ns is None else "on", row.at_ns
            switched.setdefault(key, (row, []))[1].append(SUBSCRIPTIONS[body.topic].name)
    for (word, _at_ns), (row, names) in switched.items():
        what = "all" if len(names) == len(SUBSCRIPTIONS) else names_text(names)
        yield replace(row, subject=f"Subscription{'s' if names[1:] else ''} turned {word}: {what}.", nodes=())
