"""The user's settings, reloaded when another program changes their file."""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from PySide6.QtCore import QFileSystemWatcher, QObject, QTimer, Signal

from helios_desktop.core.config.setting_reader import ConfigProblem
from helios_desktop.core.config.settings import Settings
from helios_desktop.core.config.settings_file import SettingsFile

_DEBOUNCE_MS: Final = 100
"""Many editors delete the file for a moment before they write the new one."""


class FileWatch(QObject):
    """Emits `changed` shortly after one of `paths` may have changed. Needs a QApplication.

    The files can be missing, be replaced, or be symbolic links. Missing parent folders are created.
    """

    changed = Signal()
    """A file may have changed."""

    def __init__(self, paths: Iterable[Path], parent: QObject) -> None:
        super().__init__(parent)
        self._paths = tuple(paths)
        self._watcher = QFileSystemWatcher(self)
        self._debounce = QTimer(self, singleShot=True, interval=_DEBOUNCE_MS)
        self._debounce.timeout.connect(self.changed)
        for changed_signal in (self._watcher.fileChanged, self._watcher.directoryChanged):
            changed_signal.connect(self._on_change)
        with suppress(OSError):  # then changes are noticed at the next start
            for path in self._paths:
                path.parent.mkdir(parents=True, exist_ok=True)
        self._watch_paths()

    def _on_change(self, _path: str) -> None:
        self._watch_paths()
        self._debounce.start()

    def _watch_paths(self) -> None:
        """Watch all paths again: Qt stops watching a file that was replaced, and a link leads to another folder."""
        paths = {str(place) for path in self._paths for place in (path.parent, path.resolve().parent, path)}
        paths -= {*self._watcher.files(), *self._watcher.directories()}
        # WORKAROUND(Python 3.13): `Path.exists` can raise PermissionError. Remove it when Python 3.14 is required.
        new_paths = [path for path in paths if os.access(path, os.F_OK)]
        if new_paths:
            self._watcher.addPaths(new_paths)


class LiveSettings(QObject):
    """The user's current settings, with a signal for changes. After `watch`, edits by other programs apply too.

    Args:
        file: The settings file, which is read immediately. Errors in its content are listed in `problems`.
    """

    changed = Signal()
    """`current` or `problems` changed."""
    saved_clusters_changed = Signal()
    """The saved clusters may have changed."""

    def __init__(self, file: SettingsFile) -> None:
        super().__init__()
        self.file = file
        self.read: tuple[Settings, tuple[ConfigProblem, ...]] = file.read()
        """Never modified, only replaced, so that other threads can read it."""
        self._watch: FileWatch | None = None

    @property
    def current(self) -> Settings:
        """The current settings."""
        return self.read[0]

    @property
    def problems(self) -> tuple[ConfigProblem, ...]:
        """The problems in the file, by line."""
        return self.read[1]

    @property
    def problem(self) -> str:
        """The first problem in the file and the number of others, for the banner; "" if there are none."""
        if not self.problems:
            return ""
        first = self.problems[0]
        more = f" And {len(self.problems) - 1} more." if len(self.problems) > 1 else ""
        return f"{self.file.path}, line {first.line}: {first.reason}{more}"

    def watch(self, saved_clusters: Path) -> None:
        """Start to watch the settings file and the file `saved_clusters`. Needs a QApplication.

        A change to either file causes a `reload`, and emits `saved_clusters_changed`. Further calls are ignored.
        """
        if self._watch is None:
            self._watch = FileWatch((self.file.path, saved_clusters), self)
            self._watch.changed.connect(self.reload)
            self._watch.changed.connect(self.saved_clusters_changed)

    def reload(self) -> None:
        """Read the file again, and emit `changed` if the settings are different."""
        read = self.file.read()
        if read != self.read:
            self.read = read
            self.changed.emit()

    def put(self, path: tuple[str, ...], value: object) -> None:
        """Save the value of one setting, and apply it.

        Args:
            path: The keys that lead to the setting, such as `("window", "theme")`.
            value: The new value. The default value removes the setting from the file.

        Raises:
            SettingsError: The value is invalid, or the file cannot be changed. The settings stay as they were.
        """
        self.file.put(path, value)
        self.reload()
