"""Read the history's limits from `settings.toml`. Deletion is final, so it needs a valid file that has settled."""

import math
import time
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from helios_desktop.core.config.settings_file import SettingsFile, beyond_thresholds
from helios_desktop.core.config.settings_follower import SETTLE_S
from helios_desktop.core.journal.retention import DAY_S, GIB, RetentionLimits

_UNLIMITED_BYTES: Final = 2**62


def read_retention(file: SettingsFile) -> RetentionLimits:
    """Return the current limits. The file's sizes are interpreted as GiB.

    A setting falls back to its default if its line is invalid, and also during a save, when the file can be missing,
    empty or half-written. In both cases, the age and size limits are disabled. The free disk space limit still applies.
    """
    settings, problems = file.read()
    recording = settings.recording
    limits = RetentionLimits(
        recording.keep_days * DAY_S, round(recording.largest_gb * GIB), round(recording.free_gb * GIB)
    )

    # Look at the timestamps last, so that they include a save that overlapped the read.
    if beyond_thresholds(problems) or _has_just_changed(file.path):
        return replace(limits, age_s=math.inf, size_bytes=_UNLIMITED_BYTES)
    return limits


def _has_just_changed(path: Path) -> bool:
    target = path.resolve()
    for place in (target, *target.parents):  # only the nearest folder knows when a missing file was removed
        with suppress(OSError):
            status = place.stat()
            # Copying can preserve `st_mtime`, and on Windows, `st_ctime` is the time of creation.
            return any(abs(time.time() - changed_s) < SETTLE_S for changed_s in (status.st_mtime, status.st_ctime))
    return False
