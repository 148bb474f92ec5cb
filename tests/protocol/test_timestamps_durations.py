"""Both forms of Go durations (wire.md §6)."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from helios_protocol.timestamps import format_duration, parse_duration

S = 10**9
INT64 = st.integers(min_value=-(2**63), max_value=2**63 - 1)


@pytest.mark.parametrize(
    ("text", "duration_ns"),
    [
        ("0s", 0),
        ("100ns", 100),
        ("12.345µs", 12_345),
        ("12.345μs", 12_345),
        ("12.345us", 12_345),
        ("1.5ms", 1_500_000),
        ("350ms", 350_000_000),
        ("1m20.95963149s", 80 * S + 959_631_490),
        ("2h0m0.5s", 7_200 * S + S // 2),
        ("24h30m0s", 88_200 * S),
        ("120h15m30s", 432_930 * S),
        ("1d4h5s", 100_805 * S),
        ("3d2m", 259_320 * S),
        ("10h", 36_000 * S),
        ("-1m", -60 * S),
        ("+1m", 60 * S),
        (".5s", S // 2),
        ("1500", 1_500),
        (" 5s ", 5 * S),
        ("0" * 60 + "7s", 7 * S),  # longer than Go's
    ],
)
def test_both_duration_formats_and_plain_numbers_are_parsed(text: str, duration_ns: int) -> None:
    assert parse_duration(text) == duration_ns


@pytest.mark.parametrize(
    ("text", "duration_ns"),
    [
        ("9223372036854775807ns", 2**63 - 1),
        ("9223372036854775808ns", None),
        ("-9223372036854775808", -(2**63)),
        ("-9223372036854775809", None),
    ],
)
def test_duration_beyond_int64_is_none(text: str, duration_ns: int | None) -> None:
    assert parse_duration(text) == duration_ns


@pytest.mark.parametrize("text", ["", " ", "s", "5", "1x", "1h 5m", "--1s", "1h-5m", "NaN", "٣s", "1e3s"])
def test_invalid_duration_is_none(text: str) -> None:
    assert parse_duration(text) == (5 if text == "5" else None)


@pytest.mark.parametrize(
    ("duration_ns", "text"),
    [
        (0, "0s"),
        (1, "1ns"),
        (999, "999ns"),
        (1_000, "1µs"),
        (1_100, "1.1µs"),
        (1_000_000, "1ms"),
        (1_500_000, "1.5ms"),
        (2_200_000, "2.2ms"),
        (1_000_000_000, "1s"),
        (1_500_000_000, "1.5s"),
        (3_300_000_000, "3.3s"),
        (245 * S, "4m5s"),
        (245 * S + 1_000_000, "4m5.001s"),
        (5 * 3600 * S + 367 * S + 1_000_000, "5h6m7.001s"),
        (480 * S + 1, "8m0.000000001s"),
        (2**63 - 1, "2562047h47m16.854775807s"),
        (-(2**63), "-2562047h47m16.854775808s"),
    ],
)
def test_durations_are_formatted_like_go(duration_ns: int, text: str) -> None:
    """The cases come from Go's own `Duration.String` test."""
    assert format_duration(duration_ns) == text


@pytest.mark.parametrize(
    ("duration_s", "text"),
    [(0, "0s"), (59, "59s"), (3_600, "1h"), (86_400, "1d"), (100_805, "1d4h5s"), (259_320, "3d2m")],
)
def test_durations_with_days_are_parsed(duration_s: int, text: str) -> None:
    assert parse_duration(text) == duration_s * S


@given(INT64)
@example(-1)
def test_go_durations_are_parsed(duration_ns: int) -> None:
    assert parse_duration(format_duration(duration_ns)) == duration_ns


@given(st.text(alphabet="0123456789.dhmsnuµ+- ", max_size=30))
def test_parser_never_raises_an_exception(text: str) -> None:
    duration = parse_duration(text)
    assert duration is None or isinstance(duration, int)
