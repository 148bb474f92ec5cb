"""Login and token renewal of a session."""

import asyncio
from contextlib import AsyncExitStack, suppress
from functools import partial

import pytest
from aiohttp import web

from helios_desktop.core.model.observation import Cause, Diagnosis, Kind, Phase
from helios_desktop.core.sources.net.credentials import Credentials, RefusedPasswords
from helios_desktop.core.sources.net.failures import CallError, Failure, explain
from helios_protocol.endpoints import LoginResponse
from helios_protocol.timestamps import NS
from tests.core.sources.helios.small_gateway import (
    PONG,
    STATUS,
    SessionWatcher,
    SmallGateway,
    served,
    watched,
)


async def test_refused_password_is_not_sent_again_by_a_reconnect() -> None:
    gateway = SmallGateway()
    gateway.login_answers.extend([(401, "Invalid credentials\n"), (200, "")])
    async with served(gateway) as address, watched(address) as (watcher, session):
        change = await watcher.until_phase(Phase.REJECTED)
        assert change.cause == Cause.BAD_CREDENTIALS
        assert change.detail == "401 Invalid credentials"
        change_count = len(watcher.changes)
        session.reconnect_now()
        await watcher.until(lambda: len(watcher.changes) > change_count and watcher.changes[-1].phase is Phase.REJECTED)
    assert gateway.calls == ["POST /api/auth/login"]


async def say_hello(ws: web.WebSocketResponse, _request: web.Request) -> None:
    """Send one status, then close."""
    await ws.send_str(STATUS)


async def test_password_refused_at_renewal_is_not_sent_to_any_gateway() -> None:
    refused_passwords = RefusedPasswords()
    gateways = [SmallGateway() for _number in range(4)]
    for gateway in gateways:
        gateway.hold = say_hello
        gateway.has_refresh = False
        gateway.login_answers.extend([(200, ""), (401, "Invalid credentials\n")])
        gateway.socket_answers.extend([(200, ""), (401, "Invalid token\n")])
    async with AsyncExitStack() as running:
        watching = []
        for gateway in gateways:
            address = await running.enter_async_context(served(gateway))
            watching.append(await running.enter_async_context(watched(address, refused=refused_passwords)))
        for watcher, _session in watching:
            await watcher.until_phase(Phase.BACKOFF)
        for watcher, session in watching:
            watcher.jump(session, 30)
        for watcher, _session in watching:
            change = await watcher.until_phase(Phase.REJECTED)
            assert change.cause is Cause.BAD_CREDENTIALS
    logins = [call for gateway in gateways for call in gateway.calls if call == "POST /api/auth/login"]
    assert len(logins) == len(gateways) + 1


@pytest.mark.parametrize(
    ("gateways", "expected"),
    [
        (["strict", "friendly", "friendly too"], ["strict", "of another cluster"]),
        (["proxy", "friendly"], ["proxy", "friendly", "strict", "of another cluster"]),
        (["down", "strict", "friendly"], ["down", "strict", "of another cluster"]),
        (["friendly", "strict", "friendly too"], ["friendly", "strict", "friendly too", "of another cluster"]),
    ],
)
async def test_password_is_tried_at_one_gateway_until_accepted(gateways: list[str], expected: list[str]) -> None:
    refused_passwords = RefusedPasswords()
    credentials = Credentials("ada", "hunter2")
    attempts = list[str]()

    async def send(gateway: str) -> LoginResponse:
        attempts.append(gateway)
        await asyncio.sleep(0)
        if gateway == "proxy":
            raise CallError(Failure(Cause.BAD_CREDENTIALS, "", diagnosis=Diagnosis.WEB_PAGE))
        if cause := {"strict": Cause.BAD_CREDENTIALS, "down": Cause.REFUSED}.get(gateway):
            raise CallError(Failure(cause, ""))
        return LoginResponse("token")

    async def log_in(gateway: str, cluster: str = "prod") -> None:
        with suppress(CallError):
            await refused_passwords.log_in(
                credentials, gateway, partial(send, gateway), is_renewal=False, cluster=cluster
            )

    await asyncio.gather(*map(log_in, gateways))
    await log_in("strict")
    await log_in("of another cluster", "stage")
    assert attempts == expected


@pytest.mark.parametrize(
    "headers",
    [
        {"Retry-After": "90"},
        {"Retry-After": "Tue, 03 Mar 2026 10:01:30 GMT", "Date": "Tue, 03 Mar 2026 10:00:00 GMT"},
    ],
)
async def test_retry_after_delays_the_next_login(headers: dict[str, str]) -> None:
    gateway = SmallGateway()
    gateway.headers = headers
    gateway.login_answers.extend([(429, "Too many wrong passwords\n"), (200, "")])
    async with served(gateway) as address, watched(address) as (watcher, session):
        change = await watcher.until_phase(Phase.BACKOFF)
        assert str(explain(change.cause, change.detail)) == "Too many failed logins. Try again in 1\xa0min 30\xa0s."
        assert change.retry_at_ns is not None
        assert change.retry_at_ns - watcher.seen[-1].received_ns >= 90 * NS
        session.reconnect_now()
        watcher.jump(session, 60)
        assert watcher.changes[-1] == change
        watcher.jump(session, 32)
        await watcher.until_phase(Phase.LIVE)


@pytest.mark.parametrize("body", ["hello", "[]", '{"token":5}', '{"token":""}', '{"token":"a\\nb"}'])
async def test_invalid_login_response_is_not_a_helios_gateway(body: str) -> None:
    gateway = SmallGateway()
    gateway.login_answers.append((200, body))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.REJECTED)
    assert change.cause is Cause.NOT_HELIOS
    assert body not in change.detail


async def test_password_is_not_sent_after_a_redirect() -> None:
    gateway = SmallGateway()
    gateway.login_answers.append((307, ""))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.REJECTED)
    assert change.cause == Cause.INTERCEPTED
    assert change.detail == "307 redirects to another address"
    assert gateway.calls == ["POST /api/auth/login"]


def has_pongs(watcher: SessionWatcher, number: int) -> bool:
    return watcher.texts(Kind.FRAME).count(PONG) >= number


async def test_token_is_renewed_while_the_websocket_stays_open() -> None:
    gateway = SmallGateway()
    gateway.expires_in = 100
    async with served(gateway) as address, watched(address) as (watcher, session):
        first = await watcher.until_phase(Phase.LIVE)
        for pongs in range(1, 18):
            await watcher.until(partial(has_pongs, watcher, pongs))
            watcher.jump(session, 5)
        await watcher.until(lambda: watcher.changes[-1].token_expires_at_ns != first.token_expires_at_ns)
    assert gateway.calls[-1] == "POST /api/auth/refresh"
    assert [change.phase for change in watcher.changes][-2:] == [Phase.LIVE, Phase.LIVE]
    assert len(gateway.socket_tokens) == 1


@pytest.mark.parametrize("path", ["/api/v1/auth/login", "/sso/login"])
async def test_saved_login_path_of_a_session_is_tried_first(path: str) -> None:
    gateway = SmallGateway()
    gateway.login_path = path
    async with served(gateway) as address, watched(address, login_path=path) as (watcher, _session):
        change = await watcher.until_phase(Phase.LIVE)
    assert gateway.calls == [f"POST {path}", "GET /ws/cluster"]
    assert change.login_path == path


@pytest.mark.parametrize(
    ("has_refresh", "renewal"),
    [
        (True, ["POST /api/auth/refresh"]),
        (False, ["POST /api/auth/refresh", "POST /api/auth/login"]),
    ],
)
async def test_session_renews_its_token_before_a_reconnect(has_refresh: bool, renewal: list[str]) -> None:
    gateway = SmallGateway()
    gateway.has_refresh = has_refresh
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        watcher.jumped_ns += 31 * NS
        session.disconnect()
        session.reconnect_now()
        await watcher.until_phase(Phase.LIVE)
    assert gateway.calls == ["POST /api/auth/login", "GET /ws/cluster", *renewal, "GET /ws/cluster"]
    assert gateway.socket_tokens == ["Bearer token-number-1", "Bearer token-number-2"]


@pytest.mark.parametrize("status", [401, 403])
async def test_login_refused_by_proxy_page_is_sent_once(status: int) -> None:
    gateway = SmallGateway()
    gateway.login_answers.append((status, "<html>Sign in</html>"))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.REJECTED)
    assert [call for call in gateway.calls if "POST" in call] == ["POST /api/auth/login"]
    message = explain(change.cause, change.detail, diagnosis=change.diagnosis)
    assert "proxy" in message.next_step
    assert "password" not in str(message)


@pytest.mark.parametrize("was_accepted", [False, True])
async def test_hung_login_delays_next_only_until_first_success(
    monkeypatch: pytest.MonkeyPatch, *, was_accepted: bool
) -> None:
    loop = asyncio.get_running_loop()
    now_s = loop.time()
    monkeypatch.setattr(loop, "time", lambda: now_s)
    log_in = partial(RefusedPasswords().log_in, Credentials("ada", "hunter2"), is_renewal=False)
    answered = asyncio.Event()

    async def answer() -> bool:
        answered.set()
        return True

    if was_accepted:
        await log_in("first", answer)
        answered.clear()
    logins = asyncio.gather(log_in("hanging", answered.wait), log_in("next", answer))
    await asyncio.sleep(0)
    assert answered.is_set() is was_accepted
    now_s += 5
    assert all(await logins)
