"""What stands between the program and a gateway, and fails in every way that a network and a server do."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from enum import StrEnum
from typing import Final
from urllib.parse import urlsplit

_CHUNK: Final = 65_536
_REFUSAL: Final = (
    b"HTTP/1.1 401 Unauthorized\r\nContent-Type: application/json\r\nContent-Length: 31\r\n"
    b"Connection: close\r\n\r\n"
    b'{"error":"invalid credentials"}'
)


class Trouble(StrEnum):
    """How it fails at present."""

    NONE = "none"
    KILLED = "killed"  # all connections are reset, and refused
    SLOW = "slow"  # each part takes up to three seconds
    BROKEN = "broken"  # now and then a byte is another
    SILENT = "silent"  # nothing comes through, though all is open
    REFUSING = "refusing"  # every login is answered by 401


class Wire:
    """Passes bytes on to the gateway at `url`, on a loopback port of its own that it keeps while it is `KILLED`."""

    def __init__(self, url: str, rng: random.Random) -> None:
        self._to = urlsplit(url).port
        self._rng = rng
        self._server: asyncio.Server | None = None
        self._writers: set[asyncio.StreamWriter] = set()
        self._passing: set[asyncio.Task[None]] = set()
        self.port = 0
        self.trouble = Trouble.NONE

    async def suffer(self, trouble: Trouble) -> None:
        """Fail so from now on; open connections continue, except with `KILLED`."""
        self.trouble = trouble
        if trouble is Trouble.KILLED:
            await self.close()
        elif self._server is None:
            self._server = await asyncio.start_server(self._serve, "127.0.0.1", self.port)
            self.port = self._server.sockets[0].getsockname()[1]

    async def close(self) -> None:
        """End all of it at once."""
        server, self._server = self._server, None
        if server is not None:
            server.close()
        for writer in self._writers:
            writer.transport.abort()
        for task in self._passing:
            task.cancel()
        await asyncio.gather(*self._passing, return_exceptions=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._passing.add(task)
        try:
            with suppress(OSError, asyncio.CancelledError):
                await self._connect(reader, writer)
        finally:
            self._passing.discard(task)
            self._writers.discard(writer)
            writer.transport.abort()

    async def _connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.add(writer)
        first = await reader.read(_CHUNK)
        if self.trouble is Trouble.REFUSING and first.startswith(b"POST"):
            writer.write(_REFUSAL)
            await writer.drain()
            return
        there, back = await asyncio.open_connection("127.0.0.1", self._to)
        self._writers.add(back)
        try:
            back.write(first)
            passing = {
                asyncio.ensure_future(self._pass(reader, back, can_break=False)),
                asyncio.ensure_future(self._pass(there, writer, can_break=True)),
            }
            try:
                await asyncio.wait(passing, return_when=asyncio.FIRST_COMPLETED)
            finally:
                for one in passing:
                    one.cancel()
                await asyncio.gather(*passing, return_exceptions=True)
        finally:
            self._writers.discard(back)
            back.transport.abort()

    async def _pass(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, can_break: bool) -> None:
        while part := await reader.read(_CHUNK):
            match self.trouble:
                case Trouble.SILENT:
                    continue
                case Trouble.SLOW:
                    await asyncio.sleep(self._rng.uniform(0.05, 3.0))
                case Trouble.BROKEN if can_break and self._rng.random() < 0.2:
                    place = self._rng.randrange(len(part))
                    part = part[:place] + bytes([self._rng.randrange(256)]) + part[place + 1 :]
                case _:
                    pass
            writer.write(part)
            await writer.drain()


@asynccontextmanager
async def wire_to(url: str, rng: random.Random) -> AsyncIterator[Wire]:
    """Stand before that gateway; all is well at first."""
    wire = Wire(url, rng)
    await wire.suffer(Trouble.NONE)
    try:
        yield wire
    finally:
        await wire.close()
