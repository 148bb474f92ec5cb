"""Each limit over real sockets: its response, counter and log line. Other clients must not be affected."""

import asyncio
import json
import logging
import socket
import struct
import time
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request
from argon2 import PasswordHasher
from msgspec.structs import replace

from helios_desktop.core.sources.helios.rest import LoginAnswer
from helios_gateway.accounts.account_database import AccountDatabase, AccountFile
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS, AccountRole, LoginFailure, Passwords
from helios_gateway.admission.access import AccessPolicy, AccessRules
from helios_gateway.admission.connections import ClientLimits
from helios_gateway.admission.limits import Limits
from helios_gateway.admission.rejection_log import RejectionLog
from helios_gateway.metrics.counters import Metrics
from tests.e2e.attacks.wire import UPGRADE
from tests.gateway.raw_socket import RawSocket
from tests.gateway.seconds_clock import SecondsClock
from tests.gateway.served import SLOW, Serve, Served, Until

SELDOM_PER_S = 1e-6
"""A rate so low that no bucket leaks during a test."""
TOPICS = ("status", "latency", "uptime", "snapshot", "custom_metrics", "state_changes", "peer_changes")


def logged(caplog: pytest.LogCaptureFixture, part: str) -> int:
    """Return how many log lines contain this text, and check that no line contains a secret."""
    for secret in ("geheim", "admin123", "Bearer", "token="):
        assert secret not in caplog.text
    return sum(part in line for line in caplog.messages)


async def log_in(served: Served, username: str, password: str, address: str = "") -> tuple[int, str, str | None]:
    """Status, body, Retry-After."""
    headers = {"X-Forwarded-For": address} if address else {}
    body = {"username": username, "password": password}
    async with served.http.post(f"{served.url}/api/auth/login", json=body, headers=headers) as answer:
        return answer.status, await answer.text(), answer.headers.get("Retry-After")


async def upgrade(served: Served, address: str = "") -> tuple[int, str, str | None]:
    """Return the same for a WebSocket handshake. If the socket opens, close it."""
    headers = {**served.headers, **UPGRADE} | ({"X-Forwarded-For": address} if address else {})
    async with served.http.get(f"{served.url}/ws/cluster", headers=headers) as answer:
        text = "" if answer.status == 101 else await answer.text()
        answer.close()
        return answer.status, text, answer.headers.get("Retry-After")


@asynccontextmanager
async def witness(served: Served) -> AsyncIterator[None]:
    """A client that must not be affected: it gets its messages without a gap."""
    async with await served.open() as ws:
        last = await ws.receive_json(timeout=60)
        yield
        await ws.send_str('{"type":"ping"}')
        pong = await ws.receive_json(timeout=60)
        assert (pong["type"], pong["prev"]) == ("pong", last["seq"])


async def closed(ws: aiohttp.ClientWebSocketResponse[bool]) -> tuple[int | None, list[str]]:
    """Read until the close frame, and return its code and the errors before it."""
    errors = []
    async with asyncio.timeout(60):
        while (frame := await ws.receive()).type is aiohttp.WSMsgType.TEXT:
            message = json.loads(frame.data)
            if message["type"] == "error":
                errors.append(message["data"]["error"])
    return ws.close_code, errors


async def test_wrong_passwords_cause_a_wait_with_retry_after(
    serve: Serve, until: Until, caplog: pytest.LogCaptureFixture
) -> None:
    async with serve(limits=replace(SLOW, login_free=2, login_wait_s=1000.0), is_proxied=True) as served:
        async with witness(served):
            for _ in range(3):
                assert (await log_in(served, "nobody", "geheim", "192.0.2.1"))[0] == 401
            for _ in range(20):
                status, body, wait_s = await log_in(served, "admin", "admin123", "192.0.2.1")
                assert (status, body) == (429, "Too many wrong passwords: try again in 300 s\n")
                assert wait_s == "300"
            # Each address has free attempts of its own.
            assert (await log_in(served, "nobody", "geheim", "192.0.2.2"))[0] == 401
            assert (await log_in(served, "admin", "admin123", "192.0.2.2"))[0] == 200
        assert served.gateway.metrics.logins["limited"] == 20
        assert served.gateway.metrics.logins["wrong"] == 4
    assert 1 <= logged(caplog, "192.0.2.1: a login was rejected after wrong passwords") <= 3


async def test_correct_password_after_the_wait_resets_the_backoff(serve: Serve) -> None:
    async with serve(limits=replace(SLOW, login_free=1, login_wait_s=100.0)) as served:
        served.gateway.client_limits.login_throttle._now_s = clock = SecondsClock(time.monotonic())
        for _ in range(2):
            assert (await log_in(served, "admin", "geheim"))[0] == 401
        assert (await log_in(served, "admin", "admin123"))[0] == 429
        clock.now_s += 100.0
        assert (await log_in(served, "admin", "admin123"))[0] == 200
        assert (await log_in(served, "admin", "geheim"))[0] == 401
        assert (await log_in(served, "admin", "admin123"))[0] == 200


async def test_strangers_cannot_lock_a_user_out_after_a_restart(serve: Serve, tmp_path: Path) -> None:
    database = AccountDatabase(tmp_path / "accounts.sqlite")
    passwords = Passwords(PasswordHasher(time_cost=1, memory_cost=8, parallelism=1))
    database.add("ada", passwords.hash("correct horse"), AccountRole.ADMIN)
    database.close()
    limits = replace(SLOW, login_free=1, login_wait_s=1000.0)
    for is_restarted in (False, True):
        file = AccountFile(database.path, passwords)
        file.load()
        async with serve(limits=limits, is_proxied=True, accounts=file, is_logged_in=False) as served:
            if not is_restarted:
                assert (await log_in(served, "ada", "correct horse", "198.51.100.7"))[0] == 200
            # One attacker cannot even lock out a user at a new address.
            statuses = [(await log_in(served, "ada", "geheim", "192.0.2.1"))[0] for _ in range(10)]
            assert statuses == [401, 401] + [429] * 8
            assert (await log_in(served, "ada", "correct horse", f"203.0.113.{is_restarted:d}"))[0] == 200
            # Many addresses get no more attempts than the limit for all of them, whatever their number.
            statuses = [(await log_in(served, "ada", "geheim", f"2001:db8:{net}::1"))[0] for net in range(60)]
            assert statuses == [401] * 18 + [429] * 42
            assert (await log_in(served, "ada", "correct horse", "192.0.2.9"))[0] == 429
            assert (await log_in(served, "ada", "correct horse", "198.51.100.7"))[0] == 200
        file.close()


async def test_successful_login_lifts_the_wait_for_that_user_only(serve: Serve) -> None:
    limits = replace(SLOW, login_free=2, login_wait_s=1000.0)
    async with serve(limits=limits, is_proxied=True, is_logged_in=False) as served:
        # An attacker with an account of its own logs in after each guess.
        statuses = []
        for _ in range(5):
            assert (await log_in(served, "viewer", "viewer123", "192.0.2.1"))[0] == 200
            statuses.append((await log_in(served, "admin", "geheim", "192.0.2.1"))[0])
        assert statuses == [401] * 3 + [429] * 2
        # Its own wrong passwords are forgiven, so that they do not add up for others at the same address.
        for _ in range(4):
            assert (await log_in(served, "viewer", "geheim", "192.0.2.2"))[0] == 401
            assert (await log_in(served, "viewer", "viewer123", "192.0.2.2"))[0] == 200
        assert (await log_in(served, "admin", "admin123", "192.0.2.2"))[0] == 200


async def test_login_from_a_known_address_does_not_queue_behind_strangers() -> None:
    guesses = ClientLimits(replace(SLOW, logins_waiting=1), Metrics(), DEMO_ACCOUNTS).login_throttle
    is_over = asyncio.Event()

    async def succeed() -> LoginAnswer:
        return LoginAnswer("token")

    async def hang() -> LoginFailure:
        await is_over.wait()
        return LoginFailure.WRONG

    assert isinstance(await guesses.attempt("ada", "198.51.100.7", succeed), LoginAnswer)
    strangers = [asyncio.create_task(guesses.attempt("ada", f"192.0.2.{last}", hang)) for last in range(3)]
    await asyncio.sleep(0)
    assert isinstance(await guesses.attempt("ada", "192.0.2.9", succeed), web.Response)
    assert isinstance(await guesses.attempt("ada", "198.51.100.7", succeed), LoginAnswer)
    is_over.set()
    await asyncio.gather(*strangers)


async def test_login_rate_limit_applies_to_correct_passwords(serve: Serve, caplog: pytest.LogCaptureFixture) -> None:
    async with serve(limits=replace(SLOW, logins_per_s=0.01, logins_burst=2), is_proxied=True) as served:
        answers = [await log_in(served, "admin", "admin123", "192.0.2.1") for _ in range(3)]
        assert [status for status, _, _ in answers] == [200, 200, 429]
        assert answers[-1][1:] == ("Too many logins: try again in 100 s\n", "100")
        assert (await log_in(served, "admin", "admin123", "192.0.2.2"))[0] == 200
        assert served.gateway.metrics.logins["limited"] == 1
    assert logged(caplog, "192.0.2.1: too many logins") == 1


async def test_concurrent_guesses_are_limited_like_sequential_ones(serve: Serve) -> None:
    async with serve(limits=replace(SLOW, login_free=3, login_wait_s=1000.0)) as served:
        answers = await asyncio.gather(*(log_in(served, "admin", "geheim") for _ in range(60)))
        statuses = Counter(status for status, _, _ in answers)
        assert set(statuses) == {401, 429}
        # The fourth one starts the wait, and one more can be checked concurrently.
        assert statuses[401] <= 4 + 1


async def test_full_login_queue_returns_503_with_retry_after(
    caplog: pytest.LogCaptureFixture,
) -> None:
    metrics = Metrics()
    guesses = ClientLimits(replace(SLOW, logins_waiting=1), metrics, DEMO_ACCOUNTS).login_throttle
    is_looked_at = asyncio.Event()

    async def look() -> LoginFailure:
        await is_looked_at.wait()
        return LoginFailure.WRONG

    attempts = [asyncio.create_task(guesses.attempt(f"geheim{number}", "192.0.2.1", look)) for number in range(3)]
    await asyncio.sleep(0)
    refused = await guesses.attempt("geheim4", "192.0.2.1", look)
    assert isinstance(refused, web.Response)
    assert (refused.status, refused.headers["Retry-After"]) == (503, "1")
    assert refused.text == "Too many concurrent logins: try again in 1 s\n"
    is_looked_at.set()
    assert await asyncio.gather(*attempts) == [LoginFailure.WRONG] * 3
    assert metrics.logins["busy"] == 1
    assert logged(caplog, "192.0.2.1: 1 logins are waiting") == 1


async def test_socket_limit_per_user_does_not_affect_others(
    serve: Serve, until: Until, caplog: pytest.LogCaptureFixture
) -> None:
    limits = replace(SLOW, sockets_per_user=2)
    async with serve(limits=limits, readonly_may_watch=True) as served:
        async with await served.open() as first:
            async with witness(served):
                status, body, wait_s = await upgrade(served)
                assert (status, wait_s) == (429, "5")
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


async def test_total_socket_limit_does_not_affect_http(serve: Serve, caplog: pytest.LogCaptureFixture) -> None:
    async with serve(limits=replace(SLOW, sockets=1)) as served:
        async with witness(served):
            assert await upgrade(served) == (503, "All 1 sockets are in use: try again in 5 s\n", "5")
            url = f"{served.url}/admin/cluster/status"
            async with served.http.get(url, headers=served.headers) as answer:
                assert answer.status == 200
        assert served.gateway.metrics.refused["sockets_all"] == 1
    assert logged(caplog, "all 1 sockets are in use") == 1


async def test_new_sockets_are_rate_limited_per_user_and_address(
    serve: Serve, caplog: pytest.LogCaptureFixture
) -> None:
    limits = replace(SLOW, upgrades_per_s=0.01, upgrades_burst=3)
    async with serve(limits=limits, is_proxied=True, readonly_may_watch=True) as served:
        async with witness(served):
            for last in range(2):
                assert (await upgrade(served, f"192.0.2.{last}"))[0] == 101
            status, body, wait_s = await upgrade(served, "192.0.2.9")
            assert (status, wait_s) == (429, "100")
            assert body == "Too many new sockets: try again in 100 s\n"
            admin = dict(served.headers)
            await served.log_in("viewer", "viewer123")
            for _ in range(3):
                assert (await upgrade(served, "192.0.2.10"))[0] == 101
            served.headers = admin
        assert served.gateway.metrics.refused["upgrade_rate"] == 1
    assert logged(caplog, "admin at 192.0.2.9: too many new sockets") == 1


async def test_new_sockets_of_an_address_are_counted_for_all_users(serve: Serve) -> None:
    limits = replace(SLOW, upgrades_per_s=0.01, upgrades_burst=2)
    async with serve(limits=limits, readonly_may_watch=True) as served:
        assert (await upgrade(served))[0] == 101
        await served.log_in("viewer", "viewer123")
        assert [(await upgrade(served))[0] for _ in range(2)] == [101, 429]


async def raw(port: int, sent: bytes = b"") -> bytes:
    """Send `sent`, and return everything that the connection receives until it is closed."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(sent)
        return await asyncio.wait_for(reader.read(), 60)
    finally:
        writer.close()


ASK = b"GET /nowhere HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"


async def test_connection_rate_limit_responds_before_the_request(
    serve: Serve, caplog: pytest.LogCaptureFixture
) -> None:
    async with serve(limits=replace(SLOW, connects_per_s=0.01, connects_burst=5)) as served:
        port = served.gateway.ports["node1"].number
        async with witness(served):
            # The session has one: that of its login became the socket.
            answers = [await raw(port, ASK) for _ in range(4 + 10)]
            assert [b" 404 " in answer for answer in answers] == [True] * 4 + [False] * 10
            head, _, body = answers[-1].partition(b"\r\n\r\n")
            assert head.startswith(b"HTTP/1.1 429 Too Many Requests\r\n")
            assert b"\r\nRetry-After: 100" in head
            assert body == b"Too many new connections: try again in 100 s\n"
        assert served.gateway.metrics.refused["connect_rate"] == 10
    assert logged(caplog, "127.0.0.1: too many new connections") == 1


@pytest.mark.parametrize("is_reset", [True, False])
@pytest.mark.parametrize("limits", [replace(SLOW, connects_per_s=SELDOM_PER_S, connects_burst=2), SLOW])
async def test_client_that_disconnects_before_accept_leaves_nothing(
    serve: Serve, until: Until, caplog: pytest.LogCaptureFixture, limits: Limits, *, is_reset: bool
) -> None:
    async with serve(limits=limits) as served:
        async with witness(served):
            for _ in range(50):
                with socket.create_connection(("127.0.0.1", served.gateway.ports["node1"].number)) as gone:
                    gone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_reset, 0))
        await until(lambda: len(served.gateway.client_limits.connections) <= 1)
    assert not [record for record in caplog.records if record.levelno >= logging.ERROR]


async def test_proxy_connections_are_not_limited_per_address(serve: Serve) -> None:
    limits = replace(SLOW, connects_per_s=0.01, connects_burst=2)
    async with serve(limits=limits, is_proxied=True) as served:
        port = served.gateway.ports["node1"].number
        for _ in range(10):
            assert b" 404 " in await raw(port, ASK)


async def test_connection_limit_returns_503_with_retry_after(serve: Serve, until: Until) -> None:
    async with serve(limits=replace(SLOW, connections=1)) as served:
        port = served.gateway.ports["node1"].number
        answers = await asyncio.gather(*(raw(port, ASK) for _ in range(200)), return_exceptions=True)
        whole = [answer for answer in answers if isinstance(answer, bytes) and answer]
        # Only a limited number stay open to read the response.
        assert len(whole) >= 64
        assert all(answer.startswith(b"HTTP/1.1 503 ") and b"\r\nRetry-After: 5\r\n" in answer for answer in whole)
        assert served.gateway.metrics.refused["connections"] == 200
        assert len(served.gateway.client_limits.connections) == 1


async def test_one_address_cannot_use_all_connections(
    serve: Serve, until: Until, caplog: pytest.LogCaptureFixture
) -> None:
    async with serve(limits=replace(SLOW, connections_per_address=3)) as served:
        connections, port = served.gateway.client_limits.connections, served.gateway.ports["node1"].number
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


async def test_message_rate_limit_sends_errors_then_closes(serve: Serve, caplog: pytest.LogCaptureFixture) -> None:
    limits = replace(SLOW, messages_per_s=SELDOM_PER_S, messages_burst=10)
    async with serve(limits=limits) as served:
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
async def test_native_pings_and_pongs_count_as_messages(serve: Serve, kind: str) -> None:
    limits = replace(SLOW, messages_per_s=SELDOM_PER_S, messages_burst=3)
    async with serve(limits=limits) as served, await served.open(autoping=False) as ws:
        for _ in range(7):
            await (ws.ping() if kind == "ping" else ws.pong())
        pongs = 0
        async with asyncio.timeout(60):
            while (frame := await ws.receive()).type is not aiohttp.WSMsgType.CLOSE:
                pongs += frame.type is aiohttp.WSMsgType.PONG
        assert pongs == (3 if kind == "ping" else 0)
        assert ws.close_code == 4429


async def test_fragments_count_as_messages(serve: Serve) -> None:
    limits = replace(SLOW, messages_per_s=SELDOM_PER_S, messages_burst=3)
    async with serve(limits=limits) as served:
        with await RawSocket.open(served) as ws:
            await ws.send(0x01, b"")
            for _ in range(6):
                await ws.send(0x00, b"")
            messages, code, _ = await ws.rest()
            assert code == 4429
            assert messages[-1]["data"]["error"].endswith("the connection is closed")


async def test_flood_is_not_parsed_after_the_close_frame(serve: Serve) -> None:
    limits = replace(SLOW, messages_per_s=SELDOM_PER_S, messages_burst=3, grace_s=3600)
    async with serve(limits=limits) as served:
        with await RawSocket.open(served) as ws:
            # The last one is invalid, but is not parsed any more.
            for first in (*[0x89] * 7, 0x8F):
                await ws.send(first, b"")
            while (frame := await ws.frame())[0] != 0x88:
                pass
            assert int.from_bytes(frame[1][:2], "big") == 4429
            assert served.gateway.metrics.abused["message_rate"] == 4
            async with asyncio.timeout(60):
                # Before the grace period ends, because the gateway has shut down its side.
                assert await ws.reader.read() == b""


async def test_flood_during_the_closing_handshake_is_not_parsed(serve: Serve, until: Until) -> None:
    limits = replace(SLOW, messages_per_s=SELDOM_PER_S, messages_burst=3, grace_s=3600)
    async with serve(limits=limits) as served:
        with await RawSocket.open(served) as ws:
            async with served.http.post(f"{served.url}/api/auth/logout", headers=served.headers) as answer:
                assert answer.status == 200
            assert (await ws.rest())[1] == 4403
            for _ in range(20):
                await ws.send(0x89, b"")
            abused = served.gateway.metrics.abused
            await until(lambda: abused["message_rate"] >= 4)
            # Later frames are not read, not even a close frame.
            await ws.send(0x88, b"\x03\xe8")
            await served.log_in("admin", "admin123")
            async with await served.open() as other:
                await other.receive_json(timeout=60)
            assert abused["message_rate"] == 4
            assert served.gateway.metrics.closed == {4403: 1}


async def test_messages_within_the_rate_get_no_error(serve: Serve) -> None:
    limits = replace(SLOW, messages_per_s=1e6, messages_burst=1)
    async with serve(limits=limits) as served, await served.open() as ws:
        await ws.receive_json(timeout=60)
        for _ in range(200):
            await ws.send_str('{"type":"ping"}')
            assert (await ws.receive_json(timeout=60))["type"] == "pong"


async def test_subscription_rate_limit_keeps_the_last_subscription(
    serve: Serve, caplog: pytest.LogCaptureFixture
) -> None:
    limits = replace(SLOW, subscribes_per_s=SELDOM_PER_S, subscribes_burst=2)
    async with serve(limits=limits) as served:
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
            assert (code, len(errors)) == (4429, 1)
        assert served.gateway.metrics.abused["subscribe_rate"] == 3
    assert logged(caplog, "subscriptions per second") == 1


@pytest.mark.parametrize("topic", TOPICS)
@pytest.mark.parametrize("value", ["yes", 1, 1.5, None, [], {}, [True]])
async def test_invalid_subscription_flag_is_rejected_by_name(served: Served, topic: str, value: Any) -> None:
    async with await served.open() as ws:
        first = await ws.receive_json(timeout=60)
        await ws.send_str(json.dumps({"type": "subscribe", "data": {topic: value}}))
        error = await ws.receive_json(timeout=60)
        assert (error["type"], error["prev"]) == ("error", first["seq"])
        assert f"data.{topic}" in error["data"]["error"]
        # The old subscription remains.
        await served.fault(fault="add")
        assert served.gateway.metrics.abused["malformed"] == 1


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
async def test_undocumented_messages_are_rejected_and_counted(served: Served, frame: str) -> None:
    async with await served.open() as ws:
        await ws.receive_json(timeout=60)
        await ws.send_str(frame)
        error = await ws.receive_json(timeout=60)
        assert error["type"] == "error"
        assert error["data"]["error"]
        assert served.gateway.metrics.abused["malformed"] == 1
        await ws.send_str('{"type":"ping"}')
        assert (await ws.receive_json(timeout=60))["type"] == "pong"


async def test_repeated_malformed_messages_close_the_socket(serve: Serve, caplog: pytest.LogCaptureFixture) -> None:
    async with serve(limits=replace(SLOW, malformed_per_s=SELDOM_PER_S, malformed_burst=3)) as served:
        async with await served.open() as ws:
            async with witness(served):
                for _ in range(4):
                    await ws.send_str('{"type":"subscribe","data":"geheim"}')
                code, errors = await closed(ws)
            assert (code, len(errors)) == (4429, 4)
            assert errors[-1].endswith("too many such messages")
        assert served.gateway.metrics.abused["malformed"] == 4
    assert logged(caplog, "it sends malformed messages") == 1


async def test_too_large_message_gets_an_error_before_the_close_frame(
    served: Served, until: Until, caplog: pytest.LogCaptureFixture
) -> None:
    async with await served.open() as ws, witness(served):
        await ws.send_str("geheim" + "x" * (64 << 10))
        code, errors = await closed(ws)
        assert (code, errors) == (1009, ["message too large: at most 65536 bytes are allowed"])
        await until(lambda: served.gateway.hub.client_count("node1") == 1)
        assert served.gateway.metrics.abused["message_size"] == 1
        assert served.gateway.metrics.closed[1009] == 1
    assert logged(caplog, "a message has more than 65536 bytes") == 1


async def test_slow_and_large_requests_are_rejected_counted_and_logged(
    serve: Serve, caplog: pytest.LogCaptureFixture
) -> None:
    async with serve(limits=replace(SLOW, header_s=0.1, body_s=0.1, body_bytes=100)) as served:
        port = served.gateway.ports["node1"].number
        head = b"POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n"
        async with witness(served):
            assert b" 408 " in await raw(port, b"GET /ws/cluster?token=geheim HTTP/1.1\r\nHost: loc")
            assert b" 408 " in await raw(port, head % 50 + b'{"password":"geheim"')
            assert b" 413 " in await raw(port, head % 600 + b"geheim" * 100)
        refused = served.gateway.metrics.refused
        assert (refused["header_time"], refused["body_time"], refused["body_size"]) == (1, 1, 1)
    assert logged(caplog, "no complete request header within 0.1 s") == 1
    assert logged(caplog, "body did not arrive in time") == 1
    assert logged(caplog, "body is too large") == 1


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
async def test_every_request_header_on_a_connection_has_the_same_time_limit(
    serve: Serve, before: bytes, *, is_pipelined: bool
) -> None:
    async with serve(limits=replace(SLOW, header_s=0.2)) as served:
        port = served.gateway.ports["node1"].number
        idle_reader, idle = await asyncio.open_connection("127.0.0.1", port)
        idle.write(before or ASK.replace(b"close", b"keep-alive"))
        await idle_reader.readuntil(b"\r\n\r\n")
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        begun = b"GET /healthz HTTP/1.1\r\nHost: loc"
        if is_pipelined:
            writer.write(before + begun)
        else:
            writer.write(before)
            if before:
                await reader.readuntil(b"\r\n\r\n")
            writer.write(begun)
        # aiohttp alone would wait for 75 s.
        assert b"HTTP/1.1 408 " in await asyncio.wait_for(reader.read(), 30)
        writer.close()
        # A client that sends nothing between two requests can take longer.
        idle.write(ASK)
        assert b"HTTP/1.1 404 " in await asyncio.wait_for(idle_reader.read(), 30)
        idle.close()


@pytest.mark.parametrize("is_chunked", [True, False])
async def test_chunked_body_keeps_the_connection_open(served: Served, *, is_chunked: bool) -> None:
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


@pytest.mark.parametrize("path", ["/api/auth/login", "/healthz", "/nowhere"])
@pytest.mark.parametrize("encoding", ["gzip", "deflate", "br", "zstd", "GZIP", "gzip, identity", "unheard-of"])
async def test_compressed_request_is_answered_with_415(
    served: Served, path: str, encoding: str, caplog: pytest.LogCaptureFixture
) -> None:
    head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Encoding: {encoding}\r\nContent-Length: 6\r\n\r\n"
    async with witness(served):
        answer = await raw(served.gateway.ports["node1"].number, head.encode() + b"geheim")
    assert answer.startswith(b"HTTP/1.1 415 ")
    assert b"\r\nAccept-Encoding: identity\r\n" in answer
    assert served.gateway.metrics.refused["body_encoding"] == 1
    assert logged(caplog, "geheim") == 0
    assert not [record for record in caplog.records if record.exc_info]


async def test_disconnect_within_a_body_is_not_logged_as_an_error(
    served: Served, until: Until, caplog: pytest.LogCaptureFixture
) -> None:
    gateway = served.gateway
    port, before = gateway.ports["node1"].number, len(gateway.client_limits.connections)
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b'POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 50\r\n\r\n{"pass')
    await until(lambda: len(gateway.client_limits.connections) == before + 1)
    writer.transport.abort()
    await until(lambda: len(gateway.client_limits.connections) == before)
    async with witness(served):
        pass
    assert not [record for record in caplog.records if record.exc_info]


async def test_rejected_requests_are_counted_by_reason(served: Served, caplog: pytest.LogCaptureFixture) -> None:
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
        assert await status_of(**admin, Origin="https://geheim.example") == 403
        await served.log_in("viewer", "viewer123")
        assert await status_of(**served.headers) == 403
        served.headers = admin
    refused = served.gateway.metrics.refused
    assert dict(refused) == {"token": 2, "host": 1, "origin": 1, "role": 1}
    for part in (
        "no valid token",
        "the Host header of a request is not allowed",
        "the Origin header of a request is not allowed",
        "role does not allow",
    ):
        assert logged(caplog, part) == 1


@pytest.mark.parametrize(
    ("chain", "counted"),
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
async def test_client_address_behind_a_proxy_is_the_last_forwarded_one(
    serve: Serve, caplog: pytest.LogCaptureFixture, chain: str, counted: str
) -> None:
    async with serve(limits=replace(SLOW, upgrades_burst=1, upgrades_per_s=SELDOM_PER_S), is_proxied=True) as served:
        assert [(await upgrade(served, chain))[0] for _ in range(2)] == [101, 429]
    assert logged(caplog, f"admin at {counted}: too many new sockets") == 1


@pytest.mark.parametrize("is_proxied", [True, False])
@pytest.mark.parametrize("address", ["192.0.2.1", "127.0.0.1", "geheim", ""])
async def test_faults_through_a_proxy_are_rejected(serve: Serve, address: str, *, is_proxied: bool) -> None:
    async with serve(limits=SLOW, is_proxied=is_proxied) as served:
        served.headers["X-Forwarded-For"] = address
        async with served.http.post(
            f"{served.url}/api/demo/faults", json={"fault": "stop", "node": "node1"}, headers=served.headers
        ) as answer:
            assert answer.status == 403
        assert served.gateway.cluster.is_running("node1")


async def test_behind_a_proxy_no_client_counts_as_local(serve: Serve) -> None:
    async with serve(limits=SLOW, is_proxied=True) as served:
        url, fault = f"{served.url}/api/demo/faults", {"fault": "stop", "node": "node1"}
        # Some proxies add no header.
        async with served.http.post(url, json=fault, headers=served.headers) as answer:
            assert answer.status == 403
        assert served.gateway.cluster.is_running("node1")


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
    served: Served, path: str, name: str, value: str, caplog: pytest.LogCaptureFixture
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
    claimed = {"Host": "localhost", "X-Forwarded-For": "192.0.2.1"}
    request = make_mocked_request("GET", "/", headers=claimed, transport=transport)
    sites = AccessPolicy(AccessRules(), RejectionLog(Metrics(), lambda: 0.0))
    assert sites.address(request) == "198.51.100.7"
    assert sites.reject_proxy(request) is not None


async def test_allowed_host_is_accepted(serve: Serve) -> None:
    async with serve(allowed_hosts=["Gateway.example"]) as served:
        headers = served.headers | {"Host": "gateway.example:8080"}
        async with served.http.get(f"{served.url}/admin/cluster/status", headers=headers) as answer:
            assert answer.status == 200


async def test_readonly_users_can_watch_but_not_inject_faults(serve: Serve) -> None:
    async with serve(readonly_may_watch=True) as served:
        await served.log_in("viewer", "viewer123")
        async with await served.open() as ws:
            assert (await ws.receive_json(timeout=60))["type"] == "status"
        async with served.http.get(f"{served.url}/admin/cluster/status", headers=served.headers) as answer:
            assert answer.status == 200
        body = {"fault": "pause"}
        async with served.http.post(f"{served.url}/api/demo/faults", json=body, headers=served.headers) as answer:
            assert answer.status == 403


async def test_one_user_can_open_500_sockets_quickly(serve: Serve) -> None:
    async with serve(limits=SLOW) as served:
        url = f"{served.url}/ws/cluster"
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
            sockets = await asyncio.gather(*(http.ws_connect(url, headers=served.headers) for _ in range(500)))
            assert len(served.gateway.client_limits.socket_quota) == 500
            await asyncio.gather(*(ws.close() for ws in sockets))
        assert not served.gateway.metrics.refused
