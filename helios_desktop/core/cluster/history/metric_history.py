"""Which custom metrics have a history, and its samples. The state has the present values of all metrics."""

import math
from collections.abc import Collection
from itertools import islice
from typing import Final

from helios_desktop.core.cluster.history.series import (
    MEAN_VALID_S,
    METRIC_KINDS,
    SeriesKey,
    metric_kind,
    valid_for_s,
)
from helios_desktop.core.cluster.history.series_store import SeriesStore
from helios_desktop.core.cluster.ingest.present_values import metrics_valid_since_ns, present_metric, present_metrics
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_protocol.timestamps import NS

MAX_NAMES: Final = 64
"""This many metrics have a history at a time, each with all its nodes."""
_MAX_LINES: Final = 7 * MAX_NAMES
"""A cluster of more than seven nodes gets fewer names."""


def history_limit(state: ClusterState) -> int:
    """Return how many custom metrics of a cluster can have a history at a time."""
    return min(MAX_NAMES, _MAX_LINES // max(1, len(state.members)))


def names_with_history(store: SeriesStore) -> set[str]:
    """Return the names of the custom metrics that are being sampled."""
    return {key.name for key, series in store.of_kinds("gauge", "counter") if series.is_lasting}


def choose_metrics(store: SeriesStore, state: ClusterState, names: Collection[str]) -> None:
    """Give these metrics a history from their last message on. If there is no room, others lose theirs."""
    if names != store.chosen_metrics:
        store.chosen_metrics = names
        _sample(store, state, ())


def follow_metrics(store: SeriesStore, before: ClusterState, after: ClusterState, observer: ObserverState) -> None:
    """Add the samples that a server has sent between two states, and end its values that no longer hold."""
    known = before.observers.get(observer.name) or ObserverState(observer.name)
    is_sent = observer.report.metrics is not known.report.metrics
    if is_sent or metrics_valid_since_ns(before, known) != metrics_valid_since_ns(after, observer):
        _sample(store, after, (observer,))
    if observer.report.means is known.report.means or observer.connection.is_catching_up:
        return
    names = names_with_history(store)
    for name, mean in (observer.report.means or {}).items():
        if name not in names:
            continue
        earlier = present_metric(before, known, name)
        sent = present_metric(after, observer, name)
        if earlier is not None and is_sent:
            valid_s = valid_for_s(after.now_ns - earlier.at_ns)
        elif is_sent and sent is not None and not sent.metric.observations:
            continue  # its sum was compared with that of another connection or process
        else:
            valid_s = MEAN_VALID_S
        store.append(
            SeriesKey("mean", name, "value", observer.name), mean, after, observer, after.now_ns, valid_s=valid_s
        )


def _sample(store: SeriesStore, state: ClusterState, changed: Collection[ObserverState]) -> None:
    sampled = names_with_history(store)
    names = _wanted_names(state, store.chosen_metrics, sampled)
    for observer in changed if names == sampled else state.observers.values():
        _sample_server(store, state, observer, names)
    if names != sampled:
        _drop_oldest(store, names, history_limit(state))


def _wanted_names(state: ClusterState, chosen: Collection[str], sampled: Collection[str]) -> set[str]:
    """Return the chosen metrics, those with a history already, and then others as they were sent, up to the limit."""
    present: dict[str, object] = {}
    for observer in state.observers.values():
        present |= present_metrics(state, observer)
    limit = history_limit(state)
    ranked = dict.fromkeys(name for name in (*chosen, *sorted(sampled), *islice(present, limit)) if name in present)
    return set(islice(ranked, limit))


def _sample_server(store: SeriesStore, state: ClusterState, observer: ObserverState, names: set[str]) -> None:
    present = present_metrics(state, observer)
    table = observer.report.metrics
    kinds = {name: metric_kind(present[name]) for name in sorted(names) if name in present}
    for key, series in store.of_kinds(*METRIC_KINDS):
        if key.observer == observer.name and kinds.get(key.name) != ("counter" if key.kind == "mean" else key.kind):
            series.end(state.now_ns / NS)
    if table is None:
        return
    for name, kind in kinds.items():
        key = SeriesKey(kind, name, "value", observer.name)
        value = present[name].value
        at_ns = observer.report.lacking_metrics_ns.get(name, table.at_ns)
        known = store.get(key)
        if known is not None and known.last_s == at_ns / NS and known.values[-1] == value:
            known.resume()
        elif not observer.connection.is_catching_up:  # the gateway repeats old values after a reconnect
            store.append(key, value, state, observer, at_ns, valid_s=math.inf)


def _drop_oldest(store: SeriesStore, sampled: set[str], kept: int) -> None:
    """Keep the history of only `kept` metrics that have ended, because a server can invent names without end."""
    ended = sorted((series.last_s, key) for key, series in store.of_kinds(*METRIC_KINDS) if key.name not in sampled)
    recent = set(islice(dict.fromkeys(key.name for _last_s, key in reversed(ended)), kept))
    for _last_s, key in ended:
        if key.name not in recent:
            store.remove(key)
