"""How gateways that share what they observe connect to NATS."""

import asyncio
import re
from contextlib import suppress
from pathlib import Path

import pytest
from nats.aio.client import Client, ErrorCallback

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.secrets import Secrets, ServiceCredentials
from helios_desktop.core.sources.credentials import Credentials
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


async def test_address_with_a_password_is_refused(secrets: Secrets) -> None:
    with pytest.raises(ValueError, match=r"store it as the credential nats\.password"):
        await find_access("nats://gateway:secret@10.0.0.1", secrets)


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
