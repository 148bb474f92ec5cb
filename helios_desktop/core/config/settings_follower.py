"""Follow edits of `settings.toml`, without acting on a file that is still being saved."""

import asyncio
import time
from collections.abc import Callable
from typing import Final

from helios_desktop.core.config.setting_reader import ConfigProblem
from helios_desktop.core.config.settings import DEFAULTS, Settings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.system.threads import in_thread

_POLL_S: Final = 2.0
SETTLE_S: Final = 5.0
"""Time for which the file must stay unchanged before a save counts as complete."""

Content = tuple[Settings, tuple[ConfigProblem, ...]]


class SettingsFollower:
    """The settings that are in effect, as the file changes.

    During a save, the file can be missing, empty or half-written. Applying that would resolve open alerts, and send
    them again a moment later. While the file is unreadable, the previous alert settings stay in effect.

    Attributes:
        content: The settings and their problems. Replaced atomically, so other threads can read it safely.
    """

    def __init__(self, file: SettingsFile, now_s: Callable[[], float] = time.monotonic) -> None:
        self.file = file
        self.content: Content = file.read()
        self._now_s = now_s
        self._last_read = self.content
        self._last_change_s = now_s()

    @property
    def is_waiting(self) -> bool:
        """Whether the file has a change that a later `poll` may apply."""
        return self._last_read != self.content

    def poll(self, *, is_complete: bool = False) -> bool:
        """Read the file, and return whether `content` has changed. Set `is_complete` after saving it yourself."""
        settings = self.content[0]
        content = self.file.read(if_unreadable=Settings(alerts=settings.alerts))
        if content != self._last_read:
            self._last_read = content
            self._last_change_s = self._now_s()

        is_settled = is_complete or self._now_s() - self._last_change_s >= SETTLE_S
        if content == self.content or (not is_settled and _seems_cut_short(content, settings)):
            return False
        self.content = content
        return True

    async def next_change(self) -> Content:
        """Poll the file until `content` changes, and return it."""
        while True:
            await asyncio.sleep(_POLL_S)
            if await in_thread(self.poll):
                return self.content


def _seems_cut_short(content: Content, old: Settings) -> bool:
    """Return whether the file reads as if it were empty, or has lost a threshold or all of its alert settings."""
    new, problems = content
    if new == DEFAULTS and not problems:
        return True
    if new.alerts == DEFAULTS.alerts:
        return new.alerts != old.alerts
    tables = old.alerts.thresholds.items()
    return any(graph not in new.alerts.thresholds.get(name, ()) for name, table in tables for graph in table)
