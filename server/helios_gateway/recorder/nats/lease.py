"""The lease that decides which of several gateways observes a cluster: a key in NATS that its holder keeps renewing.

Each gateway measures for itself how long the key has not changed. So no clock and no setting of NATS can make a lease
last forever, and after an outage of NATS the holder has time to renew it.
"""

import asyncio
import os
import socket
import uuid
from collections.abc import Awaitable, Callable
from typing import Final

from helios_gateway.recorder.nats.client import FAILURES
from helios_gateway.recorder.nats.storage import Key

LEASE_S: Final = 2.0
RENEWAL_S: Final = 0.3


class Lease:
    """The claim of this gateway to one lease. `on_error` gets the failures of NATS, after which it tries again."""

    def __init__(self, key: Key, on_error: Callable[[Exception], Awaitable[None]]) -> None:
        self._key = key
        self._on_error = on_error
        # Administrators can read it in the lease.
        self._id = f"{socket.gethostname()} {os.getpid()} {uuid.uuid4().hex}".encode()
        self.may_be_held = False

    async def acquire(self) -> None:
        """Wait until this gateway has the lease."""
        loop = asyncio.get_running_loop()
        seen, seen_s = -1, 0.0
        while True:
            try:
                holder, revision = await self._key.read()
                if revision != seen:
                    seen, seen_s = revision, loop.time()
                is_free = holder in {b"", self._id} or loop.time() - seen_s >= LEASE_S
                if is_free and await self._key.write(self._id, revision):
                    self.may_be_held = True
                    return
            except FAILURES as error:
                seen = -1
                await self._on_error(error)
            await asyncio.sleep(RENEWAL_S)

    async def keep(self) -> None:
        """Renew the lease until another gateway has it."""
        while self.may_be_held:
            await asyncio.sleep(RENEWAL_S)
            try:
                await self._replace(self._id)
            except FAILURES as error:
                await self._on_error(error)

    async def release(self) -> None:
        """Give up the lease, so that the others need not wait until it expires. Raises `FAILURES`."""
        if self.may_be_held:
            await self._replace(b"")

    async def _replace(self, value: bytes) -> None:
        holder, revision = await self._key.read()
        self.may_be_held = holder in {b"", self._id}
        if self.may_be_held:
            await self._key.write(value, revision)
