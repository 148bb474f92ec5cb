"""Makes a recording from observations that were not recorded live, such as those from log files."""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import chain
from pathlib import Path

import msgspec

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.projection import ClusterProjection, blank_projection
from helios_desktop.core.journal.files import RecordingError, new_recording
from helios_desktop.core.journal.manifest import Manifest
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.reprocess import RunWriter
from helios_desktop.core.sources.registry import file_source
from helios_desktop.core.sources.source import FilesError, OnProgress
from helios_desktop.core.system.version import program_version


def import_logs(paths: Sequence[Path], out: Path, on_progress: OnProgress) -> Manifest:
    """Make a recording from log files, and return its manifest. This blocks.

    Args:
        paths: Files, folders or archives; `-` is standard input.
        out: The recording to write.
        on_progress: Is called with the bytes read, and the total or 0 if unknown. It can raise to cancel.

    Raises:
        RecordingError: No plugin reads logs, the files cannot be used, or `out` cannot be written.
    """
    if (source := file_source()) is None:
        raise RecordingError(f"{paths[0]} is not a recording, and this installation reads no logs. Choose a recording.")
    last = (0, 0)

    def report(done: int, total: int) -> None:
        nonlocal last
        last = done, total
        on_progress(done, total)

    try:
        contents = source.read_files(paths, report)
    except FilesError as error:
        raise RecordingError(str(error)) from error
    meta = {"cluster": contents.cluster, "remarks": "\n".join(contents.remarks)}
    meta["warnings"] = msgspec.json.encode(contents.warnings).decode()
    with new_recording(out) as new:
        # The progress is repeated, so that the caller can still cancel.
        write_run(Writer(new.connection), meta, contents.observations, lambda _count: on_progress(*last))
        return new.finish(time.time_ns())


def write_run(
    writer: Writer, meta: Mapping[str, str], observations: Iterable[Observation], step: Callable[[int], None]
) -> ClusterProjection:
    """Fold observations and write them as a complete run. Return the projection after the last observation.

    Args:
        writer: The writer of a new recording.
        meta: The entries for the table `meta`, such as "cluster".
        observations: At least one, sorted by time.
        step: Is called after each batch with the number of items in it. It can raise to cancel.
    """
    rest = iter(observations)
    first = next(rest)
    projection = blank_projection(first.received_ns, 1)
    writer.describe(meta)
    writer.begin_run(first.received_ns, projection.log.start, program_version(), FOLD_VERSION)
    run = RunWriter(writer, projection, step)
    run.add(chain([first], rest))
    run.finish()
    writer.end_run(projection.state.now_ns)
    return projection
