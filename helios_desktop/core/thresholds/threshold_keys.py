"""Check the keys by which `settings.toml` names the graphs of thresholds."""

import difflib
from collections.abc import Collection, Iterable
from typing import Final

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.rules.catalog import GRAPHS
from helios_desktop.core.graphs.definitions import (
    GraphDefinition,
    cluster_graphs,
    latency_choices,
    latency_graph,
    standard_graphs,
    threshold_graph,
)
from helios_desktop.core.model.graph_id import LATENCY, METRIC, GraphId
from helios_desktop.core.projection.history.series import METRIC_KINDS, SeriesKey

_STATISTICS: Final = ("avg", "min", "max", "p50", "p90", "p99")


def possible_graph(key: str) -> GraphDefinition | None:
    """Return the graph that a key would refer to if a cluster had data for it, or None if no cluster can have one."""
    identity = GraphId.parse(key)
    metrics = [SeriesKey(kind, identity.name, "value") for kind in METRIC_KINDS if kind == identity.variant]
    return threshold_graph(key, [SeriesKey("measured", key, "value"), *metrics])


def unknown_graph_text(key: str) -> str:
    """Return the explanation for a key without a `possible_graph`, with the nearest valid key."""
    # The names of RPC types and metrics are the server's choice, so any part of the key may be one.
    names = key.split(":")
    rpcs = ["append_entries", *names[1:2]]
    candidates = [
        *(graph.key for graph in standard_graphs() if graph.key != LATENCY),
        *GRAPHS,
        *(str(GraphId(LATENCY, rpc, stat)) for rpc in rpcs if rpc not in _STATISTICS for stat in _STATISTICS),
        *(str(GraphId(METRIC, names[-1], kind)) for kind in METRIC_KINDS if len(names) > 1),
    ]
    nearest = _nearest(key, candidates) or GraphId(METRIC, names[-1], "gauge")
    return f"no graph has this key. Did you mean “{nearest}”?"


def nearest_key_with_data(key: str, series: Collection[SeriesKey], state: ClusterState) -> str:
    """Return the most similar key of a graph that has any of these series. Return "" if none is, or `key` has some."""
    graphs = cluster_graphs(series, state)
    for rpc, statistics in latency_choices(series, lambda _key: 0).items():
        graphs += (latency_graph(series, rpc, statistic) for statistic in statistics)
    keys = {graph.threshold_key for graph in graphs if graph.lines(series, state)}
    return "" if key in keys else _nearest(key, keys)


def _nearest(key: str, candidates: Iterable[str]) -> str:
    if not key.endswith(":min"):  # a limit that was meant for another statistic would hardly ever fire there
        candidates = (other for other in candidates if GraphId.parse(other).variant != "min")
    return next(iter(difflib.get_close_matches(key.lower(), list(candidates), 1)), "")
