"""TCP proxies that inject latency and partitions between etcd members."""

import asyncio
import contextlib
import math
import re
from asyncio import StreamReader, StreamWriter
from collections.abc import Iterable
from functools import partial
from itertools import product
from typing import Final

DROPPED: Final = math.inf
"""Delay value that blocks a link completely."""
_DIALER: Final = re.compile(rb"^X-PeerURLs: *http://127\.0\.0\.1:(\d+)", re.IGNORECASE | re.MULTILINE)


class PeerNetwork:
    """A TCP proxy in front of each member. Members are identified by the port of their proxy.

    Use it on one event loop, and `close` it.
    """

    def __init__(self) -> None:
        self._delays_s: dict[tuple[int, int], float] = {}
        """Delays keyed by `(sender, receiver)`."""
        self._has_changed = asyncio.Event()
        self._servers: list[asyncio.Server] = []
        self._connections: set[asyncio.Task[None]] = set()

    async def add(self, port: int, member_port: int) -> None:
        """Forward the connections to `port` to the member that listens on `member_port`."""
        on_connected = partial(self._on_connected, port, member_port)
        self._servers.append(await asyncio.start_server(on_connected, "127.0.0.1", port))

    async def close(self) -> None:
        """Close all connections."""
        for server in self._servers:
            server.close()
        for connection in self._connections:
            connection.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def delay(self, senders: Iterable[int], receivers: Iterable[int], delay_s: float) -> None:
        """Delay or block traffic from `senders` to `receivers`. The reverse direction is unaffected."""
        self._delays_s |= dict.fromkeys(product(senders, receivers), delay_s)
        self._has_changed.set()

    def repair(self) -> None:
        """Remove all delays. Blocked data is then delivered, as it would be by TCP retransmission."""
        self._delays_s.clear()
        self._has_changed.set()

    async def _on_connected(self, port: int, member_port: int, reader: StreamReader, writer: StreamWriter) -> None:
        connection = asyncio.current_task()
        assert connection is not None
        self._connections.add(connection)
        connection.add_done_callback(self._connections.discard)
        with contextlib.suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            try:
                # The headers of the first request identify the connecting member.
                head = await reader.readuntil(b"\r\n\r\n")
                match = _DIALER.search(head)
                dialer = int(match[1]) if match else 0
                member_reader, member_writer = await asyncio.open_connection("127.0.0.1", member_port)
                try:
                    await self._wait((dialer, port))
                    member_writer.write(head)
                    async with asyncio.TaskGroup() as group:
                        group.create_task(self._forward((dialer, port), reader, member_writer))
                        group.create_task(self._forward((port, dialer), member_reader, writer))
                finally:
                    member_writer.close()
            finally:
                writer.close()

    async def _forward(self, link: tuple[int, int], reader: StreamReader, writer: StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while data := await reader.read(65_536):
                await self._wait(link)
                writer.write(data)
                await writer.drain()
            writer.close()

    async def _wait(self, link: tuple[int, int]) -> None:
        while math.isinf(delay_s := self._delays_s.get(link, 0.0)):
            self._has_changed.clear()
            await self._has_changed.wait()
        await asyncio.sleep(delay_s)
