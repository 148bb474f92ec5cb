"""The *Notifications* section of a details page, which says when someone was told."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from helios_desktop.core.model.event import sanitize_line
from helios_desktop.core.projection.history.event_log import EventLog
from helios_desktop.core.text.formatting import clock_style, dated_time_text
from helios_desktop.core.timeline.deliveries import (
    AlertTopic,
    DatedDelivery,
    deliveries_about,
    read_deliveries,
    recent_deliveries,
)
from helios_desktop.qt.inspector.details_page import DetailLine, lines, paragraph, section
from helios_desktop.qt.journal_queries import read_journal
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_system.tasks import LatestTask, Tasks

MAX_DELIVERIES: Final = 30


class DeliveryList:
    """Loader and formatter of the shown cluster's deliveries, from its journal and from memory.

    Args:
        view: Provides the current cluster.
        tasks: Task group for journal reads.
        redraw: Called when the journal has supplied more deliveries.
    """

    def __init__(self, view: ViewContext, tasks: Tasks, redraw: Callable[[], None]) -> None:
        self._view = view
        self._redraw = redraw
        self._loading = LatestTask(tasks)
        self._deliveries: set[DatedDelivery] = set()
        self._last_request: object = None
        self._log: EventLog | None = None
        self._next_event = 0

    def section(self, topic: AlertTopic) -> str:
        """Return the HTML section with the deliveries about `topic`, or "" if there are none."""
        self._update(topic)
        found = deliveries_about(topic, sorted(self._deliveries, key=lambda dated: dated.at_ns))
        style = clock_style(self._view.times)
        items = [
            DetailLine(dated_time_text(at_ns, self._view.present_ns, style), "", sanitize_line(f"{delivery.outcome}."))
            for at_ns, delivery in found[:MAX_DELIVERIES]
        ]
        more_count = len(found) - len(items)
        return section("Notifications", lines(items), paragraph("", f"And {more_count} more.") if more_count else "")

    def _update(self, topic: AlertTopic) -> None:
        if (source := self._view.source) is None:
            return
        if source.log is not self._log:
            self._loading.cancel()
            self._log = source.log
            self._next_event = 0
            self._deliveries = set()
            self._last_request = None
        self._deliveries.update(recent_deliveries(source.log, self._next_event))
        self._next_event = source.log.end

        # Events may have been evicted or backfilled since the last topic was shown.
        path = source.recording_path
        request = path, topic.kind, topic.subject, topic.span_ns[0]
        if path is not None and request != self._last_request:
            self._last_request = request
            self._loading.start(self._load(path))

    async def _load(self, path: Path) -> None:
        stored = await read_journal(path, read_deliveries) or ()
        if not self._deliveries.issuperset(stored):
            self._deliveries.update(stored)
            self._redraw()
