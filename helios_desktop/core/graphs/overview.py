"""A graph in one row of a list: its present value, and a sparkline of its highest line."""

import math
from collections.abc import Collection
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from helios_desktop.core.cluster.history.series import Sampled, SeriesKey
from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns
from helios_desktop.core.graphs.definitions import GraphDefinition
from helios_desktop.core.graphs.graph import VisibleData, whose_text
from helios_desktop.core.graphs.samples import Array, growth, joined, part_of
from helios_desktop.core.model.formatting import amount_text, rate_text, rough_age_text, short_count_text, two_digits
from helios_desktop.core.model.short_names import short_names
from helios_desktop.core.model.timestamps import NS, EpochNs

COLUMNS: Final = 60
_LONGEST_VALUE: Final = 1e6
_RATE_S: Final = 20.0
"""A rate is the mean of this period, so that it is steady enough to read."""


class GraphOverview(NamedTuple):
    """A graph as one row of a list.

    Attributes:
        value: The formatted latest value; "" if the visible range has none, or the topic is off.
        note: The rate of a counter, a qualifier such as `on node2`, or the age of an old value.
        sparkline: The highest value in each of `COLUMNS` parts of the visible range; NaN for a part without data.
        is_off: Whether the graph's topic is turned off.
        is_old: Whether the value is no longer current.
    """

    value: str
    note: str
    sparkline: Array
    is_off: bool
    is_old: bool = False


def graph_overview(
    definition: GraphDefinition, data: VisibleData, keys: Collection[SeriesKey], at_ns: EpochNs | None = None
) -> GraphOverview:
    """Return the latest value and the sparkline of a graph.

    Args:
        definition: The graph.
        data: The samples and the visible range.
        keys: The keys of all series in `data.periods`.
        at_ns: The time of the value; None for the end of the range.
    """
    if at_ns is not None:
        state = replace(data.state, nodes={}, off_spans=())  # what they say about the present does not apply
        then = graph_overview(definition, data._replace(now_ns=at_ns, state=state, blind_ns=None), keys)
        return then._replace(sparkline=graph_overview(definition, data, keys).sparkline)
    since_s, now_s = data.scale.since_ns / NS, min(data.now_ns, data.scale.until_ns) / NS
    edges_s = np.linspace(since_s, data.scale.until_ns / NS, COLUMNS + 1)
    sparkline, valid_s = np.full(COLUMNS, np.nan), definition.valid_s
    is_rare = math.isinf(valid_s)  # it has a value only when something happens
    is_off = definition.topic is not None and off_since_ns(data.state, definition.topic) is not None
    latest: list[tuple[float, str, str]] = []
    old: list[tuple[float, float]] = []
    lines = [line for line in definition.lines(keys, data.state) if not line.key.is_bound]
    for line in lines:
        samples = joined(
            [
                part_of(series, max(since_s - valid_s, period.since_ns / NS), min(now_s, period.until_ns / NS) + 1e-3)
                for period in data.periods
                if (series := period.series.get(line.key)) is not None
            ]
        )
        drawn = growth(samples) if line.key.kind == "counter" else samples
        sparkline = np.fmax(sparkline, _highest(drawn, edges_s, now_s, 0 if is_rare else valid_s))
        node = data.state.nodes.get(line.key.name) if line.key.kind == "lag" else None
        is_unknown = data.blind_ns is not None or (node is not None and node.lag is None and now_s == data.now_ns / NS)
        if (value := _present(samples, now_s, valid_s)) is not None and not is_unknown:
            rates = drawn.values[drawn.times_s > now_s - _RATE_S] if line.key.kind == "counter" else ()
            latest.append((value, f"+{rate_text(two_digits(float(np.mean(rates))))}" if len(rates) else "", line.name))
        elif len(samples.times_s):
            old.append((float(samples.times_s[-1]), float(samples.values[-1])))
    if is_off or not (latest or old):
        return GraphOverview("", "", sparkline, is_off)
    # The value of a counter is its total, and not the rate that its graph has.
    is_raw = lines[0].key.kind in ("gauge", "counter")
    text = _raw_text if is_raw else definition.value_text
    if not latest:
        at_s, value = max(old)
        age = rough_age_text(data.now_ns - round(at_s * NS))
        return GraphOverview(text(value), f"{age} old", sparkline, is_off, is_old=True)
    value, note, name = max(latest)
    whose = whose_text(short_names(data.state.members).of(name), [found[0] for found in latest])
    is_highest = len(latest) > 1
    if lines[0].key.kind == "mean":
        note = "mean"
    elif is_raw:
        is_highest = value != min(latest)[0]
    elif is_rare:
        note = "last"
    return GraphOverview(text(value), note or (whose if is_highest else ""), sparkline, is_off)


def _raw_text(value: float) -> str:
    return amount_text(value) if abs(value) < _LONGEST_VALUE else short_count_text(value)


def _present(samples: Sampled, now_s: float, valid_s: float) -> float | None:
    is_fresh = len(samples.times_s) > 0 and now_s - samples.times_s[-1] <= valid_s
    return float(samples.values[-1]) if is_fresh else None


def _highest(samples: Sampled, edges_s: Array, now_s: float, valid_s: float) -> Array:
    """Return the highest value between each two edges. Without one there, the last one counts while it is fresh."""
    times, values = samples.times_s, samples.values
    found = np.full(len(edges_s) - 1, np.nan)
    if not len(times):
        return found
    begins = np.searchsorted(times, edges_s)
    last = begins[:-1] - 1
    is_held = (last >= 0) & (edges_s[:-1] - times[last] <= valid_s) & (edges_s[:-1] <= now_s)
    found[is_held] = values[last[is_held]]
    has_samples = np.diff(begins) > 0
    if has_samples.any():
        found[has_samples] = np.maximum.reduceat(values[: begins[-1]], begins[:-1][has_samples])
    return found
