"""Which graphs there are: their titles, lines and units."""

import math
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from typing import Final, NamedTuple

import numpy as np

from helios_desktop.core.cluster.health.replication import IN_FLIGHT_LAG, SLOW_MS
from helios_desktop.core.cluster.history.series import (
    ALL_RPCS,
    MEAN_VALID_S,
    METRIC_KINDS,
    RANGE_STATS,
    ROUND_TRIP_VALID_S,
    Sampled,
    SeriesKey,
    SeriesKind,
    is_heartbeat,
    metric_kind,
    range_rpcs,
)
from helios_desktop.core.cluster.history.trends import catch_up_s
from helios_desktop.core.cluster.ingest.present_values import present_metrics
from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.samples import FRESH_S, Array, value_at
from helios_desktop.core.graphs.time_axis import AxisRange, axis_range
from helios_desktop.core.model.event import one_line
from helios_desktop.core.model.formatting import (
    age_text,
    amount_text,
    bytes_text,
    latency_text,
    rate_text,
    sent_number_text,
    share_text,
    short_count_text,
    two_digits,
)
from helios_desktop.core.model.report import Role
from helios_protocol.messages import MAX_METRICS
from helios_protocol.names import name_order
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic

LATENCY: Final = "latency"
COMMIT_RATE: Final = "commit_rate"
LAG: Final = "lag"
TERM: Final = "term"
ROUND_TRIP: Final = "round_trip"
WAL_FSYNC: Final = "wal_fsync"
"""The graph of a rule that takes the place of the latency, if a source measures disks and not RPCs."""
_APPEND_ENTRIES: Final = "append_entries"
_BOTH: Final = "p50 and p99"
_STATISTICS: Final = {
    "p99": "99th percentile of the last 100 RPCs",
    _BOTH: "Median (faint) and 99th percentile of the last 100 RPCs",
    "p90": "90th percentile of the last 100 RPCs",
    "p50": "Median of the last 100 RPCs",
    "avg": "Average of the RPCs",
    "min": "Minimum of the RPCs",
    "max": "Maximum of the RPCs",
}
METRIC: Final = "metric:"
"""The keys of custom metrics begin with this."""


class GraphLine(NamedTuple):
    """One line of a graph.

    Attributes:
        name: The label, such as `node2`, `node2 p99` or `cluster`.
        key: The series that is drawn.
        is_member: Whether the line belongs to one member, and so has that member's name and colour.
        is_faint: Whether it is a secondary line, such as p50 beside p99.
        has_sender: The line sums up the RPCs of one node to all its peers. `senders_of` says which node that is.
        is_total: Its values cover all time since the server's start.
        is_drawn: False if it is only in the legend, and does not set the axis.
    """

    name: str
    key: SeriesKey
    is_member: bool = True
    is_faint: bool = False
    has_sender: bool = False
    is_total: bool = False
    is_drawn: bool = True

    @property
    def member(self) -> str:
        """The name of the line's member, such as `node2` for `node2 p99`; `name` if the line is not about a peer."""
        return self.key.name if self.key.kind == "peer" else self.name


@dataclass(frozen=True)
class Quantity:
    """How values of one kind are written.

    Attributes:
        unit: The unit of raw numbers, when they are copied or entered; "" for counts.
        text: Formats a value with its unit.
        tick: Formats a round value for the axis.
    """

    unit: str
    text: Callable[[float | None], str]
    tick: Callable[[float], str]


def _seconds_text(seconds: float | None) -> str:
    return latency_text(None if seconds is None else seconds * 1_000)


LATENCIES: Final = Quantity("ms", latency_text, latency_text)
RATES: Final = Quantity("/s", rate_text, rate_text)
COUNTS: Final = Quantity("", amount_text, short_count_text)
GAUGES: Final = Quantity("", sent_number_text, short_count_text)
SHARES: Final = Quantity("%", share_text, share_text)
_SIZES: Final = [
    Quantity(unit, partial(bytes_text, unit=unit), partial(bytes_text, unit=unit)) for unit in ("B", "B/s")
]
_BY_UNIT: Final = {quantity.unit: quantity for quantity in (LATENCIES, RATES, COUNTS, SHARES, *_SIZES)}
_BY_SUFFIX: Final = {
    **dict.fromkeys(("seconds", "s"), Quantity("s", _seconds_text, _seconds_text)),
    **dict.fromkeys(("milliseconds", "ms"), LATENCIES),
    "bytes": _BY_UNIT["B"],
}
"""A custom metric declares its unit only by the end of its name."""


@dataclass(frozen=True)
class GraphDefinition:
    """Declares what a graph shows, without any data.

    Attributes:
        key: Identifies the graph. It never changes, because settings contain it.
        title: The name for people.
        quantity: How the values are formatted.
        lines: Selects the lines, given the keys of the known series and the state.
        explanation: Sentences about what the values mean.
        caption: The text above the graph.
        highest: The label for the highest of several lines, such as "slowest follower"; "" for that line's name.
        topic: The subscription that the graph needs, if any.
        note: Returns an addition to a line's value, or "", given its samples and a time in seconds since the epoch.
        placeholder: Returns why the graph is empty although the cluster is connected.
        is_stepped: Whether a value is valid until the next value.
        threshold: A value above it is drawn as a warning; infinite for none.
        valid_s: A longer time without a sample is a gap. Infinite if there are samples only when something happens.
        is_low_bad: Whether the extreme of an incident is the lowest value instead of the highest.
        is_estimate: Whether the values come from the buckets of a histogram.
        is_of_followers: Whether the leader has no value.
        metric: The kind and the name of its series, if the graph is that of a custom metric.
        is_log: The scale that the user has chosen; None for the one that suits the values.
        is_own_threshold: The user has set `threshold`, so the axis always has room for it.
    """

    key: str
    title: str
    quantity: Quantity
    lines: Callable[[Collection[SeriesKey], ClusterState], Sequence[GraphLine]]
    explanation: str = ""
    caption: str = ""
    highest: str = ""
    topic: Topic | None = None
    note: Callable[[Sampled, float], str] = lambda _samples, _at_s: ""
    placeholder: Callable[[ClusterState], str] = lambda state: (
        f"No data yet: a status is due every {_period_text(state)}."
    )
    is_stepped: bool = False
    threshold: float = math.inf
    valid_s: float = FRESH_S
    is_low_bad: bool = False
    is_estimate: bool = False
    is_of_followers: bool = False
    metric: SeriesKey | None = None
    is_log: bool | None = None
    is_own_threshold: bool = False

    @property
    def threshold_text(self) -> str:
        """The label of `threshold`, above which values are drawn as a warning, such as `slow above 128 ms`."""
        return f"{'slow' if self.quantity is LATENCIES else 'high'} above {self.quantity.tick(self.threshold)}"

    def axis(self, values: Array, usual: float) -> AxisRange:
        """Return a value axis with room for all values.

        Args:
            values: At least one value.
            usual: The median. A peak far above it leads to a log scale; 0 keeps the scale linear.
        """
        is_whole = not self.quantity.unit and bool((values == np.floor(values)).all())
        values = np.append(values, self.threshold) if self.is_own_threshold else values
        return axis_range(values, usual, is_whole=is_whole, is_level=self.is_stepped, is_log=self.is_log)

    def usual_text(self, value: float) -> str:
        """Return a usual value with two digits, as the row of a rise in latency has it. A gauge keeps its digits."""
        return self.value_text(value if self.quantity is GAUGES else two_digits(value))

    def value_text(self, value: float) -> str:
        """Return a value with its unit, after `≈` if it is an estimate."""
        return ("≈" if self.is_estimate else "") + self.quantity.text(value)


def standard_graphs() -> list[GraphDefinition]:
    """Return the built-in graphs, which no rule declares: latency, round trip, commits, lag and term."""
    lag = (
        "Entries that the leader has committed and the follower has not. "
        "≈ estimates when the follower will have caught up, from how fast the lag shrank "
        "in the last 30\N{NO-BREAK SPACE}s."
    )
    term = "Highest reported term. Each step is the start of an election."
    round_trip = "Network round trip from the leader to each follower. etcd publishes an average twice per minute."
    latency = _percentile_graph(("", ALL_RPCS), "p99")  # its title names no RPC
    return [
        latency,
        GraphDefinition(
            key=ROUND_TRIP,
            title="Average round trip",
            quantity=LATENCIES,
            lines=partial(_by_name, "round_trip"),
            explanation=round_trip,
            caption="From the leader to each follower, moving average",
            highest=latency.highest,
            placeholder=lambda state: (
                "No data: the cluster has only one member."
                if len(state.members) == 1
                else "No data yet: the leader publishes a value twice per minute."
            ),
            valid_s=ROUND_TRIP_VALID_S,
            is_of_followers=True,
        ),
        GraphDefinition(
            COMMIT_RATE,
            "Commits",
            RATES,
            _commit_lines,
            topic=Topic.STATUS,
            placeholder=lambda state: (
                f"No commit rate yet: it needs two status messages (one every {_period_text(state)})."
            ),
            is_low_bad=True,
        ),
        GraphDefinition(
            key=LAG,
            title="Lag",
            quantity=COUNTS,
            lines=partial(_by_name, "lag"),
            explanation=lag,
            topic=Topic.STATUS,
            note=_catch_up_text,
            placeholder=lambda _state: "No lag yet: it needs the status of the leader and of each follower.",
            is_of_followers=True,
        ),
        GraphDefinition(
            key=TERM,
            title="Term",
            quantity=COUNTS,
            lines=_term_lines,
            explanation=term,
            topic=Topic.STATUS,
            is_stepped=True,
        ),
    ]


def _period_text(state: ClusterState) -> str:
    """Return how often a status arrives."""
    return amount_text(max(observer.capabilities.status_period_ns for observer in state.observers.values()) / NS, "s")


def _stats_in(statistic: str) -> Sequence[str]:
    return ("p50", "p99") if statistic == _BOTH else (statistic,)


def latency_choices(keys: Collection[SeriesKey], state: ClusterState) -> dict[str, list[str]]:
    """Return what the user can choose for `latency_graph`, given the keys of all known series.

    Returns:
        The statistics by kind of RPC, such as `{"append_entries": ["p99", "p50"]}`. The first kind and the first
        statistic are the defaults.
    """
    reports = filter(None, (observer.report.latency for observer in state.observers.values()))
    has_kinds = any(peer.append_entries for report in reports for peer in (report.value.peers or {}).values())
    stats: dict[str, set[str]] = {}
    for key in keys:
        if key.kind in ("peer", "rpc"):
            stats.setdefault(_rpc_of(key), set()).add(key.stat)
    choices = {
        rpc or _APPEND_ENTRIES: [name for name in _STATISTICS if stats[rpc].issuperset(_stats_in(name))]
        for rpc in sorted(stats, key=lambda rpc: (has_kinds or rpc != ALL_RPCS, rpc))
    }
    for rpc in range_rpcs(keys):
        sent = (stat for stat in RANGE_STATS if SeriesKey("rpc_range", rpc, stat) in keys)
        choices.setdefault(rpc, ["mean" if _has_totals(rpc, keys) else ", ".join(RANGE_STATS), *sent])
    return choices


def latency_graph(keys: Collection[SeriesKey], rpc: str, statistic: str) -> GraphDefinition:
    """Return the latency graph for one of the `latency_choices`.

    Args:
        keys: The keys of all known series.
        rpc: A key of the choices, such as `append_entries`.
        statistic: One of the choices for that RPC, such as `p99`.
    """
    stored = "" if rpc == _APPEND_ENTRIES else rpc
    whole = dict(zip(range_rpcs(keys), range_graphs(keys), strict=True)).get(rpc)
    if whole is None or any(key.kind in ("peer", "rpc") and (_rpc_of(key) or _APPEND_ENTRIES) == rpc for key in keys):
        return _percentile_graph((stored,), statistic)

    def lines(known: Collection[SeriesKey], known_state: ClusterState) -> Sequence[GraphLine]:
        found = whole.lines(known, known_state)
        return [line._replace(is_faint=False) for line in found if line.key.stat == statistic] or found

    caption = "as the gateway sends it" if statistic in RANGE_STATS else whole.caption
    return replace(whole, lines=lines, caption=caption)


def _percentile_graph(rpcs: Sequence[str], statistic: str) -> GraphDefinition:
    """`rpcs` has "" for AppendEntries. The other kinds have a value only when one was sent."""
    is_rare = rpcs[0] not in ("", ALL_RPCS)
    return GraphDefinition(
        key=LATENCY,
        title=f"{rpcs[0] if is_rare else 'Latency'} {statistic}",
        quantity=LATENCIES,
        lines=partial(_latency_lines, rpcs, _stats_in(statistic)),
        explanation=f"{_STATISTICS[statistic]} from the leader to each follower.",
        caption="RPCs from the leader to each follower",
        highest="slowest follower",
        topic=Topic.LATENCY,
        placeholder=(
            (lambda _state: "No RPC of this kind was sent in this period.")
            if is_rare
            else partial(_latency_placeholder, is_mix=rpcs[0] == ALL_RPCS)
        ),
        threshold=SLOW_MS if statistic == "p50" and not is_rare else math.inf,
        valid_s=math.inf if is_rare else FRESH_S,
        is_of_followers=True,
    )


def _latency_placeholder(state: ClusterState, *, is_mix: bool = False) -> str:
    leader = state.health.leader
    servers = [observer for observer in state.observers.values() if observer.node is not None]
    if leader is None:
        if len(servers) != 1 or not servers[0].report.has_role(Role.FOLLOWER) or servers[0].capabilities.names_leader:
            return "No data: latency is measured by the leader, and no leader is known."
        return (
            "No data: latency is measured by the leader, and the leader is unknown. This is the gateway of "
            f"{servers[0].node}, a follower. Add the gateways of the other nodes to this connection."
        )
    if not all(observer.capabilities.reports_latency for observer in servers):
        return "No data: the members do not report the latency of their RPCs."
    if state.members.keys() == {leader}:
        return f"No data: {leader} is the only node, so it sends no RPCs."
    if all(observer.node != leader for observer in servers):
        return f"No data: latency is measured by the leader. Add {leader}'s gateway to this connection."
    if is_mix:
        return "No data: the mix is only kept while the gateway sends no values per kind. Choose a kind of RPC."
    return f"No latency yet: waiting for {leader}'s gateway to send it."


def _latency_lines(
    rpcs: Sequence[str], stats: Sequence[str], keys: Collection[SeriesKey], _state: ClusterState
) -> list[GraphLine]:
    """Return a line per follower and statistic; one for all followers if the gateway reports no more."""
    found = [key for key in _keys(keys, "peer", "rpc") if key.stat in stats and _rpc_of(key) in rpcs]
    found = [key for key in found if key.observer == found[0].observer]
    peers = [key for key in found if key.kind == "peer"]
    return [
        GraphLine(
            (key.name if peers else "followers") + (f" {key.stat}" if len(stats) > 1 else ""),
            key,
            is_member=bool(peers),
            is_faint=key.stat != stats[-1],
        )
        for key in peers or found[: len(stats)]
    ]


def _rpc_of(key: SeriesKey) -> str:
    """Return the kind of RPC, or "" for AppendEntries."""
    return key.name if key.kind == "rpc" and not is_heartbeat(key.name) else key.rpc


def _commit_lines(keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    return [GraphLine("cluster", key, is_member=False) for key in _keys(keys, "commit_rate")[:1]]


def _term_lines(_keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    return [GraphLine("highest", SeriesKey("term", "", "value"), is_member=False)]


def _by_name(kind: SeriesKind, keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    return [GraphLine(key.name, key) for key in _keys(keys, kind)]


def _catch_up_text(lag: Sampled, at_s: float) -> str:
    found = value_at(lag, at_s)
    left_s = None if found is None or found[1] <= IN_FLIGHT_LAG else catch_up_s(lag, at_s)
    return "" if left_s is None else "≈ " + age_text(math.ceil(left_s) * NS)


def source_graphs(keys: Collection[SeriesKey]) -> list[GraphDefinition]:
    """Return all graphs of a source except those of custom metrics. Several can have the key `LATENCY`.

    First come the `range_graphs` (average, minimum and maximum latency), then the `standard_graphs` (including p99
    latency), and then the `measured_graphs`, which rules declare.

    Args:
        keys: The keys of all known series. The standard graphs are always returned, the others only if they have a
            series.
    """
    return [*range_graphs(keys), *standard_graphs(), *measured_graphs(keys)]


def measured_graphs(keys: Collection[SeriesKey]) -> list[GraphDefinition]:
    """Return each graph that a rule declares, if `keys` has a series of measured values for that graph."""
    known = {key.name for key in keys if key.kind == "measured"}
    return [
        GraphDefinition(
            graph.key,
            graph.title,
            _BY_UNIT[graph.unit],
            partial(_by_observer, "measured", graph.key),
            graph.explanation,
            threshold=graph.threshold,
            is_low_bad=graph.is_low_bad,
            is_estimate=graph.is_estimate,
        )
        for graph in GRAPHS.values()
        if graph.key in known
    ]


def range_graphs(keys: Collection[SeriesKey]) -> list[GraphDefinition]:
    """Return a latency graph per kind of RPC that has average, minimum and maximum instead of percentiles.

    `keys` are the keys of all known series. AppendEntries comes first. All returned graphs have the key `LATENCY`.
    """
    return [
        GraphDefinition(
            key=LATENCY,
            title=f"Latency of {rpc}",
            quantity=LATENCIES,
            lines=partial(_range_lines, rpc),
            explanation=(
                f"Average, minimum and maximum of {rpc}. The gateway does not say which period they cover. "
                "While they prove to be totals, the main line is the mean between two messages."
            ),
            caption=(
                "between two messages, computed from the server's totals"
                if _has_totals(rpc, keys)
                else "as the gateway sends it"
            ),
            highest="average",
            topic=Topic.LATENCY,
            placeholder=_latency_placeholder,
        )
        for rpc in range_rpcs(keys)
    ]


def _range_lines(rpc: str, keys: Collection[SeriesKey], _state: ClusterState) -> list[GraphLine]:
    lines = [
        GraphLine(stat, SeriesKey("rpc_range", rpc, stat), is_member=False, has_sender=True) for stat in RANGE_STATS
    ]
    if _has_totals(rpc, keys):
        totals = (
            line._replace(name=f"{line.name} since start", is_faint=True, is_total=True, is_drawn=not line.key.is_bound)
            for line in lines
        )
        lines = [
            GraphLine("mean", SeriesKey("rpc_range", rpc, "interval mean"), is_member=False, has_sender=True),
            *totals,
        ]
    return [line for line in lines if line.key in keys]


def _has_totals(rpc: str, keys: Collection[SeriesKey]) -> bool:
    return SeriesKey("rpc_range", rpc, "interval mean") in keys


def metric_graphs(keys: Iterable[SeriesKey], state: ClusterState) -> list[GraphDefinition]:
    """Return a graph per custom metric. A histogram gets a graph of its mean, and none of its count.

    Args:
        keys: The keys of all known series. Keys that do not belong to custom metrics are ignored.
        state: Supplies the metrics without a history, and each `help` text, which becomes the graph's explanation.
    """
    reports = (observer.report.metrics for observer in state.observers.values())
    metrics = {name: metric for report in reports if report for name, metric in report.value.metrics.items()}
    found: set[tuple[str, SeriesKind]] = {(key.name, key.kind) for key in keys if key.kind in METRIC_KINDS}
    for observer in state.observers.values():
        found.update((name, metric_kind(metric)) for name, metric in present_metrics(state, observer).items())
    graphs = []
    for name, kind in sorted(found, key=lambda pair: (name_order(pair[0]), pair)):
        if kind != "counter" or (name, "mean") not in found:
            metric = metrics.get(name)
            graphs.append(_metric(kind, name, metric.help if metric else "", bool(metric and metric.is_distribution)))
    return graphs


@lru_cache(MAX_METRICS)
def _metric(kind: SeriesKind, name: str, sent_help: str, is_distribution: bool) -> GraphDefinition:
    help_text = one_line(sent_help)
    series = SeriesKey(kind, name, "value")
    # The kind is part of the key, so that it is the same in every cluster.
    key = f"{METRIC}{kind}:{name}"
    lines = partial(_by_observer, kind, name)
    quantity = GAUGES
    explanation = help_text
    caption = help_text
    valid_s = FRESH_S
    if kind == "mean":
        quantity = _BY_SUFFIX.get(name.partition("{")[0].rpartition("_")[2], COUNTS)
        valid_s = MEAN_VALID_S
        caption = "Mean of the latest observations"
        explanation = f"{help_text}\n{caption}.".strip()
    elif is_distribution:
        # Under its own name, the rate of a histogram of durations would read like a duration.
        name = f"Count of {name}"
        quantity = RATES
        caption = "Observations per second. Their values are unknown"
        explanation = f"{help_text}\n{caption}.".strip()
    elif kind == "counter":
        how = "Shown as its increase per second."
        quantity = RATES
        explanation = f"{help_text}\n{how}".strip()
        caption = f"{help_text.removesuffix('.')}: increase per second" if help_text else "Increase per second"
    return GraphDefinition(
        key,
        name,
        quantity,
        lines,
        explanation,
        caption,
        topic=Topic.CUSTOM_METRICS,
        placeholder=lambda _state: (
            "No data yet: a counter is shown as its increase, which needs two values."
            if kind == "counter"
            else "No data: no value was recorded in this period."
        ),
        valid_s=valid_s,
        metric=series,
    )


def _by_observer(kind: SeriesKind, name: str, keys: Collection[SeriesKey], state: ClusterState) -> list[GraphLine]:
    named = (key for key in keys if key.name == name)
    return [GraphLine(node_name_of(key.observer, state), key) for key in _keys(named, kind)]


def _keys(keys: Iterable[SeriesKey], *kinds: SeriesKind) -> list[SeriesKey]:
    """Return the keys of these kinds in order: first the whole cluster, then single gateways."""
    return sorted(
        (key for key in keys if key.kind in kinds),
        key=lambda key: (name_order(key.observer), key.kind, name_order(key.name), key),
    )


def node_name_of(name: str, state: ClusterState) -> str:
    """Return the name of the node behind the observer `name`, which is a key of `state.observers`.

    The result is `name` itself if the node is unknown, or if a load balancer switches between nodes.
    """
    observer = state.observers.get(name)
    return name if observer is None or observer.node is None or observer.is_balanced else observer.node
