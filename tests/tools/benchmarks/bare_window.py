"""The baseline for frames and idling: PySide6 and pyqtgraph alone.

`python -m tests.tools.benchmarks.bare_window WIDTH HEIGHT LINES...` redraws it every second until it is killed.
"""

import sys
import time
from collections.abc import Sequence
from typing import Any, Final

import numpy as np
import pyqtgraph as pg
from PySide6.QtCore import QPointF, QSize, QTimer
from PySide6.QtWidgets import QApplication

_SAMPLES: Final = 300


class BareWindow:
    """Linked plots of five minutes, with the given number of lines in each."""

    def __init__(self, size: QSize, line_counts: Sequence[int]) -> None:
        library: Any = pg  # pyqtgraph has no types
        self.view = library.GraphicsLayoutWidget()
        self._plots = [
            self.view.addPlot(row, 0, axisItems={"bottom": library.DateAxisItem()}) for row in range(len(line_counts))
        ]
        self._curves: list[Any] = []
        self._random = np.random.default_rng(1)
        for plot, count in zip(self._plots, line_counts, strict=True):
            self._curves += (plot.plot(pen=(number, count), antialias=True) for number in range(count))
            plot.setYRange(0, 6)
            plot.setMouseEnabled(y=False)
        for plot in self._plots[:-1]:
            plot.hideAxis("bottom")
            plot.setXLink(self._plots[-1])

        self.redraw()
        self.view.resize(size)
        self.view.show()

    @property
    def points(self) -> int:
        """The number of points in all lines."""
        return len(self._curves) * _SAMPLES

    def add_cursor(self) -> None:
        """Add a line to each plot that follows the pointer, as in pyqtgraph's crosshair example."""
        library: Any = pg
        self.cursors = [library.InfiniteLine() for _plot in self._plots]
        for plot, cursor in zip(self._plots, self.cursors, strict=True):
            plot.addItem(cursor, ignoreBounds=True)
        self.view.scene().sigMouseMoved.connect(self._move_cursor)

    def _move_cursor(self, at: QPointF) -> None:
        for cursor in self.cursors:
            cursor.setValue(self._plots[0].vb.mapSceneToView(at).x())

    def redraw(self) -> None:
        """Scroll to the current time, with new samples."""
        times_s = time.time() - np.arange(_SAMPLES)[::-1]
        for curve in self._curves:
            curve.setData(times_s, 3 + self._random.random(_SAMPLES) / 2)
        self._plots[-1].setXRange(times_s[0], times_s[-1])


if __name__ == "__main__":
    app = QApplication([])
    width, height, *counts = map(int, sys.argv[1:])
    window = BareWindow(QSize(width, height), counts)
    timer = QTimer(interval=1_000)
    timer.timeout.connect(window.redraw)
    timer.start()
    print(window.points, flush=True)
    app.exec()
