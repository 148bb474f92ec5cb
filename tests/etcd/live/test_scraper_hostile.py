"""Tests for malicious `/metrics` responses from an otherwise normal member."""

import gzip
import random
import tracemalloc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.metrics import QUOTA
from helios_desktop.etcd.live.scraper import MAX_METRICS_BYTES, Scraper
from tests.support.etcd.hostile_member import ON_METRICS, Respond, healthy_response, http, metrics_of, serving


@asynccontextmanager
async def scraper_of(respond: Respond) -> AsyncIterator[Scraper]:
    """Yield a scraper that has discovered a member's metrics endpoint. `respond` handles all further requests."""
    async with serving(lambda request: respond(request) if request.number else healthy_response(request)) as (port,):
        scraper = Scraper(Connector(Endpoint(parse_address(f"etcd://127.0.0.1:{port}"), Credentials())))
        try:
            await scraper.read("1")
            yield scraper
        finally:
            await scraper.close()


@pytest.fixture(autouse=True)
def _no_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Ensure that each attack is stopped by a size limit rather than the timeout."""
    monkeypatch.setattr("helios_desktop.etcd.live.scraper.METRICS_TIMEOUT_S", 60)


@pytest.mark.slow
@pytest.mark.parametrize("attack", [name for name in ON_METRICS if name != "trickled metrics"])
async def test_attack_is_ended_by_a_limit(attack: str) -> None:
    async with scraper_of(ON_METRICS[attack]) as scraper:
        with pytest.raises(CallError) as exc_info:
            await scraper.read("1")
    assert exc_info.value.failure.cause is not Cause.TIMEOUT


@pytest.mark.slow
@pytest.mark.parametrize("attack", ["gzip bomb", "endless metrics"])
async def test_response_size_is_limited_before_and_after_inflating(attack: str) -> None:
    async with scraper_of(ON_METRICS[attack]) as scraper:
        with pytest.raises(CallError, match=r"more than 2\.1"):
            await scraper.read("1")  # the member prepares its response, too
        tracemalloc.start()
        try:
            with pytest.raises(CallError):
                await scraper.read("1")
            _now, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
    assert peak < 4 * MAX_METRICS_BYTES


async def test_large_compressed_metrics_are_read_again_and_again() -> None:
    comments = b"#%s\n" % random.Random(1).randbytes(50_000).hex().encode() * 20
    response = http(gzip.compress(comments + metrics_of(1), 1), "Content-Encoding: gzip")
    async with scraper_of(lambda _asked: response) as scraper:
        for _request in range(6):
            assert (await scraper.read("1")).metrics == {QUOTA: 1e9}
