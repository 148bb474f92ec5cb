"""The timeline: incidents and changes, only incidents, or all messages, filtered by one text."""

from collections.abc import Callable
from pathlib import Path

from PySide6.QtCore import QPoint, Qt, QTimer, Signal
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QMenu, QStackedWidget, QVBoxLayout, QWidget

from helios_desktop.core.export.event_source import EVERYTHING
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import count_text, date_time_text, row_time_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, measures_for
from helios_desktop.qt.timeline.event_menu import EventCopier, event_menu
from helios_desktop.qt.timeline.event_model import TimelineModel
from helios_desktop.qt.timeline.event_page import EventPage
from helios_desktop.qt.timeline.export_dialog import ExportDialog, ExportScope
from helios_desktop.qt.timeline.header import Tab, TimelineHeader
from helios_desktop.qt.timeline.incident_list import IncidentList
from helios_desktop.qt.timeline.incident_model import IncidentModel
from helios_desktop.qt.view import ViewContext


class TimelinePanel(QWidget):
    """Nothing is done while the panel is hidden. Call `close_files` before the event loop ends."""

    event_activated = Signal(object)
    """The user selected an event: its number, which has 64 bits."""
    inspect_requested = Signal(object)
    """The user pressed Enter on an event, which the inspector should show."""
    live_requested = Signal()
    """The user wants to see the newest events."""
    pointed = Signal(object)
    """The time under the pointer, in nanoseconds since the epoch; None if there is none."""

    def __init__(self, view: ViewContext, tasks: Tasks) -> None:
        super().__init__()
        self._view = view
        self._tasks = tasks
        self.header = TimelineHeader(view)
        self.incidents = IncidentModel(view, self)
        self.incident_list = IncidentList(view, self.incidents)
        self.events = EventPage(view)
        self.visible_ns: Callable[[], tuple[int, int] | None] = lambda: None
        """The time range of the graphs, which an export offers; None if there is none."""
        self._copier = EventCopier(
            self.events.model, self.events.table.selectionModel(), self._history, self.header.show_message
        )
        self._pages = QStackedWidget()
        self._list_layout = QVBoxLayout()
        self._build()
        self._connect()

    @property
    def model(self) -> TimelineModel:
        """The list of events."""
        return self.events.model

    # For the window

    def create_actions(self) -> tuple[Action, ...]:
        """Return the commands that work anywhere in the window."""
        return (
            Action(
                "timeline.find",
                "&Find in the timeline",
                self.header.focus_search,
                MenuSection.SEARCH,
                "Ctrl+F",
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
                tip="Write events to a CSV, JSON or log file",
                needs=needs_data,
                synonyms="events csv json download",
            ),
            *self._copier.create_actions(),
        )

    def show_source(self, selected: int | None = None) -> None:
        """Show the events of another cluster or replay."""
        source = self._view.source
        self.header.show_message("")
        self.incidents.show_source(source)
        self.events.show_source(source, self.header.filter, selected)
        self._update_status()

    def reload(self) -> None:
        """Show events that were added before the first one."""
        self.incidents.show_source(self._view.source)
        if self.events.feed.is_at_oldest:
            self.events.show_filter(self.header.filter)

    def set_instant(self, at_ns: int | None) -> None:
        """Mark the time that a replay shows, and follow it until the user scrolls away; None for none."""
        self.events.set_instant(at_ns)
        if self.incident_list.isVisible():
            self.incidents.refresh()

    def select(self, number: int) -> None:
        """Select this event, for example because it was selected on a graph."""
        if not self.incident_list.select(number):
            self.header.choose_tab(Tab.ALL)
        self.events.select(number)

    def refresh(self) -> None:
        """Show what arrived."""
        if not self.isVisible():
            return
        view = self._view
        is_held = view.is_paused or (self.incident_list.is_scrolled and not view.is_replay)
        if not is_held or view.is_past_incident:
            self.incidents.refresh()
        self.incident_list.show_unseen(self.incidents.count_unseen() if is_held else 0)
        self.events.refresh()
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
        if self.events.isVisible():
            self.events.point(at_ns)

    def close_files(self) -> None:
        """Close the journal. Nothing can be shown after that."""
        self.incidents.close()
        self.events.close_files()

    def open_export(self) -> ExportDialog | None:
        """Open the export dialog; None if there is nothing to export."""
        source = self._view.source
        if source is None:
            return None
        dialog = ExportDialog(source, self._view, self._tasks, self._scopes(), self)
        dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        dialog.open()
        return dialog

    def _scopes(self) -> list[ExportScope]:
        """Return what can be exported, the most specific first."""
        view, scopes = self._view, []
        entry = self.incidents.entry_at(self.incident_list.currentIndex())
        if (story := view.story) is not None:
            scopes.append(self._period_scope("This incident and the time around it", story.range_ns))
        elif entry is not None and entry.incident is not None and self.header.tab is not Tab.ALL:
            name = f"All events around “{entry.strong.rstrip('.')}”"
            scopes.append(ExportScope(name, self.incidents.events_filter(entry)))
        listed = self.header.filter
        if listed != EVERYTHING:
            scopes.append(ExportScope("Events that match the filter", listed))
        visible = self.visible_ns()
        if visible is not None:
            scopes.append(self._period_scope("Visible range", visible))
        return [*scopes, ExportScope("Everything recorded", EVERYTHING)]

    def _period_scope(self, name: str, span_ns: tuple[int, int]) -> ExportScope:
        since, until = (row_time_text(at_ns, self._view.now_ns, self._view.times) for at_ns in span_ns)
        return ExportScope(f"{name}, {since} to {until}", EventFilter(since_ns=span_ns[0], until_ns=span_ns[1]))

    def event_menu(self, row: int) -> QMenu:
        """Return what a right click on that row offers."""
        return event_menu(row, self._copier, self.header.filter, self.header.choose, self.events.toggle, self)

    # Slots

    def _show_tab(self) -> None:
        page = self.events if self.header.tab is Tab.ALL else self.incident_list
        self._pages.setCurrentWidget(page)
        self.setFocusProxy(page)
        self._show_filter()

    def _show_filter(self) -> None:
        header = self.header
        self.incidents.show_filter(header.filter, has_changes=header.tab is not Tab.INCIDENTS)
        if header.tab is Tab.ALL:
            self.events.show_filter(header.filter)
        self._update_status()

    def _update_status(self) -> None:
        """Write how many rows match beside the search field."""
        header, feed = self.header, self.events.feed
        header.show_incidents(self.incidents.total)
        self.incident_list.show_notice(self._incident_notice())
        is_events = header.tab is Tab.ALL
        header.stop.setVisible(is_events and feed.can_stop)
        if header.filter == EventFilter():
            header.show_count("")
            return
        count = len(self.model.rows.numbers) if is_events else len(self.incidents.entries)
        text = f"{count_text(count)} match" if count == 1 else f"{count_text(count)} matches"
        if is_events and feed.is_searching:
            at_ns = feed.searched_ns
            text += ", searching…" if at_ns is None else f", searching {date_time_text(at_ns, self._view.times)}…"
        elif is_events and not feed.is_at_oldest:
            text = f"more than {text}"
        header.show_count(text)

    def _incident_notice(self) -> str:
        if self.incidents.entries:
            return ""
        source = self._view.source
        if source is None:
            return "Not connected."
        if self.header.tab is Tab.TIMELINE:
            is_filtered = self.header.filter != EventFilter()
            return "No rows match the filter. Try All messages." if is_filtered else "Waiting for the first message."
        if self.incidents.total:
            return "No incidents match the filter."
        if self._view.health.level is Health.UNKNOWN:
            return f"Unknown: no {self._view.state.server} has reported the state of the cluster."
        at_ns, _types = source.log.columns(source.log.first, source.log.first + 1)
        return (
            f"No incidents since {row_time_text(int(at_ns[0]), self._view.now_ns, self._view.times)}."
            if len(at_ns)
            else ""
        )

    def _follow_present(self) -> None:
        self.events.pause(False)
        self.incident_list.scrollToTop()
        self.incidents.refresh()

    def _show_newest(self) -> None:
        if self._view.is_paused:
            self.live_requested.emit()
        else:
            self._follow_present()

    def _scrolled(self, value: int) -> None:
        if not value:
            QTimer.singleShot(0, self, self.refresh)  # the value also changes while the rows are laid out

    def _show_menu(self, row: int, at: QPoint) -> None:
        menu = self.event_menu(row)
        if not menu.isEmpty():
            menu.popup(at)

    def _history(self) -> Path | None:
        source = self._view.source
        return None if source is None else source.history

    def _build(self) -> None:
        self._pages.addWidget(self.incident_list)
        self._pages.addWidget(self.events)
        column = QVBoxLayout(self)
        column.setContentsMargins(0, 0, 0, 0)
        column.setSpacing(0)
        column.addWidget(self.header)
        # The rows have their own margins, because their background is wider than their text.
        self._list_layout.addWidget(self._pages)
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
        header, events, incidents = self.header, self.events, self.incident_list
        header.tab_changed.connect(self._show_tab)
        header.filter_changed.connect(self._show_filter)
        header.export_requested.connect(self.open_export)
        header.stop_requested.connect(events.feed.stop)
        header.left.connect(self.setFocus)
        events.changed.connect(self._update_status)
        self.incidents.layoutChanged.connect(self._update_status)
        events.feed.failed.connect(lambda sentence: header.show_message(sentence, is_error=True))
        events.live_requested.connect(self._show_newest)
        incidents.newer.clicked.connect(self._show_newest)
        incidents.verticalScrollBar().valueChanged.connect(self._scrolled)
        events.pointed.connect(self.pointed)
        events.table.menu_requested.connect(self._show_menu)
        events.table.copy_requested.connect(self._copier.text)
        for part in (events, incidents):
            part.event_activated.connect(self.event_activated)
            part.inspect_requested.connect(self.inspect_requested)
        self._view.paused.connect(events.pause)
        self._view.present_requested.connect(self._follow_present)
        self._view.appearance_changed.connect(incidents.viewport().update)
