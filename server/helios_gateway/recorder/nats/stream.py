"""Shares what one gateway observes of a cluster with all others that watch it, over NATS JetStream.

Every gateway follows the same ordered stream from the same checkpoint, and folds the same observations. So all of them
have the same state, and send the same messages. The one that holds the lease connects to the cluster, and writes the
stream. If it dies, its lease expires, and another gateway continues from the state that it has already.

The lease only decides who tries to write. A gateway that was frozen does not know yet that it lost the lease. So each
message names the one that it follows, and the server rejects it if another gateway has written meanwhile.

Whatever keeps a gateway from continuing the stream has one result: it observes alone, from the state that it has. Then
it joins a stream that another gateway writes, or gets the lease, and replaces the stream with one of its own state.
"""

import asyncio
import logging
import math
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from nats.errors import Error as NatsError

from helios_desktop.core.alerts.notifier import Notifier
from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.tasks import error_name, run_until_first_end
from helios_gateway.recorder.nats.access import NatsAccess
from helios_gateway.recorder.nats.client import FAILURES, REQUEST_S, RETRY_S, NatsConnection, error_text
from helios_gateway.recorder.nats.lease import Lease
from helios_gateway.recorder.nats.local import Announce, Replica
from helios_gateway.recorder.nats.messages import MAX_SKEW_NS, MessageStream, OvertakenError, check_times
from helios_gateway.recorder.nats.other_versions import OtherVersions
from helios_gateway.recorder.nats.recordings import SharedRecordings
from helios_gateway.recorder.nats.shared_alerts import SharedAlerts
from helios_gateway.recorder.nats.storage import Key, SharingError, shared_name

CHECKPOINT_S: Final = 30.0
SILENCE_S: Final = 5
"""The gateway with the lease writes at least once per second, and another one takes over within this time."""
_REJOIN_S: Final = 1.0
_ALERTS_S: Final = 0.5
_STORE_PERIOD_S: Final = 300.0
_SHORT_REQUEST_S: Final = 0.8
"""For the lease, because requests that were sent while the connection broke get no response."""

_log = logging.getLogger(__name__)


class SharedStream:
    """Shares the observations of one cluster, or observes it alone while that is not possible.

    last_run_s: when the event loop was last seen alive, by its clock
    """

    def __init__(self, access: NatsAccess, config: ClusterConfig, announce: Announce) -> None:
        self._access = access
        self._config = config
        self._announce = announce
        self._session: _SharingAttempt | None = None
        self._problem = ""
        self._replica: Replica | None = None

        self.last_run_s = math.inf

    @property
    def problem(self) -> str:
        """Why this gateway observes alone, and what to do; "" while it does not."""
        return self._problem if self._replica is not None and self._replica.is_alone else ""

    @property
    def version_problem(self) -> str:
        """Which recorder to update, if one of another version watches the same cluster; otherwise ""."""
        return "" if self._session is None else self._session.versions.problem

    @property
    def is_holder(self) -> bool:
        """Whether this gateway observes the cluster for all."""
        return self._session is not None and self._session.is_holder

    async def run(self, notifier: Notifier, monitor: Monitor) -> None:
        """Give the monitor its observations, and share the log of the notifier, until cancelled."""
        async with asyncio.TaskGroup() as group:
            has_run, self._replica = self._replica is not None, Replica(monitor, self._announce, group)
            group.create_task(self._keep_alive())
            group.create_task(self._store_recordings(monitor))
            if has_run:  # a replay could repeat what made the last monitor fail
                self._go_alone(
                    self._replica, "This recorder is starting over, and runs standalone until it has joined NATS."
                )
            while True:
                connection = NatsConnection(self._access, allows_plain_text=self._config.allows_plain_text)
                session = self._session = _SharingAttempt(connection, self._config.name, self._replica, notifier)
                try:
                    await session.run()
                except Exception as error:  # noqa: BLE001 - hostile data can raise anything in nats-py, or in the fold
                    self._go_alone(self._replica, connection.explain(error))
                finally:
                    self._session = None
                    await session.close()
                await asyncio.sleep(_REJOIN_S)

    def _go_alone(self, replica: Replica, problem: str) -> None:
        if problem != self.problem:
            _log.error("%s: %s", self._config.name, problem)
        self._problem = problem
        replica.go_alone()

    async def _keep_alive(self) -> None:
        while True:
            await asyncio.sleep(1.0)
            self.last_run_s = asyncio.get_running_loop().time()

    async def _store_recordings(self, monitor: Monitor) -> None:
        while True:
            await asyncio.sleep(_STORE_PERIOD_S)
            until_ns = None if monitor.recording is None else monitor.recording.until_ns
            if self._session is not None and not self.problem and monitor.history is not None and until_ns is not None:
                try:
                    await self._session.recordings.store(monitor.history, until_ns)
                except Exception as error:  # noqa: BLE001 - what is stored can raise anything in nats-py
                    _log.warning("%s: recordings were not stored in NATS: %s", self._config.name, error_text(error))

    async def find_recording(self, since_ns: int, until_ns: int, target: Path) -> bool:
        """Write what other gateways recorded in that time to a new file. Return False if that is nothing.

        Raises OSError and `RecordingError`.
        """
        if self._session is None or self.problem:
            return False
        try:
            return await self._session.recordings.find(since_ns, until_ns, target)
        except NatsError as error:
            raise OSError(f"NATS: {error_text(error)}") from None


class _SharingAttempt:
    """One attempt to share, with a connection of its own. It lasts until the gateway must observe alone."""

    def __init__(self, connection: NatsConnection, cluster: str, replica: Replica, notifier: Notifier) -> None:
        self._connection = connection
        self._cluster = cluster
        self._replica = replica
        jetstream, replicas = connection.client.jetstream(timeout=REQUEST_S), connection.access.replicas
        name = shared_name(cluster)
        # Gateways with another fold would draw other conclusions from the same observations.
        self._stream = MessageStream(jetstream, f"{name}-{FOLD_VERSION}", replicas)
        quick = connection.client.jetstream(timeout=_SHORT_REQUEST_S)
        self._lease = Lease(Key(quick, f"{name}-{FOLD_VERSION}-lease", "holder", replicas), connection.on_error)
        self._alerts = SharedAlerts(Key(jetstream, f"{name}-alerts", "log", replicas), notifier)
        self.recordings = SharedRecordings(jetstream, name, replicas)
        self.versions = OtherVersions(jetstream, cluster)
        self._silent_s = 0
        self._unshared_s = 0
        self.is_holder = False

    async def run(self) -> None:
        """Share until that fails, and raise the reason."""
        await run_until_first_end(self._share(), self._watch_silence())

    async def close(self) -> None:
        """Release the lease and disconnect, without waiting long for a server that hangs."""
        with suppress(*FAILURES):
            async with asyncio.timeout(_SHORT_REQUEST_S):
                await self._lease.release()
        await self._connection.close()

    @property
    def _is_joined(self) -> bool:
        return bool(self._replica.stream) and not self._replica.is_alone

    async def _watch_silence(self) -> None:
        while max(self._silent_s, self._unshared_s) <= SILENCE_S:
            await asyncio.sleep(1.0)
            # Counted instead of measured, so that a suspension of this machine does not count.
            self._silent_s += 1
            self._unshared_s += 1
        raise self._connection.error or SharingError("it sends no current data")

    async def _share(self) -> None:
        await self._connection.open()
        if self._replica.is_alone:
            self._silent_s = self._unshared_s = 0
        await self._exchange_alerts()
        await run_until_first_end(self._keep_alerts_shared(), self._take_turns(), self.versions.watch())

    async def _exchange_alerts(self) -> None:
        while True:
            try:
                await self._alerts.exchange()
            except FAILURES as error:
                await self._connection.on_error(error)
                await asyncio.sleep(RETRY_S)
            else:
                self._unshared_s = 0
                return

    async def _keep_alerts_shared(self) -> None:
        while True:
            await asyncio.sleep(_ALERTS_S)
            await self._exchange_alerts()

    async def _take_turns(self) -> None:
        while True:
            await run_until_first_end(self._follow(), self._lease.acquire())
            try:
                await run_until_first_end(self._lease.keep(), self._lead())
            except OvertakenError:
                await asyncio.sleep(RETRY_S)
            finally:
                if self.is_holder:
                    _log.warning("this recorder no longer watches %s for the others", self._cluster)
                self.is_holder = False

    def _apply(self, number: int, observations: Sequence[Observation]) -> None:
        self._replica.apply(number, observations)
        if observations and observations[-1].received_ns > time.time_ns() - MAX_SKEW_NS:
            self._silent_s, self._connection.error = 0, None

    # Following

    async def _follow(self) -> None:
        while True:
            try:
                if self._replica.is_alone:
                    await self._rejoin()
                elif self._is_joined or await self._replay():
                    await self._stream.last_number()
                    await self._read(math.inf)
                    continue
            except (SharingError, *FAILURES) as error:
                if isinstance(error, SharingError) and self._is_joined:
                    raise
                await self._connection.on_error(error)  # whoever gets the lease replaces a stream that is damaged
            await asyncio.sleep(RETRY_S)

    async def _replay(self) -> bool:
        """Begin with the checkpoint before the last one, to know what clients of other gateways may have missed."""
        start = await self._stream.find_start(is_earlier=True)
        if start is not None:
            self._replica.replay_from(self._stream.identity, *start)
        return start is not None

    async def _read(self, until: float) -> None:
        def on_message(number: int, observations: Sequence[Observation]) -> bool:
            check_times(number, self._replica.monitor.state.now_ns, observations)
            if observations:
                self._replica.observer.stop()  # another gateway has taken over
            self._apply(number, observations)
            return number < until

        await self._stream.read(self._replica.number, on_message)

    async def _rejoin(self) -> None:
        """Fold the stream beside the own observations. If it is being written, change over when its time is ahead."""
        start = await self._stream.find_start(is_earlier=False)
        if start is None:
            return
        replica, (after, state), last = self._replica, start, await self._stream.last_number()

        def on_message(number: int, observations: Sequence[Observation]) -> bool:
            nonlocal state
            check_times(number, state.now_ns, observations)
            state = _folded(state, observations)
            if number > last and state.now_ns > time.time_ns() - MAX_SKEW_NS:
                replica.hold()
                if state.now_ns >= replica.monitor.state.now_ns:
                    replica.apply_own(state.now_ns)
                    replica.join(self._stream.identity, number, state)
                    self._silent_s = 0
                    _log.warning("this recorder is again following the one that watches %s", self._cluster)
            return replica.is_alone

        try:
            await self._stream.read(after, on_message)
        finally:
            replica.release()

    # Observing

    async def _lead(self) -> None:
        """Connect to the cluster, and write what happens."""
        replica, observer, loop = self._replica, self._replica.observer, asyncio.get_running_loop()
        await self._exchange_alerts()
        while True:
            try:
                await self._prepare_stream()
                break
            except FAILURES as error:
                await self._connection.on_error(error)
                await asyncio.sleep(RETRY_S)
        replica.observe()
        _log.warning("this recorder now watches %s", self._cluster)
        self.is_holder, checkpoint_s = True, loop.time() + (CHECKPOINT_S if replica.number == 1 else 0)
        while True:
            if loop.time() >= checkpoint_s:
                with suppress(*FAILURES):
                    await self._stream.last_number()
                self._apply(await self._stream.append_checkpoint(replica.monitor.state, replica.number), ())
                checkpoint_s = loop.time() + CHECKPOINT_S
            await observer.wait()
            if not (batch := observer.batch()):
                raise SharingError("this machine's clock was set")
            number = await self._stream.append(batch, replica.number)
            observer.remove(batch)
            self._apply(number, batch)

    async def _prepare_stream(self) -> None:
        """Apply the rest of the stream, or begin a new one if this gateway cannot continue it."""
        replica = self._replica
        if self._is_joined or (not replica.is_alone and await self._replay()):
            while replica.number < (last := await self._stream.last_number()):
                await self._read(last)
        else:
            await self._stream.create()
            replica.observe()
            replica.hold()
            try:
                number = await self._stream.append_checkpoint(replica.monitor.state, 0)
                replica.join(self._stream.identity, number, None)
            finally:
                replica.release()
            self._silent_s = 0


def _folded(state: ClusterState, observations: Sequence[Observation]) -> ClusterState:
    try:
        for observation in observations:
            state, _events = fold(state, observation)
    except Exception as error:  # noqa: BLE001 - it is reported, and the stream is replaced
        raise SharingError(f"a message of the stream causes {error_name(error)}") from None
    return state
