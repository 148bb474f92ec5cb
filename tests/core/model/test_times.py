"""Tests for time ranges."""

from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.model.times import without

TIMES = st.integers(0, 30)


def instants(periods):
    return [at for since, until in periods for at in range(since, until)]


@given(st.lists(TIMES, min_size=2, max_size=2).map(sorted), st.lists(TIMES, max_size=12).map(sorted))
def test_without_keeps_exactly_the_time_outside_the_holes(period, edges):
    holes = list(zip(edges[::2], edges[1::2], strict=False))

    parts = without(tuple(period), holes)

    assert instants(parts) == [at for at in range(*period) if at not in instants(holes)]
    assert all(since < until for since, until in parts[:-1])
    assert parts[-1][1] == period[1]
