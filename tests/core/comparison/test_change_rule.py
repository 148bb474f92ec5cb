"""Tests for the rule that decides whether a line changed, with seeded calm and changed shapes."""

import itertools
from collections.abc import Callable

import numpy as np
import pytest

from helios_desktop.core.comparison.rule import Outcome, Scale, judge

STEP_S = 5
DAY_S = 86_400
LENGTHS_S = (120, 600, 3_600, 21_600, DAY_S)

# A shape takes the times of both ranges as two rows, and returns their values.


def noise(rng, times):
    return 4 * rng.lognormal(0, rng.uniform(0.05, 0.4), times.shape)


def wave(rng, times):
    return (1 + rng.uniform(0.2, 0.5) * np.sin(2 * np.pi * times / DAY_S)) * rng.lognormal(0, 0.1, times.shape)


def heap(rng, times):
    period_s = rng.uniform(20, 200)
    return 4e8 * (1 + (times + rng.uniform(0, period_s, (2, 1))) % period_s / period_s)


def pool(rng, times):
    is_sent = rng.random(times.shape) < STEP_S / rng.uniform(60, 1_800)
    return rng.integers(18, 23, times.size + 1)[np.cumsum(is_sent).reshape(times.shape)].astype(float)


def partly_monitored(rng, times):
    values = wave(rng, times)
    count = int(rng.uniform(0.2, 0.6) * times.shape[1])
    first = rng.integers(times.shape[1] - count)
    values[rng.integers(2), first : first + count] = np.nan
    return values


def rare_errors(rng, times):
    return rng.poisson(np.exp(rng.uniform(-1, 3)) / times.shape[1], times.shape) / STEP_S


LEVELS = (noise, wave, heap, pool, partly_monitored)


def later_times(factor):
    """Return a shape whose later range is multiplied by `factor(rng, x)`, where x goes from 0 to 1."""

    def shape(rng, times):
        values = rng.choice(LEVELS)(rng, times)
        values[1] *= factor(rng, np.linspace(0, 1, times.shape[1]))
        return values

    return shape


def first_errors(rng, times):
    values = np.zeros(times.shape)
    np.add.at(values[1], rng.integers(times.shape[1], size=rng.integers(5, 20)), 1 / STEP_S)
    return values


CHANGED = (
    later_times(lambda rng, _x: rng.uniform(1.2, 1.5) ** rng.choice((1, -1))),
    later_times(lambda rng, _x: rng.uniform(1.5, 10) ** rng.choice((1, -1))),
    later_times(lambda rng, x: np.where(x > rng.uniform(0.3, 0.7), rng.uniform(1.3, 3), 1)),
    later_times(lambda rng, x: 1 + rng.uniform(0.5, 1.5) * x),
    later_times(lambda rng, x: np.where(abs(x - 0.5) < max(0.02, 2 * x[1]), rng.uniform(5, 100), 1)),
    later_times(lambda rng, x: np.where(rng.random(len(x)) < 0.1, 10, 1)),
    first_errors,
)


def changed_share(shapes: tuple[Callable, ...]) -> float:
    outcomes = []
    for seed, (shape, length_s, _round) in enumerate(itertools.product(shapes, LENGTHS_S, range(20))):
        rng = np.random.default_rng(seed)
        later = rng.uniform(DAY_S, 2 * DAY_S) + np.arange(0, length_s, STEP_S)
        scale = Scale(is_counter=shape in (rare_errors, first_errors))
        outcomes.append(judge(*shape(rng, np.array([later - DAY_S, later])), scale).outcome)
    return np.mean([outcome.is_change for outcome in outcomes])


@pytest.mark.slow
def test_calm_lines_are_rarely_marked() -> None:
    assert changed_share((*LEVELS, rare_errors)) <= 0.03


@pytest.mark.slow
def test_changes_are_rarely_missed() -> None:
    assert changed_share(CHANGED) >= 0.88


def steady(count: int, *runs: tuple[int, float]) -> np.ndarray:
    """Return `count` values of 10, which start with each (length, value) of `runs`."""
    start = [value for length, value in runs for _step in range(length)]
    return np.array([*start, *[10.0] * (count - len(start))])


@pytest.mark.parametrize(
    ("after", "verdict"),
    [
        (steady(720, (720, 11.1)), (Outcome.TYPICAL, 10, 11.1)),
        (steady(720, (720, 10.9)), (Outcome.SAME, 10, 10.9)),
        (steady(600, (600, 12.4)), (Outcome.SAME, 10, 12.4)),
        (steady(600, (600, 12.6)), (Outcome.TYPICAL, 10, 12.6)),
        (steady(720, (10, 9_000), (710, 5)), (Outcome.TYPICAL, 10, 5)),
        (steady(720, (480, 10), (240, 16)), (Outcome.LATE, 10, 16)),
        (steady(720, (540, 10), (180, 16)), (Outcome.SAME, 10, 10)),
        (steady(720, (240, 16)), (Outcome.SAME, 10, 10)),
        (steady(720, (4, 21)), (Outcome.PEAK, 10, 21)),
        (steady(720, (3, 250)), (Outcome.SAME, 10, 10)),
        (steady(720, (4, 4)), (Outcome.LOWEST, 10, 4)),
        (steady(720, (717, np.nan)), (Outcome.TOO_LITTLE, None, None)),
    ],
)
def test_verdict_has_the_numbers_that_decided(after: np.ndarray, verdict: tuple) -> None:
    assert judge(steady(len(after)), after, Scale())[:3] == pytest.approx(verdict)


def test_negligible_difference_is_no_change() -> None:
    verdicts = [judge(np.zeros(720), np.full(720, 3.0), Scale(negligible=limit)) for limit in (2, 4)]

    assert [verdict.outcome for verdict in verdicts] == [Outcome.TYPICAL, Outcome.SAME]
