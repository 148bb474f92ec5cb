"""What the terminal view shows at one moment."""

from dataclasses import dataclass
from functools import cached_property
from typing import Final

from helios_desktop.cli.terminal.cells import widest
from helios_desktop.core.cluster.health.nodes import with_latest_figures
from helios_desktop.core.cluster.history.series_store import SeriesStore
from helios_desktop.core.cluster.state import ClusterState, assess, is_state_old
from helios_desktop.core.model.health import ClusterHealth, Health, MemberHealth
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.short_names import ShortNames, short_names
from helios_desktop.core.monitor.cluster_source import ClusterSource, environment_of
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.timeline.row import Query, Row
from helios_desktop.core.timeline.timeline import LiveFeed, Timeline
from helios_protocol.names import sorted_names

MAX_ROWS: Final = 500
"""At most this many incidents are listed, and as many rows of the timeline."""


@dataclass(frozen=True)
class ViewState:
    """A cluster at `now_ns`. Only `series` keeps growing, so later samples must be ignored.

    Attributes:
        incidents: The incidents: open before closed, the newest first.
        rows: The rows of the timeline, the newest first.
        first_ns: When the recording begins, of which this is the end; None for a live cluster.
    """

    name: str
    environment: str
    state: ClusterState
    series: SeriesStore
    now_ns: int
    incidents: tuple[Incident, ...]
    rows: tuple[Row, ...]
    first_ns: int | None = None

    @cached_property
    def health(self) -> ClusterHealth:
        """The view of the cluster; unknown if the state is old."""
        return assess(self.state, self.now_ns)

    @property
    def is_recording(self) -> bool:
        """Whether this is the end of a recording, and not a cluster that is watched."""
        return self.first_ns is not None

    @property
    def is_live(self) -> bool:
        """Whether any server still reports."""
        is_reporting = any(not observer.freshness.is_stale for observer in self.state.active_observers)
        return is_reporting and not is_state_old(self.state, self.now_ns)

    @cached_property
    def members(self) -> list[MemberHealth]:
        """The members in the order of their names."""
        return [self.health.members.get(name) or MemberHealth(name) for name in sorted_names(self.state.nodes)]

    @cached_property
    def names(self) -> ShortNames:
        """The short names of the members."""
        return short_names(self.state.nodes)

    def has_problem(self, member: MemberHealth) -> bool:
        """Return whether a member needs attention."""
        return any(
            member.id in finding.nodes and finding.level is not Health.HEALTHY for finding in self.health.findings
        )

    def name_of(self, member: str, width: int) -> str:
        """Return the short name of a member in at most `width` cells."""
        return self.names.fit(member, lambda name: widest([name]) <= width)


class ViewReader:
    """Reads the present of a cluster.

    Args:
        source: The cluster to read.
        recorded: The incidents and the newest rows of a replay, since its log has only the last events; None for a live
            cluster.
    """

    def __init__(self, source: ClusterSource, recorded: tuple[list[Incident], list[Row]] | None = None) -> None:
        self._source = source
        self._recorded = recorded
        self._feed = LiveFeed()
        self._timeline = Timeline()

    def take(self) -> ViewState:
        """Return the present."""
        source = self._source
        state = source.state
        now_ns = source.now_ns()
        if self._recorded is None:
            self._timeline.update(self._feed.take(source.log, state, now_ns))
        reported, rows = self._recorded or listed_of(self._timeline)

        by_key = {incident.key: incident for incident in (*reported, *state.open_incidents)}
        incidents = list(by_key.values())
        incidents.sort(key=lambda incident: (incident not in state.open_incidents, -incident.since_ns))
        return ViewState(
            name=source.config.name,
            environment=environment_of(source),
            state=with_latest_figures(state),
            series=source.series,
            now_ns=now_ns,
            incidents=tuple(incidents[:MAX_ROWS]),
            rows=tuple(rows),
            first_ns=source.first_ns if isinstance(source, Replay) else None,
        )


def listed_of(timeline: Timeline) -> tuple[list[Incident], list[Row]]:
    """Return the incidents, and the rows that the view lists."""
    return timeline.incidents(), timeline.newest(Query(), MAX_ROWS)
