"""Request limits, with and without a proxy, over real sockets: response, counter and log line."""

import asyncio
import contextlib
import json
import logging
from collections.abc import AsyncIterator
from unittest.mock import Mock

import aiohttp
import pytest
from aiohttp.test_utils import make_mocked_request
from msgspec.structs import replace

from helios_gateway.admission.access import AccessPolicy, AccessRules
from helios_gateway.admission.http_protocol import HttpConnection
from helios_gateway.admission.rejection_log import RejectionLog
from helios_gateway.metrics.counters import Metrics
from tests.gateway.admission.clients import ASK, SELDOM_PER_S, logged, raw, upgrade, witness
from tests.support.gateway import QUIET_LIMITS, RunningGateway, serving
from tests.support.waiting import until


@pytest.mark.slow
async def test_slow_and_large_requests_are_rejected(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=replace(QUIET_LIMITS, header_s=0.1, body_s=0.1, body_bytes=100)) as served:
        port = served.gateway.ports["node1"].number
        head = b"POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n"
        async with witness(served):
            assert b" 408 " in await raw(port, b"GET /ws/cluster?token=geheim HTTP/1.1\r\nHost: loc")
            assert b" 408 " in await raw(port, head % 50 + b'{"password":"geheim"')
            assert b" 413 " in await raw(port, head % 600 + b"geheim" * 100)
        rejections = served.gateway.metrics.refused
        assert rejections["header_time"] == 1
        assert rejections["body_time"] == 1
        assert rejections["body_size"] == 1
    assert logged(caplog, "no complete request header within 0.1 s") == 1
    assert logged(caplog, "body did not arrive in time") == 1
    assert logged(caplog, "body is too large") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "before",
    [
        b"",
        b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n",
        b"POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}",
        b"POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
    ],
    ids=["first", "get", "post", "chunked"],
)
@pytest.mark.parametrize("is_pipelined", [True, False])
async def test_header_timeout_applies_to_every_request(before: bytes, *, is_pipelined: bool) -> None:
    async with serving(limits=replace(QUIET_LIMITS, header_s=0.2), is_logged_in=False) as served:
        port = served.gateway.ports["node1"].number
        idle_reader, idle = await asyncio.open_connection("127.0.0.1", port)
        idle.write(before or ASK.replace(b"close", b"keep-alive"))
        await idle_reader.readuntil(b"\r\n\r\n")
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        partial_request = b"GET /healthz HTTP/1.1\r\nHost: loc"
        if is_pipelined:
            writer.write(before + partial_request)
        else:
            writer.write(before)
            if before:
                await reader.readuntil(b"\r\n\r\n")
            writer.write(partial_request)
        # aiohttp alone would wait for 75 s.
        assert b"HTTP/1.1 408 " in await asyncio.wait_for(reader.read(), 30)
        writer.close()
        # A client that sends nothing between two requests can take longer.
        idle.write(ASK)
        assert b"HTTP/1.1 404 " in await asyncio.wait_for(idle_reader.read(), 30)
        idle.close()


@pytest.mark.parametrize("is_chunked", [True, False])
async def test_chunked_body_keeps_the_connection_open(served: RunningGateway, *, is_chunked: bool) -> None:
    body = json.dumps({"username": "admin", "password": "admin123", "x": "x" * 60_000}).encode()

    async def parts() -> AsyncIterator[bytes]:
        for start in range(0, len(body), 1000):
            yield body[start : start + 1000]

    headers = {} if is_chunked else {"Content-Length": str(len(body))}
    for _ in range(2):
        async with served.http.post(f"{served.url}/api/auth/login", data=parts(), headers=headers) as answer:
            assert answer.status == 200
            assert answer.headers.get("Connection") != "close"
    # The second part comes after the response.
    reader, writer = await asyncio.open_connection("127.0.0.1", served.gateway.ports["node1"].number)
    writer.write(b"POST /healthz HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n")
    assert b" 405 " in await reader.readuntil(b"\r\n\r\n")
    writer.write(b"{}" + ASK)
    assert b"HTTP/1.1 404 " in await asyncio.wait_for(reader.read(), 30)
    writer.close()


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/api/auth/login", "/healthz", "/nowhere"])
@pytest.mark.parametrize("encoding", ["gzip", "deflate", "br", "zstd", "GZIP", "gzip, identity", "unheard-of"])
async def test_compressed_request_is_answered_with_415(
    served: RunningGateway, path: str, encoding: str, caplog: pytest.LogCaptureFixture
) -> None:
    head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Encoding: {encoding}\r\nContent-Length: 6\r\n\r\n"
    async with witness(served):
        answer = await raw(served.gateway.ports["node1"].number, head.encode() + b"geheim")
    assert answer.startswith(b"HTTP/1.1 415 ")
    assert b"\r\nAccept-Encoding: identity\r\n" in answer
    assert served.gateway.metrics.refused["body_encoding"] == 1
    assert logged(caplog, "geheim") == 0
    assert not [record for record in caplog.records if record.exc_info]


async def test_disconnect_before_handler_logs_no_error(
    served: RunningGateway, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    receive = HttpConnection.data_received

    def receive_and_disconnect(connection: HttpConnection, data: bytes) -> None:
        receive(connection, data)
        if connection.transport is not None:
            connection.transport.abort()

    with monkeypatch.context() as patch, contextlib.suppress(ConnectionError):
        patch.setattr(HttpConnection, "data_received", receive_and_disconnect)
        request = b'POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 50\r\n\r\n{"pass'
        await raw(served.gateway.ports["node1"].number, request)
    async with witness(served):
        pass
    assert not [record for record in caplog.records if record.exc_info]


async def test_disconnect_within_a_body_is_not_logged_as_an_error(
    served: RunningGateway, caplog: pytest.LogCaptureFixture
) -> None:
    gateway = served.gateway
    port = gateway.ports["node1"].number
    before = len(gateway.client_limits.connections)
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b'POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 50\r\n\r\n{"pass')
    await until(lambda: len(gateway.client_limits.connections) == before + 1)
    writer.transport.abort()
    await until(lambda: len(gateway.client_limits.connections) == before)
    async with witness(served):
        pass
    assert not [record for record in caplog.records if record.exc_info]


async def test_rejected_requests_are_counted_by_reason(
    served: RunningGateway, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    admin = dict(served.headers)
    url = f"{served.url}/ws/cluster"

    async def status_of(**headers: str) -> int:
        async with served.http.get(url, headers=headers) as answer:
            assert "geheim" not in await answer.text()
            status: int = answer.status
            return status

    async with witness(served):
        assert await status_of(Authorization="geheim") == 401
        assert await status_of() == 401
        assert await status_of(**admin, Host="geheim.example") == 403
        assert await status_of(**admin, Origin="https://a.example/?geheim") == 403
        await served.log_in("viewer", "viewer123")
        assert await status_of(**served.headers) == 403
        served.headers = admin
    rejections = served.gateway.metrics.refused
    assert dict(rejections) == {"token": 2, "host": 1, "origin": 1, "role": 1}
    for part in (
        "no valid token",
        "the Host header of a request is not allowed",
        "the origin of a request is not allowed",
        "role does not allow",
    ):
        assert logged(caplog, part) == 1


@pytest.mark.parametrize(
    ("chain", "client_address"),
    [
        ("192.0.2.1", "192.0.2.1"),
        ("203.0.113.5, 192.0.2.1", "192.0.2.1"),
        ("192.0.2.1, 127.0.0.1", "192.0.2.1"),
        ("192.0.2.1:4711", "192.0.2.1"),
        ("[2001:db8::1]:4711", "2001:db8::/64"),
        ("2001:db8:0:0:ffff::1", "2001:db8::/64"),
        ("::ffff:192.0.2.1", "192.0.2.1"),
        ("192.0.2.1, geheim", "127.0.0.1"),
        ("", "127.0.0.1"),
    ],
)
async def test_proxy_uses_last_forwarded_address(
    caplog: pytest.LogCaptureFixture, chain: str, client_address: str
) -> None:
    async with serving(
        limits=replace(QUIET_LIMITS, upgrades_burst=1, upgrades_per_s=SELDOM_PER_S), is_proxied=True
    ) as served:
        assert [(await upgrade(served, chain))[0] for _ in range(2)] == [101, 429]
    assert logged(caplog, f"admin at {client_address}: too many new sockets") == 1


@pytest.mark.parametrize("is_proxied", [True, False])
@pytest.mark.parametrize("address", ["192.0.2.1", "127.0.0.1", "geheim", ""])
async def test_faults_through_a_proxy_are_rejected(address: str, *, is_proxied: bool) -> None:
    async with serving(limits=QUIET_LIMITS, is_proxied=is_proxied) as served:
        served.headers["X-Forwarded-For"] = address
        async with served.http.post(
            f"{served.url}/api/demo/faults", json={"fault": "stop", "node": "node1"}, headers=served.headers
        ) as answer:
            assert answer.status == 403
        assert served.gateway.cluster.is_running("node1")


async def test_behind_a_proxy_no_client_counts_as_local() -> None:
    async with serving(limits=QUIET_LIMITS, is_proxied=True) as served:
        url = f"{served.url}/api/demo/faults"
        fault = {"fault": "stop", "node": "node1"}
        # Some proxies add no header.
        async with served.http.post(url, json=fault, headers=served.headers) as answer:
            assert answer.status == 403
        assert served.gateway.cluster.is_running("node1")


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/api/auth/login", "/ws/cluster", "/healthz", "/metrics", "/nowhere"])
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("Forwarded", "for=127.0.0.1"),
        ("X-Forwarded-For", "127.0.0.1"),
        ("x-forwarded-for", ""),
        ("X-Forwarded-Proto", "https"),
        ("X-Forwarded-Host", "localhost"),
        ("X-Real-IP", "192.0.2.1"),
        ("Via", "1.1 squid"),
        ("CF-Connecting-IP", "192.0.2.1"),
        ("True-Client-IP", "192.0.2.1"),
    ],
)
async def test_proxy_headers_are_rejected_without_behind_proxy(
    served: RunningGateway, path: str, name: str, value: str, caplog: pytest.LogCaptureFixture
) -> None:
    """Otherwise the demo's passwords would let in every client of the proxy."""
    async with served.http.get(f"{served.url}{path}", headers={name: value}) as answer:
        assert answer.status == 403
        assert "set behind_proxy = true under [server]" in await answer.text()
    assert served.gateway.metrics.refused == {"proxy": 1}
    assert logged(caplog, "127.0.0.1: a request came through a proxy") == 1


def test_forwarded_address_is_ignored_without_a_proxy() -> None:
    transport = Mock()
    transport.get_extra_info = {"peername": ("198.51.100.7", 4711)}.get
    headers = {"Host": "localhost", "X-Forwarded-For": "192.0.2.1"}
    request = make_mocked_request("GET", "/", headers=headers, transport=transport)
    sites = AccessPolicy(AccessRules(), Mock(), RejectionLog(Metrics(), lambda: 0.0))
    assert sites.address(request) == "198.51.100.7"
    assert sites.reject_proxy(request) is not None


async def test_allowed_host_is_accepted() -> None:
    async with serving(allowed_hosts=["Gateway.example"]) as served:
        headers = served.headers | {"Host": "gateway.example:8080"}
        async with served.http.get(f"{served.url}/admin/cluster/status", headers=headers) as answer:
            assert answer.status == 200


async def test_readonly_users_can_watch_but_not_inject_faults() -> None:
    async with serving(readonly_may_watch=True) as served:
        await served.log_in("viewer", "viewer123")
        async with await served.open() as ws:
            assert (await ws.receive_json(timeout=60))["type"] == "status"
        async with served.http.get(f"{served.url}/admin/cluster/status", headers=served.headers) as answer:
            assert answer.status == 200
        body = {"fault": "pause"}
        async with served.http.post(f"{served.url}/api/demo/faults", json=body, headers=served.headers) as answer:
            assert answer.status == 403


@pytest.mark.slow
async def test_one_user_can_open_500_sockets_quickly() -> None:
    async with serving(limits=QUIET_LIMITS) as served:
        url = f"{served.url}/ws/cluster"
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
            sockets = await asyncio.gather(*(http.ws_connect(url, headers=served.headers) for _ in range(500)))
            assert len(served.gateway.client_limits.socket_quota) == 500
            await asyncio.gather(*(ws.close() for ws in sockets))
        assert not served.gateway.metrics.refused
