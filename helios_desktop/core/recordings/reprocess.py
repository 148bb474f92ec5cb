"""Regenerate a recording's events by replaying its observations into a new file.

Starting partway through a recording run requires the preceding state, which is restored from a checkpoint or by
replaying the earlier observations.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Final

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION, store
from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.history.metric_history import names_with_history
from helios_desktop.core.cluster.history.series_store import (
    SamplesError,
    SeriesStore,
    Versions,
    new_samples,
    restore_series,
    versions,
)
from helios_desktop.core.cluster.projection import ClusterProjection, blank_projection
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.appender import CHECKPOINT_EVERY
from helios_desktop.core.journal.copying import TimeSlice, split_at_holes
from helios_desktop.core.journal.database import check_cancelled
from helios_desktop.core.journal.gaps import MAX_PAUSE_NS
from helios_desktop.core.journal.notes import PutNote
from helios_desktop.core.journal.reader import CheckpointRow, JournalReader
from helios_desktop.core.journal.writer import Item, Writer
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.handover import before_shutdown, group_handovers, taken_over
from helios_desktop.core.recordings.log_import import find_log_import
from helios_desktop.core.recordings.projection_writer import checkpoint_of
from helios_desktop.core.recordings.seek import ReplayStep, replay_steps, restore_checkpoint
from helios_desktop.core.system.version import program_version

_BATCH: Final = 1_000
"""Number of observations to process between progress callbacks."""
OnProgress = Callable[[int], None]
"""Progress callback that receives the number of observations processed since the last call. May raise to cancel."""


@dataclass(frozen=True)
class SliceStart:
    """The starting point for replaying a slice of a recording run.

    Attributes:
        state: The state before the slice's first observation.
        next_event: The number of the slice's first event.
        samples: The encoded graph samples since the last checkpoint.
    """

    state: ClusterState
    next_event: int
    samples: bytes

    def projection(self) -> ClusterProjection:
        """Return a new projection to apply the slice's observations to.

        It continues from the preceding state and event number, but has no graph samples.
        """
        return ClusterProjection(self.state, EventLog(start=self.next_event), SeriesStore(), is_restored=True)


def slice_start(reader: JournalReader, time_slice: TimeSlice, on_progress: OnProgress) -> SliceStart:
    """Return the state before a slice by replaying from the last checkpoint or the start of the run.

    Args:
        reader: The open recording.
        time_slice: A slice of that recording.
        on_progress: Only used for cancellation. It is called periodically with a count of 0, and can raise to cancel.
    """
    run = time_slice.run
    before = time_slice.first_seq - 1
    projection = blank_projection(run.started_ns, run.first_event)
    at = run.first_seq - 1
    earlier = b""
    if (restored := restore_checkpoint(reader, run, before)) is not None:
        state, checkpoint = restored
        start = SliceStart(state, checkpoint.next_event, checkpoint.samples)
        if checkpoint.seq == before:
            return start
        projection = start.projection()
        at = checkpoint.seq
        earlier = start.samples
    known = _continue_series(projection, earlier, reader.checkpoint_from(time_slice.first_seq))
    _advance(projection, replay_steps(reader, run, at, before), on_progress)
    return SliceStart(projection.state, projection.log.end, new_samples(projection.series, known))


def start_checkpoints(
    reader: JournalReader, time_slice: TimeSlice, on_progress: OnProgress
) -> tuple[CheckpointRow, ...]:
    """Return the checkpoints needed to copy a slice that starts mid-run.

    If no checkpoint is stored just before the slice, one is computed. The computed checkpoint contains some of the same
    graph samples as the next stored checkpoint.

    Args:
        reader: The open recording.
        time_slice: A slice of that recording.
        on_progress: Only used for cancellation. It is called periodically with a count of 0, and can raise to cancel.

    Returns:
        One or two checkpoints. The first has the state just before the slice. The second is the next stored checkpoint
        with the duplicate samples removed. It is included only if it lies inside the slice and the first was computed.
    """
    run = time_slice.run
    previous_seq = time_slice.first_seq - 1
    checkpoint = reader.checkpoint(previous_seq)
    if checkpoint is not None and checkpoint.run == run.id and checkpoint.seq == previous_seq:
        return (checkpoint,)

    start = slice_start(reader, time_slice, on_progress)
    state = start.state
    first = CheckpointRow(
        seq=previous_seq,
        at_ns=state.now_ns,
        run=run.id,
        next_event=start.next_event,
        fold=FOLD_VERSION,
        state=store(state),
        samples=start.samples,
    )

    following = reader.checkpoint_from(time_slice.first_seq)
    if following is None or following.run != run.id or following.seq > time_slice.last_seq:
        return (first,)

    projection = start.projection()
    start_versions = _continue_series(projection, start.samples, following)
    _advance(projection, replay_steps(reader, run, previous_seq, following.seq), on_progress)
    return first, replace(following, samples=new_samples(projection.series, start_versions))


def _continue_series(projection: ClusterProjection, earlier: bytes, following: CheckpointRow | None) -> Versions:
    """Prepare the projection to recompute the graph samples between two checkpoints.

    Replaying observations is not enough to reproduce the samples. The series' previous values are restored from the
    encoded samples in `earlier`. The metrics that the user chose to graph are read from `following`.

    Returns:
        The series versions. Pass them to `new_samples` after the replay to get only the recomputed samples.
    """
    with suppress(SamplesError):
        projection.series = restore_series([earlier] if earlier else ())
        if following is not None:
            projection.series.chosen_metrics = sorted(names_with_history(restore_series([following.samples])))
    return versions(projection.series)


def _advance(projection: ClusterProjection, steps: Iterable[ReplayStep], on_progress: OnProgress) -> None:
    for count, step in enumerate(steps):
        if count % _BATCH == 0:
            on_progress(0)
        projection.apply(step.observation, step.events)


class RunWriter:
    """Writer that applies one recording run's observations to a projection and stores the results.

    Call `add` and then `finish`. When starting mid-run, call `add_checkpoint` first.

    Args:
        writer: The writer for the target file. The caller is responsible for `begin_run` and `end_run`.
        projection: The projection to update in place.
        on_progress: Called after each batch with the number of observations and checkpoints in it.
        checkpoint_every: The number of observations between two checkpoints.
    """

    def __init__(
        self,
        writer: Writer,
        projection: ClusterProjection,
        on_progress: Callable[[int], None],
        checkpoint_every: int = CHECKPOINT_EVERY,
    ) -> None:
        self._writer = writer
        self._projection = projection
        self._on_progress = on_progress
        self._checkpoint_every = checkpoint_every
        self._stored_versions: Versions = {}
        self._waiting: list[Item] = []
        self._count = 0

    def add_checkpoint(self) -> None:
        """Add a checkpoint with the current state."""
        self._waiting.append(checkpoint_of(self._projection, self._stored_versions))
        self._stored_versions = versions(self._projection.series)

    def add(self, observations: Iterable[Observation]) -> None:
        """Apply observations to the projection in order, and write them in batches. `finish` writes the last batch.

        Raises:
            sqlite3.Error: The file cannot be written, or the current job was cancelled.
        """
        for observation in observations:
            check_cancelled()
            self._waiting.append(self._projection.apply(observation))
            self._count += 1
            if self._count % self._checkpoint_every == 0:
                self.add_checkpoint()
            if len(self._waiting) >= _BATCH:
                self._write()

    def finish(self) -> None:
        """Write all pending items and a final checkpoint."""
        self.add_checkpoint()
        self._write()

    def _write(self) -> None:
        items = self._waiting
        self._waiting = []
        self._writer.write(items)
        self._on_progress(len(items))


def write_run(writer: Writer, meta: Mapping[str, str], observations: Sequence[Observation]) -> ClusterProjection:
    """Replay observations, write them as a complete run, and return the final projection.

    Args:
        writer: The writer of a new recording.
        meta: Entries for the `meta` table, such as "cluster".
        observations: At least one observation, sorted by time.
    """
    started_ns = observations[0].received_ns
    projection = blank_projection(started_ns, 1)
    writer.update_metadata(meta)
    writer.begin_run(started_ns, projection.log.start, program_version(), FOLD_VERSION)

    run = RunWriter(writer, projection, on_progress=lambda _count: None)
    run.add(observations)
    run.finish()
    writer.end_run(projection.state.now_ns)
    return projection


def reprocess_slices(
    writer: Writer, reader: JournalReader, slices: Sequence[TimeSlice], on_progress: OnProgress
) -> None:
    """Write the slices with regenerated events, and copy the gaps and notes. Runs continue across handovers.

    Args:
        writer: The target file.
        reader: The source recording.
        slices: The slices of the source to write, in order.
        on_progress: Called with the number of items written since its last call. May raise to cancel.
    """
    groups = group_handovers([part for time_slice in slices for part in split_at_holes(reader, time_slice)])
    for group in groups:
        _write(writer, reader, group, on_progress)

    # A gap at a handover is one recorder's downtime, which the other recorder has filled.
    seams = [
        TimeWindow(earlier.last_ns - MAX_PAUSE_NS, later.first_ns + 1)
        for group in groups
        for earlier, later in pairwise(group)
    ]
    writer.write([gap for gap in reader.gaps() if not any(seam.overlaps(gap.since_ns, gap.until_ns) for seam in seams)])
    writer.write([PutNote(note) for note in reader.notes()])


def _write(writer: Writer, reader: JournalReader, parts: Sequence[TimeSlice], on_progress: OnProgress) -> None:
    """Write slices that are connected by handovers as one run."""
    first = parts[0]
    last = parts[-1]
    run = first.run
    projection = blank_projection(run.started_ns, run.first_event)
    if first.starts_mid_run:
        projection = slice_start(reader, first, on_progress).projection()

    # The previous run may have grown, so the original numbers can be taken.
    projection.log = EventLog(start=max(projection.log.start, writer.last_event + 1))
    free_seq = writer.last_seq + (2 if first.starts_mid_run else 1)
    writer.begin_run(run.started_ns, projection.log.start, run.program, FOLD_VERSION, max(first.first_seq, free_seq))
    run_writer = RunWriter(writer, projection, on_progress)
    if first.starts_mid_run:
        run_writer.add_checkpoint()

    for part in parts:
        after = max(part.first_seq - 1, find_log_import(reader, part.run).last_seq)
        observations: Iterator[Observation] = (item for _seq, item in reader.observations(after, part.last_seq))
        if part is not last:
            observations = before_shutdown(observations, part.last_ns)
        if part is not first:
            observations = taken_over(observations, projection.state, slice_start(reader, part, on_progress).state)
        run_writer.add(observations)
    run_writer.finish()

    ended_ns = last.run.ended_ns if last.reaches_run_end else last.last_ns
    if ended_ns is not None:
        writer.end_run(ended_ns)
