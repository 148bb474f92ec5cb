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
    resolve_bounds,
)
from helios_desktop.core.timeline.filter_syntax import FilterTextError, parse_filter
from helios_protocol.timestamps import DAY_NS, NS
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
        ("-90s", BeforeEnd(90 * NS)),
        ("-0.5s", BeforeEnd(NS // 2)),
    ],
)
def test_valid_time_arguments_are_parsed(text: str, meant: object) -> None:
    assert parse_instant(text) == meant


@pytest.mark.parametrize(
    "text",
    ["", "now-5m", "24:00", "10:60", "2024-13-15", "9999-12-31", "-", "-0", "-5x", "-9e99", "9" * 400],
)
def test_invalid_time_arguments_are_rejected_with_an_example(text: str) -> None:
    with pytest.raises(TimeParseError, match="Invalid"):
        parse_instant(text)


@pytest.mark.parametrize("text", ["10.30", "10,30", "0930", "20270105", "5.1.2027", "90", "-90", "90 ago"])
def test_number_without_unit_is_not_an_age(text: str) -> None:
    with pytest.raises(TimeParseError, match="without a unit"):
        parse_instant(text)
    with pytest.raises(FilterTextError, match="without a unit"):
        parse_filter(f"since:{text}")


def test_duration_without_unit_is_in_seconds() -> None:
    assert parse_span("90") == 90 * NS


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


@pytest.mark.parametrize(
    ("text", "first", "last", "since", "until"),
    [
        ("since:10:00", "10T08:00", "15T10:30", "15T10:00", None),
        ("since:11:00", "10T08:00", "15T10:30", "14T11:00", None),
        ("since:10:00 until:11:00", "10T08:00", "15T10:30", "15T10:00", "15T11:00"),
        ("until:11:00 since:10:00", "10T08:00", "15T10:30", "15T10:00", "15T11:00"),
        ("since:23:00 until:01:00", "10T08:00", "15T00:30", "14T23:00", "15T01:00"),
        ("since:23:00 until:01:00", "10T08:00", "15T23:30", "15T23:00", "16T01:00"),
        ("since:2024-01-12 until:11:00", "10T08:00", "15T10:30", "12T00:00", "12T11:00"),
        ("since:19:00 -0500 until:01:00", "10T08:00", "15T10:30", "15T00:00", "15T01:00"),
        ("since:now", "10T08:00", "15T10:30", "15T10:30", None),
        ("until:11:00", "10T08:00", "15T10:30", None, "15T11:00"),
        # Rounded up
        ("since:10:30", "10T08:00", "15T10:29:57", "15T10:30", None),
        ("since:00:00", "10T08:00", "15T23:59:57", "16T00:00", None),
        # Shorter than a day
        ("since:10:35", "15T10:00", "15T10:30", "15T10:35", None),
        ("since:00:00", "15T22:00", "15T23:00", "15T00:00", None),
        ("since:23:50", "15T00:10", "15T00:30", "14T23:50", None),
        ("since:23:00 until:09:00", "15T08:00", "15T20:00", "14T23:00", "15T09:00"),
        ("until:23:00", "14T22:00", "15T00:30", None, "14T23:00"),
        ("until:23:59", "15T10:00", "15T10:30", None, "15T23:59"),
    ],
)
def test_range_is_resolved(text: str, first: str, last: str, since: str | None, until: str | None) -> None:
    def january(day_and_time: str) -> int:
        return at(f"2024-01-{day_and_time}Z")

    event_filter = parse_filter(text, (january(first), january(last)))

    assert event_filter.since_ns == (None if since is None else january(since))
    assert event_filter.until_ns == (None if until is None else january(until))


def test_until_now_includes_the_last_event() -> None:
    assert parse_filter("until:Now disk", (FIRST, LAST)) == EventFilter(until_ns=LAST + 1, text="disk")


@given(
    change=st.sampled_from(
        [
            ("Europe/Berlin", "2026-03-29T01:00Z"),
            ("Europe/Berlin", "2026-10-25T01:00Z"),
            ("America/Santiago", "2026-04-05T03:00Z"),
            ("America/Santiago", "2026-09-06T04:00Z"),
            ("Australia/Lord_Howe", "2026-04-04T15:00Z"),
            ("Asia/Kathmandu", "2026-01-01T00:00Z"),
        ]
    ),
    end_step=st.integers(-120, 120),
    start_step=st.integers(0, 87),
    length_steps=st.integers(1, 87),
    recorded_steps=st.integers(0, 400),
)
def test_displayed_times_resolve_to_their_range(
    change: tuple[str, str], end_step: int, start_step: int, length_steps: int, recorded_steps: int
) -> None:
    """Around a clock change, compare with a search through every quarter of an hour."""
    zone = ZoneInfo(change[0])
    step_ns = 900 * NS
    last_ns = at(change[1]) + end_step * step_ns
    start_ns = last_ns - start_step * step_ns
    first_ns = start_ns - recorded_steps * step_ns

    def clock(at_ns: int) -> TimeOfDay:
        local = datetime.fromtimestamp(at_ns // NS, zone)
        return TimeOfDay(local.hour, local.minute)

    since = clock(start_ns)
    since_ns = next(at_ns for at_ns in range(last_ns, start_ns - 1, -step_ns) if clock(at_ns) == since)
    until = clock(since_ns + length_steps * step_ns)
    until_ns = next(at_ns for at_ns in range(since_ns + step_ns, since_ns + DAY_NS, step_ns) if clock(at_ns) == until)

    assert resolve(since, first_ns, last_ns, zone) == since_ns
    assert resolve_bounds(since, until, first_ns, last_ns, zone) == (since_ns, until_ns)

    with_offset = parse_instant(datetime.fromtimestamp(start_ns // NS, zone).strftime("%H:%M%z"))
    assert resolve(with_offset, first_ns, last_ns, zone) == start_ns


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
def test_repeated_dst_hour_can_be_chosen(zone: ZoneInfo | None) -> None:
    first = at("2026-10-25T02:30:00+02:00")
    second = at("2026-10-25T02:30:00+01:00")
    hour = 3600 * NS
    assert resolve(TimeOfDay(2, 30), first - hour, second + hour, zone) == second
    assert resolve(parse_instant("02:30+02:00"), first - hour, second + hour, zone) == first
    assert resolve_bounds(TimeOfDay(1, 30), TimeOfDay(2, 30), 0, second + hour, zone) == (first - hour, first)
    assert resolve(TimeOfDay(2, 30), first - hour, first + 60 * NS, zone) == first
    assert resolve(TimeOfDay(2, 30), second - 60 * NS, second + hour, zone) == second
    assert resolve(TimeOfDay(2, 30), second + hour, second + 2 * hour, zone) == second
    after_dst_gap = at("2026-03-29T03:30:00+02:00")
    assert resolve(TimeOfDay(2, 30), after_dst_gap - hour, after_dst_gap + hour, zone) == after_dst_gap


@pytest.mark.parametrize(
    ("text", "utc"),
    [
        ("1705363200", "2024-01-16T00:00:00"),
        ("1705363200250", "2024-01-16T00:00:00.250"),
        ("1705363200.5", "2024-01-16T00:00:00.500"),
        ("600s", "2024-01-16T00:10:00"),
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


@pytest.mark.parametrize("time_text", ["00:05", "8m", "600s", "2024-01-16"])
@pytest.mark.parametrize("words", ["5 entries", "WAL", "snapshot", "disk", "m2", "marker", "-snapshot", "node:n1"])
def test_words_after_a_time_stay_in_the_filter(time_text: str, words: str) -> None:
    def parse(text: str) -> EventFilter:
        return parse_filter(text, (FIRST, LAST))

    assert parse(f"since:{time_text} {words}") == parse(f"{words} since:{time_text}")
