"""Tests for the choice of the two ranges of a comparison."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from helios_desktop.core.comparison.ranges import Against, around_note, range_choices
from helios_desktop.core.journal.notes import new_note
from helios_protocol.timestamps import NS

HOUR = 3_600 * NS
DAY = 24 * HOUR
NOW = 1_800_000_000 * NS
ALWAYS = 0, 2 * NOW
BERLIN = ZoneInfo("Europe/Berlin")


@pytest.mark.parametrize(
    ("length", "missing"), [(DAY, set()), (2 * DAY, {Against.DAY}), (8 * DAY, {Against.DAY, Against.WEEK})]
)
def test_ranges_are_equally_long_and_never_overlap(length: int, missing: set[Against]) -> None:
    choices = range_choices((NOW - length, NOW), ALWAYS, UTC)

    assert set(Against) - choices.keys() == missing
    assert choices.pop(Against.WITHIN).is_within
    for before, after in choices.values():
        assert before[1] - before[0] == after[1] - after[0] == length
        assert before[1] <= after[0]


@pytest.mark.parametrize(
    ("month", "day", "shift_h", "length_h"), [(3, 28, 23, 23), (10, 31, 25, 24), (1, 8, 24, 24)], ids=str
)
def test_day_earlier_begins_at_the_same_local_time(month: int, day: int, shift_h: int, length_h: int) -> None:
    noon = round(datetime(2027, month, day, 12, tzinfo=BERLIN).timestamp()) * NS

    pair = range_choices((noon, noon + DAY), ALWAYS, BERLIN)[Against.DAY]

    assert (noon - pair.before[0], pair.length_ns) == (shift_h * HOUR, length_h * HOUR)


def test_range_is_cut_to_what_was_recorded() -> None:
    pair = range_choices((NOW - DAY, NOW + DAY), (NOW - 2 * HOUR, NOW), UTC)[Against.WITHIN]

    assert pair.after == (NOW - 2 * HOUR, NOW)


@pytest.mark.parametrize(("before", "after", "length"), [(DAY, DAY, HOUR), (DAY, 600, 600), (300, DAY, 300)])
def test_note_has_up_to_an_hour_on_each_side(before: int, after: int, length: int) -> None:
    note = new_note("Deploy", NOW, NOW, until_ns=NOW + 50)

    pair = around_note(note, (NOW - before, NOW + 50 + after))

    assert pair == ((NOW - length, NOW), (NOW + 50, NOW + 50 + length))
