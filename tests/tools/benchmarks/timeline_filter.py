"""In the window of a recorded week, chips are clicked, words are filtered, and hours are zoomed to."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Generator, Iterator
from functools import partial
from itertools import pairwise, repeat
from pathlib import Path
from typing import Final

from PySide6.QtCore import QTimer

from helios_desktop.cli.main import main
from helios_desktop.core.system.process import tune
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app import desktop
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt import user
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import ROOT
from tests.tools.benchmarks.recording import week
from tests.tools.benchmarks.start import first_paint_s

ROUNDS: Final = 3
CHIPS: Final = (RowKind.ELECTIONS, RowKind.FAULTS)
WORDS: Final = ("leader", "term", "absent")
HOURS_AT: Final = (0.5, 0.0, 1.0, 0.23, 0.81)
"""Where in the recording they are. The last hour takes longest, because its end has no checkpoint."""
_HOUR_S: Final = 3_600
_TICK_MS: Final = 2


def measure(is_tiny: bool) -> list[Figure]:
    """Return the slowest chip, word and zoom, and the longest pause, each as the best of some runs."""
    with tempfile.TemporaryDirectory() as folder:
        path = week(Path(folder), is_tiny=is_tiny)
        rounds = [(first_paint_s(str(path)), *_run(path)) for _ in range(1 if is_tiny else ROUNDS)]
    open_s, chip_s, word_s, zoom_s, pause_s = (min(times) for times in zip(*rounds, strict=True))
    opening = Peer("opening it", open_s)
    return [
        Figure("a recorded week: a chip, until the first rows", chip_s, "s", most=0.3, peer=opening),
        Figure("a recorded week: a word, until the first rows", word_s, "s", most=0.3, peer=opening),
        Figure("a recorded week: zoom to any hour, until it is drawn", zoom_s, "s", most=0.3, peer=opening),
        Figure("the longest pause of the window meanwhile", pause_s * 1_000, "ms", most=100),
    ]


def _run(path: Path) -> list[float]:
    with tempfile.TemporaryDirectory() as home:
        own = os.environ | {"XDG_DATA_HOME": home, "XDG_CONFIG_HOME": home}
        printed = subprocess.check_output([sys.executable, "-m", __name__, path], cwd=ROOT, env=own, timeout=300)
    return [float(seconds) for seconds in printed.split()]


def _shown_s(panel: TimelinePanel | GraphsPanel, act: Callable[[], None]) -> Generator[None, None, float]:
    begun = time.perf_counter()
    act()
    while panel.is_loading:
        yield
    panel.repaint()
    return time.perf_counter() - begun


def _use(window: MainWindow) -> Iterator[None]:
    """Act as a user, and print the four figures in seconds. The event loop runs at each `yield`."""
    timeline, ticks, chips_s, words_s = window.panels.timeline, list[float](), [], []
    window.resize(1_280, 800)
    while not timeline.page.rows:
        yield
    yield from repeat(None, 1_000 // _TICK_MS)  # the graphs of the file are drawn meanwhile
    timer = QTimer(window, interval=_TICK_MS)
    timer.timeout.connect(lambda: ticks.append(time.perf_counter()))
    timer.start()
    graphs, zooms_s = window.panels.charts, []
    first_s, last_s = graphs.range.recorded or graphs.known_s
    for share in HOURS_AT:
        start_s = first_s + share * (last_s - first_s - _HOUR_S)
        zooms_s.append((yield from _shown_s(graphs, partial(graphs.range.select, start_s, start_s + _HOUR_S))))
        assert graphs.graphs[0].lines or last_s - first_s < _HOUR_S
    graphs.range.reset()
    yield from repeat(None, 500 // _TICK_MS)  # the timeline follows the range
    for kind in (*CHIPS, *CHIPS):  # on, and off again
        click = partial(user.click, timeline.header.chips.buttons[kind])
        chips_s.append((yield from _shown_s(timeline, click)))
    user.click(timeline.header.search_button)
    for word in WORDS:
        user.fill(timeline.header.search, word)
        words_s.append((yield from _shown_s(timeline, partial(user.press, window, "Return"))))
    print(max(chips_s), max(words_s), max(zooms_s), max(later - earlier for earlier, later in pairwise(ticks)))


def _drive(window: MainWindow, steps: Iterator[None]) -> None:
    try:
        next(steps)
    except StopIteration:
        window.close()
    else:
        QTimer.singleShot(_TICK_MS, partial(_drive, window, steps))


if __name__ == "__main__":
    register_plugins()
    tune()
    desktop.run = partial(desktop.run, opened=lambda window: _drive(window, _use(window)))
    sys.exit(main(sys.argv[1:]))
