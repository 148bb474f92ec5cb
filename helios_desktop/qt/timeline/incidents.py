"""The rows of the timeline: incidents, changes, periods without data, subscriptions, and the start."""

import itertools
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from helios_desktop.core.cluster.incidents.rows import (
    IncidentRow,
    can_affect_writes,
    incident_rows,
    open_rows,
)
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.rule import HEALTH
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.timeline_row import TimelineRow
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.change_text import (
    ChangeLine,
    change_sentence,
    subject_of,
    was_leader_already,
    without_duplicates,
)
from helios_desktop.core.model.event import Event, Gap, MonitorSuspended, one_line
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import INCIDENT_TYPES, Severity
from helios_desktop.core.model.formatting import count_text, length_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.sentences import names_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import TOPIC_NAMES
from helios_desktop.core.recordings.recorded_incidents import read_final_rows
from helios_desktop.qt.timeline.changes import MAX_KEPT, ChangeIndex, ChangeKind, Periods, read_changes
from helios_desktop.qt.wording.event_text import incident_symbol

LISTED: Final = EventFilter(types=INCIDENT_TYPES | {"monitor_suspended", "subscription"})
MAX_LINES: Final = 200
"""Events that are read for the lines below one row."""
LEAD_NS: Final = 12 * NS
"""An incident is recognised some seconds after the first events that belong to it."""
_SHORTEST_GAP_NS: Final = 10 * NS
_SLACK_NS: Final = 2 * NS
_LONGEST_ELECTION_NS: Final = 10 * NS
_NO_END: Final = 2**62
ELECTION_TYPES: Final = frozenset({"state_change", "leader_change", "leader_lost"})
ROUTINE_TYPES: Final = frozenset({"snapshot", "malformed", "clock_changed"})
"""These event types are never a part of an incident."""
_SYMBOLS: Final = {"snapshot": "database", "leader_change": "star", "node_unreachable": "cross"}


@dataclass(frozen=True)
class JournalHistory:
    """Data from the journal: events with their numbers, incidents that ended with their run, and gaps."""

    events: Sequence[tuple[int, Event]] = ()
    final_rows: Sequence[IncidentRow] = ()
    started_ns: int | None = None
    gaps: Sequence[tuple[int, int]] = ()
    changes: ChangeIndex = field(default_factory=ChangeIndex)

    def may_lack(self, chosen: EventFilter) -> bool:
        """Return whether events before the oldest one that was read could match the types and times of a filter."""
        is_cut = len(self.events) >= MAX_KEPT and self.events[0][1].at_ns >= (chosen.since_ns or 0)
        return is_cut and any(map(chosen.matches_type, LISTED.types or ()))


@dataclass
class Entry:
    """One row.

    number:  the event that it stands for, None if there is none
    span_ns: the changes of its `nodes` in this period belong to it, and have no rows of their own; without `nodes`, all
    repeats: the numbers of earlier changes of the same kind, newest first; `earlier` counts all of them
    lines:   what it shows if it is expanded; None until that is needed. `is_cut` if there are more
    """

    key: tuple[str, object]
    since_ns: int
    until_ns: int | None
    strong: str
    quiet: str = ""
    symbol: str = "warning"
    severity: Severity = Severity.NOTICE
    number: int | None = None
    event: Event | None = None
    incident: Incident | None = None
    nodes: frozenset[str] = frozenset()
    is_lasting: bool = False
    row: IncidentRow | None = None
    span_ns: tuple[int, int] | None = None
    repeats: Sequence[int] = ()
    earlier: int = 0
    lines: Sequence[ChangeLine] | None = field(default=None, compare=False, repr=False)
    is_cut: bool = field(default=False, compare=False)

    def as_row(self, now_ns: int) -> TimelineRow:
        """Return what it says at this time."""
        kind = self.key[0] if self.event is None else self.event.type
        text, nodes = f"{one_line(self.strong)} {self.quiet}".strip(), tuple(sorted(self.nodes - {""}))
        return TimelineRow(
            self.since_ns,
            self.severity,
            nodes,
            kind,
            text,
            self.event,
            entry_duration_text(self, now_ns),
            earlier=self.earlier,
        )

    def overlaps(self, event_filter: EventFilter) -> bool:
        """Return whether a part of it is in the time range of the filter."""
        since_ns, until_ns = event_filter.since_ns or 0, event_filter.until_ns or _NO_END
        return self.since_ns < until_ns and (self.until_ns is None or self.until_ns >= since_ns)

    def span_of(self, kind: ChangeKind) -> tuple[int, int] | None:
        """Return the period in which changes of this kind belong to this row; None if they never do."""
        if self.span_ns is None or kind.type in ROUTINE_TYPES:
            return None
        # An error that is not about a member of the incident has its own row.
        is_own = kind.node in self.nodes or (not self.nodes and kind.type != "error")
        return self.span_ns if is_own or kind.type in ELECTION_TYPES else None


def read_history(reader: JournalReader, before: int) -> JournalHistory:
    """Return what the list needs of all events below a number. Runs in the worker's thread."""
    numbers = Search(reader, LISTED).older(before, MAX_KEPT).numbers.tolist()
    events = [(number, event) for number in numbers if (event := reader.event(number)) is not None]
    runs = reader.runs()
    gaps = [(gap.since_ns, gap.until_ns) for gap in reader.gaps()]
    gaps += [(run.ended_ns, later.started_ns) for run, later in itertools.pairwise(runs) if run.ended_ns is not None]
    final = read_final_rows(reader, (event for _number, event in events))
    return JournalHistory(events, final, runs[0].started_ns if runs else None, gaps, read_changes(reader, before))


def incident_entries(
    listed: Iterable[tuple[int, Event]],
    final_rows: Sequence[IncidentRow],
    state: ClusterState,
    known: Mapping[tuple[str, object], Entry],
    now_ns: int,
) -> Iterable[Entry]:
    """Return the rows of incidents. Those of the `known` rows that are over and have not changed are used again."""
    later = {row.incident.key: [row] for row in (*final_rows, *open_rows(state, now_ns))}
    events: dict[tuple[str, int], tuple[int, Event]] = {}  # the number of the first event, and the last event
    for number, event in listed:
        if isinstance(event.body, Incident):
            events[event.body.key] = events.get(event.body.key, (number,))[0], event
    for key, (number, event) in events.items():
        before = known.get(("incident", key))
        if before is not None and before.event is event and not (key in later or before.is_lasting):
            yield before
            continue
        (row,) = incident_rows([event], later.get(key, ()))
        incident, writes = row.incident, row.writes
        if row.is_open and row.what == row.sentence:  # no outage is over, so the present says more
            writes = state.health.writes_text if can_affect_writes(incident) else ""
        # A condition, such as a certificate that expires, lasts for days and causes none of the changes meanwhile.
        rule = RULES.get(incident.cause)
        is_condition = rule is not None and rule.incident_topic != HEALTH
        until_ns = None if row.is_open else row.at_ns + row.duration_ns
        # A restart is only noticed with the next uptime, which can be as late as the event that ends the incident.
        end_ns = _NO_END if until_ns is None else max(until_ns, row.last_ns)
        yield Entry(
            ("incident", key),
            row.at_ns,
            until_ns,
            *_took_over(row.what, incident) or (row.what, writes),
            symbol=incident_symbol(incident),
            severity=row.severity,
            number=number,
            event=event,
            incident=incident,
            nodes=frozenset(node for node in (*incident.nodes, incident.new_leader) if node),
            is_lasting=row.is_open,
            row=row,
            span_ns=None if is_condition else (row.at_ns - _SLACK_NS, end_ns),
        )


def _took_over(sentence: str, incident: Incident) -> tuple[str, str] | None:
    """Return `…; node2 took over` and `after 0.9 to 1.3 s.`, if the election was all that stopped writes."""
    outage = incident.outage
    if outage is None or not sentence.endswith(" took over.") or incident.outage_count > 1:
        return None
    is_short = 0 < outage.shortest_ns <= (outage.longest_ns or 0) <= _LONGEST_ELECTION_NS
    is_election = outage.is_leaderless and outage.is_proved and is_short
    when = f"after {outage.text}."
    return (sentence.removesuffix("."), when) if is_election else None


def explains_gap(entry: Entry, since_ns: int, until_ns: int | None) -> bool:
    """Return whether the row says that no member ran in this time, so that there could be no data."""
    incident, span_ns = entry.incident, entry.span_ns
    if incident is None or span_ns is None:
        return False
    if not any(fault.cause == "stopped" and not fault.is_probable for fault in incident.faults):
        return False
    is_within = span_ns[0] <= since_ns and (until_ns or _NO_END) <= span_ns[1]
    return is_within and incident.votes is not None and not incident.votes.left


def gap_entries(
    listed: Iterable[tuple[int, Event]], past: JournalHistory, blind_spans: Iterable[tuple[int, int | None]]
) -> Iterator[Entry]:
    """Yield the rows of periods without data."""
    for _number, event in listed:
        if isinstance(event.body, MonitorSuspended):
            yield _gap(event.body.since_ns, event.body.until_ns, "Helios Desktop was suspended.")
    for since_ns, until_ns in past.gaps:
        if until_ns - since_ns >= _SHORTEST_GAP_NS:
            yield _gap(since_ns, until_ns, "Nothing was recorded.")
    for since_ns, ended_ns in blind_spans:
        if ended_ns is None or ended_ns - since_ns >= _SHORTEST_GAP_NS:
            yield _gap(since_ns, ended_ns, "The state of the cluster was not reported.")


def _gap(since_ns: int, until_ns: int | None, reason: str) -> Entry:
    span_ns = since_ns, _NO_END if until_ns is None else until_ns + _SLACK_NS
    return Entry(("gap", since_ns), since_ns, until_ns, "No data.", reason, "question", span_ns=span_ns)


def subscription_entries(listed: Iterable[tuple[int, Event]]) -> Iterator[Entry]:
    """Yield a row for each time that the user turned subscriptions off or on."""
    switched: dict[tuple[str, int], tuple[int, Event, list[str]]] = {}
    for number, event in listed:
        if isinstance(event.body, Gap) and event.body.topic is not None:
            key = "off" if event.body.until_ns is None else "on", event.at_ns
            switched.setdefault(key, (number, event, []))[2].append(TOPIC_NAMES[event.body.topic])
    for (word, at_ns), (number, event, names) in switched.items():
        text = f"You turned {word} {'all subscriptions' if len(names) == len(TOPIC_NAMES) else names_text(names)}."
        yield Entry((word, at_ns), at_ns, at_ns, text, symbol="switch", number=number, event=event)


def start_entry(started_ns: int, sentence: str, changes: ChangeIndex, read: Callable[[int], Event | None]) -> Entry:
    """Return the oldest row, which also names the leader if one was reported at once."""
    entry = Entry(("start", 0), started_ns, started_ns, sentence, symbol="plus")
    first = changes.within(lambda kind: (0, started_ns + LEAD_NS) if kind.type == "leader_change" else None)
    event = read(first[0]) if first else None
    if event is not None and was_leader_already(event):
        entry.quiet = " ".join(change_sentence(event, event.node)).strip(" .") + "."
        entry.number, entry.span_ns, entry.nodes = first[0], (0, event.at_ns), frozenset({event.node})
        entry.lines = ()
    return entry


class ChangeRows:
    """Makes the rows of the changes that belong to none of `others`."""

    def __init__(self, others: Sequence[Entry]) -> None:
        self._others = others
        self._taken: dict[ChangeKind, Periods] = {}

    def entries(
        self,
        changes: ChangeIndex,
        event_filter: EventFilter,
        read: Callable[[int], Event | None],
        titles: Mapping[str, str],
        is_match: Callable[[int], bool] | None,
    ) -> list[Entry]:
        """Return one row per type and node, and one for all snapshots, with the latest change in the filter's range.

        is_match: whether to list the change with this number; None lists all that add something to the others
        """
        groups: dict[ChangeKind, list[int]] = {}
        dropped = Counter[ChangeKind]()
        since_ns, until_ns = event_filter.since_ns, event_filter.until_ns
        for kind, (numbers, at_ns, earlier) in changes.kinds.items():
            if kind not in self._taken:
                self._taken[kind] = Periods([span for other in self._others if (span := other.span_of(kind))])
            is_listed = ~self._taken[kind].contain(at_ns) & (at_ns >= (since_ns or 0)) & (at_ns < (until_ns or _NO_END))
            group, listed = kind._replace(node="") if kind.type == "snapshot" else kind, numbers[is_listed].tolist()
            groups.setdefault(group, []).extend(listed if is_match is None else filter(is_match, reversed(listed)))
            dropped[group] += earlier if is_listed[0] and is_match is None else 0
        rows: dict[int, Entry] = {}
        for group, listed in groups.items():
            listed.sort(reverse=True)
            if listed and (event := read(listed[0])) is not None:
                words = change_sentence(event, subject_of(event, titles))
                row = rows[listed[0]] = event_entry(("change", group), listed[0], event, words)
                row.repeats, row.earlier = listed[1 : MAX_LINES + 1], len(listed) - 1 + dropped[group]
        events = [(number, row.event) for number, row in rows.items() if row.event is not None]
        return [rows[number] for number, _event in (without_duplicates(events) if is_match is None else events)]


def event_entry(key: tuple[str, object], number: int, event: Event, words: tuple[str, str]) -> Entry:
    """Return the row of one event."""
    symbol = _SYMBOLS.get(event.type, "dot" if event.severity < Severity.WARNING else "warning")
    return Entry(
        key, event.at_ns, event.at_ns, *words, symbol, event.severity, number, event, nodes=frozenset({event.node})
    )


def outage_lines(incident: Incident) -> list[ChangeLine]:
    """Return a line for the loss of the quorum, which no server sends as an event; none if it was not lost."""
    votes, outage = incident.votes, incident.outage
    if votes is None or votes.left >= votes.quorum or outage is None or not outage.is_proved:
        return []
    text = (
        f"Quorum lost, writes stopped: {votes.left} of {count_text(votes.voters, 'vote')} left, {votes.quorum} needed"
    )
    return [ChangeLine(-MAX_LINES, outage.began_ns[1], text)]


def line_count_text(entry: Entry) -> str:
    """Return how much there is below a row: `20 earlier`, `5 events`, or ""."""
    if entry.earlier:
        return f"{count_text(entry.earlier)} earlier"
    if not entry.lines:
        return ""
    return f"{count_text(len(entry.lines))}+ events" if entry.is_cut else count_text(len(entry.lines), "event")


def entry_duration_text(entry: Entry, now_ns: int) -> str:
    """Return how long the entry lasted, or lasts until now; "" for something without a duration."""
    if entry.row is not None:
        return entry.row.duration
    until_ns = now_ns if entry.until_ns is None else entry.until_ns
    return length_text(entry.since_ns, until_ns) if until_ns > entry.since_ns else ""
