"""Follow the settings file while a command runs."""

from typing import TextIO

from helios_desktop.cli.output import print_message
from helios_desktop.core.config.retention_settings import read_retention
from helios_desktop.core.config.setting_reader import ConfigProblem
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.config.settings_follower import SettingsFollower
from helios_desktop.core.journal.retention import RetentionLimits


class LiveSettings:
    """The contents of the settings file, which `follow` keeps current."""

    def __init__(self) -> None:
        self._follower = SettingsFollower(SettingsFile())

    def alerts(self) -> AlertSettings:
        """Return the current alert settings."""
        return self._follower.content[0].alerts

    def retention(self) -> RetentionLimits:
        """Return the current limits for the history."""
        return read_retention(self._follower.file)

    async def follow(self, err: TextIO | None) -> None:
        """Reload the file until cancelled, and print each new problem to `err`, if given."""
        reported: tuple[ConfigProblem, ...] = ()
        while True:
            # An invalid line falls back to its default, which can turn the alerts off.
            _settings, problems = self._follower.content
            for problem in problems:
                if err is not None and problem not in reported:
                    print_message(err, f"{self._follower.file.path}, line {problem.line}: {problem.reason}")
            reported = problems
            await self._follower.next_change()
