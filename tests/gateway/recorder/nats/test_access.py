"""How gateways that share what they observe connect to NATS."""

import asyncio
import re
from contextlib import closing, suppress
from pathlib import Path

import pytest
from nats.aio.client import Client, ErrorCallback

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.secrets import Secrets, ServiceCredentials
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.credentials import Credentials
from helios_desktop.core.system.tasks import in_background
from helios_gateway.recorder.nats.stream import NatsAccess, SharedStream, find_access, shared_name


@pytest.fixture
def secrets(tmp_path: Path) -> Secrets:
    (tmp_path / "nats.password").write_text("correct horse")
    (tmp_path / "nats.token").write_text("battery staple")
    return Secrets(lambda: ServiceCredentials(tmp_path))


async def test_credentials_of_the_service_belong_to_the_user_in_the_address(secrets: Secrets) -> None:
    with_user = await find_access("nats://gateway@10.0.0.1:4222", secrets)
    assert (with_user.servers, with_user.user) == (("nats://10.0.0.1:4222",), "gateway")
    assert (with_user.password, with_user.token) == ("correct horse", "")
    assert (await find_access("10.0.0.1:4222", secrets)).token == "battery staple"


@pytest.mark.parametrize("password", ["secret", "sec/ret", "sec#ret", "sec[ret"])
async def test_address_with_a_password_is_refused(secrets: Secrets, password: str) -> None:
    with pytest.raises(ValueError, match=r"store it as the credential nats\.password"):
        await find_access(f"nats://gateway:{password}@10.0.0.1", secrets)


@pytest.mark.parametrize("address", ["nats://a:99999", "nats://a:port", "nats://[::1", "http://a"])
async def test_invalid_address_is_refused_at_the_start(secrets: Secrets, address: str) -> None:
    with pytest.raises(ValueError, match="is not an address of NATS"):
        await find_access(address, secrets)


async def test_each_of_three_servers_keeps_a_copy(secrets: Secrets) -> None:
    assert (await find_access("nats://a,nats://b,nats://c", secrets)).copies == 3
    assert (await find_access("nats://a,nats://b", secrets)).copies == 1


def test_no_two_clusters_share_a_stream() -> None:
    clusters = ["orders", "orders EU", "orders/EU", "orders-EU", "日本", "中国", "10.0.0.1:2379", "10.0.0.1-2379"]
    names = [shared_name(cluster) for cluster in clusters]
    assert names[0] == "helios-orders"
    assert len({*names}) == len(clusters)
    assert all(re.fullmatch(r"[A-Za-z0-9_-]+", name) for name in names)


async def test_gateway_ends_although_a_failed_attempt_to_connect_forgot_its_cancellation(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def connect(_client: Client, *_servers: object, error_cb: ErrorCallback, **_options: object) -> None:
        while True:
            with suppress(asyncio.CancelledError):  # like `asyncio.wait_for` before Python 3.12
                await asyncio.sleep(0)
            await error_cb(ConnectionRefusedError())

    monkeypatch.setattr(Client, "connect", connect)
    stream = SharedStream(NatsAccess(()), ClusterConfig("orders", (), Credentials()), lambda *_message: None)
    connecting = asyncio.create_task(stream._connected().__aenter__())
    await asyncio.sleep(0)
    connecting.cancel()
    await asyncio.wait({connecting})
    assert connecting.cancelled()


@pytest.mark.parametrize("login", [{"user": "gateway", "password": "s3cret"}, {"token": "s3cret"}])
@pytest.mark.parametrize(("is_local", "is_allowed"), [(True, False), (False, True), (False, False)])
async def test_secret_goes_unencrypted_to_another_machine_only_if_allowed(
    login: dict[str, str], is_local: bool, is_allowed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    received = asyncio.Queue[bytes]()

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            writer.write(b'INFO {"auth_required":true}\r\n')
            received.put_nowait(await reader.readline())

    # The name says that it is this machine. What counts is where the connection leads.
    monkeypatch.setattr(Address, "is_loopback", property(lambda address: is_local or address.host == "localhost"))
    async with await asyncio.start_server(greet, "127.0.0.1") as server:
        access = NatsAccess((f"nats://localhost:{server.sockets[0].getsockname()[1]}",), **login)
        target = ClusterConfig("orders", (), Credentials(), allows_plain_text=is_allowed)
        stream = SharedStream(access, target, lambda *_message: None)
        async with in_background(stream._connected().__aenter__(), "connecting"):
            assert (b"s3cret" in await received.get()) is (is_local or is_allowed)
    assert ("Use tls://" in stream._explain()) is not (is_local or is_allowed)
