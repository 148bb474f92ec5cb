"""Shares what one gateway observes of a cluster with all others that watch it, over NATS JetStream.

Every gateway follows the same ordered stream from the same checkpoint, and folds the same observations. So all of them
have the same state, and send the same messages. The one that holds the lease also connects to the cluster, and writes
the stream. If it dies, its lease expires, and another gateway continues from the state that it has already.

The lease only decides who tries to write. A gateway that was frozen does not know yet that it lost the lease. So each
message names the one that it follows, and the server rejects it if another gateway has written meanwhile.
"""

import asyncio
import contextlib
import logging
import math
import random
import re
import time
import uuid
import zlib
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import msgspec
from nats.aio.client import Client
from nats.errors import Error as NatsError
from nats.errors import MaxPayloadError
from nats.js.api import AckPolicy, ConsumerConfig, DeliverPolicy, Header, KeyValueConfig, StreamConfig, StreamInfo
from nats.js.client import JetStreamContext
from nats.js.errors import APIError, KeyWrongLastSequenceError, NotFoundError

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.series import SeriesStore, new_samples
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Cause, ConnectionChange, Kind, Observation, Phase
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.redaction import Redactor
from helios_desktop.core.system.tasks import run_until_first_end
from helios_gateway.recorder.nats.access import NatsAccess
from helios_gateway.recorder.nats.client import (
    FAILURES,
    REQUEST_S,
    NatsClient,
    PlainTextError,
    cancellable,
    open_bucket,
)
from helios_gateway.recorder.nats.lease import LEASE_S, RENEWAL_S, Lease, LeaseLostError, lease_bucket
from helios_gateway.recorder.nats.outbox import Outbox
from helios_gateway.recorder.nats.recordings import SharedRecordings

CHECKPOINT_S: Final = 30.0
STREAM_S: Final = 86_400.0
"""How long the stream keeps its messages. A gateway that was away for longer begins with the latest checkpoint."""
SILENCE_S: Final = 5.0
"""The gateway with the lease writes at least once per second, and another one takes over within this time."""
_INITIALIZE_S: Final = 10.0
_RETRY_S: Final = 0.2
_NO_SAMPLES: Final = new_samples(SeriesStore(), {})
"""For checkpoints in NATS, because the samples of hours would be too large. A restarted gateway has none either."""
_WRONG_LAST_SEQUENCE: Final = frozenset({10070, 10071, 10164})
_STORE_PERIOD_S: Final = 300.0
_INVALID_IN_NAME: Final = re.compile(r"[^A-Za-z0-9_-]+", re.ASCII)

_log = logging.getLogger(__name__)


class _SharedCheckpoint(msgspec.Struct, frozen=True):
    """The state after the message with this number."""

    number: int
    checkpoint: Checkpoint


_encode: Final = msgspec.json.Encoder().encode
_decode_checkpoint: Final = msgspec.json.Decoder(_SharedCheckpoint).decode
_decode_message: Final = msgspec.json.Decoder(Checkpoint | tuple[Observation, ...]).decode


ApplyShared = Callable[[str, int, Checkpoint | Sequence[Observation]], None]
"""Applies a message of a stream. Takes the identity of the stream, the number of the message, and what is in it."""


def shared_name(cluster: str) -> str:
    """Return the name of a cluster in NATS, which allows few characters. Each cluster has its own."""
    name = _INVALID_IN_NAME.sub("-", cluster)
    return f"helios-{name}" if name == cluster else f"helios-{name}-{zlib.crc32(cluster.encode()):08x}"


class SharedStream:
    """Follows the stream of one cluster, and writes it while this gateway has the lease. `run` is a `Relay`.

    is_holder: whether this gateway observes the cluster at present
    problem:   why nothing arrives, and what to do; "" if everything works
    last_run_s: when the event loop was last seen alive, by its clock
    """

    def __init__(self, access: NatsAccess, config: ClusterConfig, apply: ApplyShared) -> None:
        self._access = access
        self._redactor = Redactor(access.password, access.token)
        self._config = config
        self._apply = apply
        # Gateways with another fold would draw other conclusions from the same observations.
        self._cluster = shared_name(config.name)
        self._name = f"{self._cluster}-{FOLD_VERSION}"
        self._lease_bucket = lease_bucket(self._name, access.replicas)
        self._checkpoint_bucket = KeyValueConfig(self._name, history=2, replicas=access.replicas)
        self._stream = ""
        self._number = -1
        """The last message that was applied; -1 before the first checkpoint."""
        self._applied = asyncio.Event()
        self._silent_s = 0.0
        self._last_good_state: Checkpoint | None = None
        """The state after the last message, kept while the stream is silent."""
        self._catch_up_target = 0
        self._reconnected_s = -math.inf
        self._error: Exception | None = None
        self.is_holder = False
        self.problem = ""
        self.last_run_s = math.inf
        self._recordings: SharedRecordings | None = None

    async def run(self, monitor: Monitor) -> None:
        """Follow the stream, and take part in the election of the gateway that observes, until cancelled."""
        self._silent_s = 0.0
        self._number = -1
        async with asyncio.TaskGroup() as group:
            group.create_task(self._watch_silence(monitor))
            async with self._connected() as client:
                stream = client.jetstream(timeout=REQUEST_S)
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(self._follow(monitor, stream))
                    tasks.create_task(self._compete_for_lease(monitor, stream, client))
                    tasks.create_task(self._store_recordings(monitor, stream))

    @contextlib.asynccontextmanager
    async def _connected(self) -> AsyncIterator[Client]:
        access, client = self._access, NatsClient(allows_plain_text=self._config.allows_plain_text)
        try:
            with cancellable():
                await client.connect(
                    list(access.servers),
                    name="helios-gateway",
                    error_cb=self._on_error,
                    reconnected_cb=self._on_reconnect,
                    max_reconnect_attempts=-1,
                    reconnect_time_wait=_RETRY_S,  # type: ignore[arg-type]  # nats-py also accepts a float
                    ping_interval=2,
                    connect_timeout=2,
                    user=access.user or None,
                    password=access.password or None,
                    token=access.token or None,
                )
            yield client
        finally:
            await client.close()

    async def _on_error(self, error: Exception) -> None:
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise asyncio.CancelledError  # `connect` can forget that (see `cancellable`), and would try again forever
        if isinstance(error, ConnectionResetError) and self._error is not None:
            return  # the server explained why before it closed the connection
        if type(error) is not type(self._error):
            _log.warning("NATS: %s", self._redactor.detail(_error_text(error)))
        self._error = error

    async def _on_reconnect(self) -> None:
        self._reconnected_s = asyncio.get_running_loop().time()

    async def _watch_silence(self, monitor: Monitor) -> None:
        """Inform all clients if nothing is known about the cluster because nothing arrives."""
        while True:
            await asyncio.sleep(1.0)
            # Counted instead of measured, so that a suspension of this machine does not count.
            self._silent_s += 1.0
            self.last_run_s = asyncio.get_running_loop().time()
            if not self.problem and self._silent_s > SILENCE_S:
                self.problem = self._explain()
                _log.error("%s", self.problem)
                self._last_good_state = monitor.checkpoint()
                change = ConnectionChange(Phase.BACKOFF, Cause.UNREACHABLE, self.problem)
                monitor.cut_off(self._access.servers[0].partition("://")[2], change)

    def _explain(self) -> str:
        reason = "" if self._error is None else f" ({self._redactor.detail(_error_text(self._error))})"
        if isinstance(self._error, PlainTextError):
            advice = "Use tls://, or set allows_plain_text = true for the cluster in profiles.toml."
        elif "authorization" in reason.lower():
            advice = "Check the user in the address, and the credential nats.password or nats.token."
        else:
            advice = "Check that nats-server is running with JetStream. This gateway reconnects by itself."
        return f"No data from NATS at {', '.join(self._access.servers)}{reason}. {advice}"

    # Following

    async def _follow(self, monitor: Monitor, stream: JetStreamContext) -> None:
        while True:
            try:
                if self._number < 0:
                    # The client of NATS waits forever for the history of a bucket that is deleted meanwhile.
                    async with asyncio.timeout(_INITIALIZE_S):
                        with cancellable():
                            await self._initialize(monitor, stream)
                await self._read(monitor, stream)
            except FAILURES as error:
                if isinstance(error, NotFoundError):
                    self._number = -1  # an administrator deleted the stream
                elif not isinstance(error, TimeoutError):
                    await self._on_error(error)
            await asyncio.sleep(_RETRY_S)

    async def _initialize(self, monitor: Monitor, stream: JetStreamContext) -> None:
        """Create what is missing in NATS, and continue from the checkpoint before the last one.

        So this gateway also knows what clients of another one have missed in the last half minute.
        """
        try:
            info = await stream.stream_info(self._name)
        except NotFoundError:
            config = StreamConfig(
                self._name, subjects=[self._name], max_age=STREAM_S, num_replicas=self._access.replicas
            )
            info = await stream.add_stream(config)
        self._stream = _identity(info)
        await open_bucket(stream, self._lease_bucket)
        checkpoints = await open_bucket(stream, self._checkpoint_bucket)
        with contextlib.suppress(KeyWrongLastSequenceError):
            await checkpoints.create(self._stream, _compress(_SharedCheckpoint(0, self._checkpoint(monitor))))
        known = (await checkpoints.history(self._stream))[0]
        shared = _decode_checkpoint(zlib.decompress(known.value or b""))
        monitor.is_recording = False
        monitor.apply_relayed(shared.checkpoint)
        self._last_good_state = None
        self._number = max(shared.number, info.state.first_seq - 1)
        self._catch_up_target = info.state.last_seq

    async def _read(self, monitor: Monitor, stream: JetStreamContext) -> None:
        """Apply all messages after the last one, until something fails. A timeout is a failure, too."""
        info = await stream.stream_info(self._name)
        if _identity(info) != self._stream or self._number < info.state.first_seq - 1:
            self._number = -1  # the stream was recreated, or the missed messages have expired
            return
        config = ConsumerConfig(
            deliver_policy=DeliverPolicy.BY_START_SEQUENCE,
            opt_start_seq=self._number + 1,
            ack_policy=AckPolicy.NONE,
            inactive_threshold=10.0,
        )
        subscription = await stream.subscribe(self._name, stream=self._name, config=config, manual_ack=True)
        is_first = True
        try:
            while True:
                self._end_catching_up(monitor)
                with cancellable():
                    message = await subscription.next_msg(timeout=REQUEST_S)
                number = message.metadata.sequence.stream
                if number != self._number + 1:
                    if not is_first:
                        return  # some were lost in transit, so subscribe again
                    _log.warning("%d messages of the stream are no longer available", number - self._number - 1)
                is_first = False
                self._on_message(monitor, number, message.data)
        finally:
            with contextlib.suppress(*FAILURES):
                await subscription.unsubscribe()

    def _on_message(self, monitor: Monitor, number: int, data: bytes) -> None:
        if self._last_good_state is not None:
            paused, self._last_good_state = self._last_good_state, None
            monitor.apply_relayed(paused)
        self._silent_s = 0.0
        self.problem, self._error = "", None
        self._number = number
        try:
            content = _decode_message(zlib.decompress(data))
        except (zlib.error, msgspec.MsgspecError) as error:
            _log.error("message %d of the stream is ignored, because it is invalid: %s", number, error)
        else:
            self._apply(self._stream, number, content)
        self._applied.set()

    def _end_catching_up(self, monitor: Monitor) -> None:
        """Record from now on. What happened while this gateway did not run is in the recordings of the others."""
        if not monitor.is_recording and self._number >= self._catch_up_target:
            monitor.is_recording = True
            monitor.apply_relayed(monitor.checkpoint())

    # Recordings

    async def _store_recordings(self, monitor: Monitor, stream: JetStreamContext) -> None:
        self._recordings = SharedRecordings(stream, self._cluster, self._access.replicas)
        while True:
            await asyncio.sleep(_STORE_PERIOD_S)
            if monitor.history is not None and monitor.recording is not None and monitor.recording.until_ns is not None:
                try:
                    # An hour is complete when later data is recorded: it can arrive late after an outage of NATS.
                    await self._recordings.store(monitor.history, monitor.recording.until_ns)
                except (*FAILURES, RecordingError) as error:
                    _log.warning("%s: recordings were not stored in NATS: %s", self._config.name, _error_text(error))

    async def find_recording(self, since_ns: int, until_ns: int, target: Path) -> bool:
        """Write what other gateways recorded in that time to a new file. Return False if that is nothing.

        Raises OSError and `RecordingError`.
        """
        if self._recordings is None:
            return False
        try:
            return await self._recordings.find(since_ns, until_ns, target)
        except NatsError as error:
            raise OSError(f"NATS: {_error_text(error)}") from None

    # Observing

    async def _compete_for_lease(self, monitor: Monitor, stream: JetStreamContext, client: Client) -> None:
        """Observe the cluster whenever this gateway gets the lease."""
        lease = Lease(client, self._lease_bucket)
        while True:
            await asyncio.sleep(RENEWAL_S)
            # After an outage, the previous holder gets a head start, because it has observations to write. A request
            # made without a connection would be buffered, and arrive before the holder's.
            connected_s = asyncio.get_running_loop().time() - self._reconnected_s
            if self._number < 0 or not client.is_connected or connected_s < 2 * LEASE_S:
                continue
            if await lease.acquire():
                await self._observe_with_lease(monitor, stream, lease)

    async def _observe_with_lease(self, monitor: Monitor, stream: JetStreamContext, lease: Lease) -> None:
        outbox = Outbox()
        _log.warning("this gateway observes %s now", self._config.name)
        self.is_holder = True
        try:
            await run_until_first_end(
                lease.keep(),
                self._observe(monitor, stream, outbox),
                self._save_checkpoints(monitor, stream),
            )
        except* LeaseLostError:
            _log.warning("this gateway no longer observes %s", self._config.name)
        finally:
            self.is_holder = False
            if outbox:
                _log.warning("%d observations of %s were not shared", len(outbox), self._config.name)
            await lease.release()

    async def _observe(self, monitor: Monitor, stream: JetStreamContext, outbox: Outbox) -> None:
        """Connect to the cluster, and write what happens, from the state after the last message of the stream."""
        last = await self._find_last(stream)
        upstream = Monitor(
            self._config, now_ns=make_clock(), wall_ns=time.time_ns, rng=random.SystemRandom(), folder=journal_folder()
        )
        upstream.continue_from(self._checkpoint(monitor))

        def on_observation(observation: Observation, _events: tuple[Event, ...]) -> None:
            # The first message has the status of all members, so that none of them seems to be lost.
            is_ready = observation.kind is Kind.TICK or not any(
                observer.is_stale for observer in upstream.state.observers.values()
            )
            outbox.put(observation, is_ready=is_ready)

        upstream.listen(on_observation)
        upstream.listen_to_jumps(lambda: outbox.put(_without_samples(upstream.checkpoint()), is_ready=True))
        async with asyncio.TaskGroup() as group:
            group.create_task(upstream.run())
            group.create_task(self._write(stream, outbox, last))

    async def _find_last(self, stream: JetStreamContext) -> int:
        """Return the number of the last message, once it was applied."""
        while True:
            with contextlib.suppress(*FAILURES):
                last = (await stream.stream_info(self._name)).state.last_seq
                while self._number < last:
                    self._applied.clear()
                    await self._applied.wait()
                return self._number
            await asyncio.sleep(_RETRY_S)

    async def _write(self, stream: JetStreamContext, outbox: Outbox, last: int) -> None:
        """Append what was observed to the stream, in order, and each message once."""
        run, count = uuid.uuid4().hex, 0
        while True:
            content, size = await outbox.next()
            count += 1
            last = await self._append(stream, await asyncio.to_thread(_compress, content), f"{run}-{count}", last)
            outbox.remove(size)

    async def _append(self, stream: JetStreamContext, data: bytes, message_id: str, last: int) -> int:
        """Write a message after the one with the number `last`, and return its number. Raises `LeaseLostError`."""
        headers = {Header.MSG_ID.value: message_id, Header.EXPECTED_LAST_SEQUENCE.value: str(last)}
        while True:
            try:
                return (await stream.publish(self._name, data, headers=headers)).seq
            except MaxPayloadError:
                _log.error("%s: an observation was not shared: %d bytes are too many", self._config.name, len(data))
                return last
            except FAILURES as error:
                if isinstance(error, APIError) and error.err_code in _WRONG_LAST_SEQUENCE:
                    raise LeaseLostError from None
            # If the message arrived and only the response was lost, the server recognises its id.
            await asyncio.sleep(_RETRY_S)

    async def _save_checkpoints(self, monitor: Monitor, stream: JetStreamContext) -> None:
        while True:
            await asyncio.sleep(CHECKPOINT_S)
            shared = _SharedCheckpoint(self._number, self._checkpoint(monitor))
            data = await asyncio.to_thread(_compress, shared)
            try:
                await (await open_bucket(stream, self._checkpoint_bucket)).put(self._stream, data)
            except FAILURES as error:
                _log.warning("%s: no checkpoint in NATS: %s", self._config.name, error)

    def _checkpoint(self, monitor: Monitor) -> Checkpoint:
        """Return the state after the last message."""
        return _without_samples(self._last_good_state or monitor.checkpoint())


def _error_text(error: Exception) -> str:
    """Return the text of an error, or its name if it has none, such as a timeout."""
    return str(error) or type(error).__name__


def _identity(info: StreamInfo) -> str:
    """Return an id that distinguishes the stream from earlier ones with the same name."""
    return "" if info.created is None else f"{info.created.timestamp() * 1e6:.0f}"


def _without_samples(checkpoint: Checkpoint) -> Checkpoint:
    return replace(checkpoint, samples=_NO_SAMPLES)


def _compress(content: Any) -> bytes:
    return zlib.compress(_encode(content), 1)
