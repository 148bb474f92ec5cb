"""Shows one incident: an open one in the live view, and one that is over in a replay of its time."""

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.headline import headline_incident
from helios_desktop.core.cluster.incidents.story import IncidentStory, incident_story
from helios_desktop.core.graphs.graph import IncidentFocus
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import INCIDENT_TYPES
from helios_desktop.core.model.formatting import clock_style
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import opened_recording
from helios_desktop.core.recordings.recorded_incidents import read_incident_rows
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import in_thread
from helios_desktop.qt.history.replay_controller import ReplayController
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.window.panels import Panels

_MAX_EVENTS: Final = 2_000
"""This many events about incidents are searched for the end of an incident, or for the worst."""


class IncidentController:
    """Decides which story the view has. Call `refresh` whenever the state may have changed.

    go_live: makes the window show the present of the live cluster
    """

    def __init__(
        self, view: ViewContext, panels: Panels, replays: ReplayController, tasks: Tasks, go_live: Callable[[], None]
    ) -> None:
        self._view, self._panels, self._replays, self._tasks, self._go_live = view, panels, replays, tasks, go_live
        self._incident: Incident | None = None
        self._last_ns: int | None = None
        self._is_past = False
        self._follows_health = False
        self._path: Path | None = None
        self._focus: IncidentFocus | None = None
        self._finding: asyncio.Task[None] | None = None
        self._refreshed: tuple[object, ...] = ()
        replays.leaves_visit = self.leave_past
        view.source_changed.connect(self._source_changed)
        view.appearance_changed.connect(self._update)
        panels.side.closed.connect(self._panel_closed)
        panels.why_requested.connect(self.explain)

    def show(self, incident: Incident) -> None:
        """Show an incident of the shown cluster or recording. It can be from any of its events."""
        view, source = self._view, self._view.source
        if source is None:
            return
        self._stop_finding()
        live = None if opened_recording(source, view.live) else view.live
        if live is not None and any(other_incident.key == incident.key for other_incident in live.state.open_incidents):
            self._go_live()
            self._open(incident)
        elif (latest := self._latest(incident)).until_ns is not None or source.history is None:
            self._show_past(latest, None)
        else:
            self._finding = self._tasks.start(self._find_end(source.history, latest))

    def show_worst(self) -> None:
        """Show the most severe incident of the recording, beside the list of all, unless the user moves first."""
        source = self._view.source
        self._stop_finding()
        if source is not None and source.history is not None:
            self._finding = self._tasks.start(self._find_worst(source.history))

    def explain(self) -> None:
        """Open the panel. Unless a past incident is shown, it follows whatever the headline is about."""
        if self._is_past:
            self._panels.side.open("why")
        else:
            self._open(None)

    def leave_past(self) -> None:
        """Stop showing an incident that is over. The user's own graphs come back."""
        self._stop_finding()
        if self._is_past:
            self._leave()

    def _leave(self) -> None:
        if self._incident is None and not self._follows_health:
            return
        self._incident, self._is_past, self._follows_health = None, False, False
        if self._panels.side.is_open("why"):
            self._panels.side.close_page()
        self._update()

    def refresh(self) -> None:
        """Follow an incident that is open."""
        view = self._view
        if self._is_past or (self._incident is None and not self._follows_health):
            return
        seen = view.now_ns // NS, view.health.headline
        if not self._panels.side.is_open("why"):
            self._leave()
        elif seen != self._refreshed:
            self._refreshed = seen
            self._update()

    def _open(self, incident: Incident | None, last_ns: int | None = None, *, is_past: bool = False) -> None:
        source = self._view.source
        self._incident, self._last_ns, self._is_past = incident, last_ns, is_past
        self._follows_health = incident is None
        self._path = None if source is None else source.history
        self._view.open_node(None)
        self._update()
        self._panels.side.open("why")

    def _show_past(self, incident: Incident, last_ns: int | None) -> None:
        if not self._view.is_replay:
            self._view.pause(True)  # until its replay is open, and for good without a recording
        self._open(incident, last_ns, is_past=True)
        if (story := self._view.story) is not None:
            self._replays.visit(*story.range_ns)

    async def _find_end(self, path: Path, incident: Incident) -> None:
        rows = await in_thread(partial(read_incident_rows, path, _since(incident), _MAX_EVENTS))
        self._finding = None
        ends = ((row.incident, row.last_ns) for row in rows if row.incident.key == incident.key)
        self._show_past(*next(ends, (incident, None)))

    async def _find_worst(self, path: Path) -> None:
        rows = await in_thread(
            partial(read_incident_rows, path, EventFilter(types=INCIDENT_TYPES), _MAX_EVENTS, is_latest=True)
        )
        self._finding = None
        if rows:
            worst = max(rows, key=lambda row: (row.severity, row.at_ns))
            self._panels.timeline.header.choose_tab(Tab.INCIDENTS)
            self._show_past(worst.incident, worst.last_ns if worst.incident.until_ns is None else None)
        elif not self._view.has_graphs and (replay := self._replays.replay) is not None:
            self._replays.seek(replay.last_ns)  # the lanes are dimmed after the time that is shown

    def _stop_finding(self) -> None:
        if self._finding is not None:
            self._finding.cancel()
            self._finding = None

    def _source_changed(self) -> None:
        source = self._view.source
        self._stop_finding()
        if self._is_past and self._view.is_replay and source is not None and source.history == self._path:
            self._update()  # the replay of its time has opened
        elif self._follows_health and source is not None:
            self._update()
        else:
            self._leave()

    def _panel_closed(self, _key: str) -> None:
        if not self._is_past:
            self._leave()

    def _update(self) -> None:
        view = self._view
        if self._follows_health:
            self._incident = headline_incident(self._view.state, self._view.health)
        elif self._incident is not None and not self._is_past:
            self._incident = self._latest(self._incident)
        story = None
        if self._incident is not None:
            # A recording can stop while an incident is open, which says nothing about the present.
            state = replace(view.state, open_incidents=()) if self._is_past else view.state
            story = incident_story(self._incident, state, clock_style(view.times), self._last_ns)
        view.show_story(story, is_past=self._is_past)
        focus = None if story is None else self._focus_of(story)
        if focus != self._focus:
            before, self._focus, charts = self._focus, focus, self._panels.charts
            if focus and before and charts.focus and focus.keys == before.keys and not self._is_past:
                focus = focus._replace(keys=charts.focus.keys)  # the user may have added some
            charts.show_incident(focus)
        self._panels.side.refresh()

    def _focus_of(self, story: IncidentStory) -> IncidentFocus:
        range_ns, replay = story.range_ns if self._is_past else None, self._replays.replay
        if range_ns is not None and replay is not None and not self._view.has_graphs:
            # Nothing can follow the end of the logs, so the room is used for the time before.
            excess_ns = max(0, range_ns[1] - max(replay.last_ns, story.span_ns[1]) - NS)
            range_ns = range_ns[0] - excess_ns, range_ns[1] - excess_ns
        incident = story.incident
        if self._is_past and self._last_ns and incident.over_ns is None:
            incident = incident.cut_off(self._last_ns)  # so that its lane is as long as its title says
        keys = story.graphs if self._is_past else self._panels.charts.selection.with_latency(story.graphs)
        return IncidentFocus(incident, range_ns, keys, tuple(mark.at_ns for mark in story.marks))

    def _latest(self, incident: Incident) -> Incident:
        """Return the last version of an incident that is in memory."""
        source = self._view.source
        if source is None:
            return incident
        if self._view.is_replay and incident.until_ns is not None:
            return incident  # the replay may not have reached its end
        numbers = source.log.select(_since(incident), source.log.first)
        known = (*self._view.state.open_incidents, *(source.log[number].body for number in reversed(numbers)))
        return next((body for body in known if isinstance(body, Incident) and body.key == incident.key), incident)


def _since(incident: Incident) -> EventFilter:
    return EventFilter(types=INCIDENT_TYPES, since_ns=incident.opened_ns)
