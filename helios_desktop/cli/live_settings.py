"""Follow the settings file while a command runs."""

import asyncio
from typing import Final, TextIO

from helios_desktop.cli.output import print_message
from helios_desktop.core.config.cluster_config import retention_limits
from helios_desktop.core.config.setting_reader import ConfigProblem
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.config.settings_file import SettingsFile, beyond_thresholds
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.system.threads import in_thread

_POLL_S: Final = 2.0


class LiveSettings:
    """The contents of the settings file, which `follow` keeps current."""

    def __init__(self) -> None:
        self._file = SettingsFile()
        self._settings, self._problems = self._file.read()

    def alerts(self) -> AlertSettings:
        """Return the current alert settings."""
        return self._settings.alerts

    def retention(self) -> RetentionLimits:
        """Return the current limits for the history."""
        return retention_limits(self._settings.recording, is_valid=not beyond_thresholds(self._problems))

    async def follow(self, err: TextIO | None) -> None:
        """Reload the file until cancelled, and print each new problem to `err`, if given."""
        reported: tuple[ConfigProblem, ...] = ()
        while True:
            # An invalid line falls back to its default, which can turn the alerts off.
            for problem in self._problems:
                if err is not None and problem not in reported:
                    print_message(err, f"{self._file.path}, line {problem.line}: {problem.reason}")
            reported = self._problems

            await asyncio.sleep(_POLL_S)
            self._settings, self._problems = await in_thread(self._file.read)
