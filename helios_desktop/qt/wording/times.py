"""Formats times and durations: one format in the whole window, always labelled.

Times are nanoseconds since the epoch. Functions that need the present time take it as an argument.
"""

from datetime import UTC, datetime, tzinfo
from enum import StrEnum
from typing import Final

from helios_desktop.qt.wording.quantities import tick_latency_text

NS: Final = 1_000_000_000
_MONTHS: Final = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


class TimeStyle(StrEnum):
    """The time format of the whole window."""

    UTC = "utc"
    LOCAL = "local"
    RELATIVE = "relative"


def style_name(style: TimeStyle) -> str:
    """The style as a choice for the user."""
    match style:
        case TimeStyle.UTC:
            return "UTC"
        case TimeStyle.LOCAL:
            return "Local time"
        case TimeStyle.RELATIVE:
            return "Relative"


def clock_style(style: TimeStyle) -> TimeStyle:
    """Return the format for fixed times, where an age would become wrong: local time instead of a relative one."""
    return TimeStyle.LOCAL if style is TimeStyle.RELATIVE else style


def zone_of(style: TimeStyle) -> tzinfo | None:
    """The zone for `datetime.astimezone`; None is this machine's own, which relative times fall back to."""
    return UTC if style is TimeStyle.UTC else None


def moment(at_ns: int, style: TimeStyle) -> datetime:
    """An aware `datetime`, truncated to microseconds."""
    seconds, fraction = divmod(at_ns, NS)
    return datetime.fromtimestamp(seconds, UTC).replace(microsecond=fraction // 1000).astimezone(zone_of(style))


def zone_label(style: TimeStyle, at_ns: int) -> str:
    """Return the label beside a time: "UTC", "UTC+02:00", or "ago" for relative ones."""
    if style is TimeStyle.RELATIVE:
        return "ago"
    return "UTC" if style is TimeStyle.UTC else _offset_text(moment(at_ns, style))


def row_text(at_ns: int, now_ns: int, style: TimeStyle) -> str:
    """Short text for a table: `10:31:00.123`, on another day `22 Nov 10:31`, or an age."""
    if style is TimeStyle.RELATIVE:
        return span_text(max(0, now_ns - at_ns))
    at = moment(at_ns, style)
    if at.date() != moment(now_ns, style).date():
        return f"{at.day:2d} {_MONTHS[at.month - 1]} {at:%H:%M}"
    return time_text(at_ns, style)


def time_text(at_ns: int, style: TimeStyle) -> str:
    """Return a time without its zone: `10:31:00.123`."""
    at = moment(at_ns, style)
    return f"{at:%H:%M:%S}.{at.microsecond // 1000:03d}"


def clock_text(at_ns: int, style: TimeStyle) -> str:
    """`10:31:00.123 UTC`. A relative style has no clock: it writes local time."""
    at = moment(at_ns, style)
    zone = "UTC" if style is TimeStyle.UTC else _offset_text(at)
    return f"{time_text(at_ns, style)} {zone}"


def watch_text(at_ns: int, style: TimeStyle) -> str:
    """Return a time to the second, as in logs: `10:31:00 UTC`."""
    at = moment(at_ns, style)
    return f"{at:%H:%M:%S} {'UTC' if style is TimeStyle.UTC else _offset_text(at)}"


def interval_text(after_ns: int, until_ns: int, style: TimeStyle) -> str:
    """Return an interval: `between 10:31:00.123 and 10:31:05.123 UTC`, with dates if they differ."""
    after, until = moment(after_ns, style), moment(until_ns, style)
    date = "" if after.date() == until.date() else "%Y-%m-%d "
    first, last = (f"{at:{date}%H:%M:%S}.{at.microsecond // 1000:03d}" for at in (after, until))
    zone = "UTC" if style is TimeStyle.UTC else _offset_text(until)
    return f"between {first} and {last} {zone}"


def full_text(at_ns: int, style: TimeStyle) -> str:
    """Date, time to the nanosecond, and zone: `2026-11-23 10:31:00.123456789 UTC`."""
    return f"{date_text(at_ns, style)} {exact_text(at_ns, style)}"


def second_text(at_ns: int, style: TimeStyle) -> str:
    """Return date and time to the second, without the zone: `2026-11-23 10:31:00`."""
    return f"{moment(at_ns, style):%Y-%m-%d %H:%M:%S}"


def instant_text(at_ns: int, style: TimeStyle) -> str:
    """Return date, time and zone, never a relative time: `2026-11-23 10:31:00 UTC`."""
    clock = clock_style(style)
    return f"{second_text(at_ns, clock)} {zone_label(clock, at_ns)}"


def date_text(at_ns: int, style: TimeStyle) -> str:
    """`2026-11-23`."""
    return f"{moment(at_ns, style):%Y-%m-%d}"


def exact_text(at_ns: int, style: TimeStyle) -> str:
    """The time of day to the nanosecond, and its zone: `10:31:00.123456789 UTC`."""
    at = moment(at_ns, style)
    return f"{at:%H:%M:%S}.{at_ns % NS:09d} {'UTC' if style is TimeStyle.UTC else _offset_text(at)}"


def span_text(span_ns: int) -> str:
    """Return a duration in two units at most: `14 s`, `3 min 5 s`, `2 h`, `4 d 3 h`."""
    minutes, seconds = divmod(span_ns // NS, 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    units = ((days, "{n} d"), (hours, "{n} h"), (minutes, "{n} min"), (seconds, "{n} s"))
    first = next((place for place, (n, _unit) in enumerate(units) if n), 3)
    return " ".join(unit.format(n=n) for n, unit in units[first : first + 2] if n or first == 3)


def _offset_text(at: datetime) -> str:
    offset = at.strftime("%z")
    return f"UTC{offset[:3]}:{offset[3:5]}"


def length_text(length_ns: int) -> str:
    """Like `span_text`, but with three digits below ten seconds, for elections."""
    return span_text(length_ns) if length_ns >= 10 * NS else tick_latency_text(length_ns // 1_000_000)
