"""Tests for the shortcuts that keep a long range quick: they must not change a value."""

from pathlib import Path

import numpy as np
import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs import query
from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.definitions import metric_graphs
from helios_desktop.core.graphs.graph import VisibleData
from helios_desktop.core.graphs.overview import Sparklines
from helios_desktop.core.graphs.period_samples import rates_of, samples_near, samples_of
from helios_desktop.core.graphs.periods import GraphPeriod, series_keys
from helios_desktop.core.graphs.rates import counter_rates
from helios_desktop.core.graphs.samples import Samples, last_sample, value_at
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.projection.history.series import SeriesKey
from tests.support.fakes import NS, START_S
from tests.support.plain_history import record_plain

COUNTER = SeriesKey("counter", "calls_total", "value", "node1")
GAUGE = SeriesKey("gauge", "queue", "value", "node1")


def unruly_counter(rng):
    """Return two periods of a counter with bursts, pauses, gaps, resets and delays."""
    steps_s = rng.choice([0.01, 0.2, 1, 5, 5.1, 30, 400], 300, p=rng.dirichlet([0.6] * 7))
    times_s = START_S + steps_s.cumsum()
    totals = rng.integers(0, 50, 300).cumsum().astype(float)
    reset = rng.integers(1, 300)
    totals[reset:] -= totals[reset]
    gaps = np.unique(rng.integers(1, 300, rng.integers(6)))
    ends_s = {times_s[gap - 1]: times_s[gap] - steps_s[gap] / 2 for gap in gaps[1:]} | {times_s[-1]: np.inf}
    delays_s = rng.exponential(rng.choice([0.01, 1, 8]), 60)
    series = {
        COUNTER: Samples(times_s, totals, times_s[gaps], ends_s),
        COUNTER.delays: Samples(np.sort(rng.choice(times_s, 60)), delays_s, np.empty(0)),
    }
    start_ns, split_ns, end_ns = (round(at_s * NS) for at_s in (START_S, rng.choice(times_s), times_s[-1] + 99))
    return [GraphPeriod(*span, ClusterState(), series) for span in ((start_ns, split_ns), (split_ns, end_ns))]


def test_samples_near_a_time_give_the_same_value_and_rate_as_all_samples():
    rng = np.random.default_rng(1)
    rate_count = 0
    for _counter in range(40):
        periods = unruly_counter(rng)
        whole = samples_of(periods, COUNTER)
        rates = counter_rates(whole, samples_of(periods, COUNTER.delays)).sent
        for at_s in (*rng.uniform(START_S - 9, whole.times_s[-1] + 99, 8), *rng.choice(whole.times_s, 8)):
            near = samples_near(periods, COUNTER, (at_s, at_s))
            assert (value_at(near, at_s), last_sample(near, at_s)) == (value_at(whole, at_s), last_sample(whole, at_s))
            assert value_at(rates_of(periods, COUNTER, near).sent, at_s) == value_at(rates, at_s)
            rate_count += value_at(rates, at_s) is not None
    assert rate_count > 200


def test_kept_sparkline_gains_new_samples_and_follows_the_range():
    def shown(end_s, spikes_s):
        times_s = np.arange(0.0, end_s, 5)
        series = {GAUGE: Samples(times_s, 1.0 + np.isin(times_s, spikes_s), np.empty(0))}
        period = GraphPeriod(0, end_s * NS, ClusterState(), series)
        data = VisibleData([period], TimeScale((end_s - 60_000) * NS, end_s * NS, 60), end_s * NS, period.state)
        return np.flatnonzero(sparklines.of(graph, data, [GAUGE]) == 2).tolist()

    (graph,) = metric_graphs([GAUGE], ClusterState())
    sparklines = Sparklines()
    assert shown(60_000, [30_500]) == [30]
    assert shown(60_100, [10_500, 30_500, 60_050]) == [30, 59], "only the end is looked at again"
    assert shown(61_000, [10_500, 30_500, 60_050]) == [9, 29, 59]


@pytest.mark.parametrize(("limit", "loaded"), [(10_000, {"a", "b"}), (1_000, {"a"})])
def test_only_graphed_metrics_are_loaded_if_all_are_too_many(tmp_path: Path, monkeypatch, limit, loaded):
    runs = [(START_S, START_S + 600), (START_S + 700, START_S + 705)]
    path = record_plain(tmp_path / "a.journal", runs, lambda at_s, _rng: {"latency": 2, "a": at_s, "b": at_s})
    monkeypatch.setattr(query, "MAX_METRIC_BYTES", limit)
    with JournalReader(path) as reader:
        everything = query.read_periods(reader, 0, 2 * START_S * NS)
        periods = query.read_graphed_periods(reader, 0, 2 * START_S * NS, {"a"})

    assert {key.name for key in periods[0].series if key.kind == "gauge"} == loaded
    assert series_keys(periods) == series_keys(everything)
    for key in periods[0].series:
        assert samples_of(periods, key).values.tolist() == samples_of(everything, key).values.tolist()
