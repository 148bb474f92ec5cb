"""What is known about one cluster: its state, its latest events and the data of its graphs."""

from collections.abc import Callable

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.history.event_log import DEFAULT_CAPACITY, EventLog
from helios_desktop.core.cluster.history.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event, RecordedObservation
from helios_desktop.core.model.observation import Observation

Listener = Callable[[Observation, tuple[Event, ...]], None]


class ClusterProjection:
    """What is known about one cluster, live and in a replay alike.

    state:  replaced with every observation, so that it can be compared by identity
    log:    the latest events; changed in place
    series: the data of the graphs; changed in place
    """

    def __init__(self, state: ClusterState, log: EventLog, series: SeriesStore) -> None:
        self.state = state
        self.log = log
        self.series = series

    def apply(self, observation: Observation) -> RecordedObservation:
        """Apply one observation. Return it with its events and their numbers in the log.

        If the fold raises an exception, the state stays as it was.
        """
        after, events = fold(self.state, observation)
        self.series.add(self.state, after, observation)
        self.state = after
        return RecordedObservation(observation, events, self.log.extend(events))


def blank_projection(now_ns: int, first_event: int = 0, max_events: int = DEFAULT_CAPACITY) -> ClusterProjection:
    """Return the projection of a cluster about which nothing is known yet."""
    return ClusterProjection(ClusterState(now_ns=now_ns), EventLog(max_events, first_event), SeriesStore())
