"""Passwords and tokens of the saved clusters: in the system's keyring, or in memory, but never in a plain file.

A service has no keyring. It gets them from systemd, which can store them encrypted (systemd.exec(5), LoadCredential=).
"""

import asyncio
import contextlib
import logging
import os
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final, Literal, Protocol, TypeVar

SecretKind = Literal["password", "token", "scope"]
T = TypeVar("T")

KINDS: Final[tuple[SecretKind, ...]] = ("password", "token", "scope")
SERVICE: Final = "helios-desktop"
REAL_KEYRINGS: Final = frozenset(
    {
        "keyring.backends.SecretService.Keyring",
        "keyring.backends.libsecret.Keyring",
        "keyring.backends.kwallet.DBusKeyring",
        "keyring.backends.kwallet.DBusKeyringKWallet4",
        "keyring.backends.macOS.Keyring",
        "keyring.backends.Windows.WinVaultKeyring",
    }
)
"""Other backends write plain text or nothing. If keyrings.alt is installed, keyring selects one of them silently."""
NOTICE_AFTER_S: Final = 2.0
GIVE_UP_AFTER_S: Final = 40.0
"""This is enough to type a password. The prompt can also be on a screen that nobody sees, as after a login over SSH."""
WAITING: Final = "Waiting for the system's keyring, which may be locked. Answer its prompt on the desktop."
GAVE_UP: Final = "The system's keyring did not respond, so it is not used. Unlock it, or give the secret another way."
_NOT_DELETED: Final = (
    "The system's keyring may still have an old password or token of “{saved_id}”, since it is locked or has failed. "
    f"Unlock it, and check its entries for {SERVICE}."
)

_log = logging.getLogger(__name__)


class Keyring(Protocol):
    """The methods of a keyring backend that we use. Each can block until the user answers a prompt."""

    def get_password(self, service: str, username: str) -> str | None:
        """Return the entry `username` of the application `service`; None if there is none."""

    def set_password(self, service: str, username: str, password: str) -> None:
        """Save `password` as the entry `username` of the application `service`."""

    def delete_password(self, service: str, username: str) -> None:
        """Delete the secret named `username` of the application `service`. Raises an error if there is none."""


class ServiceCredentials:
    """The credentials that systemd gives to a service, as a read-only keyring.

    The password of the saved cluster `orders` is the credential `orders.password`; its token is `orders.token`.

    Args:
        folder: systemd's credentials directory, with one file per credential.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def get_password(self, _service: str, username: str) -> str | None:
        """Return the stripped text of a credential's file; None if it is missing. Raises any other OSError.

        Args:
            _service: Ignored.
            username: The keyring entry, such as `orders/password` for the file `orders.password`.
        """
        try:
            return (self._folder / username.replace("/", ".")).read_text("utf-8").strip()
        except FileNotFoundError:
            return None

    def set_password(self, _service: str, username: str, _password: str) -> None:
        """Always raise `PermissionError`, because the credentials are read-only. `Secrets` then uses its memory."""
        raise PermissionError(username)

    def delete_password(self, _service: str, username: str) -> None:
        """Always raise `PermissionError`, because systemd's credentials are read-only."""
        raise PermissionError(username)


def find_keyring() -> Keyring | None:
    """Return the system's keyring, if it has one that encrypts. This is slow and can block: call it in a thread."""
    if folder := os.environ.get("CREDENTIALS_DIRECTORY"):
        return ServiceCredentials(Path(folder))
    # Importing keyring loads all its backends.
    import keyring  # noqa: PLC0415 (see above)
    from keyring.backends.chainer import ChainerBackend  # noqa: PLC0415 (see above)

    selected = keyring.get_keyring()
    # A chain writes to its first member, which may not encrypt.
    candidates: list[Any] = list(selected.backends) if isinstance(selected, ChainerBackend) else [selected]
    for candidate in candidates:
        if f"{type(candidate).__module__}.{type(candidate).__qualname__}" in REAL_KEYRINGS:
            found: Keyring = candidate
            return found
    return None


class Secrets:
    """The secrets of all saved clusters. If the keyring fails, they are kept in memory as long as this object exists.

    Calls wait for each other. Call `prepare` before `where`; the other methods do so themselves.

    Args:
        find: Returns the keyring, or None to keep secrets only in memory. It is called in a thread.

    Attributes:
        warn: Shows a sentence if the keyring keeps a call waiting or fails to delete; by default in the log.
        on_answer: Is called if the keyring responds after `WAITING` was shown.
    """

    def __init__(self, find: Callable[[], Keyring | None] = find_keyring) -> None:
        self.warn: Callable[[str], None] = partial(_log.warning, "%s")
        self.on_answer: Callable[[], None] = lambda: None
        self._unanswered: asyncio.Future[Any] | None = None
        self._find = find
        self._keyring: Keyring | None = None
        self._is_prepared = False
        self._has_write_failed = False
        self._memory: dict[tuple[str, SecretKind], str] = {}
        self._unreadable: set[tuple[str, SecretKind]] = set()
        self._lock = asyncio.Lock()

    @property
    def is_persistent(self) -> bool:
        """Whether secrets are still there after a restart. False before `prepare`, and after a failed write."""
        return self._keyring is not None and not self._has_write_failed

    @property
    def is_file_backed(self) -> bool:
        """Whether the secrets are systemd's credential files. False before `prepare`."""
        return isinstance(self._keyring, ServiceCredentials)

    @property
    def where(self) -> str:
        """Where secrets are saved, as a sentence for the Connect dialog."""
        if self.is_persistent:
            return "Passwords and tokens are saved in the system's keyring."
        cause = "No keyring found" if self._keyring is None else "The keyring refused to save"
        return f"{cause}: passwords and tokens are kept for this session only."

    async def prepare(self) -> None:
        """Look for the keyring in a thread, if not done yet. Await this before reading `where` or `is_persistent`."""
        async with self._lock:
            await self._prepare()

    async def get(self, saved_id: str, kind: SecretKind) -> str | None:
        """Return the password or token of the cluster whose `SavedCluster.id` is `saved_id`.

        This can wait about `GIVE_UP_AFTER_S` for the user to unlock the keyring.

        Returns:
            The secret; None if there is none, or the keyring fails or remains locked.
        """
        async with self._lock:
            secret = self._memory.get((saved_id, kind))
            if secret is not None:
                return secret
            keyring = await self._prepare()
            name = _name(saved_id, kind)

            def read() -> tuple[bool, str | None]:
                return True, None if keyring is None else keyring.get_password(SERVICE, name)

            failure: tuple[bool, str | None] = (False, None)
            is_read, secret = await self._call(read, failure)
            if is_read:
                self._unreadable.discard((saved_id, kind))
            else:
                self._unreadable.add((saved_id, kind))
            return secret

    def has_read_failed(self, saved_id: str) -> bool:
        """Return whether the keyring may have a secret of this cluster that the last `get` could not read."""
        return any((saved_id, kind) in self._unreadable for kind in KINDS)

    async def set(self, saved_id: str, kind: SecretKind, secret: str) -> None:
        """Save a secret in the keyring, or in memory if that fails. `is_persistent` then says which.

        Args:
            saved_id: The cluster's `SavedCluster.id`.
            kind: Which of the cluster's secrets to replace.
            secret: The password or token.
        """
        async with self._lock:
            keyring = await self._prepare()
            name = _name(saved_id, kind)

            def save() -> bool:
                if keyring is not None:
                    keyring.set_password(SERVICE, name, secret)
                return keyring is not None

            is_saved = await self._call(save, False)
            self._has_write_failed = keyring is not None and not is_saved
            if is_saved:
                self._memory.pop((saved_id, kind), None)
            else:
                self._memory[saved_id, kind] = secret

    async def delete(self, saved_id: str, kind: SecretKind) -> None:
        """Delete the password or token, if any, of the cluster whose `SavedCluster.id` is `saved_id`.

        This can wait about `GIVE_UP_AFTER_S` for a locked keyring. A failure calls `warn` and raises nothing.
        """
        async with self._lock:
            self._memory.pop((saved_id, kind), None)
            keyring = await self._prepare()
            name = _name(saved_id, kind)

            def remove() -> bool:
                # Backends raise the same error for a missing secret as for a failure.
                if keyring is not None and keyring.get_password(SERVICE, name) is not None:
                    keyring.delete_password(SERVICE, name)
                return True

            if not await self._call(remove, False):
                self.warn(_NOT_DELETED.format(saved_id=saved_id))

    async def pop_all(self, saved_id: str) -> dict[SecretKind, str]:
        """Delete all secrets of the cluster with this `SavedCluster.id`, and return those that could be read.

        This can wait for the user to unlock the keyring. A failed deletion calls `warn` and raises nothing.
        """
        removed: dict[SecretKind, str] = {}
        for kind in KINDS:
            secret = await self.get(saved_id, kind)
            if secret is not None:
                removed[kind] = secret
            await self.delete(saved_id, kind)
        return removed

    @property
    def _has_open_prompt(self) -> bool:
        return self._unanswered is not None and not self._unanswered.done()

    async def _prepare(self) -> Keyring | None:
        if not self._is_prepared:
            self._keyring = await self._call(self._find, None)
            self._is_prepared = not self._has_open_prompt
        return self._keyring

    async def _call(self, call: Callable[[], T], default: T) -> T:
        """Call the keyring. Return `default` if it raises, takes too long, or still has an earlier prompt open."""
        if self._has_open_prompt:
            return default
        result = _call_in_thread(call, default)
        await asyncio.wait({result}, timeout=NOTICE_AFTER_S)
        if not result.done():
            self.warn(WAITING)
            answered, _pending = await asyncio.wait({result}, timeout=GIVE_UP_AFTER_S)
            if not answered:
                self._unanswered = result
                self.warn(GAVE_UP)
                return default
            self.on_answer()
        return result.result()


def _name(saved_id: str, kind: SecretKind) -> str:
    return f"{saved_id}/{kind}"


def _call_in_thread(call: Callable[[], T], default: T) -> asyncio.Future[T]:
    """Call the keyring in a new thread. The result is `default` if it raises.

    It is a daemon thread, so that an unanswered prompt does not prevent the program from exiting.
    """
    loop = asyncio.get_running_loop()
    done: asyncio.Future[T] = loop.create_future()

    def work() -> None:
        try:
            result = call()
        except Exception:  # noqa: BLE001 (backends pass on any exception of their D-Bus library)
            result = default
        # The loop is closed if the program exited while a prompt was open.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(done.set_result, result)

    threading.Thread(target=work, name="keyring", daemon=True).start()
    return done
