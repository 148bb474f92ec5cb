"""Tests for formatting amounts, durations and times, including unit boundaries and non-breaking spaces."""

import math
import re
import textwrap
from collections.abc import Callable
from datetime import UTC
from zoneinfo import ZoneInfo

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from helios_desktop.core.text.formatting import (
    UNKNOWN,
    TimeStyle,
    age_text,
    amount_text,
    count_text,
    date_time_text,
    duration_range_text,
    duration_text,
    interval_text,
    latency_text,
    log_time_text,
    minute_text,
    plain_numbers,
    rate_text,
    row_time_text,
    share_text,
    short_count_text,
    signed_text,
    size_text,
    split_unit,
    time_text,
)
from helios_protocol.timestamps import NS

AT_NS = 1_705_314_600_123_456_789
MS = 1_000_000
FACTORS = {"µs": 1e3, "ms": 1e6, "s": 1e9, "min": 60e9, "h": 3_600e9, "d": 86_400e9}
FACTORS |= {"B": 1, "kB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12}
AMOUNTS = [amount_text, latency_text, rate_text, share_text]


def parts_of(text: str) -> list[tuple[float, str]]:
    return [(float(number.replace(",", "")), unit) for number, unit in map(split_unit, text.split(" "))]


def value_of(text: str) -> float:
    """Parse a formatted duration or size into nanoseconds or bytes."""
    return sum(number * FACTORS[unit] for number, unit in parts_of(text))


def near(*borders: float) -> st.SearchStrategy[float]:
    return st.builds(lambda border, factor: border * factor, st.sampled_from(borders), st.floats(0.998, 1.002))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (age_text(74 * 3_600 * NS), "3 d 2 h"),
        (age_text(7_259 * NS), "2 h"),
        (age_text(60 * NS - 1), "59 s"),
        (age_text(-5 * NS), "0 s"),
        (duration_text(40 * MS), "40 ms"),
        (duration_text(2 * NS), "2.0 s"),
        (duration_text(59_960 * MS), "1 min"),
        (duration_text(-1), "0 s"),
        (duration_range_text(900 * MS, 1_300 * MS), "0.9 to 1.3 s"),
        (duration_range_text(0, 1_300 * MS), "up to 1.3 s"),
        (duration_range_text(1_300 * MS, 1_300 * MS), "1.3 s"),
        (duration_range_text(50 * NS, 70 * NS), "50 to 70 s"),
        (duration_range_text(180 * NS, 191 * NS), "3 min 0 s to 3 min 11 s"),
        (duration_range_text(170 * NS, 180 * NS), "2 min 50 s to 3 min 0 s"),
        (duration_range_text(120 * NS, 180 * NS), "2 min to 3 min"),
        (duration_range_text(50 * NS, 130 * NS), "50 s to 2 min 10 s"),
        (latency_text(0), "0 ms"),
        (latency_text(0.9996), "1 ms"),
        (latency_text(999.6), "1 s"),
        (signed_text(latency_text, -0.82), "-820 µs"),
        (size_text(999_600), "1 MB"),
        (size_text(1_700_000_000, 2**31), "1.7 of 2.15 GB"),
        (size_text(61_400, 2**31), "61.4 kB of 2.15 GB"),
        (count_text(-12_345), "-12,345"),
        (short_count_text(12_345_678_901), "12.3 G"),
        (share_text(82.4), "82%"),
    ],
)
def test_amounts_and_durations_have_one_format(text: str, expected: str) -> None:
    assert plain_numbers(text) == expected


@given(st.floats(1e-6, 1e9) | near(1, 1_000))
def test_latency_is_close_to_its_value_and_in_the_largest_unit(value_ms: float) -> None:
    [(number, unit)] = parts_of(latency_text(value_ms))
    assert number * FACTORS[unit] == pytest.approx(value_ms * MS, rel=0.005 if number > 1 else 0.05)
    assert number < 1_000 or unit == "s"


@given(st.integers(0, 2**64) | near(1e3, 1e6, 1e9, 1e12).map(int))
def test_size_is_close_to_its_value_and_in_the_largest_unit(size_bytes: int) -> None:
    [(number, unit)] = parts_of(size_text(size_bytes))
    assert number * FACTORS[unit] == pytest.approx(size_bytes, rel=0.005)
    assert number < 1_000 or unit == "TB"


@given(st.integers(0, 2**63) | near(0.095e9, 1e9, 60e9, 3_600e9, 86_400e9).map(int))
def test_duration_is_close_to_its_value_and_no_part_overflows(duration_ns: int) -> None:
    assert duration_ns * 0.95 - NS <= value_of(age_text(duration_ns)) <= float(duration_ns)
    assert value_of(duration_text(duration_ns)) == pytest.approx(duration_ns, rel=0.05, abs=50 * MS)
    for number, unit in parts_of(age_text(duration_ns)) + parts_of(duration_text(duration_ns)):
        assert number < {"s": 60, "min": 60, "h": 24}.get(unit, math.inf)


@pytest.mark.parametrize("text", AMOUNTS)
@given(amount=st.floats(-1e300, 1e300))
@example(amount=5e-324)
def test_any_amount_is_short_and_only_zero_is_0(text: Callable[[float], str], amount: float) -> None:
    output = text(amount)
    assert len(output) < 35
    assert (split_unit(output)[0] == "0") == (amount == 0)
    assert plain_numbers(output).startswith("-") == (amount < 0)


@pytest.mark.parametrize("text", AMOUNTS)
@pytest.mark.parametrize("amount", [None, math.nan, math.inf, -math.inf])
def test_unknown_amount_is_a_dash(text: Callable[[float | None], str], amount: float | None) -> None:
    assert text(amount) == UNKNOWN


@given(st.integers(-(2**63), 2**63), st.sampled_from([*AMOUNTS, age_text, duration_text, size_text, count_text]))
def test_no_line_begins_with_a_unit_or_a_group_of_digits(amount: int, text: Callable[[int], str]) -> None:
    lines = textwrap.wrap(text(amount), 1, break_long_words=False)
    assert len(lines) == 1 or all(re.fullmatch(r"[\d,]+\xa0[a-z]+", line) for line in lines)
    assert plain_numbers(text(amount)).replace("µ", "u").isascii()


def test_times_have_one_format() -> None:
    assert date_time_text(AT_NS, UTC, digits=9, with_zone=True) == "2024-01-15 10:30:00.123456789 UTC"
    assert date_time_text(AT_NS, ZoneInfo("Asia/Kolkata"), with_zone=True) == "2024-01-15 16:00:00 UTC+05:30"
    assert log_time_text(AT_NS, ZoneInfo("Europe/Berlin"), digits=3) == "2024-01-15 11:30:00.123+0100"
    assert interval_text(AT_NS, AT_NS + NS, UTC) == "between 10:30:00.123 and 10:30:01.123 UTC"
    assert row_time_text(AT_NS, AT_NS, TimeStyle.UTC) == "10:30:00"
    assert row_time_text(AT_NS, AT_NS + 86_400 * NS, TimeStyle.UTC) == "15 Jan 10:30"
    assert row_time_text(AT_NS, AT_NS + 5 * NS, TimeStyle.RELATIVE) == "5\xa0s"
    assert re.search(r" UTC[+-]\d\d:\d\d$", date_time_text(AT_NS, TimeStyle.LOCAL, with_zone=True))


@pytest.mark.parametrize(("hours", "offset"), [(0, "+02:00"), (1, "+01:00")])
def test_time_in_the_repeated_hour_has_its_offset_once(hours: int, offset: str) -> None:
    at_ns = (1_792_888_200 + 3_600 * hours) * 10**9
    zone = ZoneInfo("Europe/Berlin")
    assert time_text(at_ns, zone) == f"02:30:00{offset}"
    assert minute_text(at_ns, zone) == f"02:30{offset}"
    assert time_text(at_ns, zone, with_zone=True) == f"02:30:00 UTC{offset}"
    assert log_time_text(at_ns, zone) == f"2026-10-25 02:30:00{offset.replace(':', '')}"
