"""The loaded page of the timeline, and the loading of the next one. Nothing here knows a widget."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from PySide6.QtCore import QObject, QTimer, Signal

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.model.formatting import clock_style
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.timeline.index import without_range
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.core.timeline.timeline import Timeline
from helios_desktop.qt.journal_queries import JournalQueries
from helios_desktop.qt.timeline.loader import Loader, Page, Pager
from helios_desktop.qt.view_context import ViewContext
from helios_protocol.timestamps import EpochNs
from helios_system.tasks import LatestTask, Tasks

_DELAY_MS: Final = 200
"""The rows of a selected range are loaded as soon as the wheel has stopped for this long."""


class _Origin(NamedTuple):
    """Where the rows come from: a file, the memory of a live cluster, or both."""

    path: Path | None = None
    live: ClusterSource | None = None


class PageStore(QObject):
    """Holds the loaded page of the timeline, and loads the next in the background. Call `close` at the end.

    Args:
        view: Supplies the cluster or recording.
        tasks: Runs the loading.
        parent: The owner.

    Attributes:
        page: The rows that were loaded last.
        is_valid: `page` was loaded after the last `invalidate`, so the next page can build on it.
        totals: The counts by kind of the last page without a filter; None until such a page is loaded.
        read_error: Why the file cannot be read, for the user; "" if it can.
        is_loading: Another page is being loaded, or will be after `postpone`.
    """

    query_needed = Signal()
    """The owner must load its query from the start, because a source was opened or the delay of `postpone` is over."""
    periodic_counted = Signal()
    """`counts` now has the periodic messages, which are counted after the page."""
    failed = Signal(object)
    """A load has ended with this exception: a `PatternError`, or else the cause of `read_error`."""

    def __init__(self, view: ViewContext, tasks: Tasks, parent: QObject) -> None:
        super().__init__(parent)
        self._view = view
        self._origin = _Origin()
        self._loader: Loader | None = None
        self._file: JournalQueries | None = None

        self.page = Page()
        self.is_valid = False
        self.totals: Mapping[RowKind, int] | None = None
        self.read_error = ""
        self._periodic_count: int | None = None

        self.is_loading = False
        self._load_task = LatestTask(tasks)
        self._last_query: Query | None = None
        self._delay_timer = QTimer(self, singleShot=True, interval=_DELAY_MS)
        self._delay_timer.timeout.connect(self.query_needed)

    # The source

    @property
    def is_open(self) -> bool:
        """Whether there is a cluster or a file to load from."""
        return self._loader is not None

    @property
    def has_source_changed(self) -> bool:
        """Whether the view has another cluster or file than at the last `open`."""
        return self._origin != self._wanted_origin()

    def open(self) -> None:
        """Open the view's cluster or file anew, and emit `query_needed`."""
        self._origin = self._wanted_origin()
        self.read_error = ""
        self._open(self._origin.path)

    def close(self) -> None:
        """Cancel the loading, and close the file."""
        self._load_task.cancel()
        if self._loader is not None:
            self._loader.close()
            self._loader = None
        if self._file is not None:
            self._file.close()
            self._file = None
        self.is_loading = False

    def read_event(self, number: int) -> Event | None:
        """Return an event from memory, or else from the file; None if it was deleted or cannot be read."""
        source = self._view.source
        event = None if source is None else source.log.get(number)
        if event is None and self._file is not None:
            with suppress(*FAILURES):
                event = self._file.reader().event(number)
        return event

    def _wanted_origin(self) -> _Origin:
        source = self._view.source
        return _Origin(path=None if source is None else source.recording_path, live=self._view.live)

    def _open(self, path: Path | None) -> None:
        self.close()
        if self._origin != _Origin():
            self._file = None if path is None else JournalQueries(path)
            self._loader = Loader(path, self._origin.live)
        self.query_needed.emit()

    # The page

    def may_lack(self, at_ns: EpochNs) -> bool:
        """Return whether rows of this time may be missing from the page."""
        rows = self.page.rows
        if not self.is_valid or not rows:
            return True
        return at_ns >= rows[0].at_ns or (self.page.has_older and at_ns <= rows[-1].at_ns)

    def needs_refresh(self, query: Query) -> bool:
        """Return whether a valid page is loaded, but `query` may have other rows by now."""
        if self.is_loading or not self.is_valid:
            return False
        return self._origin.live is not None or query != self._last_query

    def counts(self, query: Query) -> dict[RowKind, int | None]:
        """Return the matches per kind. A missing kind is still being counted; None means that it is not counted."""
        counts: dict[RowKind, int | None] = {}
        if self.is_valid:
            counts = {kind: self.page.counts.get(kind, 0) for kind in RowKind if kind is not RowKind.PERIODIC}
        if self._periodic_count is not None or not _counts_periodic(query):
            counts[RowKind.PERIODIC] = self._periodic_count
        return counts

    def clear(self) -> None:
        """Forget the page and the totals."""
        self.page = Page()
        self.totals = None

    def invalidate(self) -> None:
        """Make the next `load` start from nothing. `page` stays until then."""
        self._delay_timer.stop()
        self.is_valid = False
        self._periodic_count = None

    # Loading

    def postpone(self) -> None:
        """Cancel the loading, and emit `query_needed` once this has not been called for a moment."""
        self._load_task.cancel()
        self.is_loading = self.is_open
        self._delay_timer.start()

    def load(self, query: Query, make_page: Callable[[Pager], Page], on_loaded: Callable[[Page], None]) -> None:
        """Start to load a page, and cancel any earlier load. Do nothing unless a source is open.

        Args:
            query: Selects the rows.
            make_page: Computes the page in a thread, such as `Pager.newest`.
            on_loaded: Called when `page` was replaced, with its value before.
        """
        if self._loader is None:
            return

        zone = clock_style(self._view.times)
        old_page = self.page if self.is_valid else Page()

        def job(timeline: Timeline) -> Page:
            return make_page(Pager(timeline, query, zone, old_page))

        self._last_query = query
        self.is_loading = True
        self._loader.update()
        self._load_task.start(self._read(self._loader, query, job, on_loaded))

    async def _read(
        self, loader: Loader, query: Query, job: Callable[[Timeline], Page], on_loaded: Callable[[Page], None]
    ) -> None:
        try:
            page = await loader.run(job)
            old_page = self.page
            self._keep(query, page)
            on_loaded(old_page)

            if _counts_periodic(query) and not self.is_loading:  # this can take long, so any other page cancels it
                counts = await loader.run(lambda timeline: timeline.counts(query.filter, {RowKind.PERIODIC}))
                self._periodic_count = counts[RowKind.PERIODIC]
                self.periodic_counted.emit()
        except (*FAILURES, PatternError) as error:
            self._fail(error)

    def _keep(self, query: Query, page: Page) -> None:
        self.page = page
        self.is_valid = True
        self.is_loading = False
        if query.filter == EventFilter():
            self.totals = {**page.counts, RowKind.ELECTIONS: page.elections}

    def _fail(self, error: Exception) -> None:
        self.is_loading = False
        if isinstance(error, PatternError):
            self.page = Page(incidents=self.page.incidents, periods=self.page.periods)
            self.is_valid = False
        else:
            self.read_error = f"Cannot read older events: {error}."
            if self._origin.live is not None and self._file is not None:
                self.read_error += " Showing only those in memory."
                self._open(None)
        self.failed.emit(error)


def _counts_periodic(query: Query) -> bool:
    """With a filter, each periodic message must be decoded to be counted. That is only worth it if they are listed."""
    return RowKind.PERIODIC in query.listed_kinds or without_range(query.filter) == EventFilter()
