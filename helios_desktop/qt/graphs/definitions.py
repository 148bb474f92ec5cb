"""Which graphs there are: their lines, units, and why one is empty."""

import math
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple

from msgspec import Struct

from helios_desktop.core.cluster.replication import IN_FLIGHT_LAG
from helios_desktop.core.cluster.rules import GRAPHS
from helios_desktop.core.cluster.series import Sampled, SeriesKey, SeriesKind, SeriesStore, Stat, catch_up_s
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.formatting import (
    age_text,
    amount_text,
    latency_text,
    rate_text,
    share_text,
    short_count_text,
)
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.graphs.samples import FRESH_S, value_at
from helios_desktop.qt.wording.absences import (
    commit_absence,
    lag_absence,
    latency_absence,
    metric_absence,
    status_absence,
)
from helios_desktop.qt.wording.connection_text import node_name_of

LATENCY: Final = "latency"
COMMIT_RATE: Final = "commit_rate"
LAG: Final = "lag"
TERM: Final = "term"
PEER_LATENCY: Final = "peer_latency"
WAL_FSYNC: Final = "wal_fsync"
"""The graph of a rule that takes the place of the latency, if a source measures disks and not RPCs."""
METRIC: Final = "metric:"
"""The keys of custom metrics begin with this."""


class GraphLine(NamedTuple):
    """One line of a graph."""

    name: str
    key: SeriesKey


@dataclass(frozen=True)
class Quantity:
    """How values of one kind are written.

    unit: for raw numbers, when they are copied or entered
    text: a value with its unit; tick: a round one for the axis
    """

    unit: str
    text: Callable[[float | None], str]
    tick: Callable[[float], str]


LATENCIES: Final = Quantity("ms", latency_text, latency_text)
RATES: Final = Quantity("/s", rate_text, rate_text)
COUNTS: Final = Quantity("", amount_text, short_count_text)
SHARES: Final = Quantity("%", share_text, share_text)
_BY_UNIT: Final = {one.unit: one for one in (LATENCIES, RATES, COUNTS, SHARES)}


@dataclass(frozen=True)
class GraphDefinition:
    """A graph.

    key:        never changed, because settings contain it
    lines:      selects the lines from the known series, the most important one first
    absence:    explains why there is no data, at a time in epoch nanoseconds
    is_ranked:  the highest line is the most important one at any time
    note:       an addition to the value of a line
    is_stepped: a value is valid until the next one
    high:       a higher value is drawn like a warning
    """

    key: str
    title: str
    quantity: Quantity
    lines: Callable[[Collection[SeriesKey], ClusterState], Sequence[GraphLine]]
    absence: Callable[[ClusterState, int], str]
    explanation: str = ""
    is_ranked: bool = True
    note: Callable[[Sampled, float], str] = lambda _samples, _at_s: ""
    is_stepped: bool = False
    can_be_log: bool = False
    high: float = math.inf


# --- Latency ----------------------------------------------------------------------------------------------------------


class LatencySource(Struct, frozen=True, order=True):
    """A kind of RPC, or the RPCs to one peer. The fields are those of `SeriesKey`."""

    observer: str
    kind: SeriesKind
    name: str
    rpc: str = ""

    def key(self, stat: Stat) -> SeriesKey:
        """Return the series of one percentile."""
        return SeriesKey(self.kind, self.name, stat, self.observer, self.rpc)

    @property
    def title(self) -> str:
        """The name in the menu."""
        what = self.name if self.kind == "rpc" else f"to {self.name}"
        if self.rpc:
            what = f"{what}, {self.rpc}"
        if not self.observer:
            return what
        return f"{what}, reported by {self.observer}"


def latency_sources(keys: Iterable[SeriesKey]) -> list[LatencySource]:
    """Return all sources: the leader's first, kinds of RPC before peers, AppendEntries before other RPCs."""
    found = {LatencySource(key.observer, key.kind, key.name, key.rpc) for key in keys if key.kind in ("rpc", "peer")}
    return sorted(found, key=lambda one: (one.observer, one.kind != "rpc", bool(one.rpc), one.name, one.rpc))


def _last_s(store: SeriesStore, key: SeriesKey) -> float:
    series = store.get(key)
    return -math.inf if series is None else series.last_s


class LatencySelection:
    """The source that the latency graph shows: the one that the user selected, otherwise the heartbeats."""

    def __init__(self) -> None:
        self.selected: LatencySource | None = None
        self._shown: LatencySource | None = None

    def update(self, store: SeriesStore, now_s: float) -> None:
        """Choose another source if the current one has no fresh values, for example after a leader change."""
        known = latency_sources(store.keys())
        fresh = [one for one in known if now_s - _last_s(store, one.key("p99")) <= FRESH_S]
        if any(not one.observer for one in known):
            # Without a leader, the other nodes repeat what they measured when they were leader.
            fresh = [one for one in fresh if not one.observer]
        if fresh and self._shown not in fresh:
            self._shown = next(filter(_is_heartbeat, fresh), fresh[0])

    def shown(self, keys: Iterable[SeriesKey]) -> LatencySource | None:
        """Return the source to show, None if there is none."""
        known = latency_sources(keys)
        wanted = (one for one in (self.selected, self._shown) if one in known)
        return next(wanted, next(iter(known), None))

    def title(self, keys: Iterable[SeriesKey]) -> str:
        """Return the title of the graph, which names the source unless it is the heartbeats."""
        source = self.shown(keys)
        if source is None or _is_heartbeat(source):
            return "p99 latency"
        return f"p99 {source.title}"


def _is_heartbeat(source: LatencySource) -> bool:
    return source.kind == "rpc" and "append" in source.name.lower()


def latency(source: Callable[[Collection[SeriesKey]], LatencySource | None]) -> GraphDefinition:
    """Return the graph of the latency of one source."""

    def lines(keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
        found = source(keys)
        return [] if found is None else [GraphLine(stat, found.key(stat)) for stat in ("p99", "p50")]

    return GraphDefinition(LATENCY, "p99 latency", LATENCIES, lines, latency_absence, is_ranked=False, can_be_log=True)


# --- Other graphs -----------------------------------------------------------------------------------------------------


def standard_graphs() -> list[GraphDefinition]:
    """Return the graphs that every cluster has, except latency, which depends on a selection."""
    lag = (
        "Entries that the leader has committed and the follower has not. "
        "≈ estimates when the follower will have caught up, from how fast the lag shrank "
        "in the last 30\N{NO-BREAK SPACE}s."
    )
    term = "Highest reported term. Each step is the start of an election."
    peers = "p99 latency of the RPCs to each node, measured by the leader."
    messages = "Status messages per second on each connection, averaged over 10 seconds."
    return [
        GraphDefinition(COMMIT_RATE, "Commits", RATES, _commit_lines, commit_absence),
        GraphDefinition(LAG, "Entries behind", COUNTS, _lag_lines, lag_absence, lag, note=_catch_up_text),
        GraphDefinition(TERM, "Term", COUNTS, _term_lines, status_absence, term, is_stepped=True),
        GraphDefinition(PEER_LATENCY, "Node latency", LATENCIES, _peer_lines, latency_absence, peers, can_be_log=True),
        GraphDefinition("messages", "Messages", RATES, partial(_by_observer, "messages", ""), status_absence, messages),
    ]


def _commit_lines(keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    return [GraphLine("entries", key) for key in _keys(keys, "commit_rate")[:1]]


def _lag_lines(keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    return [GraphLine(key.name, key) for key in _keys(keys, "lag")]


def _term_lines(_keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    return [GraphLine("term", SeriesKey("term", "", "value"))]


def _peer_lines(keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    found = [key for key in _keys(keys, "peer") if key.stat == "p99" and not key.rpc]
    return [GraphLine(key.name, key) for key in found if key.observer == found[0].observer]


def _catch_up_text(lag: Sampled, at_s: float) -> str:
    found = value_at(lag, at_s, 0)
    left_s = None if found is None or found[1] <= IN_FLIGHT_LAG else catch_up_s(lag, at_s)
    return "" if left_s is None else "≈ " + age_text(math.ceil(left_s) * NS)


def measured_graphs(keys: Collection[SeriesKey]) -> list[GraphDefinition]:
    """Return the graphs that rules declare, as far as the members report their values."""
    known = {key.name for key in keys if key.kind == "measured"}
    return [
        GraphDefinition(
            graph.key,
            graph.title,
            _BY_UNIT[graph.unit],
            partial(_by_observer, "measured", graph.key),
            status_absence,
            graph.explanation,
            can_be_log=graph.unit == "ms",
            high=graph.high,
        )
        for graph in GRAPHS.values()
        if graph.key in known
    ]


def metric_graphs(keys: Iterable[SeriesKey]) -> list[GraphDefinition]:
    """Return a graph per custom metric."""
    # The kind is part of the key, so that it is the same in every cluster.
    found = {f"{METRIC}{key.kind}:{key.name}": key for key in _keys(keys, "counter", "gauge")}
    return [_metric(name, key.kind, key.name) for name, key in found.items()]


def _metric(key: str, kind: SeriesKind, name: str) -> GraphDefinition:
    lines = partial(_by_observer, kind, name)
    if kind == "gauge":
        return GraphDefinition(key, name, COUNTS, lines, metric_absence)
    return GraphDefinition(key, name, RATES, lines, metric_absence, "Counter: shown as its increase per second.")


def _by_observer(kind: SeriesKind, name: str, keys: Collection[SeriesKey], state: ClusterState) -> list[GraphLine]:
    return [GraphLine(node_name_of(key.observer, state), key) for key in _keys(keys, kind) if key.name == name]


def _keys(keys: Iterable[SeriesKey], *kinds: SeriesKind) -> list[SeriesKey]:
    """Return the keys of these kinds in order: first the whole cluster, then single gateways."""
    return sorted((key for key in keys if key.kind in kinds), key=lambda key: (key.observer, key))
