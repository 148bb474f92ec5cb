"""The graphs and what the user does with them: drag, wheel, pointer and keys."""

import math
from typing import Final

from PySide6.QtCore import QEvent, QObject, QPoint, QPointF, QRect, QSettings, Qt, QTimer, Signal
from PySide6.QtGui import QColor, QHideEvent, QKeyEvent, QMouseEvent, QPainter, QPaintEvent, QResizeEvent, QWheelEvent
from PySide6.QtWidgets import QToolTip, QWidget

from helios_desktop.core.graphs.graph import GraphRow
from helios_desktop.core.graphs.periods import IncidentMark
from helios_desktop.core.graphs.samples import Span
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.graphs.canvas import GraphCanvas
from helios_desktop.qt.graphs.lanes import event_at
from helios_desktop.qt.graphs.painting import draw_marker
from helios_desktop.qt.graphs.time_range import range_after_key
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip

_DRAG_PX: Final = 4
_REACH_PX: Final = 4
_POINTER_STEPS: Final = 100
_WHEEL_STEP: Final = 120
_SETTLED_MS: Final = 200
"""The other panels follow a time range as soon as the wheel has stopped for this long."""


class GraphsPanel(GraphCanvas):
    """A click pins a time, a drag selects a time range, the wheel zooms, and a double click shows the present."""

    event_activated = Signal(object)
    """The user clicked something that began with this event: its number in the log."""
    pointed = Signal(object)
    """The pointer is at this time, in epoch nanoseconds; None when it left."""
    pinned = Signal(object)
    """The user pinned this time, in epoch nanoseconds."""
    reset = Signal()
    """The user asked for the present, and no longer for a pinned time."""
    range_selected = Signal(object)
    """The user selected this time range, in epoch nanoseconds; None for the present."""

    def __init__(self, view: ViewContext, settings: QSettings) -> None:
        super().__init__(view, settings)
        self._pressed: QPointF | None = None
        self._panned: TimeScale | None = None
        self._announced: Span | None = None
        self._overlay = _Overlay(self)
        self._settled = QTimer(self, singleShot=True, interval=_SETTLED_MS)
        self._settled.timeout.connect(self._announce_range)
        self.setMouseTracking(True)
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self.plot_added.connect(self._overlay.raise_)
        view.navigator.changed.connect(self.redraw)
        view.navigator.present_requested.connect(self.range.reset)
        view.navigator.present_requested.connect(self.unpin)
        self.range.changed.connect(self._range_changed)

    def point(self, at_ns: int | None) -> None:
        """Show the values at a time that another panel points at; None for the latest ones."""
        if at_ns != self.pointed_ns:
            self._overlay.move_pointer()
            self.read(at_ns)
            self._overlay.move_pointer()

    def _point_at(self, at_ns: int | None) -> None:
        self.point(at_ns)
        self.pointed.emit(at_ns)

    def unpin(self) -> None:
        """Pin no time."""
        self.pin(None)

    def _pin_at(self, at_ns: int) -> None:
        self.pin(at_ns)
        self.pinned.emit(at_ns)

    def _reset(self) -> None:
        if self.pinned_ns is not None:
            self.unpin()
            self.reset.emit()
        self.range.reset()

    def _range_changed(self) -> None:
        self._point_at(None)
        self.redraw()
        self._settled.start()

    def _announce_range(self) -> None:
        selected = self.range.selected
        if selected != self._announced and self.focus is None:  # the rows stay while the user steps through them
            self._announced = selected
            self.range_selected.emit(None if selected is None else tuple(round(at_s * NS) for at_s in selected))

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Resize the overlay too."""
        super().resizeEvent(event)
        self._overlay.setGeometry(self.rect())

    def hideEvent(self, event: QHideEvent) -> None:
        """Forget the pointer."""
        super().hideEvent(event)
        self._point_at(None)

    # Mouse and keyboard

    def graph_at(self, at: QPointF) -> GraphRow | None:
        """Return the graph at this position, or None."""
        return next(
            (graph for graph in self.graphs if self.area_of(graph).top() <= at.y() < self.area_of(graph).bottom()), None
        )

    def time_at(self, x: float) -> int:
        """Return the time at this position."""
        return self.scale.at(x - self.gutter)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Remember where a click or a drag begins."""
        at = event.position()
        if event.button() == Qt.MouseButton.LeftButton and self.gutter <= at.x() <= self.axis_area.right():
            self._pressed, self._panned = at, self.scale if self.axis_area.contains(at) else None

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        """Show the values at the pointer, or what the drag selects."""
        at = event.position()
        if self._pressed is not None and abs(at.x() - self._pressed.x()) >= _DRAG_PX:
            if (scale := self._panned) is not None:
                shift_ns = (self._pressed.x() - at.x()) / scale.width_px * scale.span_ns
                self.range.select((scale.since_ns + shift_ns) / NS, (scale.until_ns + shift_ns) / NS)
                return
            self._overlay.show_selection(self._pressed.x(), min(max(self.gutter, at.x()), self.axis_area.right()))
        self._point_at(self.time_at(at.x()) if self.gutter <= at.x() <= self.axis_area.right() else None)
        self.setCursor(Qt.CursorShape.OpenHandCursor if self.axis_area.contains(at) else Qt.CursorShape.ArrowCursor)
        self.setToolTip(plain_tip(self.tip_at(at)))
        if QToolTip.isVisible():  # the values follow the pointer
            QToolTip.showText(event.globalPosition().toPoint(), self.toolTip(), self)

    def mouseReleaseEvent(self, event: QMouseEvent) -> None:
        """Select a time range, or pin a time and select the event there."""
        pressed, self._pressed = self._pressed, None
        self._overlay.show_selection(0, 0)
        if pressed is None or self._panned is not None or event.button() != Qt.MouseButton.LeftButton:
            return
        if abs(event.position().x() - pressed.x()) >= _DRAG_PX:
            start_ns, end_ns = sorted((self.time_at(pressed.x()), self.time_at(event.position().x())))
            self.range.select(start_ns / NS, end_ns / NS)
            return
        self._pin_at(self.time_at(pressed.x()))
        number = self._event_at(pressed)
        if number is not None:
            self.event_activated.emit(number)

    def mouseDoubleClickEvent(self, _event: QMouseEvent) -> None:
        """Show the present again."""
        self._pressed = None
        self._reset()

    def leaveEvent(self, _event: QEvent) -> None:
        """Show the latest values again."""
        self._point_at(None)

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Forget the pointer when it enters a table or a menu, which take its moves."""
        if event.type() is QEvent.Type.Enter:
            self._point_at(None)
        return False

    def wheelEvent(self, event: QWheelEvent) -> None:
        """Zoom around the pointer; move with a horizontal wheel."""
        delta = event.angleDelta()
        start_s, end_s = self.scale.since_ns / NS, self.scale.until_ns / NS
        if delta.x():
            shift_s = -delta.x() / _WHEEL_STEP * (end_s - start_s) / 10
            self.range.select(start_s + shift_s, end_s + shift_s)
        elif delta.y():
            at_s = self.time_at(event.position().x()) / NS
            factor = 0.8 ** (delta.y() / _WHEEL_STEP)
            self.range.select(at_s - (at_s - start_s) * factor, at_s + (end_s - at_s) * factor)
        event.accept()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Arrows move the range, with Shift the pointer, which Enter pins; plus and minus zoom, 0 and Escape reset."""
        view, key = (self.scale.since_ns / NS, self.scale.until_ns / NS), event.key()
        is_shifted = event.modifiers() & Qt.KeyboardModifier.ShiftModifier
        is_own_range = self.range.selected is not None and not self.view.is_past_incident
        if key == Qt.Key.Key_Escape and self.enlarged is not None:
            self.enlarge(None)
        elif key == Qt.Key.Key_Escape and self.visible_time(self.pinned_ns):
            self.unpin()
        elif key in (Qt.Key.Key_0, Qt.Key.Key_Home) or (key == Qt.Key.Key_Escape and is_own_range):
            self._reset()
        elif key in (Qt.Key.Key_Return, Qt.Key.Key_Enter) and self.pointed_ns is not None:
            self._pin_at(self.pointed_ns)
        elif key in (Qt.Key.Key_Left, Qt.Key.Key_Right) and is_shifted:
            step_ns = self.scale.span_ns // _POINTER_STEPS * (1 if key == Qt.Key.Key_Right else -1)
            at_ns = (self.pointed_ns or self.scale.until_ns) + step_ns
            self._point_at(min(max(at_ns, self.scale.since_ns), self.scale.until_ns))
        elif (moved := range_after_key(key, view)) is not None:
            self.range.select(*moved)
        else:
            super().keyPressEvent(event)

    def tip_at(self, at: QPointF) -> str:
        """Return the tool tip for this position: a role, a note, an incident, or what a graph shows."""
        is_lane, node = self._lane_at(at)
        if is_lane:
            return self.lanes.tip(node, self.time_at(at.x()), self.view.times) if at.x() >= self.gutter else node or ""
        for note in self.notes:
            if self.visible_time(note.at_ns) and abs(self.gutter + self.scale.x_of(note.at_ns) - at.x()) <= _REACH_PX:
                return note.text or "Bookmark"
        mark = self._mark_at(at.x())
        graph = self.graph_at(at)
        if mark is not None:
            return mark.incident.text()
        if graph is None or at.x() > self.axis_area.right():
            return ""
        if at.x() >= self.gutter:
            return "\n".join(f"{name}: {graph.definition.value_text(value)}" for name, value in graph.current.items())
        return f"{graph.definition.title}\n{graph.definition.explanation}".strip()

    def _event_at(self, at: QPointF) -> int | None:
        source = self.view.source
        is_lane, node = self._lane_at(at)
        if source is not None and is_lane:
            start_ns = self.lanes.start_ns(node, self.time_at(at.x()))
            return None if start_ns is None else event_at(source.log, start_ns, node)
        mark = self._mark_at(at.x())
        return None if mark is None else mark.number

    def _lane_at(self, at: QPointF) -> tuple[bool, str | None]:
        """Return whether there is a lane at this position, and its node; None for the lane of the cluster."""
        row = math.floor((at.y() - self.marks_px) * len(self.lane_rows) / (self.lanes_px - self.marks_px))
        if not 0 <= row < len(self.lane_rows):
            return False, None
        lane = self.lane_rows[row]
        return True, None if lane is None else lane.node

    def _mark_at(self, x: float) -> IncidentMark | None:
        near = [
            (abs(self.gutter + self.scale.x_of(marker.at_ns) - x), -number, mark)
            for number, (mark, marker) in enumerate(self.marks)
        ]
        distance, _number, found = min(near, default=(math.inf, 0, None), key=lambda item: item[:2])
        return found if distance <= _REACH_PX else None


class _Overlay(QWidget):
    """The pointer and the selection, above the lines. Moving them repaints nothing else."""

    def __init__(self, panel: GraphsPanel) -> None:
        super().__init__(panel)
        self._panel = panel
        self._selection = QRect()
        self.setAttribute(Qt.WidgetAttribute.WA_TransparentForMouseEvents)

    def _x_of(self, at_ns: int | None) -> int | None:
        at_ns = self._panel.visible_time(at_ns)
        return None if at_ns is None else self._panel.gutter + round(self._panel.scale.x_of(at_ns))

    def move_pointer(self) -> None:
        """Repaint where the pointer is. Call it before and after a move."""
        x, top = self._x_of(self._panel.pointed_ns), round(self._panel.axis_area.top())
        if x is not None:
            self.update(x - 1, 0, 3, top)

    def show_selection(self, start: float, end: float) -> None:
        """Draw a selection between these positions."""
        before = self._selection
        self._selection = QRect(QPoint(round(min(start, end)), 0), QPoint(round(max(start, end)), self.height()))
        if start == end:
            self._selection = QRect()
        self.update(before.united(self._selection))

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the selection, the pointer and the pinned time."""
        painter, theme = QPainter(self), self._panel.view.theme
        bottom = self._panel.axis_area.top()
        if not self._selection.isEmpty():
            fill = QColor(theme.accent)
            fill.setAlphaF(0.2)
            painter.fillRect(self._selection.intersected(QRect(0, 0, self.width(), round(bottom))), fill)
        for at_ns, colour in ((self._panel.pointed_ns, theme.text_tertiary), (self._panel.pinned_ns, theme.accent)):
            if (x := self._x_of(at_ns)) is not None:
                draw_marker(painter, x, 0, bottom, colour)
