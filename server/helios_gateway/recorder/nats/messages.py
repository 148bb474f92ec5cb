"""Reads and writes the stream of a cluster: batches of observations, and a checkpoint from time to time."""

import asyncio
import time
import uuid
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Final

import msgspec
from nats.errors import MaxPayloadError
from nats.js.api import AckPolicy, ConsumerConfig, DeliverPolicy, Header, StreamConfig, StreamInfo
from nats.js.client import JetStreamContext
from nats.js.errors import APIError, NotFoundError

from helios_desktop.core.cluster.checkpoint import CheckpointError, restore, store
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.timestamps import NS
from helios_gateway.recorder.nats.client import FAILURES, REQUEST_S, RETRY_S, cancellable
from helios_gateway.recorder.nats.storage import (
    WRONG_LAST_SEQUENCE,
    SharingError,
    has_settings,
    pack,
    recreate,
    unpack,
)

MAX_SKEW_NS: Final = 5 * NS
"""How much the time of a new message can differ from this machine's clock."""
_STREAM_S: Final = 600.0
_REPLAY_NS: Final = 90 * NS
"""An older checkpoint is not used, because no gateway continues it."""
_MAX_NUMBER: Final = 9 * 10**9
"""Clients get a million numbers per message, and JavaScript counts exactly only up to 2**53."""
_MAX_PENDING_BYTES: Final = 8 * 1024 * 1024
_UNAVAILABLE: Final = 10008
"""The code of the error while the servers of NATS elect their leader."""


class OvertakenError(Exception):
    """Somebody else has written to the stream."""


class _Checkpoint(msgspec.Struct, frozen=True):
    """The state after the messages before this one, and the number of the checkpoint before; 0 if there is none."""

    previous: int
    state: bytes


_decoder: Final = msgspec.json.Decoder(_Checkpoint | tuple[Observation, ...])


class MessageStream:
    """One stream. `identity` distinguishes it from earlier ones. The methods raise `SharingError` and `FAILURES`."""

    def __init__(self, jetstream: JetStreamContext, name: str, replicas: int) -> None:
        self._jetstream = jetstream
        self._name = name
        self._checkpoints = f"{name}.checkpoint"
        self._config = StreamConfig(name, subjects=[name, self._checkpoints], max_age=_STREAM_S, num_replicas=replicas)
        self._last_checkpoint = 0
        self.identity = ""

    async def create(self) -> None:
        """Begin a new stream, instead of whatever is there."""
        self.identity, self._last_checkpoint = _identity(await recreate(self._jetstream, self._config)), 0

    async def find_start(self, *, is_earlier: bool) -> tuple[int, ClusterState] | None:
        """Return the number and the state of the last checkpoint, or the one before; None if there is no recent one."""
        found = None
        with suppress(NotFoundError):
            self.identity = _identity(await self._jetstream.stream_info(self._name))
            message = await self._jetstream.get_last_msg(self._name, self._checkpoints)
            self._last_checkpoint = message.seq or 0
            for _checkpoint in range(1 + is_earlier):
                number = message.seq or 0
                previous, state = _read_checkpoint(number, message.data or b"")
                if state.now_ns < time.time_ns() - _REPLAY_NS:
                    break
                found = number, state
                if not (is_earlier and 0 < previous < number):
                    break
                message = await self._jetstream.get_msg(self._name, previous)
        return found

    async def last_number(self) -> int:
        """Return the number of the last message."""
        try:
            info = await self._jetstream.stream_info(self._name)
        except NotFoundError:
            raise SharingError("the stream was deleted") from None
        if _identity(info) != self.identity:
            raise SharingError("the stream was replaced")
        if not has_settings(info, self._config) or info.state.last_seq > _MAX_NUMBER:
            raise SharingError("the stream has wrong settings")
        return info.state.last_seq

    async def read(self, after: int, on_message: Callable[[int, Sequence[Observation]], bool]) -> None:
        """Pass on the messages after one, until `on_message` returns False. A checkpoint has no observations.

        Also returns if nothing arrives for some time, or a message was lost in transit.
        """
        config = ConsumerConfig(
            deliver_policy=DeliverPolicy.BY_START_SEQUENCE,
            opt_start_seq=after + 1,
            ack_policy=AckPolicy.NONE,
            inactive_threshold=5.0,
        )
        subscription = await self._jetstream.subscribe(
            "", stream=self._name, config=config, manual_ack=True, pending_bytes_limit=_MAX_PENDING_BYTES
        )
        expected = after + 1
        try:
            while True:
                with cancellable():
                    message = await subscription.next_msg(timeout=REQUEST_S)
                if message.metadata.sequence.stream != expected:
                    if expected == after + 1:
                        raise SharingError(f"message {expected} of the stream is missing")
                    return
                content = unpack(message.data, _decoder, f"message {expected} of the stream")
                if isinstance(content, _Checkpoint):
                    self._last_checkpoint, content = expected, ()
                if not on_message(expected, content):
                    return
                expected += 1
        except TimeoutError:
            return
        finally:
            with suppress(*FAILURES):
                await subscription.unsubscribe()

    async def append(self, observations: Sequence[Observation], last: int) -> int:
        """Write a message after the one with the number `last`, and return its number. Raises `OvertakenError`."""
        return await self._append(self._name, pack(observations), last)

    async def append_checkpoint(self, state: ClusterState, last: int) -> int:
        """Like `append`, with the state after the message `last`."""
        data = pack(_Checkpoint(self._last_checkpoint, store(state)))
        self._last_checkpoint = await self._append(self._checkpoints, data, last)
        return self._last_checkpoint

    async def _append(self, subject: str, data: bytes, last: int) -> int:
        # If the message arrives and only the response is lost, the server recognises its id.
        headers = {Header.MSG_ID.value: uuid.uuid4().hex, Header.EXPECTED_LAST_SEQUENCE.value: str(last)}
        while True:
            try:
                return (await self._jetstream.publish(subject, data, headers=headers)).seq
            except MaxPayloadError:
                raise SharingError(f"it accepts no message of {len(data)} bytes") from None
            except APIError as error:
                if error.err_code in WRONG_LAST_SEQUENCE:
                    raise OvertakenError from None
                if error.err_code != _UNAVAILABLE:
                    raise SharingError(f"it stores no message: {error.description}") from None
            except FAILURES:
                with suppress(*FAILURES):
                    await self.last_number()
            await asyncio.sleep(RETRY_S)


def check_times(number: int, since_ns: int, observations: Sequence[Observation]) -> None:
    """Raise `SharingError` if the time of a message goes back, or is ahead of this machine's clock."""
    times = (since_ns, *(observation.received_ns for observation in observations))
    if any(earlier > later for earlier, later in pairwise(times)):
        raise SharingError(f"the time goes back in message {number} of the stream")
    if times[-1] > time.time_ns() + MAX_SKEW_NS:
        raise SharingError(f"message {number} of the stream is ahead of this machine's clock")


def _read_checkpoint(number: int, data: bytes) -> tuple[int, ClusterState]:
    what = f"the checkpoint in message {number} of the stream"
    content = unpack(data, _decoder, what)
    if isinstance(content, _Checkpoint):
        with suppress(CheckpointError):
            state = restore(content.state)
            check_times(number, state.now_ns, ())
            return content.previous, state
    raise SharingError(f"{what} is damaged")


def _identity(info: StreamInfo) -> str:
    return "" if info.created is None else f"{info.created.timestamp() * 1e6:.0f}"
