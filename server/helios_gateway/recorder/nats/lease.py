"""The lease that decides which of several gateways observes a cluster: a key in NATS that expires unless renewed."""

import asyncio
import contextlib
import os
import socket
import uuid
from typing import Final

from nats.aio.client import Client
from nats.js.api import KeyValueConfig
from nats.js.errors import KeyWrongLastSequenceError
from nats.js.kv import KeyValue

from helios_gateway.recorder.nats.client import FAILURES, REQUEST_S, open_bucket

LEASE_S: Final = 2.0
RENEWAL_S: Final = 0.4
_RENEWAL_TIMEOUT_S: Final = 0.8
"""Short, because requests that were sent while the connection broke get no response."""
_HOLDER: Final = "holder"


class LeaseLostError(Exception):
    """This gateway can no longer share its observations: another one has the lease, or the outbox is full."""


def lease_bucket(stream_name: str, replicas: int) -> KeyValueConfig:
    """Return the configuration of the bucket that has the lease of a stream."""
    return KeyValueConfig(f"{stream_name}-lease", ttl=LEASE_S, replicas=replicas)


class Lease:
    """The claim of this gateway to one lease."""

    def __init__(self, client: Client, config: KeyValueConfig) -> None:
        self._stream = client.jetstream(timeout=_RENEWAL_TIMEOUT_S)
        self._config = config
        # Administrators can read it in the lease.
        self._id = f"{socket.gethostname()} {os.getpid()} {uuid.uuid4().hex}".encode()
        self._bucket: KeyValue | None = None
        self._revision = 0

    async def acquire(self) -> bool:
        """Try once to get the lease. Return False if another gateway has it, or NATS fails."""
        try:
            return await self._take()
        except FAILURES:
            self._bucket = None  # an administrator may have deleted it
            return False

    async def keep(self) -> None:
        """Renew the lease until cancelled. Raises `LeaseLostError` if another gateway has it."""
        while True:
            await asyncio.sleep(RENEWAL_S)
            with contextlib.suppress(*FAILURES):
                try:
                    self._revision = await (await self._open()).update(_HOLDER, self._id, last=self._revision)
                except KeyWrongLastSequenceError:
                    # It expired while NATS was unreachable, or the response to the last renewal was lost.
                    if not await self._take():
                        raise LeaseLostError from None

    async def release(self) -> None:
        """Give up the lease if possible, so that the others need not wait until it expires."""
        with contextlib.suppress(*FAILURES):
            async with asyncio.timeout(REQUEST_S):
                if await self._take():
                    await (await self._open()).delete(_HOLDER)

    async def _take(self) -> bool:
        """Take the lease if it is free, and return whether this gateway has it."""
        bucket = await self._open()
        try:
            self._revision = await bucket.create(_HOLDER, self._id)
        except KeyWrongLastSequenceError:
            entry = await bucket.get(_HOLDER)
            self._revision = entry.revision or 0 if entry.value == self._id else 0
        return bool(self._revision)

    async def _open(self) -> KeyValue:
        if self._bucket is None:
            self._bucket = await open_bucket(self._stream, self._config)
        return self._bucket
