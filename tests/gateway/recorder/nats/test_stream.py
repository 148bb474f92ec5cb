"""The shared stream, as far as it needs no server."""

import asyncio
import re
from contextlib import suppress

import pytest
from nats.aio.client import Client, ErrorCallback

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.sources.credentials import Credentials
from helios_gateway.recorder.nats.access import NatsAccess
from helios_gateway.recorder.nats.stream import SharedStream, shared_name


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
