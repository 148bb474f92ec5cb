"""The timeline: incidents and changes, only incidents, or all messages, filtered by one text."""

from collections.abc import Callable

from msgspec.structs import replace
from PySide6.QtCore import QModelIndex, QPoint, Qt, QTimer, Signal
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QMenu, QVBoxLayout, QWidget

from helios_desktop.core.export.event_source import EVERYTHING
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import count_text, row_time_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.timeline.row import Query
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, measures_for
from helios_desktop.qt.timeline.changes import MAX_KEPT
from helios_desktop.qt.timeline.event_menu import EventCopier, event_menu
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.header import Tab, TimelineHeader
from helios_desktop.qt.timeline.incident_list import IncidentList
from helios_desktop.qt.timeline.incident_model import IncidentModel
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.clipboard import say_at_pointer


class TimelinePanel(QWidget):
    """Nothing is done while the panel is hidden. Call `close_files` before the event loop ends."""

    event_activated = Signal(object)
    """The user selected an event: its number, which has 64 bits."""
    inspect_requested = Signal(object)
    """The user pressed Enter on an event, which the inspector should show."""
    pointed = Signal(object)
    """The time under the pointer, in nanoseconds since the epoch; None if there is none."""

    def __init__(self, view: ViewContext, tasks: Tasks, visible_ns: Callable[[], tuple[int, int] | None]) -> None:
        """Create the panel. `visible_ns` returns the time range of the graphs, None if there is none."""
        super().__init__()
        self._view = view
        self._tasks = tasks
        self.header = TimelineHeader(view)
        self.incidents = IncidentModel(view, self)
        self.incident_list = IncidentList(view, self.incidents)
        self._range_ns: tuple[int, int] | None = None
        self._wanted: int | None = None  # the event to select as soon as it has a row
        self._visible_ns = visible_ns
        self._copier = EventCopier(view, self.incident_list, say_at_pointer)
        self._list_layout = QVBoxLayout()
        self._build()
        self._connect()

    # For the window

    def create_actions(self) -> tuple[Action, ...]:
        """Return the commands that work anywhere in the window."""
        return (
            Action(
                "timeline.find",
                "&Find in the timeline",
                self.header.focus_search,
                MenuSection.SEARCH,
                "Ctrl+F; /",
                tip="Search events and their raw messages",
                needs=needs_data,
                synonyms="search filter grep log events",
            ),
            Action(
                "timeline.export",
                "E&xport the timeline…",
                self.header.export.click,
                MenuSection.RECORDINGS,
                "Ctrl+E",
                tip="Save the rows as CSV, Markdown, JSON or a log",
                needs=needs_data,
                synonyms="events csv markdown json download",
            ),
            *self._copier.create_actions(),
        )

    def show_source(self, selected: int | None = None) -> None:
        """Show the events of another cluster or replay."""
        source = self._view.source
        self.header.show_message("")
        self._wanted = selected
        self.incidents.show_source(source)
        self._show_filter()

    def reload(self) -> None:
        """Show events that were added before the first one."""
        self.incidents.show_source(self._view.source)

    def show_range(self, span_ns: tuple[int, int] | None) -> None:
        """List only the time range that was selected on the graphs; None for no limit."""
        self._range_ns = span_ns
        self._show_filter()

    def _follow_replay(self) -> None:
        if self.incident_list.isVisible():
            self._update_rows()

    def select(self, number: int) -> None:
        """Select this event, for example because it was selected on a graph."""
        if not self.incident_list.select(number):
            self._wanted = number
            self.header.choose_tab(Tab.ALL)

    def refresh(self) -> None:
        """Show what arrived."""
        if not self.isVisible():
            return
        view = self._view
        # Messages arrive so fast that a selected one would leave the view.
        is_reading = self.header.tab is Tab.ALL and self.incident_list.selectionModel().hasSelection()
        is_held = view.is_paused or ((self.incident_list.is_scrolled or is_reading) and not view.is_replay)
        if not is_held or view.is_past_incident:
            self._update_rows()
        self.incident_list.show_unseen(self.incidents.count_unseen() if is_held else 0)
        self._update_status()

    def show_only_node(self, node: str) -> None:
        """Show what concerns this node."""
        self.header.choose_node(node)

    def jump_to_problem(self, step: int) -> None:
        """Select the next incident (1) or the previous one (-1), or open the newest one (0)."""
        if self.header.tab is Tab.ALL:
            self.header.choose_tab(Tab.TIMELINE)
        self.incident_list.step(step)

    def point(self, at_ns: int | None) -> None:
        """Highlight the row that is nearest to a time under the pointer on a graph; None for none."""
        if self.header.tab is Tab.ALL:
            self.incident_list.point(at_ns)

    def close_files(self) -> None:
        """Close the journal. Nothing can be shown after that."""
        self.incidents.close()

    def open_export(self) -> ExportDialog | None:
        """Open the export dialog; None if there is nothing to export."""
        source = self._view.source
        if source is None:
            return None
        dialog = ExportDialog(self._view, self._tasks, Query(filter=self._filter()), self)
        dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        dialog.open()
        return dialog

    def event_menu(self, index: QModelIndex) -> QMenu:
        """Return what a right click on that row offers."""
        row = self.incidents.row_at(index)
        return event_menu(row.event if row else None, self._copier, self.header.filter, self.header.choose, self)

    def _filter(self) -> EventFilter:
        """Return the typed filter. Unless it has times of its own, it gets those of the graphs."""
        typed = self.header.filter
        if typed.since_ns is not None or typed.until_ns is not None:
            return typed
        if self._range_ns is not None:
            return replace(typed, since_ns=self._range_ns[0], until_ns=self._range_ns[1])
        if self.header.tab is Tab.ALL and (visible := self._visible_ns()) is not None:
            # Whole seconds, so that a moving axis does not start a query per frame.
            since_ns, until_ns = (at_ns // NS * NS for at_ns in visible)
            return replace(typed, since_ns=since_ns, until_ns=until_ns + NS if self._view.is_replay else None)
        return typed

    # Slots

    def _update_rows(self) -> None:
        self.incidents.refresh()
        if not self.incidents.messages.is_searching:  # a fast replay would cancel every query
            self.incidents.show_filter(self._filter(), self.header.tab)

    def _show_filter(self) -> None:
        self.incidents.show_filter(self._filter(), self.header.tab)
        self.incident_list.expand_matches()
        self._update_status()

    def _rows_changed(self) -> None:
        if self._wanted is not None and self.incidents.entry_of(self._wanted) is not None:
            wanted, self._wanted = self._wanted, None
            self.incident_list.select(wanted)
        self._update_status()

    def _update_status(self) -> None:
        """Write what limits the rows beside the search field."""
        header, count = self.header, len(self.incidents.entries)
        header.show_incidents(self.incidents.total)
        self.incident_list.show_notice("" if count else self._incident_notice())
        if self.incidents.is_searching:
            text = "searching…"
        elif header.tab is Tab.ALL and self.incidents.is_limited:
            text = f"newest {count_text(count)}; zoom in for others"
        elif self.incidents.is_limited:
            text = "newest only; see All messages"
        elif self._range_ns is not None:
            text = f"{count_text(count)} in the selected range"
        else:
            text = "" if header.filter == EVERYTHING else f"{count_text(count)} {'match' if count == 1 else 'matches'}"
        header.show_count(text)

    def _incident_notice(self) -> str:
        source = self._view.source
        if source is None:
            return "Not connected."
        if self.incidents.is_searching:
            return "Searching…"
        if self.incidents.is_limited:
            return (
                f"No match in the newest {count_text(MAX_KEPT)} changes of each kind. "
                "All messages searches the whole time range of the graphs."
            )
        if self.header.tab is Tab.ALL or self._range_ns is not None:
            found = "No events" if self.header.filter == EVERYTHING else "No events match the filter"
            return f"{found} in this time range."
        if self.header.tab is Tab.TIMELINE:
            is_filtered = self.header.filter != EventFilter()
            return "No rows match the filter. Try All messages." if is_filtered else "Waiting for the first message."
        if self.incidents.total:
            return "No incidents match the filter."
        if self._view.replay is not None and self._view.replay.warnings:
            return "No incidents, but the logs have warnings."
        if self._view.health.level is Health.UNKNOWN:
            return f"Unknown: no {self._view.state.server} has reported the state of the cluster."
        at_ns, _types = source.log.columns(source.log.first, source.log.first + 1)
        return (
            f"No incidents since {row_time_text(int(at_ns[0]), self._view.now_ns, self._view.times)}."
            if len(at_ns)
            else ""
        )

    def _follow_present(self) -> None:
        self.incident_list.selectionModel().clear()
        self.incident_list.scrollToTop()
        self.incidents.refresh()

    def _show_newest(self) -> None:
        if self._view.is_paused:
            self._view.navigator.go_live()
        else:
            self._follow_present()

    def _scrolled(self, value: int) -> None:
        if not value:
            QTimer.singleShot(0, self, self.refresh)  # the value also changes while the rows are laid out

    def _show_menu(self, at: QPoint) -> None:
        if (index := self.incident_list.indexAt(at)).isValid():
            self.event_menu(index).popup(self.incident_list.viewport().mapToGlobal(at))

    def _build(self) -> None:
        column = QVBoxLayout(self)
        column.setContentsMargins(0, 0, 0, 0)
        column.setSpacing(0)
        column.addWidget(self.header)
        # The rows have their own margins, because their background is wider than their text.
        self._list_layout.addWidget(self.incident_list)
        column.addLayout(self._list_layout, 1)
        self.setFocusProxy(self.incident_list)
        # The bottom margin depends on the height, so it must not determine the minimum height.
        self.setMinimumHeight(1)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Show whole rows only."""
        super().resizeEvent(event)
        row = measures_for(self.window().width()).row
        self.header.setFixedHeight(row + 6)
        height = self.height() - row - 6
        self._list_layout.setContentsMargins(MARGIN - OUTDENT, 0, 0, max(0, height % row))

    def _connect(self) -> None:
        header, incidents = self.header, self.incident_list
        header.tab_changed.connect(incidents.scrollToTop)
        header.tab_changed.connect(self._show_filter)
        header.filter_changed.connect(self._show_filter)
        header.export_requested.connect(self.open_export)
        header.left.connect(self.setFocus)
        self.incidents.layoutChanged.connect(self._rows_changed)
        self.incidents.change_search.finished.connect(incidents.expand_matches)
        self.incidents.failed.connect(lambda sentence: header.show_message(sentence, is_error=True))
        incidents.newer.clicked.connect(self._show_newest)
        incidents.verticalScrollBar().valueChanged.connect(self._scrolled)
        incidents.pointed.connect(self.pointed)
        incidents.customContextMenuRequested.connect(self._show_menu)
        incidents.copy_requested.connect(self._copier.text)
        incidents.event_activated.connect(self.event_activated)
        incidents.inspect_requested.connect(self.inspect_requested)
        self._view.navigator.present_requested.connect(self._follow_present)
        self._view.navigator.moved.connect(self._follow_replay)
        self._view.appearance_changed.connect(incidents.viewport().update)
