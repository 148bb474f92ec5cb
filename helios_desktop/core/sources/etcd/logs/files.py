"""Reads etcd's logs from files, folders, archives and standard input."""

import gzip
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from helios_desktop.core.sources.etcd.logs.line import LogFile
from helios_desktop.core.sources.etcd.logs.parsing import parse_log


class LogError(Exception):
    """No log could be read. The text is a sentence for the user."""


def read_files(paths: Sequence[Path], on_progress: Callable[[int, int], None]) -> list[LogFile]:
    """Return the logs in files and folders. `Path("-")` is standard input."""
    files: list[LogFile] = []
    for given in paths:
        for path in sorted(one for one in given.rglob("*") if one.is_file()) if given.is_dir() else [given]:
            data = sys.stdin.buffer.read() if path == Path("-") else path.read_bytes()
            files += parse_log(str(path), [gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data])
            on_progress(len(data), 0)
    if not any(file.total for file in files):
        raise LogError("No etcd log found. Give the files that etcd writes, or the output of journalctl -u etcd.")
    return files
