"""Choose which of the windows and text views that show a cluster uses the webhook and the command.

The process that holds the journal's lock sends the alerts, even if its writes fail. The lock alone does not prove that
it does: it may be suspended, be disconnected by its user, or have no channel configured. It therefore also touches a
lease file, and the other processes step in when that stops.
"""

import asyncio
import logging
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.threads import in_thread
from helios_protocol.timestamps import NS, EpochNs
from helios_system.root_safety import check_trusted

RENEWAL_CHECKS: Final = 3
EXPIRY_CHECKS: Final = 12
"""Number of alert checks without a renewal after which another process sends the alerts.

An incident's alert stays active for longer than this, so none is missed in the meantime.
"""

_log = logging.getLogger(__name__)


class SenderLease:
    """The right to send the alerts of one journal's cluster. Start it with `run`.

    Attributes:
        log_path: The copy of the notification log that a sender leaves for its successor, or None without a journal.
            Their own logs can have different names, for example if one opened the cluster by its address.
    """

    def __init__(self) -> None:
        self.log_path: Path | None = None
        self._is_locked_out = False
        self._checks = 0
        self._silent_checks = 0
        self._checked_ns: EpochNs = 0
        self._renewed_ns = 0
        self._is_due = asyncio.Event()

    @property
    def is_held(self) -> bool:
        """Whether this process has to send the alerts, because no other process does."""
        return not self._is_locked_out or self._silent_checks > EXPIRY_CHECKS

    def follow(self, monitor: Monitor, folder: Path) -> None:
        """Use the journal of a new monitor. `folder` is the directory of the notification logs."""
        journal = monitor.locked_journal or monitor.recording_path
        is_shared = journal is not None and journal.parent == folder.parent  # `record` writes a file of its own
        self.log_path = folder / "by-journal" / f"{journal.stem}.json" if journal and is_shared else None
        self._is_locked_out = monitor.locked_journal is not None
        self._silent_checks = 0

    def has_lapsed(self, now_ns: EpochNs) -> bool:
        """Return whether the last `check` was so long ago that another process may have sent alerts since."""
        return now_ns - self._checked_ns >= (EXPIRY_CHECKS - RENEWAL_CHECKS) * NS

    def check(self, now_ns: EpochNs) -> None:
        """Count an alert check in which this process could send. Renew or read the lease in the background if due."""
        self._checked_ns = now_ns
        if self._checks % RENEWAL_CHECKS == 0:
            self._is_due.set()
        self._checks += 1
        self._silent_checks += 1

    async def run(self) -> None:
        """Renew the lease, or follow another process's renewals, until cancelled."""
        while True:
            await self._is_due.wait()
            self._is_due.clear()
            if self.log_path is None:
                continue

            path = self.log_path.with_suffix(".lease")
            try:
                if not self._is_locked_out:
                    await in_thread(partial(_renew, path))
                elif (renewed_ns := (await in_thread(path.stat)).st_mtime_ns) != self._renewed_ns:
                    self._renewed_ns = renewed_ns
                    self._silent_checks = 0
            except OSError as error:
                _log.debug("the alert lease is unavailable, so alerts may be sent twice: %s", error)


def _renew(path: Path) -> None:
    check_trusted(path)
    for folder in (path.parent.parent, path.parent):
        folder.mkdir(mode=0o700, exist_ok=True)
    path.touch(mode=0o600)
