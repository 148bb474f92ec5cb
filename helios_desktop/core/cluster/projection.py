"""What is known about one cluster: its state, its latest events and the data of its graphs."""

from collections.abc import Callable, Sequence
from itertools import chain

from helios_desktop.core.cluster.event_log import EventLog
from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.series import SeriesBook
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event, RecordedObservation
from helios_desktop.core.model.observation import Observation

Listener = Callable[[Observation, tuple[Event, ...]], None]


class ClusterProjection:
    """What is known about one cluster, live and in a replay alike.

    state:  replaced with every observation, so that it can be compared by identity
    log:    the latest events; it grows
    series: the data of the graphs; they grow
    """

    def __init__(self, state: ClusterState, log: EventLog, series: SeriesBook) -> None:
        self.state = state
        self.log = log
        self.series = series

    def apply(self, observation: Observation) -> RecordedObservation:
        """Apply one observation. Return it with its events and their numbers in the log."""
        (recorded,) = self.apply_all((observation,))
        return recorded

    def apply_all(
        self, observations: Sequence[Observation], can_skip: Callable[[Observation, Exception], bool] | None = None
    ) -> Sequence[RecordedObservation]:
        """Apply several observations, oldest first. This is faster than one by one, as the log is extended once.

        can_skip: is called if an observation raises an exception, and returns whether to continue without it
        """
        state, add_samples = self.state, self.series.add
        applied: list[Observation] = []
        events_of: list[tuple[Event, ...]] = []
        for observation in observations:
            try:
                after, events = fold(state, observation)
                add_samples(state, after, observation)
            except Exception as error:
                if can_skip is not None and can_skip(observation, error):
                    continue
                raise
            state = after
            applied.append(observation)
            events_of.append(events)
        self.state = state
        numbers = self.log.extend(chain.from_iterable(events_of))
        recorded, start = [], 0
        for observation, events in zip(applied, events_of, strict=True):
            end = start + len(events)
            recorded.append(RecordedObservation(observation, events, numbers[start:end]))
            start = end
        return recorded


def blank_projection(now_ns: int, first_event: int = 0) -> ClusterProjection:
    """Return the projection of a cluster about which nothing is known yet."""
    return ClusterProjection(ClusterState(now_ns=now_ns), EventLog(start=first_event), SeriesBook())
