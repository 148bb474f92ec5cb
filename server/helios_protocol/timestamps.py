"""Parse and format RFC 3339 timestamps and Go durations as integer nanoseconds.

Messages keep the original strings, which are parsed on demand. `datetime` alone is not enough, because it only has
microsecond precision.

Durations come in two formats. Go's `Duration.String()` returns `24h30m0s`, `1m20.95963149s`, `350ms` or `12.345µs`.
The Go gateway's uptime statistics use `1d4h5s`, which omits zero components and is truncated to seconds.
"""

import re
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from enum import Enum, auto
from functools import lru_cache
from typing import Annotated, Final


class TimeKind(Enum):
    """Kind of nanosecond value, which determines how the value is adjusted when the local clock is corrected."""

    INSTANT = auto()
    DURATION = auto()
    OFFSET = auto()


# These and any alias that contains them are plain assignments: a `type` statement hides the kind from `get_args`.
EpochNs = Annotated[int, TimeKind.INSTANT]
"""A point in time, in nanoseconds since the Unix epoch."""
DurationNs = Annotated[int, TimeKind.DURATION]
"""A duration in nanoseconds."""
OffsetNs = Annotated[int, TimeKind.OFFSET]
"""A clock offset (remote minus local) in nanoseconds."""

_RFC3339 = re.compile(
    r"(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(?:([Zz])|([+-])(\d\d):?(\d\d))\Z", re.ASCII
)
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
NS: Final = 1_000_000_000
NS_PER_MS: Final = 1_000_000
MINUTE_NS: Final = 60 * NS
DAY_NS: Final = 86_400 * NS
MAX_TIME_NS: Final = 2**62
"""Upper bound for user-entered timestamps and durations.

As a timestamp, this value falls in the year 2116. As a duration, it is about 146 years.
"""
ZERO_TIME_S = -62_135_596_800
"""Go's zero time (0001-01-01T00:00:00Z) in Unix seconds. Gateways use it to mean "never"."""


def parse_timestamp(text: str) -> EpochNs | None:
    """Parse an RFC 3339 timestamp with an offset. Return None for invalid input or Go's zero time."""
    match = _RFC3339.match(text.strip())
    if match is None:
        return None

    year, month, day, hour, minute, second, fraction, _, sign, offset_h, offset_m = match.groups()
    try:
        # A leap second rolls over into the next minute, as in Unix time.
        whole = datetime(int(year), int(month), int(day), int(hour), int(minute), tzinfo=UTC) - _EPOCH
    except ValueError:
        return None
    if int(second) > 60:
        return None

    seconds = whole.days * 86_400 + whole.seconds + int(second)
    if sign:
        if int(offset_h) > 23 or int(offset_m) > 59:
            return None
        offset = int(offset_h) * 3600 + int(offset_m) * 60
        seconds += offset if sign == "-" else -offset
    if seconds <= ZERO_TIME_S:
        return None
    return seconds * NS + int((fraction or "").ljust(9, "0")[:9])


def parse_unix(unix_s: int | None) -> int | None:
    """Convert Unix seconds to nanoseconds, or return None if the time is unset.

    The time is unset if `unix_s` is None or is no later than Go's zero time (year 1).
    """
    return None if unix_s is None or unix_s <= ZERO_TIME_S else unix_s * NS


def format_timestamp(at_ns: EpochNs, digits: int = 9) -> str:
    """Format a time as an RFC 3339 timestamp in UTC, such as `2026-11-23T10:31:00.123Z`.

    `digits` is the number of decimal places, from 0 to 9. Further digits are truncated.
    """
    seconds, fraction = divmod(at_ns, NS)
    # Avoid `fromtimestamp`, which fails after the year 3000 on Windows.
    text = (_EPOCH + timedelta(0, seconds)).strftime("%Y-%m-%dT%H:%M:%S")
    if digits:
        text += f".{fraction:09d}"[: digits + 1]
    return text + "Z"


_UNITS_NS = {
    "d": 86_400 * NS,
    "h": 3_600 * NS,
    "m": 60 * NS,
    "s": NS,
    "ms": 10**6,
    "us": 10**3,
    "µs": 10**3,  # U+00B5, as Go writes it
    "μs": 10**3,  # U+03BC, as some keyboards write it
    "ns": 1,
}
_PART = r"(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|μs|ms|d|h|m|s)"
_DURATION = re.compile(rf"([+-]?)((?:{_PART})+)\Z", re.ASCII)
_PARTS = re.compile(r"(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|μs|ms|d|h|m|s)", re.ASCII)
_WHOLE_UNITS = re.compile(r"(?:(\d{1,6})h)?(?:(\d{1,6})m)?(?:(\d{1,6})s)?\Z", re.ASCII)
"""Fast-path pattern for the most common durations: whole hours, minutes and seconds, such as `24h30m0s`."""
_PLAIN_NUMBER = re.compile(r"[+-]?\d+(?:\.\d*)?\Z", re.ASCII)


@lru_cache(maxsize=64)  # each string is parsed for its own message, and again for comparison with the next
def parse_duration(text: str) -> int | None:
    """Parse a Go duration such as `1m20.5s` or `1d4h`.

    A number without a unit is in nanoseconds, like a `time.Duration` in JSON.

    Returns:
        The duration truncated to nanoseconds, or None if it is invalid or overflows Go's int64.
    """
    usual = _WHOLE_UNITS.match(text)
    if usual is not None and text:
        hours, minutes, seconds = usual.groups("0")
        return (int(hours) * 3_600 + int(minutes) * 60 + int(seconds)) * NS
    text = text.strip()
    if _PLAIN_NUMBER.match(text):
        return _in_range(int(Decimal(text)))
    match = _DURATION.match(text)
    if match is None:
        return None
    total = 0
    for number, unit in _PARTS.findall(match[2]):
        # Decimal is exact but slow, and most parts are integers.
        is_whole = "." not in number and len(number) < 19
        total += int(number) * _UNITS_NS[unit] if is_whole else int(Decimal(number) * _UNITS_NS[unit])
    return _in_range(-total if match[1] == "-" else total)


def _in_range(duration_ns: int) -> int | None:
    """Return the duration, or None if it overflows Go's int64.

    Without this check, untrusted input could produce an integer that is too large for Python to convert to a string.
    """
    return duration_ns if -(1 << 63) <= duration_ns < 1 << 63 else None


def format_duration(duration_ns: int) -> str:
    """Format a duration like Go's `Duration.String()`, such as `1.5s` or `26h0m0s`. The largest unit is hours."""
    if duration_ns == 0:
        return "0s"

    sign = "-" if duration_ns < 0 else ""
    rest = abs(duration_ns)
    if rest < 10**3:
        return f"{sign}{_fraction(rest, 1)}ns"
    if rest < 10**6:
        return f"{sign}{_fraction(rest, 10**3)}µs"
    if rest < NS:
        return f"{sign}{_fraction(rest, 10**6)}ms"

    minutes, rest = divmod(rest, 60 * NS)
    hours, minutes = divmod(minutes, 60)
    seconds = _fraction(rest, NS)
    if hours:
        return f"{sign}{hours}h{minutes}m{seconds}s"
    return f"{sign}{minutes}m{seconds}s" if minutes else f"{sign}{seconds}s"


def _fraction(number: int, size: int) -> str:
    whole, rest = divmod(number, size)
    if not rest:
        return str(whole)
    return f"{whole}.{str(rest).rjust(len(str(size)) - 1, '0').rstrip('0')}"


def timestamp_or_none(at_ns: EpochNs | None) -> str | None:
    """Format a time as RFC 3339 in UTC, passing None through."""
    return None if at_ns is None else format_timestamp(at_ns)
