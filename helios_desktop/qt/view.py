"""The state that all parts of a window share: the shown cluster, whether it is paused, theme and time format."""

from collections.abc import Iterable
from typing import Final

from PySide6.QtCore import QObject, Signal

from helios_desktop.core.cluster.incidents.story import IncidentStory
from helios_desktop.core.cluster.state import ClusterState, assess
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
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.wording.connection_text import connection_summary

_EMPTY_STATE = ClusterState()
_CALM_AFTER_NS: Final = 60 * NS


class ViewContext(QObject):
    """Widgets read this when they are painted, and connect to the signals that need an immediate response.

    source:   the cluster, live or replayed; None on the start page
    live:     the live cluster, which continues during a replay
    theme, times: the colours and the time format
    """

    source_changed = Signal()
    """The window shows another cluster, or another time of a replay after a jump."""
    leaving_cluster = Signal()
    """The window is about to show another cluster. Selections and filters end, since they are about this one."""
    appearance_changed = Signal()
    """The theme or the time format has changed."""
    paused = Signal(bool)
    """The view was paused or resumed."""
    present_requested = Signal()
    """The user asked for the present, so rows and axes that were scrolled or zoomed follow it again."""
    node_changed = Signal()
    """The user opened or closed a node."""
    subscriptions_requested = Signal()
    """The user clicked on "Turned off", which opens the subscriptions."""
    incident_requested = Signal(object)
    """Any part emits this with an `Incident` of the shown cluster, open or over, and the window shows it."""
    file_written = Signal(str, object)
    """The user has saved a file: the sentence that says so, and its `Path`."""
    incident_changed = Signal()
    """The window shows another incident, or none."""
    story_changed = Signal()
    """`story` has changed, as it does each second while the incident lasts."""

    def __init__(self, theme: Theme, times: TimeStyle) -> None:
        super().__init__()
        self.theme = theme
        self.times = times
        self.live: ClusterSource | None = None
        self._source: ClusterSource | None = None
        self._frozen: tuple[ClusterState, int] | None = None
        self._node: str | None = None
        self._story: IncidentStory | None = None
        self._is_past_incident = False

    @property
    def source(self) -> ClusterSource | None:
        """The cluster that is shown."""
        return self._source

    def show(self, source: ClusterSource | None) -> None:
        """Show another cluster, or none. This ends a pause."""
        if self._source is not None and not _is_same_cluster(self._source, source):
            self.open_node(None)
            self.leaving_cluster.emit()
        self._source, self._frozen = source, None
        self.source_changed.emit()

    def set_appearance(self, theme: Theme, times: TimeStyle) -> None:
        """Set the theme and the time format."""
        if (theme, times) != (self.theme, self.times):
            self.theme, self.times = theme, times
            self.appearance_changed.emit()

    def pause(self, is_paused: bool) -> None:
        """Pause or resume the view. Recording continues."""
        if is_paused != self.is_paused and self._source is not None:
            self._frozen = (self._source.state, self._source.now_ns()) if is_paused else None
            self.paused.emit(is_paused)
        if not is_paused:
            self.present_requested.emit()

    @property
    def is_paused(self) -> bool:
        """Whether the view is paused."""
        return self._frozen is not None

    @property
    def is_replay(self) -> bool:
        """Whether a replay is shown."""
        return isinstance(self._source, Replay)

    @property
    def wording(self) -> Wording:
        """The texts that depend on the source of the cluster."""
        return SOURCES[self.state.source].wording

    @property
    def has_graphs(self) -> bool:
        """False for logs, which have no measurements."""
        return self.state.reports_replication

    @property
    def node(self) -> str | None:
        """The node that the user opened."""
        return self._node

    def open_node(self, node: str | None) -> None:
        """Show everything about one node; None for the whole cluster."""
        if node != self._node:
            self._node = node
            self.node_changed.emit()

    @property
    def incident(self) -> Incident | None:
        """The incident that the window shows. Compare incidents by their `key`."""
        return None if self._story is None else self._story.incident

    @property
    def story(self) -> IncidentStory | None:
        """The story of that incident."""
        return self._story

    @property
    def is_past_incident(self) -> bool:
        """Whether the window shows the period of an incident that is over, and not the cluster at one time."""
        return self._is_past_incident

    def show_story(self, story: IncidentStory | None, *, is_past: bool) -> None:
        """Say which incident the window shows. To open one, emit `incident_requested`."""
        before, was_past = self._story, self._is_past_incident
        self._story, self._is_past_incident = story, is_past
        if (story and story.incident.key, is_past) != (before and before.incident.key, was_past):
            self.incident_changed.emit()
        if (story, is_past) != (before, was_past):
            self.story_changed.emit()

    @property
    def state(self) -> ClusterState:
        """The state to draw."""
        if self._frozen is not None:
            return self._frozen[0]
        return _EMPTY_STATE if self._source is None else self._source.state

    @property
    def names(self) -> ShortNames:
        """The short names of the members."""
        return short_names(self.state.members)

    def subscribe(self, topics: Iterable[Topic], *, is_on: bool = True) -> None:
        """Turn subscriptions of the shown cluster on or off. In a replay, this does nothing."""
        source = self._source
        if isinstance(source, Monitor):
            source.subscribe(source.topics.union(topics) if is_on else source.topics.difference(topics))

    @property
    def now_ns(self) -> int:
        """The time for which `state` is drawn."""
        if self._frozen is not None:
            return self._frozen[1]
        return 0 if self._source is None else self._source.now_ns()

    @property
    def health(self) -> ClusterHealth:
        """The health of the cluster at that time."""
        return ClusterHealth(headline="", detail="") if self._source is None else assess(self.state, self.now_ns)

    @property
    def is_calm(self) -> bool:
        """Whether the live cluster has been healthy for so long that no duration is shown in seconds."""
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
        and source.history == other.history
        and (source.history is not None or source.config == other.config)
    )
