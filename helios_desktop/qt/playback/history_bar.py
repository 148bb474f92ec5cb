"""The history bar: the number of events over time. A click, a drag or an arrow key starts a replay at that time."""

from collections.abc import Callable, Sequence
from typing import Final

from PySide6.QtCore import QElapsedTimer, QEvent, QPoint, QRect, QRectF, Qt, Signal
from PySide6.QtGui import (
    QContextMenuEvent,
    QHelpEvent,
    QKeyEvent,
    QMouseEvent,
    QPainter,
    QPaintEvent,
    QPen,
    QWheelEvent,
)
from PySide6.QtWidgets import QMenu, QToolTip, QWidget

from helios_desktop.core.graphs.time_axis import MIN_SPAN_NS, TimeScale
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.overview import RecordingOverview
from helios_desktop.qt.playback.history_painting import HistoryScene, Range, paint_history
from helios_desktop.qt.playback.history_text import describe_time
from helios_desktop.qt.playback.overview_loader import OverviewLoader, OverviewRequest, OverviewResult
from helios_desktop.qt.style.measures import HISTORY, MARGIN, measures_for
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip

MIN_VIEW_NS: Final = 60 * NS
"""The range that is shown of a new recording."""
MAX_GRAPH_RANGES: Final = 24
"""The visible range is at most this multiple of that of the graphs, unless it needs more to include theirs."""
ZOOM: Final = 1.5
_STEP: Final = 0.01
_PAGE: Final = 0.1
_REACH_PX: Final = 4
_MIN_RELOAD_MS: Final = 2_000
_MAX_RELOAD_MS: Final = 10_000
_PARTS: Final = 60
"""A recording is read again when it has grown by 1/60 of its length, which is a few pixels."""


class HistoryBar(QWidget):
    """Hidden until the recording is twice as long as the range of the graphs, except in a replay.

    Times are epoch nanoseconds, which no `int` signal can carry.

    Shift with a drag or an arrow selects a range for reports and bookmarks; Escape clears it.
    Call `close_files` at the end.
    """

    notes_read = Signal()

    def __init__(
        self, view: ViewContext, graph_range: Callable[[], Range], incidents: Callable[[], Sequence[Incident]]
    ) -> None:
        """Create the bar. Each of the `incidents` gets a mark that can be clicked."""
        super().__init__()
        self._view = view
        self._graph_range = graph_range
        self._incidents = incidents
        self._loader = OverviewLoader(self)
        self._since_load = QElapsedTimer()
        self._loaded: OverviewResult | None = None
        self._zoom: Range | None = None
        self._range: Range | None = None
        self._range_from: int | None = None
        self._drawn: tuple[object, ...] = ()
        self._shown: Range = (0, MIN_VIEW_NS)
        self._graphs: Range = (0, 0)
        self._loaded_range: Range = (0, 0)
        self._mark_x: float | None = None  # where the mouse was pressed on an incident
        self._build()

    # What is shown

    def _follow_source(self) -> None:
        source = self._view.source
        path = None if source is None else source.recording_path
        if self._loaded is not None and self._loaded.request.path != path:
            self._loaded = self._zoom = self._range = self._range_from = None
            self._drawn = ()
            self.notes_read.emit()
        self._since_load.invalidate()
        self._show_if_useful()

    def _show_if_useful(self) -> None:
        source, overview, (since_ns, until_ns) = self._view.source, self.overview, self._graph_range()
        is_long = overview is not None and self._end_ns - overview.first_ns >= 2 * (until_ns - since_ns)
        self.setVisible(source is not None and source.recording_path is not None and (is_long or self._view.is_replay))

    def reload(self) -> None:
        """Read the file again now, for example after a bookmark was added."""
        self._since_load.invalidate()
        self.refresh()

    def close_files(self) -> None:
        """Close the recording."""
        self._loader.close()

    @property
    def overview(self) -> RecordingOverview | None:
        """The overview of the recording; None until it was read."""
        return None if self._loaded is None else self._loaded.overview

    @property
    def notes(self) -> Sequence[Note]:
        """The bookmarks and notes of the recording."""
        return () if self._loaded is None else self._loaded.notes

    @property
    def selected_range(self) -> Range | None:
        """The range that the user selected."""
        return self._range

    @property
    def whole(self) -> Range:
        """From the first recorded time to the last, or to the present while recording continues."""
        replay, overview, last_ns = self._view.replay, self.overview, self._end_ns
        first_ns = last_ns if replay is None else replay.first_ns
        if overview is not None:
            first_ns, last_ns = overview.first_ns, max(last_ns, overview.last_ns)
        return min(first_ns, last_ns - MIN_VIEW_NS), last_ns

    @property
    def shown_range(self) -> Range:
        """The visible range: as the user zoomed, or a multiple of the range of the graphs that includes it."""
        if self._zoom is not None:
            return self._zoom
        first_ns, last_ns = self.whole
        since_ns, until_ns = self._graph_range()
        graphs_ns = max(1, until_ns - since_ns)
        now_ns = self._view.now_ns if self._view.is_replay else last_ns
        needed = 2 * max(now_ns - since_ns, until_ns - now_ns) // graphs_ns + 1
        # Whole ranges of the graphs, so that the scale of a short recording does not change all the time.
        times = min(max(MAX_GRAPH_RANGES, needed), -((first_ns - last_ns) // graphs_ns))
        length_ns = max(MIN_VIEW_NS, times * graphs_ns)
        if self._view.is_replay:
            length_ns = min(length_ns, last_ns - first_ns)
            middle_ns = min(max(self._view.now_ns, first_ns + length_ns // 2), last_ns - length_ns // 2)
            return middle_ns - length_ns // 2, middle_ns - length_ns // 2 + length_ns
        return last_ns - length_ns, last_ns

    @property
    def scale(self) -> TimeScale:
        """Maps times to positions from the left end of the bar, as it was drawn last."""
        return TimeScale(*self._shown, max(1, self.width() - self._left - MARGIN))

    @property
    def _left(self) -> int:
        return MARGIN + measures_for(self.window().width()).gutter

    @property
    def _end_ns(self) -> int:
        """The present, or the end of an opened recording."""
        live, replay = self._view.live, self._view.replay
        return live.now_ns() if live is not None else 0 if replay is None else replay.last_ns

    def refresh(self) -> None:
        """Draw what changed, and read the recording again if it is time."""
        source = self._view.source
        if source is None or source.recording_path is None:
            return
        shown = self.shown_range
        if self._is_due(shown):
            self._since_load.start()
            state = None if self._view.live is None else self._view.live.state
            # A replay moves in both directions.
            more_ns = (shown[1] - shown[0]) // 2 if self._view.is_replay else 0
            self._loaded_range = shown[0] - more_ns, shown[1] + more_ns
            self._loader.load(OverviewRequest(source.recording_path, self._loaded_range, state))
        self._show_if_useful()
        shown, graphs = self.shown_range, self._graph_range()  # the file may have been read already
        positions: tuple[int, ...] = ()
        if self._view.is_replay or self._view.is_paused:
            pixel_ns = (shown[1] - shown[0]) / self.scale.width_px
            positions = tuple(round(at_ns / pixel_ns) for at_ns in (shown[0], *graphs, self._view.now_ns))
        # While it follows the present, it moves only when the recording was read again.
        lengths_ms = tuple(round((until_ns - since_ns) / 1_000_000) for since_ns, until_ns in (shown, graphs))
        drawn = (lengths_ms, positions, self._zoom)
        if drawn != self._drawn:
            self._drawn, self._shown, self._graphs = drawn, shown, graphs
            self.setAccessibleDescription(self._describe(self._view.now_ns))
            self.update()

    def _is_due(self, shown: Range) -> bool:
        slack_ns = (shown[1] - shown[0]) // _PARTS
        is_missing = shown[0] < self._loaded_range[0] - slack_ns or (
            self._view.is_replay and shown[1] > self._loaded_range[1] + slack_ns
        )
        if is_missing or not self._since_load.isValid():
            return True
        overview = self.overview
        if overview is None or not overview.is_whole:
            return self._since_load.elapsed() >= _MIN_RELOAD_MS
        grown_ms = (self._end_ns - overview.first_ns) // 1_000_000
        every_ms = min(max(_MIN_RELOAD_MS, grown_ms // _PARTS), _MAX_RELOAD_MS)
        return self._view.live is not None and self._since_load.elapsed() >= every_ms

    def _show_overview(self, loaded: OverviewResult) -> None:
        source = self._view.source
        if source is not None and loaded.request.path == source.recording_path:
            self._loaded, self._drawn = loaded, ()
            self.notes_read.emit()
            self.refresh()

    def _describe(self, at_ns: int) -> str:
        return describe_time(at_ns, self.overview, self.notes, self.scale, self._view.times)

    # What the user does

    def _seek(self, at_ns: int) -> None:
        first_ns, last_ns = self.whole
        at_ns = min(max(at_ns, first_ns), last_ns)
        if self._zoom is not None and not self._zoom[0] <= at_ns <= self._zoom[1]:
            self._set_scale(self.scale.moved(at_ns - sum(self._zoom) // 2, self.whole))
        self._view.navigator.seek(at_ns)

    def _set_range(self, chosen: Range | None) -> None:
        self._range = None if chosen is not None and chosen[1] - chosen[0] < MIN_SPAN_NS else chosen
        self.update()

    def _extend(self, at_ns: int) -> None:
        """Select from the start of the range until this time."""
        if self._range_from is None:
            self._range_from = self._view.now_ns
        self._set_range((min(self._range_from, at_ns), max(self._range_from, at_ns)))

    def _set_scale(self, scale: TimeScale | None) -> None:
        self._zoom = None if scale is None else (scale.since_ns, scale.until_ns)
        self.reload()
        self.update()

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Show the incident of a mark, go to that time, or begin a range."""
        if self.overview is None or event.button() is not Qt.MouseButton.LeftButton:
            return
        at_ns = self.scale.at(event.position().x() - self._left)
        self._mark_x = None
        if event.modifiers() & Qt.KeyboardModifier.ShiftModifier:
            self._range_from = at_ns
            self._set_range(None)
        elif (incident := self._incident_at(event.position().x())) is not None:
            self._range_from, self._mark_x = None, event.position().x()
            self._view.navigator.open_incident(incident)
        else:
            self._range_from = None
            self._seek(at_ns)

    def _incident_at(self, x: float) -> Incident | None:
        def distance_px(incident: Incident) -> float:
            return abs(self._left + self.scale.x_of(incident.since_ns) - x)

        nearest = min(self._incidents(), key=distance_px, default=None)
        return nearest if nearest is not None and distance_px(nearest) <= _REACH_PX else None

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        """Follow the drag."""
        if self.overview is None or not event.buttons() & Qt.MouseButton.LeftButton:
            return
        if self._mark_x is not None and abs(event.position().x() - self._mark_x) <= _REACH_PX:
            return  # a click, and no drag
        self._mark_x = None
        at_ns = self.scale.at(event.position().x() - self._left)
        if self._range_from is None:
            self._seek(at_ns)
        else:
            self._extend(at_ns)

    def wheelEvent(self, event: QWheelEvent) -> None:
        """Zoom around the pointer; sideways, or with Shift, move."""
        turns, sideways = event.angleDelta().y() / 120, event.angleDelta().x() / 120
        if event.modifiers() & Qt.KeyboardModifier.ShiftModifier:
            turns, sideways = 0, sideways or turns
        scale = self.scale
        if sideways:
            self._set_scale(scale.moved(round(-sideways * scale.span_ns * _PAGE), self.whole))
        elif turns:
            self._set_scale(scale.zoomed(ZOOM**turns, scale.at(event.position().x() - self._left), self.whole))
        event.accept()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Seek with the arrow keys (1 % of the visible range), Page (10 %), Home and End; zoom with +, - and 0."""
        step_ns, page_ns = (round(part * self.scale.span_ns) for part in (_STEP, _PAGE))
        is_range = bool(event.modifiers() & Qt.KeyboardModifier.ShiftModifier)
        edge_ns = self._edge() if is_range else self._view.now_ns
        configs = {
            Qt.Key.Key_Left: edge_ns - step_ns,
            Qt.Key.Key_Down: edge_ns - step_ns,
            Qt.Key.Key_Right: edge_ns + step_ns,
            Qt.Key.Key_Up: edge_ns + step_ns,
            Qt.Key.Key_PageUp: edge_ns - page_ns,
            Qt.Key.Key_PageDown: edge_ns + page_ns,
            Qt.Key.Key_Home: self.whole[0],
            Qt.Key.Key_End: self.whole[1],
        }
        key = Qt.Key(event.key())
        if key in configs and self.overview is not None:
            if is_range:
                self._extend(min(max(configs[key], self.whole[0]), self.whole[1]))
            else:
                self._range_from = None
                self._seek(configs[key])
        elif key in (Qt.Key.Key_Plus, Qt.Key.Key_Equal):
            self._set_scale(self.scale.zoomed(ZOOM, self._view.now_ns, self.whole))
        elif key == Qt.Key.Key_Minus:
            self._set_scale(self.scale.zoomed(1 / ZOOM, self._view.now_ns, self.whole))
        elif key == Qt.Key.Key_0:
            self._set_scale(None)
        elif key == Qt.Key.Key_Escape and self._range is not None:
            self._range_from = None
            self._set_range(None)
        else:
            super().keyPressEvent(event)

    def _edge(self) -> int:
        """The end of the range that moves."""
        if self._range is None or self._range_from is None:
            return self._view.now_ns
        return self._range[0] if self._range[1] == self._range_from else self._range[1]

    def contextMenuEvent(self, event: QContextMenuEvent) -> None:
        """Offer to show the whole recording."""
        menu = QMenu(self)
        menu.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        menu.addAction("Show everything recorded", lambda: self._set_scale(TimeScale(*self.whole, self.width())))
        menu.popup(event.globalPos())

    def event(self, event: QEvent) -> bool:
        """Show a tool tip for the time under the pointer."""
        if isinstance(event, QHelpEvent) and event.type() == QEvent.Type.ToolTip:
            if self.overview is not None and event.pos().x() >= self._left:
                self._show_tip(event.pos(), event.globalPos())
            return True
        return super().event(event)

    def _show_tip(self, at: QPoint, on_screen: QPoint) -> None:
        near = QRect(at.x() - _REACH_PX, 0, 2 * _REACH_PX, self.height())
        QToolTip.showText(on_screen, plain_tip(self._describe(self.scale.at(at.x() - self._left))), self, near)

    # Painting

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the gutter and the bars."""
        painter, view = QPainter(self), self._view
        theme, scale, left = view.theme, self.scale, self._left
        painter.setFont(ui_font(measures_for(self.window().width()).body))
        painter.setPen(theme.text_secondary)
        length = QRectF(MARGIN, 0, left - MARGIN, HISTORY - 2)
        painter.drawText(length, Qt.AlignmentFlag.AlignVCenter, age_text(scale.span_ns))
        overview = self.overview
        painter.translate(left, 0)
        if overview is None:
            reason = "" if self._loaded is None else self._loaded.reason
            painter.drawText(QRectF(0, 0, scale.width_px, HISTORY), Qt.AlignmentFlag.AlignVCenter, reason)
            return
        scene = HistoryScene(view, scale, overview, self.notes, self._graphs, self._range, self._incidents())
        paint_history(painter, scene)
        if self.hasFocus() and self.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange):
            painter.setPen(QPen(theme.accent, 2))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRect(QRectF(1, 1, scale.width_px - 2, HISTORY - 2))

    def _build(self) -> None:
        self.setFixedHeight(HISTORY)
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setAccessibleName("History")
        self._view.source_changed.connect(self._follow_source)
        self._loader.loaded.connect(self._show_overview)
        self._view.appearance_changed.connect(self.update)
        self._view.incident_changed.connect(self.update)
        self.hide()
