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
import os
import random
import re
import socket
import time
import uuid
import zlib
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, cast
from urllib.parse import urlsplit

import msgspec
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error as NatsError
from nats.errors import MaxPayloadError
from nats.js.api import AckPolicy, ConsumerConfig, DeliverPolicy, Header, KeyValueConfig, StreamConfig, StreamInfo
from nats.js.client import JetStreamContext
from nats.js.errors import APIError, KeyWrongLastSequenceError, NotFoundError
from nats.js.kv import KeyValue

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.series import SeriesBook, new_samples
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.journal.recording import RecordingError
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Cause, ConnectionChange, Kind, Observation, Phase
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.redaction import Redactor
from helios_desktop.core.system.tasks import run_until_first_end
from helios_gateway.recorder.nats.recordings import SharedRecordings

if TYPE_CHECKING:
    from nats.aio.transport import TcpTransport

LEASE_S: Final = 2.0
RENEWAL_S: Final = 0.4
CHECKPOINT_S: Final = 30.0
STREAM_S: Final = 86_400.0
"""How long the stream keeps its messages. A gateway that was away for longer begins with the latest checkpoint."""
SILENCE_S: Final = 5.0
"""The gateway with the lease writes at least once per second, and another one takes over within this time."""
_REQUEST_S: Final = 2.0
_BEGIN_S: Final = 10.0
_RENEWAL_TIMEOUT_S: Final = 0.8
"""Short, because requests that were sent while the connection broke get no response."""
_RETRY_S: Final = 0.2
_MAX_BATCH_CHARACTERS: Final = 500_000
"""NATS accepts messages of 1 MB, and not every text can be compressed."""
_MAX_WAITING: Final = 100_000
"""Observations that wait while NATS cannot be reached: those of hours."""
_NO_SAMPLES: Final = new_samples(SeriesBook(), {})
"""For checkpoints in NATS, because the samples of hours would be too large. A restarted gateway has none either."""
_WRONG_LAST_SEQUENCE: Final = frozenset({10070, 10071, 10164})
_STORE_PERIOD_S: Final = 300.0
_LEASE: Final = "-lease"
_HOLDER: Final = "holder"
_NO_NAME: Final = re.compile(r"[^A-Za-z0-9_-]+", re.ASCII)
_FAILURES: Final = (NatsError, OSError)  # a timeout is an OSError, too

_log = logging.getLogger(__name__)


class _SharedCheckpoint(msgspec.Struct, frozen=True):
    """The state after the message with this number."""

    number: int
    checkpoint: Checkpoint


_encode: Final = msgspec.json.Encoder().encode
_decode_checkpoint: Final = msgspec.json.Decoder(_SharedCheckpoint).decode
_decode_message: Final = msgspec.json.Decoder(Checkpoint | tuple[Observation, ...]).decode


class LeaseLostError(Exception):
    """This gateway can no longer share what it observes: another one does, or too much waits."""


@dataclass(frozen=True)
class NatsAccess:
    """How to connect to NATS. `servers` are URLs without a user."""

    servers: tuple[str, ...]
    user: str = ""
    password: str = field(repr=False, default="")
    token: str = field(repr=False, default="")

    @property
    def copies(self) -> int:
        """On how many servers everything is stored. Two copies would not survive a failure either."""
        return 3 if len(self.servers) >= 3 else 1


async def find_access(servers: str, secrets: Secrets) -> NatsAccess:
    """Return how to connect to these servers. Raises `ValueError` with a sentence.

    The password or the token is that of `nats` in the keyring, or in the credentials of the service.
    """
    urls, user = [], ""
    for text in servers.split(","):
        # Not by `urlsplit`, which takes a password with a slash for a port and a path.
        if ":" in text.split("://", 1)[-1].rpartition("@")[0]:
            raise ValueError("the address of NATS contains a password: store it as the credential nats.password")
        try:
            url = urlsplit(text if "://" in text else f"nats://{text}")
            is_valid = url.scheme in {"nats", "tls"} and bool(url.hostname) and url.port != 0
        except ValueError:
            is_valid = False
        if not is_valid:
            raise ValueError(f"{text} is not an address of NATS, such as nats://10.0.0.1:4222")
        user = user or url.username or ""
        urls.append(f"{url.scheme}://{url.netloc.rpartition('@')[2]}")
    password = await secrets.get("nats", "password") if user else None
    token = None if user else await secrets.get("nats", "token")
    return NatsAccess(tuple(urls), user, password or "", token or "")


ApplyShared = Callable[[str, int, Checkpoint | Sequence[Observation]], None]
"""Applies a message of a stream. Takes the identity of the stream, the number of the message, and what is in it."""


def shared_name(cluster: str) -> str:
    """Return the name of a cluster in NATS, which allows few characters. Each cluster has its own."""
    name = _NO_NAME.sub("-", cluster)
    return f"helios-{name}" if name == cluster else f"helios-{name}-{zlib.crc32(cluster.encode()):08x}"


class SharedStream:
    """Follows the stream of one cluster, and writes it while this gateway has the lease. `run` is a `Relay`.

    is_holder: whether this gateway observes the cluster at present
    problem:   why nothing arrives, and what to do; "" if everything works
    last_run_s: when the event loop was last seen alive, by its clock
    """

    def __init__(self, access: NatsAccess, target: ClusterConfig, apply: ApplyShared) -> None:
        self._access = access
        self._redactor = Redactor(access.password, access.token)
        self._target = target
        self._apply = apply
        # Gateways with another fold would draw other conclusions from the same observations.
        self._cluster = shared_name(target.name)
        self._name = f"{self._cluster}-{FOLD_VERSION}"
        # Administrators can read it in the lease.
        self._id = f"{socket.gethostname()} {os.getpid()} {uuid.uuid4().hex}".encode()
        self._stream = ""
        self._number = -1
        """The last message that was applied; -1 before the first checkpoint."""
        self._applied = asyncio.Event()
        self._silent_s = 0.0
        self._paused: Checkpoint | None = None
        """The state of the last message, while nothing arrives."""
        self._catches_up_with = 0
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
                stream = client.jetstream(timeout=_REQUEST_S)
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(self._follow(monitor, stream))
                    tasks.create_task(self._take_turns(monitor, stream, client))
                    tasks.create_task(self._store_recordings(monitor, stream))

    @contextlib.asynccontextmanager
    async def _connected(self) -> AsyncIterator[Client]:
        access, client = self._access, _Client(allows_plain_text=self._target.allows_plain_text)
        try:
            with _cancellable():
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
            raise asyncio.CancelledError  # `connect` can forget that (see `_cancellable`), and would try again forever
        if isinstance(error, ConnectionResetError) and self._error is not None:
            return  # the server explained why before it closed the connection
        if type(error) is not type(self._error):
            _log.warning("NATS: %s", self._redactor.detail(_text(error)))
        self._error = error

    async def _on_reconnect(self) -> None:
        self._reconnected_s = asyncio.get_running_loop().time()

    async def _watch_silence(self, monitor: Monitor) -> None:
        """Inform all clients if nothing is known about the cluster because nothing arrives."""
        while True:
            await asyncio.sleep(1.0)
            # Counted here, so that the time does not count in which this machine was asleep.
            self._silent_s += 1.0
            self.last_run_s = asyncio.get_running_loop().time()
            if not self.problem and self._silent_s > SILENCE_S:
                self.problem = self._explain()
                _log.error("%s", self.problem)
                self._paused = monitor.checkpoint()
                change = ConnectionChange(Phase.BACKOFF, Cause.UNREACHABLE, self.problem)
                monitor.cut_off(self._access.servers[0].partition("://")[2], change)

    def _explain(self) -> str:
        reason = "" if self._error is None else f" ({self._redactor.detail(_text(self._error))})"
        if isinstance(self._error, _PlainTextError):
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
                    async with asyncio.timeout(_BEGIN_S):
                        with _cancellable():
                            await self._begin(monitor, stream)
                await self._read(monitor, stream)
            except _FAILURES as error:
                if isinstance(error, NotFoundError):
                    self._number = -1  # an administrator deleted the stream
                elif not isinstance(error, TimeoutError):
                    await self._on_error(error)
            await asyncio.sleep(_RETRY_S)

    async def _begin(self, monitor: Monitor, stream: JetStreamContext) -> None:
        """Create what is missing in NATS, and continue from the checkpoint before the last one.

        So this gateway also knows what clients of another one have missed in the last half minute.
        """
        try:
            info = await stream.stream_info(self._name)
        except NotFoundError:
            config = StreamConfig(self._name, subjects=[self._name], max_age=STREAM_S, num_replicas=self._access.copies)
            info = await stream.add_stream(config)
        self._stream = _identity(info)
        await self._bucket(stream, self._name + _LEASE, ttl=LEASE_S)
        checkpoints = await self._bucket(stream, self._name, history=2)
        with contextlib.suppress(KeyWrongLastSequenceError):
            await checkpoints.create(self._stream, _packed(_SharedCheckpoint(0, self._checkpoint(monitor))))
        known = (await checkpoints.history(self._stream))[0]
        shared = _decode_checkpoint(zlib.decompress(known.value or b""))
        monitor.is_recording = False
        monitor.apply_relayed(shared.checkpoint)
        self._paused = None
        self._number = max(shared.number, info.state.first_seq - 1)
        self._catches_up_with = info.state.last_seq

    async def _bucket(self, stream: JetStreamContext, name: str, **options: Any) -> KeyValue:
        try:
            return await stream.key_value(name)
        except NotFoundError:
            return await stream.create_key_value(KeyValueConfig(name, replicas=self._access.copies, **options))

    async def _read(self, monitor: Monitor, stream: JetStreamContext) -> None:
        """Apply all messages after the last one, until something fails. A timeout is a failure, too."""
        info = await stream.stream_info(self._name)
        if _identity(info) != self._stream or self._number < info.state.first_seq - 1:
            self._number = -1  # it is another one now, or has deleted what this gateway has missed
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
                with _cancellable():
                    message = await subscription.next_msg(timeout=_REQUEST_S)
                number = message.metadata.sequence.stream
                if number != self._number + 1:
                    if not is_first:
                        return  # some were lost on the way, so ask for them
                    _log.warning("%d messages of the stream are no longer available", number - self._number - 1)
                is_first = False
                self._on_message(monitor, number, message.data)
        finally:
            with contextlib.suppress(*_FAILURES):
                await subscription.unsubscribe()

    def _on_message(self, monitor: Monitor, number: int, data: bytes) -> None:
        if self._paused is not None:
            paused, self._paused = self._paused, None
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
        if not monitor.is_recording and self._number >= self._catches_up_with:
            monitor.is_recording = True
            monitor.apply_relayed(monitor.checkpoint())

    # Recordings

    async def _store_recordings(self, monitor: Monitor, stream: JetStreamContext) -> None:
        self._recordings = SharedRecordings(stream, self._cluster, self._access.copies)
        while True:
            await asyncio.sleep(_STORE_PERIOD_S)
            if monitor.history is not None and monitor.recording is not None and monitor.recording.until_ns is not None:
                try:
                    # An hour is complete when later data is recorded: it can arrive late after an outage of NATS.
                    await self._recordings.store(monitor.history, monitor.recording.until_ns)
                except (*_FAILURES, RecordingError) as error:
                    _log.warning("%s: recordings were not stored in NATS: %s", self._target.name, _text(error))

    async def find_recording(self, since_ns: int, until_ns: int, target: Path) -> bool:
        """Write what other gateways recorded in that time to a new file. Return False if that is nothing.

        Raises OSError and `RecordingError`.
        """
        if self._recordings is None:
            return False
        try:
            return await self._recordings.find(since_ns, until_ns, target)
        except NatsError as error:
            raise OSError(f"NATS: {_text(error)}") from None

    # Observing

    async def _take_turns(self, monitor: Monitor, stream: JetStreamContext, client: Client) -> None:
        """Observe the cluster whenever this gateway gets the lease."""
        lease: KeyValue | None = None
        while True:
            await asyncio.sleep(RENEWAL_S)
            # After an outage, the gateway that had the lease comes first, because it has observations to write. What is
            # sent without a connection would arrive before its request.
            connected_s = asyncio.get_running_loop().time() - self._reconnected_s
            if self._number < 0 or not client.is_connected or connected_s < 2 * LEASE_S:
                continue
            try:
                if lease is None:
                    quick = client.jetstream(timeout=_RENEWAL_TIMEOUT_S)
                    lease = await self._bucket(quick, self._name + _LEASE, ttl=LEASE_S)
                revision = await self._take_lease(lease)
            except _FAILURES:
                lease = None  # an administrator may have deleted it
                continue
            if revision:
                await self._hold(monitor, stream, lease, revision)

    async def _take_lease(self, lease: KeyValue) -> int:
        """Return the revision of the lease if this gateway has it, otherwise 0."""
        try:
            return await lease.create(_HOLDER, self._id)
        except KeyWrongLastSequenceError:
            entry = await lease.get(_HOLDER)
            return entry.revision or 0 if entry.value == self._id else 0

    async def _hold(self, monitor: Monitor, stream: JetStreamContext, lease: KeyValue, revision: int) -> None:
        outbox = _Outbox()
        _log.warning("this gateway observes %s now", self._target.name)
        self.is_holder = True
        try:
            await run_until_first_end(
                self._renew(lease, revision),
                self._observe(monitor, stream, outbox),
                self._keep_checkpoints(monitor, stream),
            )
        except* LeaseLostError:
            _log.warning("this gateway no longer observes %s", self._target.name)
        finally:
            self.is_holder = False
            if outbox:
                _log.warning("%d observations of %s were not shared", len(outbox), self._target.name)
            # Otherwise the others wait until it expires.
            with contextlib.suppress(*_FAILURES):
                async with asyncio.timeout(_REQUEST_S):
                    if await self._take_lease(lease):
                        await lease.delete(_HOLDER)

    async def _renew(self, lease: KeyValue, revision: int) -> None:
        while True:
            await asyncio.sleep(RENEWAL_S)
            try:
                revision = await lease.update(_HOLDER, self._id, last=revision)
            except KeyWrongLastSequenceError:
                # It expired while NATS was unreachable, or the response to the last renewal was lost.
                with contextlib.suppress(*_FAILURES):
                    revision = await self._take_lease(lease)
                    if not revision:
                        raise LeaseLostError from None
            except _FAILURES:
                continue

    async def _observe(self, monitor: Monitor, stream: JetStreamContext, outbox: "_Outbox") -> None:
        """Connect to the cluster, and write what happens, from the state after the last message of the stream."""
        last = await self._find_last(stream)
        upstream = Monitor(self._target, now_ns=make_clock(), wall_ns=time.time_ns, rng=random.SystemRandom())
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
            with contextlib.suppress(*_FAILURES):
                last = (await stream.stream_info(self._name)).state.last_seq
                while self._number < last:
                    self._applied.clear()
                    await self._applied.wait()
                return self._number
            await asyncio.sleep(_RETRY_S)

    async def _write(self, stream: JetStreamContext, outbox: "_Outbox", last: int) -> None:
        """Append what was observed to the stream, in order, and each message once."""
        run, count = uuid.uuid4().hex, 0
        while True:
            content, size = await outbox.next()
            count += 1
            last = await self._append(stream, await asyncio.to_thread(_packed, content), f"{run}-{count}", last)
            outbox.remove(size)

    async def _append(self, stream: JetStreamContext, data: bytes, message_id: str, last: int) -> int:
        """Write a message after the one with the number `last`, and return its number. Raises `LeaseLostError`."""
        headers = {Header.MSG_ID.value: message_id, Header.EXPECTED_LAST_SEQUENCE.value: str(last)}
        while True:
            try:
                return (await stream.publish(self._name, data, headers=headers)).seq
            except MaxPayloadError:
                _log.error("%s: an observation was not shared: %d bytes are too many", self._target.name, len(data))
                return last
            except _FAILURES as error:
                if isinstance(error, APIError) and error.err_code in _WRONG_LAST_SEQUENCE:
                    raise LeaseLostError from None
            # If the message arrived and only the response was lost, the server recognises its id.
            await asyncio.sleep(_RETRY_S)

    async def _keep_checkpoints(self, monitor: Monitor, stream: JetStreamContext) -> None:
        while True:
            await asyncio.sleep(CHECKPOINT_S)
            shared = _SharedCheckpoint(self._number, self._checkpoint(monitor))
            data = await asyncio.to_thread(_packed, shared)
            try:
                await (await self._bucket(stream, self._name, history=2)).put(self._stream, data)
            except _FAILURES as error:
                _log.warning("%s: no checkpoint in NATS: %s", self._target.name, error)

    def _checkpoint(self, monitor: Monitor) -> Checkpoint:
        """Return the state after the last message."""
        return _without_samples(self._paused or monitor.checkpoint())


class _PlainTextError(NatsError):
    """The login was not sent, because others could read it."""


class _Client(Client):
    """Its requests end when their task is cancelled, and it reconnects after any error.

    It sends a password or token only over TLS or to this machine, unless `allows_plain_text`.
    """

    def __init__(self, *, allows_plain_text: bool) -> None:
        super().__init__()
        self._allows_plain_text = allows_plain_text

    def _connect_command(self) -> bytes:
        """Return the login for the present connection, which can be to a server that another one has announced."""
        has_secret = self.options["password"] or self.options["token"]
        if has_secret and not (self._transport_encrypted or self._allows_plain_text):
            writer = cast("TcpTransport", self._transport)._io_writer
            host, port, *_rest = (writer and writer.get_extra_info("peername")) or ("", 0)
            if not Address("http", host, port).is_loopback:
                raise _PlainTextError(f"the password or token is not sent to {host} unencrypted")
        return super()._connect_command()

    async def _process_err(self, err_msg: str) -> None:
        """Handle an error that the server reported. After most of them, nats-py would stay disconnected for good."""
        if "permissions violation" in err_msg:  # the connection stays open
            await super()._process_err(err_msg)
        else:
            error = NatsError(f"nats: {err_msg}")
            await self._error_cb(error)
            await self._process_op_err(error)

    async def request(
        self,
        subject: str,
        payload: bytes = b"",
        timeout: float = 0.5,  # noqa: ASYNC109 - as in the base class
        old_style: bool = False,
        headers: dict[str, Any] | None = None,
    ) -> Msg:
        with _cancellable():
            return await super().request(subject, payload, timeout, old_style, headers)


@contextlib.contextmanager
def _cancellable() -> Iterator[None]:
    """Raise `CancelledError` at the end of the block if this task was cancelled within it.

    Before Python 3.12, `asyncio.wait_for` forgets that if the result arrives at the same time, and nats-py uses it.
    """
    task = asyncio.current_task()
    before = 0 if task is None else task.cancelling()
    try:
        yield
    finally:
        if task is not None and task.cancelling() > before:
            raise asyncio.CancelledError


class _Outbox:
    """What was observed and is not in the stream yet, oldest first."""

    def __init__(self) -> None:
        self._items: deque[Observation | Checkpoint] = deque()
        self._has_begun = False
        self._changed = asyncio.Event()

    def __len__(self) -> int:
        return len(self._items)

    def put(self, item: Observation | Checkpoint, *, is_ready: bool) -> None:
        """Add an item. All wait until the first one that `is_ready`. Raises `LeaseLostError` if too many wait."""
        if len(self._items) >= _MAX_WAITING:
            raise LeaseLostError
        self._items.append(item)
        self._has_begun |= is_ready
        if self._has_begun:
            self._changed.set()

    async def next(self) -> tuple[Checkpoint | Sequence[Observation], int]:
        """Wait, and return the content of the next message, and how many items it consists of."""
        while not (self._has_begun and self._items):
            self._changed.clear()
            await self._changed.wait()
        observations: list[Observation] = []
        characters = 0
        for item in self._items:
            if isinstance(item, Checkpoint):
                return (observations, len(observations)) if observations else (item, 1)
            characters += len(item.text)
            if observations and characters > _MAX_BATCH_CHARACTERS:
                break
            observations.append(item)
        return observations, len(observations)

    def remove(self, size: int) -> None:
        """Remove the items of a message that was written."""
        for _item in range(size):
            self._items.popleft()


def _text(error: Exception) -> str:
    """Return the text of an error, or its name if it has none, such as a timeout."""
    return str(error) or type(error).__name__


def _identity(info: StreamInfo) -> str:
    """Return a text that another stream with the same name does not have."""
    return "" if info.created is None else f"{info.created.timestamp() * 1e6:.0f}"


def _without_samples(checkpoint: Checkpoint) -> Checkpoint:
    return replace(checkpoint, samples=_NO_SAMPLES)


def _packed(content: Any) -> bytes:
    return zlib.compress(_encode(content), 1)
