"""A screenshot looks like the user's window, but uses none of the other settings."""

from pathlib import Path

import platformdirs
import pytest

from helios_desktop.core.config.settings import Settings, WindowSettings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.qt.app.startup import _copy_appearance


def test_only_theme_and_times_are_copied(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platformdirs, "user_config_dir", lambda *_args, **_options: str(tmp_path))
    SettingsFile().path.write_text('[window]\ntheme = "light"\ntimes = "utc"\n[alerts]\ncommand = "page"\n')

    copy = _copy_appearance(SettingsFile(tmp_path / "scratch"))

    assert copy.read() == (Settings(window=WindowSettings(theme="light", times="utc")), ())
