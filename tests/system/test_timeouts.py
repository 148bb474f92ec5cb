"""Timeouts are extended by event loop lag, so that local delays are not blamed on the server."""

import asyncio
from contextlib import suppress

import pytest

from helios_system.timeouts import lag_tolerant_timeout


class _SetLoop(asyncio.SelectorEventLoop):
    now_s = 0.0

    def time(self) -> float:
        return self.now_s


@pytest.mark.parametrize(("turn_s", "expected_s"), [(0.01, 3), (0.4, 30)], ids=["on time", "late"])
def test_loop_lag_extends_timeout(turn_s: float, expected_s: float) -> None:
    loop = _SetLoop()

    async def wait() -> None:
        with suppress(TimeoutError):
            async with lag_tolerant_timeout(3):
                while loop.now_s < 100:
                    loop.now_s += turn_s
                    await asyncio.sleep(0)

    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        runner.run(wait())
    assert loop.now_s == pytest.approx(expected_s, rel=0.15)
