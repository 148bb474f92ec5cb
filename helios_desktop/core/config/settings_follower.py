"""Follow `settings.toml` with one policy for the window, the commands, the recorder and retention.

A value that the file names applies at once. The absence of a value counts only if the file is *final*: valid, and
unchanged for `SETTLE_S`. During a save, the file can be missing, empty or half-written, and an invalid line looks like
a deleted one. So until the file is final, whatever it lacks keeps its previous value, and no history is deleted. Errors
that are confined to thresholds hide no limit on history, so they do not suspend the deletion.
"""

import asyncio
import math
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final, NoReturn

from helios_desktop.core.config.retention_settings import LIMIT_KEYS, RememberedLimits
from helios_desktop.core.config.setting_reader import ConfigProblem, KeyPath, Values
from helios_desktop.core.config.settings import DEFAULTS, AlertSettings
from helios_desktop.core.config.settings_file import SettingsFile, beyond_thresholds, settings_from
from helios_desktop.core.journal.retention import DAY_S, GIB, RetentionLimits
from helios_desktop.core.system.threads import in_thread
from helios_system.file_version import file_version

POLL_S: Final = 1.0
"""The file is polled, because notifications get lost when its folder is replaced or a link is switched."""
SETTLE_S: Final = 5.0
"""Time for which the file must stay unchanged before a save counts as complete."""
_SUSPENSION_NOTICE_S: Final = 600.0
"""Time without deletion that no longer looks like an edit in progress."""
_UNLIMITED_BYTES: Final = 2**62


class SettingsFollower:
    """The settings that are in force, as the file changes. Call `poll` from one thread; any thread may read.

    Args:
        file: The settings file, which is read immediately. Its own edits take effect at the next `poll`.
        journals: The journal folder, in which `poll` remembers the limits on history. The constructor writes nothing.
        now_s: Returns the monotonic time.

    Attributes:
        settings: The settings in force, including the remembered limits on history.
        problems: The errors in the file, in line order.
        launch_problems: The errors that may have put a default in place of a setting, because the file has had
            errors since the launch.
    """

    def __init__(self, file: SettingsFile, journals: Path, now_s: Callable[[], float] = time.monotonic) -> None:
        self.file = file
        self.remembered = RememberedLimits(journals)
        self.settings = DEFAULTS
        self.problems: tuple[ConfigProblem, ...] = ()
        self.launch_problems: list[ConfigProblem] = []
        self._retention: RetentionLimits

        self._now_s = now_s
        self._version = file_version(file.path)
        self._changed_s = now_s() - _age_s(file.path)
        self._is_final = False
        self._was_final = False
        self._are_limits_final = False
        self._deleted_s = self._changed_s
        """The last time at which history could be deleted. Of the time before the launch, only the file's age tells."""

        self._named: Values = {}
        """The values that the file names, plus those that it has lost since it was last final."""
        self._in_force: Values = {}
        self._is_own_save = False
        file.on_edit = self._forget
        self._update()
        self.launch_problems = beyond_thresholds(self.problems)

    def alerts(self) -> AlertSettings:
        """Return the alert settings."""
        return self.settings.alerts

    def retention(self) -> RetentionLimits:
        """Return the limits for the journals. Only the free disk space limit applies until the others are final."""
        return self._retention

    def is_complete(self) -> bool:
        """Return whether the file has been final since the launch. Until then, a setting that it lacks is unknown."""
        return self._was_final

    @property
    def retention_problem(self) -> str:
        """The error that keeps history from being deleted, or ""."""
        if beyond_thresholds(self.problems):
            return f"No history is deleted while {self.file.path.name} has errors."
        return self.remembered.problem

    @property
    def retention_warning(self) -> str:
        """Why no history is deleted, if that has lasted for ten minutes, or else ""."""
        if self._retention.age_s < math.inf or self._now_s() - self._deleted_s < _SUSPENSION_NOTICE_S:
            return ""
        return self.retention_problem or f"No history is deleted while {self.file.path.name} keeps changing."

    def poll(self) -> bool:
        """Look for a change of the file, and return whether `settings` or `problems` have changed."""
        before = self.settings, self.problems
        self._update()
        self.remembered.save()
        return (self.settings, self.problems) != before

    async def follow(self, on_change: Callable[[], None] = lambda: None) -> NoReturn:
        """Poll until cancelled. Call `on_change` at the start, and whenever `settings` or `problems` have changed."""
        on_change()
        while True:
            if await in_thread(self.poll):
                on_change()
            await asyncio.sleep(POLL_S)

    def _update(self) -> None:
        if not self._is_final or file_version(self.file.path) != self._version:
            self._read()

        named_limits = {key: self._named["recording", key] for key in LIMIT_KEYS if ("recording", key) in self._named}
        limits = self.remembered.in_force(named_limits, is_final=self._are_limits_final)
        in_force = dict(self._named)
        in_force.update((("recording", key), limit) for key, limit in limits.items())
        if in_force != self._in_force:
            self._in_force = in_force
            self.settings = settings_from(in_force)

        recording = self.settings.recording
        retention = RetentionLimits(math.inf, _UNLIMITED_BYTES, round(recording.free_gb * GIB))
        if self._are_limits_final and not self.remembered.problem:
            self._deleted_s = self._now_s()
            retention = replace(
                retention, age_s=recording.keep_days * DAY_S, size_bytes=round(recording.largest_gb * GIB)
            )
        self._retention = retention

    def _read(self) -> None:
        values, problems = self.file.read_values()
        # Look at the version last, so that it includes a save that overlapped the read.
        version = file_version(self.file.path)
        if version != self._version:
            self._version = version
            self._changed_s = self._now_s()

        is_settled = self._now_s() - self._changed_s >= SETTLE_S
        self._is_final = is_settled and not problems
        self._was_final |= self._is_final
        self._are_limits_final = is_settled and not beyond_thresholds(problems)

        if self._are_limits_final:
            self._named = {path: value for path, value in self._named.items() if path[-1] not in LIMIT_KEYS}
        self._named = values if self._is_final else {**self._named, **values}
        if problems or is_settled or self._is_own_save:
            self.problems = problems
        self._is_own_save = False
        if self.launch_problems:
            self.launch_problems = beyond_thresholds(self.problems)

    def _forget(self, removed: Collection[KeyPath]) -> None:
        """Forget the values that this program has removed. That was no slip, so it need not wait for a final file."""
        self._named = {path: value for path, value in self._named.items() if path not in removed}
        self._is_own_save = True


def _age_s(path: Path) -> float:
    """Return the time since a file was last changed or removed."""
    for place in (path, *path.parents):  # only the nearest folder knows when a missing file was removed
        with suppress(OSError):
            status = place.stat()
            # Copying can preserve `st_mtime`, and on Windows, `st_ctime` is the time of creation.
            return max(0, time.time() - max(status.st_mtime, status.st_ctime))
    return 0
