"""How reports and comparisons write times, durations and amounts."""

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from helios_desktop.core.model.timestamps import NS

UNKNOWN: Final = "—"
NO_BREAK_SPACE: Final = "\N{NO-BREAK SPACE}"
_MS: Final = 1_000_000


class Clock:
    """Formats the times of one report. A `zone` of None is local time."""

    def __init__(self, zone: tzinfo | None, since_ns: int, until_ns: int) -> None:
        self._zone = zone
        self._since_ns = since_ns
        self._until_ns = until_ns
        first, last = self.moment(since_ns), self.moment(until_ns)
        self._has_offsets = first.utcoffset() != last.utcoffset()
        self._date = "" if first.date() == last.date() else "%Y-%m-%d " if first.year != last.year else "%m-%d "

    @property
    def zone_name(self) -> str:
        """`UTC` or `Europe/Berlin (UTC+01:00)`, with both offsets if the clocks change within the range."""
        first, last = (_offset(self.moment(at_ns)) for at_ns in (self._since_ns, self._until_ns))
        name = "" if self._zone is None else str(self._zone)
        if name == "UTC":
            return name
        offsets = first if first == last else f"{first}, later {last}"
        if "/" not in name:
            return f"local time ({offsets})" if self._zone is None else offsets
        return f"{name} ({offsets})"

    def moment(self, at_ns: int) -> datetime:
        """Return the time as a `datetime` in the report's zone."""
        seconds, fraction = divmod(at_ns, NS)
        at = datetime.fromtimestamp(0, UTC) + timedelta(seconds=seconds, microseconds=fraction // 1000)
        return at.astimezone(self._zone)

    def time(self, at_ns: int, digits: int = 3) -> str:
        """Return `12:03:04.120`, with the date if the range spans several days. `digits` are those of the seconds.

        If the clocks change within the range, each time has its UTC offset, because one hour occurs twice.
        """
        at = self.moment(at_ns)
        offset = f" {_offset(at)}" if self._has_offsets else ""
        fraction = f".{at.microsecond // 10 ** (6 - digits):0{digits}d}" if digits else ""
        return f"{at:{self._date}%H:%M:%S}{fraction}{offset}"

    def full(self, at_ns: int) -> str:
        """Return `2026-11-26 12:03:04.120 UTC`."""
        at = self.moment(at_ns)
        return f"{at:%Y-%m-%d %H:%M:%S}.{at.microsecond // 1000:03d} {_offset(at)}"

    def span(self) -> str:
        """Return the range as a title: `23 December 2026, 03:10 to 03:26 UTC`.

        If the clocks change within the range, both times have their UTC offset.
        """
        first, last = self.moment(self._since_ns), self.moment(self._until_ns)
        clock = "%H:%M" if self._until_ns - self._since_ns >= 300 * NS else "%H:%M:%S"
        end = f"{last:{clock}}" if first.date() == last.date() else f"{last.day} {last:%B %Y}, {last:{clock}}"
        year = "" if first.date() != last.date() and first.year == last.year else f" {first.year}"
        since = f"{first.day} {first:%B}{year}, {first:{clock}}"
        if self._has_offsets:
            since += f" {_offset(first)}"
        return f"{since} to {end} {_offset(last)}"

    def machine(self, at_ns: int) -> str:
        """Return RFC 3339 for the `datetime` attribute of HTML."""
        return self.moment(at_ns).isoformat(timespec="milliseconds")

    def tick(self, at_ns: int, step_s: int) -> str:
        """Return the label of a tick on the time axis, without parts that are the same for all ticks."""
        at = self.moment(at_ns)
        if step_s >= 86_400:
            return f"{at:%m-%d}"
        date = "%m-%d " if self._date and not (at.hour or at.minute or at.second) else ""
        return f"{at:{date}%H:%M}" if step_s >= 60 else f"{at:{date}%H:%M:%S}"


def _offset(at: datetime) -> str:
    offset = at.strftime("%z")
    return "UTC" if offset == "+0000" else f"UTC{offset[:3]}:{offset[3:5]}"


def span_text(span_ns: int) -> str:
    """Return a duration like `<1 ms`, `420 ms`, `1.3 s`, `2 min 5 s`, `3 h 12 min` or `4 d 3 h`.

    Seconds are rounded, as in the summary of an incident.
    """
    if 0 < span_ns < _MS:
        return "<1 ms"
    if span_ns < 950 * _MS:  # from here on, it is rounded to 1.0 s
        return f"{max(0, span_ns) // _MS} ms"
    if span_ns < 60 * NS:
        return f"{span_ns / NS:.1f} s"
    minutes, seconds = divmod(span_ns // NS, 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return f"{days} d {hours} h"
    if hours:
        return f"{hours} h {minutes} min"
    return f"{minutes} min {seconds} s"


def count_text(count: int) -> str:
    """Return a number like `12 345`."""
    return f"{count:,}".replace(",", NO_BREAK_SPACE)


def latency_text(value_ms: float) -> str:
    """Return a latency like `820 µs`, `1.25 ms` or `1.2 s`."""
    if value_ms == 0:
        return f"0{NO_BREAK_SPACE}ms"
    if value_ms < 1:
        return f"{_three_digits(value_ms * 1000)}{NO_BREAK_SPACE}µs"
    if value_ms < 1000:
        return f"{_three_digits(value_ms)}{NO_BREAK_SPACE}ms"
    return f"{_three_digits(value_ms / 1000)}{NO_BREAK_SPACE}s"


def rate_text(rate_hz: float) -> str:
    """Return a rate like `12.5 /s`."""
    return f"{_three_digits(rate_hz)}{NO_BREAK_SPACE}/s"


def _three_digits(value: float) -> str:
    if value >= 1e9:
        return f"{value:.2g}"  # not a measurement, but a gateway can send it
    if value >= 999.5:
        return count_text(round(value))
    if value >= 99.95:
        return f"{value:.0f}"
    text = f"{value:.1f}" if value >= 9.995 else f"{value:.2f}"
    if not float(text):
        return f"{value:.1g}"
    return text.rstrip("0").rstrip(".") if "." in text else text
