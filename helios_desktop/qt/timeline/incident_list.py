"""The list of the timeline: a click on an incident shows it, and its arrow lists its events."""

import time
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import islice
from typing import Final

from PySide6.QtCore import QEvent, QItemSelectionModel, QModelIndex, QPersistentModelIndex, QPoint, QRect, Qt, Signal
from PySide6.QtGui import QFocusEvent, QKeyEvent, QKeySequence, QMouseEvent, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QAbstractItemView, QFrame, QPushButton, QTreeView

from helios_desktop.core.export.timeline_row import TimelineRow
from helios_desktop.core.model.formatting import count_text
from helios_desktop.qt.style.measures import OUTDENT, measures_for
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.timeline.incident_model import IncidentModel
from helios_desktop.qt.timeline.row_delegate import COUNT_PX, PaintedRow, RowDelegate, has_two_lines
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index

_MAX_PAINTS: Final = 32
"""Rows are added at most ten times per second, so this many paints cover `_MAX_DELAY_MS`."""
_MAX_DELAY_MS: Final = 3_000
PaintedRows = list[tuple[QPersistentModelIndex, int]]


class PaintHistory:
    """What a list showed in the last seconds, so that a click selects the row that the user saw."""

    def __init__(self) -> None:
        self._paints = deque[tuple[int, PaintedRows]](maxlen=_MAX_PAINTS)

    def add(self, rows: Iterable[tuple[QModelIndex, int]]) -> None:
        """Remember rows in view, from the top, each with the position of its upper edge."""
        painted = [(QPersistentModelIndex(index), top_px) for index, top_px in rows]
        if not self._paints or self._paints[-1][1] != painted:
            self._paints.append((time.monotonic_ns() // 1_000_000, painted))

    def at(self, event: QMouseEvent) -> PaintedRows:
        """Return what was painted when the button was pressed: the event may have waited while rows were added."""
        # Both clocks count milliseconds since the system started, the event's in 32 bits. Synthetic events lack it.
        now_ms = time.monotonic_ns() // 1_000_000
        waited_ms = (now_ms - event.timestamp()) % 2**32
        pressed_ms = now_ms - (waited_ms if waited_ms < _MAX_DELAY_MS else 0)
        found = next((paint for paint in reversed(self._paints) if paint[0] <= pressed_ms), None)
        return [] if found is None else found[1]


class IncidentList(QTreeView):
    """Right, Left and a click on the arrow, or on the number beside it, expand and collapse a row."""

    event_activated = Signal(object)
    """The user selected a row: the number of its event, which has 64 bits."""
    inspect_requested = Signal(object)
    """The user pressed Enter on a row."""
    copy_requested = Signal()
    pointed = Signal(object)
    """The time under the pointer, in nanoseconds since the epoch; None if there is none."""

    def __init__(self, view: ViewContext, model: IncidentModel) -> None:
        super().__init__()
        self._view = view
        self._incidents = model
        self._is_expanded_by_user = False
        self._auto_expanded: set[tuple[str, object]] = set()
        self._pointed = QPersistentModelIndex()
        self._is_silent = False
        self._history = PaintHistory()
        self._delegate = RowDelegate(view, self._painted, model.incident_at)
        self.setItemDelegate(self._delegate)
        self.setModel(model)
        self.setAccessibleName("Timeline")
        self.setExpandsOnDoubleClick(False)
        self.setHeaderHidden(True)
        self.setIndentation(0)
        self.setRootIsDecorated(False)
        self.setUniformRowHeights(True)
        self.setProperty("kind", "timeline")
        self.setFrameShape(QFrame.Shape.NoFrame)
        self.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setEditTriggers(QAbstractItemView.EditTrigger.NoEditTriggers)
        self.setMouseTracking(True)
        self.setSelectionMode(QAbstractItemView.SelectionMode.ExtendedSelection)
        self.setContextMenuPolicy(Qt.ContextMenuPolicy.CustomContextMenu)
        for toggled in (self.expanded, self.collapsed):
            toggled.connect(self._toggled)
        model.modelReset.connect(self._forget)
        model.layoutChanged.connect(self._expand_newest)
        model.layoutChanged.connect(self._select_shown)
        view.incident_changed.connect(self._show_incident)
        self.newer = QPushButton(self)
        """Leads to the rows that arrived while the user had scrolled down."""
        self.newer.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.newer.hide()

    @property
    def is_scrolled(self) -> bool:
        """Whether the newest row is out of view. The rows must stay in place then."""
        return self.verticalScrollBar().value() > 0

    def rows(self, *, only_selected: bool = False) -> list[TimelineRow]:
        """Return the rows from the top, with the lines of those that are expanded."""
        rows, index = [], self._incidents.index(0, 0)
        while (row := self._incidents.row_at(index)) is not None:
            if not only_selected or self.selectionModel().isSelected(index):
                rows.append(row)
            index = self.indexBelow(index)
        return rows

    def point(self, at_ns: int | None) -> None:
        """Highlight the row in view that is nearest to this time, if the time is among theirs; None for none."""
        times = {row.at_ns: index for index, _top in self._rows_in_view() if (row := self._incidents.row_at(index))}
        nearest = QModelIndex()
        if at_ns is not None and times and min(times) <= at_ns <= max(times):
            nearest = times[min(times, key=lambda row_ns: abs(row_ns - at_ns))]
        if self._pointed != nearest:
            self._pointed = QPersistentModelIndex(nearest)
            self.viewport().update()

    def _painted(self, index: Index) -> PaintedRow | None:
        row = self._incidents.painted(index)
        return row and row._replace(is_pointed=self._pointed == index)

    def leaveEvent(self, event: QEvent) -> None:
        """Report that no row is under the pointer."""
        super().leaveEvent(event)
        self.pointed.emit(None)

    def show_unseen(self, count: int) -> None:
        """Offer the rows that have arrived, if there are any."""
        self.newer.setText(f"+{count_text(count)} new")
        self.newer.adjustSize()
        self.newer.move((self.width() - self.newer.width()) // 2, 0)
        self.newer.setVisible(count > 0)

    def select(self, number: int) -> bool:
        """Select this event without a signal, or the row to which it belongs. Returns whether there is one."""
        model = self._incidents
        entry = model.entry_of(number)
        if entry is None:
            self.clearSelection()
            return False
        line = model.index_of(entry.key, number)
        self._select(line if line.isValid() else model.index_of(entry.key))
        return True

    def _choose(self, index: QModelIndex) -> None:
        # `setCurrentIndex` would extend the selection while the Shift key of a shortcut is down.
        self.selectionModel().setCurrentIndex(index, QItemSelectionModel.SelectionFlag.ClearAndSelect)

    def _select(self, index: QModelIndex) -> None:
        with self._silently():
            self._choose(index)

    @contextmanager
    def _silently(self) -> Iterator[None]:
        """Change the list without reporting that the user did."""
        was_silent, self._is_silent = self._is_silent, True
        try:
            yield
        finally:
            self._is_silent = was_silent

    def _show_incident(self) -> None:
        self._select(QModelIndex())
        self._select_shown()
        self._expand_newest()
        self.viewport().update()

    def _select_shown(self) -> None:
        """Select the incident that the window shows, as soon as it has a row."""
        incident = self._view.incident
        if incident is not None and not self.currentIndex().isValid():
            self._select(self._incidents.index_of(("incident", incident.key)))

    def _expand_newest(self) -> None:
        """Expand the rows with matches; otherwise the newest incident if there is room and the user has not chosen."""
        model = self._incidents
        has_room = len(model.entries) < self.height() // measures_for(self.window().width()).row
        # The side panel has the same events as the incident that is shown.
        incidents = (entry.key for entry in model.entries if entry.incident is not None)
        keys = set(model.found_inside)
        if not keys and has_room and self._view.incident is None and not self._is_expanded_by_user:
            keys = set(islice(incidents, 1))
        with self._silently():
            for key in () if self._is_expanded_by_user else self._auto_expanded - keys:
                self.collapse(model.index_of(key))
            for key in keys - self._auto_expanded:
                self.expand(model.index_of(key))
        self._auto_expanded = keys

    def expand_matches(self) -> None:
        """Expand the rows in which a new filter found lines, even if the user has collapsed them."""
        self._auto_expanded -= set(self._incidents.found_inside)
        self._expand_newest()

    def _toggled(self) -> None:
        self._is_expanded_by_user = self._is_expanded_by_user or not self._is_silent

    def _forget(self) -> None:
        self._is_expanded_by_user, self._auto_expanded = False, set()

    def show_notice(self, text: str) -> None:
        """Write why there are no rows; "" if there are some."""
        if text != self.accessibleDescription():
            self.setAccessibleDescription(text)
            self.viewport().update()

    def step(self, step: int) -> None:
        """Select the next incident (1) or the previous one (-1), or open the newest one (0).

        The next one is after the selected one; without a selection, after the time of a replay.
        """
        entry = self._incidents.entry_at(self.currentIndex()) if step else None
        from_ns = entry.since_ns if entry is not None else self._view.now_ns if self._view.is_replay else None
        # The newest is at the top.
        places = [
            place
            for place, other in enumerate(self._incidents.entries)
            if other.incident is not None and (from_ns is None or (other.since_ns - from_ns) * (step or -1) > 0)
        ]
        if places:
            place = places[-1 if step > 0 and from_ns is not None else 0]
            self._choose(self._incidents.index(place, 0))
            if not step:
                self.expand(self.currentIndex())

    def currentChanged(self, current: Index, previous: Index) -> None:
        """Report what the user selected."""
        super().currentChanged(current, previous)
        number = self._incidents.number_at(current)
        if not self._is_silent and number is not None:
            self.event_activated.emit(number)

    def focusInEvent(self, event: QFocusEvent) -> None:
        """Let Qt make the first row the current one, which is no selection by the user."""
        with self._silently():
            super().focusInEvent(event)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Show an incident, or expand a row by a click on its arrow, which does nothing else."""
        # A new incident moves all others down, and a repeat moves its row up. Take the one that was under the pointer.
        place = event.position().toPoint()
        seen = [painted for painted, top_px in self._history.at(event) if top_px <= place.y()]
        index = self._incidents.index(seen[-1].row(), 0, seen[-1].parent()) if seen else self.indexAt(place)
        incident, row = self._incidents.incident_at(index), self._incidents.painted(index)
        if event.button() is not Qt.MouseButton.LeftButton:
            if not self.selectionModel().isSelected(index):
                self._select(index)  # for the context menu
        elif event.modifiers():
            super().mousePressEvent(event)
        elif self._is_on_count(place) and row is not None and row.events:
            self.setExpanded(index, not self.isExpanded(index))
        elif incident is not None:
            self._select(index)
            self._view.navigator.open_incident(incident)
        elif index.isValid():
            self._choose(index)

    def mouseReleaseEvent(self, _event: QMouseEvent) -> None:
        """Do nothing: another row may be under the pointer by now."""

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        """Show which rows can be opened. A drag selects nothing, because a click can move the rows."""
        if not event.buttons():
            super().mouseMoveEvent(event)
            row = self._incidents.row_at(self.indexAt(event.position().toPoint()))
            self.pointed.emit(row and row.at_ns)
            is_link = self._incidents.incident_at(self.indexAt(event.position().toPoint())) is not None
            self.viewport().setCursor(Qt.CursorShape.PointingHandCursor if is_link else Qt.CursorShape.ArrowCursor)

    def paintEvent(self, event: QPaintEvent) -> None:
        """Remember which rows are visible."""
        super().paintEvent(event)
        if not self._incidents.entries:
            measures = measures_for(self.window().width())
            painter = QPainter(self.viewport())
            painter.setFont(ui_font(measures.body))
            painter.setPen(self._view.theme.text_secondary)
            line = QRect(OUTDENT + measures.gutter, 0, self.width(), measures.row)
            painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, self.accessibleDescription())
        self._history.add(self._rows_in_view())

    def _rows_in_view(self) -> Iterator[tuple[QModelIndex, int]]:
        """Yield each row with its upper edge, and then an invalid index for the space below them."""
        top_px = 0
        while top_px < self.viewport().height() and (index := self.indexAt(QPoint(0, top_px))).isValid():
            area = self.visualRect(index)
            yield index, area.top()
            top_px = max(top_px, area.bottom()) + 1
        yield QModelIndex(), top_px

    def mouseDoubleClickEvent(self, event: QMouseEvent) -> None:
        """Treat a double click on the number of events as two single clicks."""
        if self._is_on_count(event.position().toPoint()):
            self.mousePressEvent(event)

    def _is_on_count(self, place: QPoint) -> bool:
        return place.x() >= self.width() - OUTDENT // 2 - COUNT_PX

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Show an incident or an event with Enter or Space, and copy the selection."""
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter, Qt.Key.Key_Space):
            model, index = self._incidents, self.currentIndex()
            if (incident := model.incident_at(index)) is not None:
                self._view.navigator.open_incident(incident)
            elif (number := model.number_at(index)) is not None:
                self.inspect_requested.emit(number)
        elif event.matches(QKeySequence.StandardKey.Copy):
            self.copy_requested.emit()
        else:
            super().keyPressEvent(event)

    def keyboardSearch(self, search: str) -> None:
        """Do nothing, so that typing by accident does not move the selection."""

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the size of the window, which determines the height of rows."""
        super().resizeEvent(event)
        self.setUniformRowHeights(not has_two_lines(self))
        self.scheduleDelayedItemsLayout()
        self._expand_newest()
