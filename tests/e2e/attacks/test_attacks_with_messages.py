"""Messages that are too large, too many, too deep, or of the wrong types."""

import asyncio
import json
import zlib
from pathlib import Path

import pytest

from tests.e2e.attacks.process import GatewayProcess, size
from tests.e2e.attacks.wire import CONTINUATION, TEXT, connected, fields, frame, opened
from tests.e2e.attacks.witness import attacked

pytestmark = pytest.mark.slow

DEEP = 10_000
NO_TEXT, TOO_BIG = 1007, 1009


@pytest.mark.parametrize("request_type", ["ping", "unsubscribe"])
@pytest.mark.parametrize("value", ["1", '"x"', "[]", "{}", "null", "true"])
async def test_unneeded_data_is_ignored(gateway: GatewayProcess, request_type: str, value: str) -> None:
    async with opened(gateway) as wire:
        wire.send(frame(f'{{"type":"{request_type}","data":{value},"timestamp":{value}}}'))
        assert await wire.is_answered()


@pytest.mark.parametrize(
    "text",
    [
        "[" * DEEP + "]" * DEEP,
        '{"type":"ping","data":' + "[" * DEEP + "]" * DEEP + "}",
        '{"type":"subscribe","data":' + "[" * DEEP + "]" * DEEP + "}",
        '{"type":"subscribe","data":{"status":' + '{"a":' * DEEP + "1" + "}" * DEEP + "}}",
        '{"type":"subscribe","data":{"unknown":' + "[" * DEEP + "]" * DEEP + "}}",
        '{"x":' * DEEP,
    ],
    ids=["arrays", "ping", "subscribe", "flag", "unknown", "open"],
)
async def test_deeply_nested_json_gets_an_error(gateway: GatewayProcess, text: str) -> None:
    async with opened(gateway) as wire:
        wire.send(frame(text))
        assert await wire.is_answered()


async def test_last_duplicate_json_key_wins(gateway: GatewayProcess) -> None:
    async with opened(gateway) as wire:
        wire.send(frame('{"type":"subscribe","type":"ping","data":{"status":true,"status":false}}'))
        await wire.message_of("pong")


@pytest.mark.parametrize("number", ["9" * 30, "-" + "9" * 30, "9" * 5_000, "1e400", "NaN", "Infinity", "0x10", "1_0"])
async def test_huge_numbers_are_rejected_or_ignored(gateway: GatewayProcess, number: str) -> None:
    async with opened(gateway) as wire:
        wire.send(frame(f'{{"type":"subscribe","data":{{"status":{number}}}}}'))
        await wire.message_of("error")
        wire.send(frame(f'{{"type":"ping","id":{number}}}'))
        assert await wire.is_answered()


@pytest.mark.parametrize("text", ["", "\0", '{"type":"\\ud800"}', "﻿{}", '{"type":"ping"', '{"type":"ping"}{}'])
async def test_invalid_text_gets_an_error(gateway: GatewayProcess, text: str) -> None:
    async with opened(gateway) as wire:
        wire.send(frame(text))
        assert await wire.is_answered()


@pytest.mark.parametrize("fragment", ["", "x"])
async def test_endless_fragments_close_the_connection(gateway: GatewayProcess, fragment: str) -> None:
    async with opened(gateway) as wire:
        wire.send(frame(fragment, is_final=False))
        more = frame(fragment, CONTINUATION, is_final=False, mask=b"abcd") * 1_000
        for _ in range(70):
            wire.send(more)
        assert await wire.close_code() == TOO_BIG


async def test_flood_from_a_client_that_never_reads_is_disconnected(gateway: GatewayProcess) -> None:
    before = gateway.footprint()

    async def flood() -> None:
        async with opened(gateway) as wire:
            wire.writer.transport.pause_reading()  # type: ignore[attr-defined]  # a stream's transport can
            for _ in range(40):
                wire.send(frame('{"type":"ping"}') * 100)
            wire.writer.transport.resume_reading()  # type: ignore[attr-defined]  # as above
            assert await wire.is_cut()

    await asyncio.gather(*(flood() for _ in range(size(20, 3))))
    assert gateway.footprint().rss - before.rss < 64 << 20


async def test_decompression_bomb_is_not_decompressed(tmp_path: Path) -> None:
    async with attacked(tmp_path / "stderr", HELIOS_GATEWAY_WEBSOCKET_DEFLATE="true") as deflating:
        before = deflating.footprint()
        offer = fields(deflating, Sec_WebSocket_Extensions="permessage-deflate")
        for payload, code in (
            (bomb(50 << 20), TOO_BIG),
            (bomb(66_000), TOO_BIG),
            (b"\xff" * 1_000, NO_TEXT),
            (squeezed(b"\xff\xfe"), NO_TEXT),
        ):
            async with connected(deflating) as wire:
                head = await wire.ask(offer)
                assert (head.status, "permessage-deflate" in head.fields["sec-websocket-extensions"]) == (101, True)
                wire.send(frame(squeezed(b'{"type":"ping"}'), reserved=4) + frame(payload, reserved=4))
                assert await wire.close_code() == code
        assert deflating.footprint().rss - before.rss < 8 << 20
        assert "Traceback" not in deflating.log


@pytest.mark.parametrize("path", ["/api/auth/login", "/api/auth/refresh", "/api/demo/faults"])
@pytest.mark.parametrize(
    ("body", "field"),
    [
        (b"[" * 30_000, None),
        (b'{"username":' + b"[" * DEEP + b"]" * DEEP + b"}", None),
        (json.dumps({"username": ["admin"], "password": {"$ne": 1}, "refresh_token": 7, "fault": 1}).encode(), None),
        (b'{"username":"\\ud800","password":"\\ud800","refresh_token":"\\ud800","fault":"\\ud800"}', None),
        (b"\xff\xfe", None),
        (b"x" * 70_000, None),
        (zlib.compress(b" " * (20 << 20)), "deflate"),
    ],
    ids=["deep", "field", "types", "surrogate", "bytes", "large", "bomb"],
)
async def test_invalid_or_compressed_body_is_rejected(
    gateway: GatewayProcess, path: str, body: bytes, field: str | None
) -> None:
    before = gateway.footprint()
    headers = {"Host": "localhost", "Authorization": f"Bearer {gateway.token}", "Content-Length": str(len(body))}
    if field:
        headers["Content-Encoding"] = field
    async with connected(gateway) as wire:
        head = await wire.ask(headers, path, method="POST", behind=body)
        assert head.status in {400, 401, 413, 415}
    assert gateway.footprint().rss - before.rss < 8 << 20


@pytest.mark.parametrize("path", ["/healthz", "/api/auth/login", "/nowhere"])
async def test_compressed_bodies_do_not_block_other_clients(gateway: GatewayProcess, path: str) -> None:
    # Inflated, each would take a tenth of a second.
    body = bomb(100 << 20)

    async def post() -> None:
        async with connected(gateway) as wire:
            headers = {"Host": "localhost", "Content-Encoding": "deflate", "Content-Length": str(len(body))}
            assert (await wire.ask(headers, path, method="POST", behind=body)).status == 415

    await asyncio.gather(*(post() for _ in range(20)))


@pytest.mark.parametrize(("path", "status"), [("/healthz", 405), ("/api/auth/login", 413), ("/nowhere", 404)])
async def test_tiny_chunks_do_not_block_other_clients(gateway: GatewayProcess, path: str, status: int) -> None:
    chunks = b"1\r\nx\r\n" * 60_000 + b"0\r\n\r\n"

    async def post() -> None:
        async with connected(gateway) as wire:
            headers = {"Host": "localhost", "Transfer-Encoding": "chunked"}
            answer = await wire.ask(headers, path, method="POST", behind=chunks)
            assert (answer.status, answer.fields["connection"]) == (status, "close")

    await asyncio.gather(*(post() for _ in range(size(50, 20))))


@pytest.mark.parametrize("is_deflating", [True, False])
async def test_message_floods_do_not_block_other_clients(tmp_path: Path, *, is_deflating: bool) -> None:
    message = '{"type":"ping"}'
    flood, count = frame(message), 900
    if is_deflating:
        flood, count = frame(squeezed((message + " " * 65_000).encode()), reserved=4), size(900, 100)
    async with attacked(tmp_path / "stderr", HELIOS_GATEWAY_WEBSOCKET_DEFLATE="true") as gateway:
        are_open = asyncio.Barrier(20)

        async def send() -> None:
            async with connected(gateway) as wire:
                offer = fields(gateway, Sec_WebSocket_Extensions="permessage-deflate")
                assert (await wire.ask(offer)).status == 101
                await are_open.wait()
                wire.send(flood * count)
                for _ in range(count):
                    await wire.frame_of(TEXT)

        await asyncio.gather(*(send() for _ in range(20)))


def squeezed(data: bytes) -> bytes:
    """As a frame of permessage-deflate carries it."""
    compressor = zlib.compressobj(9, zlib.DEFLATED, -15)
    return (compressor.compress(data) + compressor.flush(zlib.Z_SYNC_FLUSH)).removesuffix(b"\0\0\xff\xff")


def bomb(size_bytes: int) -> bytes:
    """That many blanks in a thousandth of the bytes."""
    return squeezed(b" " * size_bytes)
