"""Rates and baselines match the true signal despite distortion by the network and the sender's clock."""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.graphs.definitions import COMMIT_RATE
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import format_timestamp
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.qt.fakes import FakeHost, show
from tests.support.qt.graphs import ensure_drawn
from tests.support.qt.steps import wait_for_timeline
from tests.support.recordings import start_recorded_cluster, wait_until_written
from tests.support.waiting import until
from tests.support.window import main_window

pytestmark = pytest.mark.slow

GRAPHS: Final = (COMMIT_RATE, "metric:counter:requests", "metric:counter:errors", "metric:gauge:queue")
RATE: Final = 100
LENGTH_S: Final = 120
STEPS_PER_S: Final = 4
STALLS_S: Final = ((14.6, 17.3), (29.9, 34.2), (44.4, 46.1), (89.5, 95.4))
BURST_S: Final = (100, 104)
AWAY_S: Final = (58, 65)


def exact(at_s: float) -> str:
    return format_timestamp(START_S * NS + round(at_s * NS))


def whole_seconds(at_s: float) -> str:
    return format_timestamp(START_S * NS + round((at_s + 0.3) * NS), digits=0)


@dataclass(frozen=True)
class Server:
    """A node with a steady `RATE` of commits and requests. Its queue and errors change, and are sent, in `BURST_S`.

    Attributes:
        clock: Returns the timestamp for a true time.
        period_s: How often the requests are sent.
        stalls_s: Intervals whose messages are held back and delivered together at the end.
        interruption: The event during `AWAY_S`: "restart", "reconnect", or "" for none.
    """

    clock: Callable[[float], str] = exact
    period_s: float = 3
    stalls_s: tuple[tuple[float, float], ...] = STALLS_S
    interruption: str = ""

    def messages(self, at_s: float) -> Iterator[dict[str, Any]]:
        """Yield the messages that the node sends at the true time `at_s`, without timestamps."""
        started_s = AWAY_S[1] if self.interruption == "restart" and at_s >= AWAY_S[1] else 0
        is_new = at_s == 0 or (bool(self.interruption) and at_s == AWAY_S[1])
        if at_s % 5 == 0:
            index = 0 if at_s == started_s else round(50_000 + RATE * at_s)
            yield {"type": "status", "data": {"node_id": "node1", "state": "Leader", "term": 1, "commit_index": index}}

        published_s = max(started_s, at_s - at_s % self.period_s)
        if is_new or at_s == published_s:
            requests = {"type": "counter", "value": RATE * (published_s - started_s)}
            yield {"type": "custom_metrics", "data": {"requests": requests}, "resent": is_new}

        if is_new or BURST_S[0] <= at_s <= BURST_S[1]:
            count = max(0, at_s - BURST_S[0]) * STEPS_PER_S
            queue = {"type": "gauge", "value": count if at_s < BURST_S[1] else 0}
            yield {"type": "custom_metrics", "data": {"queue": queue, "errors": {"type": "counter", "value": count}}}


def deliver(fake: FakeCluster, server: Server) -> None:
    fake.phase("node1", Phase.LIVE)
    in_flight: list[str] = []
    for step in range(LENGTH_S * STEPS_PER_S):
        at_s = step / STEPS_PER_S
        fake.now_s = START_S + at_s
        if at_s.is_integer():
            fake.tick()
        if server.interruption and at_s == AWAY_S[0]:
            fake.phase("node1", Phase.BACKOFF, Cause.REFUSED, attempt=1)
        if server.interruption and at_s == AWAY_S[1]:
            in_flight.clear()
            fake.phase("node1", Phase.LIVE)

        in_flight += [json.dumps(message | {"timestamp": server.clock(at_s)}) for message in server.messages(at_s)]
        silences_s = (*server.stalls_s, AWAY_S) if server.interruption else server.stalls_s
        if not any(since_s <= at_s < until_s for since_s, until_s in silences_s):
            for text in in_flight:
                fake.now_s += 0.0001
                fake.see(Observation("node1", 1, fake.now_ns, Kind.FRAME, text))
            in_flight.clear()


async def check(window: MainWindow, tolerance: float) -> None:
    charts = window.panels.charts
    await wait_for_timeline(window)
    await until(lambda: charts._loader.first_ns)
    charts.redraw()
    await until(lambda: not ensure_drawn(charts).is_loading)
    commits, requests, errors, queue = charts.graphs

    for graph in (commits, requests):
        rates = graph.lines[0].visible.values
        assert len(rates) >= 10
        assert (rates.min(), rates.max()) == pytest.approx((RATE, RATE), rel=tolerance), graph.definition.key
        assert graph.legend_rows(None)[0].usual == pytest.approx(RATE, rel=tolerance)

    for graph, peak in ((errors, 16 / 5), (queue, 15)):
        (row,) = graph.legend_rows(None)
        assert (row.value, row.usual, row.peak) == pytest.approx((0, 0, peak), rel=tolerance), graph.definition.key


SERVERS: Final = {
    "delayed": Server(),
    "bunched": Server(period_s=0.25),
    "whole seconds": Server(whole_seconds, period_s=1.75),
    "bunched whole seconds": Server(whole_seconds, period_s=0.25),
    "skewed clock": Server(lambda at_s: exact(1.001 * at_s - 7_200)),
    "clock jumps ahead": Server(lambda at_s: exact(at_s if at_s < 70 else at_s + 3_600)),
    "clock jumps back": Server(lambda at_s: exact(at_s if at_s < 70 else at_s - 20)),
    "clock stops": Server(lambda at_s: exact(min(at_s, 60)), stalls_s=()),
    "no timestamps": Server(lambda _at_s: "", stalls_s=()),
    "restart": Server(interruption="restart"),
    "reconnect": Server(period_s=6, interruption="reconnect"),
}


@pytest.mark.parametrize("server", SERVERS.values(), ids=list(SERVERS))
async def test_rates_and_baselines_match_signal(qapp: QApplication, tmp_path: Path, server: Server) -> None:
    tolerance = 0.25 if server.clock is whole_seconds else 0.05
    fake = await start_recorded_cluster(tmp_path / "signals.journal")
    settings = QSettings(str(tmp_path / "window.ini"), QSettings.Format.IniFormat)
    try:
        deliver(fake, server)
        journal = await wait_until_written(fake)
        async with main_window(FakeHost(tmp_path), qapp, settings) as window:
            window.resize(1440, 1200)
            window.show()
            show(window.view, fake.monitor)
            window.panels.charts.selection.show(GRAPHS)
            await check(window, tolerance)

            show(window.view, None)
            await fake.monitor.close_recording()
            show(window.view, await open_replay(journal, fake.monitor.config))
            await check(window, tolerance)
    finally:
        await fake.monitor.close_recording()
