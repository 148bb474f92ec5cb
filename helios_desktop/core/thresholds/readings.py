"""Read the present values of a live graph. The result does not depend on earlier calls, which only fill caches."""

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import (
    COUNTS,
    GraphDefinition,
    GraphLine,
    node_name_of,
    threshold_graph,
)
from helios_desktop.core.graphs.rates import counter_rates
from helios_desktop.core.graphs.samples import FRESH_S, SAME_TIME_S, held_until_s
from helios_desktop.core.model.graph_id import GraphId
from helios_desktop.core.projection.history.series import Series, SeriesKey, SeriesLike
from helios_desktop.core.projection.history.series_store import SeriesStore
from helios_desktop.core.thresholds.threshold_keys import possible_graph
from helios_protocol.timestamps import NS, EpochNs

_RATE_HISTORY_S: Final = 15.0
"""Time before a counter's new samples that is read as well. It must exceed the window of a rate."""
_SETTLED_S: Final = 90.0
"""Age from which a gauge counts as confirmed. A server need not repeat one that is stuck."""


class _Step(NamedTuple):
    """A value, and the period in which the graph shows it."""

    since_s: float
    until_s: float
    value: float
    is_floor: bool


class Reading(NamedTuple):
    """A value of one line.

    Attributes:
        node: The line's member, or "".
        arrived_ns: When the message with the value arrived.
        known_ns: The last time at which the value is known to have applied.
        confirmed_ns: The same for *For at least*, which one message without a successor must not satisfy.
        is_current: Whether the value is new or still valid. If not, it is the last one of a line without data.
        is_floor: Whether the true value may be higher, as with a rate in the first seconds of a connection.
    """

    node: str
    value: float
    arrived_ns: EpochNs
    known_ns: EpochNs
    confirmed_ns: EpochNs
    is_current: bool
    is_floor: bool


class GraphReader:
    """Reads the main lines of the graph with this `threshold_key`. `graph` has no lines while there is no data."""

    def __init__(self, key: str) -> None:
        self._empty_graph = possible_graph(key) or GraphDefinition(key, key, COUNTS, lambda _keys, _state: ())
        self.graph = self._empty_graph
        self._key = key
        self._layout: object = None
        self._lines: list[GraphLine] = []
        self._steps: dict[SeriesKey, tuple[int, list[_Step]]] = {}

    @property
    def may_be_idle(self) -> bool:
        """Whether the graph can be without data until something happens: a vote, or a counter's next change."""
        return GraphId.parse(self._key).is_rare_rpc or any(line.key.kind == "counter" for line in self._lines)

    def read(self, store: SeriesStore, state: ClusterState, since_ns: EpochNs) -> list[Reading]:
        """Return the last value of each line, and any others that arrived after `since_ns`."""
        # Finding the lines takes a pass over all series, so it is only repeated if the result can differ.
        layout = store.key_changes, [node_name_of(name, state) for name in state.observers], state.health.leader
        if layout != self._layout:
            self._layout = layout
            keys = store.keys()
            self.graph = threshold_graph(self._key, keys) or self._empty_graph
            self._lines = [
                line
                for line in self.graph.main_lines(keys, state)
                if not (self.graph.is_followers_only and line.member == state.health.leader)
            ]
        return [reading for line in self._lines for reading in self._read_line(line, store, state, since_ns / NS)]

    def _read_line(self, line: GraphLine, store: SeriesStore, state: ClusterState, since_s: float) -> Iterator[Reading]:
        key = line.key
        series = store.get(key)
        if series is None:
            return
        if key not in self._steps or self._steps[key][0] != series.version:
            self._steps[key] = series.version, _recent_steps(key, series, store, since_s)

        # Metrics need only be sent when they change, so their server's later reports extend them. Read no further
        # than those: an overdue counter is drawn as 0/s, although the whole server may be silent.
        is_metric = key.kind in ("gauge", "counter")
        reported_s = max(series.last_s, _last_report_ns(state, key.observer) / NS if is_metric else 0)
        steps = [step for step in self._steps[key][1] if step.since_s <= reported_s]

        # A short spike may have come and gone since the last call.
        for step in [step for step in steps[:-1] if step.since_s > since_s] + steps[-1:]:
            known_s = min(reported_s, step.until_s)
            is_stopped_counter = key.kind == "counter" and math.isinf(step.until_s)
            is_settled = is_stopped_counter or (key.kind == "gauge" and known_s - step.since_s >= _SETTLED_S)
            yield Reading(
                node=line.member if line.is_member else "",
                value=step.value,
                arrived_ns=round(step.since_s * NS),
                known_ns=round(known_s * NS),
                confirmed_ns=round((known_s if is_settled else step.since_s) * NS),
                is_current=step.since_s > since_s or state.now_ns / NS < step.until_s,
                is_floor=step.is_floor,
            )


def _recent_steps(key: SeriesKey, series: Series, store: SeriesStore, since_s: float) -> list[_Step]:
    samples: SeriesLike
    floor_s = math.nan
    if key.kind == "counter":
        totals = series.recent(since_s - _RATE_HISTORY_S)
        delays = store.get(key.delays) or Series()
        rates = counter_rates(totals, delays.recent(totals.times_s[0]))
        samples = rates.shown
        if rates.is_last_a_floor:
            floor_s = totals.times_s[-1]
    else:
        samples = series.recent(since_s)

    ends_s = held_until_s(samples)
    if key.kind == "rpc_range" and key.is_state:
        # The graph holds a reported average for as long as statuses arrive, but they do not confirm it.
        ends_s = ends_s.clip(max=max(series.overdue_s, series.last_s + FRESH_S) + SAME_TIME_S)
    columns = samples.times_s, ends_s, samples.values, samples.times_s == floor_s
    return list(map(_Step, *(column.tolist() for column in columns), strict=True))


def _last_report_ns(state: ClusterState, server: str) -> EpochNs:
    observer = state.observers.get(server)
    if observer is None:
        return 0
    parts = (observer.report.status, observer.report.latency, observer.report.metrics)
    return max((part.at_ns for part in parts if part is not None), default=0)
