"""The graphs and what the user does with them: drag, wheel, pointer and keys."""

from functools import partial
from itertools import islice
from typing import Any, Final

from PySide6.QtCore import QEvent, QObject, QPointF, QSettings, Qt, QTimer, Signal
from PySide6.QtGui import (
    QCursor,
    QHideEvent,
    QKeyEvent,
    QPaintEvent,
)
from PySide6.QtWidgets import QToolTip

from helios_desktop.core.graphs.bands import Band
from helios_desktop.core.graphs.graph import GraphRow
from helios_desktop.core.graphs.samples import SpanS
from helios_desktop.core.model.timestamps import NS, EpochNs
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.timeline.fault_bars import FaultBar
from helios_desktop.qt.graphs.canvas import FIXED_LANES, GraphCanvas
from helios_desktop.qt.graphs.lanes import event_at
from helios_desktop.qt.graphs.time_range import range_after_key
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip

_REACH_PX: Final = 4
_MAX_TIP_ROWS: Final = 5
_POINTER_STEPS: Final = 100
_SETTLED_MS: Final = 200
"""The other panels follow a time range as soon as the wheel has stopped for this long."""


class GraphsPanel(GraphCanvas):
    """A `GraphCanvas`, with the same arguments, that responds to the mouse and the keyboard.

    A click pins a time, a drag selects a time range, the wheel zooms, and a double click shows the present.
    """

    event_activated = Signal(object)
    """The user clicked something that began with this event: its number in the log."""
    pointed = Signal(object)
    """The pointer is at this time (`EpochNs`); None when it left."""
    pinned = Signal(object)
    """The user pinned this time (`EpochNs`)."""
    reset = Signal()
    """The user asked for the present, and no longer for a pinned time."""
    range_selected = Signal(object)
    """The user selected this time range (`EpochNs`); None for the present."""

    def __init__(self, view: ViewContext, settings: QSettings, tasks: Tasks) -> None:
        super().__init__(view, settings, tasks)
        self._announced: SpanS | None = None
        self._settled = QTimer(self, singleShot=True, interval=_SETTLED_MS)
        self._settled.timeout.connect(self._announce_range)
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        view.navigator.changed.connect(self.redraw)
        view.navigator.present_requested.connect(self.range.reset)
        self.range.changed.connect(self._range_changed)

    def point(self, at_ns: EpochNs | None) -> None:
        """Move the pointer line and legends to `at_ns`; None for the selected or latest values."""
        if at_ns != self.pointed_ns:
            self.show_values_at(at_ns)

    def _point_at(self, at_ns: int | None) -> None:
        self.point(at_ns)
        self.pointed.emit(at_ns)

    def pin_at(self, at_ns: EpochNs) -> None:
        """Select a time, as a click does."""
        self.view.navigator.select_time(at_ns)
        self.pinned.emit(at_ns)

    def _reset(self) -> None:
        if self.pinned_ns is not None:
            self.view.navigator.select_time(None)
            self.reset.emit()
        self.range.reset()

    def _range_changed(self) -> None:
        self._point_at(None)
        self.redraw()
        self._settled.stop()
        if self.view.navigator.incident is None:  # the rows stay while the user steps through incidents
            self._settled.start()

    def _announce_range(self) -> None:
        selected = self.range.selected
        if selected != self._announced:
            self._announced = selected
            self.range_selected.emit(None if selected is None else tuple(round(at_s * NS) for at_s in selected))

    def paintEvent(self, event: QPaintEvent) -> None:
        """Load pyqtgraph after the first paint."""
        super().paintEvent(event)
        if self.stack is None and self.view.source is not None:
            QTimer.singleShot(0, self, self.load_pyqtgraph)

    def load_pyqtgraph(self) -> None:
        """Import pyqtgraph and create `stack`, unless it exists. The first paint with a source schedules this call."""
        from helios_desktop.qt.graphs.stack import GraphStack  # noqa: PLC0415 - pyqtgraph is slow to import

        if self.stack is None:
            self.stack = GraphStack(self)
            box = self.stack.box
            box.scene().sigMouseMoved.connect(partial(self._hover, box))
            box.clicked.connect(partial(self._click, box))
            box.double_clicked.connect(self._reset)
            box.selected.connect(self.range.select)
            self.stack.viewport().installEventFilter(self)
            self.stack.lower()  # the menus take the mouse
            self.redraw()

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Show the latest values again when the pointer leaves the plots. The mouse acts on what is drawn."""
        if event.type() is QEvent.Type.Leave:
            self._point_at(None)
            self.setToolTip("")
        elif event.isInputEvent() and self._is_stale:
            self.refresh()
        return False

    def hideEvent(self, event: QHideEvent) -> None:
        """Forget the pointer."""
        super().hideEvent(event)
        self._point_at(None)

    # Mouse and keyboard

    def graph_at(self, at: QPointF) -> GraphRow | None:
        """Return the graph at the height of a point in the panel's coordinates; None if there is no plot."""
        return next((placed.graph for placed in self.drawn if placed.area.top() <= at.y() < placed.area.bottom()), None)

    def _hover(self, box: Any, at: QPointF) -> None:
        at_ns, lane = box.place(at)
        self._point_at(self.visible_time(self._sample_time(at_ns, at)))
        self.setToolTip(plain_tip(self._tip(at_ns, lane, self.graph_at(at))))
        if QToolTip.isVisible():  # the values follow the pointer
            QToolTip.showText(QCursor.pos(), self.toolTip(), self)

    def _click(self, box: Any, at: QPointF) -> None:
        """Pin a time, and select the event there."""
        at_ns, lane = box.place(at)
        self.pin_at(self._sample_time(at_ns, at))
        if (number := self._event_at(at_ns, lane)) is not None:
            self.event_activated.emit(number)

    def _sample_time(self, at_ns: int, at: QPointF) -> int:
        """Snap to a sample, but not across the visible beginning or end of a fault or a band."""
        graph = self.graph_at(at)
        sample_ns = graph.sample_time(at_ns) if graph and self.visible_time(at_ns) else at_ns
        first_ns, last_ns = sorted((at_ns, sample_ns))
        spans: list[FaultBar | Band] = [*self._style.faults, *self._style.bands]
        edges_ns = (edge_ns for span in spans for edge_ns in (span.since_ns, span.until_ns) if edge_ns)
        is_near = self._is_near(at_ns, sample_ns, sample_ns)
        return sample_ns if is_near or not any(first_ns <= edge_ns <= last_ns for edge_ns in edges_ns) else at_ns

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Arrows move the selected time, and with Shift the range; plus and minus zoom, and 0 resets."""
        view, key = (self.scale.since_ns / NS, self.scale.until_ns / NS), event.key()
        is_shifted = event.modifiers() & Qt.KeyboardModifier.ShiftModifier
        if key == Qt.Key.Key_Escape and self.shown.enlarged is not None:
            self.enlarge(None)
        elif key in (Qt.Key.Key_0, Qt.Key.Key_Home):
            self._reset()
        elif key in (Qt.Key.Key_Left, Qt.Key.Key_Right) and not is_shifted:
            step_ns = self.scale.span_ns // _POINTER_STEPS * (1 if key == Qt.Key.Key_Right else -1)
            at_ns = (self.visible_time(self.pinned_ns) or self.scale.until_ns) + step_ns
            sample_ns = next((graph.sample_time(at_ns) for graph in self.graphs), at_ns)
            at_ns = sample_ns if abs(sample_ns - at_ns) < abs(step_ns) // 2 else at_ns
            self._point_at(None)
            self.pin_at(min(max(at_ns, self.scale.since_ns), self.scale.until_ns))
        elif (moved := range_after_key(key, view)) is not None:
            self.range.select(*moved)
        else:
            super().keyPressEvent(event)

    def _tip(self, at_ns: int, lane: int, graph: GraphRow | None) -> str:
        """Return the tool tip: a role, a fault, a note, or what a graph shows."""
        is_lane, node = self._lane_at(lane)
        if at_ns < self.scale.since_ns:  # in the gutter
            return f"{graph.definition.title}\n{graph.definition.explanation}".strip() if graph else node or ""
        if is_lane:
            return self.lanes.tip(node, at_ns, self.view.times)
        bars = (
            bar for bar in self._style.faults if self._is_near(at_ns, bar.since_ns, bar.until_ns or self.data.now_ns)
        )
        rows = sorted((row for bar in bars for row in bar.rows), key=lambda row: not row.covers(at_ns))
        words = [f"{row.text} {row.duration}".strip() for row in rows[:_MAX_TIP_ROWS]]
        if graph is not None:
            words += (marker.text for marker in self._style.markers if self._is_near(at_ns, marker.at_ns, marker.at_ns))
            bands = (band for band in self._style.bands if self._is_near(at_ns, band.since_ns, band.until_ns))
            words += (band.text or "No data" for band in islice(bands, 1))
            words += (f"{name}: {graph.definition.value_text(value)}" for name, value in graph.current.items())
            words = words or ["Turned off" if graph.reading.value else "No data"]
        return "\n".join(words)

    def _event_at(self, at_ns: int, lane: int) -> int | None:
        source, (is_lane, node) = self.view.source, self._lane_at(lane)
        start_ns = self.lanes.start_ns(node, at_ns) if is_lane else None
        return None if source is None or start_ns is None else event_at(source.log, start_ns, node)

    def _lane_at(self, number: int) -> tuple[bool, str | None]:
        """Return whether a lane of roles has this number, and its node; None for the lane *Leader*."""
        lane = dict(enumerate(self.node_lanes, len(FIXED_LANES))).get(number)
        return (number == 0, None) if lane is None else (True, lane.node)

    def _is_near(self, at_ns: int, since_ns: int, until_ns: int) -> bool:
        return max(since_ns - at_ns, at_ns - until_ns) <= _REACH_PX * self.scale.span_ns / self.scale.width_px
