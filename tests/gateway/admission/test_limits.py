"""Socket and connection limits, over real sockets: response, counter and log line."""

import asyncio
import logging
import socket
import struct
import time

import pytest
from msgspec.structs import replace

from helios_gateway.admission.limits import Limits
from tests.gateway.admission.clients import ASK, SELDOM_PER_S, logged, raw, upgrade, witness
from tests.support.gateway import QUIET_LIMITS, serving
from tests.support.systems import loopback_addresses
from tests.support.waiting import until


async def test_socket_limit_per_user_does_not_affect_others(caplog: pytest.LogCaptureFixture) -> None:
    limits = replace(QUIET_LIMITS, sockets_per_user=2)
    async with serving(limits=limits, readonly_may_watch=True) as served:
        async with await served.open() as first:
            async with witness(served):
                status, body, wait_s = await upgrade(served)
                assert status == 429
                assert wait_s == "5"
                assert "admin has 2 open sockets, which is the maximum" in body
                admin = dict(served.headers)
                await served.log_in("viewer", "viewer123")
                async with await served.open() as other:
                    assert (await other.receive_json(timeout=60))["type"] == "status"
                served.headers = admin
            await first.close()

        async def is_let_in() -> bool:
            return (await upgrade(served))[0] == 101

        await until(is_let_in)
        assert served.gateway.metrics.refused["sockets_user"] >= 1
    assert logged(caplog, "admin at 127.0.0.1: the user has 2 open sockets") >= 1


async def test_total_socket_limit_does_not_affect_http(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=replace(QUIET_LIMITS, sockets=1)) as served:
        async with witness(served):
            assert await upgrade(served) == (503, "All 1 sockets are in use: try again in 5 s\n", "5")
            url = f"{served.url}/admin/cluster/status"
            async with served.http.get(url, headers=served.headers) as answer:
                assert answer.status == 200
        assert served.gateway.metrics.refused["sockets_all"] == 1
    assert logged(caplog, "all 1 sockets are in use") == 1


async def test_new_sockets_are_rate_limited_per_user_and_address(caplog: pytest.LogCaptureFixture) -> None:
    limits = replace(QUIET_LIMITS, upgrades_per_s=0.01, upgrades_burst=3)
    async with serving(limits=limits, is_proxied=True, readonly_may_watch=True) as served:
        async with witness(served):
            for last in range(2):
                assert (await upgrade(served, f"192.0.2.{last}"))[0] == 101
            status, body, wait_s = await upgrade(served, "192.0.2.9")
            assert status == 429
            assert wait_s == "100"
            assert body == "Too many new sockets: try again in 100 s\n"
            admin = dict(served.headers)
            await served.log_in("viewer", "viewer123")
            for _ in range(3):
                assert (await upgrade(served, "192.0.2.10"))[0] == 101
            served.headers = admin
        assert served.gateway.metrics.refused["upgrade_rate"] == 1
    assert logged(caplog, "admin at 192.0.2.9: too many new sockets") == 1


async def test_new_sockets_of_an_address_are_counted_for_all_users() -> None:
    limits = replace(QUIET_LIMITS, upgrades_per_s=0.01, upgrades_burst=2)
    async with serving(limits=limits, readonly_may_watch=True) as served:
        assert (await upgrade(served))[0] == 101
        await served.log_in("viewer", "viewer123")
        assert [(await upgrade(served))[0] for _ in range(2)] == [101, 429]


async def test_connection_rate_limit_responds_before_the_request(caplog: pytest.LogCaptureFixture) -> None:
    started_s = time.monotonic()
    async with serving(limits=replace(QUIET_LIMITS, connects_per_s=0.01, connects_burst=5)) as served:
        port = served.gateway.ports["node1"].number
        async with witness(served):
            # The session has one: that of its login became the socket.
            answers = [await raw(port, ASK) for _ in range(4 + 10)]
            assert [b" 404 " in answer for answer in answers] == [True] * 4 + [False] * 10
            head, _, body = answers[-1].partition(b"\r\n\r\n")
            assert head.startswith(b"HTTP/1.1 429 Too Many Requests\r\n")
            wait_s = int(head.partition(b"\r\nRetry-After: ")[2].split()[0])
            assert 100 - (time.monotonic() - started_s) <= wait_s <= 100
            assert body == b"Too many new connections: try again in %d s\n" % wait_s
        assert served.gateway.metrics.refused["connect_rate"] == 10
    assert logged(caplog, "127.0.0.1: too many new connections") == 1


@pytest.mark.slow
@pytest.mark.parametrize("is_reset", [True, False])
@pytest.mark.parametrize("limits", [replace(QUIET_LIMITS, connects_per_s=SELDOM_PER_S, connects_burst=2), QUIET_LIMITS])
async def test_client_that_disconnects_before_accept_leaves_nothing(
    caplog: pytest.LogCaptureFixture, limits: Limits, *, is_reset: bool
) -> None:
    async with serving(limits=limits) as served:
        port = served.gateway.ports["node1"].number
        async with witness(served):
            for _ in range(50):
                with socket.create_connection(("127.0.0.1", port)) as connection:
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_reset, 0))
        assert (await raw(port, ASK)).startswith(b"HTTP/1.1 "), "the port is still open"
        await until(lambda: len(served.gateway.client_limits.connections) <= 1)
    assert not [record for record in caplog.records if record.levelno >= logging.ERROR]
    assert "cannot accept" not in caplog.text


async def test_proxy_connections_are_not_limited_per_address() -> None:
    limits = replace(QUIET_LIMITS, connects_per_s=0.01, connects_burst=2)
    async with serving(limits=limits, is_proxied=True) as served:
        port = served.gateway.ports["node1"].number
        for _ in range(10):
            assert b" 404 " in await raw(port, ASK)


async def test_connection_limit_returns_503_with_retry_after() -> None:
    async with serving(limits=replace(QUIET_LIMITS, connections=1)) as served, witness(served):
        port = served.gateway.ports["node1"].number
        answers = await asyncio.gather(*(raw(port, ASK) for _ in range(200)), return_exceptions=True)
        responses = [answer for answer in answers if isinstance(answer, bytes) and answer]
        # Only a limited number stay open to read the response.
        assert len(responses) >= served.gateway.client_limits.connections.surplus
        assert all(answer.startswith(b"HTTP/1.1 503 ") and b"\r\nRetry-After: 5\r\n" in answer for answer in responses)
        assert served.gateway.metrics.refused["connections"] == 200
        assert len(served.gateway.client_limits.connections) == 1


@loopback_addresses
@pytest.mark.usefixtures("endless_grace")
async def test_one_address_cannot_use_all_connections(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=replace(QUIET_LIMITS, connections_per_address=3)) as served:
        connections = served.gateway.client_limits.connections
        port = served.gateway.ports["node1"].number
        await until(lambda: len(connections) == 1)
        idle = [(await asyncio.open_connection("127.0.0.1", port))[1] for _ in range(2)]
        await until(lambda: len(connections) == 3)
        answer = await raw(port, ASK)
        assert answer.startswith(b"HTTP/1.1 429 ")
        assert b"\r\nRetry-After: 5\r\n" in answer
        assert b"Too many open connections from your address: try again in 5 s" in answer
        assert served.gateway.metrics.refused["connections"] == 1
        # Another address, of this machine too.
        reader, other = await asyncio.open_connection("127.0.0.1", port, local_addr=("127.0.0.2", 0))
        other.write(ASK)
        assert (await reader.read()).startswith(b"HTTP/1.1 404 ")
        other.close()
        for writer in idle:
            writer.transport.abort()
        await until(lambda: len(connections) == 1)
        assert (await raw(port, ASK)).startswith(b"HTTP/1.1 404 ")
    assert logged(caplog, "127.0.0.1: the address has 3 open connections") == 1
