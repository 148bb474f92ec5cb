"""The window follows the settings and the saved clusters, wherever their folder goes."""

import os
import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.qt.live_settings import LiveSettings
from tests.support.waiting import until


@pytest.mark.usefixtures("qapp")
async def test_folder_that_appears_is_followed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.config.settings_follower.POLL_S", 0.005)
    folder = tmp_path / "config"
    live = LiveSettings(SettingsFile(folder), tmp_path / "journals")
    changed, saved_clusters_changed = Mock(), Mock()
    live.changed.connect(changed)
    live.saved_clusters_changed.connect(saved_clusters_changed)
    live.watch(folder / "profiles.toml")
    SettingsFile(tmp_path / "backup").put(("window", "theme"), "dark")
    (tmp_path / "backup/profiles.toml").touch()

    shutil.copytree(tmp_path / "backup", folder)
    await until(lambda: changed.called and saved_clusters_changed.called)

    assert live.current.window.theme == "dark"
    live.deleteLater()


@pytest.mark.usefixtures("qapp")
def test_an_inaccessible_folder_is_reported(tmp_path: Path) -> None:
    """An overlong name simulates a permission error, and works even as root."""
    live = LiveSettings(SettingsFile(tmp_path / ("a" * 300)), tmp_path)
    live.watch(live.file.path.with_name("profiles.toml"))

    assert os.name == "nt" or "cannot read the file" in live.problem
    live.deleteLater()
