"""The timeline: the rows that chips, text and time range select, newest first."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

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

_SETTLED_MS: Final = 200
"""The rows of a selected range are loaded as soon as the wheel has stopped for this long."""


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
        self.page = Page()
        self.is_loading = False
        self.totals: Mapping[RowKind, int] | None = None
        self._copier = EventCopier(self.rows, self.model, self.read, show_at_pointer)
        self._origin: tuple[Path | None, ClusterSource | None] = None, None
        self._loader: Loader | None = None
        self._loading = LatestTask(tasks)
        self._file: OpenFile | None = None
        self._settled = QTimer(self, singleShot=True, interval=_SETTLED_MS)
        self._asked: Query | None = None
        self._periodic: int | None = None  # their count, which comes after the page
        self._problem = ""
        self._has_page = self._is_behind = self._is_opening = self._is_showing = False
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
        chosen = self.header.applied_filter
        if chosen.since_ns is None and chosen.until_ns is None:
            since_ns, until_ns = self._range_ns()
            chosen = replace(chosen, since_ns=since_ns, until_ns=until_ns)
        return Query(self.header.chips.kinds, chosen)

    def _range_ns(self) -> tuple[EpochNs | None, EpochNs | None]:
        viewpoint = self._view.viewpoint
        if viewpoint.range_s is not None:
            return round(viewpoint.range_s[0] * NS), round(viewpoint.range_s[1] * NS)
        if length_s := self._length_s():
            return (viewpoint.paused_ns or self._view.end_ns) - length_s * NS, None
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
        if self._problem:
            self.header.show_message("")
        self._origin = self._wanted_origin()
        self._problem = ""
        self._open(self._origin[0])

    def refresh(self) -> None:
        """Start to load new rows in the background. Call it regularly.

        While the panel is hidden, this only loads for a selected time, whose headline is made from the rows.
        """
        if not self.isVisible() and self._view.navigator.selected is None:
            return
        if self._origin != self._wanted_origin():
            self.reload()  # the recording has begun or ended
        self._is_behind = self.is_loading
        if self._has_page and not self.is_loading and (self._origin[1] is not None or self.query != self._asked):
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

        self._load(partial(Pager.around, at_ns=at_ns) if self._may_lack(at_ns) else Pager.held, show)

    def step_to_incident(self, step: int) -> None:
        """Open the next incident (1) or the previous one (-1), from the selected row or the selected time."""
        view = self._view
        current = self.rows.current
        from_ns = current.at_ns if current is not None else view.navigator.selected_ns
        # An incident can begin before its row, with an outage.
        shown = view.incident or (current and current.incident)
        from_ns = shown.since_ns if shown else from_ns
        found = [
            incident for incident in self.incidents() if from_ns is None or (incident.since_ns - from_ns) * step > 0
        ]
        if found:
            view.navigator.open_incident(found[0 if step > 0 and from_ns is not None else -1])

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
        for opened in (self._loader, self._file):
            if opened is not None:
                opened.close()
        self._loader = self._file = None
        self.is_loading = False

    # Loading

    def _wanted_origin(self) -> tuple[Path | None, ClusterSource | None]:
        source = self._view.source
        return None if source is None else source.recording_path, self._view.live

    def _open(self, path: Path | None) -> None:
        self.close_files()
        if self._origin != (None, None):
            self._file = None if path is None else OpenFile(path)
            self._loader = Loader(path, self._origin[1])
        self.show_query()

    @property
    def _is_held(self) -> bool:
        if not self._has_page:
            return False
        is_scrolled = self.rows.verticalScrollBar().value() > 0
        return not self._view.is_present or is_scrolled or self._is_reading or self.page.has_newer

    @property
    def _is_reading(self) -> bool:
        """Periodic messages arrive so fast that a selected row would leave the view."""
        return self.rows.current is not None and RowKind.PERIODIC in self.query.listed_kinds

    def _may_lack(self, at_ns: EpochNs) -> bool:
        rows = self.page.rows
        return (
            not (self._has_page and rows) or at_ns >= rows[0].at_ns or (self.page.has_older and at_ns <= rows[-1].at_ns)
        )

    def show_query(self) -> None:
        """Load the rows of `query` from the start: those around the selection, or else the newest."""
        self._settled.stop()
        self._has_page = False
        self._periodic = None
        if (at_ns := _time_of_selection(self._view.viewpoint)) is None:
            self._load(Pager.newest, self.rows.scrollToTop)
        else:
            self.scroll_to(at_ns, self._is_selected)

    def _is_selected(self, row: Row) -> bool:
        return self._view.viewpoint.selects(row)

    def _follow(self, before: Viewpoint) -> None:
        now = self._view.viewpoint
        if (now.row, now.incident) != (before.row, before.incident) and not self._is_opening:
            self.rows.clearSelection()
        if now.range_s not in (before.range_s, None):
            self._loading.cancel()
            self.is_loading = self._loader is not None
            self._settled.start()
        elif (now.range_s, now.node) != (before.range_s, before.node):
            self.show_query()
        elif not self._is_opening:
            self._scroll_to_selection(before)

    def _scroll_to_selection(self, before: Viewpoint) -> None:
        now = self._view.viewpoint
        is_other_time = now.at_ns != before.at_ns
        is_paused = now.at_ns == now.paused_ns
        is_other_row = now.row not in (before.row, None) or now.incident not in (before.incident, None)
        if is_other_row and (at_ns := _time_of_selection(now)):
            self.scroll_to(at_ns, self._is_selected)
        elif is_other_time and now.at_ns is None:
            self.follow_present()
        elif is_other_time and (clicked_ns := now.at_ns) and not is_paused:
            self.scroll_to(clicked_ns, lambda row: self._is_selected(row) and row.covers(clicked_ns))

    def _load(self, make: Callable[[Pager], Page], then: Callable[[], None] = lambda: None) -> None:
        query = self.query
        zone = clock_style(self._view.times)
        shown = self.page if self._has_page else Page()
        if self._loader is not None:
            self._asked = query
            self.is_loading = True
            self._loader.update()
            self._loading.start(
                self._read(self._loader, query, lambda timeline: make(Pager(timeline, query, zone, shown)), then)
            )
        if not self._has_page:
            self._show_status()

    async def _read(
        self, loader: Loader, query: Query, make: Callable[[Timeline], Page], then: Callable[[], None]
    ) -> None:
        try:
            self._show(query, then, await loader.run(make))
            if _counts_periodic(query) and not self.is_loading:  # this can take long, so any other page cancels it
                counts = await loader.run(lambda timeline: timeline.counts(query.filter, {RowKind.PERIODIC}))
                self._periodic = counts[RowKind.PERIODIC]
                self._show_status()
        except (*FAILURES, PatternError) as error:
            self._fail(error)

    def _show(self, query: Query, then: Callable[[], None], page: Page) -> None:
        is_same = page.groups is self.page.groups
        self.page = page
        self.is_loading = False
        self._has_page = True
        self._is_showing = True
        if not is_same:
            self.model.show(page.groups)
        then()
        self._is_showing = False
        if query.filter == EventFilter():
            self.totals = {**page.counts, RowKind.ELECTIONS: page.elections}
        self.page_changed.emit()
        self._view.elections = page.wins
        self._view.show_periods(page.periods)
        self._show_status()
        if self._is_behind:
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
        self._problem = f"Cannot read older events: {error}."
        if self._origin[1] is not None and self._file is not None:
            self._problem += " Showing only those in memory."
            self._open(None)
        self._show_status()

    def _show_status(self) -> None:
        page = self.page
        query = self.query
        counts: dict[RowKind, int | None] = {
            kind: page.counts.get(kind, 0) for kind in RowKind if kind is not RowKind.PERIODIC and self._has_page
        }
        if self._periodic is not None or not _counts_periodic(query):
            counts[RowKind.PERIODIC] = self._periodic
        self.header.chips.show_counts(counts | {RowKind.ELECTIONS: page.elections} if self._has_page else counts)
        self.header.show_counts(counts, query.listed_kinds, self._problem)
        unseen = f"{count_text(page.unseen)}{'+' if page.unseen == STEP else ''} newer" if page.unseen else ""
        self.header.newer.show_parts("Newest" if page.has_newer else unseen)
        self.header.newer.setVisible(bool(page.has_newer or unseen))
        self.rows.offer_older(has_older=page.has_older)
        if self._loader is None:
            notice = "Not connected."
        elif not self._has_page:
            notice = "Searching…" if self.is_loading else ""
        elif query == Query():
            notice = "Waiting for the first message."
        else:
            has_range = query.filter.since_ns is not None or query.filter.until_ns is not None
            notice = "No rows match in this time range." if has_range else "No rows match."
        self.rows.show_notice("" if page.rows else notice)
        if self._view.times is not clock_style(self._view.times):
            self.rows.viewport().update()  # the times are ages

    # Slots

    def _scrolled(self, value: int) -> None:
        if self._is_showing or not self._has_page:
            return
        bar = self.rows.verticalScrollBar()
        if value and value >= bar.maximum() - bar.pageStep() and self.page.has_older:
            self._load(Pager.older)
        elif not value and self.page.has_newer:
            self._load(Pager.newer, partial(self.rows.scroll_to, self.page.rows[0].at_ns))
        elif not value:
            QTimer.singleShot(0, self, self.refresh)

    def follow_present(self) -> None:
        """Scroll to the newest rows, and keep them in view."""
        if self._is_reading:
            self.rows.selectionModel().clear()
        self._load(Pager.newest, self.rows.scrollToTop)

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
        current = self.rows.current
        is_scrolled = self.rows.verticalScrollBar().value() > 0
        self._load(partial(Pager.around, at_ns=current.at_ns) if current and is_scrolled else Pager.newest)

    def _show_menu(self, at: QPoint) -> None:
        if (index := self.rows.indexAt(at)).isValid():
            row = self.model.lines[index.row()].row
            header = self.header
            event_menu(row, self._copier, header.filter, header.choose, self).popup(
                self.rows.viewport().mapToGlobal(at)
            )

    def _build(self) -> None:
        margins = MARGIN - OUTDENT, 0, 0, 0  # the background of a row is wider than its text
        self.setLayout(vbox(self.header, self.rows, margins=margins, grows=self.rows))
        self.setFocusProxy(self.rows)
        self.setMinimumHeight(1)

    def _connect(self) -> None:
        header = self.header
        rows = self.rows
        view = self._view
        header.changed.connect(self.show_query)
        header.export.clicked.connect(self.open_export)
        header.unseen_button.clicked.connect(self._show_new_incidents)
        header.left.connect(self.setFocus)
        header.newer.clicked.connect(self.follow_present)
        header.newer.clicked.connect(header.left)
        rows.older.clicked.connect(lambda: self._load(Pager.older))
        rows.verticalScrollBar().valueChanged.connect(self._scrolled)
        rows.customContextMenuRequested.connect(self._show_menu)
        rows.copy_requested.connect(self._copier.text)
        rows.opened.connect(self._open_row)
        view.navigator.present_requested.connect(self._reset_list)
        view.navigator.time_selected.connect(self.refresh)
        view.navigator.moved.connect(self._follow)
        self._settled.timeout.connect(self.show_query)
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
