"""A slow client gets the number of dropped messages, or is disconnected. Other clients are not affected."""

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
from tests.support.gateway import Served, log_in, serving
from tests.support.programs import import_uvloop
from tests.support.waiting import until

LIMITS = Limits(status_s=3600, latency_s=3600, uptime_s=3600, sweep_s=0.02, unsent_bytes=50_000)
HASTY = replace(LIMITS, lag_s=0.05)


def publish_change(served: Served, text: str = "x" * 10_000) -> None:
    served.gateway.hub.publish(NodeEvent("node1", PeerChange("node4", "added", text)))


async def stall(served: Served) -> int:
    """Publish until no more is written to the only client, which does not read. Return the number of messages."""
    metrics = served.gateway.metrics
    async with asyncio.timeout(60):
        for result in itertools.count(1):
            before = metrics.delivered
            publish_change(served)
            await asyncio.sleep(0)
            if metrics.delivered == before:
                return result
    raise AssertionError


def has_reported(served: Served, lost: int) -> bool:
    return served.gateway.metrics.lost == lost


def changes(messages: list[dict[str, Any]]) -> int:
    return sum(message["type"] == "peer_change" for message in messages)


async def check_that_it_goes_on(trust: ssl.SSLContext | None = None, **options: Any) -> None:
    """Check the messages of a client that has recovered."""
    async with serving(limits=LIMITS, is_logged_in=False, **options) as served:
        served.headers = {"Authorization": await log_in(served.url, ssl=trust or True)}
        with await RawSocket.open(served, receive_bytes=4096, trust=trust) as slow:
            result = await stall(served)
            for _ in range(100):
                publish_change(served)
            await asyncio.sleep(0)
            result += 100
            messages = [await slow.message()]
            while messages[-1]["type"] != "error":
                messages.append(await slow.message())
            *whole, error = messages
            assert all(after["prev"] == before["seq"] for before, after in itertools.pairwise(whole))
            lost = result - changes(whole)
            assert lost >= 100
            assert error["data"] == {
                "error": f"{lost} messages were dropped: the client reads too slowly",
                "lost": lost,
            }
            # `prev` shows the gap too.
            assert error["prev"] > whole[-1]["seq"]
            status = await slow.message()
            assert status["type"] == "status"
            assert status["prev"] == error["seq"]
            publish_change(served)
            after = await slow.message()
            assert after["type"] == "peer_change"
            assert after["prev"] == status["seq"]
            assert served.gateway.metrics.lost == lost
            assert served.gateway.hub.client_count("node1") == 1


async def check_that_it_is_closed() -> None:
    """Check the last messages of a client that has not recovered."""
    async with serving(limits=HASTY) as served, await served.open() as good:
        await good.receive_json(timeout=60)
        with await RawSocket.open(served, receive_bytes=4096) as stuck:
            hub = served.gateway.hub
            result = 0
            async with asyncio.timeout(60):
                while hub.client_count("node1") > 1:
                    publish_change(served)
                    result += 1
                    assert (await good.receive_json(timeout=60))["type"] == "peer_change"
            messages, code, reason = await stuck.rest()
            assert code == 4408
            assert reason == "too slow"
            *whole, error = messages
            assert error["data"]["lost"] == result - changes(whole) > 0
            assert served.gateway.metrics.closed == {4408: 1}
        await until(lambda: hub.client_count("node1") == 1)
        publish_change(served)
        assert (await good.receive_json(timeout=60))["type"] == "peer_change"


async def test_recovered_client_gets_the_number_of_dropped_messages() -> None:
    await check_that_it_goes_on()


@pytest.mark.slow
async def test_unsent_data_is_counted_with_tls() -> None:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    trust = ssl.create_default_context()
    authority = trustme.CA()
    authority.issue_cert("localhost", "127.0.0.1").configure_cert(tls)
    authority.configure_trust(trust)
    await check_that_it_goes_on(trust, tls=tls)


@pytest.mark.slow
async def test_client_that_never_reads_is_closed_without_affecting_others() -> None:
    await check_that_it_is_closed()


async def test_slow_client_is_closed_in_time_without_new_messages() -> None:
    async with serving(limits=HASTY) as served:
        with await RawSocket.open(served, receive_bytes=4096) as stuck:
            published = stalls = 0
            while served.gateway.hub.client_count("node1"):  # it recovers if the system's buffers take more after all
                published += await stall(served)
                stalls += 1
                await until(partial(has_reported, served, lost=stalls))
            messages, code, _ = await stuck.rest()
            assert code == 4408
            assert messages[-1]["data"]["lost"] == 1
            assert changes(messages) == published - stalls


async def test_dropped_messages_are_reported_before_any_close() -> None:
    async with serving(limits=LIMITS) as served:
        with await RawSocket.open(served, receive_bytes=4096) as slow:
            result = await stall(served)
            served.gateway.hub.publish(NodeRemoved("node1"))
            messages, code, _ = await slow.rest()
            assert code == 4404
            assert changes(messages) + messages[-1]["data"]["lost"] == result


@pytest.mark.slow
def test_slow_clients_are_handled_with_uvloop() -> None:
    uvloop = import_uvloop()
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        runner.run(check_that_it_goes_on())
        runner.run(check_that_it_is_closed())
