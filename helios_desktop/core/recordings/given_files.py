"""The files that a user names: one recording, or log files, from which a temporary recording is made."""

import glob
import os
from collections.abc import Sequence
from pathlib import Path
from tempfile import mkdtemp
from typing import Final

from helios_desktop.core.journal.files import CancelledError, RecordingError, is_database
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.sources.source import STANDARD_INPUT
from helios_desktop.core.system.threads import Progress, is_cancelled

_READ_SHARE: Final = 0.9
"""The rest of the progress is for writing the recording."""


def find_files(names: Sequence[str | Path]) -> tuple[Path, ...]:
    """Return the names as paths, with `*` patterns expanded. Raises `RecordingError` if a pattern matches nothing."""
    paths: list[Path] = []
    for name in map(str, names):
        if "*" not in name or os.path.lexists(name):
            paths.append(Path(name))
        elif found := sorted(glob.glob(name)):  # noqa: PTH207 - `Path.glob` refuses an absolute pattern
            paths += map(Path, found)
        else:
            raise RecordingError(f"No file matches {name}. Check the folder and the pattern.")
    return tuple(paths)


def only_recording(paths: Sequence[Path]) -> Path | None:
    """Return the path if `paths` is a single recording or a single missing file; None if they are logs.

    Raises:
        RecordingError: There are several recordings, or a recording together with logs.
    """
    recordings = [path for path in paths if path.suffix == RECORDING_SUFFIX or is_database(path)]
    if not recordings:
        is_missing = len(paths) == 1 and paths[0] != STANDARD_INPUT and not os.path.lexists(paths[0])
        return paths[0] if is_missing else None  # opening it says that it was not found
    if len(paths) == 1:
        return paths[0]
    if len(recordings) == len(paths):
        raise RecordingError("Several recordings cannot be opened together. Choose one of them.")
    raise RecordingError(f"{recordings[0]} is a recording, which cannot be mixed with logs. Choose it, or the logs.")


def as_recording(paths: Sequence[Path], scratch: Path, progress: Progress) -> Path:
    """Return the path of the recording that was named, or of a temporary one made from logs. This blocks.

    Args:
        paths: One recording; or log files, folders and archives, with `-` for standard input.
        scratch: An existing folder, which gets a private subfolder with the new recording. The caller deletes it.
        progress: Is called with the share that is done, from 0 to 0.9. It stays 0 while the size is unknown.

    Raises:
        RecordingError: The files cannot be read or combined, or the recording cannot be written.
        CancelledError: The job of this thread was cancelled.
    """
    if (recording := only_recording(paths)) is not None:
        return recording
    from helios_desktop.core.recordings.importing import import_logs  # noqa: PLC0415 - numpy would delay --help

    def on_progress(done: int, total: int) -> None:
        progress(_READ_SHARE * done / total if total else 0.0)
        if is_cancelled.get()():
            raise CancelledError

    try:
        path = Path(mkdtemp(dir=scratch), f"logs{RECORDING_SUFFIX}")
    except OSError as error:
        raise RecordingError(f"Cannot write in {scratch}: {error.strerror}. Set TMPDIR to another folder.") from None
    import_logs(paths, path, on_progress)
    return path
