"""The rows of the incident list: incidents, removed members, and periods without data."""

import itertools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.rule import Scope
from helios_desktop.core.cluster.rules import RULES
from helios_desktop.core.journal.events import JournalRow
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event import Event, MonitorSuspended
from helios_desktop.core.model.event_filter import EventFilter, PatternError, TextMatcher, matches_event
from helios_desktop.core.model.event_types import PERIODIC_TYPES, Severity
from helios_desktop.core.model.formatting import age_text, count_text, duration_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.incident_list import INCIDENT_TYPES, incident_rows
from helios_desktop.core.model.messages import PeerChange
from helios_desktop.core.model.sentences import as_sentence
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.wording.event_text import incident_symbol

CHANGES: Final = EventFilter(hidden_types=PERIODIC_TYPES | {"snapshot", "connection"})
"""All events except periodic messages, snapshots and routine connection events."""
LISTED: Final = EventFilter(types=INCIDENT_TYPES | {"peer_change", "monitor_suspended"})
INCIDENT_EVENTS: Final = replace(CHANGES, hidden_types=CHANGES.hidden_types | INCIDENT_TYPES)
_MAX_LISTED: Final = 2_000
MAX_EVENTS: Final = 1_000
"""Events that are read of one incident."""
LEAD_NS: Final = 12 * NS
"""An incident is recognised some seconds after the first events that belong to it."""
_SHORTEST_GAP_NS: Final = 10 * NS


@dataclass(frozen=True)
class JournalHistory:
    """Data from the journal: events with their numbers, when recording stopped, and periods without a recording."""

    events: Sequence[tuple[int, Event]] = ()
    ends_ns: Sequence[int] = ()
    started_ns: int | None = None
    gaps: Sequence[tuple[int, int]] = ()


@dataclass
class Entry:
    """One row. `number` is the event that it stands for, None for a gap; `events` are read when it is opened."""

    key: tuple[str, int]
    since_ns: int
    until_ns: int | None
    strong: str
    quiet: str = ""
    symbol: str = "warning"
    severity: Severity = Severity.NOTICE
    number: int | None = None
    event: Event | None = None
    nodes: frozenset[str] = frozenset()
    is_lasting: bool = False
    is_at_least: bool = False  # its end is unknown
    has_duration: bool = True
    has_events: bool = False
    count: int | None = None
    serial: int = 0
    is_open: bool = False
    is_requested: bool = field(default=False, compare=False)
    events: list[tuple[JournalRow, int]] = field(default_factory=list, compare=False, repr=False)


def has_row(event: Event) -> bool:
    """Return whether an event that `LISTED` selects is in the list. Of the peer changes, only removals are."""
    return not isinstance(event.body, PeerChange) or event.body.event_type == "removed"


def read_history(reader: JournalReader, before: int) -> JournalHistory:
    """Return what the list needs of all events below a number. Runs in the worker's thread."""
    numbers = Search(reader, LISTED).older(before, _MAX_LISTED).numbers.tolist()
    events = [(number, event) for number in numbers if (event := reader.event(number)) is not None]
    runs = reader.runs()
    ends_ns = [run.ended_ns for run in runs if run.ended_ns is not None]
    last_ns = reader.extent().last_ns
    gaps = [(gap.since_ns, gap.until_ns) for gap in reader.gaps()]
    gaps += [(run.ended_ns, later.started_ns) for run, later in itertools.pairwise(runs) if run.ended_ns is not None]
    return JournalHistory(
        events, [*ends_ns, *([] if last_ns is None else [last_ns])], runs[0].started_ns if runs else None, gaps
    )


def incident_entries(
    listed: Iterable[tuple[int, Event]],
    ends_ns: Iterable[int],
    lasting: Mapping[tuple[str, int], Incident],
    now_ns: int,
    *,
    is_replay: bool,
    writes_text: str,
) -> Iterable[Entry]:
    """Return the rows of incidents.

    lasting:     the incidents of the present state, by key
    writes_text: whether writes work at present
    """
    numbers = {id(event): number for number, event in listed}
    rows = incident_rows([event for _number, event in listed], ends_ns)
    for row in rows:
        incident = row.incident
        if is_replay:
            is_lasting = row.begun.at_ns <= now_ns and (incident.until_ns is None or incident.until_ns > now_ns)
        else:
            is_lasting = incident.until_ns is None and incident.key in lasting
        if is_lasting:
            # The state knows more than the event with which it began, such as the new leader.
            incident = lasting.get(incident.key, incident)
            writes = writes_text
        else:
            # If recording stopped before its end, it lasted at least until then.
            incident = replace(incident, until_ns=incident.until_ns or row.last_ns)
            writes = "Writes continued." if incident.wrote and incident.outage is None else ""
        strong, outage = sentence_of_incident(incident)
        yield Entry(
            ("incident", numbers[id(row.begun)]),
            row.incident.since_ns,
            incident.until_ns,
            strong,
            outage or (writes if _can_affect_writes(incident) else ""),
            incident_symbol(incident),
            row.severity,
            numbers[id(row.begun)],
            row.event,
            frozenset(node for node in (*incident.nodes, incident.new_leader) if node),
            is_lasting=is_lasting,
            is_at_least=row.incident.until_ns is None and not is_lasting,
            has_duration=is_lasting or has_duration(incident),
            has_events=True,
        )


def has_duration(incident: Incident) -> bool:
    """Return whether an incident has a duration of its own. One that is nothing but its outage has none."""
    return "{duration}" in incident.phrases[1]


def _can_affect_writes(incident: Incident) -> bool:
    """Return whether a sentence about writes adds something to that of the incident."""
    return incident.cause in RULES and RULES[incident.cause].scope is Scope.CAUSE


def sentence_of_incident(incident: Incident) -> tuple[str, str]:
    """Return what happened, and how long writes were stopped by it; "" if they were not, or still are."""
    what = replace(incident, outage=None)
    outage = incident.text().removeprefix(what.text()).removeprefix("; ")
    return what.sentence, outage and as_sentence(outage)


def other_entries(
    listed: Iterable[tuple[int, Event]], past: JournalHistory, blind_spans: Iterable[tuple[int, int | None]]
) -> Iterable[Entry]:
    """Return the rows of everything else: removed members, periods without data, and the start of the recording."""
    for number, event in listed:
        match event.body:
            case PeerChange(event_type="removed") as change:
                text = f"{change.peer_id} was removed from the cluster."
                yield Entry(
                    ("removed", number),
                    event.at_ns,
                    event.at_ns,
                    text,
                    symbol="close",
                    number=number,
                    event=event,
                    nodes=frozenset({change.peer_id}),
                )
            case MonitorSuspended(since_ns=since_ns, until_ns=until_ns):
                yield _gap(since_ns, until_ns, "Helios Desktop was suspended.")
    for since_ns, until_ns in past.gaps:
        if until_ns - since_ns >= _SHORTEST_GAP_NS:
            yield _gap(since_ns, until_ns, "Nothing was recorded.")
    for since_ns, ended_ns in blind_spans:
        if ended_ns is None or ended_ns - since_ns >= _SHORTEST_GAP_NS:
            yield _gap(since_ns, ended_ns, "The state of the cluster was not reported.")
    if past.started_ns is not None:
        yield Entry(("start", 0), past.started_ns, past.started_ns, "Recording started.", symbol="plus")


def _gap(since_ns: int, until_ns: int | None, reason: str) -> Entry:
    return Entry(("gap", since_ns), since_ns, until_ns, "No data.", reason, "question")


def read_events(
    reader: JournalReader, event_filter: EventFilter, *, has_rows: bool
) -> tuple[int, Sequence[JournalRow]]:
    """Return the number of matching events, and their rows if wanted. Runs in the worker's thread."""
    numbers = Search(reader, event_filter).newer(0, MAX_EVENTS).numbers.tolist()
    rows = reader.rows(numbers) if has_rows else {}
    return len(numbers), [rows[number] for number in numbers if number in rows]


def matches_filter(event_filter: EventFilter, entry: Entry) -> bool:
    """Return whether the filter of the timeline shows this row."""
    until_ns = entry.until_ns
    if (event_filter.until_ns is not None and entry.since_ns >= event_filter.until_ns) or (
        event_filter.since_ns is not None and until_ns is not None and until_ns < event_filter.since_ns
    ):
        return False
    if entry.event is None:  # a gap concerns every node, but has no text or severity to search for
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


def event_count_text(entry: Entry) -> str:
    """Return the number of events as text."""
    if not entry.count:
        return ""
    if entry.count >= MAX_EVENTS:
        return f"{count_text(MAX_EVENTS)}+ events"
    return count_text(entry.count, "event")


def entry_duration_text(entry: Entry, now_ns: int) -> str:
    """Return how long it lasted, or lasts until now; "" for something without a duration."""
    until_ns = now_ns if entry.until_ns is None or (entry.is_lasting and entry.until_ns > now_ns) else entry.until_ns
    if until_ns <= entry.since_ns or not entry.has_duration:
        return ""
    duration_ns = until_ns - entry.since_ns
    text = age_text(duration_ns) if duration_ns >= NS else duration_text(duration_ns)
    return f"> {text}" if entry.is_at_least else text
