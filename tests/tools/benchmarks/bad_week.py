"""Benchmark the GUI on a week of history with two bad nights: an error every second, and an election every 20 s."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Generator, Iterator, Sequence
from functools import partial
from itertools import pairwise
from pathlib import Path
from statistics import fmean
from typing import Final

from PySide6.QtCore import QTimer
from PySide6.QtTest import QSignalSpy

from helios_desktop.cli.main import main
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import count_by_type
from helios_desktop.core.system.process import tune
from helios_desktop.core.timeline.row import Row
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app import startup
from helios_desktop.qt.graphs.time_range import LENGTHS_S
from helios_desktop.qt.navigation.navigator import LOADING
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.window.refresh_throttle import INACTIVE_AGE_MS
from helios_protocol.timestamps import NS
from tests.support.qt import user
from tests.support.spec_server import spec_server
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import ROOT
from tests.tools.benchmarks.week import hour_length_s, week_journals
from tests.tools.benchmarks.whole_program import assert_drawn

WORDS: Final = {"leader": True, "failed": True, "absent": False, "": True}
"""Search terms, and whether they find rows."""
_NIGHT: Final = "HELIOS_BENCH_NIGHT"
_HOUR: Final = "HELIOS_BENCH_HOUR"
_TICK_MS: Final = 10
_Steps = Generator[int, None, float]
"""A generator that yields how long to run the event loop, in milliseconds, and returns a measurement."""


def measure(is_tiny: bool) -> list[Figure]:
    """Measure the GUI and disk usage. All times except the pause are CPU time."""
    with tempfile.TemporaryDirectory() as name:
        folder = week_journals(Path(name), is_tiny=is_tiny)
        return figures(folder, hour_length_s(is_tiny=is_tiny))


def figures(folder: Path, hour_s: int) -> list[Figure]:
    """Run the measurements on the journals written by `week_journals`."""
    _assert_bad_nights(folder, hour_s)
    empty = empty_start()
    with JournalReader(folder / "week") as reader:
        _first_ns, end_ns = reader.span_ns() or (0, 0)
    night_ns = [end_ns - round(hours * hour_s) * NS for hours in (2.3, 7.1, 4.6, 1.2, 5.9)]
    usage = asyncio.run(_run_window(folder / "week", night_ns, hour_s))
    idle = Peer("without a search", usage["idle"])
    jq = _jq_search(folder / "week", _rare_index(hour_s))
    crash_s = asyncio.run(_run_window(folder / "crashed night"))["start"]
    return [
        Figure("Bad week: start", usage["start"], "s", most=2, peer=empty),
        Figure("Bad week: start after a crash", crash_s, "s", most=2, peer=empty),
        Figure("Bad week: seek among elections", usage["seek"], "s", most=0.5, peer=empty),
        Figure("Bad week: slowest search", usage["search"], "s", most=0.5, peer=empty),
        Figure("Bad week: first match in Messages", usage["first match"], "s", most=0.5, peer=empty),
        Figure("Bad week: search of all messages", usage["all matches"], "s", most=1, peer=jq),
        Figure("Bad week: idle after that search", usage["idle with word"], "s", most=1.5, peer=idle),
        Figure("Bad week: slowest range", usage["range"], "s", most=0.5, peer=empty),
        Figure("Bad week: longest UI pause", usage["pause"] * 1_000, "ms"),
        _election_growth(folder / "elections"),
    ]


def empty_start() -> Peer:
    """Measure the CPU time of starting the window on a cluster without history."""
    return Peer("an empty start", asyncio.run(_run_window(None))["start"])


def _rare_index(hour_s: int) -> str:
    """Return a commit index that each of the three runs reported once, most recently ten minutes before the end."""
    status_second = (hour_s - hour_s // 6) // 5 * 5 - 1  # has a status, but no snapshot, which would be indexed
    return str(10 * status_second)


def _jq_search(journal: Path, number: str) -> Peer:
    """Measure the CPU time in which `jq` finds a number in a plain file of the journal's periodic messages."""
    with JournalReader(journal) as reader, reader.snapshot(), tempfile.TemporaryFile("w+") as messages:
        for chunk in reader.chunks():
            messages.writelines(f"{line.text}\n" for line in reader.lines(chunk) if line.periodic is not None)
        messages.seek(0)

        begun = os.times()
        command = "jq", "-c", f'select(tostring | test(":{number},"))'
        found = subprocess.run(command, stdin=messages, capture_output=True, check=True).stdout
        ended = os.times()
    assert len(found.splitlines()) == 3, found
    used_s = ended.children_user + ended.children_system - begun.children_user - begun.children_system
    return Peer("`jq`", max(used_s, 0.01))  # the clock has no finer steps


def _assert_bad_nights(folder: Path, hour_s: int) -> None:
    with JournalReader(folder / "crashed night") as reader, reader.snapshot():
        assert reader.runs()[-1].ended_ns is None, "the last run did not crash"
        counts = count_by_type(reader)
    assert counts["error"] > 7 * hour_s, counts
    assert counts["state_change"] > 3 * 7 * hour_s / 20, counts  # three for each election


def _election_growth(journal: Path) -> Figure:
    with JournalReader(journal) as reader:
        middle_ns = sum(reader.span_ns() or ()) // 2
        select = "SELECT total(length(details) + length(raw)) / 1e6 FROM event WHERE (at_ns > ?) = ?"
        first_mb, second_mb = (reader.select(select, middle_ns, is_later)[0][0] for is_later in (False, True))
    return Figure(
        "Events of the second 45 minutes of elections", second_mb, "MB", most=3, peer=Peer("the first 45", first_mb)
    )


async def _run_window(journal: Path | None, night_ns: Sequence[int] = (), hour_s: int = 0) -> dict[str, float]:
    async with spec_server() as server:
        server.has_login = False
        with tempfile.TemporaryDirectory() as home:
            save_cluster(Path(home, "helios-desktop"), (server.url,), journal)
            environment = os.environ | {
                "XDG_DATA_HOME": home,
                "XDG_CONFIG_HOME": home,
                _NIGHT: json.dumps(night_ns),
                _HOUR: str(hour_s),
            }
            command = sys.executable, "-m", __name__, "prod"
            window = await asyncio.create_subprocess_exec(
                *command, cwd=ROOT, env=environment, stdout=asyncio.subprocess.PIPE
            )
            return dict(json.loads((await window.communicate())[0]))


def save_cluster(folder: Path, urls: tuple[str, ...], journal: Path | None) -> None:
    """Save the cluster `prod` in the app's folder, with a copy of `journal` as its history."""
    (folder / "journals").mkdir(parents=True)
    SavedClusters(folder).save(SavedCluster(id="prod", name="prod", addresses=urls))
    if journal is not None:
        shutil.copy(journal, folder / "journals" / "profile-prod.journal")


def cost_s(window: MainWindow, act: Callable[[], object]) -> _Steps:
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


def _search(window: MainWindow, word: str) -> None:
    header = window.panels.timeline.header
    header.focus_search()
    header.search.setText(word)
    user.press(window, "Return")


def _idle_s(window: MainWindow, length_ms: int) -> _Steps:
    """Return the CPU time of doing nothing, during which the list must keep being refreshed."""
    refreshes = QSignalSpy(window.panels.timeline.page_changed)
    begun_s = time.process_time()
    yield length_ms
    assert refreshes.count() >= length_ms // (2 * INACTIVE_AGE_MS), refreshes.count()
    return time.process_time() - begun_s


def _search_messages(window: MainWindow, hour_s: int) -> Generator[int, None, dict[str, float]]:
    panel = window.panels.timeline
    word = _rare_index(hour_s)
    idle_ms = max(1_000, hour_s * 1_000 // 120)

    def matches() -> list[Row]:
        return [row for row in panel.page.rows if row.type == "status" and f"commit {word}," in row.text]

    yield from cost_s(window, panel.header.tabs.toggle)
    assert panel.page.rows[0].is_message
    usage = {"idle": (yield from _idle_s(window, idle_ms))}

    old_page = panel.page
    begun_s = time.process_time()
    _search(window, word)
    while panel.page is old_page or not matches():
        assert not panel.header.message.text().endswith("matches"), "the search ended without a match"
        yield _TICK_MS
    usage["first match"] = time.process_time() - begun_s

    while panel.header.message.text() == "Searching…":
        yield 250
    usage["all matches"] = time.process_time() - begun_s
    usage["idle with word"] = yield from _idle_s(window, idle_ms)
    assert len(matches()) == 3, [row.text for row in panel.page.rows]
    assert panel.header.message.text() == f"{len(panel.page.rows)} matches"
    return usage


def _use(window: MainWindow, night_ns: Sequence[int], hour_s: int) -> Iterator[int]:
    """Simulate a user and print the results as JSON. Without times to seek to, measure only startup."""
    time_range = window.panels.charts.range
    ticks = list[float]()

    window.resize(1_280, 800)
    while not window.panels.timeline.page.rows:
        yield _TICK_MS
    yield from cost_s(window, lambda: None)
    usage = {"start": time.process_time()}
    if night_ns:
        timer = QTimer(window, interval=_TICK_MS)
        timer.timeout.connect(lambda: ticks.append(time.perf_counter()))
        timer.start()
        costs_s = list[float]()
        for word, is_present in WORDS.items():
            costs_s.append((yield from cost_s(window, partial(_search, window, word))))
            rows = window.panels.timeline.page.rows
            assert bool(rows) is is_present, (word, [row.text for row in rows[:3]])
        usage["search"] = max(costs_s)

        costs_s = []
        for length_s in (*LENGTHS_S, 43_200):
            costs_s.append((yield from cost_s(window, partial(time_range.follow, length_s))))
        usage["range"] = max(costs_s)
        assert_drawn(window.panels.charts, lines=2, points=10)

        costs_s = []
        for at_ns in night_ns:
            costs_s.append((yield from cost_s(window, partial(window.panels.charts.pin_at, at_ns))))
            assert window.view.navigator.selected is not None
            assert not window.view.missing, window.view.missing
        usage["seek"] = fmean(costs_s)
        yield from cost_s(window, window.view.navigator.go_live)
        timer.stop()
        usage["pause"] = max(later - earlier for earlier, later in pairwise(ticks))
        usage |= yield from _search_messages(window, hour_s)
    print(json.dumps(usage))


def drive(window: MainWindow, steps: Iterator[int]) -> None:
    """Run the event loop for as many milliseconds as each step yields, and then close the window."""
    wait_ms = None
    try:
        wait_ms = next(steps, None)
    except AssertionError:
        traceback.print_exc()  # the app would only log it
    finally:
        if wait_ms is None:
            window.close()
        else:
            QTimer.singleShot(wait_ms, partial(drive, window, steps))


if __name__ == "__main__":
    register_plugins()
    tune()
    use = partial(_use, night_ns=json.loads(os.environ[_NIGHT]), hour_s=int(os.environ[_HOUR]))
    startup.run = partial(startup.run, opened=lambda window: drive(window, use(window)))
    sys.exit(main(sys.argv[1:]))
