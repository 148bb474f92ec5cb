"""Open many idle sockets."""

import asyncio
from contextlib import AsyncExitStack

from tests.e2e.attacks.process import GatewayProcess, size
from tests.e2e.attacks.wire import connected

CROWD = size(2_000, 150)
AT_ONCE = 50
"""Maximum number of concurrent connection attempts. More would only measure the OS listen backlog."""


async def hold(gateway: GatewayProcess, count: int) -> None:
    """Open `count` WebSockets, check that each responds while all are open, then close them."""
    at_once = asyncio.Semaphore(AT_ONCE)
    are_open = asyncio.Barrier(count)

    async def one() -> None:
        async with AsyncExitStack() as stack:
            async with at_once:
                wire = await stack.enter_async_context(connected(gateway, within_s=200))
                await wire.open(gateway)
            await are_open.wait()
            assert await wire.is_answered()

    async with asyncio.TaskGroup() as tasks:
        for _ in range(count):
            tasks.create_task(one())
