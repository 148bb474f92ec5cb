"""Shows the description of the navigator's incident, or of the headline's, in the side panel and on the graphs."""

from msgspec.structs import replace

from helios_desktop.core.cluster.headline import headline_incident
from helios_desktop.core.cluster.incidents.description import IncidentDescription, describe_incident
from helios_desktop.core.graphs.graph import IncidentFocus
from helios_desktop.core.model.formatting import clock_style
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.navigator import latest_version
from helios_desktop.qt.shown import Shown, content_of
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.window.panels import Panels


class IncidentController:
    """Shows the opened incident in the side panel and on the graphs.

    Without an opened incident, *Why?* explains the incident of the headline. Call `refresh` if the state may have
    changed.
    """

    def __init__(self, view: ViewContext, panels: Panels) -> None:
        self._view, self._panels = view, panels
        self._focus: IncidentFocus | None = None
        self._refreshed: tuple[object, ...] = ()
        view.navigator.changed.connect(self._follow)
        view.navigator.incident_opened.connect(self._open)
        view.appearance_changed.connect(self._update)
        panels.side.closed.connect(self.refresh)
        panels.why_requested.connect(self._explain)

    def refresh(self) -> None:
        """Update the description of an ongoing incident, once per second or if the headline changes.

        If the user has closed the *Why?* page, close the incident too. Do nothing while a past incident is shown.
        """
        view, is_open = self._view, self._panels.side.is_open("why")
        seen = is_open and (view.now_ns // NS, view.health.headline)
        if view.is_past_incident or (seen,) == self._refreshed:
            return
        self._refreshed = (seen,)
        if not is_open and view.navigator.incident is not None:
            view.navigator.leave_incident()
        self._update()

    def _explain(self) -> None:
        if self._view.navigator.incident is not None and not self._view.is_past_incident:
            self._view.navigator.leave_incident()
        self._open()

    def _open(self) -> None:
        self._view.open_node(None)
        self._panels.side.open("why")
        self._update()

    def _follow(self, before: Shown) -> None:
        content = content_of(before)
        has_left = content is not None and content.incident is not None and self._view.navigator.incident is None
        if (has_left or self._view.source is None) and self._panels.side.is_open("why"):
            self._panels.side.close_page()
        self._update()

    def _description(self) -> IncidentDescription | None:
        view, shown, source = self._view, self._view.navigator.incident, self._view.source
        zone = clock_style(view.times)
        if shown is None or source is None:
            incident = headline_incident(view.state, view.health) if self._panels.side.is_open("why") else None
            return None if incident is None else describe_incident(incident, view.state, zone)
        if shown.is_past:
            # A recording can stop while an incident is open, which says nothing about the present.
            return describe_incident(shown.incident, replace(view.state, open_incidents=()), zone, shown.last_ns)
        return describe_incident(
            shown.incident if view.is_paused else latest_version(shown.incident, source), view.state, zone
        )

    def _update(self) -> None:
        description = self._description()
        self._view.show_description(description)
        focus = None if description is None else self._focus_of(description)
        if focus != self._focus:
            before, self._focus, charts = self._focus, focus, self._panels.charts
            if focus and before and charts.focus and focus.keys == before.keys and focus.range_ns is None:
                focus = focus._replace(keys=charts.focus.keys)  # the user may have added some
            charts.show_incident(focus)
        self._panels.side.refresh()

    def _focus_of(self, description: IncidentDescription) -> IncidentFocus:
        shown, replay, incident = self._view.navigator.incident, self._view.replay, description.incident
        marks_ns = tuple(mark.at_ns for mark in description.marks)
        keys = self._panels.charts.selection.with_latency(description.graphs)
        if shown is None or not shown.is_past:
            return IncidentFocus(incident, None, keys, marks_ns)
        since_ns, until_ns = description.range_ns
        excess_ns = 0
        if replay is not None and not self._view.has_graphs:
            # Nothing can follow the end of the logs, so the room is used for the time before.
            excess_ns = max(0, until_ns - max(replay.last_ns, description.span_ns[1]) - NS)
        if shown.last_ns and incident.over_ns is None:
            incident = incident.cut_off(shown.last_ns)  # so that its lane is as long as its title says
        return IncidentFocus(incident, (since_ns - excess_ns, until_ns - excess_ns), keys, marks_ns)
