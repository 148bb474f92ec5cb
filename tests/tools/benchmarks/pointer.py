"""Measure the CPU time of a pointer move over the graphs of five nodes at 1920×1080."""

import asyncio
import json
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final

from PySide6.QtCore import QEvent, QPointF, Qt, QTimer
from PySide6.QtGui import QMouseEvent
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app.application import Application
from helios_desktop.qt.window.main_window import MainWindow
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import output
from tests.tools.benchmarks.whole_program import assert_drawn, measure_program
from tests.tools.benchmarks.zoom import show_demo_and_bare_window

_MOVES: Final = 24
_STEP_PX: Final = 40
"""More than the distance between two samples."""


def measure(is_tiny: bool) -> list[Figure]:
    """Return the medians of interleaved rounds."""
    rounds = json.loads(output("pointer", "1" if is_tiny else "9"))
    bare_ms, own_ms = map(median, zip(*rounds, strict=True))
    return [Figure("Pointer move, five nodes at 1920×1080", own_ms, "ms", most=3, peer=Peer("a bare window", bare_ms))]


def _move_ms(plots: QWidget, at: QPointF) -> float:
    window = plots.window()
    at = plots.mapTo(window, at)
    state = Qt.MouseButton.NoButton, Qt.MouseButton.NoButton, Qt.KeyboardModifier.NoModifier
    started_s = time.thread_time()
    QApplication.sendEvent(
        window.windowHandle(), QMouseEvent(QEvent.Type.MouseMove, at, window.mapToGlobal(at), *state)
    )
    for _turn in range(8):  # layouts and paints post further events
        QApplication.sendPostedEvents()
    return 1_000 * (time.thread_time() - started_s)


async def _sweep_ms(plots: QWidget, start: QPointF, readout: Callable[[], object]) -> float:
    """Return the median time of a move to the right, and assert that each move changes the `readout`."""
    result = asyncio.Future[list[tuple[float, object]]]()
    points = [start + QPointF(number * _STEP_PX, 0) for number in range(_MOVES)]
    # The moves run outside this task, like real input.
    QTimer.singleShot(0, lambda: result.set_result([(_move_ms(plots, at), readout()) for at in points]))
    costs_ms, readouts = zip(*await result, strict=True)
    assert len(set(map(str, readouts))) == _MOVES, "a move did not change the readout"
    return float(median(costs_ms))


async def _run_rounds(window: MainWindow, app: Application, rounds: int) -> list[list[float]]:
    bare = await show_demo_and_bare_window(window, app)
    bare.add_cursor()
    charts = window.panels.charts
    start = QPointF(charts.width() / 5, charts.drawn[0].area.center().y())

    sweeps = (bare.view.viewport(), start, bare.cursors[0].value), (charts, start, lambda: charts.card.rows)
    costs_ms = [[await _sweep_ms(*sweep) for sweep in sweeps] for _round in range(rounds)]
    assert charts.card.isVisible()
    assert len(charts.card.rows) > 4, charts.card.rows
    assert_drawn(charts, lines=5, points=200)
    bare.view.close()
    return costs_ms


if __name__ == "__main__":
    register_plugins()
    with tempfile.TemporaryDirectory() as folder:
        demo = DemoOptions(nodes=5, seed=7, has_past=True)
        sys.exit(measure_program(Path(folder), demo, partial(_run_rounds, rounds=int(sys.argv[1]))))
