"""Tests for the value axis of gauges."""

from itertools import groupby

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.graphs.axes import AxisRange
from helios_desktop.core.graphs.definitions import GAUGES, LATENCIES
from helios_desktop.core.graphs.samples import Array
from tests.core.graphs.dense import graph_of, visible

LEAK = np.linspace(2e9, 2.18e9, 200)
NOISE = np.random.default_rng(1).uniform(-1, 1, 200)


def axis_of(values: Array) -> AxisRange:
    return graph_of(visible({"value": values}), GAUGES).axis


def live_axes(values: Array) -> list[AxisRange]:
    """Slide a view of 20 samples over the values, and return the sequence of different axes."""
    graph = graph_of(visible({"value": values}, 0, 20), GAUGES)
    axes = []
    for first in range(len(values) - 19):
        graph.update(visible({"value": values}, first, 20))
        assert graph.axis.low <= values[first : first + 20].min() <= values[first : first + 20].max() <= graph.axis.top
        axes.append(graph.axis)
    return [axis for axis, _repeats in groupby(axes)]


@pytest.mark.parametrize(
    ("values", "limits"),
    [
        (LEAK, (2e9, 2.2e9)),
        (-LEAK, (-2.2e9, -2e9)),
        (LEAK + 2e7 * NOISE, (1.8e9, 2.2e9)),
        (np.array([100.0, 103]), (100, 104)),
        (np.insert(1_000 + NOISE, 100, 900), (900, 1_100)),
    ],
)
def test_axis_fits_a_change(values: Array, limits: tuple[float, float]) -> None:
    axis = axis_of(values)

    assert (axis.low, axis.top) == limits


@pytest.mark.parametrize(
    "values", [np.linspace(100, 101.9), np.linspace(100, 151), 1_000 + 50 * NOISE, np.full(20, 7.0)]
)
def test_flat_wide_or_noisy_gauge_starts_at_zero(values: Array) -> None:
    assert axis_of(values).low == 0


def test_hours_of_samples_reveal_a_leak_within_noise() -> None:
    noise = np.random.default_rng(1).uniform(-80, 80, 4_000)

    assert axis_of(np.linspace(1_000, 1_090, len(noise)) + noise).omits_zero
    assert not axis_of(1_000 + noise).omits_zero


def test_latency_and_a_chosen_linear_scale_start_at_zero() -> None:
    data = visible({"value": LEAK})

    assert graph_of(data, LATENCIES).axis.low == graph_of(data, GAUGES, is_log=False).axis.low == 0


@given(st.integers(-12, 15), st.floats(1, 10), st.floats(1.021, 1.49))
def test_fitted_axis_has_exact_and_distinct_labels(power: int, mantissa: float, factor: float) -> None:
    lowest = mantissa * 10.0**power

    axis = axis_of(np.linspace(lowest, lowest * factor, 7))

    labels = [text.split()[0].replace(",", "") for _share, text in axis.ticks(GAUGES.axis_units)]
    top, middle, low = map(float, labels)
    assert top > middle > low > 0
    assert (top / low, middle / low) == pytest.approx((axis.top / axis.low, axis.value(0.5) / axis.low))


@pytest.mark.parametrize(
    ("base", "peaks"),
    [(1_000, (1_019, 1_021)), (1_000, (1_490, 1_510)), (1_000, (1_099, 1_101)), (10.5, (94.5, 95.5))],
    ids=["near 2 %", "near half", "near a fitted limit", "near a limit from zero"],
)
def test_live_axis_does_not_jump_back_and_forth(base: float, peaks: tuple[float, float]) -> None:
    waves = [np.linspace(base, peak, 10) for peak in np.tile(np.repeat(peaks, 3), 2)]
    assert axis_of(waves[0]) != axis_of(waves[-1])

    assert len(live_axes(np.concatenate(waves))) <= 2


def test_live_axis_returns_to_zero_after_a_change() -> None:
    assert [axis.omits_zero for axis in live_axes(np.repeat([100.0, 110.0], 25))] == [False, True, False]


def test_live_axis_shrinks_after_a_large_change() -> None:
    values = np.append(140, np.tile(np.linspace(100, 103, 10), 3))

    assert live_axes(values) == [AxisRange(100, 140), AxisRange(100, 104)]


def test_another_range_gets_its_own_axis() -> None:
    graph = graph_of(visible({"value": LEAK}), GAUGES)

    graph.update(visible({"value": LEAK}, 0, 100))

    assert graph.axis == axis_of(LEAK[:100]) == AxisRange(2e9, 2.1e9)
