"""etcd's log files as a source: `parse/` → `timeline/` → `findings/`, in the order of `analysis.py`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from helios_desktop.core.sources.etcd_logs.reader import NAME, READER
from helios_desktop.core.sources.source import FileContents, FileSource, OnProgress


def _read_files(paths: Sequence[Path], on_progress: OnProgress) -> FileContents:
    from helios_desktop.core.sources.etcd_logs.contents import read_contents  # noqa: PLC0415 - few starts need it

    return read_contents(paths, on_progress)


ETCD_LOGS: Final = FileSource(name=NAME, reader=READER, read_files=_read_files)
