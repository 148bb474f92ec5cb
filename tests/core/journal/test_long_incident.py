"""A journal that ends during a long series of elections."""

from pathlib import Path

import pytest

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import count_by_type
from helios_desktop.core.recordings.seek import run_ends
from helios_desktop.core.timeline.timeline import read_timeline
from tests.support.long_history import record_days

pytestmark = pytest.mark.slow


async def test_long_incident_is_rarely_rewritten_and_keeps_pauses(tmp_path: Path) -> None:
    elections = 260
    await record_days(tmp_path / "night", 1_800_000_000, 20 * elections + 10, lambda _second: "elections")

    with JournalReader(tmp_path / "night") as reader:
        (end,) = run_ends(reader, reader.runs())
        incidents = read_timeline(reader).incidents()
        assert count_by_type(reader)["incident_changed"] < 70

    assert end.open_incidents
    assert sum(len(incident.outages) for incident in incidents) == elections
