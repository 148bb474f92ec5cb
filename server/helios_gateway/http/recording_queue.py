"""Decides when each request for a part of a recording is served. Creating a part is CPU-intensive."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Hashable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager
from typing import Final
from weakref import WeakValueDictionary

MAX_PER_LOGIN: Final = 4
MAX_PER_USER: Final = 16
MAX_REQUESTS: Final = 64
"""These limits count requests until their response is sent, because each has a temporary file."""
WAIT_S: Final = 45.0
"""This is less than the 60 s for which reverse proxies wait by default."""
TURN_S: Final = 10.0
"""If a part takes longer, the next one is created meanwhile."""
_MAX_PER_CLUSTER: Final = 2
"""This many parts of one cluster can be created at once. If its disk hangs, each of them blocks a thread."""


class QueueFullError(Exception):
    """The request cannot be served now, and should be repeated. The text is for the client."""


class RecordingQueue:
    """Schedules the requests for parts of recordings fairly: users take turns, and so do the logins of each user.

    A request stays within `admitted` until its response is sent, and within `turn` while its file is created.
    """

    def __init__(self) -> None:
        self._counts: Counter[Hashable] = Counter()
        self._locks: WeakValueDictionary[tuple[str, ...], asyncio.Lock] = WeakValueDictionary()

    @contextmanager
    def admitted(self, username: str, sid: str) -> Iterator[None]:
        """Count a request for a recording as in progress within the `with` block. Never waits.

        Args:
            username: The user who sent the request.
            sid: The id of the login session.

        Raises:
            QueueFullError: The session, the user or all users together have too many requests in progress.
        """
        with (
            self._counted((username, sid), MAX_PER_LOGIN, "This login is fetching too many parts at once"),
            self._counted((username,), MAX_PER_USER, "This user is fetching too many parts at once"),
            self._counted((), MAX_REQUESTS, "Too many parts are being fetched at once"),
        ):
            yield

    @asynccontextmanager
    async def turn(self, username: str, sid: str, cluster: str) -> AsyncIterator[None]:
        """Wait until a request can create its part of a recording, and hold the turn for at most `TURN_S`.

        Args:
            username: The user who sent the request.
            sid: The id of the login session.
            cluster: Any text that identifies the cluster.

        Raises:
            QueueFullError: The wait exceeded `WAIT_S`, or too many parts of this cluster are still being created.
        """
        with ExitStack() as held:
            try:
                async with asyncio.timeout(WAIT_S):
                    # Locks are first in, first out, and only one request per user waits for the last one.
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
