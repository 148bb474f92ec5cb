"""Requests for recording parts are queued fairly and cannot block each other."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack, closing
from pathlib import Path

import aiohttp
import pytest

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.backend import BackendExtensions
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.http import recording_queue, rest
from helios_gateway.http.recording_queue import MAX_PER_LOGIN, QueueFullError, RecordingQueue
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.endpoints import RecordingResult
from tests.support.gateway import log_in
from tests.support.waiting import until

HANGS, HUGE, SMALL = 1, 2, 3


class ThreeParts(SimulatedCluster):
    """A cluster whose recording parts are small, are huge or hang, depending on the requested start time."""

    files: list[Path]

    async def write_recording(self, target: Path, since_ns: int, _until_ns: int) -> RecordingResult:
        """Write a file of zeros, or hang."""
        self.files.append(target)
        await asyncio.sleep(3600 if since_ns == HANGS else 0.01)
        with target.open("wb") as file:
            file.truncate(256 << 20 if since_ns == HUGE else 10)
        return RecordingResult(has_data=True)


class Fetcher:
    """A logged-in client that fetches recording parts from a `ThreeParts` cluster."""

    def __init__(self, http: aiohttp.ClientSession, token: str, files: list[Path]) -> None:
        self.files = files
        self._http = http
        self._headers = {"Authorization": f"Bearer {token}"}

    async def request(self, since_ns: int) -> aiohttp.ClientResponse:
        """Return the response without reading it."""
        return await self._http.get(f"/api/recording?since={since_ns}&until=9", headers=self._headers)

    async def status(self, since_ns: int) -> int:
        """Return the status of the response."""
        async with await self.request(since_ns) as response:
            await response.read()
            return response.status


@pytest.fixture
async def fetcher() -> AsyncIterator[Fetcher]:
    cluster = ThreeParts(Simulation(seed=1, nodes=1, is_stable=True), now_ns=time.time_ns)
    cluster.files, cluster.extensions = [], BackendExtensions(write_recording=cluster.write_recording)
    gateway = Gateway({"": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=0))
    async with gateway.serving(), aiohttp.ClientSession(gateway.ports["node1"].url) as http:
        yield Fetcher(http, await log_in(gateway.ports["node1"].url), cluster.files)


async def test_simultaneous_requests_are_queued(fetcher: Fetcher) -> None:
    assert await asyncio.gather(*(fetcher.status(SMALL) for _ in range(3))) == [200] * 3


@pytest.mark.slow
async def test_part_that_hangs_blocks_no_other(fetcher: Fetcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recording_queue, "TURN_S", 0.05)
    hanging = asyncio.create_task(fetcher.status(HANGS))
    await until(lambda: bool(fetcher.files))
    assert await fetcher.status(SMALL) == 200
    assert hanging.cancel()
    await asyncio.wait({hanging})


async def test_part_that_hangs_times_out(fetcher: Fetcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rest, "_CREATE_S", 0.05)
    assert await fetcher.status(HANGS) == 500
    assert not fetcher.files[0].parent.exists()


async def test_unread_responses_are_limited_and_block_no_other(fetcher: Fetcher) -> None:
    with ExitStack() as unread:
        for _number in range(MAX_PER_LOGIN):
            assert await fetcher.status(SMALL) == 200
            unread.enter_context(closing(await fetcher.request(HUGE)))
        async with await fetcher.request(SMALL) as response:
            assert response.status == 503
            assert response.headers["Retry-After"] == "2"


async def test_client_that_never_reads_is_disconnected(fetcher: Fetcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rest, "_STALLED_S", 0.05)
    with closing(await fetcher.request(HUGE)):
        await until(lambda: not fetcher.files[0].exists())


async def test_queue_is_fair_across_users_and_logins() -> None:
    queue = RecordingQueue()
    order = list[str]()

    async def request(name: str) -> None:
        async with queue.turn(name[0], name, "orders"):
            order.append(name)
            for _step in range(10):
                await asyncio.sleep(0)

    await asyncio.gather(*map(request, ["a1", "a1", "a1", "a2", "a3", "b1"]))
    assert order == ["a1", "b1", "a2", "a3", "a1", "a1"]


async def test_wait_is_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recording_queue, "WAIT_S", 0.01)
    queue = RecordingQueue()
    async with queue.turn("ada", "1", "orders"):
        with pytest.raises(QueueFullError):
            await queue.turn("bob", "2", "orders").__aenter__()
    async with queue.turn("bob", "2", "orders"):
        pass


async def test_cluster_that_hangs_has_few_threads_and_blocks_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recording_queue, "TURN_S", 0.01)
    queue = RecordingQueue()
    async with queue.turn("ada", "1", "orders"), queue.turn("ada", "1", "orders"), queue.turn("ada", "1", "billing"):
        with pytest.raises(QueueFullError, match="taking too long"):
            await queue.turn("ada", "1", "orders").__aenter__()


def test_user_with_many_logins_cannot_starve_others() -> None:
    queue = RecordingQueue()
    with ExitStack() as stack:
        for number in range(recording_queue.MAX_PER_USER):
            stack.enter_context(queue.admitted("ada", str(number)))
        with pytest.raises(QueueFullError, match="This user"):
            stack.enter_context(queue.admitted("ada", "another"))
        stack.enter_context(queue.admitted("bob", "1"))
