"""What the user looks at, as one value, and its transitions. Pure; `Navigator` holds the value."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Final, Literal, NamedTuple, Self

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.times import RangeS
from helios_desktop.core.timeline.row import Row
from helios_desktop.qt.pages import OnStartPage, Shown, is_same_cluster, source_of
from helios_protocol.timestamps import NS, EpochNs

MIN_RANGE_S: Final = 1.0
SidePage = Literal["why", "node", "inspector", "demo"]


class Pane(Enum):
    """What can be enlarged besides a graph."""

    TIMELINE = auto()


class ShownIncident(NamedTuple):
    """An incident that the user has opened.

    Attributes:
        incident: The version of the incident that was opened.
        last_ns: When the incident was last detected, if its end was not recorded.
    """

    incident: Incident
    last_ns: EpochNs | None = None


@dataclass(frozen=True)
class NavigationState:
    """What the user looks at. `NavigationState(shown)` is the present of a whole cluster, which Esc returns to.

    Attributes:
        shown: The cluster, file or page.
        at_ns: The selected time; None while the window follows the present, or shows a recording whole.
        paused_ns: When the window stopped following the present; None exactly if `at_ns` is None.
        range_s: The time range that the user selected for graphs and timeline, in seconds since the epoch.
        incident_range_s: The range around an incident. It replaces `range_s` only for the graphs, so that the rows
            stay while the user steps through them.
        node: The ID of the node to which graphs and timeline are limited.
        row: The selected row of the timeline, or a row that stands for a sample or a message.
        origin: The series of that sample, or that message; None for a row of the timeline.
        incident: The incident that *Why?* explains in place of the headline.
        page: The page of the side panel; None while the panel is closed.
        enlarged: The key of the graph that is shown alone, or the pane that takes the place of all graphs.
        isolated: The name of the only line to draw, by the key of its graph.
    """

    shown: Shown = field(default_factory=OnStartPage)
    at_ns: EpochNs | None = None
    paused_ns: EpochNs | None = None
    range_s: RangeS | None = None
    incident_range_s: RangeS | None = None
    node: str | None = None
    row: Row | None = None
    origin: SeriesKey | Observation | None = None
    incident: ShownIncident | None = None
    page: SidePage | None = None
    enlarged: str | Pane | None = None
    isolated: Mapping[str, str] = field(default_factory=dict)

    @property
    def zoom_s(self) -> RangeS | None:
        """The fixed range of the graphs; None while they show the chosen length."""
        return self.incident_range_s or self.range_s

    @property
    def is_timeline_enlarged(self) -> bool:
        """Whether the timeline takes the place of the graphs."""
        return self.enlarged is Pane.TIMELINE

    def selects(self, row: Row) -> bool:
        """Return whether a row of the timeline is the selected row or, without one, belongs to the opened incident."""
        if self.row is not None:
            return row.key == self.row.key or (row.event is not None and row.event == self.row.event)
        return self._is_of_incident(row)

    def _is_of_incident(self, row: Row) -> bool:
        return self.incident is not None and row.incident is not None and row.incident.key == self.incident.incident.key

    # Cluster, time and range

    def with_shown(self, shown: Shown) -> "NavigationState":
        """Show a cluster, file or page. Nothing carries over to another cluster."""
        old = source_of(self.shown)
        new = source_of(shown)
        if not is_same_cluster(old, new):
            return NavigationState(shown)
        if new is not None and new is not old and new.recording_path is None:
            # Without a journal, the events are numbered again after logging in.
            return replace(self, shown=shown).with_row(None)
        return replace(self, shown=shown)

    def with_time(self, at_ns: EpochNs | None, present_ns: EpochNs) -> Self:
        """Select a time, at most the present, and move a fixed range to it if necessary. None follows the present."""
        if at_ns is None:
            return replace(self, at_ns=None, paused_ns=None)
        at_ns = min(at_ns, present_ns)
        return replace(
            self,
            at_ns=at_ns,
            paused_ns=self.paused_ns or present_ns,
            range_s=_including(self.range_s, at_ns / NS, present_ns / NS),
            incident_range_s=_including(self.incident_range_s, at_ns / NS, present_ns / NS),
        )

    def with_range(self, range_s: RangeS | None) -> Self:
        """Select a range for graphs and timeline. None returns to the chosen length."""
        return replace(self, range_s=range_s, incident_range_s=None)

    def with_incident_range(self, range_s: RangeS) -> Self:
        """Zoom only the graphs."""
        return replace(self, incident_range_s=range_s)

    def at_present(self) -> Self:
        """End the selected time and the zoom. The side panel stays."""
        return replace(self, at_ns=None, paused_ns=None).with_range(None).with_highlight(None)

    # The side panel

    def with_page(self, page: SidePage | None) -> Self:
        """Open a page in place of an incident. None closes the panel, with the node and the row that it showed."""
        if page is None:
            return replace(self, page=None, incident=None, node=None).with_row(None)
        return replace(self, page=page, incident=None, node=None if page == "why" else self.node)

    def with_node(self, node: str | None) -> Self:
        """Open a node, and limit graphs and timeline to it. None shows all nodes again."""
        if node is None:
            return replace(self, node=None, page=None if self.page == "node" else self.page)
        return replace(self.with_page("node"), node=node)

    def with_row(self, row: Row | None, origin: SeriesKey | Observation | None = None) -> Self:
        """Select a row. This opens no page."""
        return replace(self, row=row, origin=origin)

    def with_highlight(self, row: Row | None) -> Self:
        """Select the row that belongs to a click on the graphs. If there is none, a row that is being read stays."""
        if row is None:
            return self if self.page == "inspector" else self.with_row(None)
        is_other_incident = row.incident is not None and not self._is_of_incident(row)
        return replace(self.with_row(row), incident=None if is_other_incident else self.incident)

    def with_incident(self, incident: ShownIncident, row: Row | None = None) -> Self:
        """Explain an incident, and select `row` among its rows. All lines return, since any of them can explain it."""
        return replace(self.with_page("why").with_row(row), incident=incident, isolated={})

    # The graphs

    def with_enlarged(self, part: str | Pane | None) -> Self:
        """Show only the graph with this key, or only the timeline. None shows everything."""
        return replace(self, enlarged=part)

    def with_isolated(self, graph: str, line: str | None) -> Self:
        """Draw only the line with this name in the graph with this key. None draws all its lines."""
        others = {key: name for key, name in self.isolated.items() if key != graph}
        return replace(self, isolated=others if line is None else others | {graph: line})


def bounded(range_s: RangeS, limits_s: RangeS) -> RangeS:
    """Return a range of at least `MIN_RANGE_S`, moved into the limits, and shortened only if it is longer than they.

    Args:
        range_s: Start and end, in seconds since the epoch.
        limits_s: The earliest start and the latest end.
    """
    start_s, end_s = range_s
    first_s, last_s = limits_s
    length_s = max(MIN_RANGE_S, min(end_s - start_s, last_s - first_s))
    centred_s = start_s + (end_s - start_s - length_s) / 2
    start_s = max(first_s, min(centred_s, last_s - length_s))
    return start_s, start_s + length_s


def _including(range_s: RangeS | None, at_s: float, present_s: float) -> RangeS | None:
    if range_s is None or range_s[0] <= at_s <= range_s[1]:
        return range_s
    half_s = (range_s[1] - range_s[0]) / 2
    return bounded((at_s - half_s, at_s + half_s), (0, math.ceil(present_s)))
