"""REST API: login, refresh, `/admin` reads, fault injection, origin and host checks, and request timeouts."""

import asyncio
import json
import logging
from pathlib import Path
from typing import Any

import pytest

from helios_gateway.admission.limits import Limits
from helios_protocol.endpoints import RestCall
from tests.support.gateway import RunningGateway, serving
from tests.support.waiting import until

PLAIN = "text/plain; charset=utf-8"


async def ask(served: RunningGateway, method: str, path: str, **options: Any) -> tuple[int, str, dict[str, str]]:
    async with served.http.request(method, served.url + path, **options) as answer:
        return answer.status, await answer.text(), dict(answer.headers)


@pytest.mark.parametrize("path", ["/api/auth/login", "/api/v1/auth/login"])
async def test_login_response_matches_go_gateway_as_json(served: RunningGateway, captures: Path, path: str) -> None:
    result = json.loads((captures / "rest_auth.json").read_text("utf-8"))
    requests: dict[str, tuple[str, dict[str, Any]]] = {
        "login bad password": ("POST", {"json": {"username": "admin", "password": "x"}}),
        "login no user": ("POST", {"json": {"username": "nobody", "password": "x"}}),
        "login invalid json": ("POST", {"data": b"{"}),
        "login GET": ("GET", {}),
    }
    for case, (method, options) in requests.items():
        status, body, headers = await ask(served, method, path, **options)
        assert (status, json.loads(body)) == (result[case]["status"], {"error": result[case]["body"].strip()}), case
        assert headers["Content-Type"].startswith("application/json")
        assert headers["X-Content-Type-Options"] == "nosniff"
    status, body, _ = await ask(served, "POST", path, data=b'{"username":"admin","password":"admin123","more":1}')
    answer = json.loads(body)
    assert status == 200
    assert set(answer) == {"token", "expires_in", "refresh_token"}
    assert answer["expires_in"] == 900


async def test_refresh_responds_like_login_and_works_once(served: RunningGateway) -> None:
    body = {"refresh_token": served.refresh_token}
    status, text, _ = await ask(served, "POST", "/api/auth/refresh", json=body)
    assert status == 200
    assert set(json.loads(text)) == {"token", "expires_in", "refresh_token"}
    assert (await ask(served, "POST", "/api/auth/refresh", json=body))[:2] == (401, "Invalid token\n")
    assert (await ask(served, "POST", "/api/auth/refresh", data=b"[]"))[:2] == (400, "Invalid request\n")
    assert (await ask(served, "GET", "/api/auth/refresh"))[:2] == (405, "Method not allowed\n")


def shape(value: Any, path: str = "") -> set[tuple[str, str]]:
    """Return the paths and JSON types in a value, ignoring node and metric names and all but the first list item."""
    if isinstance(value, dict):
        is_map = path.endswith((".peers", ".metrics", ".labels"))
        return {part for key, item in value.items() for part in shape(item, f"{path}.{'*' if is_map else key}")}
    if isinstance(value, list):
        return {part for item in value[:1] for part in shape(item, f"{path}[]")}
    return {(path, "float" if type(value) is int else type(value).__name__)}


async def test_admin_responses_have_the_format_of_the_go_gateway(captures: Path) -> None:
    result = json.loads((captures / "rest_leader.json").read_text("utf-8"))
    async with serving() as served:
        leader = await _leader(served)
        for path in RestCall:
            status, body, headers = await ask(served, "GET", f"{path}?node={leader}", headers=served.headers)
            assert status == 200, path
            assert headers["Content-Type"].startswith("application/json")
            assert body.endswith("\n")
            capture = next(answer for url, answer in result.items() if url.partition("?")[0] == path)
            assert shape(json.loads(body)) <= shape(capture["body"]), path


async def test_admin_responses_reflect_events() -> None:
    async with serving(speed=50.0) as served:
        leader = await _leader(served)
        follower = next(node for node in ("node1", "node2", "node3") if node != leader)
        await served.fault(fault="pause")  # so that time passes only in steps
        await served.fault(fault="step", seconds=30)
        await served.fault(fault="snapshot", node=leader)
        await served.fault(fault="stop", node=follower)
        await served.fault(fault="step", seconds=5)
        await served.fault(fault="start", node=follower)
        await served.fault(fault="step", seconds=5)

        async def read(path: str, node: str) -> Any:
            return json.loads((await ask(served, "GET", f"{path}?node={node}", headers=served.headers))[1])

        snapshot = await read("/admin/cluster/snapshot", leader)
        assert snapshot["has_snapshot"]
        assert snapshot["latest_snapshot_index"] > 0
        uptime = await read("/admin/cluster/uptime", follower)
        assert uptime["total_sessions"] == 2
        assert 4500 < uptime["current_uptime_ms"] < 8000
        events = (await read("/admin/cluster/uptime/history", follower))["events"]
        assert [event["type"] for event in events][:3] == ["start", "stop", "restart"]
        peer = (await read("/admin/cluster/latency", leader))["peers"][follower]
        assert peer["append_entries"]["count"] > 100
        assert peer["append_entries"]["error_count"] > 0
        metrics = (await read("/admin/cluster/metrics", leader))["metrics"]
        assert metrics["request_count"]["value"] > 0
        status = await read("/admin/cluster/status", leader)
        assert status["leader"]["is_leader"]


@pytest.mark.parametrize(
    ("path", "status", "body"),
    [
        ("/admin/cluster/status?node=node9", 404, "Node not found: node9\n"),
        ("/health", 404, "404 page not found\n"),
        ("/nowhere", 404, "404 page not found\n"),
        ("/ws", 404, "404 page not found\n"),
    ],
)
async def test_not_found_is_plain_text(served: RunningGateway, path: str, status: int, body: str) -> None:
    result, text, headers = await ask(served, "GET", path, headers=served.headers)
    assert result == status
    assert text == body
    assert headers["Content-Type"] == PLAIN


async def test_admin_request_validation(served: RunningGateway) -> None:
    path = "/admin/cluster/status"
    token = served.headers["Authorization"].removeprefix("Bearer ")
    assert (await ask(served, "GET", f"{path}?token={token}"))[:2] == (401, "Missing authorization\n")
    assert (await ask(served, "GET", path, headers={"Authorization": "Bearer x"}))[:2] == (401, "Invalid token\n")
    assert (await ask(served, "GET", path, headers={"Authorization": token}))[0] == 200
    assert (await ask(served, "POST", path, headers=served.headers))[:2] == (405, "Method not allowed\n")
    await served.fault(fault="stop", node="node2")
    status, body, _ = await ask(served, "GET", f"{path}?node=node2", headers=served.headers)
    assert status == 503
    assert body == "Raft not enabled: node2 is stopped\n"
    await served.log_in("viewer", "viewer123")
    assert (await ask(served, "GET", path, headers=served.headers))[:2] == (403, "Forbidden\n")
    assert (await ask(served, "POST", "/api/demo/faults", headers=served.headers))[:2] == (403, "Forbidden\n")


@pytest.mark.parametrize(
    ("body", "field"),
    [
        ({"fault": "stop", "node": "node9"}, "node"),
        ({"fault": "stop"}, "node"),
        ({"fault": "stop", "node": ""}, "node"),
        ({"fault": "partition", "nodes": ["node1", "x" * 5_000]}, "nodes"),
        ({"fault": "stop", "node": 3}, "node"),
        ({"fault": "bang"}, "fault"),
        ({"fault": "bang" * 5_000}, "fault"),
        ({"node": "node1"}, "fault"),
        ({"fault": "speed", "factor": 51}, "factor"),
        ({"fault": "speed", "factor": "fast"}, "factor"),
        ({"fault": "slow", "delay_ms": -1}, "delay_ms"),
        ({"fault": "lose", "loss": 1.5}, "loss"),
        ({"fault": "step", "seconds": 0}, "seconds"),
        ({"fault": "partition", "nodes": ["node1", 2]}, "nodes"),
        ({"fault": "partition", "nodes": ["node1"], "one_way": "yes"}, "one_way"),
        ({"fault": "partition", "nodes": ["node1"], "oneway": True}, "oneway"),
        ([], ""),
    ],
)
async def test_invalid_fault_names_its_field(served: RunningGateway, body: Any, field: str) -> None:
    status, text, _ = await ask(served, "POST", "/api/demo/faults", json=body, headers=served.headers)
    answer = json.loads(text)
    assert status == 400
    assert answer["field"] == field
    assert answer["error"]
    assert "there is no ;" not in answer["error"]  # an empty name is quoted
    assert len(answer["error"]) <= 200
    assert not answer["ok"]


async def test_only_post_causes_a_fault(served: RunningGateway) -> None:
    body = {"fault": "stop", "node": "node2"}
    assert (await ask(served, "GET", "/api/demo/faults", json=body, headers=served.headers))[0] == 405


async def test_speed_pause_and_step_move_the_simulated_time_only(served: RunningGateway) -> None:
    async def uptime_ms() -> int:
        text = (await ask(served, "GET", "/admin/cluster/uptime", headers=served.headers))[1]
        return int(json.loads(text)["current_uptime_ms"])

    await served.fault(fault="speed", factor=1)
    await served.fault(fault="pause")
    before = await uptime_ms()
    tick_s = served.gateway.cluster.last_tick_s
    await until(lambda: served.gateway.cluster.last_tick_s != tick_s)
    assert await uptime_ms() == before
    await served.fault(fault="step", seconds=7.5)
    assert await uptime_ms() == before + 7500
    await served.fault(fault="speed", factor=50)
    await served.fault(fault="resume")

    async def has_gone_on() -> bool:
        return await uptime_ms() >= before + 9000

    await until(has_gone_on)


@pytest.mark.parametrize(
    "origin",
    [
        "http://localhost:5173",
        "https://localhost:5173",
        "http://127.0.0.1:1",
        "http://[::1]:3000",
        "https://ops.example",
    ],
)
async def test_pages_from_loopback_or_allowed_origins_can_connect(origin: str) -> None:
    async with serving(allowed_origins=["https://ops.example/"]) as served:
        asks = {"Origin": origin, "Access-Control-Request-Method": "POST"}
        status, _, headers = await ask(served, "OPTIONS", "/api/auth/login", headers=asks)
        assert status == 204
        assert headers["Access-Control-Allow-Origin"] == origin
        assert "Authorization" in headers["Access-Control-Allow-Headers"]
        body = {"username": "admin", "password": "admin123"}
        status, _, headers = await ask(served, "POST", "/api/auth/login", json=body, headers={"Origin": origin})
        assert status == 200
        assert headers["Access-Control-Allow-Origin"] == origin
        async with await served.open(origin=origin) as ws:
            assert (await ws.receive_json(timeout=60))["type"] == "status"


@pytest.mark.parametrize(
    "origin", ["http://evil.example", "ftp://localhost", "null", "http://localhost.evil.example", "http://[::1"]
)
async def test_pages_of_other_origins_are_rejected(served: RunningGateway, origin: str) -> None:
    for method, path in (("POST", "/api/auth/login"), ("OPTIONS", "/api/auth/login"), ("GET", "/ws/cluster")):
        status, body, headers = await ask(served, method, path, headers=served.headers | {"Origin": origin})
        assert status == 403
        assert "Origin not allowed" in body
        assert "Access-Control-Allow-Origin" not in headers


async def test_unknown_host_name_is_rejected(served: RunningGateway) -> None:
    status, body, _ = await ask(
        served, "GET", "/admin/cluster/status", headers=served.headers | {"Host": "evil.example"}
    )
    assert status == 403
    assert "Host not allowed" in body


async def test_options_request_without_an_origin_gets_405(served: RunningGateway) -> None:
    assert (await ask(served, "OPTIONS", "/api/auth/login"))[0] == 405


async def test_request_log_has_the_path_and_no_secret(served: RunningGateway, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    token = served.headers["Authorization"].removeprefix("Bearer ")
    await ask(served, "GET", f"/ws/cluster?token={token}")
    await ask(served, "POST", "/api/auth/login", json={"username": "admin", "password": "admin123"})
    access = [record.getMessage() for record in caplog.records if record.name == "aiohttp.access"]
    assert any("GET /ws/cluster 400" in line for line in access)
    result = "\n".join(record.getMessage() for record in caplog.records)
    assert token not in result
    assert "admin123" not in result


@pytest.mark.parametrize(
    "sent",
    [
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
        b"GET /ws/cluster?token=geheim HTTP/1.1\r\nAuthorization\x00: Bearer geheim\r\n\r\n",
        b"GET /ws/cluster?token=geheim HTTP/1.1\r\n\r\n",
        b"GET /ws/cluster?token=" + b"geheim" * 2_000 + b" HTTP/1.1\r\n\r\n",
    ],
    ids=["TLS", "bad header", "no host", "long line"],
)
async def test_invalid_http_is_rejected_and_logged_without_its_text(
    served: RunningGateway, caplog: pytest.LogCaptureFixture, sent: bytes
) -> None:
    caplog.set_level(logging.DEBUG)
    reader, writer = await asyncio.open_connection("127.0.0.1", served.gateway.ports["node1"].number)
    writer.write(sent)
    assert b" 400 " in (await asyncio.wait_for(reader.read(), 60)).partition(b"\r\n")[0]
    writer.close()
    assert any("not an HTTP request" in line for line in caplog.messages)
    assert "geheim" not in caplog.text
    assert "Traceback" not in caplog.text
    assert not [record for record in caplog.records if record.levelno >= logging.WARNING]


async def test_responses_have_no_software_versions(served: RunningGateway) -> None:
    _, _, headers = await ask(served, "GET", "/api/auth/login")
    assert headers["Server"] == "helios-gateway"
    async with served.http.ws_connect(f"{served.url}/ws/cluster", headers=served.headers) as ws:
        assert ws._response.headers["Server"] == "helios-gateway"


async def test_connection_limit_rejects_clients_until_one_disconnects(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=Limits(status_s=3600, latency_s=3600, uptime_s=3600, connections=3)) as served:
        port = served.gateway.ports["node1"].number

        async def is_served() -> bool:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            try:
                writer.write(b"GET /nowhere HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                return b" 404 " in await asyncio.wait_for(reader.read(), 60)
            except ConnectionError:
                return False
            finally:
                writer.close()

        websockets = [await served.open() for _ in range(3)]

        async def is_turned_away() -> bool:
            return not await is_served()

        await until(is_turned_away)
        assert await is_turned_away()
        result = [record for record in caplog.records if "all 3 connections are in use" in record.getMessage()]
        assert len(result) == 1
        await websockets.pop().close()
        await until(is_served)
        await asyncio.gather(*(websocket.close() for websocket in websockets))


@pytest.mark.slow
async def test_unfinished_request_is_disconnected() -> None:
    limits = Limits(status_s=3600, latency_s=3600, uptime_s=3600, header_s=0.1, body_s=0.1)
    async with serving(limits=limits, is_logged_in=False) as served:
        port = served.gateway.ports["node1"].number
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /ws/cluster HTTP/1.1\r\nHost: loc")
        answer = await asyncio.wait_for(reader.read(), 60)
        assert answer.startswith(b"HTTP/1.1 408 ")
        assert answer.endswith(b"Request timed out\n")
        writer.close()
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{")
        answer = await asyncio.wait_for(reader.read(), 60)
        assert b" 408 " in answer
        assert answer.endswith(b'{"error":"Request timed out"}\n')
        writer.close()


async def test_too_large_body_is_rejected(served: RunningGateway) -> None:
    status, body, _ = await ask(served, "POST", "/api/auth/login", data=b" " * 70_000)
    assert status == 413
    assert body == '{"error":"Request too large"}\n'


async def _leader(served: RunningGateway) -> str:
    async with asyncio.timeout(60):
        while True:
            for node in ("node1", "node2", "node3"):
                text = (await ask(served, "GET", f"/admin/cluster/status?node={node}", headers=served.headers))[1]
                if json.loads(text)["leader"]["is_leader"]:
                    return node
