"""Follow the lines of a live graph, and yield each new value once. The cost does not depend on the history's length."""

import math
from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from helios_desktop.core.cluster.ingest.staleness import metrics_valid_since_ns
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import GraphDefinition, GraphLine, node_name_of, threshold_graph
from helios_desktop.core.graphs.rates import counter_rates
from helios_desktop.core.graphs.samples import FRESH_S, SAME_TIME_S, follows_gap, held_until_s
from helios_desktop.core.projection.history.series import Series, SeriesKey, SeriesLike
from helios_desktop.core.projection.history.series_store import SeriesStore
from helios_protocol.timestamps import NS, EpochNs

_RATE_HISTORY_S: Final = 15.0
"""Time before a counter's new samples that is read as well. It must exceed the window of a rate."""


class Reading(NamedTuple):
    """The value of one line at one time.

    Attributes:
        at_ns: The time for which the value is known.
        line: The line's series.
        node: The line's member, or "".
        arrived_ns: When the message with the value arrived.
        follows_gap: Whether the line had no data just before.
        is_implied: Whether the value was not sent, but its server has reported since without changing it.
    """

    at_ns: EpochNs
    line: SeriesKey
    node: str
    value: float
    arrived_ns: EpochNs
    follows_gap: bool = False
    is_implied: bool = False


class _Step(NamedTuple):
    """A value, and the period in which the graph shows it."""

    since_s: float
    until_s: float
    value: float
    follows_gap: bool


class GraphReader:
    """Reads the main lines of the graph that a threshold applies to.

    Args:
        key: The graph's `threshold_key`.
        since_ns: The time from which to read. Of the earlier values, only those that are still current are read.

    Attributes:
        graph: The graph, or None if there is no such graph so far.
        current_lines: The lines that had a current value when they were last read.
    """

    def __init__(self, key: str, since_ns: EpochNs) -> None:
        self.graph: GraphDefinition | None = None
        self.current_lines: set[SeriesKey] = set()
        self._key = key
        self._read_ns = since_ns
        self._readers: dict[GraphLine, _LineReader] = {}
        self._layout: object = None

    def read(self, store: SeriesStore, state: ClusterState) -> list[Reading]:
        """Return the readings since the last call, in no particular order."""
        # Finding the lines takes a pass over all series, so it is only repeated if the result can differ.
        layout = store.key_changes, [node_name_of(name, state) for name in state.observers], state.health.leader
        if layout != self._layout:
            self._layout = layout
            self._find_lines(store, state)

        self._read_ns = state.now_ns
        readings = [reading for reader in self._readers.values() for reading in reader.read(store, state)]
        self.current_lines = {line.key for line, reader in self._readers.items() if reader.has_value}
        return readings

    def expected_nodes(self, state: ClusterState) -> Collection[str]:
        """Return the members that can have a line."""
        if self.graph is not None and self.graph.is_followers_only:
            return [node for node in state.members if node != state.health.leader]
        return state.members

    def _find_lines(self, store: SeriesStore, state: ClusterState) -> None:
        keys = store.keys()
        self.graph = threshold_graph(self._key, keys)
        lines = [] if self.graph is None else _main_lines(self.graph, keys, state)
        self._readers = {line: self._readers.get(line) or _LineReader(line, self._read_ns) for line in lines}


def _main_lines(graph: GraphDefinition, keys: Collection[SeriesKey], state: ClusterState) -> list[GraphLine]:
    lines = [line for line in graph.lines(keys, state) if not line.is_faint]
    if graph.is_followers_only:
        lines = [line for line in lines if line.member != state.health.leader]
    return [line for line in lines if not line.key.is_bound] or lines


class _LineReader:
    """Reads one line of a graph. `has_value` is whether it had a current value when it was last read."""

    def __init__(self, line: GraphLine, since_ns: EpochNs) -> None:
        self.line = line
        self.has_value = False
        self._read_s = since_ns / NS - SAME_TIME_S
        self._version = -1
        self._steps: list[_Step] = []

    def read(self, store: SeriesStore, state: ClusterState) -> list[Reading]:
        """Return the readings since the last call, oldest first."""
        key = self.line.key
        series = store.get(key)
        if series is None:
            self.has_value = False
            return []
        if series.version != self._version:
            self._version = series.version
            self._steps = _steps_of(self._recent_samples(store, series))

        # Metrics need only be sent when they change, so their server's later reports confirm them. Read no further
        # than those: an overdue counter is drawn as 0/s, although the whole server may be silent.
        known_s = series.last_s
        if key.kind in ("gauge", "counter"):
            known_s = max(known_s, _last_report_ns(state, key.observer) / NS)
        steps = [step for step in self._steps if step.since_s <= known_s]

        had_value = self.has_value
        now_s = state.now_ns / NS
        self.has_value = bool(steps) and now_s < steps[-1].until_s and not _is_stale(key, series, state)

        readings = list(self._readings(steps, known_s))
        if self.has_value and not had_value and steps[-1].since_s <= self._read_s:
            readings = [self._reading(steps[-1], now_s)]  # it arrived earlier, but counts only from now
        self._read_s = known_s
        return readings

    def _recent_samples(self, store: SeriesStore, series: Series) -> SeriesLike:
        key = self.line.key
        if key.kind != "counter":
            return series.recent(self._read_s)
        totals = series.recent(self._read_s - _RATE_HISTORY_S)
        delays = store.get(SeriesKey("delay", "", "value", key.observer)) or Series()
        return counter_rates(totals, delays.recent(totals.times_s[0])).shown

    def _readings(self, steps: list[_Step], known_s: float) -> Iterator[Reading]:
        for step in steps:
            if step.since_s > self._read_s:
                yield self._reading(step, step.since_s)._replace(follows_gap=step.follows_gap)
        if not self.has_value:
            return

        last = steps[-1]
        if known_s > max(self._read_s, last.since_s):
            # Of a counter's rates, silence confirms only that of a counter which has stopped.
            is_stopped_counter = self.line.key.kind == "counter" and math.isinf(last.until_s)
            yield self._reading(last, known_s)._replace(is_implied=not is_stopped_counter)

    def _reading(self, step: _Step, at_s: float) -> Reading:
        node = self.line.member if self.line.is_member else ""
        return Reading(round(at_s * NS), self.line.key, node, step.value, round(step.since_s * NS))


def _steps_of(samples: SeriesLike) -> list[_Step]:
    if not len(samples.times_s):
        return []
    columns = (samples.times_s, held_until_s(samples) + SAME_TIME_S, samples.values, follows_gap(samples))
    return list(map(_Step, *(column.tolist() for column in columns), strict=True))


def _is_stale(key: SeriesKey, series: Series, state: ClusterState) -> bool:
    """Return whether a value that is held until its successor arrives is too old to decide anything."""
    if key.kind in ("gauge", "counter"):
        observer = state.observers.get(key.observer)
        return observer is None or metrics_valid_since_ns(state, observer) == math.inf
    # The graph holds a reported average for as long as statuses arrive, but they do not confirm it.
    return key.is_state and state.now_ns / NS > max(series.overdue_s, series.last_s + FRESH_S)


def _last_report_ns(state: ClusterState, server: str) -> EpochNs:
    observer = state.observers.get(server)
    if observer is None:
        return 0
    parts = (observer.report.status, observer.report.latency, observer.report.metrics)
    return max((part.at_ns for part in parts if part is not None), default=0)
