"""Edits of `settings.toml` apply, but the states that it passes through during a save do not."""

import math
from pathlib import Path

import pytest

from helios_desktop.core.config.settings import DEFAULTS
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.config.settings_follower import SETTLE_S, SettingsFollower
from helios_desktop.core.journal.retention import DAY_S

START = '[alerts]\ncommand = "page"\n[alerts.thresholds.prod]\n'
WHOLE = f"{START}lag = {{ above = 1000 }}\n"


class Follower(SettingsFollower):
    """Follows a file, by default with one threshold, on a fake clock."""

    def __init__(self, folder: Path, text: str = WHOLE) -> None:
        self.time_s = 0.0
        file = SettingsFile(folder)
        file.path.write_text(text)
        super().__init__(file, lambda: self.time_s)

    def wait(self, seconds: float) -> None:
        """Poll now and after `seconds`."""
        self.poll()
        self.time_s += seconds
        self.poll()

    def days_after(self, seconds: float) -> float:
        """Wait, and return for how many days the history is kept."""
        self.wait(seconds)
        return self.retention().age_s / DAY_S

    def graphs_after(self, seconds: float) -> list[str]:
        """Wait, and return the graphs that have a threshold."""
        self.wait(seconds)
        return list(self.content[0].alerts.thresholds_of(["prod"]))


@pytest.mark.parametrize("text", ["", START[:15], START, WHOLE[:-5]])
def test_shortened_file_applies_only_if_it_stays(tmp_path: Path, text: str) -> None:
    follower = Follower(tmp_path)
    for _save in range(2):
        follower.file.path.write_text(text)
        assert (follower.graphs_after(SETTLE_S - 1), follower.is_waiting) == (["lag"], True)
        follower.file.path.write_text(WHOLE)
        assert (follower.graphs_after(60), follower.is_waiting) == (["lag"], False)

    follower.file.path.write_text(text)
    assert (follower.graphs_after(SETTLE_S), follower.is_waiting) == ([], False)


@pytest.mark.parametrize(("value", "days"), [("365", 365), ('"365"', math.inf)], ids=["valid", "invalid"])
def test_no_state_of_a_save_changes_the_retention(tmp_path: Path, value: str, days: float) -> None:
    whole = f'[window]\ntheme = "dark"\n[recording]\nkeep_days = {value}\n'
    follower = Follower(tmp_path, whole)

    for length in range(len(whole)):
        follower.file.path.write_text(whole[:length])
        assert follower.days_after(SETTLE_S - 1) == days, whole[:length]
        follower.file.path.write_text(whole)
        assert (follower.days_after(0), follower.is_waiting) == (days, False)

    follower.file.path.unlink()
    assert follower.days_after(SETTLE_S - 1) == days


def test_edited_retention_applies_once_it_stays_and_own_change_at_once(tmp_path: Path) -> None:
    follower = Follower(tmp_path, "[recording]\nkeep_days = 365\n")

    follower.file.path.write_text("[recording]\nkeep_days = 3\n")
    assert (follower.days_after(SETTLE_S - 1), follower.is_waiting) == (365, True)
    assert (follower.days_after(1), follower.is_waiting) == (3, False)

    follower.file.put(("recording", "keep_days"), 2)
    follower.poll(is_complete=True)
    assert follower.days_after(0) == 2


@pytest.mark.parametrize("text", ["[alerts]\nwebhook = 1\n", '[window]\ntheme = "dark"\n'], ids=["problem", "theme"])
def test_empty_file_applies_only_if_it_stays(tmp_path: Path, text: str) -> None:
    follower = Follower(tmp_path, text)
    content = follower.content
    follower.file.path.write_text("")

    follower.wait(SETTLE_S - 1)
    assert follower.content == content

    follower.wait(1)
    assert follower.content == (DEFAULTS, ())


def test_addition_and_own_removal_apply_at_once(tmp_path: Path) -> None:
    follower = Follower(tmp_path)
    follower.file.path.write_text(f"{WHOLE}term = {{ above = 9 }}\n")
    assert follower.graphs_after(0) == ["lag", "term"]

    follower.file.remove_threshold("prod", "lag")
    assert follower.poll(is_complete=True)
    assert follower.graphs_after(0) == ["term"]


@pytest.mark.parametrize("data", [WHOLE.encode("utf-16"), 200 * b"?\n"], ids=["utf-16", "not TOML"])
def test_unreadable_file_is_reported_and_keeps_the_alert_settings(tmp_path: Path, data: bytes) -> None:
    follower = Follower(tmp_path)
    follower.file.path.write_bytes(data)

    assert follower.graphs_after(60) == ["lag"]
    settings, problems = follower.content
    assert settings.alerts.command == "page"
    assert problems
