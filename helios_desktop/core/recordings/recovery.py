"""Recover the state in which a journal's last run ended, even if its process was killed."""

import logging
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION, CheckpointError, restore
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.appender import CHECKPOINT_EVERY
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import RecordingError, opened
from helios_desktop.core.journal.reader import JournalReader, RunRow
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.projection.history.series_store import with_leading_gap
from helios_desktop.core.recordings.projection_writer import checkpoint_of
from helios_desktop.core.recordings.seek import position_at, state_at
from helios_desktop.core.system.files import WriterLock

_MAX_RUNS: Final = 20
"""Number of runs to search for one that saw the cluster."""
_MAX_REPLAYED: Final = 4 * CHECKPOINT_EVERY

_log = logging.getLogger(__name__)


def read_last_state(path: Path) -> ClusterState | None:
    """Return the final state of a journal's last run that saw the cluster, or log why there is none. This blocks."""
    if not path.exists():
        return None
    try:
        with opened(path) as reader:
            for run in reversed(reader.runs()[-_MAX_RUNS:]):
                if (chunk := reader.last_chunk_of(run)) is not None:
                    _check_checkpoint(reader, run, chunk.last_seq)
                    if (state := state_at(reader, run, chunk.last_seq)).members:
                        return state
    except (RecordingError, CheckpointError) as error:
        _log.warning("starting anew, because the last state in %s cannot be read: %s", path, error)
    else:
        _log.info("starting anew, because %s has no state of the cluster", path)
    return None


def _check_checkpoint(reader: JournalReader, run: RunRow, seq: int) -> None:
    """Raise `CheckpointError` if the state at `seq` would be incomplete, or need a long replay."""
    start_seq = run.first_seq
    if (row := reader.checkpoint(seq)) is not None and row.run == run.id:
        restore(row.state, row.fold)
        start_seq = row.seq
    if seq - start_seq > _MAX_REPLAYED:
        raise CheckpointError("the last checkpoint is missing")


def checkpoint_crashed_run(path: Path) -> None:
    """Add a final checkpoint to a journal if the last process that recorded to it crashed. This call blocks.

    The checkpoint only saves a replay at every launch, so a journal that is missing, in use or damaged is left alone.
    """
    lock = WriterLock(path)
    try:
        if path.is_file() and lock.acquire():
            _add_checkpoint(path)
    except (RecordingError, CheckpointError, *FAILURES) as error:
        _log.info("skipped crash recovery of %s: %s", path, error)
    finally:
        lock.release()


def _add_checkpoint(path: Path) -> None:
    with opened(path) as reader:
        runs = reader.runs()
        # A run must not mix checkpoints from different versions of the rules.
        if not runs or runs[-1].ended_ns is not None or runs[-1].fold != REDUCER_VERSION:
            return
        run = runs[-1]
        chunk = reader.last_chunk_of(run)
        if chunk is None:
            return
        _check_checkpoint(reader, run, chunk.last_seq)
        position = position_at(reader, chunk.last_seq)
        checkpoint = checkpoint_of(position.projection, position.stored)

    # A series that the restored checkpoints lack may still have much older samples in the journal.
    checkpoint = replace(checkpoint, samples=with_leading_gap(checkpoint.samples, continued=position.stored))
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        if writer.resume_run(run.started_ns, chunk.last_seq):
            writer.write([checkpoint])
