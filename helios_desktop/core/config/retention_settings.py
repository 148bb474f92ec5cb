"""Remember the limits on history that `settings.toml` has named, so that a default never lowers one.

Deletion is final, and a file can be renamed or replaced by mistake. So the limits are also kept with the journals.
"""

import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Final, Literal, get_args

import msgspec

from helios_desktop.core.config.settings import DEFAULTS, RecordingSettings
from helios_desktop.core.system.atomic_file import write_atomically
from helios_system.root_safety import resolve_output

FILE: Final = "retention.json"
LimitKey = Literal["keep_days", "largest_gb"]
LIMIT_KEYS: Final[tuple[LimitKey, ...]] = get_args(LimitKey)
"""The keys of the [recording] section that can delete history."""
Limits = Mapping[LimitKey, int | float]

_log = logging.getLogger(__name__)


class RememberedLimits:
    """The last named limits of one journal folder. Processes with different settings files may share it.

    Attributes:
        problem: Why the stored limits cannot be read, or "". Without them, no history may be deleted.
    """

    def __init__(self, journals: Path) -> None:
        self._path = journals / FILE
        self.problem = ""
        self._stored: Limits = {}
        self._unsaved: Limits = {}
        self._last_named: Limits = {}
        self._has_warned = False

    def in_force(self, named: Limits, *, is_final: bool) -> Limits:
        """Return all limits: those that are named, and for the others the greater of the remembered and the default.

        Args:
            named: The limits that the settings file names.
            is_final: Whether the file is valid and completely saved. Otherwise, it can only raise a remembered limit.
        """
        self._load()
        remembered = {**self._stored, **self._unsaved}
        trusted = {key: limit for key, limit in named.items() if is_final or limit > remembered.get(key, 0)}
        # Only news is stored, or two processes with different files would overwrite each other's limits for ever.
        news = {
            key: limit for key, limit in trusted.items() if limit != self._last_named.get(key) or key not in remembered
        }
        self._last_named = {**self._last_named, **news}
        self._unsaved = {**self._unsaved, **news}

        # Another process may have stored a lower limit than this process's file had.
        unnamed = {
            key: max(remembered.get(key, 0), self._last_named.get(key, 0), getattr(DEFAULTS.recording, key))
            for key in LIMIT_KEYS
        }
        return {**unnamed, **named}

    def save(self) -> None:
        """Store the limits that `in_force` has learned. After a failure, they stay in memory for the next call."""
        if self.problem:
            self._warn(f"{self._path.parent}: {self.problem}")
            return

        limits = {**self._stored, **self._unsaved}
        try:
            if limits != self._stored:
                resolve_output(self._path).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                write_atomically(self._path, msgspec.json.encode(limits))
        except OSError as error:
            self._warn(f"Cannot write {self._path}: {error.strerror}. Keep the limits in settings.toml.")
        else:
            self._unsaved = {}

    def _load(self) -> None:
        self.problem = ""
        try:
            stored = msgspec.json.decode(self._path.read_bytes(), type=Limits)
            msgspec.convert(stored, RecordingSettings)  # check the ranges
            self._stored = stored
        except FileNotFoundError, NotADirectoryError:
            self._stored = {}
        except OSError, ValueError:
            self.problem = (
                f"No history is deleted, because {FILE} in the journal folder cannot be read. "
                "Set keep_days and largest_gb in settings.toml, then delete that file."
            )

    def _warn(self, message: str) -> None:
        if not self._has_warned:
            _log.warning("%s", message)
        self._has_warned = True
