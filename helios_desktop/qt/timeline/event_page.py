"""The view *All messages*: which rows are visible, how they stay in place while events arrive, and jumps."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from PySide6.QtCore import QTimer, Signal
from PySide6.QtGui import QResizeEvent, QShowEvent
from PySide6.QtWidgets import QAbstractItemView, QVBoxLayout, QWidget

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import TimeStyle, count_text
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.qt.timeline.event_feed import READ_AHEAD_ROWS, EventFeed
from helios_desktop.qt.timeline.event_model import TimelineModel
from helios_desktop.qt.timeline.event_table import EventTable
from helios_desktop.qt.timeline.incidents import LEAD_NS
from helios_desktop.qt.timeline.jumps import Jumps
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.wording.connection_text import observer_title

_BATCH_MS: Final = 100
"""New rows are added at most ten times per second."""
_NEAR_EDGE: Final = 500
"""More rows are read when the user scrolls this close to the end of the list."""
_VISIBLE: Final = QAbstractItemView.ScrollHint.EnsureVisible
_CENTRE: Final = QAbstractItemView.ScrollHint.PositionAtCenter


class EventPage(QWidget):
    """Events from memory and from the journal, newest at the bottom.

    It follows the newest event, or the time of a replay, until the user scrolls away or selects a row. `close` it
    before the event loop ends.
    """

    event_activated = Signal(object)
    """The user selected an event: its number, which has 64 bits."""
    inspect_requested = Signal(object)
    """The user pressed Enter on an event."""
    live_requested = Signal()
    pointed = Signal(object)
    """The time under the pointer, in nanoseconds since the epoch; None if there is none."""
    changed = Signal()
    """There are more or fewer rows, or a search made progress."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self._source: ClusterSource | None = None
        self.selected: int | None = None
        self._follows = True
        self._instant_ns: int | None = None
        self._is_updating = False  # rows are being added or removed, so the user does not scroll
        self._is_seeking = False  # the rows around the time of the replay are being read
        self._has_pending = False  # events arrived while the timer was running
        self._shown_log = (0, 0)  # end and revision of the log when the rows were last updated
        self.model = TimelineModel(view, self)
        self.table = EventTable(view, self.model)
        self.feed = EventFeed(self.model, self._keeping_position, self)
        self._jumps = Jumps(self.feed)
        self._batch = QTimer(self, singleShot=True, interval=_BATCH_MS)
        layout = QVBoxLayout(self)
        layout.setContentsMargins(0, 0, 0, 0)
        layout.addWidget(self.table)
        self.setFocusProxy(self.table)
        self._connect()

    # For the panel

    def show_source(self, source: ClusterSource | None, event_filter: EventFilter, selected: int | None) -> None:
        """Show the events of another cluster, and follow the newest."""
        self._source = source
        self.selected = selected
        self._follows = True
        self.feed.paused_end = None
        self.show_filter(event_filter)

    def show_filter(self, event_filter: EventFilter) -> None:
        """Show the events that match."""
        self._is_seeking = False
        with self._keeping_position():
            # A hidden list only needs its first rows.
            self.feed.show(self._source, event_filter, READ_AHEAD_ROWS if self.isVisible() else 0)
            self._show_selected(None if self._follows else _VISIBLE)
        self._update_status()

    def pause(self, is_paused: bool) -> None:
        """Show nothing newer, or follow the newest event again."""
        if is_paused:
            if self.feed.paused_end is None:
                self._add_new_events()
                self.feed.paused_end = self.feed.log.end
        else:
            was_elsewhere = self.feed.paused_end is not None and not self.feed.is_at_newest
            self.feed.paused_end = None
            self._follows = True
            if was_elsewhere:
                self.show_filter(self.feed.event_filter)
        self._add_new_events()

    def _hold(self) -> None:
        """Keep the rows in place. The rest of the window still shows the present."""
        if not self._view.is_replay:
            self.pause(True)

    def set_instant(self, at_ns: int | None) -> None:
        """Mark the time that a replay shows, and follow it until the user scrolls away."""
        has_changed, self._instant_ns = at_ns != self._instant_ns, at_ns
        self.model.set_instant(at_ns)
        if has_changed and self._follows and self.table.isVisible():
            self._show_instant()

    def select(self, number: int) -> None:
        """Select this event without a signal. If the filter hides it, a message says so."""
        self.selected = number
        self._jumps.to_event(number, self._reveal)

    def refresh(self) -> None:
        """Add new events, at most ten times per second."""
        if not self.isVisible():
            return
        if self._has_source_changed():
            self.show_filter(self.feed.event_filter)
            return
        log = self.feed.log
        if (log.end, log.revision) == self._shown_log and self._view.times is not TimeStyle.RELATIVE:
            return
        if self._batch.isActive():
            self._has_pending = True
            return
        self._batch.start()
        self._add_new_events()

    def point(self, at_ns: int | None) -> None:
        """Highlight the visible row that is nearest to this time; None for none."""
        self.model.set_pointed(None if at_ns is None else self._nearest(at_ns))

    def toggle(self, row: int) -> None:
        """Show each event of a row in its own row, or group them again."""
        with self._keeping_position():
            if self.model.count_at(row) > 1:
                self.model.expand(row)
            elif self.model.rows.is_expanded(row):
                self.model.collapse(row)

    # Rows

    def _has_source_changed(self) -> bool:
        """Return whether the source has another file or log: after a jump, or at the end of a recording."""
        source, worker = self._source, self.feed.worker
        if source is None:
            return False
        path = None if worker is None else worker.path
        return source.history != path or (source.log is not self.feed.log and not self.feed.reads_all)

    def _add_new_events(self) -> None:
        self.feed.catch_up()
        self.model.cache.forget_missing()
        if self._follows and not (self.feed.is_at_newest or self.feed.reads_all):
            self.show_filter(self.feed.event_filter)  # too many events arrived to read them page by page
            return
        self._update_status()

    def _batch_ended(self) -> None:
        if self._has_pending:
            self._has_pending = False
            self.refresh()

    # Scroll position

    @contextmanager
    def _keeping_position(self) -> Iterator[None]:
        """Keep what the user looks at in view while rows are added or removed."""
        if self._is_updating:
            yield
            return
        row = self.table.top_row
        top = (self.model.number_at(row), self.table.hidden_px) if 0 <= row < len(self.model.rows) else None
        with self._updating():
            yield
            current = self.table.currentIndex()
            if self._selected_row != (current.row() if current.isValid() else None):
                self.table.show_row(self._selected_row)
            if self._follows and self._instant_ns is not None:
                self.table.show_in_view(self.model.instant_row or 0)
            elif self._follows:
                self.table.scrollToBottom()
            elif top is not None:
                self.table.put_on_top(self.model.rows.row_from(top[0]), top[1])

    @contextmanager
    def _updating(self) -> Iterator[None]:
        was_updating, self._is_updating = self._is_updating, True
        try:
            yield
        finally:
            self._is_updating = was_updating

    def _resized(self) -> None:
        if self._follows and self.feed.reads_all:
            self._show_instant()
        elif self._follows:
            with self._updating():
                self.table.scrollToBottom()

    def _scrolled(self) -> None:
        if self._is_updating or self.table.is_resizing:
            return
        feed = self.feed
        is_at_end = self.table.is_at_end and feed.is_at_newest
        is_leaving = self._follows and (feed.reads_all or not is_at_end)
        if is_leaving:
            self._follows = False
        elif is_at_end and not (self._view.is_paused or feed.reads_all):
            self.pause(False)
        first, last = self.table.rows_in_view
        if first < _NEAR_EDGE:
            feed.load_older()
        if last >= len(self.model.rows) - _NEAR_EDGE:
            feed.load_newer()
        if is_leaving:
            self._hold()
        self._update_status()

    def _show_instant(self) -> None:
        """Bring the row of the replay's time into view, wherever it is."""
        feed = self.feed
        if self._instant_ns is None or not feed.reads_all or self._is_seeking:
            return
        row, last = self.model.instant_row, len(self.model.rows) - 1
        is_loaded = (row is not None or feed.is_at_oldest) and (row != last or feed.is_at_newest)
        if is_loaded or feed.is_searching:
            with self._updating():
                self.table.show_in_view(row or 0)
            return
        self._is_seeking = True
        self._jumps.to_time(self._instant_ns, self._instant_loaded)

    def _instant_loaded(self, _number: int) -> None:
        self._is_seeking = False
        with self._updating():
            self.table.show_in_view(self.model.instant_row or 0)

    def _to_newest(self) -> None:
        self._follows = True
        if self.feed.paused_end is not None:
            self.live_requested.emit()
        if self._instant_ns is not None and self.feed.reads_all:
            self._show_instant()
            self._update_status()
            return
        if not self.feed.is_at_newest:
            self.show_filter(self.feed.event_filter)
        self._add_new_events()

    # Selection

    @property
    def _selected_row(self) -> int | None:
        return None if self.selected is None else self.model.row_of(self.selected)

    def _show_selected(self, hint: QAbstractItemView.ScrollHint | None) -> None:
        with self._updating():
            self.table.show_row(self._selected_row, hint=hint)

    def _reveal(self, number: int) -> None:
        if number != self.selected:
            return  # another one was selected in the meantime
        if self._selected_row is not None:
            self._follows = False
        self._show_selected(_VISIBLE)
        self._update_status()

    def _select_loaded(self, number: int) -> None:
        if self.model.row_of(number) is not None:
            self.selected = number
            self._show_selected(_CENTRE)
            self._activate(number)

    def _activate_row(self, row: int) -> None:
        if not self._is_updating:
            self._activate(self.model.number_at(row))

    def _activate(self, number: int) -> None:
        self.selected = number
        self._follows = False
        self._hold()
        self.event_activated.emit(number)
        self._update_status()

    def _inspect(self) -> None:
        if self.selected is not None:
            self.inspect_requested.emit(self.selected)

    def _point_at(self, row: int | None) -> None:
        # Qt also says that the pointer entered a row when a hidden table scrolls.
        event = None if row is None or not self.table.isVisible() else self.model.row_at(row)
        self.pointed.emit(None if event is None else event.at_ns)

    def _nearest(self, at_ns: int) -> int | None:
        first, last = self.table.rows_in_view
        times = [(row, event.at_ns) for row in range(first, last + 1) if (event := self.model.row_at(row)) is not None]
        if not times or (at_ns < times[0][1] and first > 0):
            return None
        if at_ns > times[-1][1] and last < self.model.rowCount() - 1:
            return None
        return min(times, key=lambda item: abs(item[1] - at_ns))[0]

    # Messages

    def _update_status(self) -> None:
        feed, state = self.feed, self._view.state
        self._shown_log = (feed.log.end, feed.log.revision)
        lasting = [incident.since_ns - LEAD_NS for incident in state.open_incidents]
        titles = {name: observer_title(observer) for name, observer in state.observers.items()}
        self.model.show_time(min(lasting, default=None), titles)
        self.table.set_newer(self._newer_text())
        self.table.set_notice(self._notice())
        self.changed.emit()

    def _newer_text(self) -> str:
        """Return the text of the button that leads to the newest event, "" if that is in view."""
        feed = self.feed
        if self._follows:
            return ""
        if feed.unseen:
            return f"+{count_text(feed.unseen)} new"
        if self._instant_ns is not None and feed.reads_all:
            return "Jump to the time shown"
        return "" if self.table.is_at_end and feed.is_at_newest else "Go live"

    def _notice(self) -> str:
        """Return why there are no rows, or why the selected event is not among them."""
        feed, log = self.feed, self.feed.log
        if feed.is_searching:
            return ""
        if not len(self.model.rows):
            if self._source is None:
                return "No events: not connected."
            if feed.worker is None and log.end == log.start:
                return "No events yet."
            return "No events match the filter."
        missing = self.selected
        if self._follows or missing is None or self._selected_row is not None:
            return ""
        if feed.worker is None and missing < log.first:
            return f"The selected event was dropped: only the latest {count_text(log.end - log.first)} stay in memory."
        if not feed.reads_all and missing >= log.end - feed.unseen:
            return "The selected event is newer than these rows."
        return "The selected event is hidden by the filter." if feed.covers(missing) else ""

    # Qt

    def close_files(self) -> None:
        """Close the journal."""
        self.feed.close()

    def showEvent(self, event: QShowEvent) -> None:
        """Add what arrived while it was hidden."""
        super().showEvent(event)
        self._add_new_events()

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Keep the rows in view."""
        with self._keeping_position():
            super().resizeEvent(event)

    def _connect(self) -> None:
        table = self.table
        self._batch.timeout.connect(self._batch_ended)
        self.feed.changed.connect(self._update_status)
        self._view.appearance_changed.connect(self.model.apply_appearance)
        table.verticalScrollBar().valueChanged.connect(self._scrolled)
        table.resized.connect(self._resized)
        table.row_selected.connect(self._activate_row)
        table.row_pointed.connect(self._point_at)
        table.toggle_requested.connect(self.toggle)
        table.first_requested.connect(lambda: self._jumps.to_first(self._select_loaded))
        table.last_requested.connect(self._to_newest)
        table.inspect_requested.connect(self._inspect)
        table.newer.clicked.connect(self._to_newest)
