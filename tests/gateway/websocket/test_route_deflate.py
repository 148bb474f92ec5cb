"""permessage-deflate (RFC 7692): used only if enabled and offered, and safe from decompression bombs."""

import asyncio
import json
import zlib
from typing import Any

import pytest

from helios_desktop.core.model.messages import PeerChange
from helios_gateway.backend import NodeEvent
from tests.gateway.raw_socket import RawSocket
from tests.support.gateway import Served, ping, serving

OFFER = "permessage-deflate"
AGREED = "permessage-deflate; server_no_context_takeover; client_no_context_takeover; server_max_window_bits=12"
FLUSHED = b"\x00\x00\xff\xff"
LONG = PeerChange("node4", "added", "localhost:8004" * 50)


def compressed(data: bytes) -> bytes:
    compressor = zlib.compressobj(wbits=-15)
    return (compressor.compress(data) + compressor.flush(zlib.Z_SYNC_FLUSH)).removesuffix(FLUSHED)


def inflated(data: bytes) -> dict[str, Any]:
    # Each message can be decompressed on its own, with the negotiated window size.
    result: dict[str, Any] = json.loads(zlib.decompressobj(wbits=-12).decompress(data + FLUSHED))
    return result


@pytest.mark.parametrize(
    "offer",
    [
        "permessage-deflate",
        "permessage-deflate; client_max_window_bits",
        "permessage-deflate; server_no_context_takeover; client_no_context_takeover; client_max_window_bits=10",
        "permessage-deflate; server_max_window_bits=15",
        "permessage-deflate; server_max_window_bits=12",
        "x-webkit-deflate-frame, permessage-deflate; client_max_window_bits",
        "permessage-deflate; server_max_window_bits=8, permessage-deflate",
    ],
)
async def test_7_1_supported_compression_offer_is_accepted(offer: str) -> None:
    async with serving(is_deflating=True) as served:
        with await RawSocket.open(served, extensions=offer) as raw:
            assert f"sec-websocket-extensions: {AGREED}" in raw.head.replace("Sec-WebSocket-E", "sec-websocket-e")


@pytest.mark.parametrize(
    "offer",
    [
        "",
        "x-webkit-deflate-frame",
        "permessage-deflate; server_max_window_bits=11",
        "permessage-deflate; server_max_window_bits",
        "permessage-deflate; server_max_window_bits=16",
        "permessage-deflate; client_max_window_bits=7",
        "permessage-deflate; server_no_context_takeover=1",
        "permessage-deflate; server_no_context_takeover; server_no_context_takeover",
        "permessage-deflate; colour=blue",
        "permessage-deflate;;",
    ],
)
async def test_7_1_unsupported_compression_offer_is_declined(offer: str) -> None:
    async with serving(is_deflating=True) as served:
        with await RawSocket.open(served, extensions=offer) as raw:
            assert "extensions" not in raw.head.lower()
            served.gateway.hub.publish(NodeEvent("node1", LONG))
            assert [(await raw.message())["type"] for _ in range(2)] == ["status", "peer_change"]


async def test_compression_is_off_by_default(served: Served) -> None:
    with await RawSocket.open(served, extensions=OFFER) as raw:
        assert "extensions" not in raw.head.lower()
        # RFC 6455 §5.2: a reserved bit that was not negotiated fails the connection.
        await raw.send(0xC1, compressed(b'{"type":"ping"}'))
        await raw.message()
        while (frame := await raw.frame())[0] == 0x81:
            pass
        assert (frame[0], int.from_bytes(frame[1][:2], "big")) == (0x88, 1002)


async def test_6_1_long_messages_are_compressed_and_short_ones_are_not() -> None:
    async with serving(is_deflating=True) as served:
        with await RawSocket.open(served, extensions=OFFER) as raw, await RawSocket.open(served) as plain:
            assert {(await raw.frame())[0], (await plain.frame())[0]} <= {0x81, 0xC1}
            for _ in range(2):
                served.gateway.hub.publish(NodeEvent("node1", LONG))
            await raw.send(0x81, b'{"type":"ping"}')
            for _ in range(2):
                first, payload = await raw.frame()
                result = await plain.message()
                assert (first, inflated(payload)["data"]) == (0xC1, result["data"])
                assert len(payload) < 350
            assert (await raw.message())["type"] == "pong"


async def test_7_2_2_client_messages_can_be_compressed_and_fragmented() -> None:
    async with serving(is_deflating=True) as served:
        with await RawSocket.open(served, extensions=OFFER) as raw:
            await raw.frame()
            data = compressed(b'{"type":"ping"}')
            await raw.send(0xC1, data)
            await raw.send(0x81, b'{"type":"ping"}')
            await raw.send(0x41, data[:5])
            await raw.send(0x80, data[5:])
            await raw.send(0xC1, data)
            assert [(await raw.message())["type"] for _ in range(4)] == ["pong"] * 4


async def test_8_decompression_bomb_is_rejected() -> None:
    async with serving(is_deflating=True) as served:
        with await RawSocket.open(served, extensions=OFFER) as raw:
            bomb = compressed(b'{"type":"' + b"x" * 20_000_000 + b'"}')
            assert len(bomb) < 65_000
            await raw.send(0xC1, bomb)
            frames = [await raw.frame()]
            while frames[-1][0] != 0x88:
                frames.append(await raw.frame())
            assert int.from_bytes(frames[-1][1][:2], "big") == 1009


@pytest.mark.parametrize(
    "fragments",
    [
        pytest.param([b"\x03\x00", b"x" * 40_000, b"x" * 40_000], id="data behind the last block"),
        pytest.param([compressed(b"x" * 40_000) + b"\0\0\xff\xff"] * 2, id="bomb in fragments"),
    ],
)
async def test_8_size_limit_applies_to_all_compressed_fragments_together(fragments: list[bytes]) -> None:
    async with serving(is_deflating=True) as served:
        with await RawSocket.open(served, extensions=OFFER) as raw:
            for number, fragment in enumerate(fragments):
                await raw.send(0x00 if number else 0x41, fragment)
            await raw.send(0x80, b"")
            await raw.send(0x88, b"")
            while (frame := await raw.frame())[0] != 0x88:
                pass
            assert int.from_bytes(frame[1][:2], "big") == 1009


async def test_8_invalid_compressed_data_closes_only_that_socket(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(is_deflating=True) as served, await served.open() as other:
        await other.receive_json(timeout=60)
        with await RawSocket.open(served, extensions=OFFER) as raw:
            await raw.send(0xC1, b"\xff" * 50)
            while (frame := await raw.frame())[0] != 0x88:
                pass
            assert int.from_bytes(frame[1][:2], "big") == 1007
        assert await ping(other) == "pong"
    assert "Traceback" not in caplog.text


async def test_aiohttp_client_works_with_compression() -> None:
    async with serving(is_deflating=True) as served, await served.open(compress=15) as ws:
        assert ws.compress
        last: dict[str, Any] = await ws.receive_json(timeout=60)
        for _ in range(3):
            served.gateway.hub.publish(NodeEvent("node1", LONG))
            await ws.send_str('{"type":"ping"}')
            async with asyncio.timeout(60):
                for message_type in ("peer_change", "pong"):
                    message = await ws.receive_json()
                    assert (message["type"], message["prev"]) == (message_type, last["seq"])
                    last = message


async def test_missed_messages_are_compressed() -> None:
    async with serving(is_deflating=True) as served:
        async with await served.open() as ws:
            before = await ws.receive_json(timeout=60)
        served.gateway.hub.publish(NodeEvent("node1", LONG))
        query = f"?since={before['boot']}:{before['seq']}"
        with await RawSocket.open(served, query, extensions=OFFER) as raw:
            first, payload = await raw.frame()
            assert (first, inflated(payload)["prev"]) == (0xC1, before["seq"])
