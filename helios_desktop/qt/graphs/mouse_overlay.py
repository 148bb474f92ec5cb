"""Graph overlay that handles mouse input and draws the cursor and selection."""

import math
from collections.abc import Sequence
from typing import Any, Final

import pyqtgraph as pg
from PySide6.QtCore import QPointF, Qt, Signal
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.style.theme import Theme
from helios_protocol.timestamps import NS, EpochNs

_WHEEL_STEP: Final = 120
_MAX_STEPS: Final = 50
"""Maximum wheel steps per event. Devices may report arbitrary deltas, which could overflow the zoom factor."""


class MouseOverlay(pg.ViewBox):
    """Overlay on the swimlanes and plots that maps mouse input to times, and draws the cursor and selection.

    The x coordinate is in epoch seconds, and y is the lane index from the top. Dragging or scrolling emits `selected`
    with the start and end of the new range.
    """

    clicked = Signal(QPointF)
    """Emitted with the clicked point, in scene coordinates."""
    double_clicked = Signal()
    selected = Signal(float, float)

    def __init__(self) -> None:
        super().__init__(enableMenu=False, defaultPadding=0, invertY=True)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        self.setZValue(1)
        self._lines: list[Any] = [pg.InfiniteLine(), pg.InfiniteLine()]  # cursor and selected time
        self._selection: Any = pg.LinearRegionItem(movable=False, pen=pg.mkPen(None))
        self._selection.setOpacity(0.2)
        for item in (self._selection, *self._lines):
            self.addItem(item, ignoreBounds=True)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
            item.hide()

    def show_times(self, times_ns: Sequence[EpochNs | None], theme: Theme) -> None:
        """Move the vertical lines that mark the cursor and the selected time.

        Args:
            times_ns: The pair `(cursor time, selected time)`. None hides the corresponding line.
            theme: The colour theme.
        """
        colours = (theme.text_tertiary, theme.accent)
        for line, at_ns, colour in zip(self._lines, times_ns, colours, strict=True):
            line.setVisible(at_ns is not None)
            line.setValue((at_ns or 0) / NS)
            line.setPen(colour)
        self._selection.setBrush(theme.accent)

    def place(self, at: QPointF) -> tuple[EpochNs, int]:
        """Return (time, swimlane index) for a point in scene coordinates.

        The top lane has the index 0. Neither value is clamped: the time might be out of view, and the lane might not
        exist.
        """
        point = self.mapSceneToView(at)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        return round(point.x() * NS), math.floor(point.y())

    def _seconds_at(self, at: QPointF) -> float:
        at_ns, _lane = self.place(at)
        return at_ns / NS

    def mouseClickEvent(self, event: Any) -> None:
        """Emit `clicked` or `double_clicked`."""
        event.accept()
        if event.double():
            self.double_clicked.emit()
        else:
            self.clicked.emit(event.scenePos())

    def mouseDragEvent(self, event: Any, axis: int | None = None) -> None:
        """Select a time range, or pan if the drag started on the time axis."""
        event.accept()
        start_s, end_s = self.viewRange()[0]  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        press = event.buttonDownScenePos()
        pointer = event.scenePos()
        pressed_s = self._seconds_at(press)
        at_s = self._seconds_at(pointer)
        self._selection.setRegion((pressed_s, min(max(start_s, at_s), end_s)))
        self._selection.setVisible(axis is None and not event.isFinish())

        if axis is not None:
            last_s = self._seconds_at(event.lastScenePos())
            self.selected.emit(start_s + last_s - at_s, end_s + last_s - at_s)
        elif event.isFinish():
            if abs(pointer.x() - press.x()) < QApplication.startDragDistance():
                self.clicked.emit(press)
            else:
                self.selected.emit(*self._selection.getRegion())

    def wheelEvent(self, event: Any, axis: int | None = None) -> None:
        """Zoom around the cursor, or pan on horizontal scrolling."""
        start_s, end_s = self.viewRange()[0]  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        steps = max(-_MAX_STEPS, min(event.delta() / _WHEEL_STEP, _MAX_STEPS))
        if event.orientation() is Qt.Orientation.Horizontal:
            shift_s = -steps * (end_s - start_s) / 10
            self.selected.emit(start_s + shift_s, end_s + shift_s)
        elif steps:
            at_s = self._seconds_at(event.scenePos())
            factor = 0.8**steps
            self.selected.emit(at_s - (at_s - start_s) * factor, at_s + (end_s - at_s) * factor)
        event.accept()
