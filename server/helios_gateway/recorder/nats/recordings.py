"""Keeps the recordings of a cluster in the object store of NATS, for gateways that did not run at that time."""

import asyncio
import tempfile
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from nats.js.api import ObjectMeta, ObjectStoreConfig
from nats.js.client import JetStreamContext
from nats.js.errors import NotFoundError
from nats.js.object_store import ObjectStore

from helios_desktop.core.journal.files import NothingRecordedError
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.saving import Creator, concatenate, save
from helios_desktop.core.system.threads import in_thread
from helios_desktop.core.system.version import program_version

HOUR_NS: Final = 3600 * NS
KEPT_S: Final = 90 * 86_400.0
_TRANSFER_S: Final = 60.0
_HOURS: Final = 24
"""How many past hours a gateway uploads if they are missing. The stream keeps its messages equally long."""


class SharedRecordings:
    """The recordings of one cluster, an hour each. All methods raise the errors of NATS, and OSError."""

    def __init__(self, stream: JetStreamContext, name: str, replicas: int = 1) -> None:
        """`replicas` is the number of servers that store each recording."""
        self._stream = stream
        self._name = name
        self._replicas = replicas
        self._stored: set[int] = set()
        """The hours that this gateway has compared with its own recording."""

    async def store(self, history: Path, now_ns: int) -> None:
        """Store the complete hours of the last day unless the stored ones have as many observations."""
        bucket = await self._bucket()
        current_hour = now_ns // HOUR_NS
        for hour in range(current_hour - _HOURS, current_hour):
            if hour in self._stored:
                continue
            with tempfile.TemporaryDirectory() as folder:
                path = Path(folder, _name_of(hour))
                try:
                    saved = await in_thread(
                        partial(
                            save,
                            history,
                            path,
                            _creator(now_ns),
                            since_ns=hour * HOUR_NS,
                            until_ns=(hour + 1) * HOUR_NS,
                        )
                    )
                except NothingRecordedError:
                    pass
                else:
                    # A gateway that was down has less of this hour than another one.
                    if saved.observations > await _observations_of(bucket, path.name):
                        meta = ObjectMeta(path.name, description=f"{saved.observations} observations")
                        await bucket.put(path.name, await asyncio.to_thread(path.read_bytes), meta)
            self._stored.add(hour)

    async def find(self, since_ns: int, until_ns: int, target: Path) -> bool:
        """Write what is stored of that time to a new file. Return False if that is nothing. Raises `RecordingError`."""
        bucket = await self._bucket()
        with tempfile.TemporaryDirectory() as folder:
            paths = []
            for hour in range(since_ns // HOUR_NS, (until_ns - 1) // HOUR_NS + 1):
                path = Path(folder, _name_of(hour))
                try:
                    async with asyncio.timeout(_TRANSFER_S):
                        data = (await bucket.get(path.name)).data
                except NotFoundError:
                    continue
                await asyncio.to_thread(path.write_bytes, data or b"")
                paths.append(path)
            if not paths:
                return False
            joined, creator = Path(folder, "joined.helios"), _creator(until_ns)
            await in_thread(partial(concatenate, paths, joined, creator))
            try:
                await in_thread(partial(save, joined, target, creator, since_ns=since_ns, until_ns=until_ns))
            except NothingRecordedError:
                return False
        return True

    async def _bucket(self) -> ObjectStore:
        try:
            return await self._stream.object_store(self._name)
        except NotFoundError:
            config = ObjectStoreConfig(ttl=KEPT_S, replicas=self._replicas)
            return await self._stream.create_object_store(self._name, config)


async def _observations_of(bucket: ObjectStore, name: str) -> int:
    try:
        description = (await bucket.get_info(name)).description or ""
    except NotFoundError:
        return 0
    count = description.partition(" ")[0]
    return int(count) if count.isdecimal() else 0


def _name_of(hour: int) -> str:
    return f"{datetime.fromtimestamp(hour * 3600, UTC):%Y-%m-%dT%H}.helios"


def _creator(now_ns: int) -> Creator:
    return Creator(program_version(), now_ns)
