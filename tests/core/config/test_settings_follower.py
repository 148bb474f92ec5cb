"""Edits of `settings.toml` apply, but the states that it passes through during a save do not."""

from pathlib import Path

import pytest

from helios_desktop.core.config.settings import DEFAULTS
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.config.settings_follower import SETTLE_S, SettingsFollower

START = '[alerts]\ncommand = "page"\n[alerts.thresholds.prod]\n'
WHOLE = f"{START}lag = {{ above = 1000 }}\n"


class Follower(SettingsFollower):
    """Follows a file, by default with one threshold, on a fake clock."""

    def __init__(self, folder: Path, text: str = WHOLE) -> None:
        self.time_s = 0.0
        file = SettingsFile(folder)
        file.path.write_text(text)
        super().__init__(file, lambda: self.time_s)

    def graphs_after(self, seconds: float) -> list[str]:
        """Poll now and after `seconds`, and return the graphs that have a threshold."""
        self.poll()
        self.time_s += seconds
        self.poll()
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


@pytest.mark.parametrize("text", ["[alerts]\nwebhook = 1\n", '[window]\ntheme = "dark"\n'], ids=["problem", "theme"])
def test_empty_file_applies_only_if_it_stays(tmp_path: Path, text: str) -> None:
    follower = Follower(tmp_path, text)
    follower.file.path.write_text("")
    assert not follower.poll()

    follower.time_s += SETTLE_S

    assert follower.poll()
    assert follower.content == (DEFAULTS, ())


def test_error_in_the_only_setting_shows_at_once(tmp_path: Path) -> None:
    follower = Follower(tmp_path, "")
    follower.file.path.write_text("[alerts]\nwebhook = 1\n")

    assert follower.poll()
    assert [problem.line for problem in follower.content[1]] == [2]


def test_loss_of_one_threshold_among_two_must_settle(tmp_path: Path) -> None:
    follower = Follower(tmp_path, f"{WHOLE}term = {{ above = 9 }}\n")
    follower.file.path.write_text(WHOLE)

    assert follower.graphs_after(SETTLE_S - 1) == ["lag", "term"]
    assert follower.graphs_after(1) == ["lag"]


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
