"""Prevent hung DNS lookups from blocking other lookups or shutdown."""

import asyncio
import socket
from concurrent.futures import Future
from functools import partial
from typing import Any

from helios_system.daemon_threads import call_in_daemon_thread


def isolate_lookups(loop: asyncio.AbstractEventLoop) -> None:
    """Replace the loop's `getaddrinfo` so that a hung DNS lookup cannot block other lookups or shutdown.

    Call this once per loop, before any connection is made. aiohttp's lookups then use the replacement too.
    """
    # WORKAROUND(uvloop 0.24, Python 3.15): lookups share a few threads, cannot be cancelled, and delay the exit.
    # Remove this module when both loops can abandon a lookup.
    # https://github.com/libuv/libuv/issues/203
    loop.getaddrinfo = _Resolver().getaddrinfo  # type: ignore[method-assign]  # a loop has no hook for this


class _Resolver:
    """Resolver that runs each lookup in its own daemon thread and deduplicates concurrent identical lookups.

    A lookup cannot be cancelled, and takes many seconds if a name server does not respond. uvloop's own resolver runs
    only two lookups at a time, so one cluster's hung lookups would block those of every other cluster.
    """

    def __init__(self) -> None:
        self._running: dict[tuple[Any, ...], Future[Any]] = {}

    async def getaddrinfo(
        self,
        host: bytes | str | None,
        port: bytes | str | int | None,
        *,
        family: int = 0,
        type: int = 0,  # noqa: A002 - asyncio's name
        proto: int = 0,
        flags: int = 0,
    ) -> Any:
        query = host, port, family, type, proto, flags
        result = self._running.get(query)
        if result is None:
            result = call_in_daemon_thread(partial(socket.getaddrinfo, *query), "lookup")
            self._running[query] = result
            result.add_done_callback(lambda _result: self._running.pop(query))
        return await asyncio.wrap_future(result)
