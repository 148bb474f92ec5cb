"""The `--since`, `--until`, `--for` and `--utc` options.

Parsing is implemented in `core/recordings/time_parser.py`, which is shared with the GUI.
"""

import sys
from dataclasses import dataclass
from datetime import UTC, tzinfo
from functools import wraps
from typing import Any, Final

import click

from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.cli.options import Callback, Decorator
from helios_desktop.cli.output import print_message
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.recordings.time_parser import (
    DateAndTime,
    Instant,
    TimeOfDay,
    TimeParseError,
    parse_instant,
    parse_span,
    resolve_bounds,
)
from helios_desktop.core.text.formatting import log_time_text, time_text
from helios_protocol.timestamps import NS


@dataclass(frozen=True)
class TimeRange:
    """A time range from `since` (inclusive) to `until` (exclusive). None means unbounded.

    `now_ns` is set for a cluster's history, which should go on until now, whereas a recording ends with its data.
    """

    since: Instant | None = None
    until: Instant | None = None
    now_ns: int | None = None

    def asked(self, resolved: TimeWindow) -> TimeWindow:
        """Return the range in which unrecorded time is a gap, given the times that the options resolve to."""
        if resolved.since_ns is not None and resolved.until_ns is None:
            return TimeWindow(resolved.since_ns, self.now_ns)
        return TimeWindow(resolved.since_ns, resolved.until_ns)

    @property
    def is_open(self) -> bool:
        """Whether the range is unbounded at both ends."""
        return self.since is None and self.until is None


WHOLE_RECORDING: Final = TimeRange()


def instant(text: str) -> Instant:
    """Parse a `--since` or `--until` value. Raises `click.BadParameter`.

    Accepts a timestamp (`2024-01-15T10:30:00Z`), a time of day (`10:30`) or a relative time (`30m`, `-30m`).
    """
    try:
        return parse_instant(text)
    except TimeParseError as error:
        raise click.BadParameter(str(error)) from None


def resolve_and_report(
    bounds: TimeRange, first_ns: int, last_ns: int, zone: tzinfo | None, *, is_quiet: bool = False
) -> tuple[int | None, int | None]:
    """Convert `--since` and `--until` to timestamps with `resolve_bounds`. Raises `CommandError`.

    If the user gave no time zone, report the assumed date and zone on stderr, unless `is_quiet` is set.
    """
    try:
        since_ns, until_ns = resolve_bounds(bounds.since, bounds.until, first_ns, last_ns, zone)
    except TimeParseError as error:
        raise CommandError(ExitCode.USAGE, str(error)) from None

    for given, at_ns in ((bounds.since, since_ns), (bounds.until, until_ns)):
        is_assumed = isinstance(given, DateAndTime) or (isinstance(given, TimeOfDay) and given.zone is None)
        if at_ns is not None and is_assumed and not is_quiet:
            name = "local time" if zone is None else zone
            print_message(sys.stderr, f"reading {time_text(at_ns, zone)} as {name}: {log_time_text(at_ns, zone)}")

    if since_ns is not None and until_ns is not None and since_ns >= until_ns:
        raise CommandError(ExitCode.USAGE, "--until must be later than --since.")
    return since_ns, until_ns


def span_ns(text: str) -> int:
    """Parse a duration such as `90` or `1h30m` into nanoseconds."""
    try:
        return parse_span(text)
    except TimeParseError as error:
        raise click.BadParameter(str(error)) from None


def seconds(text: str) -> float:
    """Parse a duration such as `90` or `1h30m` into seconds."""
    return span_ns(text) / NS


def for_s(help_text: str) -> Decorator:
    """Return a decorator that adds `--for S`. The command receives the value as `for_s` (None if omitted)."""
    return click.option("--for", "for_s", metavar="S", type=seconds, help=help_text)


def utc(help_text: str) -> Decorator:
    """Return a decorator that adds `--utc`. The command receives `zone`, which is UTC or None for local time."""

    def zone(_context: click.Context, _option: click.Parameter, is_utc: bool) -> tzinfo | None:
        return UTC if is_utc else None

    return click.option("--utc", "zone", is_flag=True, callback=zone, help=help_text)


_since: Final = click.option(
    "--since",
    metavar="T",
    type=instant,
    help="Start time: a time of day (the most recent 10:30), a timestamp (2024-01-15T10:30:00+01:00), or an age "
    "(30m, counted back from now or from a recording's end).",
)
_until: Final = click.option(
    "--until",
    metavar="T",
    type=instant,
    help="End time: like --since, or now. A time of day means its first occurrence after the start.",
)


def since_until(callback: Callback) -> Callback:
    """Add `--since` and `--until` to a command, which receives them as a `TimeRange` named `bounds`."""

    @wraps(callback)
    def with_bounds(since: Instant | None, until: Instant | None, **values: Any) -> Any:
        return callback(bounds=TimeRange(since, until), **values)

    return _since(_until(with_bounds))
