"""One gateway process per worker, and the invariants checked after each attack."""

import asyncio
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.e2e.attacks.crowd import CROWD, hold
from tests.e2e.attacks.process import Footprint, GatewayProcess, running, size
from tests.e2e.attacks.witness import comparing, witnessing

KEPT_BYTES = size(20, 8) << 20
"""Maximum growth in resident memory after an attack.

Buffers are freed, but glibc only trims an arena from the top: up to 4 MiB was retained after a new kind of attack,
and no more when it was repeated. Each attack uses its own source addresses, and full-size attacks fill the rate limit
tables (10 000 addresses at about 600 bytes each). By comparison, leaking one task and its buffers (about 10 KiB) for
each of 10 000 connections would cost 100 MiB.
"""
SETTLED_S = 60.0
"""Timeout for connections to close. Far longer than an idle connection lives (`header_s`, 10 s, plus teardown)."""


@pytest.fixture(scope="session")
def gateway(tmp_path_factory: pytest.TempPathFactory) -> Iterator[GatewayProcess]:
    """The process under attack."""
    if not Path("/proc/self/statm").exists():
        pytest.skip("what a process holds is read from /proc")
    with running(tmp_path_factory.mktemp("hostile") / "stderr") as process:
        # The most that a test will hold, once: what an arena keeps of that is no leak, what a second time adds may be.
        with ThreadPoolExecutor() as aside:
            aside.submit(asyncio.run, hold(process, CROWD)).result()
        process.sockets()
        yield process


@pytest.fixture(autouse=True)
async def undisturbed(gateway: GatewayProcess) -> AsyncIterator[None]:
    """Check that an attack leaks no memory or files, costs another client no messages and logs no traceback."""
    token = gateway.token
    # The first scrape loads what makes it.
    clients = await asyncio.to_thread(gateway.sockets)
    before = gateway.footprint()
    async with witnessing(gateway), comparing(gateway):
        yield
    assert gateway.is_running, gateway.log
    after = await settled(gateway, before)
    assert await asyncio.to_thread(gateway.sockets) <= clients
    assert after.files <= before.files, f"{after.files - before.files} connections are still open"
    assert after.rss <= before.rss + KEPT_BYTES, f"it kept {(after.rss - before.rss) >> 10} KiB"
    output = gateway.log
    assert "Traceback" not in output
    assert token not in output
    assert "admin123" not in output


async def settled(gateway: GatewayProcess, before: Footprint) -> Footprint:
    """Return the footprint once the open file count is back to that in `before`, or after `SETTLED_S`."""
    deadline_s = time.monotonic() + SETTLED_S
    while (now := gateway.footprint()).files > before.files and time.monotonic() < deadline_s:  # noqa: ASYNC110  # another process has no event to wait for
        await asyncio.sleep(0.01)
    return now
