"""Decides when the log of a member is read: while it does not start, and rarely, since sudo logs each time."""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

import msgspec

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.live.log_end import WITH_LOG, log_end_of
from helios_desktop.etcd.live.node_log import LogRequest
from helios_desktop.etcd.live.routes.route import Route
from helios_protocol.timestamps import NS

FIRST_PAUSE_NS: Final = 2 * NS
MAX_PAUSE_NS: Final = 600 * NS
"""The pause between two readings triples up to this."""
_STEADY_NS: Final = 60 * NS
"""After a member has responded for this long, the pauses are short again. So they grow during a crash loop, too."""
_CLOCK_MARGIN_S: Final = 2
LAST_WEEK: Final = LogRequest(7 * 86_400, 256_000)
"""This part of the log is read if a member has never responded."""

_log = logging.getLogger(__name__)


class LogWatch:
    """Reads the end of the log after a member has closed its connection, until it sends a status again."""

    def __init__(self, now_ns: Callable[[], int], on_text: Callable[[str], None]) -> None:
        """`on_text` gets each `LogEnd` that differs from the one before, as JSON."""
        self._now_ns = now_ns
        self._on_text = on_text
        self._status_ns: int | None = None
        self._failed_ns = 0
        self._has_closed = True
        """False for a process that has responded, and is merely frozen or cut off."""
        self._due_ns: int | None = None
        self._pause_ns = FIRST_PAUSE_NS
        self._text = "{}"
        self._name = ""
        self._is_due = asyncio.Event()

    def on_status(self) -> None:
        """Note that the member runs."""
        self._status_ns = self._now_ns()
        self._has_closed = False
        self._text = "{}"
        if self._status_ns - self._failed_ns > _STEADY_NS:
            self._pause_ns = FIRST_PAUSE_NS
            self._due_ns = None

    def on_closed(self) -> None:
        """Note that the member has closed its connection."""
        self._has_closed = True

    def on_failure(self, cause: Cause, name: str) -> None:
        """Note that there is no status. `name` is that of the member, "" if it is unknown."""
        now_ns = self._now_ns()
        self._failed_ns = now_ns
        if cause is Cause.REFUSED:
            self._has_closed = True

        if cause not in WITH_LOG:
            self._text = "{}"  # the reader forgets it, too
        elif self._has_closed:
            self._name = name
            self._due_ns = self._due_ns or now_ns + self._pause_ns
            if now_ns >= self._due_ns:
                self._is_due.set()

    async def run(self, route: Route) -> None:
        """Read the log whenever that is due, until cancelled."""
        while True:
            await self._is_due.wait()
            self._pause_ns = min(3 * self._pause_ns, MAX_PAUSE_NS)
            self._due_ns = self._now_ns() + self._pause_ns
            try:
                await self._read(route)
            except CallError as error:
                _log.info("the log of the member cannot be read (%s)", error)
            self._is_due.clear()

    async def _read(self, route: Route) -> None:
        # What is older than the last status cannot be why the member does not run.
        status_ns = self._status_ns
        age_s = LAST_WEEK.age_s if status_ns is None else max(0, self._now_ns() - status_ns) // NS + _CLOCK_MARGIN_S
        log = await route.read_log(LAST_WEEK._replace(age_s=age_s))
        end = log_end_of(log.files, log.now_ns, self._name)
        text = msgspec.json.encode(end).decode()
        if text != self._text and status_ns == self._status_ns:
            self._text = text
            self._on_text(text)
