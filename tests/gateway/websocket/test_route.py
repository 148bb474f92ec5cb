"""Tests for the WebSocket endpoint: messages, client requests and close codes."""

import asyncio
import itertools
import json
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from msgspec.structs import replace

from helios_gateway.admission.limits import Limits
from helios_gateway.backend import NodeEvent, NodeRemoved
from helios_protocol.messages import PeerChange
from tests.e2e.attacks.wire import UPGRADE
from tests.gateway.admission.clients import TOPICS
from tests.support.gateway import QUIET_LIMITS, RunningGateway, ping, receive_message, serving
from tests.support.waiting import until

SPEC_DATA = {
    "status": {
        "node_id": str,
        "state": str,
        "term": int,
        "commit_index": int,
        "last_applied": int,
        "leader": str,
        "peers": list,
    },
    "state_change": {"old_state": str, "new_state": str, "term": int},
    "peer_change": {"event_type": str, "peer_id": str, "peer_address": str},
    "uptime": {"current_uptime": str, "total_sessions": int, "total_uptime": str},
    "snapshot": {"index": int, "term": int, "size_bytes": int, "duration_ms": int},
    "error": {"error": str, "node_stopped": bool},
}
SPEC_DATA["status_update"] = SPEC_DATA["status"]
QUICK = Limits(status_s=0.05, latency_s=0.05, uptime_s=0.05, sweep_s=0.02)


def subscribe(**topics: object) -> str:
    return json.dumps({"type": "subscribe", "data": topics})


@pytest.mark.slow
async def test_messages_match_protocol_docs() -> None:
    async with serving(seed=3, is_stable=True, limits=QUICK, speed=50.0) as served:
        first_by_type: dict[str, dict[str, Any]] = {}

        async def collect(ws: aiohttp.ClientWebSocketResponse[bool]) -> None:
            async for frame in ws:
                message = json.loads(frame.data)
                assert message["type"] != "latency" or message["data"]["aggregated"]
                first_by_type.setdefault(message["type"], message)

        sockets = [await served.open(node) for node in ("node1", "node2", "node3")]
        readers = [asyncio.create_task(collect(ws)) for ws in sockets]

        # Trigger every message type.
        await sockets[0].send_str('{"type":"ping"}')
        await served.fault(fault="add")
        for node in ("node1", "node2", "node3"):
            await served.fault(fault="snapshot", node=node)
        await served.fault(fault="step", seconds=20)
        await served.fault(fault="transfer")
        await served.fault(fault="step", seconds=5)
        await served.fault(fault="stop", node="node3")
        expected_types = {*SPEC_DATA, "latency", "custom_metrics", "pong"}
        await until(lambda: first_by_type.keys() == expected_types)
        for reader in readers:
            reader.cancel()

    for message_type, message in first_by_type.items():
        keys = {"type", "timestamp", "data", "boot", "simulated", "seq", "prev"} - (
            {"data"} if message_type == "pong" else set()
        )
        assert set(message) == keys
        if message_type in SPEC_DATA:
            assert {key: type(value) for key, value in message["data"].items()} == SPEC_DATA[message_type]

    latency = first_by_type["latency"]["data"]
    assert set(latency) == {"aggregated", "peers"}
    documented_keys = {"count", "avg_value_ms", "min_value_ms", "max_value_ms"}
    for stats in latency["aggregated"].values():
        assert set(stats) == documented_keys | {"p50_value_ms", "p90_value_ms", "p99_value_ms"}
        assert stats["min_value_ms"] <= stats["p50_value_ms"] <= stats["p99_value_ms"] <= stats["max_value_ms"]

    for metric in first_by_type["custom_metrics"]["data"].values():
        extra_keys = {"observations"} if metric["type"] == "histogram" else set()
        assert set(metric) == {"type", "help", "value"} | extra_keys


async def test_first_message_is_node_status(served: RunningGateway) -> None:
    for node in ("node1", "node2", "node3"):
        async with await served.open(node) as ws:
            message = await ws.receive_json(timeout=60)
            assert message["type"] == "status"
            assert message["data"]["node_id"] == node
            assert message["prev"] == 0

    # The default node is node1.
    async with await served.open() as ws:
        assert (await ws.receive_json(timeout=60))["data"]["node_id"] == "node1"


@pytest.mark.slow
async def test_periodic_messages_repeat() -> None:
    async with serving(limits=QUICK) as served, await served.open() as ws:
        for _ in range(3):
            for message_type in ("status", "latency", "uptime"):
                await receive_message(ws, message_type)


@pytest.mark.slow
async def test_prev_links_to_previous_message() -> None:
    async with serving(limits=QUICK, speed=50.0) as served, await served.open() as ws:
        messages = [await ws.receive_json(timeout=60) for _ in range(20)]

        assert all(after["prev"] == before["seq"] for before, after in itertools.pairwise(messages))
        assert len({message["boot"] for message in messages}) == 1


async def test_json_ping_gets_pong(served: RunningGateway) -> None:
    async with await served.open() as ws:
        first = await ws.receive_json(timeout=60)

        await ws.send_bytes(b'{"type":"ping","timestamp":"2024-01-15T10:30:00Z"}')
        pong = await ws.receive_json(timeout=60)

        assert pong["type"] == "pong"
        assert "data" not in pong
        assert pong["prev"] == first["seq"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("frame", "expected_error"),
    [
        (subscribe(status="yes"), "data.status"),
        (subscribe(peer_changes=1), "data.peer_changes"),
        (subscribe(state_change=True), "unknown field `state_change`"),
        ('{"type":"subscribe"}', "data"),
        ('{"type":"subscribe","data":[true]}', "data"),
        ('{"type":"subscribe","data":null}', "data"),
        ("no json", "not a message"),
        ('{"type":5}', "type"),
    ],
)
async def test_invalid_request_gets_error(served: RunningGateway, frame: str, expected_error: str) -> None:
    async with await served.open() as ws:
        await ws.receive_json(timeout=60)

        await ws.send_str(frame)
        error = await ws.receive_json(timeout=60)
        assert error["type"] == "error"
        assert expected_error in error["data"]["error"]

        # The subscription is unchanged.
        await served.fault(fault="heal")
        assert (await ws.receive_json(timeout=60))["type"] == "status_update"


async def test_subscribe_filters_topics(served: RunningGateway) -> None:
    async with await served.open() as ws:
        await ws.receive_json(timeout=60)

        await ws.send_str(subscribe(peer_changes=True))
        assert await ping(ws) == "pong"

        # Neither a status change nor an unknown request produces a message now.
        await served.fault(fault="heal")
        await ws.send_str('{"type":"nonsense"}')

        # Turning the status topic on sends a status immediately.
        await ws.send_str(subscribe(**dict.fromkeys(TOPICS, True)))
        update = await ws.receive_json(timeout=60)
        assert update["type"] == "status_update"

        # The status topic is already on, so no new status is sent.
        await ws.send_str(subscribe(status=True))
        assert await ping(ws) == "pong"

        await ws.send_str('{"type":"unsubscribe"}')
        await served.fault(fault="heal")
        assert await ping(ws) == "pong"


async def test_stopped_node_sends_errors() -> None:
    async with serving(limits=replace(QUIET_LIMITS, status_s=0.05)) as served, await served.open("node2") as ws:
        await receive_message(ws, "status")

        await served.fault(fault="stop", node="node2")
        error = await receive_message(ws, "error")
        assert error["data"] == {"error": "Failed to retrieve cluster status", "node_stopped": True}

        # The error replaces every periodic status, and a new client's initial status.
        assert (await ws.receive_json(timeout=60))["type"] == "error"
        async with await served.open("node2") as new_ws:
            assert (await new_ws.receive_json(timeout=60))["type"] == "error"

        await served.fault(fault="start", node="node2")
        assert (await receive_message(ws, "status_update"))["data"]["node_id"] == "node2"


async def test_fault_sends_one_update_per_client(served: RunningGateway) -> None:
    async with await served.open("node1") as node1_ws, await served.open("node2") as node2_ws:
        for fault, types in (("stop", ["status_update", "error"]), ("start", ["status_update", "status_update"])):
            for ws in (node1_ws, node2_ws):
                await ws.receive_json(timeout=60)
                await ws.send_str(subscribe(status=True))

            await served.fault(fault=fault, node="node2")

            for ws, message_type in zip((node1_ws, node2_ws), types, strict=True):
                assert (await ws.receive_json(timeout=60))["type"] == message_type
                assert await ping(ws) == "pong"
                await ws.send_str("{}")


@pytest.mark.slow
async def test_removed_node_closes_sockets() -> None:
    async with serving(speed=50.0) as served, await served.open("node3") as ws:
        await served.fault(fault="remove", node="node3")
        async with asyncio.timeout(60):
            async for _ in ws:
                pass
        assert ws.close_code == 4404

        # New connections are rejected.
        with pytest.raises(aiohttp.WSServerHandshakeError) as exc_info:
            await served.open("node3")
        assert exc_info.value.status == 404


async def test_pending_messages_precede_close(served: RunningGateway) -> None:
    hub = served.gateway.hub
    async with await served.open() as ws:
        await receive_message(ws, "status")

        hub.publish(NodeEvent("node1", PeerChange("node1", "removed", "localhost:8001")))
        hub.publish(NodeRemoved("node1"))

        assert (await ws.receive_json(timeout=60))["type"] == "peer_change"
        frame = await ws.receive(timeout=60)
        assert frame.type == aiohttp.WSMsgType.CLOSE
        assert frame.data == 4404


async def test_missing_pong_closes_the_socket() -> None:
    limits = replace(QUIET_LIMITS, ping_interval_s=0.05, pong_timeout_s=0.1)
    async with serving(limits=limits) as served, await served.open(autoping=False) as ws:
        frame_types = []
        async with asyncio.timeout(60):
            while (frame := await ws.receive()).type is not aiohttp.WSMsgType.CLOSE:
                frame_types.append(frame.type)
                await ws.send_str('{"type":"ping"}')  # a JSON ping does not count as a pong

        assert frame_types.count(aiohttp.WSMsgType.PING) == 1
        assert frame.data == 4409
        assert frame.extra == "no pong"


async def test_pongs_keep_the_socket_open() -> None:
    limits = replace(QUIET_LIMITS, ping_interval_s=0.02, pong_timeout_s=60)
    async with serving(limits=limits) as served, await served.open(autoping=False) as ws:
        for _ in range(5):  # each ping is only sent once the previous one is answered
            async with asyncio.timeout(60):
                while (frame := await ws.receive()).type is not aiohttp.WSMsgType.PING:
                    assert frame.type is aiohttp.WSMsgType.TEXT
            await ws.pong(frame.data)


async def test_socket_closes_when_session_expires(served: RunningGateway) -> None:
    async with await served.open() as ws:
        await ws.receive_json(timeout=60)
        served.clock.now_ns += 800 * 10**9
        body = {"refresh_token": served.refresh_token}
        async with served.http.post(f"{served.url}/api/auth/refresh", json=body) as response:
            assert response.status == 200

        # The first token has expired, but the session has not.
        served.clock.now_ns += 200 * 10**9
        assert await ping(ws) == "pong"
        with pytest.raises(TimeoutError):
            await ws.receive(timeout=0.1)

        # The refreshed token expires too.
        served.clock.now_ns += 700 * 10**9
        frame = await ws.receive(timeout=60)
        assert frame.type is aiohttp.WSMsgType.CLOSE
        assert frame.data == 4401
        assert frame.extra == "token expired"


async def test_handshake_errors_match_go_gateway(served: RunningGateway, captures: Path) -> None:
    cases = {case["case"]: case for case in json.loads((captures / "handshake_failures.json").read_text("utf-8"))}
    admin_header = served.headers["Authorization"]
    token = admin_header.removeprefix("Bearer ")
    await served.log_in("viewer", "viewer123")
    viewer_header = served.headers["Authorization"]
    requests: dict[str, tuple[str, str, dict[str, str]]] = {
        "no_token": ("GET", "", UPGRADE),
        "empty_token_query": ("GET", "?token=", UPGRADE),
        "bad_token_query": ("GET", "?token=bad", UPGRADE),
        "bad_token_header": ("GET", "", UPGRADE | {"Authorization": "Bearer bad"}),
        "readonly_role": ("GET", "", UPGRADE | {"Authorization": viewer_header}),
        "bad_query_good_header": ("GET", "?token=bad", UPGRADE | {"Authorization": admin_header}),
        "lowercase_bearer": ("GET", "", UPGRADE | {"Authorization": f"bearer {token}"}),
        "raw_header_no_bearer": ("GET", "", UPGRADE | {"Authorization": token}),
        "basic_scheme": ("GET", "", UPGRADE | {"Authorization": "Basic YTpi"}),
        "ok_query": ("GET", f"?token={token}", UPGRADE),
        "plain_http_get_good_token": ("GET", f"?token={token}", {}),
        "post_good_token": ("POST", f"?token={token}", UPGRADE),
        "wrong_ws_version": ("GET", f"?token={token}", UPGRADE | {"Sec-WebSocket-Version": "12"}),
        "trailing_slash": ("GET", f"/?token={token}", UPGRADE),
    }

    for name, (method, suffix, headers) in requests.items():
        status_line, body, fields = await _raw_request(served, method, f"/ws/cluster{suffix}", headers)

        case = cases[name]
        assert status_line == case["status_line"], name
        if " 101 " in status_line or " 405 " in status_line:
            continue
        assert body.partition(":")[0] == case["body"].partition(":")[0], name  # the rest is from Go's library
        expected_headers = {field.split(":")[0].lower() for field in case["headers"]}
        assert expected_headers <= {field.lower() for field in fields}, name


async def _raw_request(
    served: RunningGateway, method: str, path: str, headers: dict[str, str]
) -> tuple[str, str, list[str]]:
    port = served.gateway.ports["node1"].number
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    lines = [f"{method} {path} HTTP/1.1", "Host: localhost", *(f"{key}: {value}" for key, value in headers.items())]
    writer.write(("\r\n".join(lines) + "\r\n\r\n").encode())
    head = (await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), 60)).decode().split("\r\n")
    fields = {line.partition(":")[0].lower(): line.partition(":")[2].strip() for line in head[1:] if line}
    body = (await reader.readexactly(int(fields.get("content-length", "0")))).decode()
    writer.close()
    return head[0], body, list(fields)
