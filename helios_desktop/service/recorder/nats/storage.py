"""JetStream key-value storage and serialization. Stored values are untrusted and may be corrupt."""

import re
import zlib
from typing import Any, Final

import msgspec
from nats.errors import Error as NatsError
from nats.js.errors import NotFoundError

from helios_desktop.core.model.compression import compress, decompress
from helios_desktop.service.recorder.nats.client import MALFORMED, NatsConnection
from helios_protocol.json_codec import DECODE_ERRORS

_MAX_BYTES: Final = 16 * 1024 * 1024
_INVALID_IN_NAME: Final = re.compile(r"[^A-Za-z0-9_-]+", re.ASCII)


class SharingError(Exception):
    """Raised for invalid data from NATS. The message is a user-facing clause, such as "the overview is damaged"."""


FAILURES: Final = (NatsError, OSError, SharingError, *MALFORMED)


def shared_name(cluster: str) -> str:
    """Convert a cluster's configured name to its name in NATS keys and subjects: "prod" becomes "helios-prod".

    Invalid characters are replaced with "-". If any are replaced, a checksum of the original name is appended to avoid
    collisions.
    """
    name = _INVALID_IN_NAME.sub("-", cluster)
    return f"helios-{name}" if name == cluster else f"helios-{name}-{zlib.crc32(cluster.encode()):08x}"


def pack(content: Any) -> bytes:
    """Encode a value that msgspec supports as compressed JSON, for NATS. `unpack` decodes it."""
    return compress(msgspec.json.encode(content), 1)


def unpack[T](data: bytes, decoder: msgspec.json.Decoder[T], what: str) -> T:
    """Decompress and decode a value from NATS.

    Args:
        data: Untrusted output of `pack`.
        decoder: The decoder for the expected type.
        what: The subject of the error message, such as "the overview".

    Raises:
        SharingError: The data is corrupt.
    """
    try:
        return decoder.decode(decompress(data, _MAX_BYTES))
    except (zlib.error, *DECODE_ERRORS):
        raise SharingError(f"{what} is damaged") from None


class Bucket:
    """A JetStream key-value bucket. Methods may raise any of `FAILURES`.

    Unlike nats-py's `KeyValue`, this class does not need a response from JetStream before it can write. Subscribers
    therefore receive new values even while JetStream is unavailable.

    Args:
        connection: The NATS connection.
        name: The bucket's name. `repair` creates the bucket.
        ttl_s: Value TTL to set when creating the bucket, or None for no expiry.
    """

    def __init__(self, connection: NatsConnection, name: str, ttl_s: float | None = None) -> None:
        self.subjects = f"$KV.{name}.*"
        self._nats = connection
        self._name = name
        self._ttl_s = ttl_s
        self._may_be_missing = True

    async def repair(self) -> None:
        """Create the bucket in NATS if it is missing. After a success, this does nothing until a `put` fails.

        Raises one of `FAILURES` if NATS is disconnected, rejects a request, or times out (`REQUEST_S`).
        """
        if self._may_be_missing:
            jetstream = self._nats.jetstream()
            replicas = self._nats.nats_config.replicas
            try:
                await jetstream.key_value(self._name)
            except NotFoundError:
                await jetstream.create_key_value(bucket=self._name, ttl=self._ttl_s, replicas=replicas)
            self._may_be_missing = False

    async def get(self, key: str) -> bytes:
        """Return the value of `key`, or b"" if the key or bucket does not exist.

        Raises one of `FAILURES` if NATS is disconnected, rejects a request, or times out (`REQUEST_S`).
        """
        try:
            return (await (await self._nats.jetstream().key_value(self._name)).get(key)).value or b""
        except NotFoundError:
            return b""

    async def put(self, key: str, value: bytes, timeout_s: float) -> int:
        """Store `value` under `key`, wait up to `timeout_s` for JetStream's confirmation, and return the revision.

        Raises one of `FAILURES` if NATS is disconnected, rejects the write, or does not confirm it in time.
        """
        try:
            return int((await self._nats.jetstream().publish(f"$KV.{self._name}.{key}", value, timeout_s)).seq)
        except FAILURES:
            self._may_be_missing = True
            raise

    async def delete(self, key: str) -> None:
        """Ask NATS to delete a key, without waiting for a confirmation. Raises OSError while disconnected."""
        await self._nats.connected().publish(f"$KV.{self._name}.{key}", headers={"KV-Operation": "DEL"})
