"""An in-memory keyring backend with fault injection."""

import threading


class FakeKeyring:
    """A `Keyring` that several `Secrets` can share, as processes do.

    Attributes:
        saved: The secrets by service and entry name.
        threads: The names of the threads that have called it.
        error: If set, raised by every call to simulate a locked keyring.
        failing_writes: The kinds of entries, such as "scope", that cannot be written or deleted.
    """

    def __init__(self) -> None:
        self.saved: dict[tuple[str, str], str] = {}
        self.threads: set[str] = set()
        self.error: Exception | None = None
        self.failing_writes: set[str] = set()

    def get_password(self, service: str, username: str) -> str | None:
        """Return an entry, or None."""
        self._check_access()
        return self.saved.get((service, username))

    def set_password(self, service: str, username: str, password: str) -> None:
        """Write an entry."""
        self._check_write(username)
        self.saved[service, username] = password

    def delete_password(self, service: str, username: str) -> None:
        """Delete an existing entry."""
        self._check_write(username)
        del self.saved[service, username]

    def _check_access(self) -> None:
        self.threads.add(threading.current_thread().name)
        if self.error is not None:
            raise self.error

    def _check_write(self, username: str) -> None:
        self._check_access()
        if username.partition("/")[2] in self.failing_writes:
            raise OSError(username)
