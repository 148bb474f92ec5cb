"""Every way in which a session can fail to connect."""

import asyncio
import socket
from contextlib import AsyncExitStack
from functools import partial

import pytest
import trustme

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.net.address import Address
from tests.core.sources.helios.small_gateway import (
    SessionWatcher,
    SmallGateway,
    served,
    watched,
)
from tests.support.trust import server_tls, trusting


async def test_non_admin_is_rejected_with_gateway_message() -> None:
    gateway = SmallGateway()
    gateway.socket_answers.append((403, "Admin permission\x1b[31m required\n" + "x" * 5000))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.REJECTED)
    assert change.cause is Cause.NOT_ADMIN
    assert change.detail.startswith("403 Admin permission [31m required xxx")
    assert len(change.detail) == 200


async def test_token_is_removed_from_error_messages() -> None:
    gateway = SmallGateway()
    gateway.socket_answers.append((403, "no rights for token-number-1"))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.REJECTED)
    assert change.detail == "403 no rights for …"


@pytest.mark.parametrize("status", [404, 405])
async def test_unknown_node_or_path_is_rejected(status: int) -> None:
    gateway = SmallGateway()
    gateway.socket_answers.append((status, "unknown node"))
    async with served(gateway) as address, watched(address, node="node9") as (watcher, _session):
        assert (await watcher.until_phase(Phase.REJECTED)).cause is Cause.NOT_FOUND


async def test_web_page_at_the_websocket_path_is_not_a_helios_gateway() -> None:
    gateway = SmallGateway()
    gateway.socket_answers.append((400, "Bad Request"))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        assert (await watcher.until_phase(Phase.REJECTED)).cause is Cause.NOT_HELIOS


def has_failed(watcher: SessionWatcher, times: int) -> bool:
    return any(change.phase is Phase.BACKOFF and change.attempt == times for change in watcher.changes)


async def test_server_error_is_retried() -> None:
    gateway = SmallGateway()
    gateway.login_answers.extend([(429, "Rate limit exceeded"), (503, "no raft"), (200, "")])
    async with served(gateway) as address, watched(address) as (watcher, session):
        failures = ((Cause.TOO_MANY_LOGINS, ""), (Cause.SERVER_ERROR, "503 no raft"))
        for attempt, (cause, detail) in enumerate(failures, 1):
            await watcher.until(partial(has_failed, watcher, attempt))
            assert watcher.changes[-1].cause == cause
            assert watcher.changes[-1].detail == detail
            watcher.jump(session, 30)
        await watcher.until_phase(Phase.LIVE)


async def test_connection_refused_is_retried() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    async with watched(Address("http", "127.0.0.1", port)) as (watcher, _session):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause == Cause.REFUSED
    assert change.detail == f"127.0.0.1:{port}: Connection refused"
    assert change.retry_at_ns is not None
    assert change.retry_at_ns > watcher.seen[-1].received_ns


async def test_unknown_host_is_retried(monkeypatch: pytest.MonkeyPatch) -> None:
    async def getaddrinfo(*_args: object, **_options: object) -> object:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", getaddrinfo)
    async with watched(Address("https", "nowhere.invalid", 8443)) as (watcher, _session):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.UNKNOWN_HOST
    assert change.detail == "nowhere.invalid:8443: Name or service not known"


async def test_invalid_host_name_is_an_unknown_host() -> None:
    async with watched(Address("https", "a" * 70 + ".invalid", 8443)) as (watcher, _session):
        assert (await watcher.until_phase(Phase.BACKOFF)).cause is Cause.UNKNOWN_HOST


async def test_server_with_another_protocol_is_not_a_helios_gateway() -> None:
    async def greet(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"SSH-2.0-OpenSSH_9.6\r\n")
        await writer.drain()
        writer.close()
        await writer.wait_closed()

    server = await asyncio.start_server(greet, "127.0.0.1", 0)
    async with server:
        port = server.sockets[0].getsockname()[1]
        async with watched(Address("http", "127.0.0.1", port)) as (watcher, _session):
            assert (await watcher.until_phase(Phase.REJECTED)).cause is Cause.NOT_HELIOS


async def test_tls_to_a_plain_http_port_is_reported() -> None:
    async with (
        served(SmallGateway()) as address,
        watched(Address("https", "127.0.0.1", address.port)) as (watcher, _session),
    ):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.TLS
    assert change.detail == f"127.0.0.1:{address.port}: the port does not use TLS"


async def test_untrusted_certificate_fails_before_sending() -> None:
    gateway = SmallGateway()
    async with served(gateway, server_tls(trustme.CA())) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.TLS
    assert "certificate not trusted" in change.detail
    assert gateway.calls == []


async def test_certificate_of_the_ca_file_is_trusted() -> None:
    authority = trustme.CA()
    tls = trusting(authority)
    gateway = SmallGateway()
    async with served(gateway, server_tls(authority)) as address, watched(address, tls=tls) as (watcher, _session):
        await watcher.until_phase(Phase.LIVE)


async def test_password_is_not_sent_unencrypted_to_another_machine() -> None:
    async with watched(Address("http", "192.0.2.1", 8080)) as (watcher, session):
        assert (await watcher.until_phase(Phase.REJECTED)).cause is Cause.PLAIN_TEXT
        session.reconnect_now()
        assert [change.phase for change in watcher.changes] == [Phase.REJECTED, Phase.REJECTED]


async def test_plain_http_to_a_tls_port_suggests_https() -> None:
    gateway = SmallGateway()
    async with AsyncExitStack() as stack:
        address = await stack.enter_async_context(served(gateway, server_tls(trustme.CA())))
        http_address = Address("http", "127.0.0.1", address.port)
        watcher, _session = await stack.enter_async_context(watched(http_address))
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.detail == f"127.0.0.1:{address.port}: closed without a response; the port may require https"
    assert gateway.calls == []


async def test_renewed_ca_file_is_used_without_a_restart() -> None:
    authority = trustme.CA()
    tls = trusting(trustme.CA())
    context = server_tls(authority)
    async with served(SmallGateway(), context) as address, watched(address, tls=tls) as (watcher, session):
        assert tls.ca_file in (await watcher.until_phase(Phase.BACKOFF)).detail
        authority.cert_pem.write_to_path(tls.ca_file)
        session.reconnect_now()
        await watcher.until_phase(Phase.LIVE)
