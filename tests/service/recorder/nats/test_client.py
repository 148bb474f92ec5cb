"""Extensions to the nats-py client. They use its private API, so these tests must pass with every version."""

import asyncio
import ssl
from contextlib import AsyncExitStack, closing, suppress
from unittest.mock import AsyncMock

import pytest
from nats.aio.client import Client, ErrorCallback

from helios_desktop.core.sources.net.address import Address
from helios_desktop.service.recorder.nats.client import NatsClient, NatsConnection
from helios_desktop.service.recorder.nats.connection_config import NatsConfig
from helios_system.tasks import in_background
from tests.support.waiting import until

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("login", [{"user": "gateway", "password": "s3cret"}, {"token": "s3cret"}])
@pytest.mark.parametrize(("is_local", "is_allowed"), [(True, False), (False, True), (False, False)])
async def test_remote_plaintext_secret_needs_opt_in(
    login: dict[str, str], is_local: bool, is_allowed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    requests = asyncio.Queue[bytes]()

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            writer.write(b'INFO {"auth_required":true}\r\n')
            requests.put_nowait(await reader.readline())

    # The name says that it is this machine. What counts is where the connection leads.
    monkeypatch.setattr(Address, "is_loopback", property(lambda address: is_local or address.host == "localhost"))
    async with await asyncio.start_server(greet, "127.0.0.1") as server:
        access = NatsConfig((f"nats://localhost:{server.sockets[0].getsockname()[1]}",), **login)
        connection = NatsConnection(access, allows_plain_text=is_allowed)
        async with in_background(connection.open(), "connecting"):
            assert (b"s3cret" in await requests.get()) is (is_local or is_allowed)
        await connection.close()
    assert ("Use tls://" in connection.explain(connection.error or OSError())) is not (is_local or is_allowed)


async def test_client_reconnects_after_an_error_of_the_server() -> None:
    connections = asyncio.Queue[asyncio.StreamWriter]()

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            writer.write(b"INFO {}\r\n")
            await reader.readuntil(b"PING\r\n")
            writer.write(b"PONG\r\n")
            connections.put_nowait(writer)
            await reader.read()

    async with await asyncio.start_server(greet, "127.0.0.1") as server:
        access = NatsConfig((f"nats://127.0.0.1:{server.sockets[0].getsockname()[1]}",))
        connection = NatsConnection(access, allows_plain_text=False)
        await connection.open()
        async with asyncio.timeout(60):
            (await connections.get()).write(b"-ERR 'Slow Consumer'\r\n")
            await connections.get()
        await connection.close()
    assert "slow consumer" in connection.explain(connection.error or OSError())


async def test_shutdown_survives_swallowed_cancellation(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def connect(_client: Client, *_servers: object, error_cb: ErrorCallback, **_options: object) -> None:
        while True:
            with suppress(asyncio.CancelledError):  # as nats-py does while it closes
                await asyncio.sleep(0)
            await error_cb(ConnectionRefusedError())

    monkeypatch.setattr(Client, "connect", connect)
    connecting = asyncio.create_task(NatsConnection(NatsConfig(()), allows_plain_text=False).open())
    await asyncio.sleep(0)
    connecting.cancel()
    await asyncio.wait({connecting})
    assert connecting.cancelled()


@pytest.mark.parametrize("greeting", [b"INFO []\r\n", b"INFO {}\r\n-ERR \xff\r\n", b""])
async def test_reconnects_after_stalled_server_and_bad_greeting(greeting: bytes) -> None:
    connections = list[asyncio.StreamWriter]()

    def greet(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(greeting if len(connections) == 1 else b'INFO {"max_payload":99000000}\r\nPONG\r\n')
        connections.append(stack.enter_context(closing(writer)))

    async with AsyncExitStack() as stack:
        server = await stack.enter_async_context(await asyncio.start_server(greet, "127.0.0.1"))
        access = NatsConfig((f"nats://127.0.0.1:{server.sockets[0].getsockname()[1]}",))
        connection = NatsConnection(access, allows_plain_text=False)
        await connection.open()
        await connection.client.publish("upload", bytes(16_000_000))
        await until(lambda: len(connections) == 3)
        await connection.close()


async def test_refused_certificate_is_not_called_a_bad_greeting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Client, "_process_connect_init", AsyncMock(side_effect=ssl.SSLCertVerificationError))
    with pytest.raises(ssl.SSLCertVerificationError):
        await NatsClient(allows_plain_text=False)._process_connect_init()
