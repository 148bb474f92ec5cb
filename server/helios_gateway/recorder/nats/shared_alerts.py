"""Shares which notifications were delivered, so that the gateway that takes over sends exactly what is missing."""

import asyncio
import logging
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import msgspec

from helios_desktop.core.alerts.notification_log import (
    KEPT_ENTRIES,
    REPEAT_NS,
    NotificationLog,
    SentAlert,
    ended,
    merged,
    with_delivery,
)
from helios_desktop.core.alerts.notifier import Notifier
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.system.tasks import error_name, in_background
from helios_gateway.recorder.nats.storage import FAILURES, Bucket, SharingError, pack, unpack

_MAX_AHEAD_NS: Final = 366 * 86_400 * NS
"""Generous, because the alerts of a gateway with a wrong clock must be resolved, too."""
_WRITE_S: Final = 1.0
_MAX_CHARACTERS: Final = 20_000
_decoder: Final[msgspec.json.Decoder[NotificationLog]] = msgspec.json.Decoder(NotificationLog)

_log = logging.getLogger(__name__)


class SharedAlerts:
    """Keeps the log of a notifier and its key in NATS equal.

    A write needs no lock: each watcher merges every value, and writes again if the value lacks something.

    Args:
        bucket: The bucket of the notification logs.
        key: The cluster's name in NATS.

    Attributes:
        is_loading: True until the first attempt to read the key is over. The notifier's log can be stale meanwhile.
    """

    def __init__(self, bucket: Bucket, key: str) -> None:
        self.is_loading = True
        self._bucket = bucket
        self._key = key
        self._notifier: Notifier | None = None
        self._stored: NotificationLog | None = None
        """The notifier's log when NATS last had all of it."""
        self._must_read = True
        self._is_failing = False
        self._wake = asyncio.Event()

    @property
    def is_stored(self) -> bool:
        """Whether NATS has all that the notifier knows."""
        return self._notifier is not None and self._notifier.shared_log == self._stored

    @asynccontextmanager
    async def sharing(self, notifier: Notifier) -> AsyncIterator[None]:
        """Share the log of this notifier within the context. Call `check` regularly."""
        self._notifier = notifier
        self.invalidate()
        try:
            async with in_background(self._keep_exchanging(notifier), "sharing the notification log"):
                yield
        finally:
            if not self._must_read:
                await self._exchange(notifier)
            self._notifier, self.is_loading = None, True

    def check(self) -> None:
        """Write the log if it has changed, or if the last attempt has failed."""
        if self._must_read or not self.is_stored:
            self._wake.set()

    def invalidate(self) -> None:
        """Read the key again, because values may have been missed."""
        self._must_read, self._stored = True, None

    def receive(self, data: bytes) -> bool:
        """Merge a value of the key. Return whether it is complete; a damaged or incomplete one will be replaced."""
        if self._notifier is None:
            return False
        try:
            other = _read(data)
        except SharingError as error:
            _log.error("NATS: %s, and is replaced", error)
        else:
            self._notifier.merge(other | outdated(self._notifier.shared_log, other) if self.is_loading else other)
            # Not `==`: recorders with other settings forget other entries, and would write without end.
            if merged(other, _possible(self._notifier.shared_log)) == other:
                return True
        self._stored = None
        return False

    async def _keep_exchanging(self, notifier: Notifier) -> None:
        while True:
            await self._exchange(notifier)
            self.is_loading = False
            self._wake.clear()
            await self._wake.wait()

    async def _exchange(self, notifier: Notifier) -> None:
        try:
            if self._must_read:
                is_complete = self.receive(await self._bucket.get(self._key))
                self._must_read, self._stored = False, notifier.shared_log if is_complete else None
            if not self.is_stored:
                log = notifier.shared_log
                await self._bucket.put(self._key, pack(_possible(log)), _WRITE_S)
                self._stored = log
            self._is_failing = False
        except FAILURES as error:
            if not (self._is_failing or isinstance(error, OSError)):  # the fleet reports an outage, once for all
                _log.warning("NATS: the notification log %s is not stored: %s", self._key, error_name(error))
            self._is_failing = True


def is_finished(entry: SentAlert) -> bool:
    """Return whether all channels have received the end of the alert."""
    return entry.resolved is not None and not any(map(entry.due, entry.delivered))


def outdated(own: NotificationLog, shared: NotificationLog) -> NotificationLog:
    """Return, as finished, the entries of an earlier run that are so old that the shared log has forgotten them."""
    finished = [entry.active.since_ns for entry in shared.values() if is_finished(entry)]
    found: NotificationLog = {}
    for key, entry in own.items():
        if key not in shared and sum(since_ns > entry.active.since_ns for since_ns in finished) >= KEPT_ENTRIES:
            found[key] = ended(entry, entry.active.text, entry.active.since_ns)
            for channel in entry.delivered:
                while notification := found[key].due(channel):
                    found[key] = with_delivery(found[key], channel, notification)
    return found


def _possible(log: NotificationLog) -> NotificationLog:
    return {key: entry for key, entry in log.items() if _is_possible(key, entry)}


def _read(data: bytes) -> NotificationLog:
    log = unpack(data, _decoder, "the notification log") if data else {}
    if _possible(log) != log:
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
