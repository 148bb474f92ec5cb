"""Monitor a single cluster: connect to its servers and keep its state up to date.

Each observation passes through these stages:

1. One `SourceSession` per server (see `MemberSessions`) observes messages, REST responses and connection changes.
2. The `Feed` selects either these local observations or the ones relayed by a gateway (see `feeds.py`).
3. `ClusterProjection` applies the observation to the state, the event log and the time series.
4. `ProjectionWriter` writes it to the journal.
5. `Monitor` passes it to its listeners, such as the GUI.

Once a second, `messages_to_poll` determines which data each session must request. A process may run any number of
monitors, and nothing here depends on the user interface.
"""

import asyncio
import dataclasses
import logging
import random
from collections.abc import Awaitable, Callable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from helios_desktop.core.cluster.history.event_log import DEFAULT_CAPACITY, EventLog
from helios_desktop.core.cluster.history.series_store import SeriesStore
from helios_desktop.core.cluster.offline_changes import first_tick
from helios_desktop.core.cluster.projection import ClusterProjection, Listener
from helios_desktop.core.cluster.state import ClusterState, LastSeen, observers_by_node
from helios_desktop.core.config.cluster_config import ClusterConfig, SeedHistory
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.event import Event, RecordedObservation
from helios_desktop.core.model.event_types import OTHER_CLUSTER
from helios_desktop.core.model.observation import (
    MAX_SLOWDOWN,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_change,
    connection_observation,
    tick,
)
from helios_desktop.core.monitor.clock import Clock
from helios_desktop.core.monitor.data_comparison import ComparisonResult, compare_data
from helios_desktop.core.monitor.feeds import DirectFeed, Feed, RelayedFeed
from helios_desktop.core.monitor.known_members import KnownMembers
from helios_desktop.core.monitor.member_sessions import MemberSessions
from helios_desktop.core.monitor.relay import NamedCheckpoint, read_relayed
from helios_desktop.core.recordings.projection_writer import ProjectionWriter, checkpoint_of
from helios_desktop.core.sources.net.credentials import RefusedPasswords
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.poll_rate import PollRate
from helios_desktop.core.sources.recorder_clusters import RecorderClusters
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import ComparingSession, Download, MemberSource
from helios_desktop.core.system.time_zone import reload_time_zone
from helios_protocol.timestamps import NS, EpochNs
from helios_protocol.topics import Topic

TICK_OFFSET_NS: Final = 3 * NS // 10
"""Delay between polling and the next clock tick, which gives the responses time to arrive."""
_SYSTEM_RANDOM: Final = random.SystemRandom()
_PHASES_NS: Final = 2 * NS * MAX_SLOWDOWN
_CONNECTING: Final = frozenset({Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING})
_SEED_BATCH: Final = 24
"""Batch size for applying the demo's simulated history. One batch takes about as long as one GUI frame."""
_PROBE_S: Final = 0.1
_STALL_NS: Final = NS
"""Threshold for detecting a stalled event loop before the demo switches to real time.

The loop counts as stalled if a short sleep (`_PROBE_S`) takes at least this long.
"""
HISTORY_NS: Final = 86_400 * NS
"""Length of history to backfill from a gateway."""
RECENT_NS: Final = 900 * NS
"""Time span of graph data that a gateway keeps in memory to send to new clients.

Clients get older values from the recorded history.
"""
_JOURNALED_BYTES: Final = 4 * 1024 * 1024
"""Memory budget of the event log while a journal is being recorded. Evicted events can be read from the journal."""
_RECENT_BYTES: Final = 2 * 1024 * 1024
_RECENT_EVENTS: Final = 2_000
"""Event log capacity for a monitor that is configured to keep only the last few minutes in memory.

Some events must stay in memory, because a later message can add details to an earlier event.
"""


HistoryFetcher = Callable[[Path, Download, Callable[[], None]], Awaitable[None]]
"""Coroutine function that backfills a journal with a gateway's recorded history.

It takes the journal's path, a download function, and a callback to invoke whenever older data has been added. On
failure, it raises `CallError`, `RecordingError`, `sqlite3.Error` or `OSError`.
"""

_log = logging.getLogger(__name__)


def _make_event_log(config: ClusterConfig, appender: JournalAppender | None) -> EventLog:
    first_event = 0 if appender is None else appender.first_event
    if config.keeps_recent_only:
        return EventLog(_RECENT_EVENTS, first_event, _RECENT_BYTES)
    if appender is not None and appender.status.is_recording:
        return EventLog(DEFAULT_CAPACITY, first_event, _JOURNALED_BYTES)
    return EventLog(DEFAULT_CAPACITY, first_event)


class Monitor:
    """Live monitor for a single cluster, with optional recording to a journal.

    Await `run` to start monitoring. All methods must be called on the same event loop as `run`.

    Args:
        config: The connection settings.
        now_ns: A monotonic clock (see `make_clock`), used for timeouts.
        rng: The source of jitter for polls and retries.
        appender: The open journal, which `close_recording` closes, or None to disable recording.
        refused: The rejected passwords shared by all monitors, or None to track them separately.
        wall_ns: The system clock, which is checked once per second. Defaults to `now_ns`.
        fetch_history: Backfills the journal with a gateway's recorded history. None disables backfill.
        folder: The journal folder, where discovered members are cached. None disables the cache.
        last_seen: The last known state from the journal's previous run, if any. Changes since then become events.

    Attributes:
        config: The connection settings, including the current topics. A relaying gateway may fill in the cluster's name
            and label.
        clock: Converts monotonic time to the time that is displayed and recorded.
        poll_rate: The sessions' polling rate.
        identity_warning: The latest event suggesting that this is a different cluster, if any.
        feed: The active source of observations. It can change while the monitor is running.
    """

    def __init__(
        self,
        config: ClusterConfig,
        *,
        now_ns: Callable[[], EpochNs],
        rng: random.Random = _SYSTEM_RANDOM,
        appender: JournalAppender | None = None,
        refused: RefusedPasswords | None = None,
        wall_ns: Callable[[], EpochNs] | None = None,
        fetch_history: HistoryFetcher | None = None,
        folder: Path | None = None,
        last_seen: LastSeen | None = None,
    ) -> None:
        """Initialize the monitor without connecting."""
        self.identity_warning: Event | None = None
        self._last_seen = last_seen if config.seed_history is None else None
        self.config = config
        self.poll_rate = PollRate(config.slowdown, rng.random())
        self.clock = Clock(now_ns, wall_ns or now_ns)
        self.feed: Feed = DirectFeed(self)

        if appender is not None:
            started_ns = appender.started_ns
        else:
            started_ns = now_ns() if config.seed_history is None else config.seed_history.since_ns
        log = _make_event_log(config, appender)
        self._projection = ClusterProjection(ClusterState(now_ns=started_ns), log, SeriesStore())
        self._journal = None if appender is None else ProjectionWriter(appender, self._projection)

        # Stagger polling: if a process polled all of its clusters at once, they would all appear to respond slowly.
        self._phase_ns = rng.randrange(_PHASES_NS)
        self._known_members: KnownMembers | None = None
        if folder is not None and _connects_to_members(config):
            self._known_members = KnownMembers(config, folder)
        self._sessions = MemberSessions(
            self,
            steady_ns=now_ns,
            rng=rng,
            phase_ns=self._phase_ns,
            refused=RefusedPasswords() if refused is None else refused,
            on_observation=self._on_observation,
            on_relayed=self._on_relayed,
        )
        self._seed_observers: set[str] = set()
        """Servers from the demo's simulated history whose live session is still connecting.

        Their "connecting" phases are suppressed, so that the switch to live data does not look like a reconnect.
        Connection failures are still reported.
        """

        self._group: asyncio.TaskGroup | None = None
        self._failure_task: asyncio.Task[None] | None = None

        self._history_fetcher = fetch_history
        self._history_task: asyncio.Task[None] | None = None
        self._unfetched_ns = 0
        """End of the history that still has to be downloaded from a relaying gateway, or 0 if there is none.

        This is the time of the gateway's last checkpoint.
        """

        self._listeners: list[Listener] = []
        self._jump_listeners: list[Callable[[], None]] = []
        self._topic_listeners: list[Callable[[], None]] = []

    def now_ns(self) -> EpochNs:
        """Return the current time on the monitor's clock, which is the time that is displayed and recorded.

        If the system clock is corrected, the monitor's clock only follows on its next once-per-second tick.
        """
        return self.clock.now_ns()

    @property
    def state(self) -> ClusterState:
        """The current, immutable state. Each change creates a new object, so `is` detects changes."""
        return self._projection.state

    @property
    def log(self) -> EventLog:
        """The most recent events."""
        return self._projection.log

    @property
    def series(self) -> SeriesStore:
        """The in-memory time series used for graphs.

        Use `listen_to_jumps` to be notified when this object is replaced.
        """
        return self._projection.series

    @property
    def recording_path(self) -> Path | None:
        """The journal's path, or None if nothing is being recorded."""
        return None if self._journal is None else self._journal.appender.path

    @property
    def recording(self) -> RecordingStatus | None:
        """The journal's write status, or None if nothing is being recorded."""
        return None if self._journal is None else self._journal.appender.status

    @property
    def knows_members(self) -> bool:
        """Whether the cache contains members that were discovered through the configured addresses.

        If so, the addresses have worked before, and a failed connection suggests an outage instead of a typo.
        """
        return self._known_members is not None and bool(self._known_members.addresses())

    def checkpoint(self) -> Checkpoint:
        """Encode the current state and all samples in memory as a checkpoint. Nothing is written to the journal."""
        return checkpoint_of(self._projection, {})

    async def apply_seed_history(self) -> None:
        """Apply and record the demo's simulated history, if there is any.

        Yields to the event loop between batches. Listeners are not called, so the history triggers no alerts. `run`
        calls this method automatically. Call it yourself only if the state is needed before connecting.
        """
        if self.config.seed_history is not None:
            await self._apply_seed_observations(self.config.seed_history.catch_up())

    async def _finish_seed_history(self, seed_history: SeedHistory) -> None:
        """Extend the demo's history until the event loop is responsive, then switch to real time.

        On a slow machine, the GUI's first frames block the loop for many seconds. If the demo were already running in
        real time, this stall would be recorded as a data gap.
        """
        is_stalled = True
        while is_stalled:
            await self._apply_seed_observations(seed_history.catch_up())
            started_ns = self.clock.steady_ns()
            await asyncio.sleep(_PROBE_S)
            is_stalled = self.clock.steady_ns() - started_ns >= _STALL_NS
        await self._apply_seed_observations(seed_history.observations)

    async def _apply_seed_observations(self, seed_history: Iterator[Observation]) -> None:
        while observations := list(islice(seed_history, _SEED_BATCH)):
            batch = self._apply_batch(observations)
            if self._journal is not None:
                self._journal.record(batch)
            self._seed_observers = set(self.state.observers)
            await asyncio.sleep(0)

    async def run(self) -> None:
        """Connect to the cluster, and keep the state, event log and time series up to date until cancelled.

        Connection failures appear in `state`, and are not raised. An internal error, such as an exception from a
        listener, ends the call with an `ExceptionGroup`. Call `close_recording` afterwards.
        """
        if self.config.seed_history is not None:
            await self._finish_seed_history(self.config.seed_history)
        if self.config.throttle is not None:
            await self.config.throttle.wait_for_start()

        async with asyncio.TaskGroup() as group:
            self._group = group
            # The seed history may come from another machine whose clock is ahead.
            self.clock.shift_ns += max(0, self.state.now_ns - self.now_ns())
            try:
                if self._last_seen is not None:
                    self.apply(first_tick(self.now_ns(), self._last_seen))
                if self._known_members is not None:
                    group.create_task(self._known_members.keep_saved(), name="known members")
                if not self.feed.is_cut_off:
                    self._sessions.start(group)

                while True:
                    await asyncio.sleep(_until_tick_s(self.clock.steady_ns() - self._phase_ns))
                    self._sessions.retry_missing()
                    self._sessions.retry_rejected()
                    if not self.feed.prepare_tick():
                        continue
                    reload_time_zone()  # for printed events and quiet hours
                    self._on_observation(tick(self.clock.steady_ns()))
                    self._sessions.poll(self.now_ns())
                    self._follow_throttle()
            finally:
                # An exiting task group accepts no new tasks, but frames may still arrive.
                self._group = None
                self._sessions.disable_new_sessions()

    def _follow_throttle(self) -> None:
        throttle = self.config.throttle
        if throttle is None:
            return
        # Treat unknown health as stable: overload itself can cause it, and polling faster would add to the load.
        self.poll_rate.follow(throttle.level, self.clock.steady_ns(), is_stable=not self.state.open_incidents)
        if self._journal is not None:
            self._journal.appender.set_overloaded(is_overloaded=throttle.level > 0)

    def listen(self, listener: Listener) -> Callable[[], None]:
        """Call `listener` with each applied observation and its events. Return a function that removes the listener."""
        self._listeners.append(listener)
        return lambda: self._listeners.remove(listener)

    def listen_to_jumps(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call `listener` when the event log and time series are replaced, or the journal is backfilled.

        Returns a function that removes the listener.
        """
        self._jump_listeners.append(listener)
        return lambda: self._jump_listeners.remove(listener)

    # Connections

    @property
    def is_relayed(self) -> bool:
        """Whether observations are relayed by another process, in which case `subscribe` has no effect."""
        return isinstance(self.feed, RelayedFeed)

    @property
    def recorder_clusters(self) -> RecorderClusters | None:
        """The recorder's clusters, if this monitor uses the bare address of a recorder that has several."""
        return self._sessions.recorder_clusters

    @property
    def topics(self) -> frozenset[Topic]:
        """The currently subscribed topics."""
        return self.config.topics

    def listen_to_topics(self, listener: Callable[[], None]) -> None:
        """Call `listener` after every call to `subscribe`, even if the topics have not changed."""
        self._topic_listeners.append(listener)

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Subscribe to exactly these topics at every gateway, now and after each reconnect."""
        self.config = dataclasses.replace(self.config, topics=topics)
        for session in self._sessions.gateways.values():
            session.subscribe(topics)
        for listener in self._topic_listeners:
            listener()

    def rename(self, config: ClusterConfig) -> None:
        """Copy the cluster's name, environment label and saved-cluster ID from `config`, without reconnecting."""
        self.config = dataclasses.replace(self.config.named_like(config), saved_id=config.saved_id)

    @property
    def can_reconfigure(self) -> bool:
        """Whether new connection settings can be applied without replacing this monitor.

        The monitor must be running, and must connect directly to one Helios gateway per configured address.
        """
        if self._group is None or self.is_relayed or _connects_to_members(self.config):
            return False
        return self._sessions.by_name.keys() == {address.name for address in self.config.addresses}

    def reconfigure(self, config: ClusterConfig) -> bool:
        """Apply new connection settings, and replace only the affected sessions. Open incidents continue.

        The settings are rejected if this monitor cannot be changed in place (`can_reconfigure`). They are also rejected
        if `config` drops every server that has reported a member list, because the new addresses could then belong to a
        different cluster.

        Returns:
            Whether the settings were applied. If not, the caller must create a new monitor.
        """
        old_names = {address.name for address in self.config.addresses}
        new_names = {address.name for address in config.addresses}
        if self._group is None or not self.can_reconfigure or _connects_to_members(config):
            return False
        # The identity check compares new gateways with the member lists of the remaining ones.
        identified_names = {name for name, observer in self.state.observers.items() if observer.report.members}
        if new_names.isdisjoint(identified_names or old_names):
            return False

        was_disconnected = self.state.is_disconnected
        self.config = config
        for name in sorted(old_names - new_names):
            self._sessions.remove(name)
        self._sessions.replace_outdated(self._sessions.by_name)
        self._sessions.start(self._group)
        if was_disconnected:
            self.disconnect()
        return True

    def reconnect_now(self) -> None:
        """Reconnect immediately, skipping any backoff and retrying rejected connections."""
        for session in self._sessions.by_name.values():
            session.reconnect_now()

    def disconnect(self) -> None:
        """Disconnect from all gateways, and stay offline until `reconnect_now`."""
        for session in self._sessions.by_name.values():
            session.disconnect()

    @property
    def can_compare_data(self) -> bool:
        """Whether this type of cluster supports comparing its members' data hashes."""
        return _connects_to_members(self.config)

    async def compare_data(self) -> ComparisonResult:
        """Request a data hash from each member in turn, and compare the hashes.

        Each member reads its whole database, which can take minutes, and does so again to confirm a difference.
        A failed request does not raise: its member is listed in `not_compared`. Check `can_compare_data` first.
        """
        sessions = {}
        observers = observers_by_node(self.state.observers.values())
        for node, observer in sorted(observers.items()):
            session = self._sessions.by_name.get(observer.name)
            if node in self.state.members and isinstance(session, ComparingSession):
                sessions[node] = session
        return await compare_data(sessions, lambda: self.state)

    # Observations

    def _on_observation(self, observation: Observation) -> None:
        """Handle a clock tick or a local session's observation, converting its timestamp from the monotonic clock."""
        if observation.kind is Kind.CONNECTION:
            observation = self._sessions.on_connection(observation)
            if observation.observer in self._seed_observers and connection_change(observation).phase in _CONNECTING:
                return
            self._seed_observers.discard(observation.observer)
        self.feed.on_observation(self.clock.convert(observation))

    def _on_relayed(self, text: str) -> None:
        message = read_relayed(text)
        if isinstance(message, NamedCheckpoint):
            self.config = message.applied_to(self.config)
            # If a simulation was served at this address before, its members are gone.
            for member in self._sessions.by_name.keys() - {self.config.address.name}:
                self._sessions.stop(member)
        self.feed.on_relayed(message)

    def cut_off(self, name: str, change: ConnectionChange) -> None:
        """Mark every connection as failed when monitoring is impossible, for example after an internal error.

        If `run` is called afterwards, it keeps the state's time up to date but opens no connections.

        Args:
            name: The server name under which the failure is shown if the state has no servers yet.
            change: The connection failure, which is applied to every server.
        """
        self.feed = RelayedFeed(self)
        self.feed.on_observation(connection_observation(name, 0, self.now_ns(), change))

    def fail(self, error: Exception) -> None:
        """Stop the monitor by making `run()` fail with `error`.

        Use this for errors that affect more than one session. If the monitor is not running, this call raises the error
        instead.
        """
        if self._group is None:
            raise error
        # The group shuts down after the first error and accepts no further tasks.
        if self._failure_task is None:
            self._failure_task = self._group.create_task(_raise(error))

    def _apply_batch(self, observations: Sequence[Observation]) -> list[RecordedObservation]:
        """Apply observations to the cluster state, event log and time series, and return them with their events.

        If applying an observation raises an exception, the observation is skipped and its session is restarted. If
        there is no session to restart, the exception propagates.
        """
        batch: list[RecordedObservation] = []
        for observation in observations:
            try:
                batch.append(self._projection.apply(observation))
            except Exception as error:
                if not self._sessions.fail(observation, error):
                    raise
        return batch

    def apply(self, *observations: Observation) -> None:
        """Apply observations to the state in order, record them, and call the listeners for each observation.

        An exception from recording or from a listener is passed to `fail`.
        """
        if not observations:
            return

        projection = self._projection
        before = self.state
        batch = self._apply_batch(observations)
        self._sessions.spend(batch)

        try:
            if self._journal is not None and not self.feed.is_cut_off:
                self._journal.record(batch)
            for listener in tuple(self._listeners):  # listeners may be removed during iteration
                for recorded in batch:
                    listener(recorded.observation, recorded.events)
        except Exception as error:  # noqa: BLE001 - `run` raises it
            self.fail(error)

        self._react_to_events(batch)
        if self.config.keeps_recent_only and any(observation.kind is Kind.TICK for observation in observations):
            self._drop_old_samples()
        if before.nodes is not projection.state.nodes:
            self._sessions.follow_members()
        if self._known_members is not None:
            self._sessions.try_cached_members(self._known_members, observations)

    def _react_to_events(self, batch: Sequence[RecordedObservation]) -> None:
        for recorded in batch:
            for event in recorded.events:
                if event.type == "node_reachable":
                    self._sessions.reconnect_to(event.node)
                if event.type in OTHER_CLUSTER:
                    self.identity_warning = event

    def _drop_old_samples(self) -> None:
        """Evict old graph samples, keeping any that the next checkpoint still has to record."""
        since_ns = self.state.now_ns - RECENT_NS
        if self._journal is not None:
            since_ns = min(since_ns, self._journal.checkpoint_ns)
        self.series.drop_before(since_ns / NS)

    # State replacement

    def continue_from(self, state: ClusterState, series: SeriesStore) -> None:
        """Replace the state and series with a relaying gateway's checkpoint, and start a new recording run.

        If backfill is enabled (see the `fetch_history` argument), the time before the checkpoint is marked as a gap in
        the journal. `fetch_missing_history` fills that gap later.
        """
        if self._history_fetcher is None:
            self.replace_projection(state, series, self.state.now_ns)
        else:
            self._unfetched_ns = state.now_ns
            self.replace_projection(state, series, self.state.now_ns, state.now_ns - HISTORY_NS)
        self._projection.is_restored = True

    def fetch_missing_history(self) -> None:
        """Start a background download of the history that precedes the relaying gateway's last checkpoint.

        Each checkpoint starts a new recording run (see `continue_from`). The download cannot start until that run has
        been written to the journal and any previous download has ended. Earlier calls do nothing, so call this method
        repeatedly. At most one download is started per checkpoint.
        """
        if not self._unfetched_ns:
            return

        recording = self.recording
        is_busy = self._history_task is not None and not self._history_task.done()
        is_written = recording is not None and recording.started_ns == self._unfetched_ns
        if is_written and not is_busy and self._group is not None:
            self._unfetched_ns = 0
            self._history_task = self._group.create_task(self._fetch_history(), name="history")

    async def _fetch_history(self) -> None:
        """Backfill the journal from the gateway. After an error, the rest is fetched on the next connection."""
        session = next(iter(self._sessions.gateways.values()))
        if self._history_fetcher is None or self.recording_path is None:
            return
        try:
            await self._history_fetcher(self.recording_path, session.download_recording, self._notify_of_jump)
        except (CallError, RecordingError, *FAILURES) as error:
            _log.warning("cannot fetch the recorder's history: %s", error)

    def replace_projection(
        self,
        state: ClusterState,
        series: SeriesStore,
        ended_ns: EpochNs,
        history_since_ns: EpochNs | None = None,
    ) -> None:
        """Replace the state and time series, clear the event log, and start a new recording run in the journal.

        The log is cleared because the new state may use a different clock. Old events keep their timestamps, so they
        could appear to be later than new events.

        Args:
            state: The new state.
            series: The new time series.
            ended_ns: The end time of the previous run, according to that run's clock.
            history_since_ns: The start of the history to backfill from a gateway, or None for no backfill.
        """
        first_event = self.log.end
        if history_since_ns is not None:
            first_event = max(first_event, state.now_ns // 1_000)  # reserve numbers for backfilled events
        log = EventLog(self.log.capacity, first_event, self.log.max_bytes)
        self._projection = ClusterProjection(state, log, series)

        if self._journal is not None:
            about = {"cluster": self.config.name, "environment": self.config.environment}
            self._journal.begin_run(self._projection, ended_ns, history_since_ns, about)
        self._notify_of_jump()

    def _notify_of_jump(self) -> None:
        for listener in tuple(self._jump_listeners):
            listener()

    # Recording

    def put_note(self, note: Note) -> None:
        """Queue a note for saving, replacing any note with the same ID. Does nothing without a journal."""
        if self._journal is not None:
            self._journal.appender.put_note(note)

    def remove_note(self, note_id: int) -> None:
        """Queue the deletion of the note with the given ID. Does nothing without a journal."""
        if self._journal is not None:
            self._journal.appender.remove_note(note_id)

    async def flush_recording(self) -> None:
        """Wait, without a timeout, until all observations so far are in the journal.

        If there is no journal, or it cannot be written, this returns early without raising. Check `recording`
        afterwards to detect these cases.
        """
        if self._journal is not None:
            await self._journal.appender.flush()

    async def close_recording(self) -> int:
        """Flush and close the journal, and return the number of observations that could not be recorded."""
        journal = self._journal
        self._journal = None
        if journal is None:
            return 0
        journal.put_checkpoint()
        return await journal.appender.close()


def _connects_to_members(config: ClusterConfig) -> bool:
    return any(isinstance(SOURCES[address.source], MemberSource) for address in config.addresses)


def _until_tick_s(now_ns: int) -> float:
    """Return the number of seconds until the next once-per-second clock tick.

    The result is at least 0.5, so that a timer that fires slightly early does not cause the same tick twice.
    """
    min_wait_ns = NS // 2
    earliest_ns = now_ns + min_wait_ns
    further_wait_ns = (TICK_OFFSET_NS - earliest_ns) % NS
    return (min_wait_ns + further_wait_ns) / NS


async def _raise(error: Exception) -> None:
    raise error
