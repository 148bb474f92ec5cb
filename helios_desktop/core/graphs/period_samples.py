"""Join a series, and the times in which it was turned off, across the periods of a graph."""

import math
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.subscriptions import off_spans
from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.bands import bands_between
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.rates import Rates, counter_rates
from helios_desktop.core.graphs.samples import (
    SAME_TIME_S,
    joined,
    part_of,
    valid_part,
)
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.times import RangeS
from helios_desktop.core.projection.history.series import MAX_VALID_S, SeriesKey, SeriesLike
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic

_NEAR_S: Final = 2 * MAX_VALID_S
_NEAR_SAMPLES: Final = 10
"""A rate depends on the samples within `_NEAR_S`, and on a few beyond that, from which their interval is known."""


def visible_off_spans(periods: Sequence[GraphPeriod], topic: Topic, scale: TimeScale) -> list[Gap]:
    """Return the visible intervals in which the monitor was not subscribed to `topic`.

    Only an interval in the last of `periods` can be ongoing (`until_ns=None`). An interval left open in an earlier
    period is closed at that period's end.

    Args:
        periods: The graph's data, oldest first.
        topic: The topic to check.
        scale: The visible range. The intervals overlap it, but are not clipped to it.
    """
    spans_by_start: dict[int, Gap] = {}
    for period in periods:
        for span in off_spans(period.state, topic):
            is_open = span.until_ns is None and period is periods[-1]
            until_ns = span.until_ns or period.until_ns
            if span.since_ns < scale.until_ns and (is_open or until_ns > scale.since_ns):
                spans_by_start[span.since_ns] = span if is_open else replace(span, until_ns=until_ns)
    return list(spans_by_start.values())


def samples_of(periods: Sequence[GraphPeriod], key: SeriesKey) -> SeriesLike:
    """Concatenate the series `key` across `periods`, which must be ordered oldest first.

    A period's last value is not carried forward beyond the end of that period.
    """
    parts = []
    for number, period in enumerate(periods):
        if (series := period.series.get(key)) is not None:
            since_s = -math.inf if number == 0 else period.since_ns / NS
            parts.append(valid_part(series, since_s, period.until_ns / NS + 4 * SAME_TIME_S))
    return joined(parts, [band.since_ns / NS for band in bands_between(periods)])


def samples_near(periods: Sequence[GraphPeriod], key: SeriesKey, range_s: RangeS) -> SeriesLike:
    """Like `samples_of`, but return only what the values and rates within `range_s` depend on, which is quick."""
    parts = [(period, period.series.get(key)) for period in periods]
    near = [period._replace(series={} if series is None else {key: _near(series, range_s)}) for period, series in parts]
    return samples_of(near, key)


def _near(samples: SeriesLike, range_s: RangeS) -> SeriesLike:
    times_s = samples.times_s
    first, last = times_s.searchsorted((range_s[0] - _NEAR_S, range_s[1] + _NEAR_S))
    since_s = times_s[first - _NEAR_SAMPLES] if first > _NEAR_SAMPLES else -math.inf
    until_s = times_s[last + _NEAR_SAMPLES] if last + _NEAR_SAMPLES < len(times_s) else math.inf
    return part_of(samples, since_s, until_s)


def rates_of(periods: Sequence[GraphPeriod], key: SeriesKey, counter: SeriesLike) -> Rates:
    """Compute the rates of the counter series `key`. `counter` contains its samples from `periods`."""
    range_s = (counter.times_s[0], counter.times_s[-1]) if len(counter.times_s) else (0, 0)
    return counter_rates(counter, samples_near(periods, key.delays, range_s))
