"""The rows of the timeline: incidents, changes, periods without data, subscriptions, and the start."""

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.rule import HEALTH, Scope
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event import Event, Gap, MonitorSuspended
from helios_desktop.core.model.event_filter import EventFilter, PatternError, TextMatcher, matches_event
from helios_desktop.core.model.event_types import PERIODIC_TYPES, Severity
from helios_desktop.core.model.formatting import count_text, length_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.incident_list import INCIDENT_TYPES, incident_rows
from helios_desktop.core.model.sentences import as_sentence, names_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import TOPIC_NAMES
from helios_desktop.qt.timeline.changes import ChangeIndex, ChangeKind, Periods, read_changes
from helios_desktop.qt.wording.change_text import (
    ChangeLine,
    change_sentence,
    subject_of,
    was_leader_already,
    without_duplicates,
)
from helios_desktop.qt.wording.event_text import incident_symbol

LISTED: Final = EventFilter(types=INCIDENT_TYPES | {"monitor_suspended", "subscription"})
INCIDENT_EVENTS: Final = EventFilter(hidden_types=PERIODIC_TYPES | INCIDENT_TYPES | {"snapshot", "connection"})
_MAX_LISTED: Final = 2_000
MAX_LINES: Final = 200
"""Events that are read for the lines below one row."""
LEAD_NS: Final = 12 * NS
"""An incident is recognised some seconds after the first events that belong to it."""
_SHORTEST_GAP_NS: Final = 10 * NS
_SLACK_NS: Final = 2 * NS
_LONGEST_ELECTION_NS: Final = 10 * NS
_NO_END: Final = 2**62
ELECTION_TYPES: Final = frozenset({"state_change", "leader_change", "leader_lost"})
_ROUTINE_TYPES: Final = frozenset({"snapshot", "malformed", "clock_changed"})
"""These event types are never a part of an incident."""
_SYMBOLS: Final = {"snapshot": "database", "leader_change": "star", "node_unreachable": "cross"}


@dataclass(frozen=True)
class JournalHistory:
    """Data from the journal: events with their numbers, when recording stopped, and periods without a recording."""

    events: Sequence[tuple[int, Event]] = ()
    ends_ns: Sequence[int] = ()
    started_ns: int | None = None
    gaps: Sequence[tuple[int, int]] = ()
    changes: ChangeIndex = field(default_factory=ChangeIndex)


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
    is_at_least: bool = False  # its beginning or its end is unknown
    has_duration: bool = True
    span_ns: tuple[int, int] | None = None
    repeats: Sequence[int] = ()
    earlier: int = 0
    lines: Sequence[ChangeLine] | None = field(default=None, compare=False, repr=False)
    is_cut: bool = field(default=False, compare=False)

    def span_of(self, kind: ChangeKind) -> tuple[int, int] | None:
        """Return the period in which changes of this kind belong to this row; None if they never do."""
        if self.span_ns is None or kind.type in _ROUTINE_TYPES:
            return None
        # An error that is not about a member of the incident has its own row.
        is_own = kind.node in self.nodes or (not self.nodes and kind.type != "error")
        return self.span_ns if is_own or kind.type in ELECTION_TYPES else None


def read_history(reader: JournalReader, before: int) -> JournalHistory:
    """Return what the list needs of all events below a number. Runs in the worker's thread."""
    numbers = Search(reader, LISTED).older(before, _MAX_LISTED).numbers.tolist()
    events = [(number, event) for number in numbers if (event := reader.event(number)) is not None]
    runs = reader.runs()
    ends_ns = [run.ended_ns for run in runs if run.ended_ns is not None]
    last_ns = reader.extent().last_ns
    gaps = [(gap.since_ns, gap.until_ns) for gap in reader.gaps()]
    gaps += [(run.ended_ns, later.started_ns) for run, later in itertools.pairwise(runs) if run.ended_ns is not None]
    ends_ns += [] if last_ns is None else [last_ns]
    return JournalHistory(events, ends_ns, runs[0].started_ns if runs else None, gaps, read_changes(reader, before))


def incident_entries(
    listed: Iterable[tuple[int, Event]],
    ends_ns: Iterable[int],
    state: ClusterState,
    known: Mapping[tuple[str, object], Entry],
    *,
    replayed_ns: int | None,
) -> Iterable[Entry]:
    """Return the rows of incidents. Those of the `known` rows that are over and have not changed are used again.

    replayed_ns: the time that a replay shows; None if `state` is the present one
    """
    lasting = {incident.key: incident for incident in state.open_incidents}
    numbers = {id(event): number for number, event in listed}
    rows = incident_rows([event for _number, event in listed], ends_ns)
    for row in rows:
        incident = row.incident
        if replayed_ns is not None:
            is_lasting = row.begun.at_ns <= replayed_ns < (incident.until_ns or _NO_END)
        else:
            is_lasting = incident.until_ns is None and incident.key in lasting
        before = known.get(("incident", incident.key))
        if (
            before is not None
            and before.event is row.event
            and not (is_lasting or before.is_lasting or before.is_at_least)
        ):
            yield before
            continue
        if is_lasting:
            # The state knows more than the event with which it began, such as the new leader.
            incident = lasting.get(incident.key, incident)
            writes = state.health.writes_text
        else:
            # If recording stopped before its end, it lasted at least until then.
            incident = incident.cut_off(row.last_ns)
            writes = incident.writes_text
        strong, outage = sentence_of_incident(incident)
        # A condition, such as a certificate that expires, lasts for days and causes none of the changes meanwhile.
        rule = RULES.get(incident.cause)
        is_condition = rule is not None and rule.incident_topic != HEALTH
        # A restart is only noticed with the next uptime, which can be as late as the event that ends the incident.
        end_ns = _NO_END if is_lasting else max(incident.until_ns or 0, row.event.at_ns)
        yield Entry(
            ("incident", incident.key),
            row.incident.since_ns,
            incident.until_ns,
            *_took_over(strong, incident) or (strong, outage or (writes if _can_affect_writes(incident) else "")),
            symbol=incident_symbol(incident),
            severity=row.severity,
            number=numbers[id(row.begun)],
            event=row.event,
            incident=incident if is_lasting else row.incident,
            nodes=frozenset(node for node in (*incident.nodes, incident.new_leader) if node),
            is_lasting=is_lasting,
            is_at_least=not is_lasting
            and (row.incident.over_ns is None or (incident.is_logged and not incident.is_begin_seen)),
            has_duration=(is_lasting and not incident.is_countdown) or incident.title.has_duration,
            span_ns=None if is_condition else (incident.since_ns - _SLACK_NS, end_ns),
        )


def _took_over(sentence: str, incident: Incident) -> tuple[str, str] | None:
    """Return `…; node2 took over` and `after 0.9 to 1.3 s.`, if the election was all that stopped writes."""
    outage = incident.outage
    if outage is None or incident.new_leader in (None, *incident.nodes) or len(incident.outages) > 1:
        return None
    is_short = 0 < outage.shortest_ns <= (outage.longest_ns or 0) <= _LONGEST_ELECTION_NS
    is_election = outage.is_leaderless and outage.is_proved and is_short
    when = f"after {outage.text}."
    return (sentence.removesuffix("."), when) if is_election else None


def _can_affect_writes(incident: Incident) -> bool:
    """Return whether a sentence about writes adds something to that of the incident."""
    return incident.cause in RULES and RULES[incident.cause].scope is Scope.CAUSE


def sentence_of_incident(incident: Incident) -> tuple[str, str]:
    """Return what happened, and how long writes were stopped by it if that is a clause of its own."""
    what, outage = incident.clauses(incident.title.present if incident.over_ns is None else incident.title.past)
    return as_sentence(what, *incident.nodes), outage and as_sentence(outage)


def explains_gap(entry: Entry, since_ns: int, until_ns: int | None) -> bool:
    """Return whether the row says that no member ran in this time, so that there could be no data."""
    incident, span_ns = entry.incident, entry.span_ns
    if incident is None or span_ns is None or incident.cause != "stopped" or incident.main.is_probable:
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
    ) -> list[Entry]:
        """Return one row per type and node, with the latest change in the time range of the filter."""
        rows: dict[int, Entry] = {}
        since_ns, until_ns = event_filter.since_ns, event_filter.until_ns
        for kind, (numbers, at_ns, earlier) in changes.kinds.items():
            if kind not in self._taken:
                self._taken[kind] = Periods([span for other in self._others if (span := other.span_of(kind))])
            is_listed = ~self._taken[kind].contain(at_ns) & (at_ns >= (since_ns or 0)) & (at_ns < (until_ns or _NO_END))
            listed = numbers[is_listed]
            event = read(int(listed[-1])) if len(listed) else None
            if event is None:
                continue
            rows[int(listed[-1])] = Entry(
                ("change", kind),
                event.at_ns,
                event.at_ns,
                *change_sentence(event, subject_of(event, titles)),
                symbol=_SYMBOLS.get(kind.type, "dot" if event.severity < Severity.WARNING else "warning"),
                severity=event.severity,
                number=int(listed[-1]),
                event=event,
                nodes=frozenset({kind.node}),
                repeats=listed[-2 : -MAX_LINES - 2 : -1].tolist(),
                earlier=len(listed) - 1 + (earlier if is_listed[0] else 0),
            )
        events = [(number, row.event) for number, row in rows.items() if row.event is not None]
        return [rows[number] for number, _event in without_duplicates(events)]


def matches_filter(event_filter: EventFilter, entry: Entry) -> bool:
    """Return whether the filter of the timeline shows this row."""
    until_ns = entry.until_ns
    if (event_filter.until_ns is not None and entry.since_ns >= event_filter.until_ns) or (
        event_filter.since_ns is not None and until_ns is not None and until_ns < event_filter.since_ns
    ):
        return False
    if entry.event is None:  # it concerns every node, but has no text or severity to search for
        return not (event_filter.text or event_filter.pattern or event_filter.severities or event_filter.types)
    if (
        event_filter.nodes is not None and not entry.nodes & event_filter.nodes
    ) or entry.nodes & event_filter.hidden_nodes:
        return False
    if event_filter.severities is not None and entry.severity not in event_filter.severities:
        return False
    if event_filter.types is not None and entry.event.type not in event_filter.types:
        return False
    try:
        return matches_event(TextMatcher(event_filter), entry.event)
    except PatternError:
        return False


def line_count_text(entry: Entry) -> str:
    """Return how much there is below a row: `20 earlier`, `5 events`, or ""."""
    if entry.earlier:
        return f"{count_text(entry.earlier)} earlier"
    if not entry.lines:
        return ""
    return f"{count_text(len(entry.lines))}+ events" if entry.is_cut else count_text(len(entry.lines), "event")


def entry_duration_text(entry: Entry, now_ns: int) -> str:
    """Return how long the entry lasted, or lasts until now; "" for something without a duration."""
    until_ns = now_ns if entry.until_ns is None or (entry.is_lasting and entry.until_ns > now_ns) else entry.until_ns
    back_ns = entry.incident.back_ns if entry.is_lasting and entry.incident is not None else None
    if back_ns is not None:
        until_ns = min(until_ns, back_ns)  # or it would count on, and jump back when it is resolved
    if until_ns <= entry.since_ns or not entry.has_duration:
        return ""
    text = length_text(entry.since_ns, until_ns)
    return f"> {text}" if entry.is_at_least else f"≈ {text}" if back_ns else text  # its end can still be corrected
