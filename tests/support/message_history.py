"""A journal with many small chunks of periodic messages, for tests of searching them."""

from collections.abc import Collection, Iterable
from pathlib import Path

import pytest

from helios_desktop.core.journal import chunk
from helios_desktop.core.timeline.row import Row
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.timelines import journal_of


def write_statuses(path: Path, count: int, needles: Collection[int], errors: Collection[int] = ()) -> None:
    """Record numbered statuses, each with its own time.

    Those in `needles` contain the word "needle". Those in `errors` are followed by an error with that word.
    """
    driver = SpecDriver()
    for number in range(count):
        driver.wait(1)
        driver.frame(GATEWAY, "status", driver.data | {"commit_index": number}, mark="needle" * (number in needles))
        if number in errors:
            driver.frame(GATEWAY, "error", {"error": f"needle at commit {number},"})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(chunk, "MAX_LINES", 4)
        with journal_of(driver.observations, path):
            pass


def numbers_of(rows: Iterable[Row]) -> list[int]:
    """Return the number of each status or error."""
    return [int(row.text.partition("commit ")[2].partition(",")[0]) for row in rows]
