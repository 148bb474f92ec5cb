"""The application log file, which is shared by all of a user's processes and attached to bug reports.

Numbers and enum values are logged unquoted. All other values are quoted, with secrets redacted.
"""

import logging
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from enum import Enum
from io import TextIOWrapper
from logging.handlers import WatchedFileHandler
from pathlib import Path
from typing import Final

import platformdirs

from helios_desktop.core.system.tracebacks import traceback_text
from helios_desktop.core.system.version import PROGRAM

LEVELS: Final = ("debug", "info", "warning", "error")
MAX_BYTES: Final = 1_000_000
"""Size at which the log is rotated. One backup is kept."""
LOCK_TIMEOUT_S: Final = 1.0
_LOGGERS: Final = {"helios_desktop": logging.DEBUG, "helios_system": logging.DEBUG, "helios_gateway": logging.WARNING}
"""Minimum level for each logger. The demo gateway would otherwise log every request."""
_SECRETS: Final = (
    re.compile(r"(?i)\b(?:bearer|basic)\s+\S+"),
    re.compile(r"(?i)(?:token|passw(?:or)?d|secret|authorization|cookie)[\"']?\s*[=:]\s*[^\s&;,]+"),
    re.compile(r"(?<=//)[^/@\s]+(?=@)"),
    re.compile(r"\beyJ[\w-]+(?:\.[\w-]*)*|\b[0-9a-fA-F]{32,}\b"),
)


def log_path() -> Path:
    """Return the path of the log file."""
    return Path(platformdirs.user_state_dir(PROGRAM, appauthor=False)) / f"{PROGRAM}.log"


@contextmanager
def logging_to(path: Path, level: str) -> Iterator[None]:
    """Append the application's log records to a file within the `with` block.

    Args:
        path: The log file. Its folder is created. If the file cannot be opened, the records are discarded.
        level: The lowest level to write, such as "warning" (see `LEVELS`).
    """
    handler: logging.Handler
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        handler = _SharedFileHandler(path, encoding="utf-8")
    except OSError:
        handler = logging.NullHandler()  # without a handler, Python writes warnings to stderr
    handler.setFormatter(_LineFormatter())
    before = {name: logging.getLogger(name).level for name in _LOGGERS}
    for name, lowest in _LOGGERS.items():
        logging.getLogger(name).addHandler(handler)
        logging.getLogger(name).setLevel(max(lowest, logging.getLevelNamesMapping()[level.upper()]))
    try:
        yield
    finally:
        for name, old_level in before.items():
            logging.getLogger(name).removeHandler(handler)
            logging.getLogger(name).setLevel(old_level)
        with suppress(OSError):  # on a full disk, the last records are lost
            handler.close()


class _SharedFileHandler(WatchedFileHandler):
    """Log handler for a file that is shared between processes and readable only by its owner.

    Windows cannot rename an open file, so the log is rotated by copying and truncating it. One process does this while
    the others wait.
    """

    def _open(self) -> TextIOWrapper:
        descriptor = os.open(self.baseFilename, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        return os.fdopen(descriptor, "a", encoding="utf-8", errors="backslashreplace")

    def emit(self, record: logging.LogRecord) -> None:
        """Write a record, silently dropping it if the disk is full or the folder is missing."""
        with suppress(OSError):
            self._rotate()
        with suppress(OSError):
            super().emit(record)

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802 - logging's own name
        """Ignore logging errors instead of printing them to stderr."""

    def _rotate(self) -> None:
        path = Path(self.baseFilename)
        if self.stream is None or os.fstat(self.stream.fileno()).st_size < MAX_BYTES:
            return
        from filelock import FileLock  # noqa: PLC0415 - slow to import and rarely needed

        with FileLock(f"{path}.lock", timeout=LOCK_TIMEOUT_S):
            if path.stat().st_size >= MAX_BYTES:
                shutil.copy(path, f"{path}.1")
                os.truncate(path, 0)


class _LineFormatter(logging.Formatter):
    """Formatter that writes one line per record.

    If the record has an exception, its type and stack follow on indented lines. The exception's message is omitted.
    """

    def format(self, record: logging.LogRecord) -> str:
        """Format the record without a trailing newline."""
        at = datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds")
        values = record.args if isinstance(record.args, tuple) else ()
        message = str(record.msg) % tuple(map(_redacted, values)) if values else str(record.msg)
        line = f"{at} {record.levelname} {record.process} {record.name}: {message.rstrip()}"
        error = record.exc_info[1] if record.exc_info else None
        return line if error is None else f"{line}\n{traceback_text(error).rstrip()}".replace("\n", "\n  ")


def _redacted(value: object) -> object:
    """Quote a log argument and redact any secrets in it. Numbers, enum names and type names are left unquoted."""
    match value:
        case int() | float():
            return value
        case Enum():
            return value.name.lower()
        case type():
            return value.__name__
    text = "".join(character if character.isprintable() else " " for character in str(value)).replace('"', "'")
    for secret in _SECRETS:
        text = secret.sub("…", text)
    return f'"{text}"' if text else ""
