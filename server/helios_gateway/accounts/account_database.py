"""SQLite account storage, modified by `helios-gateway user` and read by running gateways."""

import asyncio
import contextlib
import logging
import os
import sqlite3
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import platformdirs

from helios_gateway.accounts.accounts import (
    DEMO_ACCOUNTS,
    Account,
    AccountRole,
    LoginFailure,
    Passwords,
    check_username,
    is_too_long,
)
from helios_system.compat import IS_WINDOWS, sqlite_uri
from helios_system.root_safety import check_opened, give_to_owner_of, is_trusted, resolve_output

_APPLICATION_ID: Final = 0x48_4C_41_43
"""SQLite `application_id` that identifies an account file."""
_VERSION: Final = 1
_BUSY_S: Final = 5.0
_PERMISSION_ERRORS: Final = frozenset({sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_READONLY})
"""SQLite error codes reported when the file or its directory belongs to another user."""
_SCHEMA: Final = """
CREATE TABLE account (
    username    TEXT PRIMARY KEY,
    role        TEXT NOT NULL CHECK (role IN ('admin', 'user', 'readonly')),
    hash        TEXT NOT NULL,
    is_disabled INTEGER NOT NULL DEFAULT 0,
    revision    INTEGER NOT NULL DEFAULT 1
)
"""
_LOGIN_SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS login (
    username TEXT NOT NULL,
    address  TEXT NOT NULL,
    PRIMARY KEY (username, address)
)
"""
"""Schema of the login history. Row IDs follow login order, because INSERT OR REPLACE creates a new row."""
MAX_ADDRESSES: Final = 100
"""Maximum number of login addresses stored per user.

With a global limit, one user's logins could evict the addresses of all other users.
"""
_log = logging.getLogger(__name__)
_SELECT: Final = "SELECT username, role, hash, is_disabled, revision FROM account"
_MAX_HASHING_THREADS: Final = 2


class AccountFileError(Exception):
    """Raised when the account file cannot be read or modified. The message is user-facing and includes the path."""


@dataclass(frozen=True, slots=True)
class StoredAccount:
    """An account record in the database.

    Attributes:
        account: The username, role and revision.
        hash: The password hash, from `Passwords.hash`.
        is_disabled: Whether logins are refused.
    """

    account: Account
    hash: str = field(repr=False)
    is_disabled: bool


def default_path() -> Path:
    """Return the default path of the account file."""
    try:
        folder = platformdirs.user_data_dir("helios-gateway", appauthor=False)
    except RuntimeError:
        # In a container, the user may have neither HOME nor an entry in /etc/passwd, and so no accounts.
        folder = "/nonexistent"
    return Path(folder) / "accounts.sqlite"


def may_exist(path: Path) -> bool:
    """Return True if the path exists or is inaccessible.

    An inaccessible path counts as existing, so that a later attempt to open the file reports the real error.
    `Path.exists` is unsuitable: it returns False for inaccessible paths.
    """
    try:
        path.stat()
    except FileNotFoundError, NotADirectoryError, ValueError:  # ValueError: the path contains a null character
        return False
    except OSError:
        return True
    return True


class AccountDatabase:
    """Blocking, thread-safe access to the SQLite account file at `path`.

    The file is opened lazily. All methods may raise `AccountFileError`. Call `close` when done.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = threading.Lock()
        self._connection: sqlite3.Connection | None = None
        self._identity: tuple[int, int] | None = None
        self._version_seen: int | None = None

    def exists(self) -> bool:
        """Return whether the file exists. An inaccessible path counts as existing."""
        return may_exist(self.path)

    def list_accounts(self) -> list[StoredAccount]:
        """Return all accounts, sorted by name."""
        with self._locked_connection() as connection:
            return [_stored_account(row) for row in connection.execute(f"{_SELECT} ORDER BY username")]

    def find(self, username: str) -> StoredAccount | None:
        """Return the account, even if it is disabled, or None if there is no such user."""
        with self._locked_connection() as connection:
            row = connection.execute(f"{_SELECT} WHERE username = ?", (username,)).fetchone()
        return None if row is None else _stored_account(row)

    def read_if_changed(self) -> list[StoredAccount] | None:
        """Return all accounts if another process has changed the file since the last call, otherwise None.

        The first call after the file was opened always returns the accounts.
        """
        with self._locked_connection() as connection:
            (version,) = connection.execute("PRAGMA data_version").fetchone()
            if version == self._version_seen:
                return None
            accounts = [_stored_account(row) for row in connection.execute(_SELECT)]
            self._version_seen = version
            return accounts

    def add(self, username: str, password_hash: str, role: AccountRole) -> None:
        """Add an account, creating the file if necessary.

        Args:
            username: A name that has passed `check_username`.
            password_hash: The result of `Passwords.hash`.
            role: The role that determines the user's permissions.

        Raises:
            AccountFileError: The name is taken, or the file cannot be written.
        """
        self._create()
        with self._locked_connection() as connection:
            try:
                connection.execute(
                    "INSERT INTO account (username, hash, role) VALUES (?, ?, ?)", (username, password_hash, role.value)
                )
            except sqlite3.IntegrityError:
                raise AccountFileError(f"{self.path} already has an account {username}") from None

    def set_hash(self, username: str, password_hash: str) -> None:
        """Set a new password hash from `Passwords.hash`. Running gateways revoke the user's sessions.

        Raises:
            AccountFileError: There is no such account, or the file cannot be written.
        """
        self._change("hash = ?", username, password_hash)

    def set_role(self, username: str, role: AccountRole) -> None:
        """Change the role. Running gateways revoke the user's sessions.

        Raises:
            AccountFileError: There is no such account, or the file cannot be written.
        """
        self._change("role = ?", username, role.value)

    def set_disabled(self, username: str, *, is_disabled: bool) -> None:
        """Disable or enable the account. In both cases, running gateways revoke the user's sessions.

        Raises:
            AccountFileError: There is no such account, or the file cannot be written.
        """
        self._change("is_disabled = ?", username, int(is_disabled))

    def replace_hash(self, username: str, old: str, new: str) -> None:
        """Store a new hash of the same password, without revoking the user's sessions.

        Args:
            username: The account to update.
            old: The hash that the password was checked against. The update is skipped if the stored hash no longer
                matches.
            new: The replacement hash, computed with the current hashing parameters.
        """
        with self._locked_connection() as connection:
            connection.execute("UPDATE account SET hash = ? WHERE username = ? AND hash = ?", (new, username, old))

    def logins(self) -> list[tuple[str, str]]:
        """Return the saved logins as (username, address) pairs, oldest first."""
        with self._locked_connection() as connection:
            return connection.execute("SELECT username, address FROM login ORDER BY rowid").fetchall()

    def save_login(self, username: str, address: str) -> None:
        """Record that a user logged in from `address`, the client's IPv4 address or IPv6 /64 network.

        The last `MAX_ADDRESSES` addresses of each user are kept. Blocks, and raises `AccountFileError` on failure.
        """
        with self._locked_connection() as connection:
            connection.execute("BEGIN IMMEDIATE")
            with connection:
                connection.execute("INSERT OR REPLACE INTO login VALUES (?, ?)", (username, address))
                connection.execute(
                    "DELETE FROM login WHERE username = ?1 AND rowid NOT IN"
                    " (SELECT rowid FROM login WHERE username = ?1 ORDER BY rowid DESC LIMIT ?2)",
                    (username, MAX_ADDRESSES),
                )

    def close(self) -> None:
        """Close the file. The next call opens it again."""
        with self._lock:
            self._disconnect()

    def _change(self, assignment: str, username: str, value: str | int) -> None:
        with self._locked_connection() as connection:
            cursor = connection.execute(
                f"UPDATE account SET {assignment}, revision = revision + 1 WHERE username = ?",  # noqa: S608 - a constant
                (value, username),
            )
        if cursor.rowcount == 0:
            raise AccountFileError(f"{self.path} has no account {username}")

    @contextlib.contextmanager
    def _locked_connection(self) -> Iterator[sqlite3.Connection]:
        with self._lock:
            try:
                yield self._connected()
            except FileNotFoundError:
                raise AccountFileError(
                    f"{self.path} does not exist: create it with `helios-gateway user add NAME --accounts FILE`"
                ) from None
            except OSError as error:
                raise AccountFileError(f"cannot open {self.path}: {error.strerror}") from None
            except sqlite3.Error as error:
                # Errors raised by this module have no code. The low byte is SQLite's primary result code.
                is_denied = getattr(error, "sqlite_errorcode", 0) & 0xFF in _PERMISSION_ERRORS
                hint = ": the file and its folder must belong to the user who runs this" if is_denied else ""
                raise AccountFileError(f"cannot use {self.path} as an account file: {error}{hint}") from None

    def _connected(self) -> sqlite3.Connection:
        status = self.path.stat()
        identity = (status.st_dev, status.st_ino)
        if self._connection is None or identity != self._identity:
            # The file may have been replaced, for example by a backup.
            self._disconnect()
            self._connection = _connect(self.path)
            # Change permissions only after the file was recognised as an account file.
            self._restrict_permissions()
            self._identity = identity
        return self._connection

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
        self._connection = None
        self._identity = None
        self._version_seen = None

    def _create(self) -> None:
        try:
            path = resolve_output(self.path)
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            # SQLite applies the same permissions to its auxiliary files.
            with os.fdopen(os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600), "rb") as file:
                give_to_owner_of(path.parent, file.fileno())  # the gateway's user needs access
        except FileExistsError:
            return
        except OSError as error:
            raise AccountFileError(f"cannot create {self.path}: {error.strerror}") from None

    def _restrict_permissions(self) -> None:
        # In another user's directory, any of these files could be swapped for a link. Leave it to that user's gateway
        # to fix the permissions.
        if IS_WINDOWS or not is_trusted(self.path):
            return
        # The -wal and -shm files contain recent changes, and keep the permissions that the main file had when they were
        # created.
        was_readable = False
        for path in (self.path, *(self.path.with_name(self.path.name + end) for end in ("-wal", "-shm"))):
            with contextlib.suppress(FileNotFoundError):
                if path.stat().st_mode & 0o077:
                    path.chmod(0o600)
                    was_readable = True
        if was_readable:
            _log.warning("other users could read %s: changed its permissions", self.path)


def _stored_account(row: tuple[str, str, str, int, int]) -> StoredAccount:
    username, role, password_hash, is_disabled, revision = row
    return StoredAccount(Account(username, AccountRole(role), revision), password_hash, bool(is_disabled))


def _connect(path: Path) -> sqlite3.Connection:
    path = resolve_output(path)
    connection = sqlite3.connect(
        f"{sqlite_uri(path)}?mode=rw",
        uri=True,
        timeout=_BUSY_S,
        isolation_level=None,
        check_same_thread=False,
    )
    check_opened(connection, path)
    try:
        _prepare(connection)
    except BaseException:
        connection.close()
        raise
    return connection


def _prepare(connection: sqlite3.Connection) -> None:
    def number(name: str) -> int:
        (value,) = connection.execute(f"PRAGMA {name}").fetchone()
        return int(value)

    if number("schema_version") == 0:
        _enable_wal(connection)
        connection.execute("BEGIN IMMEDIATE")
        with connection:
            # Another process may have created the schema in the meantime.
            if number("schema_version") == 0:
                connection.execute(_SCHEMA)
                connection.execute(f"PRAGMA application_id = {_APPLICATION_ID}")
                connection.execute(f"PRAGMA user_version = {_VERSION}")
    if number("application_id") != _APPLICATION_ID:
        raise sqlite3.DatabaseError("it is another program's database")
    if number("user_version") != _VERSION:
        raise sqlite3.DatabaseError("it was created by a newer version of helios-gateway")
    connection.execute(_LOGIN_SCHEMA)


def _enable_wal(connection: sqlite3.Connection) -> None:
    end = time.monotonic() + _BUSY_S
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL")
        except sqlite3.OperationalError as error:
            # SQLite does not wait for this lock, which other processes hold while they create the file.
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY or time.monotonic() > end:
                raise
            time.sleep(0.01)
        else:
            return


class AccountFile:
    """`Accounts` implementation backed by an SQLite file.

    Call `reload` to pick up changes made by `helios-gateway user`, and `close` when done.

    Args:
        path: The SQLite file. The constructor does not open it: call `load`.
        passwords: The password hasher, or None to use the default parameters.
    """

    def __init__(self, path: Path, passwords: Passwords | None = None) -> None:
        self.path = path
        self._database = AccountDatabase(path)
        self._passwords = Passwords() if passwords is None else passwords
        self._enabled: dict[str, Account] = {}
        self._hashers = ThreadPoolExecutor(_MAX_HASHING_THREADS, thread_name_prefix="argon2")
        # If two reads overlapped, the older result could overwrite the newer one.
        self._reload_lock = asyncio.Lock()
        self._last_error = ""

    def __bool__(self) -> bool:
        """Return whether at least one account was enabled when the file was last read."""
        return bool(self._enabled)

    def exists(self) -> bool:
        """Return whether the file exists."""
        return self._database.exists()

    def load(self) -> None:
        """Load the accounts initially. Blocks, and raises `AccountFileError` on failure."""
        self._update(self._database.read_if_changed())

    async def verify(self, username: str, password: str) -> Account | LoginFailure:
        """Verify a password in a worker thread. At most two verifications run concurrently.

        Returns:
            The account if the password is correct and the account enabled, otherwise the reason for the failure.
        """
        if is_too_long(password):
            return LoginFailure.WRONG
        try:
            loop = asyncio.get_running_loop()
            result = await loop.run_in_executor(self._hashers, self._verify, username, password)
        except AccountFileError as error:
            self._log_error(str(error))
            return LoginFailure.BUSY
        if isinstance(result, Account) and self.find(result.username) != result:
            # The account is new, or was changed or disabled while its password was checked.
            await self.reload()
            return result if self.find(result.username) == result else LoginFailure.WRONG
        return result

    def find(self, username: str) -> Account | None:
        """Return the cached account, or None if it is unknown or disabled."""
        return self._enabled.get(username)

    async def reload(self) -> None:
        """Reload the accounts. If the file is unreadable, keep the cached accounts and log the error once."""
        async with self._reload_lock:
            try:
                self._update(await asyncio.to_thread(self._database.read_if_changed))
            except AccountFileError as error:
                self._log_error(str(error))
            else:
                self._last_error = ""

    def logins(self) -> list[tuple[str, str]]:
        """Return the saved (username, address) pairs, oldest first, or [] if the file is missing or unreadable."""
        if not self.exists():
            return []
        try:
            return self._database.logins()
        except AccountFileError as error:
            _log.warning("%s: earlier logins are unknown, so all addresses count as new", error)
            return []

    async def save_login(self, username: str, address: str) -> None:
        """Record a user's login in a worker thread. Errors are logged, not raised.

        `address` is the client's IPv4 address or IPv6 /64 network.
        """
        try:
            await asyncio.to_thread(self._database.save_login, username, address)
        except AccountFileError as error:
            _log.warning("%s: the address of a login was not saved", error)

    def close(self) -> None:
        """Close the file and shut down the hashing threads."""
        self._hashers.shutdown(wait=True, cancel_futures=True)
        self._database.close()

    def _update(self, accounts: list[StoredAccount] | None) -> None:
        if accounts is not None:
            self._enabled = {stored.account.username: stored.account for stored in accounts if not stored.is_disabled}

    def _verify(self, username: str, password: str) -> Account | LoginFailure:
        try:
            check_username(username)
        except ValueError:
            stored = None
        else:
            stored = self._database.find(username)
        is_correct = self._passwords.is_correct(password, None if stored is None else stored.hash)
        if stored is None or not is_correct:
            return LoginFailure.WRONG
        if stored.is_disabled:
            return LoginFailure.DISABLED
        if self._passwords.is_outdated(stored.hash):
            # Rehashing is best-effort: the login is valid regardless, and the next login retries.
            with contextlib.suppress(AccountFileError):
                self._database.replace_hash(username, stored.hash, self._passwords.hash(password))
        return stored.account

    def _log_error(self, error: str) -> None:
        if error != self._last_error:
            self._last_error = error
            _log.error("%s: open sessions continue, but new logins fail", error)


class DemoOrStoredAccounts:
    """`Accounts` implementation that uses the demo accounts until an account file appears.

    From then on, only the stored accounts are used, even if the file is deleted.

    Args:
        file: The stored accounts. The caller closes the file.
        is_demo_allowed: Whether the demo accounts may be used. Their passwords are public.
    """

    def __init__(self, file: AccountFile, *, is_demo_allowed: bool = True) -> None:
        self._file = file
        self._is_demo = is_demo_allowed

    def is_demo(self) -> bool:
        """Return whether the demo accounts are in use. Once an account file is found, this stays False."""
        self._is_demo = self._is_demo and not self._file.exists()
        return self._is_demo

    async def verify(self, username: str, password: str) -> Account | LoginFailure:
        """Check a password, and return the account or the reason for the failure."""
        return await (DEMO_ACCOUNTS if self.is_demo() else self._file).verify(username, password)

    def find(self, username: str) -> Account | None:
        """Return the cached account, or None if it is unknown or disabled."""
        return (DEMO_ACCOUNTS if self._is_demo else self._file).find(username)

    async def reload(self) -> None:
        """Reload the account file if it exists, switching over from the demo accounts if necessary."""
        if not self.is_demo():
            await self._file.reload()

    def logins(self) -> list[tuple[str, str]]:
        """Return the saved logins as (username, address) pairs, oldest first, or [] if the file is unreadable.

        This blocks while it reads the file. Logins with demo accounts are not saved.
        """
        return self._file.logins()

    async def save_login(self, username: str, address: str) -> None:
        """Record that a user logged in from `address`, the client's IPv4 address or IPv6 /64 network.

        Does nothing while the demo accounts are in use. Errors are logged, not raised.
        """
        if not self.is_demo():
            await self._file.save_login(username, address)
