"""What all parts of a window read: what its navigator shows, the theme and the time format."""

import time
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace
from PySide6.QtCore import QObject, QSettings, QTimer, Signal

from helios_desktop.core.cluster.health.node_stats import with_latest_stats
from helios_desktop.core.cluster.state import ClusterState, NodeState, assess
from helios_desktop.core.config.cluster_config import DemoAccess
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.member_colours import MemberColour, member_colours
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.model.short_names import ShortNames, short_names
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.system.time_zone import reload_time_zone
from helios_desktop.core.timeline.historical_health import HistoricalHealth, historical_health
from helios_desktop.core.timeline.incident_description import IncidentDescription
from helios_desktop.core.timeline.row import Row
from helios_desktop.qt.navigation_state import NavigationState
from helios_desktop.qt.navigator import LOADING, UNREADABLE, Navigator
from helios_desktop.qt.pages import Page, Shown, is_same_cluster, source_of
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.wording.connection_text import connection_summary
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS, EpochNs
from helios_protocol.topics import Topic

_EMPTY_STATE = ClusterState()
_STABLE_AFTER_NS: Final = 60 * NS
_ZONE_CHECK_MS: Final = 5_000


class ViewContext(QObject):
    """The state that all widgets of a window share: the shown cluster and time, the theme and the time format.

    Widgets read it when they are painted, and connect to the signals that need an immediate response.

    Args:
        theme: The initial colours. Change them with `set_appearance`.
        times: The initial time format.
        settings: The window's settings, which store the user's choices; None to store nothing.

    Attributes:
        navigator: Changes what is shown.
        description: Describes `incident`; None if no incident is shown. Change it with `show_description`.
        periods: The `Timeline.periods` of the shown cluster; None until they are read.
        elections: Its `Timeline.elections`.
    """

    source_changed = Signal()
    """`source` has changed."""
    time_changed = Signal()
    """Another time is shown, or more is known about the selected time."""
    leaving_cluster = Signal()
    """Precedes `source_changed` if that is another cluster. Selections and filters end, being about the old one."""
    appearance_changed = Signal()
    """The theme, the time format or the machine's time zone has changed."""
    subscriptions_requested = Signal()
    """The user clicked on "Turned off", which opens the subscriptions."""
    file_written = Signal(str, object)
    """The user has saved a file: the sentence that says so, and its `Path`."""
    notes_changed = Signal()
    """The user has added, changed or deleted a note."""
    incident_changed = Signal()
    """The window shows another incident, or none."""
    description_changed = Signal()
    """`description` has changed, as it does each second while the incident lasts."""

    def __init__(self, theme: Theme, times: TimeStyle, settings: QSettings | None = None) -> None:
        super().__init__()
        self._former_nodes: list[str] = []
        self.source_changed.connect(self._former_nodes.clear)

        self.settings = settings
        self.theme = theme
        self.times = times

        self.navigator = Navigator()
        self.navigator.setParent(self)
        self.navigator.shown_changed.connect(self._follow)
        self.navigator.time_selected.connect(self.time_changed)
        self.navigator.state_loaded.connect(self.time_changed)

        self.description: IncidentDescription | None = None
        self.periods: Sequence[Row] | None = None
        self.elections: Sequence[Row] = ()
        self._no_periods_reason = LOADING

        # The caches of `past` and `state`, each with the input from which it was computed
        self._past: HistoricalHealth | None = None
        self._past_input: object = None
        self._present = _EMPTY_STATE
        self._present_input = _EMPTY_STATE

        self._zone = reload_time_zone()
        zone_timer = QTimer(self)
        zone_timer.timeout.connect(self._follow_zone)
        zone_timer.start(_ZONE_CHECK_MS)

    def _follow_zone(self) -> None:
        if (zone := reload_time_zone()) != self._zone:
            self._zone = zone
            self.appearance_changed.emit()

    def _follow(self, before: Shown) -> None:
        old = source_of(before)
        new = self.source
        if old is not None and not is_same_cluster(old, new):
            self.periods = None
            self.elections = ()
            self._no_periods_reason = LOADING
            self.leaving_cluster.emit()
        if old is not new:
            self.source_changed.emit()

    # What is shown

    @property
    def source(self) -> ClusterSource | None:
        """The monitor or replay whose data the panels draw; None if there is neither."""
        return self.navigator.source

    @property
    def live(self) -> Monitor | None:
        """The monitor of the cluster whose present or past is shown; None for a file."""
        return self.navigator.live

    @property
    def replay(self) -> Replay | None:
        """The shown recording; None for a cluster."""
        source = self.navigator.source
        return source if isinstance(source, Replay) else None

    @property
    def demo(self) -> DemoAccess | None:
        """Access to the demo's gateway while the demo is shown; otherwise None."""
        cluster = self.navigator.cluster
        return None if cluster is None or self.live is None else cluster.demo

    def set_appearance(self, theme: Theme, times: TimeStyle) -> None:
        """Set the theme and the time format."""
        if (theme, times) != (self.theme, self.times):
            self.theme = theme
            self.times = times
            self.appearance_changed.emit()

    @property
    def is_covered(self) -> bool:
        """Whether the start page or the *All clusters* page is shown instead of the panels."""
        return isinstance(self.navigator.shown, Page) or self.source is None

    @property
    def is_present(self) -> bool:
        """Whether the window follows the present. A recording has none."""
        return self.live is not None and self.navigator.selected is None

    @property
    def nav_state(self) -> NavigationState:
        """What the user looks at. Change it with `navigator`."""
        return self.navigator.nav_state

    @property
    def node(self) -> str | None:
        """The ID of the node that the user has opened, if any."""
        return self.nav_state.node

    @property
    def incident(self) -> Incident | None:
        """The incident that the window shows; None if no incident is shown. Compare incidents by their `key`."""
        return None if self.description is None else self.description.incident

    def show_description(self, description: IncidentDescription | None) -> None:
        """Set `description`, and emit `incident_changed` and `description_changed` as needed.

        Args:
            description: Describes the incident that the user has opened, or else the incident in the headline. None if
                no incident is shown.
        """
        before = self.description
        self.description = description

        old_key = None if before is None else before.incident.key
        new_key = None if description is None else description.incident.key
        if new_key != old_key:
            self.incident_changed.emit()
        if description != before:
            self.description_changed.emit()

    def show_periods(self, periods: Sequence[Row] | None) -> None:
        """Set `periods`, which can change what is known about the selected time. None if they cannot be read."""
        before = self.past
        self.periods = periods
        self._no_periods_reason = UNREADABLE
        if self.past != before:
            self.time_changed.emit()

    # State, time and health

    @property
    def latest(self) -> ClusterState:
        """The state at present, or at the end of a recording, whatever time is selected. Empty without a source."""
        source = self.source
        return _EMPTY_STATE if source is None else source.state

    @property
    def end_ns(self) -> EpochNs:
        """The present, or the end of a recording; 0 without a source."""
        if self.replay:
            return self.replay.last_ns
        if self.live:
            return self.live.now_ns()
        return 0

    @property
    def missing(self) -> str:
        """Why nothing is known about the selected time, such as `Loading…`; otherwise ""."""
        if (selected := self.navigator.selected) is None:
            return ""
        if selected.state is None:
            return selected.problem
        if self.periods is None:
            return self._no_periods_reason
        return ""

    @property
    def is_loading(self) -> bool:
        """Whether the selected time is still being read. Widgets keep their old values meanwhile, dimmed."""
        return self.missing == LOADING

    @property
    def state(self) -> ClusterState:
        """The state at the shown time. While it is `missing`, this has the members, but nothing about them."""
        if (selected := self.navigator.selected) is None:
            if self._present_input is not self.latest:
                # Without the latest figures, the cards would have only some of the statuses until a tick.
                self._present = with_latest_stats(self.latest)
                self._present_input = self.latest
            return self._present

        # Before the first status, the cards would otherwise vanish, and move all below them.
        if selected.state is None or self.missing or not selected.state.nodes:
            return _without_reports(self.latest, selected.at_ns)
        return selected.state

    @property
    def past(self) -> HistoricalHealth | None:
        """How the cluster was at the selected time; None if no time is selected."""
        if (selected := self.navigator.selected) is None:
            return None
        if self.missing:
            return HistoricalHealth(ClusterHealth(headline=self.missing, detail=""))

        if self._past_input != (selected, self.periods):
            self._past = historical_health(self.state, selected.at_ns, self.periods or (), self.latest)
            self._past_input = (selected, self.periods)
        return self._past

    @property
    def names(self) -> ShortNames:
        """The short names of the members."""
        return short_names(self.latest.members)

    def colours_with(self, nodes: Iterable[str]) -> dict[str, MemberColour]:
        """Return the colours of the members and of `nodes`. A node has one colour, whichever others are asked for."""
        slots = self.latest.all_colour_slots
        all_nodes = {*self.latest.role_spans, *self.latest.nodes, *nodes}
        self._former_nodes += sorted_names(all_nodes.difference(slots, self._former_nodes))
        colours = member_colours(slots, self._former_nodes)
        return {node: colours[node] for node in all_nodes}

    def subscribe(self, topics: Iterable[Topic], *, is_on: bool = True) -> None:
        """Turn subscriptions of the shown cluster on or off. For a file, this does nothing."""
        if (monitor := self.live) is not None:
            monitor.subscribe(monitor.topics.union(topics) if is_on else monitor.topics.difference(topics))

    @property
    def now_ns(self) -> EpochNs:
        """The time for which `state` is drawn; 0 without a source."""
        if selected_ns := self.navigator.selected_ns:
            return selected_ns
        return 0 if self.source is None else self.source.now_ns()

    @property
    def present_ns(self) -> EpochNs:
        """The current time, also beside a recording. A live monitor's clock is preferred."""
        return time.time_ns() if self.live is None else self.live.now_ns()

    @property
    def health(self) -> ClusterHealth:
        """The health of the cluster at `now_ns`."""
        past = self.past
        return self.latest_health if past is None else past.health

    @property
    def latest_health(self) -> ClusterHealth:
        """The health of `latest`."""
        source = self.source
        return ClusterHealth(headline="", detail="") if source is None else assess(source.state, source.now_ns())

    @property
    def is_stable(self) -> bool:
        """Whether all connections work, and the cluster has been healthy for a minute or since an unknown time.

        No duration is then shown in seconds. Unknown health with a leader counts as healthy.
        """
        health = self.latest_health
        now_ns = self.end_ns
        is_healthy = health.level is Health.HEALTHY or (health.level is Health.UNKNOWN and health.has_leader is True)
        if not is_healthy or connection_summary(self.latest, now_ns).level is not Health.HEALTHY:
            return False
        return health.since_ns is None or now_ns - health.since_ns >= _STABLE_AFTER_NS


def _without_reports(state: ClusterState, at_ns: int) -> ClusterState:
    observers = {
        name: replace(observer, report=MemberReport(node=observer.node)) for name, observer in state.observers.items()
    }
    return ClusterState(at_ns, observers, state.members, {node: NodeState(node) for node in state.nodes})
