"""A failed gateway task must not leave sockets that look alive."""

import asyncio

import pytest

from helios_gateway.backend import Notice
from tests.support.gateway import receive_close, serving


@pytest.mark.slow
async def test_failed_task_is_logged_and_closes_all_sockets(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(speed=50.0) as served, await served.open() as ws:
        await ws.receive_json(timeout=60)

        def break_down(_: Notice) -> None:
            raise RuntimeError("broken on purpose")

        served.gateway.cluster.listen(break_down)
        async with asyncio.timeout(60):
            await served.gateway.failed.wait()
        await receive_close(ws)
    assert "a server task failed" in caplog.text
