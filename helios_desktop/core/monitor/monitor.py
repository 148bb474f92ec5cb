"""Watches one cluster: connects to its gateways, and keeps what is known about it up to date.

The path of an observation:

1. A `SourceSession` per server (`MemberSessions`) observes messages, REST responses and changes of its connection.
2. The `Feed` decides what is applied: these observations, or those that a gateway passes on (`feeds.py`).
3. `ClusterProjection` folds it into the state, the event log and the series.
4. `ProjectionWriter` records it.
5. `Monitor` passes it to its listeners, such as the window.

Once a second, `messages_to_poll` decides which data a session must request. A process can have any number of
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
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import ComparingSession, Download, MemberSource
from helios_desktop.core.system.time_zone import reload_time_zone
from helios_protocol.timestamps import NS, EpochNs
from helios_protocol.topics import Topic

TICK_OFFSET_NS: Final = 3 * NS // 10
"""A tick comes this long after the sessions have polled, when the responses have arrived."""
_SYSTEM_RANDOM: Final = random.SystemRandom()
_PHASES_NS: Final = 2 * NS * MAX_SLOWDOWN
_CONNECTING: Final = frozenset({Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING})
_PAST_SLICE: Final = 24
"""This many observations of the past are applied at once. They take about as long as one frame of the window."""
_PROBE_S: Final = 0.1
_STALL_NS: Final = NS
"""The event loop counts as stalled if a sleep of `_PROBE_S` takes this long."""
HISTORY_NS: Final = 86_400 * NS
"""What a gateway has recorded is fetched this far back."""
RECENT_NS: Final = 900 * NS
"""The graphs go this far back for a gateway's new client; older values are in the history."""
_JOURNALED_BYTES: Final = 4 * 1024 * 1024
"""Memory budget of the event log if older events can be read from the journal."""
_RECENT_BYTES: Final = 2 * 1024 * 1024
_RECENT_EVENTS: Final = 2_000
"""`keeps_recent_only` keeps this many events, so that a later message can still complete an earlier event."""


HistoryFetcher = Callable[[Path, Download, Callable[[], None]], Awaitable[None]]
"""Completes a journal. The last argument is called whenever it has older data than before.

Raises `CallError`, `RecordingError`, and `sqlite3.Error` or OSError.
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
    """Watches one cluster while `run` runs, and records it if it has an appender.

    All methods must be called on the event loop of `run`.

    Args:
        config: How to connect.
        now_ns: Returns the time by a clock that is never set (`make_clock`), for timeouts.
        rng: The source of jitter for polls and retries.
        appender: The open journal, which `close_recording` closes; None to record nothing.
        refused: The refused passwords that all monitors of the program share; None not to share them.
        wall_ns: Returns the system's time, which is checked once per second; None to use `now_ns`.
        fetch_history: Adds to the recording what a gateway has recorded before; None to fetch nothing.
        folder: The folder of the journals, in which discovered members are remembered; None to remember nothing.
        last_seen: What the last run in the journal saw, if anything. Changes since then become events.

    Attributes:
        config: How to connect, with the current topics. A gateway that relays can add the name and label of its
            cluster.
        clock: Converts the steady time to the time that is shown and recorded.
        poll_rate: How often its sessions poll.
        doubt: The latest event that says that this may be another cluster; None if there was none.
        feed: Where its observations come from. The feeds replace each other.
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
        """Prepare a monitor; `run` connects."""
        self.doubt: Event | None = None
        self._last_seen = last_seen if config.past is None else None
        self.config = config
        self.poll_rate = PollRate(config.slowdown, rng.random())
        self.clock = Clock(now_ns, wall_ns or now_ns)
        self.feed: Feed = DirectFeed(self)

        if appender is not None:
            started_ns = appender.started_ns
        else:
            started_ns = now_ns() if config.past is None else config.past.since_ns
        log = _make_event_log(config, appender)
        self._projection = ClusterProjection(ClusterState(now_ns=started_ns), log, SeriesStore())
        self._journal = None if appender is None else ProjectionWriter(appender, self._projection)

        # If the clusters of one process were polled at the same moment, they would all seem to respond slowly.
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
        self._past_observers: set[str] = set()
        """The observers of the past whose session is still connecting. It takes over unnoticed, unless it fails."""

        self._group: asyncio.TaskGroup | None = None
        self._failure_task: asyncio.Task[None] | None = None

        self._history_fetcher = fetch_history
        self._history_task: asyncio.Task[None] | None = None
        self._unfetched_ns = 0
        """When the gateway's checkpoint arrived, if its recording of the time before was not fetched yet."""

        self._listeners: list[Listener] = []
        self._jump_listeners: list[Callable[[], None]] = []
        self._topic_listeners: list[Callable[[], None]] = []

    def now_ns(self) -> EpochNs:
        """Return the current time. Corrections of the system's clock apply from the next tick."""
        return self.clock.now_ns()

    @property
    def state(self) -> ClusterState:
        """The current, immutable state. Each change creates a new object, so `is` detects changes."""
        return self._projection.state

    @property
    def log(self) -> EventLog:
        """Return the latest events."""
        return self._projection.log

    @property
    def series(self) -> SeriesStore:
        """Return the time series in memory, from which the graphs are drawn. See also `listen_to_jumps`."""
        return self._projection.series

    @property
    def recording_path(self) -> Path | None:
        """Return the journal; None if nothing is recorded."""
        return None if self._journal is None else self._journal.appender.path

    @property
    def recording(self) -> RecordingStatus | None:
        """Return the status of the recording; None if there is none."""
        return None if self._journal is None else self._journal.appender.status

    @property
    def knows_members(self) -> bool:
        """Whether members that were discovered through the configured addresses are remembered.

        If so, the addresses have worked before, and a failed connection suggests an outage instead of a typo.
        """
        return self._known_members is not None and bool(self._known_members.addresses())

    def checkpoint(self) -> Checkpoint:
        """Encode the current state and all samples in memory as a checkpoint. Nothing is written to the journal."""
        return checkpoint_of(self._projection, {})

    async def apply_seed_history(self) -> None:
        """Apply and record `config.past`, the earlier observations from the demo, if there are any.

        The event loop runs between batches. Listeners are not called, so the past raises no alert. `run` does this
        itself; call it earlier only to have the state before connecting.
        """
        if self.config.past is not None:
            await self._apply_past(self.config.past.catch_up())

    async def _finish_past(self, past: SeedHistory) -> None:
        """Extend the demo's history until the event loop is responsive, then switch to real time.

        On a slow machine, the window's first frames block the loop for many seconds. In real time, that would be
        recorded as a gap.
        """
        is_stalled = True
        while is_stalled:
            await self._apply_past(past.catch_up())
            started_ns = self.clock.steady_ns()
            await asyncio.sleep(_PROBE_S)
            is_stalled = self.clock.steady_ns() - started_ns >= _STALL_NS
        await self._apply_past(past.observations)

    async def _apply_past(self, past: Iterator[Observation]) -> None:
        while observations := list(islice(past, _PAST_SLICE)):
            batch = self._fold(observations)
            if self._journal is not None:
                self._journal.record(batch)
            self._past_observers = set(self.state.observers)
            await asyncio.sleep(0)

    async def run(self) -> None:
        """Connect to the cluster, and keep `state`, `log` and `series` up to date until cancelled.

        Connection failures appear in `state`, and are not raised. An internal error, such as an exception from a
        listener, ends the call with an `ExceptionGroup`. Call `close_recording` afterwards.
        """
        if self.config.past is not None:
            await self._finish_past(self.config.past)
        if self.config.throttle is not None:
            await self.config.throttle.wait_for_start()

        async with asyncio.TaskGroup() as group:
            self._group = group
            # The past can be from another machine, whose clock may be ahead.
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
                # A task group that ends accepts no more tasks, but frames may still arrive.
                self._group = None
                self._sessions.start_no_more()

    def _follow_throttle(self) -> None:
        throttle = self.config.throttle
        if throttle is None:
            return
        # Unknown health is no trouble: overload itself causes it, and more polls would add to that.
        self.poll_rate.follow(throttle.level, self.clock.steady_ns(), is_stable=not self.state.open_incidents)
        if self._journal is not None:
            self._journal.appender.set_overloaded(is_overloaded=throttle.level > 0)

    def listen(self, listener: Listener) -> Callable[[], None]:
        """Call `listener` with each applied observation and its events. Return a function that removes the listener."""
        self._listeners.append(listener)
        return lambda: self._listeners.remove(listener)

    def listen_to_jumps(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call `listener` when `log` and `series` were replaced, or the journal has older events than before.

        Return a function that stops this.
        """
        self._jump_listeners.append(listener)
        return lambda: self._jump_listeners.remove(listener)

    # Connections

    @property
    def is_relayed(self) -> bool:
        """Whether another process observes the cluster and passes on everything, so that `subscribe` has no effect."""
        return isinstance(self.feed, RelayedFeed)

    @property
    def topics(self) -> frozenset[Topic]:
        """The current subscription."""
        return self.config.topics

    def listen_to_topics(self, listener: Callable[[], None]) -> None:
        """Call `listener` after each `subscribe`."""
        self._topic_listeners.append(listener)

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Subscribe to exactly these topics at every gateway, now and after each reconnect."""
        self.config = dataclasses.replace(self.config, topics=topics)
        for session in self._sessions.gateways.values():
            session.subscribe(topics)
        for listener in self._topic_listeners:
            listener()

    def rename(self, config: ClusterConfig) -> None:
        """Adopt the name, the label and the saved ID of `config`. All connections stay."""
        self.config = dataclasses.replace(self.config.named_like(config), saved_id=config.saved_id)

    @property
    def can_reconfigure(self) -> bool:
        """Whether this monitor is running, and connects directly to one Helios gateway per address."""
        if self._group is None or self.is_relayed or _connects_to_members(self.config):
            return False
        return self._sessions.by_name.keys() == {address.name for address in self.config.addresses}

    def reconfigure(self, config: ClusterConfig) -> bool:
        """Apply new connection settings, and replace only the affected sessions. Open incidents continue.

        Returns:
            False if nothing was changed, and a new monitor is needed: `can_reconfigure` is False, or `config` keeps
            none of the addresses that have identified the cluster, and so may be a different cluster.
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
        """Connect now: skip a backoff, and retry what was rejected."""
        for session in self._sessions.by_name.values():
            session.reconnect_now()

    def disconnect(self) -> None:
        """Disconnect from all gateways, and stay offline until `reconnect_now`."""
        for session in self._sessions.by_name.values():
            session.disconnect()

    @property
    def can_compare_data(self) -> bool:
        """Return whether `compare_data` works with this source."""
        return _connects_to_members(self.config)

    async def compare_data(self) -> ComparisonResult:
        """Request the hash of the data from one member at a time, and compare the hashes.

        Each member reads its whole database, which can take minutes, and does so again to confirm a difference.
        A failed request raises nothing: its member is listed in `not_compared`. Check `can_compare_data` first.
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
        """Give an observation of this process, with its time by the steady clock, to the feed."""
        if observation.kind is Kind.CONNECTION:
            observation = self._sessions.on_connection(observation)
            if observation.observer in self._past_observers and connection_change(observation).phase in _CONNECTING:
                return
            self._past_observers.discard(observation.observer)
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
        """Mark every connection as failed, for a monitor that cannot watch its cluster at present.

        A later `run` only advances the time, and does not connect.

        Args:
            name: The `ObserverState.name` under which the failure is shown if the state has no observer yet.
            change: The connection failure, which is applied to every observer.
        """
        self.feed = RelayedFeed(self)
        self.feed.on_observation(connection_observation(name, 0, self.now_ns(), change))

    def fail(self, error: Exception) -> None:
        """Make `run` fail with an error that affects more than one session. Raise it here if `run` is not running."""
        if self._group is None:
            raise error
        # After the first error the group shuts down, and accepts no task for another one.
        if self._failure_task is None:
            self._failure_task = self._group.create_task(_raise(error))

    def _fold(self, observations: Sequence[Observation]) -> list[RecordedObservation]:
        """Fold observations. An observation that raises an exception is left out, if its session can be restarted."""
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
        batch = self._fold(observations)
        self._sessions.spend(batch)

        try:
            if self._journal is not None and not self.feed.is_cut_off:
                self._journal.record(batch)
            for listener in tuple(self._listeners):  # a listener may be removed meanwhile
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
            self._sessions.recall_members(self._known_members, observations)

    def _react_to_events(self, batch: Sequence[RecordedObservation]) -> None:
        for recorded in batch:
            for event in recorded.events:
                if event.type == "node_reachable":
                    self._sessions.reconnect_to(event.node)
                if event.type in OTHER_CLUSTER:
                    self.doubt = event

    def _drop_old_samples(self) -> None:
        """Keep the recent samples of the graphs, and those that the next checkpoint has to record."""
        since_ns = self.state.now_ns - RECENT_NS
        if self._journal is not None:
            since_ns = min(since_ns, self._journal.checkpoint_ns)
        self.series.drop_before(since_ns / NS)

    # Another state

    def continue_from(self, state: ClusterState, series: SeriesStore) -> None:
        """Replace the state and the series with those from a relaying gateway's checkpoint, in a new run.

        If the monitor has `fetch_history`, the journal gets a gap before that run for `fetch_missing_history` to fill.
        """
        if self._history_fetcher is None:
            self.replace_projection(state, series, self.state.now_ns)
        else:
            self._unfetched_ns = state.now_ns
            self.replace_projection(state, series, self.state.now_ns, state.now_ns - HISTORY_NS)
        self._projection.is_restored = True

    def fetch_missing_history(self) -> None:
        """Start a background download of the gateway's history from before the last `continue_from`.

        Call it repeatedly: it does nothing until the new run is on the disk, and starts only one download per run.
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
        """Add what the gateway has recorded to the journal. After an error, the rest follows at the next connect."""
        session = next(iter(self._sessions.gateways.values()))
        if self._history_fetcher is None or self.recording_path is None:
            return
        try:
            await self._history_fetcher(self.recording_path, session.download_recording, self._notify_of_jump)
        except (CallError, RecordingError, *FAILURES) as error:
            _log.warning("the recorder's history was not fetched: %s", error)

    def replace_projection(
        self,
        state: ClusterState,
        series: SeriesStore,
        ended_ns: EpochNs,
        history_since_ns: EpochNs | None = None,
    ) -> None:
        """Continue with another state and an empty event log, in a new run of the recording.

        Recorded events keep their times, so a log with events from before and after would not be in order.

        Args:
            state: The new state.
            series: The new data of the graphs.
            ended_ns: When the previous run ended, by that run's clock.
            history_since_ns: The start of the history that will be fetched from a gateway; None if nothing will be.
        """
        first_event = self.log.end
        if history_since_ns is not None:
            first_event = max(first_event, state.now_ns // 1_000)  # leaves room for events that are fetched later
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
        """Save a note in the journal, if there is one. It replaces the one with the same ID."""
        if self._journal is not None:
            self._journal.appender.put_note(note)

    def remove_note(self, note_id: int) -> None:
        """Queue the deletion of the note with this `Note.id` from the journal, if there is a journal."""
        if self._journal is not None:
            self._journal.appender.remove_note(note_id)

    async def flush_recording(self) -> None:
        """Wait, without a timeout, until all observations so far are in the journal.

        If there is no journal, or it cannot be written, this returns early and raises nothing. Check `recording`.
        """
        if self._journal is not None:
            await self._journal.appender.flush()

    async def close_recording(self) -> int:
        """Write what is queued, and close the journal. Return how many observations could not be recorded."""
        journal = self._journal
        self._journal = None
        if journal is None:
            return 0
        journal.put_checkpoint()
        return await journal.appender.close()


def _connects_to_members(config: ClusterConfig) -> bool:
    return any(isinstance(SOURCES[address.source], MemberSource) for address in config.addresses)


def _until_tick_s(now_ns: int) -> float:
    """Return the time until the next tick: at least half a second, since a timer can fire a little early."""
    min_wait_ns = NS // 2
    earliest_ns = now_ns + min_wait_ns
    further_wait_ns = (TICK_OFFSET_NS - earliest_ns) % NS
    return (min_wait_ns + further_wait_ns) / NS


async def _raise(error: Exception) -> None:
    raise error
