"""The list of events: selection, keys, and the two messages above it."""

import time
from collections import deque
from collections.abc import Iterable
from typing import Final

from PySide6.QtCore import QEvent, QModelIndex, QPersistentModelIndex, QPoint, QRect, Qt, Signal
from PySide6.QtGui import (
    QCursor,
    QFocusEvent,
    QKeyEvent,
    QKeySequence,
    QMouseEvent,
    QPaintEvent,
    QResizeEvent,
)
from PySide6.QtWidgets import QAbstractItemView, QFrame, QHeaderView, QLabel, QPushButton, QTableView

from helios_desktop.qt.style.measures import OUTDENT, measures_for
from helios_desktop.qt.timeline.event_model import TimelineModel
from helios_desktop.qt.timeline.row_delegate import RowDelegate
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
            self._paints.append((_now_ms(), painted))

    def at(self, event: QMouseEvent) -> PaintedRows:
        """Return what was painted when the button was pressed: the event may have waited while rows were added."""
        # Both clocks count milliseconds since the system started, the event's in 32 bits. Synthetic events lack it.
        now_ms = _now_ms()
        waited_ms = (now_ms - event.timestamp()) % 2**32
        pressed_ms = now_ms - (waited_ms if waited_ms < _MAX_DELAY_MS else 0)
        found = next((paint for paint in reversed(self._paints) if paint[0] <= pressed_ms), None)
        return [] if found is None else found[1]


class EventTable(QTableView):
    """Reports which row the user selected and which key was pressed. Only the current row changes by itself."""

    row_selected = Signal(int)
    """This row became the current one, by the user unless rows are just being added or removed."""
    toggle_requested = Signal(int)
    """Double click or Right on a row of several: show each event in its own row, or group them again."""
    first_requested = Signal()
    last_requested = Signal()
    inspect_requested = Signal()
    copy_requested = Signal()
    resized = Signal()
    row_pointed = Signal(object)
    """The row under the pointer; None if there is none."""
    menu_requested = Signal(int, QPoint)
    """A row, and where on the screen its menu belongs."""

    def __init__(self, view: ViewContext, model: TimelineModel) -> None:
        super().__init__()
        self.newer = QPushButton(self)
        self.notice = QLabel(self)
        self._is_newer_aside = False
        self._is_silent = False
        self.is_resizing = False
        self._history = PaintHistory()
        self._delegate = RowDelegate(view, model.painted)
        self.setItemDelegate(self._delegate)
        self.setModel(model)
        self.setAccessibleName("Events")
        self.setSelectionBehavior(QAbstractItemView.SelectionBehavior.SelectRows)
        self.setSelectionMode(QAbstractItemView.SelectionMode.ExtendedSelection)
        self.setEditTriggers(QAbstractItemView.EditTrigger.NoEditTriggers)
        # Per item, Qt aligns the last row with the bottom edge and any other position with the top edge, so that rows
        # move under the pointer when the view stops following the end.
        self.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setProperty("kind", "timeline")
        self.setFrameShape(QFrame.Shape.NoFrame)
        self.setShowGrid(False)
        self.setTabKeyNavigation(False)
        self.setContextMenuPolicy(Qt.ContextMenuPolicy.CustomContextMenu)
        self.customContextMenuRequested.connect(self._request_menu)
        self.setMouseTracking(True)
        self.entered.connect(lambda index: self.row_pointed.emit(index.row()))
        self.viewportEntered.connect(lambda: self.row_pointed.emit(None))
        self.doubleClicked.connect(lambda index: self.toggle_requested.emit(index.row()))
        self.verticalHeader().hide()
        self.verticalHeader().setMinimumSectionSize(1)
        self.horizontalHeader().hide()
        self.horizontalHeader().setSectionResizeMode(QHeaderView.ResizeMode.Stretch)
        self.newer.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.newer.hide()
        self.notice.setProperty("kind", "dim")
        self.notice.setAttribute(Qt.WidgetAttribute.WA_TransparentForMouseEvents)
        self.notice.hide()

    @property
    def is_at_end(self) -> bool:
        """Whether the last row is in view."""
        return self.verticalScrollBar().value() >= self.verticalScrollBar().maximum()

    def show_row(self, row: int | None, *, hint: QAbstractItemView.ScrollHint | None = None) -> None:
        """Make this row the current one without a signal. Scroll to it only if there is a `hint`."""
        self._is_silent = True
        if row is None:
            self.clearSelection()
            self.setCurrentIndex(QModelIndex())
        else:
            index = self.model().index(row, 0)
            self.setAutoScroll(False)
            self.setCurrentIndex(index)
            self.setAutoScroll(True)
            if hint is not None:
                self.scrollTo(index, hint)
            if hint is QAbstractItemView.ScrollHint.PositionAtCenter:
                self._show_whole_rows()
        self._is_silent = False

    @property
    def top_row(self) -> int:
        """The first row in view; -1 if there is none."""
        return self.rowAt(0)

    @property
    def hidden_px(self) -> int:
        """How much of the first row in view is above the edge."""
        return -self.rowViewportPosition(self.top_row)

    @property
    def rows_in_view(self) -> tuple[int, int]:
        """The first and the last row in view. The last is less than the first if there is none."""
        last = self.rowAt(self.viewport().height() - 1)
        return max(self.rowAt(0), 0), last if last >= 0 else self.model().rowCount() - 1

    def put_on_top(self, row: int, hidden_px: int = 0) -> None:
        """Scroll until this row is the first in view, as far as there are enough below."""
        self.executeDelayedItemsLayout()
        last = self.model().rowCount() - 1
        self.verticalScrollBar().setValue(self.verticalHeader().sectionPosition(min(row, last)) + hidden_px)

    def show_in_view(self, row: int) -> None:
        """Scroll no more than is needed to see this row."""
        self.executeDelayedItemsLayout()
        self.scrollTo(self.model().index(row, 0), QAbstractItemView.ScrollHint.EnsureVisible)

    def set_notice(self, text: str) -> None:
        """Lay a sentence over the empty table, or over the last line of a full one; "" for none."""
        self.notice.setText(text)
        self.notice.setVisible(bool(text))
        self._place_overlays()

    def set_newer(self, text: str) -> None:
        """Show the button that leads to the end; "" for none."""
        is_new = bool(text) and self.newer.isHidden()
        if text != self.newer.text() or is_new:
            self.newer.setText(text)
            self._is_newer_aside = self._is_newer_aside and not is_new
            self._place_overlays()
        if is_new and self.newer.geometry().contains(self.mapFromGlobal(QCursor.pos())):
            # It must not catch the second click of a double click on a row.
            self._is_newer_aside = True
            self._place_overlays()
        self.newer.setVisible(bool(text))

    def currentChanged(self, current: Index, previous: Index) -> None:
        """Report the row that the user selected."""
        super().currentChanged(current, previous)
        if not self._is_silent and current.isValid() and current.row() != previous.row():
            self.row_selected.emit(current.row())

    def paintEvent(self, event: QPaintEvent) -> None:
        """Remember which rows are visible."""
        super().paintEvent(event)
        self._history.add([(self.model().index(self.top_row, 0), -self.hidden_px)])

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Select the row that was under the pointer when the button was pressed."""
        for top, top_px in self._history.at(event):
            if top.isValid():
                self.put_on_top(top.row(), -top_px)
        before = self.currentIndex()
        super().mousePressEvent(event)
        if before.isValid() and self.currentIndex() == before:
            self.row_selected.emit(before.row())

    def focusInEvent(self, event: QFocusEvent) -> None:
        """Keep Qt from selecting the oldest row."""
        self._is_silent = True
        super().focusInEvent(event)
        if not self.selectionModel().hasSelection():
            self.setCurrentIndex(QModelIndex())
        self._is_silent = False

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Turn keys into signals. Without a selection, the first arrow key selects the last visible row."""
        match event.key():
            case Qt.Key.Key_Home:
                self.first_requested.emit()
            case Qt.Key.Key_End:
                self.last_requested.emit()
            case Qt.Key.Key_Return | Qt.Key.Key_Enter:
                self.inspect_requested.emit()
            case Qt.Key.Key_Right | Qt.Key.Key_Left if self.currentIndex().isValid():
                self.toggle_requested.emit(self.currentIndex().row())
            case _ if event.matches(QKeySequence.StandardKey.Copy):
                self.copy_requested.emit()
            case Qt.Key.Key_Space:
                event.ignore()  # the window pauses with it
            case Qt.Key.Key_Up | Qt.Key.Key_Down | Qt.Key.Key_PageUp if not self.currentIndex().isValid():
                _first, last = self.rows_in_view
                if last >= 0:
                    self.setCurrentIndex(self.model().index(last, 0))
            case _:
                super().keyPressEvent(event)

    def keyboardSearch(self, search: str) -> None:
        """Do nothing: letters are shortcuts of the window."""

    def leaveEvent(self, event: QEvent) -> None:
        """Report that no row is under the pointer."""
        super().leaveEvent(event)
        self.row_pointed.emit(None)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the size of the window. The scroll bar moves, although the user does not scroll."""
        self.is_resizing = True
        super().resizeEvent(event)
        self.verticalHeader().setDefaultSectionSize(measures_for(self.window().width()).row)
        if not self.is_at_end:
            self._show_whole_rows()
        self._place_overlays()
        self.is_resizing = False
        self.resized.emit()

    def _request_menu(self, at: QPoint) -> None:
        index = self.indexAt(at)
        if index.isValid():
            self.menu_requested.emit(index.row(), self.viewport().mapToGlobal(at))

    def _show_whole_rows(self) -> None:
        self.verticalScrollBar().setValue(self.verticalScrollBar().value() - self.hidden_px)

    def _place_overlays(self) -> None:
        area = self.viewport().geometry()
        size = self.newer.sizeHint()
        left = area.left() + 8 if self._is_newer_aside else area.center().x() - size.width() // 2
        self.newer.setGeometry(QRect(QPoint(left, area.bottom() - size.height() - 8), size))
        gutter = OUTDENT + measures_for(self.window().width()).gutter
        is_full = self.model().rowCount() > 0
        self.notice.setAutoFillBackground(is_full)
        height = self.notice.sizeHint().height() + 8
        top = area.bottom() - height + 1 if is_full else area.top()
        self.notice.setGeometry(area.left() + gutter, top, area.width() - gutter, height)


def _now_ms() -> int:
    return time.monotonic_ns() // 1_000_000
