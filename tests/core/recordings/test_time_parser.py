"""Parsing command-line time arguments and resolving them within a recording."""

import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.recordings.time_parser import (
    BeforeEnd,
    TimeOfDay,
    TimeParseError,
    parse_instant,
    parse_span,
    resolve,
)
from helios_desktop.core.timeline.filter_syntax import FilterTextError, parse_filter
from helios_protocol.timestamps import NS
from tests.support.systems import sets_time_zone


def at(text: str) -> int:
    return int(datetime.fromisoformat(text).timestamp()) * NS


FIRST, LAST = at("2024-01-15T23:50:00+00:00"), at("2024-01-16T00:20:00+00:00")


@pytest.fixture
def berlin(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Set this machine's time zone to Berlin."""
    monkeypatch.setenv("TZ", "Europe/Berlin")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("2024-01-15T10:30:00Z", at("2024-01-15T10:30:00+00:00")),
        ("2024-01-15T10:30:00.5+01:00", at("2024-01-15T09:30:00+00:00") + NS // 2),
        ("10:30", TimeOfDay(10, 30)),
        ("9:05:07", TimeOfDay(9, 5, 7)),
        ("-30m", BeforeEnd(1800 * NS)),
        ("-1h30m", BeforeEnd(5400 * NS)),
        ("30m", BeforeEnd(1800 * NS)),
        ("-90", BeforeEnd(90 * NS)),
        ("-0.5s", BeforeEnd(NS // 2)),
    ],
)
def test_valid_time_arguments_are_parsed(text: str, meant: object) -> None:
    assert parse_instant(text) == meant


@pytest.mark.parametrize(
    "text",
    ["", "now", "24:00", "10:60", "2024-13-15", "9999-12-31", "-", "-0", "-5x", "-9e99", "9" * 400],
)
def test_invalid_time_arguments_are_rejected_with_an_example(text: str) -> None:
    with pytest.raises(TimeParseError, match="Invalid"):
        parse_instant(text)


@given(st.integers(1, 50_000), st.sampled_from("smhd"))
def test_durations_are_parsed(count: int, unit: str) -> None:
    assert parse_span(f"{count}{unit}") == count * {"s": 1, "m": 60, "h": 3600, "d": 86_400}[unit] * NS
    assert parse_instant(f"-{count}{unit}") == BeforeEnd(parse_span(f"{count}{unit}"))


@given(st.text())
def test_any_text_is_a_time_or_raises_instant_error(text: str) -> None:
    try:
        instant = parse_instant(text)
    except TimeParseError:
        return
    assert isinstance(instant, (int, TimeOfDay, BeforeEnd))


@given(
    st.datetimes(datetime(1980, 1, 1), datetime(2100, 1, 1)),  # noqa: DTZ001 - aware below
    st.integers(0, 86_000),
    st.integers(-12, 14),
)
def test_time_of_day_is_resolved_in_a_short_recording(first: datetime, length_s: int, offset_h: int) -> None:
    zone = timezone(timedelta(hours=offset_h))
    begin = first.replace(microsecond=0, tzinfo=UTC)
    target = (begin + timedelta(seconds=length_s // 2)).astimezone(zone)
    first_ns = int(begin.timestamp()) * NS
    clock = TimeOfDay(target.hour, target.minute, target.second)
    assert resolve(clock, first_ns, first_ns + length_s * NS, zone) == int(target.timestamp()) * NS


def test_time_of_day_is_resolved_to_the_recorded_day() -> None:
    assert resolve(TimeOfDay(23, 55), FIRST, LAST, UTC) == at("2024-01-15T23:55:00+00:00")
    assert resolve(TimeOfDay(0, 5), FIRST, LAST, UTC) == at("2024-01-16T00:05:00+00:00")


def test_time_of_day_may_be_outside_a_recording_of_one_day() -> None:
    assert resolve(TimeOfDay(12, 0), FIRST, FIRST + 60 * NS, UTC) == at("2024-01-15T12:00:00+00:00")


def test_ambiguous_time_of_day_is_rejected() -> None:
    with pytest.raises(TimeParseError, match="12:00:00 is outside the recording"):
        resolve(TimeOfDay(12, 0), FIRST, LAST, UTC)
    with pytest.raises(TimeParseError, match="more than once: add the date, like 2024-01-17T23:55:00"):
        resolve(TimeOfDay(23, 55), FIRST, FIRST + 3 * 86_400 * NS, UTC)


def test_duration_before_the_end_is_resolved() -> None:
    assert resolve(BeforeEnd(60 * NS), FIRST, LAST, None) == LAST - 60 * NS


@pytest.mark.usefixtures("berlin")
@sets_time_zone
def test_local_time_zone_respects_daylight_saving_time() -> None:
    assert resolve(TimeOfDay(1, 5), FIRST, LAST, None) == at("2024-01-16T00:05:00+00:00")
    july = at("2024-07-15T10:00:00+00:00")
    assert resolve(TimeOfDay(12, 30), july, july + 3600 * NS, None) == july + 1800 * NS


@pytest.mark.parametrize("zone", [None, ZoneInfo("Europe/Berlin")])
@pytest.mark.usefixtures("berlin")
@sets_time_zone
def test_repeated_dst_hour_is_ambiguous(zone: ZoneInfo | None) -> None:
    first = at("2026-10-25T02:30:00+02:00")
    second = at("2026-10-25T02:30:00+01:00")
    hour = 3600 * NS
    with pytest.raises(TimeParseError, match=r"02:30:00 more than once: add the date, like 2026-10-25T02:30:00\+01:00"):
        resolve(TimeOfDay(2, 30), first - hour, second + hour, zone)
    assert resolve(TimeOfDay(2, 30), first - hour, first + 60 * NS, zone) == first
    assert resolve(TimeOfDay(2, 30), second - 60 * NS, second + hour, zone) == second
    assert resolve(TimeOfDay(2, 30), second + hour, second + 2 * hour, zone) == first
    after_dst_gap = at("2026-03-29T03:30:00+02:00")
    assert resolve(TimeOfDay(2, 30), after_dst_gap - hour, after_dst_gap + hour, zone) == after_dst_gap


@pytest.mark.parametrize(
    ("text", "utc"),
    [
        ("1705363200", "2024-01-16T00:00:00"),
        ("1705363200250", "2024-01-16T00:00:00.250"),
        ("1705363200.5", "2024-01-16T00:00:00.500"),
        ("600", "2024-01-16T00:10:00"),
        ("8m", "2024-01-16T00:12:00"),
        ("8 min ago", "2024-01-16T00:12:00"),
        ("1 hour 30 minutes ago", "2024-01-15T22:50:00"),
        ("2024-01-15 19:00:00 -0500", "2024-01-16T00:00:00"),
        ("2024-01-15 19:00:00.25 -0500 EST", "2024-01-16T00:00:00.250"),
        ("2024-01-16 00:00:00 +0000 UTC", "2024-01-16T00:00:00"),
        ("2024/01/16 05:30 UTC+05:30", "2024-01-16T00:00:00"),
        ("2024-01-16 01:00:00,125 +01", "2024-01-16T00:00:00.125"),
        ("2024-01-16\N{NO-BREAK SPACE}01:00:00  +0100", "2024-01-16T00:00:00"),
        ("2024-01-16 0:05", "2024-01-16T00:05:00"),
        ("00:05:00.75", "2024-01-16T00:05:00.750"),
        ("19:05 -0500", "2024-01-16T00:05:00"),
    ],
)
def test_pasted_time_is_read_alike_alone_and_in_a_filter(text: str, utc: str) -> None:
    expected_ns = round(datetime.fromisoformat(f"{utc}Z").timestamp() * 1_000) * 1_000_000

    assert resolve(parse_instant(text), FIRST, LAST, UTC) == expected_ns
    assert parse_filter(f"since:{text} disk", (FIRST, LAST)) == EventFilter(since_ns=expected_ns, text="disk")


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("2024-01-15 19:00:00 CST", "“CST” is ambiguous"),
        ("19:00 IST", "“IST” is ambiguous"),
        ("2024-01-15 07:00:00 PM", "24-hour clock"),
        ("170536320025", "10 digits"),
        ("1705363200000000", "10 digits"),
        ("2024-01-15 19:00 +2500", "Invalid time"),
        ("15 Jan", "Invalid time"),
        ("19:00 est", "“est” is ambiguous"),
        ("7:00\N{NARROW NO-BREAK SPACE}PM", "24-hour clock"),
        ("7:00 p.m.", "Invalid time"),
        ("2024-01-15 @ 19:00:00.000", "Invalid time"),
        ("2024-01-15 19:00 \N{MINUS SIGN}0500", "Invalid time"),
        ("2024-01-15 19:00 (EST)", "Invalid time"),
        ("2024-01-15 19:00 Europe/Berlin", "Invalid time"),
        ("19:00 2024-01-15", "Invalid time"),
        ("8 Minutes", "Invalid time"),
        ("2 months", "Invalid time"),
        ("3 weeks ago", "Invalid time"),
    ],
)
def test_time_that_could_be_misread_is_refused(text: str, hint: str) -> None:
    with pytest.raises(TimeParseError, match=hint):
        parse_instant(text)
    with pytest.raises(FilterTextError, match=hint):
        parse_filter(f"since:{text} disk", (FIRST, LAST))


@pytest.mark.parametrize("time_text", ["00:05", "8m", "600", "2024-01-16"])
@pytest.mark.parametrize("words", ["5 entries", "WAL", "snapshot", "disk", "m2", "marker", "-snapshot", "node:n1"])
def test_words_after_a_time_stay_in_the_filter(time_text: str, words: str) -> None:
    def parse(text: str) -> EventFilter:
        return parse_filter(text, (FIRST, LAST))

    assert parse(f"since:{time_text} {words}") == parse(f"{words} since:{time_text}")
