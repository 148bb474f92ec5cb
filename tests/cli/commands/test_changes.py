"""`changes`: differences between two points in time of a recording."""

import io
import json
from datetime import UTC
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from helios_desktop.cli.commands.changes import ChangesOptions, changes
from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.cli.time_options import TimeRange
from helios_desktop.core.recordings.time_arguments import BeforeEnd, Instant, TimeOfDay
from tests.core.export.story import NS, START_NS, story, write_journal


@pytest.fixture
def recorded(tmp_path: Path) -> Path:
    """Two sessions of a minute each, ten minutes apart. In the middle of the first, node2 becomes leader."""
    path = tmp_path / "a.helios"
    later = [replace(each, epoch=1, received_ns=each.received_ns + 600 * NS) for each in story(60)]
    write_journal(path, story(60, elections=(30,)), later)
    return path


async def changes_text(path: Path, since: Instant, until: Instant | None, *, as_json: bool = False) -> str:
    out = io.StringIO()
    options = ChangesOptions(as_json, UTC, TimeRange(since, until))
    assert await changes(path, options, out=out, err=io.StringIO()) == ExitCode.SUCCESS
    return out.getvalue()


async def test_changes_between_two_times_of_day(recorded: Path) -> None:
    lines = (await changes_text(recorded, TimeOfDay(10, 30, 20), TimeOfDay(10, 30, 50))).splitlines()
    assert lines[0].startswith("Before  2024-01-15 10:30:19.623 UTC  ")
    assert lines[1].startswith("After   2024-01-15 10:30:49.623 UTC  ")
    assert [line.split()[:6] for line in lines[3:6]] == [
        ["•", "Leader", "node1", "→", "node2", "no"],
        ["•", "Role", "node1", "Leader", "→", "Follower"],
        ["•", "Term", "5", "→", "6"],
    ]


async def test_changes_as_json(recorded: Path) -> None:
    record: dict[str, Any] = json.loads(
        await changes_text(recorded, START_NS + 20 * NS, START_NS + 50 * NS, as_json=True)
    )
    (term,) = (change for change in record["changes"] if change["field"] == "term")
    assert (term["before"], term["after"], term["severity"], term["node"]) == (5, 6, "notice", None)
    assert record["leadership"] == {"changes": 1, "leaderless_s": 0.0, "unknown_s": 0.0, "complete": True}
    assert "member" in record["unchanged"]


async def test_changes_at_a_time_in_a_gap_use_the_last_state_before(recorded: Path) -> None:
    text = await changes_text(recorded, TimeOfDay(10, 35), BeforeEnd(5 * NS))
    assert "Nothing was recorded at 2024-01-15 10:35:00.000 UTC; showing the last state before it." in text
    assert "Before  2024-01-15 10:31:00.123 UTC" in text


async def test_changes_since_before_the_recording_use_the_first_state(recorded: Path) -> None:
    text = await changes_text(recorded, START_NS - 600 * NS, START_NS + 20 * NS)
    assert "Waiting for the first status" not in text
    assert "UTC; showing the first state after it." in text


async def test_changes_of_an_empty_recording_are_an_error(tmp_path: Path) -> None:
    write_journal(tmp_path / "a.helios")
    with pytest.raises(CommandError, match="is empty"):
        await changes_text(tmp_path / "a.helios", BeforeEnd(NS), None)
