"""Returns the state of a cluster at any time of a recording, the context of an event, and the difference of two times.

The state is that of the nearest checkpoint before that time, with the observations since then folded into it.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import tzinfo
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION, CheckpointError, restore
from helios_desktop.core.cluster.diff import Difference, FactChange, FactKind, difference
from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.foreign_checkpoint import restore_foreign
from helios_desktop.core.cluster.history.event_log import (
    AROUND_NS,
    MAX_EXAMINED,
    NOTABLE,
    EventLog,
    RelatedEvent,
    most_related,
)
from helios_desktop.core.cluster.history.series import SamplesError, SeriesStore, restore_series, with_leading_gap
from helios_desktop.core.cluster.projection import ClusterProjection, blank_projection
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.reader import CheckpointRow, JournalReader, RunRow
from helios_desktop.core.journal.search import Search, first_led_ns, latest_events
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.incident_list import INCIDENT_TYPES
from helios_desktop.core.recordings.time_arguments import BeforeEnd, Instant, resolve

SAMPLED_CHECKPOINTS: Final = 200
"""The checkpoints from which the graphs are restored: more than a day of a typical cluster."""
NOW: Final = BeforeEnd(0)
"""The time that is shown."""
_EVENT_TYPES: Final = {
    FactKind.INCIDENT: INCIDENT_TYPES,
    FactKind.LEADER: frozenset({"leader_change", "leader_lost"}),
    FactKind.ROLE: frozenset({"state_change", "node_unreachable", "node_reachable"}),
    FactKind.MEMBER: frozenset({"peer_change"}),
    FactKind.RESTART: frozenset({"node_restarted"}),
    FactKind.CRASHES: frozenset({"node_crashed"}),
    FactKind.TERM: frozenset({"term_change"}),
    FactKind.LATENCY: frozenset({"latency"}),
    FactKind.CONNECTION: frozenset({"connection", "connection_lost", "connection_rejected"}),
    FactKind.SNAPSHOT: frozenset({"snapshot"}),
    FactKind.METRIC: frozenset({"custom_metrics"}),
}
"""The events that report a change of a fact. For all other facts it is a status."""
_STATUS: Final = frozenset({"status", "status_update"})
_HAS_NODE: Final = frozenset(FactKind) - {FactKind.INCIDENT, FactKind.LATENCY}
"""The event names the node. The exceptions are reported by the leader, or can be about the whole cluster."""


class EmptyError(Exception):
    """The recording has no observations."""


# The state at one time


@dataclass(frozen=True)
class ReplayPosition:
    """A position in a recording: the projection after observation `seq` of the run `run`."""

    projection: ClusterProjection
    seq: int
    run: RunRow


def position_at(reader: JournalReader, seq: int) -> ReplayPosition:
    """Return the position after observation `seq`, or after the first one if `seq` is before it.

    This folds the observations since the last checkpoint. Raises `EmptyError` and `sqlite3.Error`.
    """
    runs = reader.runs()
    if not runs:
        raise EmptyError
    run = run_of(runs, seq)
    restored = restore_checkpoint(reader, run, seq)
    if restored is None:
        projection, position = blank_projection(run.started_ns, run.first_event), run.first_seq - 1
    else:
        state, row = restored
        projection = ClusterProjection(state, EventLog(start=row.next_event), _restore_series(reader, row))
        position = row.seq
    for number, observation in reader.observations(position, max(seq, run.first_seq)):
        projection.apply(observation)
        position = number
    return ReplayPosition(projection, position, run)


def can_continue(reader: JournalReader, position: ReplayPosition, seq: int, until_ns: int) -> bool:
    """Return whether folding the observations after `position` leads to the state after the later observation `seq`.

    It does not if a new run began in between, or if observations could not be recorded. Then only the next checkpoint
    has the state.
    """
    now_ns = position.projection.state.now_ns
    if any(position.run.first_seq < run.first_seq <= seq for run in reader.runs()):
        return False
    return not any(gap.until_ns > now_ns and gap.since_ns <= until_ns for gap in reader.gaps())


def state_at(
    reader: JournalReader, run: RunRow, seq: int, known: tuple[ClusterState, int] | None = None
) -> ClusterState:
    """Return only the state after observation `seq` of a run. Raises `sqlite3.Error`.

    known: an earlier state of the same run, and the number of its last observation, to continue from
    """
    restored = restore_checkpoint(reader, run, seq)
    state, position = ClusterState(now_ns=run.started_ns), run.first_seq - 1
    if restored is not None:
        state, position = restored[0], restored[1].seq
    if known is not None and position <= known[1] <= seq:
        state, position = known
    for _number, observation in reader.observations(position, seq):
        state, _events = fold(state, observation)
    return state


def state_before(reader: JournalReader) -> ClusterState:
    """Return the state before the first observation. It is blank unless the recording is a part of another one."""
    with reader.snapshot():
        chunk = reader.first_chunk()
        if chunk is None:
            return ClusterState()
        return state_at(reader, run_of(reader.runs(), chunk.first_seq), chunk.first_seq - 1)


def state_then(reader: JournalReader, at_ns: int) -> ClusterState:
    """Return the state at a time, or after the first observation if that is later; `now_ns` of the state says which.

    Raises `EmptyError` and `sqlite3.Error`.
    """
    span_ns, runs = reader.span_ns(), reader.runs()
    if span_ns is None or not runs:
        raise EmptyError
    # The first observation may have another number than 1, because retention deletes the oldest ones.
    seq = reader.seq_at(max(at_ns, span_ns[0]))
    return state_at(reader, run_of(runs, seq), seq)


def run_of(runs: Sequence[RunRow], seq: int) -> RunRow:
    """Return the run that contains an observation, or the first run if the observation is before all."""
    return next((run for run in reversed(runs) if run.first_seq <= seq), runs[0])


def restore_checkpoint(reader: JournalReader, run: RunRow, seq: int) -> tuple[ClusterState, CheckpointRow] | None:
    """Return the last checkpoint of the run at or before `seq`; None if there is none that this version can read.

    One of another version is used only if the observations before it are missing.
    """
    row = reader.checkpoint(seq, FOLD_VERSION)
    if row is None or row.run != run.id:
        row = reader.start_checkpoint(run, seq)
    if row is None:
        return None
    try:
        return (restore if row.fold == FOLD_VERSION else restore_foreign)(row.state), row
    except CheckpointError:
        return None  # the observations are still there


def _restore_series(reader: JournalReader, checkpoint: CheckpointRow) -> SeriesStore:
    try:
        rows = reader.samples(checkpoint.run, checkpoint.seq, SAMPLED_CHECKPOINTS)
        return restore_series(with_leading_gap(row.samples) if row.is_after_hole else row.samples for row in rows)
    except SamplesError:
        return SeriesStore()


# The context of an event


@dataclass(frozen=True)
class EventContext:
    """What surrounds an event.

    changed:    all that the event's observation changed in the state
    neighbours: the notable events before and after it
    """

    changed: Difference
    neighbours: tuple[RelatedEvent, ...]


def event_context(reader: JournalReader, number: int) -> EventContext | None:
    """Return the context of an event; None if it is not stored. Raises as `JournalReader` does. Takes about 0.1 s."""
    row = reader.rows((number,)).get(number)
    event = None if row is None else reader.event(number)
    if row is None or event is None:
        return None
    before = state_at(reader, run_of(reader.runs(), row.seq), row.seq - 1)
    after, _events = fold(before, event.observation)
    return EventContext(difference(before, after), most_related(event, _nearby_events(reader, number, event)))


def _nearby_events(reader: JournalReader, number: int, event: Event) -> list[tuple[int, Event]]:
    nearby = replace(NOTABLE, since_ns=event.at_ns - AROUND_NS, until_ns=event.at_ns + AROUND_NS)
    search = Search(reader, nearby)
    pages = search.older(number, MAX_EXAMINED), search.newer(number + 1, MAX_EXAMINED)
    numbers = [other for page in pages for other in page.numbers.tolist()]
    return [(other, found) for other in numbers if (found := reader.event(other)) is not None]


# The difference of two times


@dataclass(frozen=True)
class Comparison:
    """The difference of the states at two times.

    first_ns, last_ns: the requested times; `now_ns` of the states can differ
    """

    first_ns: int
    last_ns: int
    before: ClusterState
    after: ClusterState
    difference: Difference


def compare(
    reader: JournalReader, instants: tuple[Instant, Instant], now_ns: int, state: ClusterState, zone: tzinfo | None
) -> Comparison:
    """Compare the states at two times, the earlier one first. Takes some tenths of a second.

    Raises `InstantError`, `EmptyError` and `sqlite3.Error`.

    now_ns: the time that is shown, from which `BeforeEnd` counts back
    state:  the state at `now_ns`
    """
    span_ns = reader.span_ns()
    if span_ns is None:
        raise EmptyError
    first_ns, last_ns = sorted(
        now_ns - instant.span_ns
        if isinstance(instant, BeforeEnd)
        else resolve(instant, span_ns[0], max(now_ns, *span_ns), zone)
        for instant in instants
    )
    before, after = (
        state if at_ns == now_ns else state_then(reader, known_ns(reader, at_ns, span_ns[0]))
        for at_ns in (first_ns, last_ns)
    )
    return Comparison(first_ns, last_ns, before, after, difference(before, after))


def known_ns(reader: JournalReader, at_ns: int, begun_ns: int) -> int:
    """Return `at_ns`, or the time of the first known leader if `at_ns` is before the start of the recording."""
    return at_ns if at_ns >= begun_ns else first_led_ns(reader) or at_ns


def reporting_event(reader: JournalReader, change: FactChange, found: Difference) -> int | None:
    """Return the number of the last event between the two times that reported a change; None if there is none."""
    key = change.key
    reported = EventFilter(
        types=_EVENT_TYPES.get(key.kind, _STATUS),
        nodes=frozenset({key.node}) if key.node and key.kind in _HAS_NODE else None,
        observers=frozenset({key.name}) if key.kind is FactKind.CONNECTION else None,
        since_ns=found.since_ns,
        until_ns=found.until_ns + 1,
    )
    return next(iter(latest_events(reader, reported, 1)), None)
