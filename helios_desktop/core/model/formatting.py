"""Formats durations, latencies, sizes, counts and times for people: in the window, the terminal, the page and reports.

A no-break space joins a number to its unit, and groups digits. Text for programs (JSON, CSV, pipes, searches) goes
through `plain_numbers`. An amount that is None or not finite is `UNKNOWN`.

The formats that programs parse, RFC 3339 and Go durations, are in `timestamps.py`.
"""

import math
import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta, tzinfo
from enum import StrEnum
from typing import Final

from helios_protocol.timestamps import DAY_NS, NS, NS_PER_MS, EpochNs

UNKNOWN: Final = "—"
NO_BREAK_SPACE: Final = "\N{NO-BREAK SPACE}"
_MINUS: Final = "\N{MINUS SIGN}"
DURATION_UNITS: Final = (("d", 86_400), ("h", 3_600), ("min", 60), ("s", 1))
MB: Final = 1_000_000
_SIZE_UNITS: Final = ("B", "kB", "MB", "GB", "TB")
_SPACE_AFTER_DIGIT: Final = re.compile(rf"(?<=\d){NO_BREAK_SPACE}")
_MINUS_BEFORE_DIGIT: Final = re.compile(rf"{_MINUS}(?=\d)")
_MONTHS: Final = (
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
)
"""`strftime` would translate the months, because Qt sets the locale of the process."""


def plain_numbers(text: str) -> str:
    """Return the text with ASCII spaces and signs in its numbers, so that `grep "2.0 s"` finds it."""
    return text if text.isascii() else _MINUS_BEFORE_DIGIT.sub("-", _SPACE_AFTER_DIGIT.sub(" ", text))


def with_unit(number: str | int, unit: str) -> str:
    """Return a number and its unit, which no line break separates."""
    return f"{number}{NO_BREAK_SPACE}{unit}" if unit else str(number)


def split_unit(text: str) -> tuple[str, str]:
    """Split a formatted amount such as `80 ms` at its last no-break space into ("80", "ms").

    Without a unit, the result is (`text`, ""). An ordinary space does not split the text.
    """
    number, _space, unit = text.rpartition(NO_BREAK_SPACE)
    return (number, unit) if number and not unit.isdigit() else (text, "")


# --- Amounts ----------------------------------------------------------------------------------------------------------


def count_text(count: int | None, noun: str = "") -> str:
    """Return a whole number with all its digits, `12 345`, or `12 345 events` for the noun `event`; a dash for None."""
    if count is None:
        return UNKNOWN
    number = f"{count:,}".replace(",", NO_BREAK_SPACE).replace("-", _MINUS)
    return f"{number} {noun}{'' if count == 1 else 's'}" if noun else number


def amount_text(amount: float | None, unit: str = "") -> str:
    """Format a number like `0.25`, `12.5` or `1 204`, followed by `unit`; `—` for None, NaN and infinity.

    The number has up to three significant digits, two below 1, and all its whole digits from 1 000 on.
    """
    if amount is None or not math.isfinite(amount):
        return UNKNOWN
    size = abs(amount)
    if size >= 2**65:  # beyond any index, but a server can send it
        number = f"{size:.3g}"
    elif size >= 999.5:
        number = count_text(round(size))
    else:
        number = f"{size:.3g}" if size >= 1 else f"{size:.2g}"
    return with_unit(_MINUS + number if amount < 0 else number, unit)


def sent_number_text(number: float | None) -> str:
    """Format a number that a server has sent, like `99.96` or `1 204.5`; `—` for None, NaN and infinity.

    It keeps six significant digits, and more if it would otherwise read as a whole number that it is not.
    """
    if number is None or not 1e-4 <= abs(number) < 1e6:
        return amount_text(number)
    texts = (f"{abs(number):.{digits}g}" for digits in range(6, 13))
    whole, point, decimals = next((text for text in texts if "." in text), f"{abs(number):.0f}").partition(".")
    return f"{_MINUS if number < 0 else ''}{count_text(int(whole))}{point}{decimals}"


def short_count_text(count: float) -> str:
    """Abbreviate a number to at most three significant digits and an SI prefix, such as `12.3 G`."""
    return _scaled_text(count, ("", "k", "M", "G", "T", "P", "E"))


def latency_text(value_ms: float | None) -> str:
    """Return a latency like `820 µs`, `1.25 ms` or `1.2 s`; `—` for None."""
    if value_ms is None or value_ms == 0:
        return amount_text(value_ms, "ms")
    return amount_text(value_ms * 1000, "µs") if abs(value_ms) < 0.9995 else _scaled_text(value_ms, ("ms", "s"))


def size_text(size_bytes: int, of_bytes: int | None = None) -> str:
    """Return a size in decimal units, like the tools of databases: `118 MB`; with `of_bytes`, `1.7 of 2.15 GB`."""
    if of_bytes is None:
        return _scaled_text(size_bytes, _SIZE_UNITS)
    power = _power(max(size_bytes, of_bytes), _SIZE_UNITS)
    if size_bytes < 1000**power / 100:
        return f"{size_text(size_bytes)} of {size_text(of_bytes)}"
    return f"{amount_text(size_bytes / 1000**power)} of {amount_text(of_bytes / 1000**power, _SIZE_UNITS[power])}"


def bytes_text(amount: float | None, unit: str = "B") -> str:
    """Format bytes (`unit` "B") or bytes per second ("B/s") in decimal units, like `350 kB/s`; `—` for None."""
    return UNKNOWN if amount is None else _scaled_text(amount, _SIZE_UNITS) + unit.removeprefix("B")


def rate_text(rate_hz: float | None) -> str:
    """Return a rate like `12.5 /s`; `—` for None."""
    return amount_text(rate_hz, "/s")


def share_text(percent: float | None) -> str:
    """Return a percentage (0 to 100) with two significant digits, like `82 %` or `0.5 %`; `—` for None."""
    return amount_text(None if percent is None else two_digits(percent), "%")


def signed_text(text: Callable[[float], str], difference: float) -> str:
    """Return a difference with its sign: `+12 ms`, `−820 µs`, `0 ms`.

    Args:
        text: Formats the absolute value, such as `latency_text`.
        difference: The value, in the unit that `text` expects.
    """
    magnitude = text(abs(difference))
    if difference < 0:
        return _MINUS + magnitude
    return f"+{magnitude}" if difference else magnitude


def two_digits(value: float) -> float:
    """Round to two significant digits, for a text that should not change with every sample."""
    return float(f"{value:.2g}")


def _power(amount: float, units: tuple[str, ...]) -> int:
    """Return the index of the first unit in which the rounded amount is below 1000, or that of the last unit."""
    return next((power for power in range(len(units)) if abs(amount) / 1000**power < 999.5), len(units) - 1)


def _scaled_text(amount: float, units: tuple[str, ...]) -> str:
    power = _power(amount, units)
    return amount_text(amount / 1000**power, units[power])


# --- Durations --------------------------------------------------------------------------------------------------------


def age_text(duration_ns: float) -> str:
    """Return a duration in whole seconds and at most two units, rounded down: `14 s`, `3 min 5 s`, `2 h`, `4 d 3 h`.

    It is for ages, countdowns and periods. A negative duration, after a clock was set back, is `0 s`.
    """
    seconds = max(0, int(duration_ns)) // NS
    parts: list[tuple[int, str]] = []
    for unit, unit_s in DURATION_UNITS:
        number, seconds = divmod(seconds, unit_s)
        if number or parts:
            parts.append((number, unit))

    if not parts:
        return with_unit(0, "s")
    return " ".join(with_unit(count_text(number), unit) for number, unit in parts[:2] if number)


def rough_age_text(duration_ns: float) -> str:
    """Return a duration in its largest unit only, rounded down: `10 min` instead of `10 min 4 s`."""
    return age_text(duration_ns).partition(" ")[0]


def length_text(since_ns: EpochNs, until_ns: EpochNs) -> str:
    """Return the length of a period, like `3 min 5 s`, or below a second like `40 ms`.

    From one second on, both ends are truncated to whole seconds first, so that the length agrees with the times shown.
    """
    if until_ns - since_ns < NS:
        return duration_text(until_ns - since_ns)
    return age_text((until_ns // NS - since_ns // NS) * NS)


def duration_text(duration_ns: float) -> str:
    """Return a measured duration: `40 ms`, `0.9 s`, `12.4 s`, and from one minute on like `age_text`."""
    if duration_ns <= 0 or duration_ns >= 60 * NS:
        return age_text(duration_ns)
    if duration_ns < 95 * NS_PER_MS:
        return latency_text(two_digits(duration_ns / NS_PER_MS))
    seconds = round(duration_ns / NS, 1)
    return with_unit(f"{seconds:.1f}", "s") if seconds < 60 else age_text(60 * NS)


def duration_range_text(shortest_ns: int, longest_ns: int | None) -> str:
    """Return a duration that is only known to be within limits, rounded outwards; "" if nothing is known.

    Examples are `0.9 to 1.3 s`, `59 to 68 s`, `up to 1.3 s`, and `at least 14 s` without `longest_ns`.
    """
    is_in_seconds = (longest_ns or shortest_ns) < 120 * NS

    def limit(duration_ns: int, rounded: Callable[[float], int]) -> str:
        if (tenths := rounded(duration_ns * 10 / NS)) < 100:
            return with_unit(f"{tenths / 10:.1f}", "s")
        seconds = rounded(duration_ns / NS)
        return with_unit(str(seconds), "s") if is_in_seconds else age_text(seconds * NS)

    shortest = limit(shortest_ns, math.floor) if shortest_ns >= NS // 10 else ""
    if longest_ns is None:
        return shortest and f"at least {shortest}"
    longest = limit(longest_ns, math.ceil)
    if not shortest:
        return f"up to {longest}"
    if shortest == longest:
        return longest
    return f"{split_unit(shortest)[0] if is_in_seconds else shortest} to {longest}"


# --- Times ------------------------------------------------------------------------------------------------------------


class TimeStyle(StrEnum):
    """The time format of the whole window."""

    UTC = "utc"
    LOCAL = "local"
    RELATIVE = "relative"


Zone = TimeStyle | tzinfo | None
"""A time zone. None is local time, and so is the relative style if a time cannot be written as an age."""


def clock_style(style: TimeStyle) -> TimeStyle:
    """Return `LOCAL` for `RELATIVE`, and any other style unchanged. Use it for text in which an age would go stale."""
    return TimeStyle.LOCAL if style is TimeStyle.RELATIVE else style


def zone_of(zone: Zone) -> tzinfo | None:
    """Return the zone for `datetime.astimezone`; None is local time."""
    if isinstance(zone, TimeStyle):
        return UTC if zone is TimeStyle.UTC else None
    return zone


def moment(at_ns: EpochNs, zone: Zone) -> datetime:
    """Return an aware `datetime`, truncated to microseconds.

    A `zone` of None is local time.
    """
    at = datetime.fromtimestamp(0, UTC) + timedelta(microseconds=at_ns // 1000)
    try:
        return at.astimezone(zone_of(zone))
    except OSError:
        return at  # Windows has no local time before 1970


def zone_label(zone: Zone, at_ns: EpochNs) -> str:
    """Return the label beside a time: `UTC`, `UTC+02:00`, or `ago` for relative times.

    A `zone` of None is local time.
    """
    return "ago" if zone is TimeStyle.RELATIVE else _offset(moment(at_ns, zone), zone)


def date_text(at_ns: EpochNs, zone: Zone) -> str:
    """Return a date like `2026-11-23`.

    A `zone` of None is local time.
    """
    return f"{moment(at_ns, zone):%Y-%m-%d}"


def day_text(at_ns: EpochNs, zone: Zone) -> str:
    """Return a day like `22 Nov`. A `zone` of None is local time."""
    at = moment(at_ns, zone)
    return f"{at.day} {_MONTHS[at.month - 1][:3]}"


def minute_text(at_ns: EpochNs, zone: Zone, *, with_day: bool = False) -> str:
    """Return a time in `zone` like `10:31`, or like `22 Nov 10:31` if `with_day`.

    A `zone` of None is local time.
    """
    day = f"{day_text(at_ns, zone)} " if with_day else ""
    return f"{day}{moment(at_ns, zone):%H:%M}{repeated_offset(at_ns, zone)}"


def time_text(at_ns: EpochNs, zone: Zone, *, digits: int = 0, with_zone: bool = False) -> str:
    """Return a time like `10:31:00` or `10:31:00.123 UTC`.

    Args:
        at_ns: The time.
        zone: The time zone. None and the relative style are local time.
        digits: The number of digits after the second, from 0 to 9. The rest is truncated.
        with_zone: Append the zone. The hour that occurs twice in autumn always has the offset: `02:15:00+01:00`.
    """
    at = moment(at_ns, zone)
    fraction = f".{at_ns % NS:09d}"[: digits + 1] if digits else ""
    return f"{at:%H:%M:%S}{fraction}" + (f" {_offset(at, zone)}" if with_zone else repeated_offset(at_ns, zone))


def date_time_text(at_ns: EpochNs, zone: Zone, *, digits: int = 0, with_zone: bool = False) -> str:
    """Return a date and a time like `2026-11-23 10:31:00`.

    Args:
        at_ns: The time.
        zone: The time zone. None and the relative style are local time.
        digits: The number of digits after the second, from 0 to 9.
        with_zone: Append the zone, such as `UTC+02:00`.
    """
    return f"{date_text(at_ns, zone)} {time_text(at_ns, zone, digits=digits, with_zone=with_zone)}"


def log_time_text(at_ns: EpochNs, zone: Zone, *, digits: int = 0) -> str:
    """Return `2026-11-23 10:31:00+0100` for a terminal. Without the offset, one hour would occur twice in autumn.

    Args:
        at_ns: The time.
        zone: The time zone. None and the relative style are local time.
        digits: The number of digits after the second, from 0 to 9.
    """
    text = date_time_text(at_ns, zone, digits=digits, with_zone=True)
    return f"{text.rpartition(' ')[0]}{moment(at_ns, zone):%z}"


def row_time_text(at_ns: EpochNs, now_ns: EpochNs, style: Zone) -> str:
    """Return a short time for a table: `10:31:00`, on another day `22 Nov 10:31`, or an age.

    Args:
        at_ns: The time.
        now_ns: The time that defines today, and from which an age is counted.
        style: The time zone (None for local time), or `TimeStyle.RELATIVE` for an age.
    """
    if style is TimeStyle.RELATIVE:
        return age_text(now_ns - at_ns)
    if moment(at_ns, style).date() != moment(now_ns, style).date():
        return minute_text(at_ns, style, with_day=True)
    return time_text(at_ns, style)


def interval_text(after_ns: EpochNs, until_ns: EpochNs, zone: Zone) -> str:
    """Return an interval: `between 10:31:00.123 and 10:31:05.123 UTC`, with dates if they differ.

    A `zone` of None is local time.
    """
    text = time_text if date_text(after_ns, zone) == date_text(until_ns, zone) else date_time_text
    return f"between {text(after_ns, zone, digits=3)} and {text(until_ns, zone, digits=3, with_zone=True)}"


def offset_s(at_ns: EpochNs, zone: Zone) -> int:
    """Return how many seconds `zone` (None for local time) is ahead of UTC at `at_ns`."""
    return int((moment(at_ns, zone).utcoffset() or timedelta()).total_seconds())


def repeated_offset(at_ns: EpochNs, zone: Zone) -> str:
    """Return the offset, like `+01:00`, of a time that occurs twice because the clocks go back; otherwise "".

    A `zone` of None is local time.
    """
    back_ns = (offset_s(at_ns - DAY_NS, zone) - offset_s(at_ns + DAY_NS, zone)) * NS
    is_repeated = back_ns > 0 and offset_s(at_ns - back_ns, zone) != offset_s(at_ns + back_ns, zone)
    return _offset(moment(at_ns, zone), TimeStyle.LOCAL).removeprefix("UTC") if is_repeated else ""


def count_days(zone: Zone, *times_ns: EpochNs) -> int:
    """Return on how many different calendar days in `zone` the times fall."""
    return len({moment(at_ns, zone).date() for at_ns in times_ns})


def point_text(at_ns: EpochNs, zone: Zone, *, with_day: bool = False, step_s: float = 1) -> str:
    """Return a time on a graph: `10:31:00`, `22 Nov 10:31`, or `02:15:00+01:00` in the repeated hour in autumn.

    Args:
        at_ns: The time.
        zone: The time zone. None and the relative style are local time.
        with_day: Begin with the day.
        step_s: The resolution. From 60 on, seconds are left out; below 1, milliseconds are added.
    """
    clock = minute_text(at_ns, zone) if step_s >= 60 else time_text(at_ns, zone, digits=0 if step_s >= 1 else 3)
    return (f"{day_text(at_ns, zone)} " if with_day else "") + clock


class TimeFormatter:
    """Formats the times of one report. Its range decides whether times need a date or a UTC offset.

    Args:
        zone: The time zone; None for local time.
        since_ns: The start of the report.
        until_ns: The end of the report.
    """

    def __init__(self, zone: tzinfo | None, since_ns: EpochNs, until_ns: EpochNs) -> None:
        self.zone = zone
        self._since_ns = since_ns
        self._until_ns = until_ns
        first = self.moment(since_ns)
        last = self.moment(until_ns)
        self._has_offsets = first.utcoffset() != last.utcoffset()
        if first.date() == last.date():
            self._date = ""
        elif first.year != last.year:
            self._date = "%Y-%m-%d "
        else:
            self._date = "%m-%d "

    @property
    def zone_name(self) -> str:
        """`UTC` or `Europe/Berlin (UTC+01:00)`, with both offsets if the clocks change within the range."""
        first, last = (_offset(self.moment(at_ns)) for at_ns in (self._since_ns, self._until_ns))
        name = "" if self.zone is None else str(self.zone)
        if name == "UTC":
            return name
        offsets = first if first == last else f"{first}, later {last}"
        if "/" not in name:
            return f"local time ({offsets})" if self.zone is None else offsets
        return f"{name} ({offsets})"

    def moment(self, at_ns: EpochNs) -> datetime:
        """Convert a time to an aware `datetime` in the report's zone."""
        return moment(at_ns, self.zone)

    def time(self, at_ns: EpochNs, digits: int = 3) -> str:
        """Return a time like `12:03:04.120`, with the date if the report's range spans several days.

        If the clocks change within the range, each time has its UTC offset, because one hour occurs twice.

        Args:
            at_ns: The time.
            digits: The number of digits after the second, from 0 to 9.
        """
        text = time_text(at_ns, self.zone, digits=digits, with_zone=self._has_offsets)
        return self.moment(at_ns).strftime(self._date) + text

    def full(self, at_ns: EpochNs) -> str:
        """Format a time in the report's zone, like `2026-11-26 12:03:04.120 UTC`."""
        return date_time_text(at_ns, self.zone, digits=3, with_zone=True)

    def span(self) -> str:
        """Return the range as a title: `23 December 2026, 03:10 to 03:26 UTC`.

        If the clocks change within the range, both times have their UTC offset.
        """
        first = self.moment(self._since_ns)
        last = self.moment(self._until_ns)
        clock = "%H:%M" if self._until_ns - self._since_ns >= 300 * NS else "%H:%M:%S"
        end = (
            f"{last:{clock}}"
            if first.date() == last.date()
            else f"{last.day} {_MONTHS[last.month - 1]} {last.year}, {last:{clock}}"
        )
        year = "" if first.date() != last.date() and first.year == last.year else f" {first.year}"
        since = f"{first.day} {_MONTHS[first.month - 1]}{year}, {first:{clock}}"
        if self._has_offsets:
            since += f" {_offset(first)}"
        return f"{since} to {end} {_offset(last)}"

    def machine(self, at_ns: EpochNs) -> str:
        """Format a time as RFC 3339, for the `datetime` attribute of HTML."""
        return self.moment(at_ns).isoformat(timespec="milliseconds")


def _offset(at: datetime, zone: Zone = None) -> str:
    """Return `UTC` or `UTC+02:00`. The window's local time always has an offset, which shows the style."""
    offset = at.strftime("%z")
    is_utc = offset == "+0000" and zone not in (TimeStyle.LOCAL, TimeStyle.RELATIVE)
    return "UTC" if is_utc else f"UTC{offset[:3]}:{offset[3:5]}"
