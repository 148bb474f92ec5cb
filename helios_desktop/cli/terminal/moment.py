"""What the terminal view shows at one moment."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from helios_desktop.cli.terminal.cells import widest
from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.history.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState, assess, is_state_old
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_budget import KeptEvents
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import PERIODIC_TYPES
from helios_desktop.core.model.health import ClusterHealth, Health, MemberHealth
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.short_names import ShortNames, short_names
from helios_desktop.core.monitor.cluster_source import ClusterSource, environment_of
from helios_desktop.core.recordings.replay import Replay

MAX_ROWS: Final = 500
"""How many incidents are kept, and how many events."""
_CHANGES: Final = EventFilter(hidden_types=PERIODIC_TYPES)


@dataclass(frozen=True)
class Moment:
    """A cluster at `now_ns`. Only `series` keeps growing, so later samples must be ignored.

    incidents, events: newest first, the incidents that last before all others; no periodic messages
    first_ns:          when the recording begins, of which this is the end; None for a live cluster
    """

    name: str
    environment: str
    state: ClusterState
    series: SeriesStore
    now_ns: int
    incidents: tuple[Incident, ...]
    events: tuple[Event, ...]
    first_ns: int | None = None

    @cached_property
    def health(self) -> ClusterHealth:
        """The view of the cluster; unknown if the state is old."""
        return assess(self.state, self.now_ns)

    @property
    def is_live(self) -> bool:
        """Whether any server still reports."""
        is_reporting = any(not observer.freshness.is_stale for observer in self.state.observers.values())
        return is_reporting and not is_state_old(self.state, self.now_ns)

    @cached_property
    def members(self) -> list[MemberHealth]:
        """The members in the order of their names."""
        return [self.health.members.get(name) or MemberHealth(name) for name in sorted(self.state.nodes)]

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


class Moments:
    """Reads the present of a cluster. It keeps incidents and events longer than the log does.

    incidents, events: all those of a replay, oldest first, since its log has only the last ones
    """

    def __init__(self, source: ClusterSource, incidents: Sequence[Incident] = (), events: Sequence[Event] = ()) -> None:
        self._source = source
        self._log: EventLog | None = source.log if events else None
        self._next = source.log.end
        self._incidents = {incident.key: incident for incident in incidents}
        self._events = KeptEvents()
        self._count = 0
        self._add(events)

    def _add(self, events: Sequence[Event]) -> None:
        for event in events:
            self._events.pop(self._count - MAX_ROWS)
            self._events.put(self._count, event)
            self._count += 1

    def take(self) -> Moment:
        """Return the present."""
        source, log, state = self._source, self._source.log, self._source.state
        events = [log[number] for number in log.select(_CHANGES, self._next if log is self._log else 0)]
        self._log, self._next = log, log.end
        self._add(events)
        kept = tuple(filter(None, map(self._events.get, reversed(range(self._count - MAX_ROWS, self._count)))))
        reported = (event.body for event in events if isinstance(event.body, Incident))
        known = self._incidents | {incident.key: incident for incident in (*reported, *state.open_incidents)}
        incidents = sorted(
            known.values(), key=lambda incident: (incident not in state.open_incidents, -incident.since_ns)
        )[:MAX_ROWS]
        self._incidents = {incident.key: incident for incident in incidents}
        name, label = source.config.name, environment_of(source)
        first_ns = source.first_ns if isinstance(source, Replay) else None
        return Moment(name, label, state, source.series, source.now_ns(), tuple(incidents), kept, first_ns)
