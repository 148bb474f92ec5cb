"""Threshold crossings, and the estimate when a lag will be zero."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster.series import Series, catch_up_s, crossings


def series(*values: float, every_s: float = 5.0, gap_before: int | None = None) -> Series:
    made = Series()
    for number, value in enumerate(values):
        made.append(number * every_s, value, teller="node1", is_after_gap=number == gap_before)
    return made


def test_threshold_crossing_has_hysteresis() -> None:
    found = crossings(series(5, 11, 9.5, 10.5, 9.1, 8.9, 9.5, 12), 10.0)
    assert [(one.at_s, one.is_over) for one in found] == [(5, True), (25, False), (35, True)]


def test_first_value_above_the_threshold_is_a_crossing() -> None:
    assert [one.at_s for one in crossings(series(20, 21), 10.0)] == [0]
    assert crossings(series(1, 2, 10), 10.0) == []
    assert crossings(Series(), 10.0) == []


def test_zero_can_be_a_threshold() -> None:
    found = crossings(series(0, 3, 0, 1), 0.0)
    assert [one.is_over for one in found] == [True, False, True]


@given(st.lists(st.floats(0, 100), max_size=50), st.floats(0, 100))
def test_crossings_alternate_and_begin_with_over(values: list[float], threshold: float) -> None:
    found = crossings(series(*values), threshold)
    assert [one.is_over for one in found] == [number % 2 == 0 for number in range(len(found))]
    assert bool(found) == any(value > threshold for value in values)


def test_catch_up_estimate_follows_the_trend_of_the_lag() -> None:
    lag = series(1000, 900, 800, 700)
    assert catch_up_s(lag, 15) == pytest.approx(35)
    assert catch_up_s(lag, 10) == pytest.approx(40)  # as it was at that time


def test_no_catch_up_estimate_for_growing_constant_or_new_lag() -> None:
    assert catch_up_s(series(10, 20, 30), 10) is None
    assert catch_up_s(series(10, 10, 10), 10) is None
    assert catch_up_s(series(20, 10), 5) is None
    assert catch_up_s(Series(), 5) is None
    assert catch_up_s(series(5, 3, 0), 10) == 0


def test_catch_up_estimate_ignores_samples_before_a_gap() -> None:
    lag = series(9000, 8000, 300, 200, 100, gap_before=2)
    assert catch_up_s(lag, 20) == pytest.approx(5)
    assert catch_up_s(lag, 15) is None
