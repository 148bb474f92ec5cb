"""Reads etcd's logs from files, folders, archives and standard input.

A format is recognised by its content. Everything is streamed, and nothing is unpacked to the disk.
"""

import bz2
import gzip
import io
import lzma
import os
import stat
import sys
import tarfile
import time
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import IO, Any, Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import count_text
from helios_desktop.core.sources.source import STANDARD_INPUT, FilesError
from helios_desktop.etcd.logs.parse.line import LogFile
from helios_desktop.etcd.logs.parse.parser import MAX_RANGES, parse_log
from helios_desktop.etcd.logs.parse.redaction import safe_text
from helios_desktop.etcd.logs.parse.tally import MAX_BURSTS, condensed
from helios_desktop.etcd.logs.parse.thinning import fair_share, joined_ranges, thinned
from helios_system.portable import open_without_waiting, wait_for_data

MAX_FILES: Final = 100_000
MAX_KEPT: Final = 100_000
"""This is the limit for the lines of all files. When there are that many, they are merged into half as many."""
MAX_RATIO: Final = 500
"""Real logs are compressed by a factor of 10 to 100."""
FREE_BYTES: Final = 64 << 20
"""This much can be unpacked whatever the ratio."""
_CHUNK: Final = 1 << 16
_REPORT_EVERY: Final = 1 << 18
_WAIT_S: Final = 0.1
_HEAD: Final = 4096
_MAX_DEPTH: Final = 5
_MAX_NAME: Final = 300
_MAX_TAR_HEADER: Final = 1 << 20
_MAX_INNER_ZIP: Final = 32 << 20

_DAMAGE: Final = (OSError, EOFError, ValueError, zlib.error, lzma.LZMAError, tarfile.TarError, zipfile.BadZipFile)
_DECOMPRESSORS: Final[dict[bytes, Callable[[Any], Any]]] = {
    b"\x1f\x8b": gzip.open,
    b"\xfd7zXZ\0": lzma.open,
    b"BZh": bz2.open,
}
_NOT_READABLE: Final = {
    b"LPKSHHRH": "It is a binary journal file. Convert it with journalctl --file.",
    b"\x28\xb5\x2f\xfd": "It is compressed with zstd. Unpack it first.",
    b"SQLite format 3\0": "It is a recording or another database.",
}
_TEXT: Final = bytes(range(32, 256)) + b"\t\r\n\x1b"
_CUT: Final = "It is cut off or damaged, and was read up to that point."
_NEXT_STEP: Final = "Use etcd's own log, such as the output of journalctl -u etcd or of kubectl logs for its pod."


class _TooLargeError(Exception):
    """An archive unpacks to more than any log does."""


def read_files(paths: Sequence[Path], on_progress: Callable[[int, int], None]) -> list[LogFile]:
    """Return the logs in files, folders and archives. `Path("-")` is standard input.

    `on_progress` gets the bytes that were read and their total, or 0 if that is unknown; it can raise to cancel.
    A file that is no etcd log has a `total` of 0. Raises `FilesError` if a path cannot be read, or no file is a log.
    """
    paths_and_sizes = _find_files(paths)
    sizes = [size for _, size in paths_and_sizes]
    total = 0 if None in sizes else sum(filter(None, sizes))
    reading = _Reading(total, on_progress)
    for path, size in paths_and_sizes:
        reading.read_path(path, size, is_required=path in paths)
    files = reading.files
    if any(file.total for file in files):
        return files

    file = max(files, key=lambda file: bool(file.remark), default=LogFile.without_log("The folder"))
    reason = file.remark or f"It has {file.found}. {_NEXT_STEP}"
    if len(files) == 1:
        raise FilesError(f"{file.name} is not an etcd log. {reason}")
    names = ", ".join(_name(path) for path in paths[:3])
    if len(paths) > 3:
        names += " and others"
    raise FilesError(f"No etcd log found in {names} ({count_text(len(files), 'file')}). {file.name}: {reason}")


def _name(path: Path | str) -> str:
    name = "standard input" if path == STANDARD_INPUT else safe_text(str(path))
    return name if len(name) <= _MAX_NAME else f"…{name[-_MAX_NAME:]}"


def _unreadable(path: Path, error: OSError) -> FilesError:
    advice = "Copy it with sudo, and read the copy." if isinstance(error, PermissionError) else "Check the path."
    return FilesError(f"Cannot read {_name(path)}: {error.strerror or error}. {advice}")


def _find_files(paths: Sequence[Path]) -> list[tuple[Path, int | None]]:
    """Return each file once, with its size, which is None for a pipe. In a folder, only regular files count."""
    files: dict[object, tuple[Path, int | None]] = {}
    for path in paths:
        if path == STANDARD_INPUT:
            if sys.stdin is None or sys.stdin.isatty():
                raise FilesError("Nothing is piped to standard input. Pipe a log into the command, or name a file.")
            files[path] = path, None
            continue

        try:
            status = path.stat()
            entries = _regular_files(path) if stat.S_ISDIR(status.st_mode) else [(path, status)]
            for file_path, file_status in entries:
                if stat.S_ISREG(file_status.st_mode):
                    size = file_status.st_size
                elif stat.S_ISFIFO(file_status.st_mode):
                    size = None
                else:
                    raise FilesError(f"{_name(file_path)} is a device or a socket. {_NEXT_STEP}")
                files.setdefault((file_status.st_dev, file_status.st_ino), (file_path, size))
                if len(files) > MAX_FILES:
                    raise FilesError(f"{_name(path)} has too many files. Name only the folder with etcd's logs.")
        except OSError as error:
            raise _unreadable(path, error) from error
    return list(files.values())


def _regular_files(folder: Path) -> Iterator[tuple[Path, os.stat_result]]:
    """Yield the files below a folder. Links to files are followed, as in /var/log/containers; links to folders not."""
    next(folder.iterdir(), None)  # os.walk would hide that the folder cannot be read
    for parent, folders, names in os.walk(folder):
        folders.sort()
        for path in (Path(parent, name) for name in sorted(names)):
            try:
                status = path.stat()
            except OSError:
                continue  # a broken link, or a log that was rotated meanwhile
            if stat.S_ISREG(status.st_mode):
                yield path, status


class _Stream(io.RawIOBase):
    """Bytes whose beginning is known in advance, and which simply end where they are damaged.

    Args:
        wait: Called before each read.

    Attributes:
        end: The position from which nothing more is read; None for no limit.
    """

    def __init__(self, source: Any, on_bytes: Callable[[int], None], wait: Callable[[], None] = lambda: None) -> None:
        self._source = source
        self._on_bytes = on_bytes
        self._wait = wait
        self.is_cut = False
        self.end: int | None = None
        self._position = 0

        self.head = b""
        while len(self.head) < _HEAD and (more := self._next(_HEAD - len(self.head))):
            self.head += more
        self._unread = self.head

    def read(self, size: int = -1, /) -> bytes:
        if not 0 <= size < _CHUNK:
            size = _CHUNK
        if self._unread:
            data = self._unread[:size]
            self._unread = self._unread[size:]
            return data
        return self._next(size)

    def chunks(self) -> Iterator[bytes]:
        return iter(self.read, b"")

    def _next(self, size: int) -> bytes:
        if self.end is not None and self._position > self.end:
            self.is_cut = True
        self._wait()
        try:
            # Unlike `read`, `read1` returns what was unpacked before the damage.
            data: bytes = b"" if self.is_cut else self._source.read1(size)
        except _DAMAGE:
            self.is_cut = True
            data = b""
        self._position += len(data)
        self._on_bytes(len(data))
        return data


class _Reading:
    def __init__(self, total: int, on_progress: Callable[[int, int], None]) -> None:
        self.files: list[LogFile] = []

        self._on_progress = on_progress
        self._total_bytes = total
        self._read_bytes = 0
        self._unpacked_bytes = 0
        self._reported_bytes = 0

        # About how much `files` holds
        self._line_count = 0
        self._range_count = 0
        self._burst_count = 0

    def read_path(self, path: Path, size: int | None, *, is_required: bool) -> None:
        name = _name(path)
        bytes_before = self._read_bytes
        try:
            opened = nullcontext(sys.stdin.buffer) if path == STANDARD_INPUT else open_without_waiting(path)
        except OSError as error:
            if is_required:
                raise _unreadable(path, error) from error
            self._skip(name, f"It cannot be read: {error.strerror}.")
            return

        with opened as file:
            try:
                if size is None:
                    self._read(name, _Stream(file, self._count_read, wait=lambda: self._wait_for(file)), depth=0)
                else:
                    self._read(name, _Stream(file, self._count_read), depth=0, seekable=file)
            except _TooLargeError:
                raise FilesError(
                    f"{name} unpacks to far more than a log does. Unpack the logs that you need."
                ) from None

        if size is not None:
            self._read_bytes = bytes_before + size
        self._report()

    # Progress

    def _wait_for(self, pipe: IO[bytes]) -> None:
        """Report progress until a pipe has data, so that the caller can cancel. `journalctl -f` never ends."""
        self._report()
        with suppress(io.UnsupportedOperation):
            while not wait_for_data(pipe, _WAIT_S):
                self._report()

    def _count_read(self, size: int) -> None:
        self._read_bytes += size
        self._count_unpacked(0)

    def _count_unpacked(self, size: int) -> None:
        self._unpacked_bytes += size
        if self._unpacked_bytes > FREE_BYTES + MAX_RATIO * self._read_bytes or len(self.files) > MAX_FILES:
            raise _TooLargeError
        if self._read_bytes + self._unpacked_bytes - self._reported_bytes >= _REPORT_EVERY:
            self._report()

    def _report(self) -> None:
        self._reported_bytes = self._read_bytes + self._unpacked_bytes
        read_bytes = min(self._read_bytes, self._total_bytes) if self._total_bytes else self._read_bytes
        self._on_progress(read_bytes, self._total_bytes)

    # Formats

    def _read(self, name: str, stream: _Stream, depth: int, seekable: IO[bytes] | None = None) -> None:
        head = stream.head
        magic = next(filter(head.startswith, [*_DECOMPRESSORS, *_NOT_READABLE]), b"")
        if depth > _MAX_DEPTH:
            self._skip(name, "It is inside too many archives. Unpack it first.")
        elif magic in _DECOMPRESSORS:
            self._read(name, _Stream(_DECOMPRESSORS[magic](stream), self._count_unpacked), depth + 1)
        elif head[257:262] == b"ustar":
            self._read_tar(name, stream, depth + 1)
        elif head.startswith(b"PK\x03\x04"):
            self._read_zip(name, seekable or _in_memory(stream), depth + 1, is_on_disk=seekable is not None)
        elif magic in _NOT_READABLE:
            self._skip(name, _NOT_READABLE[magic])
        elif not head:
            self._skip(name, "It is damaged." if stream.is_cut else "It is empty.")
        elif _is_binary(head):
            self.files.append(LogFile.without_log(name, found="binary data"))
        else:
            files = parse_log(name, stream.chunks(), time.time())
            if stream.is_cut:
                files = [replace(file, remark=f"{_CUT} {file.remark}".strip()) for file in files]
            self._add(files)

    def _read_tar(self, name: str, stream: _Stream, depth: int) -> None:
        # WORKAROUND(Python 3.11): tarfile reads a header of any size into memory.
        # Remove `_Stream.end` when it has a limit.
        stream.end = _MAX_TAR_HEADER
        try:
            with tarfile.open(fileobj=stream, mode="r|", bufsize=_HEAD * 16) as archive:
                for count, entry in enumerate(iter(archive.next, None)):
                    # WORKAROUND(Python 3.11): tarfile keeps every header in this undocumented list.
                    # Remove it when Python 3.13 is the minimum, which has `stream=True`.
                    archive.members.clear()  # type: ignore[attr-defined]
                    if count > MAX_FILES:
                        raise _TooLargeError
                    stream.end = entry.offset_data + entry.size + _MAX_TAR_HEADER
                    if entry.isreg() and not entry.issparse():
                        inner = _Stream(archive.extractfile(entry), lambda _size: None)
                        self._read(_name(f"{name}/{entry.name.removeprefix('./')}"), inner, depth)
        except (*_DAMAGE, RecursionError):
            stream.is_cut = True
        if stream.is_cut:
            self._skip(name, _CUT)

    def _read_zip(self, name: str, file: IO[bytes], depth: int, *, is_on_disk: bool) -> None:
        try:
            archive = zipfile.ZipFile(file)
        except (*_DAMAGE, NotImplementedError):
            self._skip(
                name, "It is a zip file that is damaged, or too large for a pipe or an archive. Unpack it first."
            )
            return

        # Entries can overlap, so their sizes count only up to that of the file.
        remaining_bytes = file.seek(0, os.SEEK_END) if is_on_disk else 0
        with archive:
            for entry in archive.infolist():
                if entry.is_dir():
                    continue
                inner_name = _name(f"{name}/{entry.filename}")
                size = min(entry.compress_size, remaining_bytes)
                remaining_bytes -= size
                self._count_read(size)
                if inner := _open_entry(archive, entry):
                    with inner:
                        self._read(inner_name, _Stream(inner, self._count_unpacked), depth)
                else:
                    self._skip(
                        inner_name,
                        "It is encrypted, damaged or compressed with an unsupported method. Unpack it first.",
                    )

    # Results

    def _skip(self, name: str, remark: str) -> None:
        self.files.append(LogFile.without_log(name, remark=remark))

    def _add(self, files: list[LogFile]) -> None:
        self.files += files
        self._line_count += sum(len(file.lines) for file in files)
        self._range_count += sum(len(file.seconds) for file in files)
        self._burst_count += sum(len(file.warnings) for file in files)

        if self._line_count >= MAX_KEPT:
            results = thinned([file.lines for file in self.files], MAX_KEPT // 2)
            self.files = [
                replace(file, lines=tuple(lines)) for file, (lines, _) in zip(self.files, results, strict=True)
            ]
            self._line_count = MAX_KEPT // 2
        if self._range_count >= MAX_RANGES * 4:
            share = fair_share((len(file.seconds) for file in self.files), MAX_RANGES * 2)
            self.files = [replace(file, seconds=tuple(joined_ranges(file.seconds, share))) for file in self.files]
            self._range_count = MAX_RANGES * 2
        if self._burst_count >= MAX_BURSTS * 3:
            share = fair_share((len(file.warnings) for file in self.files), MAX_BURSTS)
            self.files = [replace(file, warnings=tuple(condensed(file.warnings, share))) for file in self.files]
            self._burst_count = MAX_BURSTS


def _open_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> IO[bytes] | None:
    # WORKAROUND(Python 3.11): zipfile does not limit what the other methods unpack at once. Remove it when it does.
    if entry.compress_type not in {zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED}:
        return None
    try:
        return archive.open(entry)
    except (*_DAMAGE, RuntimeError):
        return None


def _in_memory(stream: _Stream) -> IO[bytes]:
    """Return a zip file that can only be streamed, whose directory is at its end. It is empty if it is too large."""
    file = io.BytesIO()
    for chunk in stream.chunks():
        file.write(chunk)
        if file.tell() > _MAX_INNER_ZIP:
            return io.BytesIO()
    return file


def _is_binary(head: bytes) -> bool:
    """Return whether a file begins with something else than text. Zeros do not count, since a log can have them."""
    head = head.replace(b"\0", b"")
    # A tenth of random bytes are control characters. In UTF-16, they are halves of other characters.
    control_count = len(head.translate(None, _TEXT))
    is_utf_16 = head.startswith((b"\xff\xfe", b"\xfe\xff"))
    return control_count * 16 > len(head) and not is_utf_16
