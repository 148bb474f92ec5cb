"""The timeline: the rows that chips, text and time range select, newest first."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace
from PySide6.QtCore import QPoint, Qt, QTimer, Signal
from PySide6.QtWidgets import QWidget

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.model.formatting import clock_style, count_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.timeline.index import without_range
from helios_desktop.core.timeline.row import Query, Row, RowKind
from helios_desktop.core.timeline.timeline import Timeline
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data
from helios_desktop.qt.journal_file import OpenFile
from helios_desktop.qt.style.measures import MARGIN, OUTDENT
from helios_desktop.qt.timeline.event_menu import EventCopier, event_menu
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.header import TimelineHeader
from helios_desktop.qt.timeline.loader import STEP, Loader, Page, Pager
from helios_desktop.qt.timeline.model import TimelineModel
from helios_desktop.qt.timeline.row_list import RowList
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.viewpoint import Viewpoint
from helios_desktop.qt.widgets.boxes import vbox
from helios_desktop.qt.widgets.clipboard import show_at_pointer
from helios_protocol.timestamps import NS, EpochNs
from helios_system.tasks import LatestTask, Tasks

_RANGE_DELAY_MS: Final = 200
"""The rows of a selected range are loaded as soon as the wheel has stopped for this long."""


class _Origin(NamedTuple):
    """Where the rows come from: a file, the memory of a live cluster, or both."""

    path: Path | None = None
    live: ClusterSource | None = None


class TimelinePanel(QWidget):
    """The timeline with its header. It is not refreshed while hidden. Call `close_files` before the event loop ends.

    Args:
        view: Supplies the cluster or recording.
        tasks: Runs the loading and the exports.
        length_s: Returns the length of the graphs' range if the user has chosen it; otherwise None.

    Attributes:
        page: The loaded rows.
        totals: The counts by kind of the last page without a filter; None until such a page is loaded.
        is_loading: Another page is being loaded.
    """

    page_changed = Signal()

    def __init__(self, view: ViewContext, tasks: Tasks, length_s: Callable[[], int | None]) -> None:
        super().__init__()
        self._view = view
        self._tasks = tasks
        self._length_s = length_s

        self.header = TimelineHeader(view)
        self.model = TimelineModel(view)
        self.rows = RowList(view, self.model)
        self._copier = EventCopier(self.rows, self.model, self.read, show_at_pointer)

        # What has been loaded
        self.page = Page()
        self.totals: Mapping[RowKind, int] | None = None
        self._has_page = False
        self._periodic_count: int | None = None  # it comes after the page
        self._read_error = ""

        # What is being loaded, and from where
        self.is_loading = False
        self._origin = _Origin()
        self._loader: Loader | None = None
        self._file: OpenFile | None = None
        self._loading = LatestTask(tasks)
        self._last_query: Query | None = None
        self._is_refresh_pending = False
        self._range_timer = QTimer(self, singleShot=True, interval=_RANGE_DELAY_MS)

        # These keep the panel from reacting to signals that it has caused itself.
        self._is_opening = False
        self._is_showing = False

        self._build()
        self._connect()

    def create_actions(self) -> tuple[Action, ...]:
        """Return the timeline's window-wide actions: find, export, and those that copy the selected rows."""
        return (
            Action(
                id="timeline.find",
                title="&Find in the timeline",
                run=self.header.focus_search,
                place=MenuSection.SEARCH,
                keys="Ctrl+F; /",
                tip="Search events and their raw messages",
                needs=needs_data,
                synonyms="search filter grep log events",
            ),
            Action(
                id="timeline.export",
                title="E&xport the timeline…",
                run=self.header.export.click,
                place=MenuSection.RECORDINGS,
                keys="Ctrl+E",
                tip="Save the rows as CSV, Markdown, JSON or a log",
                needs=needs_data,
                synonyms="events csv markdown json download",
            ),
            *self._copier.create_actions(),
        )

    @property
    def query(self) -> Query:
        """The query from the checked kinds, the search field and the graphs' time range.

        A start or an end in the search field replaces the graphs' range.
        """
        event_filter = self.header.applied_filter
        if event_filter.since_ns is None and event_filter.until_ns is None:
            since_ns, until_ns = self._range_ns()
            event_filter = replace(event_filter, since_ns=since_ns, until_ns=until_ns)
        return Query(self.header.chips.kinds, event_filter)

    def _range_ns(self) -> tuple[EpochNs | None, EpochNs | None]:
        viewpoint = self._view.viewpoint
        if viewpoint.range_s is not None:
            return round(viewpoint.range_s[0] * NS), round(viewpoint.range_s[1] * NS)
        if length_s := self._length_s():
            end_ns = viewpoint.paused_ns or self._view.end_ns
            return end_ns - length_s * NS, None
        return None, None

    def incidents(self) -> Sequence[Incident]:
        """Return all incidents, oldest first, also those that the filter hides."""
        return self.page.incidents

    def read(self, number: int) -> Event | None:
        """Return the event `number` (see `Row.event`) from memory, or else with a blocking read of the file.

        Returns:
            The event; None if it was deleted or the file cannot be read.
        """
        source = self._view.source
        event = None if source is None else source.log.get(number)
        if event is None and self._file is not None:
            with suppress(*FAILURES):
                event = self._file.reader().event(number)
        return event

    def show_source(self) -> None:
        """Clear and reload the list if the view has another cluster or file. Call it after the source has changed."""
        if self._origin != self._wanted_origin():
            self.page = Page()
            self.totals = None
            self.page_changed.emit()
            self.model.show(())
            self.reload()

    def reload(self) -> None:
        """Read everything again, as is necessary if events were added before the first one."""
        if self._read_error:
            self.header.show_message("")
        self._origin = self._wanted_origin()
        self._read_error = ""
        self._open(self._origin.path)

    def refresh(self) -> None:
        """Start to load new rows in the background. Call it regularly.

        While the panel is hidden, this only loads for a selected time, whose headline is made from the rows.
        """
        if not self.isVisible() and self._view.navigator.selected is None:
            return
        if self._origin != self._wanted_origin():
            self.reload()  # the recording has begun or ended

        self._is_refresh_pending = self.is_loading
        if self.is_loading or not self._has_page:
            return
        if self._origin.live is not None or self.query != self._last_query:
            self._load(Pager.held if self._is_held else Pager.followed)

    def scroll_to(self, at_ns: EpochNs, is_wanted: Callable[[Row], bool] = lambda _row: False) -> None:
        """Load the rows around a time in the background, and scroll to them.

        Args:
            at_ns: The time.
            is_wanted: The first loaded row for which this returns True is selected.
        """

        def show() -> None:
            if not self.rows.select(is_wanted):
                self.rows.scroll_to(at_ns)
            elif self.rows.verticalScrollBar().value():  # at the top, the list keeps following
                self.rows.scrollTo(self.rows.currentIndex(), RowList.ScrollHint.PositionAtCenter)

        if self._may_lack(at_ns):
            self._load(partial(Pager.around, at_ns=at_ns), then=show)
        else:
            self._load(Pager.held, then=show)

    def step_to_incident(self, step: int) -> None:
        """Open the next incident (1) or the previous one (-1), from the selected row or the selected time."""
        view = self._view
        row = self.rows.current
        from_ns: EpochNs | None
        if view.incident is not None:
            from_ns = view.incident.since_ns
        elif row is None:
            from_ns = view.navigator.selected_ns
        elif row.incident is not None:
            from_ns = row.incident.since_ns  # an incident can begin before its row, with an outage
        else:
            from_ns = row.at_ns

        incidents = self.incidents()
        if from_ns is None:
            candidates = list(reversed(incidents))  # without a selection, both directions lead to the newest
        elif step > 0:
            candidates = [incident for incident in incidents if incident.since_ns > from_ns]
        else:
            candidates = [incident for incident in reversed(incidents) if incident.since_ns < from_ns]

        if candidates:
            view.navigator.open_incident(candidates[0])

    def open_export(self) -> ExportDialog | None:
        """Open and return the export dialog for `query`, without waiting; None if no cluster or file is shown."""
        if self._view.source is None:
            return None
        dialog = ExportDialog(self._view, self._tasks, self.query, self)
        dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        dialog.open()
        return dialog

    def close_files(self) -> None:
        """Close the journal. Nothing can be shown after that."""
        self._loading.cancel()
        if self._loader is not None:
            self._loader.close()
            self._loader = None
        if self._file is not None:
            self._file.close()
            self._file = None
        self.is_loading = False

    # Loading

    def _wanted_origin(self) -> _Origin:
        source = self._view.source
        return _Origin(path=None if source is None else source.recording_path, live=self._view.live)

    def _open(self, path: Path | None) -> None:
        self.close_files()
        if self._origin != _Origin():
            self._file = None if path is None else OpenFile(path)
            self._loader = Loader(path, self._origin.live)
        self.show_query()

    @property
    def _is_held(self) -> bool:
        """Whether new rows are only counted, so that the list does not move."""
        if not self._has_page:
            return False
        is_scrolled = self.rows.verticalScrollBar().value() > 0
        return not self._view.is_present or is_scrolled or self._is_reading or self.page.has_newer

    @property
    def _is_reading(self) -> bool:
        """Whether a row is selected among periodic messages, which arrive so fast that it would leave the view."""
        return self.rows.current is not None and RowKind.PERIODIC in self.query.listed_kinds

    def _may_lack(self, at_ns: EpochNs) -> bool:
        """Return whether rows of this time may be missing from the page."""
        rows = self.page.rows
        if not self._has_page or not rows:
            return True
        return at_ns >= rows[0].at_ns or (self.page.has_older and at_ns <= rows[-1].at_ns)

    def show_query(self) -> None:
        """Load the rows of `query` from the start: those around the selection, or else the newest."""
        self._range_timer.stop()
        self._has_page = False
        self._periodic_count = None

        at_ns = _time_of_selection(self._view.viewpoint)
        if at_ns is None:
            self._load(Pager.newest, then=self.rows.scrollToTop)
        else:
            self.scroll_to(at_ns, self._is_selected)

    def _is_selected(self, row: Row) -> bool:
        return self._view.viewpoint.selects(row)

    def _follow(self, before: Viewpoint) -> None:
        now = self._view.viewpoint
        if (now.row, now.incident) != (before.row, before.incident) and not self._is_opening:
            self.rows.clearSelection()

        if now.range_s is not None and now.range_s != before.range_s:
            self._loading.cancel()
            self.is_loading = self._loader is not None
            self._range_timer.start()
        elif (now.range_s, now.node) != (before.range_s, before.node):
            self.show_query()
        elif not self._is_opening:
            self._scroll_to_selection(before)

    def _scroll_to_selection(self, before: Viewpoint) -> None:
        now = self._view.viewpoint
        is_new_row = now.row is not None and now.row != before.row
        is_new_incident = now.incident is not None and now.incident != before.incident
        selection_ns = _time_of_selection(now)
        at_ns = now.at_ns

        if selection_ns and (is_new_row or is_new_incident):
            self.scroll_to(selection_ns, self._is_selected)
        elif at_ns != before.at_ns:
            if at_ns is None:
                self.follow_present()
            elif at_ns and at_ns != now.paused_ns:
                self.scroll_to(at_ns, lambda row: self._is_selected(row) and row.covers(at_ns))

    def _load(self, make_page: Callable[[Pager], Page], then: Callable[[], None] = lambda: None) -> None:
        """Compute a page in the background, show it, and call `then`. This cancels any earlier load."""
        query = self.query
        zone = clock_style(self._view.times)
        old_page = self.page if self._has_page else Page()

        def job(timeline: Timeline) -> Page:
            return make_page(Pager(timeline, query, zone, old_page))

        if self._loader is not None:
            self._last_query = query
            self.is_loading = True
            self._loader.update()
            self._loading.start(self._read(self._loader, query, job, then))
        if not self._has_page:
            self._show_status()

    async def _read(
        self, loader: Loader, query: Query, job: Callable[[Timeline], Page], then: Callable[[], None]
    ) -> None:
        try:
            page = await loader.run(job)
            self._show(query, then, page)
            if _counts_periodic(query) and not self.is_loading:  # this can take long, so any other page cancels it
                counts = await loader.run(lambda timeline: timeline.counts(query.filter, {RowKind.PERIODIC}))
                self._periodic_count = counts[RowKind.PERIODIC]
                self._show_status()
        except (*FAILURES, PatternError) as error:
            self._fail(error)

    # Showing the result

    def _show(self, query: Query, then: Callable[[], None], page: Page) -> None:
        has_new_groups = page.groups is not self.page.groups
        self.page = page
        self.is_loading = False
        self._has_page = True

        self._is_showing = True
        if has_new_groups:
            self.model.show(page.groups)
        then()
        self._is_showing = False

        if query.filter == EventFilter():
            self.totals = {**page.counts, RowKind.ELECTIONS: page.elections}
        self.page_changed.emit()
        self._view.elections = page.wins
        self._view.show_periods(page.periods)
        self._show_status()

        if self._is_refresh_pending:
            self.refresh()

    def _fail(self, error: Exception) -> None:
        self.is_loading = False
        self._view.show_periods(None)
        if isinstance(error, PatternError):
            self.header.show_message(str(error), is_error=True)
            self.page = Page(incidents=self.page.incidents, periods=self.page.periods)
            self._has_page = False
            self.model.show(())
            self._show_status()
            return

        self._read_error = f"Cannot read older events: {error}."
        if self._origin.live is not None and self._file is not None:
            self._read_error += " Showing only those in memory."
            self._open(None)
        self._show_status()

    def _show_status(self) -> None:
        page = self.page
        query = self.query
        self._show_counts(query)

        if page.has_newer:
            newer_text = "Newest"
        elif page.unseen:
            newer_text = f"{count_text(page.unseen)}{'+' if page.unseen == STEP else ''} newer"
        else:
            newer_text = ""
        self.header.newer.show_parts(newer_text)
        self.header.newer.setVisible(bool(newer_text))

        self.rows.offer_older(has_older=page.has_older)
        self.rows.show_notice("" if page.rows else self._empty_notice(query))
        if self._view.times is not clock_style(self._view.times):
            self.rows.viewport().update()  # the times are ages

    def _show_counts(self, query: Query) -> None:
        counts: dict[RowKind, int | None] = {}
        if self._has_page:
            counts = {kind: self.page.counts.get(kind, 0) for kind in RowKind if kind is not RowKind.PERIODIC}
        if self._periodic_count is not None or not _counts_periodic(query):
            counts[RowKind.PERIODIC] = self._periodic_count

        # An election can have several rows. Its chip counts elections, but the search field counts rows.
        chip_counts = dict(counts)
        if self._has_page:
            chip_counts[RowKind.ELECTIONS] = self.page.elections

        self.header.chips.show_counts(chip_counts)
        self.header.show_counts(counts, query.listed_kinds, self._read_error)

    def _empty_notice(self, query: Query) -> str:
        if self._loader is None:
            return "Not connected."
        if not self._has_page:
            return "Searching…" if self.is_loading else ""
        if query == Query():
            return "Waiting for the first message."
        has_range = query.filter.since_ns is not None or query.filter.until_ns is not None
        return "No rows match in this time range." if has_range else "No rows match."

    # Slots

    def _on_scrolled(self, value: int) -> None:
        if self._is_showing or not self._has_page:
            return

        bar = self.rows.verticalScrollBar()
        if value > 0:
            is_near_end = value >= bar.maximum() - bar.pageStep()
            if is_near_end and self.page.has_older:
                self._load(Pager.older)
        elif self.page.has_newer:
            self._load(Pager.newer, then=partial(self.rows.scroll_to, self.page.rows[0].at_ns))
        else:
            QTimer.singleShot(0, self, self.refresh)

    def follow_present(self) -> None:
        """Scroll to the newest rows, and keep them in view."""
        if self._is_reading:
            self.rows.selectionModel().clear()
        self._load(Pager.newest, then=self.rows.scrollToTop)

    def _reset_list(self) -> None:
        self.rows.selectionModel().clear()
        self.model.collapse()
        self.follow_present()

    def _show_new_incidents(self) -> None:
        self.header.clear()
        self._view.navigator.go_live()

    def _open_row(self, row: Row) -> None:
        self._is_opening = True  # the row is selected already, and must stay under the pointer
        try:
            self._view.navigator.open_row(row)
        finally:
            self._is_opening = False

    def _show_notes(self) -> None:
        row = self.rows.current
        is_scrolled = self.rows.verticalScrollBar().value() > 0
        if row is not None and is_scrolled:
            self._load(partial(Pager.around, at_ns=row.at_ns))
        else:
            self._load(Pager.newest)

    def _show_menu(self, at: QPoint) -> None:
        index = self.rows.indexAt(at)
        if index.isValid():
            row = self.model.lines[index.row()].row
            menu = event_menu(row, self._copier, self.header.filter, self.header.choose, parent=self)
            menu.popup(self.rows.viewport().mapToGlobal(at))

    # Set-up

    def _build(self) -> None:
        margins = MARGIN - OUTDENT, 0, 0, 0  # the background of a row is wider than its text
        self.setLayout(vbox(self.header, self.rows, margins=margins, grows=self.rows))
        self.setFocusProxy(self.rows)
        self.setMinimumHeight(1)

    def _connect(self) -> None:
        header = self.header
        header.changed.connect(self.show_query)
        header.export.clicked.connect(self.open_export)
        header.unseen_button.clicked.connect(self._show_new_incidents)
        header.left.connect(self.setFocus)
        header.newer.clicked.connect(self.follow_present)
        header.newer.clicked.connect(header.left)

        rows = self.rows
        rows.older.clicked.connect(lambda: self._load(Pager.older))
        rows.verticalScrollBar().valueChanged.connect(self._on_scrolled)
        rows.customContextMenuRequested.connect(self._show_menu)
        rows.copy_requested.connect(self._copier.text)
        rows.opened.connect(self._open_row)

        view = self._view
        view.navigator.present_requested.connect(self._reset_list)
        view.navigator.time_selected.connect(self.refresh)
        view.navigator.viewpoint_changed.connect(self._follow)
        self._range_timer.timeout.connect(self.show_query)
        view.notes_changed.connect(self._show_notes)
        view.appearance_changed.connect(self.show_query)
        view.appearance_changed.connect(rows.viewport().update)


def _time_of_selection(viewpoint: Viewpoint) -> EpochNs | None:
    if viewpoint.row is not None:
        return viewpoint.row.at_ns
    return viewpoint.at_ns if viewpoint.incident is None else viewpoint.incident.incident.since_ns


def _counts_periodic(query: Query) -> bool:
    """With a filter, each periodic message must be decoded to be counted. That is only worth it if they are listed."""
    return RowKind.PERIODIC in query.listed_kinds or without_range(query.filter) == EventFilter()
