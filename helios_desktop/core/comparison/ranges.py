"""Choose the two ranges of a comparison. They are always equally long, and never overlap."""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from enum import StrEnum
from typing import Final, NamedTuple

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.text.formatting import Zone, moment, zone_of
from helios_protocol.timestamps import NS, DurationNs

MIN_LENGTH_NS: Final = 120 * NS
_AROUND_NOTE_NS: Final = 3_600 * NS
_DAY_NS: Final = 86_400 * NS
_SLACK_NS: Final = 60 * NS
"""Amount by which a range may differ from a whole number of days, and still count as that."""


class Against(StrEnum):
    """What a range is compared with, in order of preference: "just before" would call every daily wave a change."""

    DAY = "1 day earlier"
    BEFORE = "Just before"
    HALVES = "Halves"
    WEEK = "1 week earlier"


class RangePair(NamedTuple):
    """The earlier and the later range."""

    before: RangeNs
    after: RangeNs

    @property
    def length_ns(self) -> DurationNs:
        """The length of each range."""
        return self.after[1] - self.after[0]


def range_choices(shown: RangeNs, recorded: RangeNs, zone: Zone, note: Note | None = None) -> dict[Against, RangePair]:
    """Return the comparisons that the part of `shown` within `recorded` allows, or else the time after `note`."""
    if note is None:
        since_ns = max(shown[0], recorded[0])
        until_ns = max(since_ns, min(shown[1], recorded[1]))
        half_ns = (until_ns - since_ns) // 2
        adjacent = RangePair((2 * since_ns - until_ns, since_ns), (since_ns, until_ns))
        halves = RangePair((since_ns, since_ns + half_ns), (until_ns - half_ns, until_ns))
    else:
        adjacent = around_note(note, recorded)
        halves = None

    pairs = {
        Against.DAY: _days_earlier(adjacent.after, 1, zone),
        Against.WEEK: _days_earlier(adjacent.after, 7, zone),
        Against.BEFORE: adjacent,
        Against.HALVES: halves,
    }
    return {against: pair for against, pair in pairs.items() if pair is not None}


def around_note(note: Note, within: RangeNs) -> RangePair:
    """Return up to an hour on each side of a note."""
    end_ns = note.until_ns or note.at_ns
    length_ns = max(0, min(_AROUND_NOTE_NS, note.at_ns - within[0], within[1] - end_ns))
    return RangePair((note.at_ns - length_ns, note.at_ns), (end_ns, end_ns + length_ns))


def summary_choices(span: RangeNs, notes: Sequence[Note], zone: Zone) -> Iterator[RangePair]:
    """Yield the comparisons for the summary of a range with these notes, best first."""
    if notes:
        yield around_note(notes[-1], span)
        return
    last_day = span[1] - _DAY_NS, span[1]
    for days in range(min(7, (last_day[0] - span[0] + _SLACK_NS) // _DAY_NS), 0, -1):
        yield from filter(None, [_days_earlier(last_day, days, zone)])


def _days_earlier(after: RangeNs, days: int, zone: Zone) -> RangePair | None:
    """Pair a range with the one that begins at the same local time, or return None if it is longer than `days`."""
    since_ns, until_ns = after
    if until_ns - since_ns > days * _DAY_NS + _SLACK_NS:
        return None

    start = moment(since_ns, zone)
    earlier = (start.replace(tzinfo=None) - timedelta(days)).replace(tzinfo=zone_of(zone))
    shift_ns = round(start.timestamp() - earlier.timestamp()) * NS
    length_ns = min(until_ns - since_ns, shift_ns)  # when the clocks go forward, a day has 23 hours
    return RangePair((since_ns - shift_ns, since_ns - shift_ns + length_ns), (since_ns, since_ns + length_ns))
