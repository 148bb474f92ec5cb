"""The one owner of what the window shows."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace
from PySide6.QtCore import QObject, Signal

from helios_desktop.core.cluster.incidents.description import describe_incident
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import unreadable
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import INCIDENT_TYPES
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.recorded_incidents import read_incident_rows
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.core.recordings.state_at import EmptyError
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import in_thread
from helios_desktop.qt import shown as transitions
from helios_desktop.qt.shown import File, Live, OnAllClusters, OnStartPage, Shown, ShownIncident

_AT_END_NS: Final = NS
"""A seek this close to the present keeps the live view."""
_MAX_EVENTS: Final = 2_000
"""This many events about incidents are searched for the end of an incident, or for the worst."""


class Navigator(QObject):
    """Holds `shown`, and has the only methods that change it. It owns the open replay: call `shut_down` at the end.

    A step that reads a file runs as a task, so its method returns before `shown` changes, and errors arrive through
    `failed`. One step runs at a time, and only the latest waiting step is kept. A result is dropped if the user has
    gone elsewhere meanwhile.
    """

    changed = Signal(object)
    """`shown` has changed. The argument is its value before."""
    moved = Signal(bool)
    """The replay shows another time. True if its events and series were replaced."""
    time_selected = Signal()
    """`selected_ns` has changed."""
    present_requested = Signal()
    """The user asked for the present, so rows and axes that were scrolled or zoomed follow it again."""
    incident_opened = Signal()
    """An incident was opened, perhaps the one that was shown already."""
    event_reached = Signal(object)
    """The replay was moved to the event with this number."""
    stop_requested = Signal(object)
    """The user has closed this `OpenCluster`, which its owner must stop monitoring."""
    failed = Signal(str)
    """A file cannot be read. The argument is a sentence for the user."""

    def __init__(self) -> None:
        super().__init__()
        self._shown: Shown = OnStartPage()
        self._next: Callable[[], Awaitable[None]] | None = None
        self._selected_ns: int | None = None
        self._is_reading = False
        self._is_wanted = False  # whether the user still waits for what is being read
        self._tasks = Tasks()

    @property
    def shown(self) -> Shown:
        """What the window shows."""
        return self._shown

    @property
    def source(self) -> Monitor | Replay | None:
        """The monitor or replay that the panels draw; None if there is neither."""
        return transitions.source_of(self._shown)

    @property
    def cluster(self) -> OpenCluster | None:
        """The open cluster whose present or past the panels draw; None for a file."""
        live = transitions.live_of(self._shown)
        return None if live is None or isinstance(transitions.content_of(self._shown), File) else live.cluster

    @property
    def live(self) -> Monitor | None:
        """The monitor of the cluster whose present or past is shown; None for a file, or if there is no monitor yet."""
        live = transitions.live_of(self._shown)
        return None if live is None or self.cluster is None else live.monitor

    @property
    def incident(self) -> ShownIncident | None:
        """The incident that the user has opened."""
        content = transitions.content_of(self._shown)
        return None if content is None else content.incident

    @property
    def selected_ns(self) -> int | None:
        """The selected time, in epoch nanoseconds; None if there is none, and a recording is then shown whole."""
        return self._selected_ns

    def select_time(self, at_ns: int | None) -> None:
        """Set `selected_ns`. A replay or a paused view moves to that time; a live view and a past incident stay.

        Args:
            at_ns: The time in epoch nanoseconds. None clears the selection: a file then goes to its end, and the past
                of a cluster returns to the present.
        """
        content = transitions.content_of(self._shown)
        self._select(at_ns)
        if content is None or isinstance(content, Live) or (content.incident and content.incident.is_past):
            return
        if at_ns is not None:
            self.seek(at_ns)
        elif isinstance(content, File):
            self._read(partial(self._seek_end, content.replay))
        elif isinstance(content, transitions.Past):
            self.go_live()

    def _select(self, at_ns: int | None) -> None:
        if at_ns != self._selected_ns:
            self._selected_ns = at_ns
            self.time_selected.emit()

    def show(self, cluster: OpenCluster) -> None:
        """Show an open cluster."""
        self._go(transitions.with_cluster(self._shown, cluster))

    def show_start_page(self) -> None:
        """Show the saved clusters."""
        self._go(OnStartPage(transitions.content_of(self._shown)))

    def toggle_all_clusters(self) -> None:
        """Show the page with all open clusters, or return from it."""
        shown = self._shown
        self._go(
            transitions.closed(shown)
            if isinstance(shown, OnAllClusters)
            else OnAllClusters(transitions.content_of(shown))
        )

    def follow_clusters(self, clusters: Sequence[OpenCluster]) -> None:
        """Update `shown` after a cluster was opened or closed, or got a new monitor. Pass all open clusters."""
        shown = transitions.with_open_clusters(self._shown, clusters)
        if transitions.source_of(shown) is self.source:
            self._set(shown)  # the user still waits for what is being read
        else:
            self._go(shown)

    def open_file(self, replay: Replay, path: Path | None = None) -> None:
        """Show a recording, and select its current time.

        Args:
            replay: The open recording. The navigator closes it when another cluster or file is shown.
            path: The file that the user named; None for logs.
        """
        self._go(transitions.with_file(self._shown, replay, path))
        self._select(replay.now_ns())

    def pause(self) -> None:
        """Freeze the live view, while monitoring continues. Do nothing in any other view."""
        self._go(transitions.paused(self._shown))

    def go_live(self) -> None:
        """Show the live cluster, or without one the start page. This closes a file, and clears the selected time."""
        self._go(transitions.present(self._shown))
        self._select(None)
        self.present_requested.emit()

    def go_back(self) -> None:
        """Leave a page, a past incident, a pause or the past of a cluster. Never close a file or a cluster."""
        is_leaving_past = not isinstance(self._shown, transitions.Page | File)
        is_leaving_page = isinstance(self._shown, transitions.Page)
        self._go(transitions.escaped(self._shown))
        if not is_leaving_page:
            self.select_time(None)
        if is_leaving_past:
            self.present_requested.emit()

    def close(self) -> None:
        """Close the frontmost page, incident, pause or replay. For a live cluster, emit `stop_requested` instead."""
        if isinstance(self._shown, Live) and self._shown.incident is None:
            self.stop_requested.emit(self._shown.cluster)
        elif isinstance(self._shown, File):
            self.go_live()
        else:
            self.go_back()

    def seek(self, at_ns: int) -> None:
        """Select a time, and start to load the state at that time from the file or from the cluster's journal.

        Args:
            at_ns: The time in epoch nanoseconds. Within a second of the present, a live view stays live.
        """
        self._leave_past_incident()
        self._select(at_ns)
        source = self.source
        if isinstance(source, Replay) or (source is not None and at_ns < source.now_ns() - _AT_END_NS):
            self._read(partial(self._seek, at_ns))
        else:
            self._go(self._shown)  # the user has come back to the present before the journal was open

    def seek_event(self, number: int) -> None:
        """Start to move a replay to the event with this number, and close a past incident. Ignored outside a replay."""
        if isinstance(replay := self.source, Replay):
            self._leave_past_incident()
            self._read(partial(self._seek_event, replay, number))

    def open_incident(self, incident: Incident) -> None:
        """Show an incident of the shown cluster or file: live if it is still open, otherwise as a past period.

        Args:
            incident: Any version of the incident. The latest version is looked up by its key.
        """
        source, live = self.source, self.live
        if source is None:
            return
        if live is not None and any(lasting.key == incident.key for lasting in live.state.open_incidents):
            self.go_live()
            self._open(ShownIncident(incident))
        elif (latest := latest_version(incident, source)).until_ns is not None or source.recording_path is None:
            self._open(ShownIncident(latest, is_past=True))
        else:
            self._read(partial(self._open_with_end, source.recording_path, latest))

    def open_worst_incident(self) -> None:
        """Start to open the most severe incident of the shown replay, if any. Navigating elsewhere cancels this."""
        if isinstance(replay := self.source, Replay):
            self._read(partial(self._open_worst, replay))

    def leave_incident(self) -> None:
        """Close the opened incident, if any, so that the window shows the cluster's state at a single time again."""
        self._go(transitions.with_incident(self._shown, None))

    async def shut_down(self) -> None:
        """Block all signals, close the open replay, and wait without a timeout for pending reads. Call it last."""
        self.blockSignals(True)
        self._go(OnStartPage())
        await self._tasks.wait()

    def _go(self, shown: Shown) -> None:
        self._next, self._is_wanted = None, False
        self._set(shown)

    def _set(self, shown: Shown) -> None:
        before, self._shown = self._shown, shown
        replay = transitions.replay_of(before)
        if replay is not None and replay is not transitions.replay_of(shown):
            self._tasks.start(replay.close())
        if shown != before:
            self.changed.emit(before)

    def _leave_past_incident(self) -> None:
        if self.incident is not None and self.incident.is_past:
            self.leave_incident()
        self._next = None

    def _open(self, shown: ShownIncident) -> None:
        self._go(transitions.with_incident(self._shown, shown))
        self._select(None)
        self.incident_opened.emit()
        if shown.is_past and (source := self.source) is not None:
            description = describe_incident(
                shown.incident, replace(source.state, open_incidents=()), None, shown.last_ns
            )
            self._read(partial(self._seek_recorded, description.range_ns[1]))

    # Reading files

    def _read(self, step: Callable[[], Awaitable[None]]) -> None:
        self._next = step
        if not self._is_reading:
            self._is_reading = True
            self._tasks.start(self._run_steps())

    async def _run_steps(self) -> None:
        try:
            while self._next is not None:
                step, self._next, self._is_wanted = self._next, None, True
                await self._run(step)
        finally:
            self._is_reading = False

    async def _run(self, step: Callable[[], Awaitable[None]]) -> None:
        source = self.source
        log, path = (None, None) if source is None else (source.log, source.recording_path)
        try:
            await step()
        except EmptyError:
            self._fail("Cannot show the past: nothing is recorded yet.")
        except FAILURES as error:
            self._fail(str(unreadable(path or Path(), error)))
        if isinstance(replay := self.source, Replay):
            self.moved.emit(replay.log is not log)

    def _fail(self, message: str) -> None:
        if self._is_wanted:
            self.failed.emit(message)

    async def _seek(self, at_ns: int) -> None:
        source = self.source
        if isinstance(source, Replay):
            if self.live is not None:
                await source.refresh_end()
            await source.seek(at_ns)
        elif source is not None and source.recording_path is not None:
            replay = await open_replay(source.recording_path, source.config, at_ns)
            if self._is_wanted:
                self._set(transitions.with_journal(self._shown, replay))
            else:
                await replay.close()

    async def _seek_recorded(self, at_ns: int) -> None:
        """Go to a time, or to the last observation before it, whose state says nothing about a gap that follows."""
        await self._seek(at_ns)
        replay = self.source
        if isinstance(replay, Replay) and self._is_wanted and replay.state.now_ns < replay.now_ns():
            await self._seek(replay.state.now_ns)

    async def _seek_end(self, replay: Replay) -> None:
        """Go to the end, or to the last report if the connections were closed after it."""
        await replay.seek(replay.last_ns)
        observers = replay.state.observers.values()
        if replay.state.members and all(observer.connection.phase is Phase.CLOSED for observer in observers):
            await replay.seek(max((observer.report.reported_ns for observer in observers), default=replay.last_ns))

    async def _seek_event(self, replay: Replay, number: int) -> None:
        if not await replay.seek_event(number):
            self._fail("This event is no longer in the recording: it was deleted by retention.")
        elif self._is_wanted and self._next is None:
            self._select(replay.now_ns())
            self.event_reached.emit(number)

    async def _open_with_end(self, path: Path, incident: Incident) -> None:
        rows = await in_thread(partial(read_incident_rows, path, _since(incident), _MAX_EVENTS))
        if self._is_wanted and self._next is None:
            found = (ShownIncident(row.incident, True, row.last_ns) for row in rows if row.incident.key == incident.key)
            self._open(next(found, ShownIncident(incident, is_past=True)))

    async def _open_worst(self, replay: Replay) -> None:
        every = EventFilter(types=INCIDENT_TYPES)
        rows = await in_thread(partial(read_incident_rows, replay.recording_path, every, _MAX_EVENTS, is_latest=True))
        if not self._is_wanted or self._next is not None:
            return
        if rows:
            worst = max(rows, key=lambda row: (row.severity, row.at_ns))
            self._open(ShownIncident(worst.incident, True, worst.last_ns if worst.incident.until_ns is None else None))
        else:
            self.select_time(None)


def latest_version(incident: Incident, source: ClusterSource) -> Incident:
    """Return the newest version of an incident that `source` has in memory; otherwise `incident` itself."""
    if isinstance(source, Replay) and incident.until_ns is not None:
        return incident  # the replay may not have reached its end
    numbers = source.log.select(_since(incident), source.log.first)
    known = (*source.state.open_incidents, *(source.log[number].body for number in reversed(numbers)))
    return next((body for body in known if isinstance(body, Incident) and body.key == incident.key), incident)


def _since(incident: Incident) -> EventFilter:
    return EventFilter(types=INCIDENT_TYPES, since_ns=incident.opened_ns)
