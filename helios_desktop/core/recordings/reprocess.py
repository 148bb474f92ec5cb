"""Regenerate a recording's events by replaying its observations into a new file."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.appender import CHECKPOINT_EVERY
from helios_desktop.core.journal.copying import TimeSlice, split_at_holes
from helios_desktop.core.journal.database import check_cancelled
from helios_desktop.core.journal.notes import PutNote
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer import Item, Writer
from helios_desktop.core.model.observation import Observation, is_launch
from helios_desktop.core.projection.history.event_log import EventLog
from helios_desktop.core.projection.history.series_store import (
    Versions,
    versions,
)
from helios_desktop.core.projection.projection import ClusterProjection, blank_projection
from helios_desktop.core.recordings.handover import as_one_run, group_handovers, unfilled_gaps
from helios_desktop.core.recordings.projection_writer import checkpoint_of
from helios_desktop.core.recordings.seek import state_at
from helios_desktop.core.recordings.slice_start import OnProgress, slice_start
from helios_desktop.core.system.version import program_version

_BATCH: Final = 1_000
"""Number of observations to process between progress callbacks."""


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
            if self._count % self._checkpoint_every == 0 or is_launch(observation):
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
    writer.begin_run(started_ns, projection.log.start, program_version(), REDUCER_VERSION)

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
    groups = group_handovers([piece for time_slice in slices for piece in split_at_holes(reader, time_slice)])
    last_state = None
    for group in groups:
        last_state = _write(writer, reader, group, last_state, on_progress)
    writer.write(unfilled_gaps(reader.gaps(), groups))
    writer.write([PutNote(note) for note in reader.notes()])


def _write(
    writer: Writer,
    reader: JournalReader,
    slices: Sequence[TimeSlice],
    last_state: ClusterState | None,
    on_progress: OnProgress,
) -> ClusterState | None:
    """Write slices that are connected by handovers as one run, and return the state that a launch continues from.

    `last_state` is the result for the run before.
    """
    first = slices[0]
    last = slices[-1]
    run = first.run
    projection = blank_projection(run.started_ns, run.first_event)
    opening = reader.observation(first.first_seq)
    is_continued = not first.starts_mid_run and opening is not None and is_launch(opening)
    if first.starts_mid_run:
        projection = slice_start(reader, first, on_progress).projection()
    elif is_continued:
        projection.state = last_state or state_at(reader, run, first.first_seq)
        projection.is_restored = True

    # The previous run may have grown, so the original numbers can be taken.
    projection.log = EventLog(start=max(projection.log.start, writer.last_event + 1))
    writer.begin_run(
        run.started_ns,
        projection.log.start,
        run.program,
        REDUCER_VERSION,
        min_seq=first.first_seq,
        starts_with_checkpoint=first.starts_mid_run,
    )
    run_writer = RunWriter(writer, projection, on_progress)
    if first.starts_mid_run:
        run_writer.add_checkpoint()
    observations = as_one_run(reader, slices, projection, on_progress)
    run_writer.add(_renumbered(observations, projection.state) if is_continued else observations)
    run_writer.finish()

    ended_ns = last.run.ended_ns if last.reaches_run_end else last.last_ns
    if ended_ns is not None:
        writer.end_run(ended_ns)
    return projection.state if last.reaches_run_end and projection.state.members else None


def _renumbered(observations: Iterable[Observation], last_state: ClusterState) -> Iterator[Observation]:
    """Continue the last run's connection numbers.

    Up to 0.12.0, each run counted from 0. Its first connection would pass for the last run's, and hide a restart.
    """
    last_observers = {**last_state.earlier_observers, **last_state.observers}
    shifts: dict[str, int] = {}
    for observation in observations:
        name = observation.observer
        if name not in shifts and name in last_observers:
            shifts[name] = max(0, last_observers[name].connection.epoch - observation.epoch)
        yield replace(observation, epoch=observation.epoch + shifts.get(name, 0))
