"""Keeps the recordings of a cluster in the object store of NATS, for gateways that did not run at that time."""

import asyncio
import io
import logging
import tempfile
from base64 import urlsafe_b64encode
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nats.js.api import ObjectStoreConfig
from nats.js.client import JetStreamContext
from nats.js.errors import BadObjectMetaError, DigestMismatchError, LinkIsABucketError, NotFoundError
from nats.js.object_store import ObjectStore

from helios_desktop.core.journal.files import NothingRecordedError, RecordingError
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.saving import Creator, concatenate, save
from helios_desktop.core.system.tasks import error_name
from helios_desktop.core.system.threads import in_thread
from helios_desktop.core.system.version import program_version

if TYPE_CHECKING:
    from typing_extensions import Buffer

HOUR_NS: Final = 3600 * NS
KEPT_S: Final = 90 * 86_400.0
_TRANSFER_S: Final = 60.0
_HOURS: Final = 24
"""How many past hours a gateway uploads if they are missing. """
_MAX_BYTES: Final = 256 * 1024 * 1024
_DAMAGE: Final = (
    *(NotFoundError, BadObjectMetaError, DigestMismatchError, LinkIsABucketError),
    *(AttributeError, LookupError, RecursionError, TypeError, ValueError),
)
"""nats-py does not check what describes an object."""

_log = logging.getLogger(__name__)


class SharedRecordings:
    """The recordings of one cluster, an hour each. All methods raise the errors of NATS, and OSError."""

    def __init__(self, stream: JetStreamContext, name: str, replicas: int = 1) -> None:
        """`replicas` is the number of servers that store each recording."""
        self._stream = stream
        self._name = name
        self._replicas = replicas
        self._compared: dict[int, str | None] = {}
        """By hour: the id of the stored object that this gateway has compared with its own recording."""

    async def store(self, history: Path, now_ns: int) -> None:
        """Store the complete hours of the last day unless the stored ones are intact, and have as many observations."""
        bucket = await self._bucket()
        hours = range(now_ns // HOUR_NS - _HOURS, now_ns // HOUR_NS)
        self._compared = {hour: self._compared[hour] for hour in hours if hour in self._compared}
        for hour in hours:
            if self._compared.get(hour, "") == await _id_of(bucket, hour):
                continue
            with tempfile.TemporaryDirectory() as folder:
                own = Path(folder, "own.helios")
                count = await _save_hour(history, own, hour)
                # A gateway that was down has less of this hour than another one.
                if count and count > await _download(bucket, hour, Path(folder, _name_of(hour))):
                    if await _id_of(bucket, hour) is None:  # nats-py cannot replace a damaged description
                        subject = f"$O.{self._name}.M.{urlsafe_b64encode(_name_of(hour).encode()).decode()}"
                        await self._stream.purge_stream(f"OBJ_{self._name}", subject=subject)
                    await bucket.put(_name_of(hour), await asyncio.to_thread(own.read_bytes))
            self._compared[hour] = await _id_of(bucket, hour)

    async def find(self, since_ns: int, until_ns: int, target: Path) -> bool:
        """Write what is stored of that time to a new file. Return False if that is nothing. Raises `RecordingError`."""
        bucket = await self._bucket()
        with tempfile.TemporaryDirectory() as folder:
            paths = []
            for hour in range(since_ns // HOUR_NS, (until_ns - 1) // HOUR_NS + 1):
                path = Path(folder, _name_of(hour))
                if await _download(bucket, hour, path):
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


async def _id_of(bucket: ObjectStore, hour: int) -> str | None:
    try:
        return (await bucket.get_info(_name_of(hour))).nuid
    except _DAMAGE:
        return None


async def _save_hour(source: Path, target: Path, hour: int) -> int:
    """Write an hour of a recording to a new file, and return the number of its observations."""
    since_ns, until_ns = hour * HOUR_NS, (hour + 1) * HOUR_NS
    try:
        saved = await in_thread(partial(save, source, target, _creator(until_ns), since_ns=since_ns, until_ns=until_ns))
    except NothingRecordedError:
        return 0
    return saved.observations


async def _download(bucket: ObjectStore, hour: int, target: Path) -> int:
    """Write a stored hour to a new file, and return the number of its observations; 0 if it is missing or damaged."""
    unchecked = target.with_suffix(".unchecked")
    try:
        with _LimitedFile(io.FileIO(unchecked, "w")) as file:
            async with asyncio.timeout(_TRANSFER_S):
                await bucket.get(_name_of(hour), file)
        return await _save_hour(unchecked, target, hour)
    except NotFoundError:
        return 0
    except (*_DAMAGE, RecordingError, TimeoutError) as error:
        _log.error("NATS: the stored recording %s is damaged, and is ignored: %s", target.name, error_name(error))
        return 0
    finally:
        unchecked.unlink(missing_ok=True)


class _LimitedFile(io.BufferedWriter):
    """A file that cannot fill the disk, whatever size an object claims to have."""

    def write(self, data: "Buffer", /) -> int:
        if self.tell() > _MAX_BYTES:
            raise ValueError("too large")
        return super().write(data)


def _name_of(hour: int) -> str:
    return f"{datetime.fromtimestamp(hour * 3600, UTC):%Y-%m-%dT%H}.helios"


def _creator(now_ns: int) -> Creator:
    return Creator(program_version(), now_ns)
