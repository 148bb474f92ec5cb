"""Properties of the reduction of dense lines, on seeded noise with one sample every 5 s."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from helios_desktop.core.graphs.polyline import Polyline, bucket_length_s, outline, polyline
from helios_desktop.core.graphs.samples import Array, Samples

START_S = 1e9
COUNTS = st.integers(100, 20_000)
SEEDS = st.integers(0, 99)
WIDTHS = st.integers(50, 1_500)
SHARES = st.floats(0, 0.99)
quick = settings(max_examples=settings().max_examples // 2)


def noise(count: int, seed: int = 1) -> Samples:
    """Return samples from 2 to 3."""
    return Samples(START_S + 5.0 * np.arange(count), np.random.default_rng(seed).uniform(2, 3, count), np.empty(0))


def whole_line(samples: Samples, columns: int = 700) -> Polyline:
    return polyline(samples, samples.times_s[0], samples.times_s[-1], columns)


def points(x: Array, y: Array) -> list[tuple[float, float]]:
    return list(zip(x.tolist(), y.tolist(), strict=True))


def test_ten_minutes_show_every_sample_and_no_band() -> None:
    samples = noise(120)

    line = whole_line(samples)

    assert points(line.x, line.y) == points(samples.times_s, samples.values)
    assert (line.low == line.high).all()


def test_hours_show_the_level_and_the_spread() -> None:
    line = whole_line(noise(4_320))

    assert np.median(np.abs(line.y - 2.5)) < 0.06
    assert np.median(line.high - line.low) > 0.9


def test_mean_is_weighted_by_time() -> None:
    times_s = START_S + np.cumsum(np.tile([1.0, 9.0], 2_000))

    line = whole_line(Samples(times_s, np.tile([2.0, 3.0], 2_000), np.empty(0)))

    assert np.median(line.y) == pytest.approx(2.1, abs=0.02)


@quick
@given(COUNTS, SEEDS, WIDTHS)
def test_band_covers_every_sample(count: int, seed: int, columns: int) -> None:
    samples = noise(count, seed)

    line = whole_line(samples, columns)

    times_s, values = (array[:: 1 + count // 200, None] for array in (samples.times_s, samples.values))
    is_near = np.abs(line.x - times_s) <= bucket_length_s(5 * (count - 1) / columns) / 2
    assert (is_near & (line.low <= values) & (values <= line.high)).any(axis=1).all()


@quick
@given(COUNTS, SEEDS, WIDTHS, SHARES)
def test_adjacent_spike_and_stall_are_on_the_line(count: int, seed: int, columns: int, share: float) -> None:
    samples = noise(count, seed)
    first = int(share * (count - 1))
    odd = slice(first, first + 2)
    samples.values[odd] = 6.1, 0

    line = whole_line(samples, columns)

    assert set(points(samples.times_s[odd], samples.values[odd])) <= set(points(line.x, line.y))


@quick
@given(COUNTS, SEEDS, WIDTHS, SHARES)
def test_line_and_band_end_on_real_samples_at_a_gap(count: int, seed: int, columns: int, share: float) -> None:
    times_s, values, *_gaps = noise(count, seed)
    gap = max(1, int(share * count))
    times_s[gap:] += 10 + 10 * count / columns

    line = whole_line(Samples(times_s, values, times_s[gap:][:1]), columns)

    is_start = np.roll(~line.joins, 1)
    assert points(line.x[is_start], line.y[is_start]) == points(times_s[[0, gap]], values[[0, gap]])
    assert points(line.x[~line.joins], line.y[~line.joins]) == points(times_s[[gap - 1, -1]], values[[gap - 1, -1]])


def test_band_has_no_area_in_a_gap() -> None:
    joins = np.array([True, False, True, False])
    band = Polyline(np.array([0.0, 1, 5, 7]), np.full(4, 2.0), joins, low=np.full(4, 1.0), high=np.full(4, 4.0))

    x, y = outline(band)

    assert abs(x @ np.roll(y, 1) - y @ np.roll(x, 1)) / 2 == (1 + 2) * 3  # the shoelace formula


@quick
@given(SEEDS, st.floats(0, 3_000), st.floats(0, 500))
def test_sliding_or_growing_changes_only_the_ends(seed: int, slide_s: float, growth_s: float) -> None:
    samples = noise(8_000, seed)
    samples.values[2_000:] += 2
    samples.values[::700] = 20

    first = polyline(samples, START_S, START_S + 21_600, 700)
    later = polyline(samples, START_S + slide_s, START_S + slide_s + 21_600 + growth_s, 700)

    margin_s = 5 * bucket_length_s(21_600 / 700)
    inner_parts = []
    for line in (first, later):
        is_inner = (line.x > START_S + slide_s + margin_s) & (line.x < START_S + 21_600 - margin_s)
        inner_parts.append(np.array(line)[:, is_inner].tolist())
    assert inner_parts[0] == inner_parts[1]


@pytest.mark.parametrize("seed", range(3))
def test_no_zoom_step_doubles_or_halves_the_ink(seed: int) -> None:
    samples = noise(40_000, seed)
    lengths_px = []
    for span_s in 300 * 1.25 ** np.arange(29):
        line = polyline(samples, START_S, START_S + span_s, 700)
        lengths_px.append(np.hypot(np.diff(line.x) / span_s * 700, np.diff(line.y) / 4 * 180).sum())

    assert np.abs(np.diff(np.log2(lengths_px))).max() < 1


@pytest.mark.parametrize("rise", [3, -1.5])
@pytest.mark.parametrize("first", range(2_000, 2_030, 6))
def test_step_in_noise_is_vertical(first: int, rise: float) -> None:
    samples = noise(4_320)
    samples.values[first:] += rise

    line = whole_line(samples)

    steepest = np.abs(np.diff(line.y)).argmax()
    assert line.x[steepest : steepest + 2].tolist() == samples.times_s[first - 1 : first + 1].tolist()


def test_steady_climb_has_no_steps() -> None:
    samples = noise(4_320)

    climb = whole_line(samples._replace(values=samples.values + np.arange(4_320) / 10))

    assert (climb.low < climb.high)[5:-5].all()


def test_lasting_value_ends_with_an_exact_step() -> None:
    samples = noise(4_000)
    samples.values[:1_234] = 2.5

    line = whole_line(samples)

    assert line.x[line.y == 2.5].max() + 5 == line.x[line.y != 2.5].min() == samples.times_s[1_234]


def test_brief_repeats_are_averaged() -> None:
    samples = noise(4_320)

    line = whole_line(samples._replace(values=samples.values.round()))

    assert np.median(np.abs(line.y - 2.5)) < 0.1
