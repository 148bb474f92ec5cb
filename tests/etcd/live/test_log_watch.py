"""When the log of a member is read."""

import asyncio
from collections.abc import AsyncIterator
from typing import cast

import pytest

from helios_desktop.core.model.observation import Cause
from helios_desktop.etcd.live.log_watch import LogWatch
from helios_desktop.etcd.live.node_log import LogRequest, NodeLog
from helios_desktop.etcd.live.routes.route import Route
from helios_protocol.timestamps import NS
from helios_system.tasks import in_background


class Watched:
    """A watch with a clock of its own, and the route that it reads from."""

    def __init__(self) -> None:
        self.now_s = 0
        self.requests: dict[int, LogRequest] = {}
        self.watch = LogWatch(lambda: self.now_s * NS, lambda _text: None)

    async def read_log(self, request: LogRequest) -> NodeLog:
        """See `Route`."""
        self.requests[self.now_s] = request
        return NodeLog()

    async def run(self, seconds: int, cause: Cause | None = None) -> None:
        """Report a status or a failure per second."""
        for _second in range(seconds):
            self.now_s += 1
            if cause is None:
                self.watch.on_status()
            else:
                self.watch.on_failure(cause, "a")
            await asyncio.sleep(0)


@pytest.fixture
async def watched() -> AsyncIterator[Watched]:
    watched = Watched()
    async with in_background(watched.watch.run(cast("Route", watched)), "log"):
        await watched.run(100)
        yield watched


async def test_log_of_a_stopped_member_is_read_ever_more_rarely_and_only_since_its_last_status(
    watched: Watched,
) -> None:
    await watched.run(1500, Cause.REFUSED)
    assert list(watched.requests) == [103, 109, 127, 181, 343, 829, 1429]
    assert watched.requests[109].age_s == 11


async def test_crash_loop_does_not_shorten_the_pauses(watched: Watched) -> None:
    for _round in range(100):
        await watched.run(1, Cause.REFUSED)
        await watched.run(2)
    assert 1 < len(watched.requests) <= 5


@pytest.mark.parametrize("cause", [Cause.NO_RESPONSE, Cause.SSH_UNREACHABLE])
async def test_log_is_not_read_if_the_member_is_frozen_or_the_login_is_lost(watched: Watched, cause: Cause) -> None:
    await watched.run(100, cause)
    assert not watched.requests
