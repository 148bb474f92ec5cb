"""A bell with the number of open alerts, and the list that it opens."""

from collections.abc import Callable, Sequence
from typing import Any, Final

from PySide6.QtCore import (
    QAbstractListModel,
    QModelIndex,
    QPersistentModelIndex,
    QPoint,
    QPointF,
    QRectF,
    QSize,
    Qt,
    QTimer,
    Signal,
)
from PySide6.QtGui import QFont, QHideEvent, QPainter, QShowEvent
from PySide6.QtWidgets import (
    QFrame,
    QHBoxLayout,
    QListView,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QVBoxLayout,
)

from helios_desktop.core.model.formatting import row_time_text
from helios_desktop.core.model.sentences import plural
from helios_desktop.qt.alerts.alerting import ClusterAlert
from helios_desktop.qt.alerts.notifications import (
    alert_duration_text,
    level_of,
    notification_body,
    times_text,
    title_of,
)
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data
from helios_desktop.qt.style.icons import ICON_PX, LEVEL_SYMBOLS, draw_symbol
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.labels import make_label, make_note, plain_tip, show_text, tint
from helios_desktop.qt.widgets.painting import draw_background, draw_paragraph, draw_text, draw_text_before

_LINE_PX: Final = 18
_ROW_PAD_PX: Final = 7
_DURATION_PX: Final = 112
_MAX_LINES: Final = 4
_WIDTH_PX: Final = 560
_MAX_ROWS: Final = 8
_PAD_PX: Final = 16
_UPDATE_MS: Final = 1_000
_MAX_COUNT: Final = 99
_BELL_PX: Final = 54
"""The minimum width, so that the buttons beside the bell do not move."""

_Index = QModelIndex | QPersistentModelIndex


class AlertsModel(QAbstractListModel):
    """The alerts given to `show`, one per row."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.alerts: tuple[ClusterAlert, ...] = ()
        self.now_ns = 0

    def show(self, alerts: Sequence[ClusterAlert], now_ns: int) -> None:
        """Show these alerts at the time `now_ns`. The selection stays if they are the same ones."""
        has_changed = [(one.opened, one.alert.number) for one in alerts] != [
            (one.opened, one.alert.number) for one in self.alerts
        ]
        if has_changed:
            self.beginResetModel()
        self.alerts, self.now_ns = tuple(alerts), now_ns
        if has_changed:
            self.endResetModel()
        elif alerts:
            self.dataChanged.emit(self.index(0), self.index(len(alerts) - 1))

    def rowCount(self, parent: _Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of alerts."""
        return 0 if parent.isValid() else len(self.alerts)

    def data(self, index: _Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the whole alert as text."""
        if not index.isValid() or index.row() >= len(self.alerts):
            return None
        one = self.alerts[index.row()]
        match role:
            case Qt.ItemDataRole.DisplayRole | Qt.ItemDataRole.AccessibleTextRole:
                state = "active" if one.alert.until_ns is None else "resolved"
                title, where, duration = self.parts(one)
                return f"{title}, {state}. {one.alert.text} {where}, {duration}"
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip(notification_body(one.alert, self._view.times))
            case _:
                return None

    def parts(self, one: ClusterAlert) -> tuple[str, str, str]:
        """Return the title, the cluster with the time, and the duration."""
        title = "  ".join(filter(None, (title_of(one.alert), times_text(one.alert))))
        since = row_time_text(one.alert.since_ns, self.now_ns, self._view.times)
        return title, f"{one.opened.shown_config.name}  ·  {since}", alert_duration_text(one.alert, self.now_ns)


class _AlertDelegate(QStyledItemDelegate):
    """The whole sentence with its duration, and below it the kind of alert, the cluster and the time."""

    def __init__(self, view: ViewContext, model: AlertsModel) -> None:
        super().__init__()
        self._view = view
        self._model = model

    def sizeHint(self, _option: QStyleOptionViewItem, index: _Index) -> QSize:
        text, theme = self._model.alerts[index.row()].short_text, self._view.theme
        height = draw_paragraph(None, _room_of(QRectF(0, 0, _WIDTH_PX, 0)), text, theme.text, max_lines=_MAX_LINES)
        return QSize(_WIDTH_PX // 2, round(height) + _LINE_PX + 2 * _ROW_PAD_PX)

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: _Index) -> None:
        one, theme = self._model.alerts[index.row()], self._view.theme
        title, where, duration = self._model.parts(one)
        box = QRectF(option.rect)
        state: QStyle.StateFlag = option.state
        if state & (QStyle.StateFlag.State_Selected | QStyle.StateFlag.State_MouseOver):
            draw_background(painter, box.adjusted(8, 0, -8, 0), theme.dialog_button)
        level, room = level_of(one.alert), _room_of(box)
        first = room.top() + _LINE_PX / 2
        draw_symbol(
            painter, LEVEL_SYMBOLS[level], QPointF(box.left() + _PAD_PX + ICON_PX / 2, first), theme.level_colour(level)
        )
        ink = theme.text if one.is_open else theme.text_secondary
        height = draw_paragraph(painter, room, one.short_text, ink, max_lines=_MAX_LINES)
        draw_text_before(painter, QPointF(box.right() - _PAD_PX, first), duration, theme.text_secondary)
        second = QPointF(room.left(), room.top() + height + _LINE_PX / 2)
        draw_text(
            painter, second, f"{title}  ·  {where}", theme.text_secondary, width=box.right() - _PAD_PX - second.x()
        )


def _room_of(box: QRectF) -> QRectF:
    """Return where the sentence of an alert is written in its row: between its symbol and its duration."""
    return box.adjusted(_PAD_PX + ICON_PX + 8, _ROW_PAD_PX, -_PAD_PX - _DURATION_PX, 0)


class AlertList(QFrame):
    """Opens below the bell; a click elsewhere closes it. A click on an alert goes to its event."""

    chosen = Signal(object)
    """Go to this `ClusterAlert`."""
    seen = Signal()
    """The user has seen all alerts."""

    def __init__(self, view: ViewContext, bell: "AlertBell") -> None:
        super().__init__(bell.window(), Qt.WindowType.Popup)
        self._view = view
        self._bell = bell
        self.model = AlertsModel(view)
        self.list = QListView()
        self.heading = make_label("Alerts", font=ui_font(weight=QFont.Weight.DemiBold))
        self.mark = FlatButton("Mark all as seen")
        self.note = make_note(kind="")
        """Shows that there are no alerts, and why notifications cannot be shown on this desktop."""
        self._delegate = _AlertDelegate(view, self.model)
        self._timer = QTimer(self, interval=_UPDATE_MS)
        self._build()

    def refresh(self) -> None:
        """List the current alerts."""
        bell, theme = self._bell, self._view.theme
        self.model.show(bell.alerts, bell.now_ns())
        if bell.alerts and not self.list.currentIndex().isValid():
            self.list.setCurrentIndex(self.model.index(0))
        self.list.setVisible(bool(bell.alerts))
        self.mark.setVisible(any(not one.is_seen for one in bell.alerts))
        self.mark.set_colours(theme.text_secondary, theme.text_tertiary, theme.accent)
        show_text(self.note, "\n".join(filter(None, ("" if bell.alerts else "No alerts.", bell.problem))))
        tint(self.note, theme.text_secondary)
        self.note.setVisible(bool(self.note.text()))

    def open(self) -> None:
        """Show it below the bell, with the same right edge."""
        bell = self._bell
        self.refresh()
        rows = min(_MAX_ROWS, self.model.rowCount())
        self.list.setFixedHeight(sum(self.list.sizeHintForRow(row) for row in range(rows)) + 4)
        self.resize(_WIDTH_PX, self.heightForWidth(_WIDTH_PX))
        corner = bell.mapToGlobal(QPoint(bell.width() - self.width(), bell.height()))
        self.move(max(bell.screen().availableGeometry().left(), corner.x()), corner.y())
        self.show()
        self.list.setFocus()

    def showEvent(self, event: QShowEvent) -> None:
        """Update the durations while it is open."""
        super().showEvent(event)
        self._timer.start()

    def hideEvent(self, event: QHideEvent) -> None:
        """Stop updating."""
        super().hideEvent(event)
        self._timer.stop()

    def _choose(self, index: QModelIndex) -> None:
        if self.isVisible():  # a double click comes after the click
            self.hide()
            self.chosen.emit(self.model.alerts[index.row()])

    def _build(self) -> None:
        self.setProperty("kind", "popup")
        self.setAccessibleName("Alerts")
        self.setFixedWidth(_WIDTH_PX)
        self.list.setModel(self.model)
        self.list.setItemDelegate(self._delegate)
        self.list.setAccessibleName("Alerts")
        self.list.setProperty("kind", "page")
        self.list.setMouseTracking(True)
        self.list.setVerticalScrollMode(QListView.ScrollMode.ScrollPerPixel)
        self.list.setFrameShape(QFrame.Shape.NoFrame)
        self.list.clicked.connect(self._choose)
        self.list.activated.connect(self._choose)
        self.mark.clicked.connect(self.seen)
        self._timer.timeout.connect(self.refresh)
        head = QHBoxLayout()
        head.setContentsMargins(_PAD_PX, 0, 8, 0)
        head.addWidget(self.heading, 1)
        head.addWidget(self.mark)
        note = QVBoxLayout()
        note.setContentsMargins(_PAD_PX, 0, _PAD_PX, 8)
        note.addWidget(self.note)
        column = QVBoxLayout(self)
        column.setContentsMargins(0, 8, 0, 8)
        column.setSpacing(6)
        column.addLayout(head)
        column.addWidget(self.list)
        column.addLayout(note)


class AlertBell(FlatButton):
    """Shows how many alerts are open: those that are active, and those that the user has not seen yet.

    now_ns:  returns the current time, by the clock of the alerts
    problem: why this desktop shows no notifications, "" if it does
    """

    chosen = Signal(object)
    """Go to this `ClusterAlert`."""
    seen = Signal()
    """The user has seen all alerts."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__("", "bell")
        self.alerts: tuple[ClusterAlert, ...] = ()
        self.now_ns: Callable[[], int] = lambda: 0
        self.problem = ""
        self._view = view
        self._list: AlertList | None = None
        self.clicked.connect(self._open)
        self.show_alerts(())

    def show_alerts(self, alerts: Sequence[ClusterAlert]) -> None:
        """Show the number of open alerts, and update the list."""
        self.alerts = tuple(alerts)
        count = sum(one.is_open for one in alerts)
        self.show_parts("" if not count else str(count) if count <= _MAX_COUNT else f"{_MAX_COUNT}+", "bell")
        name = plural(count, "open alert") if count else "No open alerts"
        self.setAccessibleName(name)
        self.setToolTip(name)
        if self._list is not None and self._list.isVisible():
            self._list.refresh()

    def sizeHint(self) -> QSize:
        """Reserve room for two digits."""
        return QSize(max(_BELL_PX, super().sizeHint().width()), super().sizeHint().height())

    def create_actions(self) -> tuple[Action, ...]:
        """Return the action that opens the list."""
        tip = "Active and resolved alerts of all open clusters"
        return (
            Action(
                "alerts.show",
                "&Alerts…",
                self._open,
                MenuSection.DETAILS,
                "A",
                tip,
                needs=needs_data,
                synonyms="notifications alarms",
            ),
        )

    @property
    def list(self) -> AlertList:
        """The list of alerts. It is created on first use, so that the window appears sooner."""
        if self._list is None:
            self._list = AlertList(self._view, self)
            self._list.chosen.connect(self.chosen)
            self._list.seen.connect(self.seen)
        return self._list

    def _open(self) -> None:
        self.list.open()
