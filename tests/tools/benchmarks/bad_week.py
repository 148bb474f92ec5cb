"""Benchmark the GUI on a week of history with two bad nights: an error every second, and an election every 20 s."""

import asyncio
import json
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from functools import partial
from itertools import pairwise
from pathlib import Path
from statistics import fmean
from typing import Final
from unittest.mock import patch

from PySide6.QtCore import QTimer

from helios_desktop.cli.main import main
from helios_desktop.core.cluster import evaluation, health_cache
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.recordings.saving import rebuild
from helios_desktop.core.system.files import size_of
from helios_desktop.core.system.process import tune
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app import startup
from helios_desktop.qt.graphs.time_range import LENGTHS_S
from helios_desktop.qt.navigator import LOADING
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from tests.support.qt import user
from tests.support.spec_server import spec_server
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import ROOT
from tests.tools.benchmarks.week import hour_length_s, week_journals

CHIPS: Final = (RowKind.ELECTIONS, RowKind.ERRORS)
WORDS: Final = ("leader", "failed", "absent", "")
_IDLE_S: Final = "HELIOS_BENCH_IDLE_S"
_NIGHT: Final = "HELIOS_BENCH_NIGHT"
_TICK_MS: Final = 10
_Steps = Generator[int, None, float]
"""A generator that yields how long to run the event loop, in milliseconds, and returns a measurement."""


def measure(is_tiny: bool) -> list[Figure]:
    """Measure the GUI, the export and disk usage. All times except the pause are CPU time."""
    with tempfile.TemporaryDirectory() as name:
        folder = week_journals(Path(name), is_tiny=is_tiny)
        return figures(folder, hour_length_s(is_tiny=is_tiny), idle_s=1 if is_tiny else 20)


def figures(folder: Path, hour_s: int, idle_s: int) -> list[Figure]:
    """Run the measurements on the journals written by `week_journals`."""
    empty = Peer("empty startup", asyncio.run(_run_window(None, 0))["start"])
    with JournalReader(folder / "week") as reader:
        _first_ns, end_ns = reader.span_ns() or (0, 0)
    night_ns = [end_ns - round(hours * hour_s) * NS for hours in (2.3, 7.1, 4.6, 1.2, 5.9)]
    usage = asyncio.run(_run_window(folder / "week", idle_s, night_ns))
    clean_exit = Peer("clean startup", asyncio.run(_run_window(folder / "night", 0))["start"])
    crash_s = asyncio.run(_run_window(folder / "crashed night", 0))["start"]
    with (
        patch.object(health_cache, "is_cacheable", lambda _state, _evidence: False),
        patch.object(evaluation, "rules_for", lambda _source: RULES.values()),
    ):
        always = Peer("uncached evaluation", _reanalysis_s(folder / "calm hour"))
    calm_rows = Peer("stable days", _export_us(folder / "calm"))
    calm_hour = Peer("stable hour", size_of(folder / "calm hour") / 1e6)
    return [
        Figure("reanalysis of a stable hour", _reanalysis_s(folder / "calm hour"), "s", most=0.35, peer=always),
        Figure("bad week: seek among elections", usage["seek"], "s", most=0.25, peer=empty),
        Figure("bad week: step forward 100 s", usage["step"], "s", most=0.1, peer=empty),
        Figure("bad week: startup to first rows", usage["start"], "s", most=2, peer=empty),
        Figure("bad week: startup after a crash", crash_s, "s", most=1.5, peer=clean_exit),
        *(
            Figure(f"bad week: slowest {action}", usage[action], "s", most=limit_s, peer=empty)
            for action, limit_s in (("search", 0.5), ("chip", 0.5), ("range", 0.3))
        ),
        Figure("bad week: longest UI stall", usage["pause"] * 1_000, "ms", most=200),
        Figure("idle, with the bad night in view", usage["idle"] * 100, "% of a core", most=5),
        Figure("bad week: export time per row", _export_us(folder / "week"), "µs", most=1.5, peer=calm_rows),
        Figure("an hour of elections on disk", size_of(folder / "bad hour") / 1e6, "MB", most=10, peer=calm_hour),
    ]


def _reanalysis_s(journal: Path) -> float:
    with tempfile.TemporaryDirectory() as folder:
        begun_s = time.process_time()
        created_ns = time.time_ns()
        rebuild(journal, Path(folder, "again.helios"), created_ns, progress=lambda _share: None)
        return time.process_time() - begun_s


def _export_us(journal: Path) -> float:
    begun_s = time.process_time()
    request = ExportRequest(Format.EVENTS, time.time_ns(), Query(), None)
    count = write_export(
        journal.with_suffix(".jsonl"), EventSource(journal), request, progress=lambda _share: None
    ).count
    return (time.process_time() - begun_s) / count * 1e6


async def _run_window(journal: Path | None, idle_s: int, night_ns: Sequence[int] = ()) -> dict[str, float]:
    async with spec_server() as server:
        server.has_login = False
        with tempfile.TemporaryDirectory() as home:
            _save_cluster(Path(home, "helios-desktop"), server.url, journal)
            environment = os.environ | {
                "XDG_DATA_HOME": home,
                "XDG_CONFIG_HOME": home,
                _IDLE_S: str(idle_s),
                _NIGHT: json.dumps(night_ns),
            }
            command = sys.executable, "-m", __name__, "prod"
            window = await asyncio.create_subprocess_exec(
                *command, cwd=ROOT, env=environment, stdout=asyncio.subprocess.PIPE
            )
            return dict(json.loads((await window.communicate())[0]))


def _save_cluster(folder: Path, url: str, journal: Path | None) -> None:
    (folder / "journals").mkdir(parents=True)
    SavedClusters(folder).save(SavedCluster(id="prod", name="prod", addresses=(url,)))
    if journal is not None:
        shutil.copy(journal, folder / "journals" / "profile-prod.journal")


def _cost_s(window: MainWindow, act: Callable[[], object]) -> _Steps:
    """Call `act` and return the CPU time used by all threads until the app is idle again."""
    begun_s = time.process_time()
    is_busy = True
    act()
    while (
        is_busy
        or window.view.missing == LOADING
        or window.panels.timeline.is_loading
        or window.panels.charts.is_loading
    ):
        last_s = time.process_time()
        yield 250
        is_busy = time.process_time() - last_s > 0.1
    return time.process_time() - begun_s


def _slowest_s(window: MainWindow, acts: Iterator[Callable[[], object]]) -> _Steps:
    slowest_s = 0.0
    for act in acts:
        slowest_s = max(slowest_s, (yield from _cost_s(window, act)))
    return slowest_s


def _use(window: MainWindow, idle_s: int) -> Iterator[int]:
    """Simulate a user and print the results as JSON. If `idle_s` is 0, measure only startup."""
    header = window.panels.timeline.header
    time_range = window.panels.charts.range
    ticks = list[float]()

    def search(word: str) -> None:
        header.search.setText(word)
        user.press(window, "Return")

    window.resize(1_280, 800)
    while not window.panels.timeline.page.rows:
        yield _TICK_MS
    yield from _cost_s(window, lambda: None)
    usage = {"start": time.process_time()}
    if idle_s:
        timer = QTimer(window, interval=_TICK_MS)
        timer.timeout.connect(lambda: ticks.append(time.perf_counter()))
        timer.start()
        clicks = (partial(user.click, header.chips.buttons[kind]) for kind in CHIPS for _on_and_off in range(2))
        usage["chip"] = yield from _slowest_s(window, clicks)
        header.focus_search()
        usage["search"] = yield from _slowest_s(window, (partial(search, word) for word in WORDS))
        usage["range"] = yield from _slowest_s(window, (partial(time_range.follow, s) for s in (*LENGTHS_S, 43_200)))
        costs_s = list[float]()
        for at_ns in (at_ns + step_s * NS for at_ns in json.loads(os.environ[_NIGHT]) for step_s in (0, 100)):
            costs_s += [(yield from _cost_s(window, partial(window.panels.charts.pin_at, at_ns)))]
        usage["seek"], usage["step"] = fmean(costs_s[::2]), fmean(costs_s[1::2])
        yield from _cost_s(window, window.view.navigator.go_live)
        timer.stop()
        usage["pause"] = max(later - earlier for earlier, later in pairwise(ticks))
        begun_s = time.process_time()
        yield idle_s * 1_000
        usage["idle"] = (time.process_time() - begun_s) / idle_s
    print(json.dumps(usage))


def _drive(window: MainWindow, steps: Iterator[int]) -> None:
    wait_ms = None
    try:
        wait_ms = next(steps, None)
    finally:
        if wait_ms is None:
            window.close()
        else:
            QTimer.singleShot(wait_ms, partial(_drive, window, steps))


if __name__ == "__main__":
    register_plugins()
    tune()
    startup.run = partial(startup.run, opened=lambda window: _drive(window, _use(window, int(os.environ[_IDLE_S]))))
    sys.exit(main(sys.argv[1:]))
