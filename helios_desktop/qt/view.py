"""What all parts of a window read: what its navigator shows, the theme and the time format."""

import time
from collections.abc import Iterable
from typing import Final

from PySide6.QtCore import QObject, QSettings, QTimer, Signal

from helios_desktop.core.cluster.incidents.description import IncidentDescription
from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.config.cluster_config import DemoAccess
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.short_names import ShortNames, short_names
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import Wording
from helios_desktop.core.system.time_zone import reload_time_zone
from helios_desktop.qt.navigator import Navigator
from helios_desktop.qt.shown import File, Page, Paused, Shown, content_of, live_of, replay_of, source_of
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.wording.connection_text import connection_summary

_EMPTY_STATE = ClusterState()
_CALM_AFTER_NS: Final = 60 * NS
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
    """

    source_changed = Signal()
    """`source` or `live` has changed."""
    leaving_cluster = Signal()
    """Precedes `source_changed` if that is another cluster. Selections and filters end, being about the old one."""
    appearance_changed = Signal()
    """The theme, the time format or the machine's time zone has changed."""
    node_changed = Signal()
    """The user opened or closed a node."""
    subscriptions_requested = Signal()
    """The user clicked on "Turned off", which opens the subscriptions."""
    file_written = Signal(str, object)
    """The user has saved a file: the sentence that says so, and its `Path`."""
    notes_changed = Signal()
    """The user has added, changed or deleted a bookmark."""
    incident_changed = Signal()
    """The window shows another incident, or none."""
    description_changed = Signal()
    """`description` has changed, as it does each second while the incident lasts."""

    def __init__(self, theme: Theme, times: TimeStyle, settings: QSettings | None = None) -> None:
        super().__init__()
        self.settings = settings
        self.theme = theme
        self.times = times
        self.navigator = Navigator()
        self.navigator.setParent(self)
        self.navigator.changed.connect(self._follow)
        self._node: str | None = None
        self._description: IncidentDescription | None = None
        self._is_description_past = False
        self._zone = reload_time_zone()
        zone_timer = QTimer(self)
        zone_timer.timeout.connect(self._follow_zone)
        zone_timer.start(_ZONE_CHECK_MS)

    def _follow_zone(self) -> None:
        if (zone := reload_time_zone()) != self._zone:
            self._zone = zone
            self.appearance_changed.emit()

    def _follow(self, before: Shown) -> None:
        old, new = source_of(before), self.source
        if old is not None and not _is_same_cluster(old, new):
            self.open_node(None)
            self.leaving_cluster.emit()
        if old is not new or (self.live is not None and live_of(before) != live_of(self.navigator.shown)):
            self.source_changed.emit()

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
        """The shown journal or recording; None in a live or paused view, and without a source."""
        return replay_of(self.navigator.shown)

    @property
    def monitor(self) -> Monitor | None:
        """The monitor of the shown cluster in a live or paused view, otherwise None.

        Use `live` to get the monitor also while the cluster's past is replayed.
        """
        return None if self.is_replay else self.live

    @property
    def demo(self) -> DemoAccess | None:
        """Access to the demo's gateway while the demo is shown live or paused; otherwise None."""
        cluster = self.navigator.cluster
        return None if cluster is None or self.monitor is None else cluster.demo

    def set_appearance(self, theme: Theme, times: TimeStyle) -> None:
        """Set the theme and the time format."""
        if (theme, times) != (self.theme, self.times):
            self.theme, self.times = theme, times
            self.appearance_changed.emit()

    @property
    def is_covered(self) -> bool:
        """Whether the start page or the *All clusters* page is shown instead of the panels."""
        return isinstance(self.navigator.shown, Page) or self.source is None

    @property
    def is_paused(self) -> bool:
        """Whether the view shows a frozen state of a live cluster, which is still monitored meanwhile."""
        return isinstance(content_of(self.navigator.shown), Paused)

    @property
    def is_replay(self) -> bool:
        """Whether the past of a cluster is shown, or a file."""
        return self.replay is not None

    @property
    def is_file(self) -> bool:
        """Whether the view replays an opened recording or logs, even if the start page or *All clusters* covers it."""
        return isinstance(content_of(self.navigator.shown), File)

    @property
    def is_whole_recording(self) -> bool:
        """Whether a file is shown with neither a time nor an incident selected."""
        return self.is_file and self.navigator.selected_ns is None and self.navigator.incident is None

    @property
    def wording(self) -> Wording:
        """The terms for this kind of cluster, such as whether a server is called "gateway" or "member"."""
        return SOURCES[self.state.source].wording

    @property
    def has_graphs(self) -> bool:
        """Whether the shown source has measurements to plot. False for a cluster that is known from log files."""
        return self.state.reports_replication

    @property
    def node(self) -> str | None:
        """The ID of the node whose details the user has opened; None if no node is open."""
        return self._node

    def open_node(self, node: str | None) -> None:
        """Open the details of the node with this ID; None closes them. Emit `node_changed` if that is a change."""
        if node != self._node:
            self._node = node
            self.node_changed.emit()

    @property
    def incident(self) -> Incident | None:
        """The incident that the window shows; None if no incident is shown. Compare incidents by their `key`."""
        return None if self._description is None else self._description.incident

    @property
    def description(self) -> IncidentDescription | None:
        """The description of `incident`; None if no incident is shown."""
        return self._description

    @property
    def is_past_incident(self) -> bool:
        """Whether the window shows the period of an incident that is over, and not the cluster at one time."""
        return self.navigator.incident is not None and self.navigator.incident.is_past

    def show_description(self, description: IncidentDescription | None) -> None:
        """Set `description`, and emit `incident_changed` and `description_changed` as needed.

        Args:
            description: Describes the incident that the user has opened, or else the incident in the headline. None if
                no incident is shown.
        """
        before, was_past, is_past = self._description, self._is_description_past, self.is_past_incident
        self._description, self._is_description_past = description, is_past
        if (description and description.incident.key, is_past) != (before and before.incident.key, was_past):
            self.incident_changed.emit()
        if (description, is_past) != (before, was_past):
            self.description_changed.emit()

    @property
    def state(self) -> ClusterState:
        """The state to draw: live, paused or replayed. It is empty without a source."""
        content = content_of(self.navigator.shown)
        if isinstance(content, Paused):
            return content.state
        return _EMPTY_STATE if (source := self.source) is None else source.state

    @property
    def names(self) -> ShortNames:
        """The short names of the members."""
        return short_names(self.state.members)

    def subscribe(self, topics: Iterable[Topic], *, is_on: bool = True) -> None:
        """Turn subscriptions of the shown cluster on or off. In a replay, this does nothing."""
        if (monitor := self.monitor) is not None:
            monitor.subscribe(monitor.topics.union(topics) if is_on else monitor.topics.difference(topics))

    @property
    def now_ns(self) -> int:
        """The time for which `state` is drawn, in epoch nanoseconds; 0 without a source."""
        content = content_of(self.navigator.shown)
        if isinstance(content, Paused):
            return content.at_ns
        return 0 if (source := self.source) is None else source.now_ns()

    @property
    def present_ns(self) -> int:
        """The current time in epoch nanoseconds, even in a pause or a replay. A live monitor's clock is preferred."""
        return time.time_ns() if self.live is None else self.live.now_ns()

    @property
    def health(self) -> ClusterHealth:
        """The health of the cluster at `now_ns`."""
        return ClusterHealth(headline="", detail="") if self.source is None else assess(self.state, self.now_ns)

    @property
    def is_calm(self) -> bool:
        """Whether all connections work, and the cluster has been healthy for a minute or since an unknown time.

        No duration is then shown in seconds. Unknown health with a leader counts as healthy. False in a pause or a
        replay.
        """
        health, now_ns = self.health, self.now_ns
        is_healthy = health.level is Health.HEALTHY or (health.level is Health.UNKNOWN and health.has_leader is True)
        if (
            not is_healthy
            or self.is_paused
            or self.is_replay
            or connection_summary(self.state, now_ns).level is not Health.HEALTHY
        ):
            return False
        return health.since_ns is None or now_ns - health.since_ns >= _CALM_AFTER_NS


def _is_same_cluster(source: ClusterSource, other: ClusterSource | None) -> bool:
    """A live cluster and its replay have the same file, and so has a cluster after signing in again."""
    return (
        other is not None
        and source.recording_path == other.recording_path
        and (source.recording_path is not None or source.config == other.config)
    )
