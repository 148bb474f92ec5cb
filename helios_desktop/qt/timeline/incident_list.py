"""The view *Incidents*: one row per incident, which opens to show its events."""

from PySide6.QtCore import QItemSelectionModel, QPoint, QPointF, QRect, Qt, Signal
from PySide6.QtGui import QFocusEvent, QKeyEvent, QMouseEvent, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QAbstractItemView, QFrame, QTreeView

from helios_desktop.qt.style.measures import OUTDENT, measures_for
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.timeline.event_table import PaintHistory
from helios_desktop.qt.timeline.incident_model import IncidentModel
from helios_desktop.qt.timeline.row_delegate import COUNT_PX, RowDelegate, has_two_lines
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index


class IncidentList(QTreeView):
    """Right, Left, a double click and a click on the number of events open and close an incident."""

    event_activated = Signal(object)
    """The user selected a row: the number of its event, which has 64 bits."""
    inspect_requested = Signal(object)
    """The user pressed Enter on a row."""
    moved = Signal()
    """The user scrolled or selected a row, so the view should pause."""

    def __init__(self, view: ViewContext, model: IncidentModel) -> None:
        super().__init__()
        self._view = view
        self._incidents = model
        self._selected: int | None = None
        self._is_restoring = False
        self._history = PaintHistory()
        self._delegate = RowDelegate(view, model.painted)
        self.setItemDelegate(self._delegate)
        self.setModel(model)
        self.setAccessibleName("Incidents")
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
        self.expanded.connect(lambda index: model.open(index, is_open=True))
        self.collapsed.connect(lambda index: model.open(index, is_open=False))
        model.modelReset.connect(self._restore)
        # Only the user triggers actions; the value also changes with the rows.
        self.verticalScrollBar().actionTriggered.connect(lambda _action: self.moved.emit())

    def select(self, number: int) -> bool:
        """Select the incident with this event without a signal. Returns whether there is one."""
        place = next((at for at, entry in enumerate(self._incidents.entries) if entry.number == number), None)
        self._selected = number
        self._is_restoring = True
        if place is None:
            self.clearSelection()
        else:
            self.setCurrentIndex(self._incidents.index(place, 0))
        self._is_restoring = False
        return place is not None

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
            if other.has_events and (from_ns is None or (other.since_ns - from_ns) * (step or -1) > 0)
        ]
        if places:
            place = places[-1 if step > 0 and from_ns is not None else 0]
            self.setCurrentIndex(self._incidents.index(place, 0))
            if not step:
                self.expand(self.currentIndex())

    def currentChanged(self, current: Index, previous: Index) -> None:
        """Report what the user selected."""
        super().currentChanged(current, previous)
        number = self._incidents.number_at(current)
        if not self._is_restoring and current.isValid():
            self._selected = number
            self.moved.emit()
            if number is not None:
                self.event_activated.emit(number)

    def focusInEvent(self, event: QFocusEvent) -> None:
        """Let Qt make the first row the current one, which is no selection by the user and must not pause the view."""
        self._is_restoring = True
        super().focusInEvent(event)
        self._is_restoring = False

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Open or close an incident by a click on its number of events."""
        seen = self._history.at(event)
        if seen is not None:
            # A new incident moves all others down. Select the one that was under the pointer.
            moved = QPointF(0, self.visualRect(seen[0]).y() + seen[1])
            event = QMouseEvent(
                event.type(),
                event.position() + moved,
                event.globalPosition() + moved,
                event.button(),
                event.buttons(),
                event.modifiers(),
            )
        place = event.position().toPoint()
        index = self.indexAt(place)
        super().mousePressEvent(event)
        if self._is_on_count(place) and self._incidents.hasChildren(index):
            self.setExpanded(index, not self.isExpanded(index))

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
        top = self.indexAt(QPoint(0, 0))
        self._history.add(top, -self.visualRect(top).y())

    def mouseDoubleClickEvent(self, event: QMouseEvent) -> None:
        """Treat a double click on the number of events as two single clicks."""
        if self._is_on_count(event.position().toPoint()):
            self.mousePressEvent(event)
        else:
            super().mouseDoubleClickEvent(event)

    def _is_on_count(self, place: QPoint) -> bool:
        return place.x() >= self.width() - OUTDENT // 2 - COUNT_PX

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Show a row in the inspector with Enter; leave Space to the window."""
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            number = self._incidents.number_at(self.currentIndex())
            if number is not None:
                self.inspect_requested.emit(number)
        elif event.key() == Qt.Key.Key_Space:
            event.ignore()
        else:
            super().keyPressEvent(event)

    def keyboardSearch(self, search: str) -> None:
        """Do nothing: letters are shortcuts of the window."""

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the size of the window, which determines the height of rows."""
        super().resizeEvent(event)
        self.setUniformRowHeights(not has_two_lines(self))
        self.scheduleDelayedItemsLayout()

    def _restore(self) -> None:
        """Open and select the same rows as before."""
        self._is_restoring = True
        for place, entry in enumerate(self._incidents.entries):
            index = self._incidents.index(place, 0)
            if entry.is_open:
                self.setExpanded(index, True)
            if entry.number is not None and entry.number == self._selected:
                self.selectionModel().setCurrentIndex(index, QItemSelectionModel.SelectionFlag.ClearAndSelect)
        self._is_restoring = False
