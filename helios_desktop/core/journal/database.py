"""The files of journals and recordings: their names, the lock of the writer, SQLite connections, and errors in words.

While SQLite writes a file, it keeps other files beside it. They must be moved and deleted with it: SQLite would apply a
write-ahead log that is left behind to the next file of that name.
"""

import asyncio
import errno
import hashlib
import os
import re
import secrets
import sqlite3
import time
import unicodedata
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec
import platformdirs

from helios_desktop.core.journal import schema, version_1
from helios_desktop.core.journal.schema import SchemaError
from helios_desktop.core.system.root import UntrustedError, check_opened, check_owner, is_trusted, resolve_output

if TYPE_CHECKING:
    from filelock import FileLock

WAL_SUFFIX: Final = "-wal"
LOCK: Final = ".lock"
"""The lock belongs to the name of a file, not to its contents, so it does not move with the file."""
PARTS: Final = (WAL_SUFFIX, "-shm", "-journal", "")
"""The suffixes of the files that belong together. The main file is last: a new file must never find an old log."""
SUFFIX: Final = ".journal"
RECORDING_SUFFIX: Final = ".helios"
DEMO: Final = "demo"
_APPLICATION: Final = "helios-desktop"
_UNSAFE: Final = re.compile(r"[^a-z0-9.-]+")
_MAX_NAME_LENGTH: Final = 60
BUSY_S: Final = 5.0
_SMALL_TABLES: Final = ("run", "gap", "note", "meta")
_FOLDER_IS_READ_ONLY: Final = frozenset({sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_READONLY})
PRIMARY_CODE: Final = 0xFF
"""Masks the primary part of an extended result code (SQLite, "Result and Error Codes")."""
_WAL_BYTES: Final = 16 * 1024 * 1024
_WAL_PAGES: Final = _WAL_BYTES // 4096
"""With 4 KiB per page. A page that is written several times in a second is copied into the main file only once."""
MAX_VALUE_BYTES: Final = 256 * 1024 * 1024
"""The largest value that is read. The program's own largest values are blocks of frames as escaped JSON."""
_MAX_SQL_BYTES: Final = 1_000_000
_CHECK_STEPS: Final = 1_000_000
"""Steps of SQLite's virtual machine between two checks, about 20 ms. Each check waits for the interpreter lock."""
_FREE_STEPS: Final = 2_000_000
_STEPS_PER_BYTE: Final = 10
"""A statement that reads a whole file takes less than one step per byte."""
T = TypeVar("T")
is_cancelled: Final[ContextVar[Callable[[], bool]]] = ContextVar("is_cancelled", default=lambda: False)
"""Whether the current job was cancelled. Statements of a `GuardedConnection` then raise `sqlite3.OperationalError`."""
_DAMAGE: Final = frozenset(
    {sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_INTERRUPT, sqlite3.SQLITE_TOOBIG}
)
"""SQLite reports the last two for a file that contains an impossible size."""


def size_of(path: Path) -> int:
    """Return the size of a journal and its write-ahead log in bytes, 0 if there is none."""
    sizes = 0
    for ending in ("", WAL_SUFFIX):
        with suppress(OSError):
            sizes += os.stat(f"{path}{ending}").st_size  # noqa: PTH116 - after each batch, and a `Path` takes longer
    return sizes


def beside(path: Path, ending: str) -> Path:
    """Return an unused hidden name in the same folder. It is never too long."""
    # A name can have 255 bytes, and a character up to 4.
    return path.with_name(f".{path.name[:40]}.{secrets.token_hex(4)}{ending}")


def rename(path: Path, new: Path) -> None:
    """Rename a file and those that SQLite keeps beside it. Raises OSError."""
    for ending in PARTS:
        with suppress(FileNotFoundError):
            Path(f"{path}{ending}").rename(f"{new}{ending}")


def remove(path: Path) -> None:
    """Delete a file and those that SQLite keeps beside it, as far as possible."""
    for ending in PARTS:
        with suppress(OSError):
            Path(f"{path}{ending}").unlink(missing_ok=True)


def move_existing(path: Path) -> Path | None:
    """Rename the files at `path` to a hidden name and return it, None if there are none. Raises OSError."""
    if not any(Path(f"{path}{ending}").exists() for ending in PARTS):
        return None
    old = beside(path, ".old")
    rename(path, old)
    return old


def has_put_back(old: Path, path: Path) -> bool:
    """Undo `move_existing`. Return False if it fails, or if there is a new file at `path`."""
    if path.exists():
        return False
    try:
        rename(old, path)
    except OSError:
        return False
    return True


def journal_folder() -> Path:
    """Return the folder for journals in the user's data folder. It may not exist yet."""
    return Path(platformdirs.user_data_dir(_APPLICATION, appauthor=False)) / "journals"


def journal_path(cluster: str, folder: Path | None = None) -> Path:
    """Return the path of a cluster's journal.

    `cluster` is the id of a saved cluster, `scheme-host-port` of an address, or begins with `DEMO`. Each has its own
    file, even if the file system ignores case.
    """
    plain = unicodedata.normalize("NFKD", cluster).lower()
    name = _UNSAFE.sub("-", plain).strip("-.")[:_MAX_NAME_LENGTH]
    if name != cluster:
        name = f"{name}-{hashlib.sha256(cluster.encode('utf-8', 'surrogatepass')).hexdigest()[:8]}"
    return (folder or journal_folder()) / (name + SUFFIX)


class JournalLock:
    """Makes sure that a journal has one writer. The system releases the lock when the process ends."""

    def __init__(self, path: Path) -> None:
        self._path = Path(f"{path}{LOCK}")
        self._lock: FileLock | None = None
        self._inode: tuple[int, int] | None = None

    def acquire(self) -> bool:
        """Acquire the lock, or keep it. Return False if another process has it. Creates the folder. Raises OSError."""
        # Imported in the writer's thread, so that the window opens sooner.
        from filelock import FileLock, Timeout  # noqa: PLC0415 - see above

        resolve_output(self._path).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        if self._lock is None:
            self._lock = FileLock(self._path, timeout=0, thread_local=False)
        if self._lock.is_locked:
            if self._inode == inode_of(self._path):
                return True
            # The lock file was deleted, so another process could lock a new one of the same name.
            self._lock.release()
        try:
            self._lock.acquire()
        except Timeout:
            return False
        self._inode = inode_of(self._path)
        return True

    def release(self) -> None:
        """Release the lock if it is held."""
        if self._lock is not None:
            self._lock.release()


def is_locked(path: Path) -> bool:
    """Return whether a process is writing to this file. Raises OSError."""
    if not Path(f"{path}{LOCK}").exists():
        return False
    lock = JournalLock(path)
    try:
        return not lock.acquire()
    finally:
        lock.release()


def remove_lock(path: Path) -> None:
    """Delete the lock file. Nothing may hold the lock."""
    with suppress(OSError):
        Path(f"{path}{LOCK}").unlink(missing_ok=True)


def inode_of(path: Path) -> tuple[int, int] | None:
    """Return device and inode, which differ between files that had the same name. None if there is no file."""
    try:
        found = path.stat()
    except OSError:
        return None
    return found.st_dev, found.st_ino


class DamagedError(Exception):
    """The file is damaged. The message is a clause that does not name the file."""


class SeparateWalError(OSError):
    """Part of the file's contents is in its write-ahead log, which SQLite cannot read in a read-only folder."""

    def __init__(self) -> None:
        super().__init__(errno.EROFS, "part of it is in a separate log file, and its folder is read-only")


class GuardedConnection(sqlite3.Connection):
    """A connection for files that may come from anyone. Call `guard` before the first statement.

    A statement is interrupted if the current job is cancelled, or if it takes far more steps than the size of the file
    explains: in a hostile file, pages can refer to each other, so that a few of them seem to hold endless rows.
    """

    _path: Path | None = None
    _steps = 0
    _max_steps = _FREE_STEPS

    def guard(self, path: Path | None = None) -> None:
        """Limit the cost of statements. Without a path, the number of steps is not limited."""
        self._path = path or self._path
        self.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, MAX_VALUE_BYTES)
        self.setlimit(sqlite3.SQLITE_LIMIT_SQL_LENGTH, _MAX_SQL_BYTES)
        self.set_progress_handler(self._must_end, _CHECK_STEPS)

    def execute(self, sql: str, parameters: Any = (), /) -> sqlite3.Cursor:
        """Execute a statement. Raises `DamagedError` if a stored number leads to one that is too large for SQLite."""
        if is_cancelled.get()():
            error = sqlite3.OperationalError("interrupted")
            error.sqlite_errorcode = sqlite3.SQLITE_INTERRUPT
            raise error
        self._steps = 0
        try:
            return super().execute(sql, parameters)
        except OverflowError:
            raise DamagedError("a number in it is too large") from None

    def _must_end(self) -> bool:
        self._steps += _CHECK_STEPS
        if is_cancelled.get()():
            return True
        if self._path is not None and self._steps > self._max_steps:
            self._max_steps = _FREE_STEPS + _STEPS_PER_BYTE * size_of(self._path)  # a journal grows
            return self._steps > self._max_steps
        return False


def open_journal(path: Path) -> sqlite3.Connection:
    """Open a journal for writing, and create it if necessary. The caller must hold the lock. Others can read meanwhile.

    Committed data survives a crash of the program; a power failure can cost the last seconds.
    Raises `SchemaError` and `DamagedError`; `sqlite3.OperationalError` or OSError if the disk cannot be used.
    """
    path = resolve_output(path)
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with suppress(FileExistsError):
        path.touch(0o600, exist_ok=False)
    for ending in PARTS:
        with suppress(FileNotFoundError):
            check_owner(Path(f"{path}{ending}"))
    is_new = _is_blank(path)
    connection = _connect(f"{path.as_uri()}?mode=rw")
    check_opened(connection, path)
    try:
        with _raising_damage():
            if is_new:
                if is_trusted(path):  # otherwise it may be a link by now
                    path.chmod(0o600)
                connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
            connection.execute("PRAGMA journal_mode = WAL")
            connection.execute("PRAGMA synchronous = NORMAL")
            connection.execute(f"PRAGMA journal_size_limit = {_WAL_BYTES}")
            connection.execute(f"PRAGMA wal_autocheckpoint = {_WAL_PAGES}")
            if is_new:
                schema.create(connection)
            schema.migrate(connection)
    except BaseException:
        connection.close()
        raise
    return connection


def open_recording(path: Path) -> GuardedConnection:
    """Create a recording for writing. Once closed, it is a single file. `path` must not exist."""
    path = resolve_output(path)
    path.touch(0o600, exist_ok=False)
    connection = _connect_guarded(f"{path.as_uri()}?mode=rw")
    check_opened(connection, path)
    try:
        connection.guard()
        connection.execute("PRAGMA journal_mode = DELETE")
        connection.execute("PRAGMA synchronous = NORMAL")
        schema.create(connection)
    except BaseException:
        connection.close()
        raise
    return connection


def open_to_read(path: Path) -> GuardedConnection:
    """Open a recording, or a journal that may be written meanwhile, read-only.

    Raises the same errors as `open_journal`, FileNotFoundError and `SeparateWalError`.
    """
    if not path.exists():
        raise FileNotFoundError(path)
    connection = _connect_guarded(f"{path.resolve().as_uri()}?mode=ro")
    try:
        with _raising_damage():
            try:
                connection.guard(path)
                version = schema.check(connection)
            except sqlite3.OperationalError as error:
                check_readable_without_wal(path, error)
                connection.close()
                connection = _connect_guarded(f"{path.resolve().as_uri()}?mode=ro&immutable=1")
                connection.guard(path)
                version = schema.check(connection)
            _check_small_tables(connection)
            if version == 1:
                version_1.present(connection)
            connection.execute("PRAGMA query_only = ON")
    except BaseException:
        connection.close()
        raise
    return connection


def open_damaged(path: Path) -> GuardedConnection:
    """Open a file that `open_to_read` may refuse, without checking its schema. Read only its `unaltered_tables`.

    Raises the same errors as `open_to_read`.
    """
    uri = f"{path.resolve().as_uri()}?mode=ro"
    connection = _connect_guarded(uri)
    try:
        connection.guard(path)
        try:
            _ignore_damage(connection)
        except sqlite3.OperationalError as error:
            check_readable_without_wal(path, error)
            connection.close()
            connection = _connect_guarded(f"{uri}&immutable=1")
            connection.guard(path)
            _ignore_damage(connection)
    except BaseException:
        connection.close()
        raise
    return connection


def _ignore_damage(connection: sqlite3.Connection) -> None:
    """Read as much of a damaged file as possible."""
    # With this, SQLite also reads a file that is too short, or that has a table with a broken statement.
    connection.execute("PRAGMA writable_schema = ON")
    connection.execute("PRAGMA cell_size_check = ON")
    try:
        connection.execute("SELECT 1 FROM sqlite_schema").fetchone()
    except sqlite3.OperationalError:
        raise
    except sqlite3.DatabaseError:
        pass  # SQLite reports a damaged schema once, and then uses what it could read of it


def _check_small_tables(connection: sqlite3.Connection) -> None:
    """Raise `DamagedError` if a small table has a value of the wrong type, which SQLite allows.

    Checking large tables takes too long. Their values are checked when they are read.
    """
    for table in _SMALL_TABLES:
        columns = connection.execute(f"PRAGMA table_info({table})").fetchall()
        wrong = " OR ".join(
            f"{name} IS {'NOT NULL AND' if not (is_needed or is_key) else 'NULL OR'} typeof({name}) != '{kind.lower()}'"
            for _number, name, kind, is_needed, _default, is_key in columns
        )
        if wrong and connection.execute(f"SELECT 1 FROM {table} WHERE {wrong} LIMIT 1").fetchone():  # noqa: S608 - ours
            raise wrong_type_error()


def check_types(kind: type[T], row: object) -> T:
    """Return a row that was read. Raises `DamagedError` if it has a value of the wrong type, which SQLite allows."""
    try:
        return msgspec.convert(row, kind)
    except msgspec.ValidationError:
        raise wrong_type_error() from None


def wrong_type_error() -> DamagedError:
    """Return the error for a value of the wrong type."""
    return DamagedError("a value in it has the wrong type")


def check_readable_without_wal(path: Path, error: sqlite3.OperationalError) -> None:
    """Return if a file that SQLite could not open can be read without its log: the folder is read-only, the log empty.

    Otherwise raise `error`, or `SeparateWalError` if the log has contents.
    """
    if getattr(error, "sqlite_errorcode", 0) & PRIMARY_CODE not in _FOLDER_IS_READ_ONLY:
        raise error
    log = Path(f"{path.resolve()}{WAL_SUFFIX}")
    if log.exists() and log.stat().st_size:
        raise SeparateWalError from error


def quarantine(path: Path) -> Path:
    """Rename a damaged file and its log, and return the new name. No connection may be open.

    Raises OSError. Then the file keeps its name.
    """
    stamp, number = time.strftime("%Y%m%dT%H%M%S"), 0
    while True:
        ending = f"-{number}" if number else ""
        aside = path.with_name(f"{path.stem}-damaged-{stamp}{ending}{path.suffix}")
        if not any(Path(f"{aside}{part}").exists() for part in PARTS):
            break
        number += 1
    rename(path, aside)
    return aside


def _connect(uri: str) -> sqlite3.Connection:
    # The owner may close the connection in another thread, after the thread that used it has ended.
    return sqlite3.connect(uri, uri=True, timeout=BUSY_S, isolation_level="IMMEDIATE", check_same_thread=False)


def _connect_guarded(uri: str) -> GuardedConnection:
    connection = sqlite3.connect(
        uri, uri=True, timeout=BUSY_S, isolation_level="IMMEDIATE", check_same_thread=False, factory=GuardedConnection
    )
    # Recommended for untrusted files (SQLite, "Defense Against The Dark Arts").
    connection.execute("PRAGMA trusted_schema = OFF")
    return connection


def _is_blank(path: Path) -> bool:
    """Return whether the file has no tables yet. It is only read, so that files of other programs are not changed.

    Raises `SchemaError`, `DamagedError` and `sqlite3.OperationalError`.
    """
    if not path.exists() or path.stat().st_size == 0:
        return True
    with closing(_connect(f"{path.resolve().as_uri()}?mode=ro")) as connection, _raising_damage():
        (tables,) = connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()
        if tables:
            schema.check(connection)
    return not tables


@contextmanager
def _raising_damage() -> Iterator[None]:
    """Turn the errors that SQLite raises for a damaged file into `DamagedError`."""
    try:
        yield
    except sqlite3.OperationalError:
        raise
    except sqlite3.DatabaseError as error:
        raise DamagedError(str(error)) from None
    except UnicodeDecodeError:
        # SQLite quotes the damaged text in its message, which Python cannot decode.
        raise DamagedError("it has invalid text") from None


class LowDiskSpaceError(OSError):
    """The free disk space is below the limit. The message is a clause."""

    def __init__(self, clause: str) -> None:
        super().__init__(errno.ENOSPC, clause)


class AlreadyRecordingError(OSError):
    """Another process records this cluster."""

    def __init__(self) -> None:
        super().__init__(errno.EBUSY, "another process is recording this cluster")


Failure = sqlite3.Error | OSError | DamagedError | SchemaError


FAILURES: Final = (sqlite3.Error, OSError, DamagedError, SchemaError)
"""All errors that opening and writing a file can raise."""


def is_damage(error: Failure) -> bool:
    """Return whether the file is damaged, so that writing to it again is useless."""
    return isinstance(error, DamagedError) or _code(error) in _DAMAGE or _is_broken_text(error)


def damage_reason(error: Failure) -> str:
    """Return what is damaged, as a clause. Only for errors for which `is_damage` is true."""
    # Python's message contains the statement and the text.
    if _is_broken_text(error):
        return "it has invalid text"
    if _code(error) in {sqlite3.SQLITE_INTERRUPT, sqlite3.SQLITE_TOOBIG}:
        return "it contains an impossible size"
    return str(error)


def reason_of(error: Failure) -> str:
    """Return the reason as a clause, such as “disk full”."""
    if isinstance(error, SchemaError):
        return str(error)
    if is_damage(error):
        return "the file is damaged"
    if isinstance(error, LowDiskSpaceError | AlreadyRecordingError | SeparateWalError | UntrustedError):
        return str(error.strerror)
    if isinstance(error, OSError):
        return _errno_reason(error)
    match _code(error):
        case sqlite3.SQLITE_FULL:
            return "disk full"
        case sqlite3.SQLITE_READONLY:
            return "the disk is read-only"
        case sqlite3.SQLITE_CANTOPEN:
            return "the file cannot be opened"
        case sqlite3.SQLITE_PERM | sqlite3.SQLITE_AUTH:
            return "permission denied"
        case sqlite3.SQLITE_BUSY | sqlite3.SQLITE_LOCKED:
            return "another program has locked the file"
        case sqlite3.SQLITE_IOERR if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_IOERR_WRITE:
            # SQLite reports an exceeded quota and a broken disk in the same way.
            return "write error: the disk is failing, or a quota is exceeded"
        case sqlite3.SQLITE_IOERR:
            return "disk error"
        case _:
            return str(error)


def _code(error: Failure) -> int | None:
    code = getattr(error, "sqlite_errorcode", None)
    return None if code is None else code & PRIMARY_CODE


def _is_broken_text(error: Failure) -> bool:
    """Return whether a text is not UTF-8. Python itself raises this error, so it has no SQLite result code."""
    return isinstance(error, sqlite3.OperationalError) and _code(error) is None


def _errno_reason(error: OSError) -> str:
    match error.errno:
        case errno.ENOSPC | errno.EDQUOT:
            return "disk full"
        case errno.EROFS:
            return "the disk is read-only"
        case errno.EACCES | errno.EPERM:
            return "permission denied"
        case errno.ENOENT | errno.ENOTDIR | errno.EEXIST:
            return "the folder does not exist"
        case _:
            return error.strerror or str(error)


async def in_thread(call: Callable[[], T]) -> T:
    """Return the result of `call`. If cancelled, wait for its end first, since a thread cannot be interrupted."""
    running = asyncio.ensure_future(asyncio.to_thread(call))
    try:
        return await asyncio.shield(running)
    except asyncio.CancelledError:
        await asyncio.wait({running})
        if not running.cancelled():
            running.exception()  # asyncio would log an exception that nothing has retrieved
        raise
