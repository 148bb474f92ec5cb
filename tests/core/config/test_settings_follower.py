"""Edits of `settings.toml` apply, but neither a typo nor the states of a file during a save take anything away."""

import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.config import settings_file, threshold_tables
from helios_desktop.core.config.settings import DEFAULTS
from helios_desktop.core.config.settings_follower import SETTLE_S
from helios_desktop.core.model.threshold import Threshold
from tests.support.settings import Follower
from tests.support.systems import posix_files

START = '[window]\ntheme = "dark"\n[alerts]\nwebhook = "https://chat.example/"\n[alerts.thresholds.prod]\n'
WHOLE = f"{START}lag = {{ above = 1000 }}\n"


def graphs_after(seconds: float, follower: Follower) -> list[str]:
    follower.wait(seconds)
    return list(follower.alerts().thresholds_of(["prod"]))


@pytest.mark.parametrize("text", ["", START[:24], START])
def test_shortened_file_applies_only_if_it_stays(tmp_path: Path, text: str) -> None:
    follower = Follower(tmp_path, WHOLE)
    whole = follower.settings
    for _save in range(2):
        follower.file.path.write_text(text)
        follower.wait(SETTLE_S - 1)
        assert follower.settings == whole
        follower.file.path.write_text(WHOLE)
        follower.wait(SETTLE_S - 1)

    follower.file.path.write_text(text)
    follower.wait(SETTLE_S)
    assert follower.settings == follower.file.read()[0] != whole


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("1000 }", "2000ms }"),
        ("1000 }", '"2000" }'),
        ("above", "abvoe"),
        ("thresholds.prod]", "thresholds.prod"),
        ("thresholds.prod]", "treshold.prod]"),
        ('"https://chat.example/"', "https://chat.example/"),
        ("https://", "htps://"),
        ("webhook", "webhok"),
        ("[alerts]", "[alert]"),
        ('"dark"', '"drak"'),
        (WHOLE, "?\n" * 200),
        (WHOLE, "\0"),
    ],
)
def test_typo_is_reported_at_once_and_changes_nothing(tmp_path: Path, right: str, wrong: str) -> None:
    follower = Follower(tmp_path, WHOLE)
    whole = follower.settings
    follower.file.path.write_text(WHOLE.replace(right, wrong))

    assert follower.poll()
    assert follower.problems
    follower.wait(60)
    assert follower.settings == whole
    assert not follower.launch_problems


def test_valid_changes_apply_beside_an_error_and_deletions_once_it_is_fixed(tmp_path: Path) -> None:
    follower = Follower(tmp_path, WHOLE)
    edited = f"{START}term = {{ above = 9 }}\n"

    follower.file.path.write_text(edited.replace("dark", "drak"))
    assert graphs_after(0, follower) == ["lag", "term"]
    assert graphs_after(60, follower) == ["lag", "term"]

    follower.file.path.write_text(edited)
    assert graphs_after(SETTLE_S, follower) == ["term"]
    assert not follower.problems


def test_changed_threshold_keeps_nothing_of_the_old_one(tmp_path: Path) -> None:
    follower = Follower(tmp_path, f"{START}lag = {{ above = 1000, for_s = 5 }}\n")
    follower.file.path.write_text(f"{START}lag = {{ below = 3 }}\n")

    assert follower.poll()
    assert follower.alerts().thresholds_of(["prod"]) == {"lag": Threshold(below=3)}


def test_error_at_launch_gives_the_default_until_it_is_fixed(tmp_path: Path) -> None:
    follower = Follower(tmp_path, "[alerts]\nwebhook = 1\n")
    assert follower.settings == DEFAULTS
    assert [problem.line for problem in follower.launch_problems] == [2]

    follower.file.path.write_text("")  # this may be the start of a save
    assert not follower.poll()
    follower.wait(SETTLE_S)

    assert not follower.problems
    assert not follower.launch_problems


def test_own_removal_applies_at_once_even_beside_an_error(tmp_path: Path) -> None:
    follower = Follower(tmp_path, f"{WHOLE}term = {{ above = 9 }}\n")
    follower.file.path.write_text(f"{WHOLE}term = {{ above = 9ms }}\n")

    follower.file.remove_threshold("prod", "lag")
    follower.file.put(("window", "theme"), "system")

    assert graphs_after(0, follower) == ["term"]
    assert follower.settings.window.theme == "system"


def test_own_correction_clears_the_error_at_once(tmp_path: Path) -> None:
    follower = Follower(tmp_path, WHOLE.replace("dark", "drak"))
    follower.file.put(("window", "theme"), "light")

    assert follower.poll()
    assert not follower.problems


def test_restored_folder_is_followed(tmp_path: Path) -> None:
    follower = Follower(tmp_path / "config", WHOLE)
    backup = shutil.move(tmp_path / "config", tmp_path / "backup")
    assert graphs_after(SETTLE_S, follower) == []

    shutil.copytree(backup, tmp_path / "config")

    assert graphs_after(0, follower) == ["lag"]


@posix_files
def test_switched_link_is_followed(tmp_path: Path) -> None:
    link = tmp_path / "current"
    for name, graph in ("old", "lag"), ("new", "gap"):
        Follower(tmp_path / name, WHOLE.replace("lag", graph))
    link.symlink_to("old")
    follower = Follower(link, None)
    assert graphs_after(60, follower) == ["lag"]

    link.unlink()
    link.symlink_to("new")

    assert graphs_after(SETTLE_S, follower) == ["gap"]


def test_file_is_parsed_once_per_change(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    follower = Follower(tmp_path, "")
    parse = Mock(wraps=threshold_tables.parse_valid_lines)
    read = Mock(wraps=settings_file.read_config_text)
    monkeypatch.setattr(threshold_tables, "parse_valid_lines", parse)
    monkeypatch.setattr(settings_file, "read_config_text", read)

    follower.file.path.write_text(WHOLE)
    follower.wait(SETTLE_S)
    read_count = read.call_count
    follower.wait(60)

    assert parse.call_count == 1
    assert read.call_count == read_count
