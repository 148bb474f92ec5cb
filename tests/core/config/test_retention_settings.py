"""Only a limit that a valid, completely saved file names can delete history."""

import math
import os
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.config import retention_settings, settings_follower
from helios_desktop.core.config.settings_follower import SETTLE_S
from helios_desktop.core.journal.retention import DAY_S, GIB, RetentionLimits
from tests.support.settings import Follower

WHOLE = "[recording]\nfree_gb = 4\nlargest_gb = 20\nkeep_days = 365\n"
DAYS = "recording", "keep_days"


def limits_after(seconds: float, follower: Follower) -> tuple[float, float] | None:
    """Return the days and GB to keep after `seconds`, or None if nothing may be deleted."""
    follower.wait(seconds)
    limits = follower.retention()
    if limits.age_s == math.inf and limits.size_bytes > 10**18:
        return None
    return limits.age_s / DAY_S, limits.size_bytes / GIB


def test_limits_apply_once_the_file_has_settled(tmp_path: Path) -> None:
    follower = Follower(tmp_path, WHOLE)

    assert limits_after(SETTLE_S - 1, follower) is None
    assert limits_after(1, follower) == (365, 20)
    assert follower.retention().free_bytes == 4 * GIB


def test_defaults_apply_if_no_limit_was_ever_named(tmp_path: Path) -> None:
    follower = Follower(tmp_path, None)
    follower.wait(SETTLE_S)

    assert follower.retention() == RetentionLimits()
    assert not (tmp_path / "journals").exists()


@pytest.mark.parametrize("error", ["keep_days = 3d", "keep_day = 30"])
def test_error_deletes_nothing_and_keeps_the_reserve(tmp_path: Path, error: str) -> None:
    follower = Follower(tmp_path, WHOLE)
    follower.file.path.write_text(f"[recording]\n{error}\n")

    assert limits_after(60, follower) is None
    assert follower.retention().free_bytes == 4 * GIB


@pytest.mark.parametrize(
    "entry", ["term = 5ms", "term = { above = 5ms }", 'term = { above = "5" }', "term = { above = 5"]
)
def test_invalid_threshold_does_not_suspend_retention(tmp_path: Path, entry: str) -> None:
    follower = Follower(tmp_path, f"[recording]\nkeep_days = 3\n[alerts.thresholds.orders]\n{entry}\n")

    assert limits_after(600, follower) == (3, 2)
    assert follower.problems
    assert not follower.retention_problem
    assert not follower.is_complete()

    follower.file.path.write_text(f"[alerts.thresholds.orders]\n{entry}\n")
    assert limits_after(SETTLE_S, follower) == (9, 2)


@pytest.mark.parametrize(
    "text",
    [
        "[alerts.thresholds.a:1]\nterm = { above = 5 }\nkeep_days = 365\n",
        "[alerts.thresholds.orders]\nterm = { above = 5\n[recording]\nkeep_days = 365\n",
        "[alerts.thresholds.orders]\nterm = { above = 5 }\nkeep-day = 365\n",
        '[recording]\nkeep_days = "365"\n[alerts.thresholds.orders]\n' + "".join(f"g{n} = 5\n" for n in range(60)),
    ],
    ids=["skipped table", "open brace", "misspelled", "many errors"],
)
def test_invalid_threshold_cannot_hide_a_limit(tmp_path: Path, text: str) -> None:
    assert limits_after(60, Follower(tmp_path, text)) in (None, (365, 2))


def test_suspension_is_announced_after_ten_minutes(tmp_path: Path) -> None:
    follower = Follower(tmp_path, WHOLE)
    follower.wait(3600)
    follower.file.path.write_text("[recording]\nkeep_days = 3d\n")

    follower.wait(599)
    assert not follower.retention_warning
    follower.wait(1)
    assert follower.retention_warning == "No history is deleted while settings.toml has errors."

    follower.file.path.write_text(WHOLE)
    follower.wait(SETTLE_S)
    assert not follower.retention_warning


def test_half_written_file_deletes_nothing_and_lowers_no_remembered_limit(tmp_path: Path) -> None:
    follower = Follower(tmp_path, WHOLE)
    follower.wait(SETTLE_S)

    for length in range(len(WHOLE)):
        follower.file.path.write_text(WHOLE[:length])
        assert limits_after(SETTLE_S - 1, follower) is None, WHOLE[:length]
    follower.file.path.unlink()

    assert limits_after(SETTLE_S, Follower(tmp_path, None)) == (365, 20)


@pytest.mark.parametrize("text", [None, "", '[alerts]\ncommand = "page"\n'], ids=["renamed", "emptied", "replaced"])
def test_default_never_lowers_a_limit(tmp_path: Path, text: str | None) -> None:
    running = Follower(tmp_path, WHOLE)
    running.poll()  # even the shortest run remembers the limits
    running.file.path.unlink()

    assert limits_after(SETTLE_S, Follower(tmp_path, text)) == (365, 20)
    assert limits_after(SETTLE_S, running) == (365, 20)
    assert running.settings.recording.keep_days == 365
    assert running.settings.recording.free_gb == 0.02


def test_default_can_raise_a_limit(tmp_path: Path) -> None:
    follower = Follower(tmp_path, "[recording]\nkeep_days = 3\nlargest_gb = 0.5\n")
    assert limits_after(SETTLE_S, follower) == (3, 0.5)

    follower.file.path.unlink()

    assert limits_after(SETTLE_S, follower) == (9, 2)


@pytest.mark.parametrize("days", [3, 9])
def test_own_edit_lowers_a_limit_once_it_has_settled(tmp_path: Path, days: int) -> None:
    follower = Follower(tmp_path, WHOLE)
    follower.wait(SETTLE_S)

    follower.file.put(DAYS, days)

    assert limits_after(SETTLE_S - 1, follower) is None
    assert follower.settings.recording.keep_days == days
    assert limits_after(1, follower) == (days, 20)
    follower.file.path.unlink()
    assert limits_after(SETTLE_S, Follower(tmp_path, None)) == (9, 20)


def test_limits_belong_to_the_journal_folder(tmp_path: Path) -> None:
    without_file = Follower(tmp_path / "other", None, journals=tmp_path / "journals")
    elsewhere = Follower(tmp_path / "other", None)
    assert limits_after(SETTLE_S, without_file) == (9, 2)

    Follower(tmp_path, WHOLE).poll()

    assert limits_after(0, without_file) == (365, 20)
    assert limits_after(SETTLE_S, elsewhere) == (9, 2)


def test_two_files_do_not_fight_over_one_journal_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    longer = Follower(tmp_path, WHOLE)
    shorter = Follower(tmp_path / "other", "[recording]\nkeep_days = 30\n", journals=tmp_path / "journals")
    write = Mock(wraps=retention_settings.write_atomically)
    monkeypatch.setattr(retention_settings, "write_atomically", write)

    for follower in 3 * (longer, shorter):
        follower.wait(SETTLE_S)
    longer.file.path.unlink()

    assert write.call_count == 2
    assert limits_after(SETTLE_S, longer) == (365, 20)


def test_limits_are_stored_once_the_disk_has_room(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    follower = Follower(tmp_path, WHOLE)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(retention_settings, "write_atomically", Mock(side_effect=OSError(28, "No space left")))
        follower.wait(SETTLE_S)
        follower.file.path.unlink()
        assert limits_after(SETTLE_S, follower) == (365, 20)
    follower.poll()

    assert limits_after(SETTLE_S, Follower(tmp_path, None)) == (365, 20)
    assert caplog.text.count("No space left") == 1


@pytest.mark.parametrize(
    "data", [b"", b'{"keep_days": "365"}', b'{"keep_days": 1.5}', b'{"keep_days": 99999}', b"\xff"]
)
def test_damaged_memory_deletes_nothing(tmp_path: Path, data: bytes, caplog: pytest.LogCaptureFixture) -> None:
    Follower(tmp_path, WHOLE).poll()
    path = tmp_path / "journals" / retention_settings.FILE
    path.write_bytes(data)
    follower = Follower(tmp_path, "[recording]\nkeep_days = 30\n")

    assert limits_after(60, follower) is None
    assert path.read_bytes() == data
    assert "No history is deleted" in caplog.text
    path.unlink()
    assert limits_after(0, follower) == (30, 2)


@pytest.mark.parametrize(
    ("text", "age_s", "deletes"),
    [(WHOLE, SETTLE_S + 1, True), (WHOLE, SETTLE_S - 1, False), (None, SETTLE_S + 1, True), (None, 1, False)],
)
def test_launch_counts_the_time_since_the_save(tmp_path: Path, text: str | None, age_s: float, deletes: bool) -> None:
    path = Follower(tmp_path, text).file.path
    changed_s = (path if text else tmp_path).stat().st_mtime
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(settings_follower, "time", Mock(time=lambda: changed_s + age_s))
        follower = Follower(tmp_path, None)

    assert (follower.retention().age_s < math.inf) is deletes


@pytest.mark.skipif(os.name == "nt", reason="Windows has no time of the last status change")
@pytest.mark.parametrize("date_s", [0, 4e9], ids=["copied with its date", "from the future"])
def test_wrong_date_neither_skips_nor_prolongs_the_wait(tmp_path: Path, date_s: float) -> None:
    os.utime(Follower(tmp_path, WHOLE).file.path, (date_s, date_s))
    follower = Follower(tmp_path, None)

    assert limits_after(0, follower) is None
    assert limits_after(SETTLE_S, follower) == (365, 20)
