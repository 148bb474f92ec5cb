"""The options `--since`, `--until`, `--for` and `--utc`.

Their values are parsed in `core/recordings/time_arguments.py`, because the window accepts the same times.
"""

from dataclasses import dataclass
from datetime import UTC, tzinfo
from typing import Final

import click

from helios_desktop.cli.options import Decorator, combined
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.time_arguments import Instant, InstantError, parse_instant, parse_span


@dataclass(frozen=True)
class TimeRange:
    """A part of a recording: from `since` on, and before `until`. None means no limit."""

    since: Instant | None = None
    until: Instant | None = None

    @property
    def is_open(self) -> bool:
        """Whether there is no limit."""
        return self.since is None and self.until is None


WHOLE_RECORDING: Final = TimeRange()


def instant(text: str) -> Instant:
    """Parse a time like `2024-01-15T10:30:00Z`, `10:30` or `-30m`."""
    try:
        return parse_instant(text)
    except InstantError as error:
        raise click.BadParameter(str(error)) from None


def span_ns(text: str) -> int:
    """Return the nanoseconds of a duration like `90` or `1h30m`."""
    try:
        return parse_span(text)
    except InstantError as error:
        raise click.BadParameter(str(error)) from None


def seconds(text: str) -> float:
    """Return the seconds of a duration like `90` or `1h30m`."""
    return span_ns(text) / NS


def for_s(meaning: str) -> Decorator:
    """Return `--for S`, which is passed as `for_s`; None without it."""
    return click.option("--for", "for_s", metavar="S", type=seconds, help=meaning)


def utc(meaning: str) -> Decorator:
    """Return `--utc`, which is passed as `zone`; None means local time."""

    def zone(_context: click.Context, _option: click.Parameter, is_utc: bool) -> tzinfo | None:
        return UTC if is_utc else None

    return click.option("--utc", "zone", is_flag=True, callback=zone, help=meaning)


since_until: Final = combined(
    [
        click.option(
            "--since",
            metavar="T",
            type=instant,
            help="Start in a recording: a time like 2024-01-15T10:30:00+01:00, a time of day like 10:30, or a time "
            "before the end like -30m.",
        ),
        click.option("--until", metavar="T", type=instant, help="End in a recording, written like --since."),
    ]
)
