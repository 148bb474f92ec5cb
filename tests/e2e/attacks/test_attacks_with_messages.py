"""Messages that are too large, too many, too deep, or of the wrong types."""

import asyncio
import json
import zlib
from pathlib import Path

import pytest

from tests.e2e.attacks.process import GatewayProcess, running, size
from tests.e2e.attacks.wire import CONTINUATION, PING, PONG, TEXT, connected, fields, frame, opened
from tests.e2e.attacks.witness import attacked
from tests.support.waiting import until

pytestmark = pytest.mark.slow

DEEP = 10_000
PROTOCOL_ERROR, TOO_BIG = 1002, 1009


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


async def test_flood_of_empty_fragments_takes_no_memory(tmp_path: Path) -> None:
    flood = frame("", is_final=False) + frame("", CONTINUATION, is_final=False) * 3_000_000
    with running(tmp_path / "stderr") as target:  # it does delay others: see docs/explanation/security.md
        async with opened(target) as wire:
            before = target.footprint()
            wire.send(flood + frame("", PING))
            await wire.frame_of(PONG)
            assert target.footprint().rss - before.rss < 8 << 20


async def test_endless_fragments_close_the_connection(gateway: GatewayProcess) -> None:
    async with opened(gateway) as wire:
        wire.send(frame("x", is_final=False))
        fragments = frame("x", CONTINUATION, is_final=False, mask=b"abcd") * 1_000
        for _ in range(70):
            wire.send(fragments)
        assert await wire.close_code() == TOO_BIG


async def test_flood_from_a_client_that_never_reads_is_disconnected(gateway: GatewayProcess) -> None:
    before = gateway.footprint()

    async def flood() -> None:
        async with opened(gateway) as wire:
            wire.writer.transport.pause_reading()
            for _ in range(40):
                wire.send(frame('{"type":"ping"}') * 100)
            wire.writer.transport.resume_reading()
            assert await wire.is_cut()

    await asyncio.gather(*(flood() for _ in range(size(20, 3))))
    assert gateway.footprint().rss - before.rss < 64 << 20


async def test_old_setting_for_compression_only_gets_a_warning(tmp_path: Path) -> None:
    async with attacked(tmp_path / "stderr", HELIOS_GATEWAY_WEBSOCKET_DEFLATE="true") as old, connected(old) as wire:
        head = await wire.ask(fields(old, Sec_WebSocket_Extensions="permessage-deflate"))
        assert head.status == 101
        assert head.fields.get("sec-websocket-extensions") is None
        wire.send(frame(bomb(1 << 20), reserved=4))
        assert await wire.close_code() == PROTOCOL_ERROR
        assert "[websocket] deflate has no effect any more" in old.log


async def test_token_among_the_subprotocols_is_not_logged(gateway: GatewayProcess) -> None:
    async with connected(gateway) as wire:
        assert (await wire.ask(fields(gateway, Sec_WebSocket_Protocol=f"chat, bearer.{gateway.token}"))).status == 101
    assert gateway.token not in gateway.log


async def test_rejections_list_allowed_values(tmp_path: Path) -> None:
    async with attacked(tmp_path / "stderr") as gateway:
        for path, allowed_methods in (("/ws/cluster", "GET"), ("/healthz", "GET,HEAD"), ("/api/auth/login", "POST")):
            async with connected(gateway) as wire:
                head = await wire.ask(fields(gateway), path, method="PUT")
                assert head.status == 405
                assert head.fields["allow"] == allowed_methods
        async with connected(gateway) as wire:
            assert (await wire.ask(fields(gateway, Origin="https://wall.example"))).status == 403
        await until(
            lambda: "https://wall.example is not allowed: to allow it, add it to allowed_origins" in gateway.log
        )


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
            assert answer.status == status
            assert answer.fields["connection"] == "close"

    await asyncio.gather(*(post() for _ in range(size(50, 20))))


async def test_message_floods_do_not_block_other_clients(gateway: GatewayProcess) -> None:
    are_open = asyncio.Barrier(20)

    async def send() -> None:
        async with opened(gateway) as wire:
            await are_open.wait()
            wire.send(frame('{"type":"ping"}') * 900)
            for _ in range(900):
                await wire.frame_of(TEXT)

    await asyncio.gather(*(send() for _ in range(20)))


def bomb(size_bytes: int) -> bytes:
    """Return a deflate bomb that expands about a thousandfold, to `size_bytes` spaces."""
    return zlib.compress(b" " * size_bytes, 9, -15)
