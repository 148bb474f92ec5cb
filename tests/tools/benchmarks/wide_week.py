"""Benchmark the live window on a week of three gateways with 64 metrics each."""

import asyncio
import json
import os
import random
import sys
import tempfile
import time
from collections.abc import Generator, Iterator
from contextlib import AsyncExitStack, suppress
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Final

from aiohttp import web
from aiohttp.test_utils import TestServer
from PySide6.QtCore import QTimer

from helios_desktop.cli.main import main
from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.system.process import tune
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app import startup
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.plain_history import DAY_S, plain_frames, record_plain
from tests.support.qt.graphs import tiles
from tests.tools.benchmarks.bad_week import cost_s, drive, empty_start, save_cluster
from tests.tools.benchmarks.compare import many_values
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import ROOT, peak_mib
from tests.tools.benchmarks.whole_program import assert_drawn

_WEEK_S: Final = 7 * DAY_S
_REUSED_S: Final = 6 * 3_600
_IDLE: Final = "HELIOS_BENCH_IDLE"


def measure(is_tiny: bool) -> list[Figure]:
    """Record the week unless a recent one exists, and show it in a new process."""
    with tempfile.TemporaryDirectory() as home:
        journal = Path(home, "week") if is_tiny else ROOT / "build" / f"wide-week-{REDUCER_VERSION}"
        if not journal.exists() or time.time() - journal.stat().st_mtime > _REUSED_S:
            end_s = int(time.time())
            run = end_s - (300 if is_tiny else _WEEK_S), end_s
            journal.parent.mkdir(exist_ok=True)
            record_plain(Path(home, "new"), [run], many_values, "node1:8080,node2:8080,node3:8080").move(journal)
        usage = asyncio.run(_run_window(Path(home), journal, idle_ms=500 if is_tiny else 30_000))

    short_pause = Peer("at *10 min*", usage["short pause"])
    return [
        Figure("Wide week: *7 days*", usage["range"], "s", most=3, peer=empty_start()),
        Figure("Wide week: peak memory", usage["memory"], "MiB", most=500),
        Figure("Wide week: longest pause at a live update", usage["long pause"], "ms", most=2, peer=short_pause),
    ]


async def _serve(place: int, request: web.Request) -> web.WebSocketResponse:
    socket = web.WebSocketResponse()
    await socket.prepare(request)
    rng = random.Random(place)
    with suppress(ConnectionError):
        while True:
            at_s = int(time.time())
            for frame in plain_frames(at_s, many_values(at_s, rng), "", place):
                await socket.send_str(frame.text)
            await asyncio.sleep(5)
    return socket


async def _run_window(home: Path, journal: Path, idle_ms: int) -> dict[str, float]:
    async with AsyncExitStack() as servers:
        urls = []
        for place in range(3):
            app = web.Application()
            app.router.add_get("/ws/cluster", partial(_serve, place))
            urls.append(str((await servers.enter_async_context(TestServer(app))).make_url("")))

        save_cluster(home / "helios-desktop", tuple(urls), journal)
        environment = os.environ | {"XDG_DATA_HOME": str(home), "XDG_CONFIG_HOME": str(home), _IDLE: str(idle_ms)}
        window = await asyncio.create_subprocess_exec(
            sys.executable, "-m", __name__, "prod", cwd=ROOT, env=environment, stdout=asyncio.subprocess.PIPE
        )
        return dict(json.loads((await window.communicate())[0]))


def _pause_ms(window: MainWindow) -> Generator[int, None, float]:
    ticks = [time.thread_time()]
    timer = QTimer(window, interval=10)
    timer.timeout.connect(lambda: ticks.append(time.thread_time()))
    timer.start()
    yield int(os.environ[_IDLE])
    timer.stop()
    return 1_000 * max(later - earlier for earlier, later in pairwise(ticks))


def _use(window: MainWindow) -> Iterator[int]:
    charts = window.panels.charts
    window.resize(1_280, 800)
    while len(tiles(window.panels.graph_list)) < 5:
        yield 100
    yield from cost_s(window, partial(charts.range.follow, 600))
    usage = {"short pause": (yield from _pause_ms(window))}
    usage["range"] = yield from cost_s(window, partial(charts.range.follow, _WEEK_S))
    usage["long pause"] = yield from _pause_ms(window)

    assert_drawn(charts, lines=2, points=1)
    assert not any(period.is_reduced for period in charts.data.periods)
    print(json.dumps(usage | {"memory": peak_mib()}))


if __name__ == "__main__":
    register_plugins()
    tune()
    startup.run = partial(startup.run, opened=lambda window: drive(window, _use(window)))
    sys.exit(main(sys.argv[1:]))
