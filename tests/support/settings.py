"""Followers of a user's settings file."""

from pathlib import Path

from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.config.settings_follower import SettingsFollower
from helios_desktop.core.journal.paths import journal_folder


def settings_in(folder: Path | None = None) -> SettingsFollower:
    """Return the settings for a recorder's clusters."""
    return SettingsFollower(SettingsFile(folder), journal_folder())


class Follower(SettingsFollower):
    """Follows the file in `folder` on a fake clock, after writing `text` to it unless that is None."""

    def __init__(self, folder: Path, text: str | None, journals: Path | None = None) -> None:
        self.time_s = 0.0
        file = SettingsFile(folder)
        if text is not None:
            folder.mkdir(exist_ok=True)
            file.path.write_text(text)
        super().__init__(file, journals or folder / "journals", lambda: self.time_s)

    def wait(self, seconds: float) -> None:
        """Poll now and after `seconds`."""
        self.poll()
        self.time_s += seconds
        self.poll()
