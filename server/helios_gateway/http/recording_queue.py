"""Fair scheduling of recording downloads, whose files are CPU-intensive to create."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Hashable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager
from typing import Final
from weakref import WeakValueDictionary

MAX_PER_LOGIN: Final = 4
MAX_PER_USER: Final = 16
MAX_REQUESTS: Final = 64
"""Maximum number of concurrent download requests across all users.

A request counts until its response is sent, because it holds a temporary file until then.
"""
WAIT_S: Final = 45.0
"""Maximum wait in the queue. Shorter than the default 60 s timeout of reverse proxies."""
TURN_S: Final = 10.0
"""Maximum time for which creating one file blocks the queue. After that, the next request starts concurrently."""
_MAX_PER_CLUSTER: Final = 2
"""Maximum number of download files created concurrently per cluster.

If the disk hangs, this limits the number of blocked threads.
"""


class QueueFullError(Exception):
    """Raised when a request cannot be served now and should be retried. The message is sent to the client."""


class RecordingQueue:
    """Fair queue for recording downloads: round-robin across users, and across each user's sessions.

    Wrap the whole request in the `admitted` context manager, and the creation of its file in `turn`.
    """

    def __init__(self) -> None:
        self._counts: Counter[Hashable] = Counter()
        self._locks: WeakValueDictionary[tuple[str, ...], asyncio.Lock] = WeakValueDictionary()

    @contextmanager
    def admitted(self, username: str, sid: str) -> Iterator[None]:
        """Count a download as in progress for the duration of the `with` block. Never waits.

        Args:
            username: The user who sent the request.
            sid: The login session ID.

        Raises:
            QueueFullError: The per-session, per-user or global request limit was reached.
        """
        with (
            self._counted((username, sid), MAX_PER_LOGIN, "This login is fetching too many parts at once"),
            self._counted((username,), MAX_PER_USER, "This user is fetching too many parts at once"),
            self._counted((), MAX_REQUESTS, "Too many parts are being fetched at once"),
        ):
            yield

    @asynccontextmanager
    async def turn(self, username: str, sid: str, cluster: str) -> AsyncIterator[None]:
        """Wait for the request's turn to create its file.

        The next request starts when the `with` block exits or after `TURN_S` seconds, whichever comes first.

        Args:
            username: The user who sent the request.
            sid: The login session ID.
            cluster: Any string that identifies the cluster.

        Raises:
            QueueFullError: The wait timed out (`WAIT_S`), or too many files for this cluster are still being created.
        """
        with ExitStack() as held:
            try:
                async with asyncio.timeout(WAIT_S):
                    # Locks are FIFO, and only one request per user waits for the global lock.
                    for key in ((username, sid), (username,), ()):
                        lock = self._locks.setdefault(key, asyncio.Lock())
                        await lock.acquire()
                        held.callback(lock.release)
            except TimeoutError:
                raise QueueFullError("Other parts of a recording are being created") from None
            held.callback(asyncio.get_running_loop().call_later(TURN_S, held.close).cancel)
            with self._counted(cluster, _MAX_PER_CLUSTER, "Reading this cluster's recording is taking too long"):
                yield

    @contextmanager
    def _counted(self, key: Hashable, limit: int, reason: str) -> Iterator[None]:
        if self._counts[key] >= limit:
            raise QueueFullError(reason)
        self._counts[key] += 1
        try:
            yield
        finally:
            self._counts -= Counter([key])  # this also drops the key at 0
