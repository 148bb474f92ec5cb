"""Streams and keys in JetStream. Whatever is found there can be damaged, or be written by an attacker."""

import logging
import re
import zlib
from contextlib import suppress
from typing import Any, Final, TypeVar

import msgspec
from nats.js.api import DiscardPolicy, Header, RetentionPolicy, StreamConfig, StreamInfo
from nats.js.client import JetStreamContext
from nats.js.errors import APIError, NotFoundError

from helios_desktop.core.model.compression import compress, decompress
from helios_desktop.core.model.json_codec import DECODE_ERRORS

WRONG_LAST_SEQUENCE: Final = frozenset({10070, 10071, 10164})
"""The codes of the errors that say that somebody else has written meanwhile."""
_MAX_BYTES: Final = 16 * 1024 * 1024
_DELETE: Final = {"KV-Operation": "DEL"}
_INVALID_IN_NAME: Final = re.compile(r"[^A-Za-z0-9_-]+", re.ASCII)
_ESSENTIAL: Final = (
    *("subjects", "retention", "max_age", "max_bytes", "max_consumers", "max_msgs", "max_msgs_per_subject"),
    *("max_msg_size", "mirror", "no_ack", "sealed", "sources", "subject_transform"),
)
"""The settings that can keep a stream from working. An administrator can change others, such as the replicas."""

T = TypeVar("T")

_log = logging.getLogger(__name__)


class SharingError(Exception):
    """What is in NATS cannot be used or continued. The text is a clause for the user."""


def shared_name(cluster: str) -> str:
    """Return the name of a cluster in NATS, which allows few characters. Each cluster has its own."""
    name = _INVALID_IN_NAME.sub("-", cluster)
    return f"helios-{name}" if name == cluster else f"helios-{name}-{zlib.crc32(cluster.encode()):08x}"


def pack(content: Any) -> bytes:
    """Return compressed JSON."""
    return compress(msgspec.json.encode(content), 1)


def unpack(data: bytes, decoder: msgspec.json.Decoder[T], what: str) -> T:
    """Return what was packed. Raises `SharingError`, which calls it `what`."""
    try:
        return decoder.decode(decompress(data, _MAX_BYTES))
    except (zlib.error, *DECODE_ERRORS):
        raise SharingError(f"{what} is damaged") from None


def has_settings(info: StreamInfo, config: StreamConfig) -> bool:
    """Return whether a stream can do what it was created for."""

    def settings(of: StreamConfig) -> list[object]:
        values = (getattr(of, name) for name in _ESSENTIAL)
        return [None if not value or value in (-1, RetentionPolicy.LIMITS) else value for value in values]

    return settings(info.config) == settings(config)


async def recreate(jetstream: JetStreamContext, config: StreamConfig) -> StreamInfo:
    """Create an empty stream, instead of the one with that name if there is any. Raises `FAILURES`."""
    with suppress(NotFoundError):
        await jetstream.delete_stream(config.name or "")
    return await jetstream.add_stream(config)


class Key:
    """The only key of a key-value bucket, which is created if it is missing, and replaced if its settings are wrong.

    The methods raise `FAILURES`.
    """

    def __init__(self, jetstream: JetStreamContext, bucket: str, key: str, replicas: int) -> None:
        self._jetstream = jetstream
        self._name = f"KV_{bucket}"
        self._subject = f"$KV.{bucket}.{key}"
        self._config = StreamConfig(
            self._name,
            subjects=[f"$KV.{bucket}.>"],
            max_msgs_per_subject=1,
            discard=DiscardPolicy.NEW,
            allow_rollup_hdrs=True,
            num_replicas=replicas,
        )
        self._is_checked = False

    async def read(self) -> tuple[bytes, int]:
        """Return the value and its revision; an empty value if there is none."""
        if not self._is_checked:
            await self._check()
        self._is_checked = False
        try:
            message = await self._jetstream.get_last_msg(self._name, self._subject)
        except NotFoundError:
            return b"", 0
        self._is_checked = True
        return message.data or b"", message.seq or 0

    async def write(self, value: bytes, revision: int) -> bool:
        """Replace the value that has this revision; an empty one deletes the key. Return False if it has another."""
        headers = {Header.EXPECTED_LAST_SUBJECT_SEQUENCE.value: str(revision)}
        was_checked, self._is_checked = self._is_checked, False
        try:
            await self._jetstream.publish(self._subject, value, headers=headers | ({} if value else _DELETE))
        except APIError as error:
            if error.err_code not in WRONG_LAST_SEQUENCE:
                raise
            return False
        self._is_checked = was_checked
        return True

    async def _check(self) -> None:
        try:
            info = await self._jetstream.stream_info(self._name)
        except NotFoundError:
            await self._jetstream.add_stream(self._config)
            return
        if not has_settings(info, self._config):
            _log.error("NATS: %s has wrong settings, and is replaced", self._name)
            await recreate(self._jetstream, self._config)
