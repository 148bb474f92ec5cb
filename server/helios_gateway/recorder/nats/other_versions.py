"""Notices recorders of another version. Each version of the fold has its own stream, so they do not share one."""

import asyncio
import logging
import re
from contextlib import suppress
from typing import Final

from nats.js.client import JetStreamContext

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.system.version import program_version
from helios_gateway.recorder.nats.client import FAILURES
from helios_gateway.recorder.nats.storage import shared_name

PERIOD_S: Final = 60.0
WRITE_S: Final = 3.0
"""A stream that is in use grows every second. One that is not stays in NATS."""

_log = logging.getLogger(__name__)


class OtherVersions:
    """Watches the streams of one cluster. `problem` says which recorder to update; "" while all have one version."""

    def __init__(self, jetstream: JetStreamContext, cluster: str) -> None:
        self._jetstream = jetstream
        self._cluster = cluster
        self._stream_name = re.compile(rf"{shared_name(cluster)}-([0-9]{{1,9}})")
        self.problem = ""

    async def watch(self) -> None:
        """Keep `problem` up to date, and log it, until cancelled."""
        while True:
            # Sharing works without this. nats-py does not check what describes a stream.
            with suppress(*FAILURES, AttributeError, LookupError, TypeError, ValueError):
                problem = _advice(await self._folds_in_use())
                if problem and problem != self.problem:
                    _log.warning("%s: %s", self._cluster, problem)
                self.problem = problem
            await asyncio.sleep(PERIOD_S)

    async def _folds_in_use(self) -> list[int]:
        before = await self._last_numbers()
        if not before:
            return []
        await asyncio.sleep(WRITE_S)
        return [fold for fold, number in (await self._last_numbers()).items() if number != before.get(fold)]

    async def _last_numbers(self) -> dict[int, int]:
        return {
            int(match[1]): info.state.last_seq
            for info in await self._jetstream.streams_info()
            if (match := self._stream_name.fullmatch(info.config.name or "")) and int(match[1]) != FOLD_VERSION
        }


def _advice(folds: list[int]) -> str:
    if not folds:
        return ""
    effect = "so each runs standalone, and an alert may be sent twice"
    if max(folds) > FOLD_VERSION:
        return f"Another recorder has a later version, {effect}. Update this one, which has {program_version()}."
    return f"Another recorder has an earlier version, {effect}. Update it to {program_version()}."
