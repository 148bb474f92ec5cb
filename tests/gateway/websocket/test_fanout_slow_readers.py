"""Tests for backpressure: slow clients are notified of dropped messages or disconnected, without affecting others."""

import asyncio
import itertools
import ssl
from functools import partial
from typing import Any

import pytest
import trustme
from msgspec.structs import replace

from helios_gateway.admission.limits import Limits
from helios_gateway.backend import NodeEvent, NodeRemoved
from helios_protocol.messages import PeerChange
from tests.gateway.raw_socket import RawSocket
from tests.support.gateway import RunningGateway, log_in, serving
from tests.support.programs import import_uvloop
from tests.support.waiting import until

LIMITS = Limits(status_s=3600, latency_s=3600, uptime_s=3600, sweep_s=0.02, unsent_bytes=50_000)
SHORT_LAG_LIMITS = replace(LIMITS, lag_s=0.05)


def publish_change(served: RunningGateway, text: str = "x" * 10_000) -> None:
    served.gateway.hub.publish(NodeEvent("node1", PeerChange("node4", "added", text)))


async def stall(served: RunningGateway) -> int:
    """Publish until the only client's socket buffers are full, and return the number of messages published."""
    metrics = served.gateway.metrics
    async with asyncio.timeout(60):
        for publish_count in itertools.count(1):
            delivered_before = metrics.delivered
            publish_change(served)
            await asyncio.sleep(0)
            if metrics.delivered == delivered_before:
                return publish_count
    raise AssertionError


def has_reported(served: RunningGateway, lost: int) -> bool:
    return served.gateway.metrics.lost == lost


def count_changes(messages: list[dict[str, Any]]) -> int:
    return sum(message["type"] == "peer_change" for message in messages)


async def assert_slow_client_recovers(trust: ssl.SSLContext | None = None, **options: Any) -> None:
    """Assert that a stalled client that resumes reading gets a loss report, then a status, then live messages."""
    async with serving(limits=LIMITS, is_logged_in=False, **options) as served:
        served.headers = {"Authorization": await log_in(served.url, ssl=trust or True)}
        with await RawSocket.open(served, receive_bytes=4096, trust=trust) as slow_client:
            publish_count = await stall(served)
            for _ in range(100):
                publish_change(served)
            await asyncio.sleep(0)
            publish_count += 100

            messages = [await slow_client.message()]
            while messages[-1]["type"] != "error":
                messages.append(await slow_client.message())
            *deliveries, error = messages
            assert all(after["prev"] == before["seq"] for before, after in itertools.pairwise(deliveries))
            lost = publish_count - count_changes(deliveries)
            assert lost >= 100
            assert error["data"] == {
                "error": f"{lost} messages were dropped: the client reads too slowly",
                "lost": lost,
            }
            # `prev` shows the gap too.
            assert error["prev"] > deliveries[-1]["seq"]

            status = await slow_client.message()
            assert status["type"] == "status"
            assert status["prev"] == error["seq"]

            publish_change(served)
            change = await slow_client.message()
            assert change["type"] == "peer_change"
            assert change["prev"] == status["seq"]
            assert served.gateway.metrics.lost == lost
            assert served.gateway.hub.client_count("node1") == 1


async def assert_stuck_client_is_closed() -> None:
    """Assert that a client that never reads is disconnected, while another client receives every message."""
    async with serving(limits=SHORT_LAG_LIMITS) as served, await served.open() as fast_client:
        await fast_client.receive_json(timeout=60)
        with await RawSocket.open(served, receive_bytes=4096) as stuck_client:
            hub = served.gateway.hub
            publish_count = 0
            async with asyncio.timeout(60):
                while hub.client_count("node1") > 1:
                    publish_change(served)
                    publish_count += 1
                    assert (await fast_client.receive_json(timeout=60))["type"] == "peer_change"

            messages, code, reason = await stuck_client.rest()
            assert code == 4408
            assert reason == "too slow"
            *deliveries, error = messages
            assert error["data"]["lost"] == publish_count - count_changes(deliveries) > 0
            assert served.gateway.metrics.closed == {4408: 1}

        await until(lambda: hub.client_count("node1") == 1)
        publish_change(served)
        assert (await fast_client.receive_json(timeout=60))["type"] == "peer_change"


async def test_slow_client_recovers() -> None:
    await assert_slow_client_recovers()


@pytest.mark.slow
async def test_slow_client_recovers_with_tls() -> None:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    trust = ssl.create_default_context()
    authority = trustme.CA()
    authority.issue_cert("localhost", "127.0.0.1").configure_cert(tls)
    authority.configure_trust(trust)

    await assert_slow_client_recovers(trust, tls=tls)


@pytest.mark.slow
async def test_stuck_client_is_closed() -> None:
    await assert_stuck_client_is_closed()


async def test_stuck_client_is_closed_when_idle() -> None:
    """The lag timeout fires even if nothing more is published."""
    async with serving(limits=SHORT_LAG_LIMITS) as served:
        with await RawSocket.open(served, receive_bytes=4096) as stuck_client:
            publish_count = stalls = 0
            while served.gateway.hub.client_count("node1"):  # the client recovers if the OS accepts more data
                publish_count += await stall(served)
                stalls += 1
                await until(partial(has_reported, served, lost=stalls))

            messages, code, _ = await stuck_client.rest()
            assert code == 4408
            assert messages[-1]["data"]["lost"] == 1
            assert count_changes(messages) == publish_count - stalls


async def test_loss_is_reported_before_close() -> None:
    async with serving(limits=LIMITS) as served:
        with await RawSocket.open(served, receive_bytes=4096) as slow_client:
            publish_count = await stall(served)

            served.gateway.hub.publish(NodeRemoved("node1"))

            messages, code, _ = await slow_client.rest()
            assert code == 4404
            assert count_changes(messages) + messages[-1]["data"]["lost"] == publish_count


@pytest.mark.slow
def test_slow_clients_with_uvloop() -> None:
    uvloop = import_uvloop()
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        runner.run(assert_slow_client_recovers())
        runner.run(assert_stuck_client_is_closed())
