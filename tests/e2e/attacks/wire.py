"""A low-level client that sends arbitrary bytes and malformed frames."""

import asyncio
import itertools
import json
import os
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any

from tests.e2e.attacks.process import GatewayProcess

TEXT, BINARY, CLOSE, PING, PONG = 1, 2, 8, 9, 10
CONTINUATION = 0
KEY = "dGhlIHNhbXBsZSBub25jZQ=="
"""The sample key from RFC 6455 §1.3, which also gives the expected response."""
UPGRADE = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": KEY,
}
_ADDRESSES = itertools.cycle(f"127.0.{third}.{fourth}" for third in range(1, 200) for fourth in range(1, 250))
PATIENCE_S = 60.0


def new_address() -> str:
    """Return an unused loopback address, so that attacks do not share per-address limits."""
    return next(_ADDRESSES)


def frame(
    payload: bytes | str = b"",
    opcode: int = TEXT,
    *,
    is_final: bool = True,
    reserved: int = 0,
    mask: bytes | None = b"",
    claimed: int | None = None,
) -> bytes:
    """Encode a WebSocket frame.

    An empty `mask` selects a random key, and None disables masking. `claimed` overrides the declared payload length.
    """
    data = payload.encode() if isinstance(payload, str) else payload
    length = len(data) if claimed is None else claimed
    masked_bit = 0 if mask is None else 0x80
    if length > 0xFFFF:
        size = struct.pack("!BQ", masked_bit | 127, length)
    elif length > 125:
        size = struct.pack("!BH", masked_bit | 126, length)
    else:
        size = struct.pack("!B", masked_bit | length)
    head = bytes(((0x80 if is_final else 0) | reserved << 4 | opcode,)) + size
    if mask is None:
        return head + data
    key = mask or os.urandom(4)
    return head + key + bytes(byte ^ key[place % 4] for place, byte in enumerate(data))


def close_payload(code: int, reason: bytes = b"") -> bytes:
    """Encode the payload of a close frame."""
    return code.to_bytes(2, "big") + reason


@dataclass(frozen=True)
class Frame:
    """A frame from the gateway."""

    opcode: int
    payload: bytes
    is_final: bool
    is_masked: bool
    reserved: int


@dataclass(frozen=True)
class Head:
    """An HTTP response: the status, the headers keyed by lowercase name, and the body."""

    status: int
    fields: dict[str, str]
    body: str


@dataclass
class RawConnection:
    """One connection to the gateway."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    sent: int = 0

    def send(self, data: bytes) -> None:
        """Write raw bytes without waiting for delivery."""
        self.writer.write(data)
        self.sent += len(data)

    async def ask(
        self,
        headers: dict[str, str],
        target: str = "/ws/cluster",
        *,
        method: str = "GET",
        version: str = "1.1",
        behind: bytes = b"",
    ) -> Head:
        """Send a request with exactly these headers and return the response.

        `behind` is appended in the same packet.
        """
        lines = [f"{method} {target} HTTP/{version}", *(f"{name}: {value}" for name, value in headers.items())]
        self.send(("\r\n".join(lines) + "\r\n\r\n").encode() + behind)
        return await self.answer()

    async def answer(self) -> Head:
        """Read the next HTTP response."""
        head = (await self.reader.readuntil(b"\r\n\r\n")).decode().rstrip().split("\r\n")
        fields = {line.partition(":")[0].lower(): line.partition(":")[2].strip() for line in head[1:]}
        body = (await self.reader.readexactly(int(fields.get("content-length", "0")))).decode()
        return Head(int(head[0].split()[1]), fields, body)

    async def open(self, gateway: GatewayProcess) -> None:
        """Upgrade to a WebSocket and wait for the first status message."""
        head = await self.ask(fields(gateway))
        if head.status == 429:
            # So many upgrades a second and user are taken; it says when to come again.
            await asyncio.sleep(float(head.fields["retry-after"]))
            head = await self.ask(fields(gateway))
        assert head.status == 101, head
        await self.message_of("status")

    async def frame(self) -> Frame:
        """Read the next frame. Raises `asyncio.IncompleteReadError` at EOF."""
        first, second = await self.reader.readexactly(2)
        length = second & 0x7F
        if length > 125:
            length = int.from_bytes(await self.reader.readexactly(2 if length == 126 else 8), "big")
        payload = await self.reader.readexactly(length)
        return Frame(first & 0xF, payload, bool(first & 0x80), bool(second & 0x80), first >> 4 & 7)

    async def frame_of(self, opcode: int) -> Frame:
        """Read the next frame with this opcode, skipping others."""
        while (reply := await self.frame()).opcode != opcode:
            pass
        return reply

    async def message_of(self, message_type: str) -> dict[str, Any]:
        """Read the next message of this type, skipping others."""
        while True:
            message: dict[str, Any] = json.loads((await self.frame_of(TEXT)).payload)
            if message["type"] == message_type:
                return message

    async def is_answered(self) -> bool:
        """Return whether the gateway still answers a JSON ping."""
        self.send(frame('{"type":"ping"}'))
        await self.message_of("pong")
        return True

    async def close_code(self) -> int | None:
        """Read until EOF and return the close code, or None if the connection was dropped without a close frame.

        No data may follow a close frame (§5.5.1), and the server must close the connection (§7.1.1).
        """
        try:
            while (reply := await self.frame()).opcode != CLOSE:
                pass
        except asyncio.IncompleteReadError, ConnectionError:
            return None
        with suppress(ConnectionError):
            assert not await self.reader.read(), "something came behind the close frame"
        return int.from_bytes(reply.payload[:2], "big") if reply.payload else 0

    async def is_cut(self) -> bool:
        """Read until the gateway closes the connection, then return True."""
        try:
            while await self.reader.read(1 << 16):
                pass
        except ConnectionError:
            pass
        return True


@asynccontextmanager
async def connected(
    gateway: GatewayProcess, *, address: str = "", within_s: float = PATIENCE_S
) -> AsyncIterator[RawConnection]:
    """Yield a connection from `address`, or from a fresh address. The block times out after `within_s`."""
    async with asyncio.timeout(within_s):
        reader, writer = await asyncio.open_connection(
            "127.0.0.1", gateway.port, local_addr=(address or new_address(), 0)
        )
        wire = RawConnection(reader, writer)
        try:
            yield wire
        finally:
            gateway.sent.append(wire.sent)
            writer.transport.abort()


@asynccontextmanager
async def opened(gateway: GatewayProcess) -> AsyncIterator[RawConnection]:
    """Yield a WebSocket that has received its first status message."""
    async with connected(gateway) as wire:
        await wire.open(gateway)
        yield wire


def fields(gateway: GatewayProcess, **changed: str | None) -> dict[str, str]:
    """Return the headers of a valid opening handshake.

    Keyword arguments override headers, with `_` in place of `-`. A value of None removes the header.
    """
    proper = {"Host": f"127.0.0.1:{gateway.port}", "Authorization": f"Bearer {gateway.token}", **UPGRADE}
    names = {name.lower(): name for name in proper}
    for name, value in changed.items():
        title = names.get(name.replace("_", "-").lower(), name.replace("_", "-"))
        if value is None:
            del proper[title]
        else:
            proper[title] = value
    return proper
