"""RFC 3339 with any fraction and offset (wire.md §6)."""

import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_protocol.timestamps import format_timestamp, parse_timestamp, parse_unix
from tests.support.systems import sets_time_zone


@pytest.mark.parametrize(
    ("text", "at_ns"),
    [
        ("1970-01-01T00:00:00Z", 0),
        ("1970-01-01T00:00:00.000000001Z", 1),
        ("2024-01-15T10:30:00Z", 1_705_314_600 * 10**9),
        ("2024-01-15T16:00:00+05:30", 1_705_314_600 * 10**9),
        ("2024-01-15T10:30:00.123456789Z", 1_705_314_600_123_456_789),
        ("2024-01-15T10:30:00.12345678912Z", 1_705_314_600_123_456_789),
        ("2024-01-15T02:30:00.5-08:00", 1_705_314_600_500_000_000),
        ("2024-01-15 10:30:00z", 1_705_314_600 * 10**9),
        ("2024-01-15t10:30:00z", 1_705_314_600 * 10**9),
        ("2024-01-15T10:30:00.1+00:00", 1_705_314_600_100_000_000),
        ("2024-01-15T16:15:00+05:45", 1_705_314_600 * 10**9),
        ("2016-12-31T23:59:60Z", 1_483_228_800 * 10**9),
        ("1970-01-01T23:59:00+23:59", 0),
    ],
)
def test_timestamp_is_parsed_to_the_nanosecond(text: str, at_ns: int) -> None:
    assert parse_timestamp(text) == at_ns


@pytest.mark.parametrize(
    "text",
    [
        "",
        "now",
        "2024-01-15",
        "2024-01-15T10:30:00",
        "2024-01-15T10:30:00.Z",
        "2024-01-15T10:30:61Z",
        "2024-01-15T24:30:00Z",
        "2024-01-15T10:30:00+24:00",
        "2024-01-15T10:30:00+05:60",
        "2024-13-01T00:00:00Z",
        "1705314600",
        "0001-01-01T00:00:00Z",
        "0001-01-01T05:30:00+05:30",
        "0001-01-01T00:00:00+05:30",
        "0000-01-01T00:00:00Z",
    ],
)
def test_invalid_timestamps_and_gos_zero_time_are_none(text: str) -> None:
    assert parse_timestamp(text) is None


@pytest.mark.parametrize(
    ("unix_s", "at_ns"),
    [(1_795_422_097, 1_795_422_097 * 10**9), (0, 0), (-62_135_596_800, None), (-62_135_596_801, None), (None, None)],
)
def test_unix_seconds_are_converted(unix_s: int | None, at_ns: int | None) -> None:
    assert parse_unix(unix_s) == at_ns


@pytest.mark.slow
@given(st.text(alphabet="0123456789-:.,TtZz+ ", max_size=40) | st.text(max_size=40))
def test_parser_never_raises_an_exception(text: str) -> None:
    parsed_ns = parse_timestamp(text)
    assert parsed_ns is None or isinstance(parsed_ns, int)


@given(st.integers(min_value=0, max_value=4_102_444_800 * 10**9))
def test_format_parse_round_trip(at_ns: int) -> None:
    assert parse_timestamp(format_timestamp(at_ns)) == at_ns


@pytest.fixture
def far_from_utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Use a time zone that is not UTC."""
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "XXX-05:30")
        time.tzset()
        yield
    time.tzset()


@sets_time_zone
@pytest.mark.usefixtures("far_from_utc")
def test_formatted_timestamps_are_utc() -> None:
    assert format_timestamp(1_705_314_600 * 10**9, 0) == "2024-01-15T10:30:00Z"


@given(st.integers(min_value=0, max_value=4_102_444_800 * 10**6))
def test_timestamps_agree_with_the_standard_library(at_us: int) -> None:
    moment = datetime.fromtimestamp(0, UTC) + timedelta(microseconds=at_us)
    assert parse_timestamp(moment.isoformat()) == at_us * 1000


@given(st.integers(min_value=0, max_value=9), st.integers(min_value=0, max_value=10**18))
def test_fewer_digits_truncate(digits: int, at_ns: int) -> None:
    parsed_ns = parse_timestamp(format_timestamp(at_ns, digits))
    assert parsed_ns == at_ns - at_ns % 10 ** (9 - digits)
