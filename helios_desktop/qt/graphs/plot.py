"""The lines of one graph, drawn by pyqtgraph. Only this module imports it, and it is imported after the first paint."""

from collections.abc import Sequence
from typing import Any, NamedTuple

import pyqtgraph as pg
from PySide6.QtCore import Qt
from PySide6.QtGui import QColor
from PySide6.QtWidgets import QFrame, QWidget

from helios_desktop.qt.graphs.samples import Polyline, widened


class ColouredLine(NamedTuple):
    """A line in pixels from the upper left corner of the plot."""

    colour: QColor
    points: Polyline
    style: Qt.PenStyle = Qt.PenStyle.SolidLine


class Plot(pg.GraphicsView):
    """A transparent area for the lines. Its parent draws everything else, and handles the mouse."""

    def __init__(self, parent: QWidget) -> None:
        super().__init__(parent, background=None)  # type: ignore[no-untyped-call]
        self.setFrameShape(QFrame.Shape.NoFrame)
        for part in (self, self.viewport()):
            part.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.setAttribute(Qt.WidgetAttribute.WA_TransparentForMouseEvents)
        self.setStyleSheet("background: transparent")
        self._box: Any = pg.ViewBox(enableMenu=False, enableMouse=False, invertY=True, defaultPadding=0)
        self._curves: list[Any] = []
        self.setCentralItem(self._box)  # type: ignore[no-untyped-call]
        self.show()

    def show_lines(self, lines: Sequence[ColouredLine]) -> None:
        """Draw these lines, the first one on top."""
        self._box.setRange(xRange=(0, self.width()), yRange=(0, self.height()), padding=0)
        while len(self._curves) < len(lines):
            curve = pg.PlotCurveItem(antialias=True, skipFiniteCheck=True)
            curve.setZValue(-len(self._curves))
            self._curves.append(curve)
            self._box.addItem(curve, ignoreBounds=True)
        for number, curve in enumerate(self._curves):
            if number < len(lines):
                colour, points, style = lines[number]
                points = widened(points, self.devicePixelRatioF())
                curve.setPen(pg.mkPen(colour, style=style))
                curve.setData(points.x, points.y, connect=points.joins)
            else:
                curve.clear()
