"""How good the data is: the connection to each gateway, and what was received, lost and inferred."""

from collections.abc import Callable
from typing import Any, Final

from msgspec import Struct
from PySide6.QtCore import QAbstractTableModel, QModelIndex, Qt, QTimer
from PySide6.QtGui import QFont, QHideEvent, QShowEvent
from PySide6.QtWidgets import QHeaderView, QPushButton, QStackedWidget, QWidget

from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.export.meta import dialect, is_numbered
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import DialogTable, FramedDialog, Index
from helios_desktop.qt.widgets.labels import make_note, plain_tip, show_text, show_tip
from helios_desktop.qt.wording.connection_text import phase_words, recording_words
from helios_desktop.qt.wording.quantities import UNKNOWN, count_text, latency_text, offset_text, rate_text
from helios_desktop.qt.wording.times import span_text

_UPDATE_MS: Final = 1_000
_ROW_PX: Final = 24
_MIN_COLUMN_PX: Final = 110
_HEIGHT_PX: Final = 669
"""The table ends with a whole row."""


class QualityRow(Struct, frozen=True, gc=False):
    """`meaning` is for the tool tip; `cells` are in the order of the gateways. A heading has empty cells."""

    title: str
    meaning: str
    cells: tuple[str, ...]


class _Measure(Struct, frozen=True, gc=False):
    """A row that is the same for each gateway. `text` returns its cell."""

    title: str
    meaning: str
    text: Callable[[ObserverState, ClusterState, int], str]


def quality_rows(state: ClusterState, now_ns: int) -> tuple[QualityRow, ...]:
    """Return all rows; none if there is no connection to any gateway yet."""
    observers = tuple(state.observers.values())
    if not observers:
        return ()
    rows = []
    for heading, measures in _GROUPS:
        rows.append(QualityRow(heading, heading, ("",) * len(observers)))
        rows += [
            QualityRow(one.title, one.meaning, tuple(one.text(observer, state, now_ns) for observer in observers))
            for one in measures
        ]
    types = sorted({name for observer in observers for name in observer.counters.by_type})
    if types:
        meaning = "Received messages of this type"
        rows.append(QualityRow("By type", meaning, ("",) * len(observers)))
        rows += [
            QualityRow(name, meaning, tuple(count_text(one.counters.by_type.get(name, 0)) for one in observers))
            for name in types
        ]
    return tuple(rows)


class QualityModel(QAbstractTableModel):
    """The rows of `quality_rows`. The selection and the scroll position stay if only values changed."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self._observers: tuple[str, ...] = ()
        self._rows: tuple[QualityRow, ...] = ()

    def show(self, state: ClusterState, now_ns: int) -> None:
        """Show the connections of this state."""
        rows = quality_rows(state, now_ns)
        observers = tuple(state.observers) if rows else ()
        if rows == self._rows and observers == self._observers:
            return
        is_same_shape = observers == self._observers and [one.title for one in rows] == [
            one.title for one in self._rows
        ]
        if not is_same_shape:
            self.beginResetModel()
        self._observers, self._rows = observers, rows
        if not is_same_shape:
            self.endResetModel()
        elif rows:
            self.dataChanged.emit(self.index(0, 0), self.index(len(rows) - 1, len(observers)))

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows, with headings."""
        return 0 if parent.isValid() else len(self._rows)

    def columnCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return one column for the names, and one per gateway."""
        return 0 if parent.isValid() else 1 + len(self._observers)

    def headerData(self, section: int, orientation: Qt.Orientation, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the name of the gateway."""
        if role == Qt.ItemDataRole.TextAlignmentRole:
            return _alignment(section)
        roles = (Qt.ItemDataRole.DisplayRole, Qt.ItemDataRole.ToolTipRole)
        if orientation is not Qt.Orientation.Horizontal or role not in roles:
            return None
        name = self._observers[section - 1] if section else ""
        return name if role == Qt.ItemDataRole.DisplayRole else plain_tip(name)

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return a value, or what it means."""
        if not index.isValid() or index.row() >= len(self._rows):
            return None
        row, column = self._rows[index.row()], index.column()
        text = row.cells[column - 1] if column else row.title
        is_heading = not any(row.cells)
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return text
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip(f"{text}\n{row.meaning}" if column else row.meaning)
            case Qt.ItemDataRole.TextAlignmentRole:
                return _alignment(column)
            case Qt.ItemDataRole.FontRole if is_heading:
                return ui_font(weight=QFont.Weight.DemiBold)
            case Qt.ItemDataRole.ForegroundRole:
                return None if column or is_heading else self._view.theme.text_secondary
            case Qt.ItemDataRole.AccessibleTextRole:
                return f"{self._observers[column - 1]}, {row.title}: {text}" if column else row.title
            case Qt.ItemDataRole.AccessibleDescriptionRole:
                return row.meaning
            case _:
                return None


class QualityDialog(FramedDialog):
    """A table beside the window. While it is visible, it updates once a second."""

    def __init__(self, view: ViewContext, parent: QWidget | None = None) -> None:
        super().__init__("Data quality", parent, height=_HEIGHT_PX)
        self._view = view
        self.model = QualityModel(view)
        self.table = DialogTable(self.model, "Data quality, one column per gateway", _ROW_PX)
        self.recording = make_note()
        self.empty = make_note("No data yet. Connect to a gateway first.")
        self._pages = QStackedWidget()
        self._timer = QTimer(self, interval=_UPDATE_MS)
        self._build()
        view.source_changed.connect(self._refresh)

    def showEvent(self, event: QShowEvent) -> None:
        """Begin to update."""
        super().showEvent(event)
        self._refresh()
        self._timer.start()

    def hideEvent(self, event: QHideEvent) -> None:
        """Stop updating."""
        super().hideEvent(event)
        self._timer.stop()

    def _refresh(self) -> None:
        if not self.isVisible():
            return
        source = self._view.source
        # The connection goes on while the view is paused.
        self.model.show(ClusterState() if source is None else source.state, 0 if source is None else source.now_ns())
        self._pages.setCurrentWidget(self.table if self.model.rowCount() else self.empty)
        words = None if source is None else recording_words(source)
        show_text(self.recording, "Nothing is recorded." if words is None or not words.text else words.text)
        show_tip(self.recording, "" if words is None else words.tip)

    def _build(self) -> None:
        header = self.table.horizontalHeader()
        header.setMinimumSectionSize(_MIN_COLUMN_PX)
        header.setSectionResizeMode(QHeaderView.ResizeMode.Stretch)
        self.empty.setAlignment(Qt.AlignmentFlag.AlignCenter)
        self._pages.addWidget(self.table)
        self._pages.addWidget(self.empty)
        close = QPushButton("Close")
        close.clicked.connect(self.reject)
        self.body.setSpacing(PAD)
        self.body.addWidget(self.recording)
        self.body.addWidget(self._pages, 1)
        self.add_buttons(close)
        self._timer.timeout.connect(self._refresh)


def _alignment(column: int) -> Qt.AlignmentFlag:
    side = Qt.AlignmentFlag.AlignRight if column else Qt.AlignmentFlag.AlignLeft
    return side | Qt.AlignmentFlag.AlignVCenter


def _dialect(observer: ObserverState, _state: ClusterState, _now_ns: int) -> str:
    return {"real": "Go gateway API", "guide": "documented API"}.get(dialect(observer) or "", UNKNOWN)


def _session(observer: ObserverState, _state: ClusterState, now_ns: int) -> str:
    expires_ns = observer.token_expires_at_ns
    if expires_ns is None:
        return UNKNOWN
    left = f"expires in {span_text(max(0, expires_ns - now_ns))}"
    return "expired" if expires_ns <= now_ns else left


def _last_status(observer: ObserverState, _state: ClusterState, now_ns: int) -> str:
    at_ns = observer.last_status_ns
    return UNKNOWN if at_ns is None else f"{span_text(max(0, now_ns - at_ns))} ago"


def _round_trip(observer: ObserverState, _state: ClusterState, _now_ns: int) -> str:
    return latency_text(None if observer.rtt_ns is None else observer.rtt_ns / 1e6)


def _dropped(observer: ObserverState, _state: ClusterState, _now_ns: int) -> str:
    """Return how many messages are missing. If the gateway does not number them, missing statuses give an estimate."""
    if is_numbered(observer):
        return count_text(observer.lost)
    if not observer.is_go_gateway:
        return UNKNOWN
    return f"≈ {count_text(observer.counters.missed_statuses)} (estimated)"


def _gaps(observer: ObserverState, state: ClusterState, _now_ns: int) -> str:
    return count_text(sum(gap.observer == observer.name for gap in state.gaps))


def _count(text: Callable[[ObserverState], int]) -> Callable[[ObserverState, ClusterState, int], str]:
    return lambda observer, _state, _now_ns: count_text(text(observer))


_GROUPS: Final = (
    (
        "Connection",
        (
            _Measure(
                "State",
                "Whether Helios Desktop is connected to the gateway",
                lambda observer, _state, now_ns: phase_words(observer, now_ns)[1],
            ),
            _Measure(
                "Node",
                "The node whose gateway this is, according to its status messages",
                lambda observer, _state, _now_ns: observer.node or UNKNOWN,
            ),
            _Measure("Round trip", "Round-trip time of a ping to the gateway", _round_trip),
            _Measure(
                "Clock skew",
                "Difference between the gateway’s clock and this machine’s, measured with the last ping",
                lambda observer, _state, _now_ns: offset_text(observer.clock_offset_ns),
            ),
            _Measure("Last status", "Time since the last status message", _last_status),
            _Measure(
                "Session",
                "Time until the access token expires. It is renewed automatically before that.",
                _session,
            ),
            _Measure(
                "Protocol",
                "Format of its status messages: the documented API, or the one that the Go gateway sends",
                _dialect,
            ),
        ),
    ),
    (
        "Messages",
        (
            _Measure(
                "Received",
                "All messages received over its WebSocket since the session started",
                _count(lambda observer: observer.messages),
            ),
            _Measure(
                "Rate",
                "Messages per second, averaged over 10 seconds",
                lambda observer, _state, _now_ns: rate_text(observer.rate_hz),
            ),
            _Measure(
                "Dropped",
                "Messages to this monitor that are missing. If the gateway numbers its messages, each gap counts "
                "as at least one. ≈ is an estimate from missing status messages (one is expected every 5 s). "
                "— means unknown.",
                _dropped,
            ),
            _Measure(
                "Malformed",
                "Messages that could not be parsed. Each one is listed in the timeline with its text.",
                _count(lambda observer: observer.malformed),
            ),
            _Measure(
                "Unknown type",
                "Messages of a type that the documented API does not have",
                _count(lambda observer: observer.counters.unknown),
            ),
            _Measure(
                "Partially parsed",
                "Messages with a field of a wrong type or size. The field was ignored and is shown as —.",
                _count(lambda observer: observer.counters.partly_parsed),
            ),
            _Measure(
                "Out of order",
                "Messages that arrived twice or after a newer one. They were ignored.",
                _count(lambda observer: observer.counters.out_of_order),
            ),
            _Measure(
                "Gaps",
                "Periods in which data is or may be missing: "
                "no connection, dropped messages, or a subscription turned off",
                _gaps,
            ),
        ),
    ),
    (
        "Changes and REST",
        (
            _Measure(
                "Pushed",
                "Changes of roles, peers, snapshots and metrics that the gateway sent as separate messages",
                _count(lambda observer: observer.counters.pushed),
            ),
            _Measure(
                "Inferred",
                "Changes that no gateway sent, inferred from two status messages",
                _count(lambda observer: observer.counters.inferred),
            ),
            _Measure(
                "Confirmed by push",
                "Changes that were inferred and also sent by the gateway. Each is listed as one event.",
                _count(lambda observer: observer.counters.confirmed),
            ),
            _Measure(
                "REST responses",
                "Data that was polled, because the gateway does not push it",
                _count(lambda observer: observer.counters.rest_responses),
            ),
            _Measure(
                "REST errors",
                "Error responses: permission denied, rate limit exceeded, or Raft not enabled",
                _count(lambda observer: observer.counters.rest_failures),
            ),
        ),
    ),
)
