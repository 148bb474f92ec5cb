"""Retention settings are applied, and neither an error in the file nor a save deletes recorded data."""

import math
import os
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.config import retention_settings
from helios_desktop.core.config.retention_settings import read_retention
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.config.settings_follower import SETTLE_S
from helios_desktop.core.journal.retention import DAY_S, GIB, RetentionLimits

WHOLE = "[recording]\nfree_gb = 4\nlargest_gb = 0.5\nkeep_days = 365\n"


@pytest.fixture
def file(tmp_path: Path) -> SettingsFile:
    file = SettingsFile(tmp_path)
    file.path.write_text(WHOLE)
    return file


def limits_after(seconds: float, file: SettingsFile, changed: Path | None = None) -> RetentionLimits:
    """Read the limits at this time after the last change of `changed`, which defaults to the file."""
    status = (changed or file.path).stat()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(retention_settings, "time", Mock(time=lambda: max(status.st_mtime, status.st_ctime) + seconds))
        return read_retention(file)


def deletes_nothing(limits: RetentionLimits) -> bool:
    return limits.age_s == math.inf and limits.size_bytes > 10**18


def test_settings_apply_once_the_file_has_settled(file: SettingsFile) -> None:
    assert limits_after(SETTLE_S + 1, file) == RetentionLimits(365 * DAY_S, GIB // 2, 4 * GIB)


def test_invalid_file_deletes_nothing_and_keeps_the_reserve(file: SettingsFile) -> None:
    file.path.write_text(WHOLE.replace("365", '"365"'))

    limits = limits_after(SETTLE_S + 1, file)

    assert deletes_nothing(limits)
    assert limits.free_bytes == 4 * GIB


def test_invalid_threshold_leaves_the_limits_in_effect(file: SettingsFile) -> None:
    file.path.write_text(f"{WHOLE}[alerts.thresholds.orders]\nterm = 5ms\n")
    assert limits_after(SETTLE_S + 1, file).age_s == 365 * DAY_S


def test_half_written_file_deletes_nothing(file: SettingsFile) -> None:
    for length in range(len(WHOLE)):
        file.path.write_text(WHOLE[:length])
        assert deletes_nothing(limits_after(SETTLE_S - 1, file)), WHOLE[:length]


@pytest.mark.skipif(os.name == "nt", reason="Windows has no time of the last status change")
def test_copy_with_an_old_date_must_settle_too(file: SettingsFile) -> None:
    os.utime(file.path, (0, 0))
    assert deletes_nothing(limits_after(SETTLE_S - 1, file))


def test_date_in_the_future_does_not_stop_retention(file: SettingsFile) -> None:
    assert limits_after(-DAY_S, file).age_s == 365 * DAY_S


@pytest.mark.parametrize("folder", [".", "removed/too"])
def test_missing_file_gives_the_defaults_only_if_it_stays_away(tmp_path: Path, folder: str) -> None:
    file = SettingsFile(tmp_path / folder)

    assert deletes_nothing(limits_after(SETTLE_S - 1, file, tmp_path))
    assert limits_after(SETTLE_S + 1, file, tmp_path) == RetentionLimits()
