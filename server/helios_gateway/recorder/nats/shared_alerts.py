"""Shares which notifications were delivered, so that the gateway that takes over sends exactly what is missing."""

import logging
import time
from typing import Final

import msgspec

from helios_desktop.core.alerts.notification_log import REPEAT_NS, NotificationLog, SentAlert, merged
from helios_desktop.core.alerts.notifier import Notifier
from helios_desktop.core.model.timestamps import NS
from helios_gateway.recorder.nats.storage import Key, SharingError, pack, unpack

_MAX_AHEAD_NS: Final = 366 * 86_400 * NS
"""Generous, because the alerts of a gateway with a wrong clock must be resolved, too."""
_MAX_CHARACTERS: Final = 20_000
_decoder: Final[msgspec.json.Decoder[NotificationLog]] = msgspec.json.Decoder(NotificationLog)

_log = logging.getLogger(__name__)


class SharedAlerts:
    """Keeps the log of a notifier and the one in NATS equal."""

    def __init__(self, key: Key, notifier: Notifier) -> None:
        self._key = key
        self._notifier = notifier
        self._settled: tuple[bytes, NotificationLog] | None = None
        """Both logs, when there was nothing to write last."""

    async def exchange(self) -> None:
        """Merge each log into the other. A damaged one in NATS is replaced. Raises `FAILURES`."""
        while True:
            data, revision = await self._key.read()
            if (data, self._notifier.shared_log) == self._settled:
                return
            try:
                stored, is_damaged = _read(data), False
            except SharingError as error:
                _log.error("NATS: %s, and is replaced", error)
                stored, is_damaged = {}, True
            self._notifier.merge(stored)
            own = {key: entry for key, entry in self._notifier.shared_log.items() if _is_possible(key, entry)}
            # Not `own == stored`: gateways with other settings forget other entries, and would write without end.
            if not is_damaged and merged(stored, own) == stored:
                self._settled = data, self._notifier.shared_log
                return
            if await self._key.write(pack(own), revision):
                return


def _read(data: bytes) -> NotificationLog:
    log = unpack(data, _decoder, "the notification log") if data else {}
    if not all(_is_possible(key, entry) for key, entry in log.items()):
        raise SharingError("the notification log has impossible entries")
    return log


def _is_possible(key: str, entry: SentAlert) -> bool:
    """Return whether a gateway can have made the entry. Others could keep back later alerts, or their ends."""
    active, last = entry.active, entry.resolved or entry.active
    latest_ns = time.time_ns() + _MAX_AHEAD_NS
    return (
        key == active.id == last.id
        and active.until_ns is None
        and (entry.resolved is None or last.until_ns is not None)
        and max(active.since_ns + active.repeat * REPEAT_NS, last.until_ns or 0) < latest_ns
        and len(msgspec.json.encode(entry)) < _MAX_CHARACTERS
        and all(
            (entry.resolved is not None or not is_resolved) and severity <= active.severity and repeat <= active.repeat
            for is_resolved, severity, repeat in entry.delivered.values()
        )
    )
