"""Message limits, over real sockets: response, counter and log line."""

import asyncio
import json
from typing import Any

import aiohttp
import pytest
from msgspec.structs import replace

from helios_gateway.backend import NodeEvent
from helios_protocol.messages import PeerChange
from tests.gateway.admission.clients import SELDOM_PER_S, TOPICS, closed, logged, witness
from tests.gateway.raw_socket import RawSocket
from tests.support.gateway import QUIET_LIMITS, RunningGateway, ping, serving
from tests.support.waiting import until


async def test_message_rate_limit_sends_errors_then_closes(caplog: pytest.LogCaptureFixture) -> None:
    limits = replace(QUIET_LIMITS, messages_per_s=SELDOM_PER_S, messages_burst=10)
    async with serving(limits=limits) as served:
        async with await served.open() as ws:
            async with witness(served):
                await ws.receive_json(timeout=60)
                for _ in range(11):
                    await ws.send_str('{"type":"ping"}')
                types = [(await ws.receive_json(timeout=60))["type"] for _ in range(11)]
                assert types == ["pong"] * 10 + ["error"]
                for _ in range(10):
                    await ws.send_str('{"type":"ping"}')
                code, errors = await closed(ws)
            assert code == 4429
            assert "per second are allowed, so this one was ignored" in errors[-1]
            assert errors[-1].endswith("the connection is closed")
        assert served.gateway.metrics.abused["message_rate"] == 11
        assert served.gateway.metrics.closed[4429] == 1
    assert logged(caplog, "admin at 127.0.0.1: it sends more than") == 1


@pytest.mark.parametrize("kind", ["ping", "pong"])
async def test_native_pings_and_pongs_count_as_messages(kind: str) -> None:
    limits = replace(QUIET_LIMITS, messages_per_s=SELDOM_PER_S, messages_burst=3)
    async with serving(limits=limits) as served, await served.open(autoping=False) as ws:
        for _ in range(7):
            await (ws.ping() if kind == "ping" else ws.pong())
        pongs = 0
        async with asyncio.timeout(60):
            while (frame := await ws.receive()).type is not aiohttp.WSMsgType.CLOSE:
                pongs += frame.type is aiohttp.WSMsgType.PONG
        assert pongs == (3 if kind == "ping" else 0)
        assert ws.close_code == 4429


async def test_flood_during_the_closing_handshake_is_not_answered() -> None:
    limits = replace(QUIET_LIMITS, messages_per_s=SELDOM_PER_S, messages_burst=3, grace_s=3600)
    async with serving(limits=limits) as served:
        with await RawSocket.open(served) as ws:
            async with served.http.post(f"{served.url}/api/auth/logout", headers=served.headers) as answer:
                assert answer.status == 200
            assert (await ws.rest())[1] == 4403
            for _ in range(20):
                await ws.send(0x89, b"")
            await ws.send(0x88, b"\x03\xe8")
            assert await ws.reader.read() == b""
            assert served.gateway.metrics.closed == {4403: 1}


async def test_messages_within_the_rate_get_no_error() -> None:
    limits = replace(QUIET_LIMITS, messages_per_s=1e6, messages_burst=1)
    async with serving(limits=limits) as served, await served.open() as ws:
        await ws.receive_json(timeout=60)
        for _ in range(200):
            assert await ping(ws) == "pong"


async def test_subscription_rate_limit_keeps_the_last_subscription(caplog: pytest.LogCaptureFixture) -> None:
    limits = replace(QUIET_LIMITS, subscribes_per_s=SELDOM_PER_S, subscribes_burst=2)
    async with serving(limits=limits) as served:
        async with await served.open() as ws:
            async with witness(served):
                await ws.receive_json(timeout=60)
                for frame in ('{"type":"unsubscribe"}', '{"type":"subscribe","data":{"latency":true}}'):
                    await ws.send_str(frame)
                await ws.send_str('{"type":"subscribe","data":{"status":true}}')
                # If it were applied, there would be a `status_update`.
                error = await ws.receive_json(timeout=60)
                assert "too many subscriptions" in error["data"]["error"]
                for _ in range(2):
                    await ws.send_str('{"type":"unsubscribe"}')
                code, errors = await closed(ws)
            assert code == 4429
            assert len(errors) == 1
        assert served.gateway.metrics.abused["subscribe_rate"] == 3
    assert logged(caplog, "subscriptions per second") == 1


@pytest.mark.slow
@pytest.mark.parametrize("topic", TOPICS)
@pytest.mark.parametrize("value", ["yes", 1, 1.5, None, [], {}, [True]])
async def test_invalid_subscription_flag_is_rejected_by_name(served: RunningGateway, topic: str, value: Any) -> None:
    async with await served.open() as ws:
        first = await ws.receive_json(timeout=60)
        await ws.send_str(json.dumps({"type": "subscribe", "data": {topic: value}}))
        error = await ws.receive_json(timeout=60)
        assert error["type"] == "error"
        assert error["prev"] == first["seq"]
        assert f"data.{topic}" in error["data"]["error"]
        # The old subscription remains.
        served.gateway.hub.publish(NodeEvent("node1", PeerChange("node4", "added", "")))
        assert (await ws.receive_json(timeout=60))["type"] == "peer_change"
        assert served.gateway.metrics.abused["malformed"] == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "frame",
    [
        *(f'{{"type":{value}}}' for value in ("1", "null", "true", "[]", "{}")),
        *(
            f'{{"type":"subscribe","data":{value}}}'
            for value in ("1", "null", "true", "[]", '"x"', '[{"status":true}]')
        ),
        "{}",
        "[]",
        "null",
        "",
        "{",
        '{"type":"subscribe","data":{"status":true}',
        '{"type":"subscribe"}',
        "[" * 60_000,
        '{"type":"subscribe","data":' + '{"a":' * 10_000,
        "\x00",
    ],
    ids=lambda frame: frame[:40],
)
async def test_undocumented_messages_are_rejected_and_counted(served: RunningGateway, frame: str) -> None:
    async with await served.open() as ws:
        await ws.receive_json(timeout=60)
        await ws.send_str(frame)
        error = await ws.receive_json(timeout=60)
        assert error["type"] == "error"
        assert error["data"]["error"]
        assert served.gateway.metrics.abused["malformed"] == 1
        assert await ping(ws) == "pong"


async def test_repeated_malformed_messages_close_the_socket(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=replace(QUIET_LIMITS, malformed_per_s=SELDOM_PER_S, malformed_burst=3)) as served:
        async with await served.open() as ws:
            async with witness(served):
                for _ in range(4):
                    await ws.send_str('{"type":"subscribe","data":"geheim"}')
                code, errors = await closed(ws)
            assert code == 4429
            assert len(errors) == 4
            assert errors[-1].endswith("too many such messages")
        assert served.gateway.metrics.abused["malformed"] == 4
    assert logged(caplog, "it sends malformed messages") == 1


async def test_too_large_message_closes_the_socket(served: RunningGateway, caplog: pytest.LogCaptureFixture) -> None:
    async with await served.open() as ws, witness(served):
        await ws.send_str("geheim" + "x" * (64 << 10))
        code, errors = await closed(ws)
        assert code == 1009
        assert errors == []
        await until(lambda: served.gateway.hub.client_count("node1") == 1)
        assert served.gateway.metrics.abused["message_size"] == 1
        assert served.gateway.metrics.closed[1009] == 1
    assert logged(caplog, "a message has more than 65536 bytes") == 1
