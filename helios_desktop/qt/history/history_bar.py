"""The strip at the bottom: how much happened when. Click, drag or arrow to any time to replay it."""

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
    QResizeEvent,
    QWheelEvent,
)
from PySide6.QtWidgets import QMenu, QToolTip, QWidget

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.overview import RecordingOverview
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.qt.graphs.time_axis import MIN_SPAN_NS, TimeScale
from helios_desktop.qt.history.history_painting import HistoryLook, Range, paint_history
from helios_desktop.qt.history.history_table import HistoryTable, time_words
from helios_desktop.qt.history.overview_loader import OverviewLoader, OverviewRequest, OverviewResult
from helios_desktop.qt.history.replay_controls import ReplayControls
from helios_desktop.qt.style.measures import HISTORY, MARGIN, measures_for
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import bring_up
from helios_desktop.qt.widgets.labels import plain_tip

LEAST_VIEW_NS: Final = 60 * NS
"""The range that is shown of a new recording."""
TIMES_THE_GRAPHS: Final = 24
"""The visible range is at most this multiple of that of the graphs, until the user zooms."""
ZOOM: Final = 1.5
_STEP: Final = 0.01
_PAGE: Final = 0.1
_REACH_PX: Final = 4
_FIRST_MS: Final = 2_000
_MOST_MS: Final = 10_000
_PARTS: Final = 60
"""A recording is read again when it grew by one of so many parts, which is a few pixels."""


class HistoryBar(QWidget):
    """Hidden while nothing is recorded. Times are epoch nanoseconds, which no `int` signal can carry.

    Shift with a drag or an arrow selects a range for reports and bookmarks; Escape clears it. `close_files` at the end.
    """

    sought = Signal(object)
    """The user wants to see that time. While dragging it is emitted again and again."""

    def __init__(self, view: ViewContext, graph_range: Callable[[], Range]) -> None:
        super().__init__()
        self._view = view
        self._graph_range = graph_range
        self._live: ClusterSource | None = None
        self._overview = OverviewLoader(self)
        self._since_look = QElapsedTimer()
        self._seen: OverviewResult | None = None
        self._zoom: Range | None = None
        self._range: Range | None = None
        self._range_from: int | None = None
        self._drawn: tuple[object, ...] = ()
        self._shown: Range = (0, LEAST_VIEW_NS)
        self._graphs: Range = (0, 0)
        self._read: Range = (0, 0)
        self.table = HistoryTable(self)
        self.controls = ReplayControls(view)
        self._build()

    # What is shown

    def show_source(self, live: ClusterSource | None) -> None:
        """Follow the source of the view. `live` continues behind a replay."""
        source = self._view.source
        self._live = live
        path = None if source is None else source.history
        if self._seen is not None and self._seen.request.path != path:
            self._seen = self._zoom = self._range = self._range_from = None
            self._drawn = ()
            self.table.show_survey(None)
        self._since_look.invalidate()
        self.setVisible(path is not None)

    def look_again(self) -> None:
        """Read the file again now, for example after a bookmark was added."""
        self._since_look.invalidate()
        self.refresh()

    def close_files(self) -> None:
        """Close the recording."""
        self._overview.close()

    @property
    def survey(self) -> RecordingOverview | None:
        """The overview of the recording; None until it was read."""
        return None if self._seen is None else self._seen.survey

    @property
    def notes(self) -> Sequence[Note]:
        """The bookmarks and notes on it."""
        return () if self._seen is None else self._seen.notes

    @property
    def chosen_range(self) -> Range | None:
        """The range that the user selected."""
        return self._range

    @property
    def whole(self) -> Range:
        """From the first recorded time to the last, or to the present while recording continues."""
        source, survey, last_ns = self._view.source, self.survey, self._end_ns
        first_ns = source.first_ns if isinstance(source, Replay) else last_ns
        if survey is not None:
            first_ns, last_ns = survey.first_ns, max(last_ns, survey.last_ns)
        return min(first_ns, last_ns - LEAST_VIEW_NS), last_ns

    @property
    def shown_range(self) -> Range:
        """The visible range: as the user zoomed, or a multiple of the range of the graphs."""
        if self._zoom is not None:
            return self._zoom
        first_ns, last_ns = self.whole
        since_ns, until_ns = self._graph_range()
        graphs_ns = max(1, until_ns - since_ns)
        # Whole ranges of the graphs, so that the scale of a short recording does not change all the time.
        times = min(TIMES_THE_GRAPHS, -((first_ns - last_ns) // graphs_ns))
        length_ns = max(LEAST_VIEW_NS, times * graphs_ns)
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
        source, recorder = self._view.source, self._recorder()
        if isinstance(source, Replay):
            return source.last_ns if recorder is None else recorder.now_ns()
        return 0 if source is None else source.now_ns()

    def refresh(self) -> None:
        """Draw what changed, and read the recording again if it is time."""
        source = self._view.source
        if source is None or source.history is None:
            return
        shown = self.shown_range
        if self._is_due(shown):
            self._since_look.start()
            recorder = self._recorder()
            state = None if recorder is None else recorder.state
            # A replay moves in both directions.
            more_ns = (shown[1] - shown[0]) // 2 if self._view.is_replay else 0
            self._read = shown[0] - more_ns, shown[1] + more_ns
            self._overview.load(OverviewRequest(source.history, self._read, state))
        self.controls.refresh()
        shown, graphs = self.shown_range, self._graph_range()  # the file may have been read already
        places: tuple[int, ...] = ()
        if self._view.is_replay or self._view.is_paused:
            pixel_ns = (shown[1] - shown[0]) / self.scale.width_px
            places = tuple(round(at_ns / pixel_ns) for at_ns in (shown[0], *graphs, self._view.now_ns))
        # While it follows the present, it moves only when the recording was read again.
        lengths_ms = tuple(round((until_ns - since_ns) / 1_000_000) for since_ns, until_ns in (shown, graphs))
        drawn = (lengths_ms, places, self._zoom)
        if drawn != self._drawn:
            self._drawn, self._shown, self._graphs = drawn, shown, graphs
            self.setAccessibleDescription(self._words(self._view.now_ns))
            self.update()

    def _recorder(self) -> ClusterSource | None:
        """The source that records into the shown file at present."""
        source, live = self._view.source, self._live
        return live if live is not None and source is not None and live.history == source.history else None

    def _is_due(self, shown: Range) -> bool:
        slack_ns = (shown[1] - shown[0]) // _PARTS
        is_missing = shown[0] < self._read[0] - slack_ns or (
            self._view.is_replay and shown[1] > self._read[1] + slack_ns
        )
        if is_missing or not self._since_look.isValid():
            return True
        survey = self.survey
        if survey is None or not survey.is_whole:
            return self._since_look.elapsed() >= _FIRST_MS
        grown_ms = (self._end_ns - survey.first_ns) // 1_000_000
        every_ms = min(max(_FIRST_MS, grown_ms // _PARTS), _MOST_MS)
        return self._recorder() is not None and self._since_look.elapsed() >= every_ms

    def _take(self, seen: OverviewResult) -> None:
        source = self._view.source
        if source is not None and seen.request.path == source.history:
            self._seen, self._drawn = seen, ()
            self.table.show_survey(seen.survey)
            self.refresh()

    def _words(self, at_ns: int) -> str:
        return time_words(at_ns, self.survey, self.notes, self.scale, self._view.times)

    # What the user does

    def _seek(self, at_ns: int) -> None:
        first_ns, last_ns = self.whole
        at_ns = min(max(at_ns, first_ns), last_ns)
        if self._zoom is not None and not self._zoom[0] <= at_ns <= self._zoom[1]:
            self._set_scale(self.scale.moved(at_ns - sum(self._zoom) // 2, self.whole))
        self.sought.emit(at_ns)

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
        self.look_again()
        self.update()

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Go to that time, or begin a range."""
        if self.survey is None or event.button() is not Qt.MouseButton.LeftButton:
            return
        at_ns = self.scale.at(event.position().x() - self._left)
        if event.modifiers() & Qt.KeyboardModifier.ShiftModifier:
            self._range_from = at_ns
            self._set_range(None)
        else:
            self._range_from = None
            self._seek(at_ns)

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        """Follow the drag."""
        if self.survey is None or not event.buttons() & Qt.MouseButton.LeftButton:
            return
        at_ns = self.scale.at(event.position().x() - self._left)
        if self._range_from is None:
            self._seek(at_ns)
        else:
            self._extend(at_ns)

    def wheelEvent(self, event: QWheelEvent) -> None:
        """Zoom around the pointer; sideways, or with Shift, move."""
        turns, aside = event.angleDelta().y() / 120, event.angleDelta().x() / 120
        if event.modifiers() & Qt.KeyboardModifier.ShiftModifier:
            turns, aside = 0, aside or turns
        scale = self.scale
        if aside:
            self._set_scale(scale.moved(round(-aside * scale.span_ns * _PAGE), self.whole))
        elif turns:
            self._set_scale(scale.zoomed(ZOOM**turns, scale.at(event.position().x() - self._left), self.whole))
        event.accept()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Arrows go by a hundredth of what is visible, Page by a tenth; Home and End; plus, minus and 0 zoom."""
        step_ns, page_ns = (round(part * self.scale.span_ns) for part in (_STEP, _PAGE))
        is_range = bool(event.modifiers() & Qt.KeyboardModifier.ShiftModifier)
        edge_ns = self._edge() if is_range else self._view.now_ns
        targets = {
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
        if key in targets and self.survey is not None:
            if is_range:
                self._extend(min(max(targets[key], self.whole[0]), self.whole[1]))
            else:
                self._range_from = None
                self._seek(targets[key])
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
        """Offer the same as a table, and the whole recording."""
        menu = QMenu(self)
        menu.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        menu.addAction("Show as table…", self.show_table)
        menu.addAction("Show everything recorded", lambda: self._set_scale(TimeScale(*self.whole, self.width())))
        menu.popup(event.globalPos())

    def show_table(self) -> None:
        """Open the leaders and gaps of the recording as a table."""
        bring_up(self.table)

    def event(self, event: QEvent) -> bool:
        """Say what is under the pointer."""
        if isinstance(event, QHelpEvent) and event.type() == QEvent.Type.ToolTip:
            if self.survey is not None and event.pos().x() >= self._left:
                self._show_tip(event.pos(), event.globalPos())
            return True
        return super().event(event)

    def _show_tip(self, at: QPoint, on_screen: QPoint) -> None:
        near = QRect(at.x() - _REACH_PX, 0, 2 * _REACH_PX, self.height())
        QToolTip.showText(on_screen, plain_tip(self._words(self.scale.at(at.x() - self._left))), self, near)

    # Painting

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Keep the controls in the gutter."""
        super().resizeEvent(event)
        self.controls.setGeometry(MARGIN - 8, 8, self._left - MARGIN + 8, 32)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the gutter and the strip."""
        painter, view = QPainter(self), self._view
        theme, scale, left = view.theme, self.scale, self._left
        painter.setFont(ui_font(measures_for(self.window().width()).body))
        painter.setPen(theme.text_secondary)
        if not view.is_replay:
            length = QRectF(MARGIN, 0, left - MARGIN, HISTORY - 2)
            painter.drawText(length, Qt.AlignmentFlag.AlignVCenter, age_text(scale.span_ns))
        survey = self.survey
        painter.translate(left, 0)
        if survey is None:
            reason = "" if self._seen is None else self._seen.reason
            painter.drawText(QRectF(0, 0, scale.width_px, HISTORY), Qt.AlignmentFlag.AlignVCenter, reason)
            return
        look = HistoryLook(view, scale, survey, self.notes, self._graphs, self._range)
        paint_history(painter, look)
        if self.hasFocus() and self.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange):
            painter.setPen(QPen(theme.accent, 2))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRect(QRectF(1, 1, scale.width_px - 2, HISTORY - 2))

    def _build(self) -> None:
        self.setFixedHeight(HISTORY)
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setAccessibleName("History")
        self.controls.setParent(self)
        self._overview.loaded.connect(self._take)
        self.table.sought.connect(self.sought)
        self._view.appearance_changed.connect(self.update)
        self._view.appearance_changed.connect(lambda: self.table.set_time_style(self._view.times))
        self.hide()
