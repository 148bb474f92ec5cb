"""Watches one cluster: connects to its gateways, and keeps what is known about it up to date.

The path of an observation:

1. A `SourceSession` per server observes messages, REST responses and changes of its connection.
2. `Monitor` collects what arrives in one turn of the event loop.
3. `ClusterProjection` folds it into the state, the event log and the series.
4. `LiveRecorder` records it.
5. `Monitor` passes it to its listeners, such as the window.

Once a second, `messages_to_poll` decides which data a session must request. A process can have any number of
monitors, and nothing here depends on the user interface.

A gateway that watches a real cluster passes on its own observations (`relay.py`). Then the monitor continues from the
gateway's checkpoint, and folds these observations as if it had made them itself. Gateways that share a stream do so,
too.
"""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Container, Coroutine, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import CheckpointError, restore
from helios_desktop.core.cluster.event_log import EventLog
from helios_desktop.core.cluster.projection import ClusterProjection, Listener, blank_projection
from helios_desktop.core.cluster.series import SamplesError, SeriesStore, restore_series
from helios_desktop.core.cluster.state import ClusterState, ObserverState, observers_by_node
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.event import RecordedObservation
from helios_desktop.core.model.formatting import size_text
from helios_desktop.core.model.observation import (
    RECEIVING,
    Cause,
    ClockChange,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_change,
    connection_observation,
    tick,
)
from helios_desktop.core.model.report import safe_name
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.monitor.allowance import (
    MAX_FOUND_SESSIONS,
    NEW_SESSIONS_PER_MINUTE,
    TRIES_PER_MINUTE,
    Allowance,
    journal_bytes,
)
from helios_desktop.core.monitor.clock import shifted
from helios_desktop.core.monitor.data_comparison import ComparisonResult, compare_data
from helios_desktop.core.monitor.known_members import KnownMembers
from helios_desktop.core.monitor.polling import messages_to_poll
from helios_desktop.core.monitor.relay import PROTOCOL, NamedCheckpoint, read_relayed
from helios_desktop.core.recordings.live_recorder import LiveRecorder, checkpoint_of
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.credentials import RefusedPasswords
from helios_desktop.core.sources.failures import CallError
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import ComparingSession, Download, Identity, SessionOptions, SourceSession
from helios_desktop.core.system.tasks import error_name, keep_running, run_until_first_end

TICK_OFFSET_NS: Final = 3 * NS // 10
"""A tick comes this long after the sessions have polled, when the responses have arrived."""
_PHASES_NS: Final = 2 * NS
_CONNECTING: Final = frozenset({Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING})
MAX_BATCH: Final = 64
"""Maximum number of frames in a batch. Batches help the window to keep up with 5 000 frames per second."""
_PAST_SLICE: Final = 24
"""So many observations of the past take about as long as the window shows one picture."""
CLOCK_JUMP_NS: Final = 2 * NS
"""A smaller correction of the clock needs no event and no new run of the recording."""
_CLOCK_NOISE_NS: Final = NS // 10
HISTORY_NS: Final = 86_400 * NS
"""How far back to fetch what a gateway has recorded."""


HistoryFetcher = Callable[[Path, Download, Callable[[], None]], Awaitable[None]]
"""Completes a journal. The last argument is called whenever it has older data than before.

Raises `CallError`, `RecordingError`, and `sqlite3.Error` or OSError.
"""

_log = logging.getLogger(__name__)


class Monitor:
    """Watches one cluster while `run` runs, and records it if it has a recorder.

    All methods must be called on the event loop of `run`.

    config: how to connect. A gateway that relays can add the name and the label of its cluster
    topics: the current subscription
    """

    def __init__(
        self,
        config: ClusterConfig,
        *,
        now_ns: Callable[[], int],
        rng: random.Random,
        recorder: Recorder | None = None,
        refused: RefusedPasswords | None = None,
        wall_ns: Callable[[], int] | None = None,
        fetch_history: HistoryFetcher | None = None,
        relay: "Relay | None" = None,
        folder: Path | None = None,
    ) -> None:
        """Prepare a monitor; `run` connects.

        now_ns:        the time by a clock that is never set, for the timeouts of the connections
        recorder:      must be open; `close_recording` closes it
        refused:       shared by all monitors of the program
        wall_ns:       the time by this machine's clock, which is checked once a second; `now_ns` by default
        fetch_history: adds to the recording what a gateway has recorded before; None to fetch nothing
        relay:         runs instead of sessions, and calls `apply_relayed` with what another process observes
        folder:        that of the journals, to remember the members that are found; None to remember nothing
        """
        self.config = config
        self.topics = config.topics
        self._steady_ns = now_ns
        self._wall_ns = wall_ns or now_ns
        self._clock_shift_ns = 0
        self._min_time_ns = 0
        """No observation gets an earlier time, since time never goes back within a run."""
        self._projection = (
            blank_projection(now_ns() if config.past is None else config.past.since_ns)
            if recorder is None
            else blank_projection(recorder.started_ns, recorder.first_event)
        )
        self._journal = None if recorder is None else LiveRecorder(recorder, self._projection)
        self._rng = rng
        # If the clusters of one process were polled at the same moment, they would all seem to respond slowly.
        self._phase_ns = rng.randrange(_PHASES_NS)
        self._refused = RefusedPasswords() if refused is None else refused
        self._relay = relay
        self._sessions: dict[str, SourceSession] = {}
        self._session_ends: dict[str, asyncio.Future[Exception | None]] = {}
        """By session: the first exception that one of its observations raises, or None if it has sent too much."""
        self._allowances: dict[str, Allowance] = {}
        """By session: how many bytes it can add to the journal."""
        self._new_sessions = Allowance(NEW_SESSIONS_PER_MINUTE)
        self._has_too_many_members = False
        self._tries = Allowance(TRIES_PER_MINUTE)
        self._discovered: dict[str, str] = {}
        """The members that a source has discovered, by session. An address may have belonged to another member."""
        finds_members = any(SOURCES[address.source].finds_members for address in config.addresses)
        self._known = KnownMembers(config, folder) if folder is not None and finds_members else None
        self._may_recall = relay is None
        self._recalled: dict[str, Identity] = {}
        """The sessions with members that were found before this start, until a member list confirms them."""
        self._group: asyncio.TaskGroup | None = None
        self._is_relayed = False
        """Whether a gateway passes on its observations, ticks included."""
        self._is_cut_off = False
        """Whether the connection to such a gateway is lost. What happens here meanwhile is not recorded."""
        self._held_checkpoint: Checkpoint | None = None
        self.is_recording = True
        """False while the relay repeats what happened before this process started."""
        self._history_fetcher = fetch_history if relay is None else None
        self._fetching: asyncio.Task[None] | None = None
        self._unfetched_ns = 0
        """When the gateway's checkpoint arrived, if its recording of the time before was not fetched yet."""
        self._pending: list[Observation] = []
        # A tuple that is replaced, because a listener may be removed while all are called.
        self._listeners: tuple[Listener, ...] = ()
        self._jump_listeners: list[Callable[[], None]] = []
        self._continued: set[str] = set()
        """The observers of the past whose session is still connecting. It takes over unnoticed, unless it fails."""

    def now_ns(self) -> int:
        """Return the time by this machine's clock, as of the last tick."""
        return self._steady_ns() + self._clock_shift_ns

    @property
    def state(self) -> ClusterState:
        """Return the current state. It is replaced, so that it can be compared by identity."""
        return self._projection.state

    @property
    def log(self) -> EventLog:
        """Return the latest events."""
        return self._projection.log

    @property
    def series(self) -> SeriesStore:
        """Return the data of the graphs."""
        return self._projection.series

    @property
    def history(self) -> Path | None:
        """Return the journal; None if nothing is recorded."""
        return None if self._journal is None else self._journal.recorder.path

    @property
    def recording(self) -> RecordingStatus | None:
        """Return the status of the recording; None if there is none."""
        return None if self._journal is None else self._journal.recorder.status

    @property
    def knows_members(self) -> bool:
        """Return whether members were found through these addresses before, so that these cannot be misspelled."""
        return self._known is not None and bool(self._known.addresses())

    def checkpoint(self) -> Checkpoint:
        """Return the current state and series."""
        return checkpoint_of(self._projection, {})

    async def run_past(self) -> None:
        """Fold and record the past of the demo, in slices between which the event loop runs.

        Listeners are not called, so the past raises no alert. `run` begins with this, unless it was done before.
        """
        for observations in () if self.config.past is None else _slices(self.config.past.observations):
            applied = self._fold(observations)
            if self._journal is not None:
                self._journal.record(applied)
            self._continued = set(self.state.observers)
            await asyncio.sleep(0)

    async def run(self) -> None:
        """Watch the cluster until cancelled."""
        await self.run_past()
        async with asyncio.TaskGroup() as group:
            self._group = group
            # After `continue_from`, times continue from those of another machine, whose clock may be ahead.
            self._clock_shift_ns += max(0, self.state.now_ns - self.now_ns())
            try:
                if self._known is not None:
                    group.create_task(self._known.keep_saved(), name="known members")
                if self._relay is not None:
                    group.create_task(self._relay(self), name="relay")
                elif self.config.follows_members:
                    for member in self.config.first_members:
                        self._start_session(group, member, self.config.address, member)
                else:
                    for address in self.config.addresses:
                        self._start_session(group, address.name, address, None)
                while True:
                    await asyncio.sleep(_until_tick_s(self._steady_ns() - self._phase_ns))
                    if self._is_relayed and not self._is_cut_off:
                        continue
                    if not self._is_relayed:
                        self._check_clock()
                    self._on_observation(tick(self._steady_ns()))
                    self._update_polling()
            finally:
                # A task group that ends accepts no more tasks, but frames may still arrive.
                self._group = None

    def listen(self, listener: Listener) -> Callable[[], None]:
        """Call `listener` for each observation. Return a function that stops this."""
        self._listeners = (*self._listeners, listener)

        def stop() -> None:
            remaining = list(self._listeners)
            remaining.remove(listener)
            self._listeners = tuple(remaining)

        return stop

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
        return self._is_relayed

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Subscribe to exactly these topics at every gateway, now and after each reconnect."""
        self.topics = topics
        for session in self._sessions.values():
            session.subscribe(topics)

    def reconnect_now(self, observers: Container[str] | None = None) -> None:
        """Connect now: skip a backoff, and retry what was rejected. None means all observers."""
        for name, session in self._sessions.items():
            if observers is None or self._is_relayed or name in observers:
                session.reconnect_now()

    def _reconnect_to(self, node: str) -> None:
        """Connect to the gateways of a node now, because another node reports that it is back."""
        for name, session in self._sessions.items():
            observer = self.state.observers.get(name)
            if observer is not None and observer.node == node and observer.phase is Phase.BACKOFF:
                session.skip_backoff()

    def disconnect(self) -> None:
        """Disconnect from all gateways, and stay offline until `reconnect_now`."""
        for session in self._sessions.values():
            session.disconnect()

    @property
    def can_compare_data(self) -> bool:
        """Return whether `compare_data` works with this source."""
        return any(SOURCES[address.source].compares_data for address in self.config.addresses)

    async def compare_data(self) -> ComparisonResult:
        """Request the hash of the data from one member at a time, and compare the hashes.

        Each of them reads its whole database, which can take minutes, and does so again to confirm a difference.
        """
        sessions = {
            node: session
            for node, observer in sorted(observers_by_node(self.state.observers.values()).items())
            if node in self.state.members and isinstance(session := self._sessions.get(observer.name), ComparingSession)
        }
        return await compare_data(sessions, lambda: self.state)

    def _start_session(self, group: asyncio.TaskGroup, name: str, address: Address, node: str | None) -> None:
        """Run a session. If it raises an exception or sends too much, a new one replaces it after a pause."""
        session = self._sessions[name] = self._open_session(name, address, node)

        async def run() -> None:
            while self._sessions.get(name) is session:  # otherwise its member was removed
                allowance, end = self._allowances[name], self._session_ends[name]
                await run_until_first_end(session.run(), _raise_result(end))
                if end.cancelled() or not end.done():
                    return
                _log.warning("%s: sent more than the limit; disconnected for %.0f s", name, allowance.pause_s)
                detail = f"{size_text(allowance.per_minute)} per minute"
                retry_at_ns = self._steady_ns() + round(allowance.pause_s * NS)
                replace_session(ConnectionChange(Phase.BACKOFF, Cause.TOO_MUCH_DATA, detail, 1, retry_at_ns))
                await asyncio.sleep(allowance.pause_s)

        def on_failure(error: Exception, pause_s: float) -> None:
            replace_session(internal_error(error, self._steady_ns(), pause_s))

        def replace_session(change: ConnectionChange) -> None:
            nonlocal session
            if self._sessions.get(name) is not session:
                return
            # Replaced before the pause, so that the new one gets what the user asks for meanwhile.
            session = self._sessions[name] = self._open_session(name, address, node)
            before, now_ns = self.state.observers.get(name) or ObserverState(name), self._steady_ns()
            change = replace(change, source=address.source)
            self._on_observation(connection_observation(name, before.epoch, now_ns, change))

        group.create_task(keep_running(run, f"the session with {name}", on_failure), name=f"session {name}")

    def _open_session(self, name: str, address: Address, node: str | None) -> SourceSession:
        self._session_ends[name] = asyncio.get_running_loop().create_future()
        self._allowances[name] = Allowance(SOURCES[address.source].max_bytes_per_minute)
        before = self.state.observers.get(name)
        options = SessionOptions(
            name,
            on_observation=self._on_observation,
            now_ns=self._steady_ns,
            rng=self._rng,
            phase_ns=self._phase_ns,
            node=node,
            topics=self.topics,
            epoch=0 if before is None else before.epoch,
            refused=self._refused,
            on_members=self._watch_members,
            earlier=self._recalled.get(name),
            may_try=lambda: self._spend_one(self._tries, "addresses of members to try"),
            relay_protocol=PROTOCOL if len(self.config.addresses) == 1 and node is None else "",
            on_relayed=self._on_relayed,
        )
        return SOURCES[address.source].open_session(self.config.endpoint(address), options)

    def _stop_session(self, name: str) -> None:
        self._sessions.pop(name).stop()
        for by_session in (self._discovered, self._session_ends, self._allowances):
            by_session.pop(name, None)

    def _may_start_session(self, name: str) -> bool:
        """Count a session that a member list asks for. One that is refused is asked for again later."""
        if len(self._sessions) >= len(self.config.addresses) + MAX_FOUND_SESSIONS:
            if not self._has_too_many_members:
                _log.warning("only %d members are connected to without being named", MAX_FOUND_SESSIONS)
            self._has_too_many_members = True
            return False
        return safe_name(name) == name and self._spend_one(self._new_sessions, "new members")

    def _spend_one(self, allowance: Allowance, what: str) -> bool:
        is_first_refusal = not allowance.is_exceeded
        is_allowed = allowance.spend(1, self._steady_ns())
        if not is_allowed and is_first_refusal:
            _log.warning("more than %d %s in one minute; the others must wait", allowance.per_minute, what)
        return is_allowed

    @property
    def _follows_members(self) -> bool:
        """Whether one address serves all members with `?node=`, as a gateway does that simulates its cluster."""
        is_one_gateway = len(self.config.addresses) == 1 and not self._is_relayed
        return self.config.follows_members or (is_one_gateway and self.state.is_simulated)

    def _update_sessions(self) -> None:
        """Start a session for each new member of the cluster, and stop those of removed members."""
        members = self.state.nodes.keys()
        if not members or self._group is None:
            return
        # A session without `?node=` stays, and observes the gateway's default node.
        named = {address.name for address in self.config.addresses}
        observed = {observer.node for name, observer in self.state.observers.items() if name in named}
        for member in sorted(members - self._sessions.keys() - observed):
            if self._may_start_session(member):
                self._start_session(self._group, member, self.config.address, member)
        for removed in self._sessions.keys() - members - named:
            self._stop_session(removed)

    def _watch_members(self, members: Mapping[str, Address]) -> None:
        """Open a session for each new member that a source has found, and stop those of removed members."""
        if self._group is None:
            return
        self._end_recall()
        observers = self.state.observers
        nodes = {
            name: self._discovered.get(name) or (name in observers and observers[name].node) for name in self._sessions
        }
        for name, node in nodes.items():
            if node and (node not in self.state.members or self._has_moved(name, members.get(node))):
                self._stop_session(name)
        watched = {node for name, node in nodes.items() if name in self._sessions}
        for node in sorted((members.keys() & self.state.members.keys()) - watched):
            address = members[node]
            if address.name not in self._sessions and self._may_start_session(address.name):
                self._discovered[address.name] = node
                self._start_session(self._group, address.name, address, node)

    def _has_moved(self, name: str, address: Address | None) -> bool:
        """Return whether a discovered address does not lead to its member, and a list has one that was never tried."""
        observer = self.state.observers.get(name)
        if address is None or observer is None or name not in self._discovered or address.name in self.state.observers:
            return False
        return observer.is_down or observer.node not in {None, self._discovered[name]}

    def _recall_members(self, known: KnownMembers, observations: Sequence[Observation]) -> None:
        """Update the known members, and open sessions with those from before this start if all addresses have failed.

        An address that responds decides which cluster this is, since it can be another one by now.
        """
        if any(observation.kind is Kind.TICK for observation in observations):
            known.update(self.state)
        observers = (self.state.observers.get(address.name) for address in self.config.addresses)
        if self._may_recall and self._group is not None and all(one is not None and one.is_down for one in observers):
            self._may_recall = False
            for address, identity in known.addresses().items():
                if address.name not in self._sessions:
                    self._recalled[address.name] = identity
                    self._start_session(self._group, address.name, address, None)

    def _end_recall(self) -> None:
        """Stop the sessions with earlier addresses that have failed. The present member list has the right ones."""
        self._may_recall = False
        for name in tuple(self._recalled):
            observer = self.state.observers.get(name)
            has_failed = observer is not None and observer.phase in {Phase.BACKOFF, Phase.REJECTED}
            if has_failed or (observer is not None and not observer.is_stale):
                del self._recalled[name]
            if has_failed and name in self._sessions:
                self._stop_session(name)

    def _update_polling(self) -> None:
        now_ns = self.now_ns()
        for name, session in self._sessions.items():
            observer = self.state.observers.get(name)
            if observer is not None:
                session.poll(messages_to_poll(self.state, observer, now_ns))

    # Observations

    def _on_observation(self, observation: Observation) -> None:
        """Queue an observation. Frames wait until the end of this turn of the event loop, since batches are faster."""
        if observation.kind is Kind.CONNECTION and observation.observer in self._continued:
            if connection_change(observation).phase in _CONNECTING:
                return
            self._continued.remove(observation.observer)
        if self._clock_shift_ns:
            observation = self._with_wall_time(observation)
        if self._is_relayed and observation.kind is not Kind.TICK:
            self._on_relay_session(observation)
            return
        pending = self._pending
        pending.append(observation)
        if observation.kind is not Kind.FRAME or len(pending) >= MAX_BATCH:
            self._apply()
        elif len(pending) == 1:
            asyncio.get_running_loop().call_soon(self._flush_at_end_of_turn)

    def _flush_at_end_of_turn(self) -> None:
        try:
            self._apply()
        except Exception as error:  # noqa: BLE001 - `run` raises it
            self._fail(error)

    def _fail_session(self, observation: Observation, error: Exception) -> bool:
        """Restart the session whose observation has raised an exception. Return False if it is not from one."""
        end = None if self._is_relayed else self._session_ends.get(observation.observer)
        if end is not None and not end.done():
            end.set_result(error)
        return end is not None

    def _fail(self, error: Exception) -> None:
        """Let `run` raise an error that is not one of a single session: observations were lost."""
        if self._group is None:
            raise error
        self._group.create_task(_raise(error))

    def _fold(self, observations: Sequence[Observation]) -> list[RecordedObservation]:
        """Fold observations. One that raises an exception is left out, if its session can be restarted."""
        applied: list[RecordedObservation] = []
        for observation in observations:
            try:
                applied.append(self._projection.apply(observation))
            except Exception as error:
                if not self._fail_session(observation, error):
                    raise
        return applied

    def _spend(self, applied: Sequence[RecordedObservation]) -> None:
        """Count what was added to the journal, and end each session that has exceeded its allowance."""
        now_ns = self._steady_ns()
        relay = next(iter(self._sessions), None) if self._is_relayed else None
        for observer, size in journal_bytes(applied).items():
            name = relay or observer
            is_exceeded = name in self._allowances and not self._allowances[name].spend(size, now_ns)
            if is_exceeded and not self._session_ends[name].done():
                self._session_ends[name].set_result(None)

    def _apply(self, *further: Observation) -> None:
        """Apply the observations that are pending, and then `further` ones."""
        observations, self._pending = (*self._pending, *further), []
        if not observations:
            return
        projection = self._projection
        nodes = projection.state.nodes
        applied = self._fold(observations)
        self._spend(applied)
        try:
            if self._journal is not None and self.is_recording and not self._is_cut_off:
                self._journal.record(applied)
            for listener in self._listeners:
                for recorded in applied:
                    listener(recorded.observation, recorded.events)
        except Exception as error:  # noqa: BLE001 - `run` raises it
            self._fail(error)
        for recorded in applied:
            for event in recorded.events:
                if event.type == "node_reachable":
                    self._reconnect_to(event.node)
        if nodes is not projection.state.nodes and self._follows_members:
            self._update_sessions()
        if self._known is not None:
            self._recall_members(self._known, observations)

    # A gateway that passes on its observations

    def _on_relayed(self, text: str) -> None:
        message = read_relayed(text)
        if isinstance(message, NamedCheckpoint):
            self.config = message.applied_to(self.config)
            # If a simulation was served at this address before, its members are gone.
            for member in self._sessions.keys() - {self.config.address.name}:
                self._stop_session(member)
        if self._is_cut_off and isinstance(message, Checkpoint):
            # A gateway whose monitor is stuck sends its old state, too. Only an observation shows that it works again.
            self._held_checkpoint = message
        elif message:
            held, self._held_checkpoint = self._held_checkpoint, None
            if held is not None:
                self.apply_relayed(held)
            self.apply_relayed(message)

    def apply_relayed(self, message: Checkpoint | Sequence[Observation]) -> None:
        """Apply what another process has observed. It begins with a checkpoint, also after `cut_off`."""
        if isinstance(message, Checkpoint):
            if self.continue_from(message):
                self._is_relayed, self._is_cut_off = True, False
        elif message and self._is_relayed and not self._is_cut_off:
            self._apply(*message)
            # All ages are relative to the gateway's clock, if it differs.
            by_ns = self.state.now_ns - self.now_ns()
            if abs(by_ns) > CLOCK_JUMP_NS:
                self._clock_shift_ns += by_ns
            if self._unfetched_ns:
                self._start_fetching()

    def continue_from(self, checkpoint: Checkpoint) -> bool:
        """Adopt the state of another process. Return False if it is invalid."""
        try:
            state, series = restore(checkpoint.state), restore_series((checkpoint.samples,))
        except (CheckpointError, SamplesError) as error:
            _log.error("the gateway's checkpoint is invalid: %s", error)
            return False
        self._apply()
        if self._history_fetcher is None:
            self._replace_projection(state, series, self.state.now_ns)
        else:
            self._unfetched_ns = state.now_ns
            self._replace_projection(state, series, self.state.now_ns, state.now_ns - HISTORY_NS)
        return True

    def cut_off(self, name: str, change: ConnectionChange) -> None:
        """Show that nothing is known at present, because the connection to `name`, which relays, is lost."""
        self._is_relayed = True
        self._on_relay_session(connection_observation(name, 0, self.now_ns(), change))

    def _start_fetching(self) -> None:
        """Fetch what the gateway has recorded, as soon as the journal has the run that follows it."""
        recording, is_busy = self.recording, self._fetching is not None and not self._fetching.done()
        is_written = recording is not None and recording.started_ns == self._unfetched_ns
        if is_written and not is_busy and self._group is not None:
            self._unfetched_ns = 0
            self._fetching = self._group.create_task(self._fetch_history(), name="history")

    async def _fetch_history(self) -> None:
        """Add what the gateway has recorded to the journal. After an error, the rest follows at the next connect."""
        session = next(iter(self._sessions.values()))
        if self._history_fetcher is None or self.history is None:
            return
        try:
            await self._history_fetcher(self.history, session.download_recording, self._notify_of_jump)
        except (CallError, RecordingError, *FAILURES) as error:
            _log.warning("the gateway's recording was not fetched: %s", error)

    def _on_relay_session(self, observation: Observation) -> None:
        """Handle what happens to the connection to the gateway: without it, nothing is known about any member."""
        if observation.kind is Kind.FRAME:
            # The gateway no longer relays: it sends the messages of one node.
            self._is_relayed = self._is_cut_off = False
            self._replace_projection(ClusterState(now_ns=observation.received_ns), SeriesStore(), self.state.now_ns)
            self._on_observation(observation)
        elif observation.kind is Kind.CONNECTION and (change := connection_change(observation)).phase not in RECEIVING:
            self._is_cut_off = True
            if change.cause is Cause.REFUSED:
                # This gateway is down. From a member's own address, it would mean that the member has stopped.
                change = replace(change, cause=Cause.UNREACHABLE)
            names = self.state.observers or (observation.observer,)
            epoch, at_ns = observation.epoch, observation.received_ns
            self._apply(*(connection_observation(name, epoch, at_ns, change) for name in names))

    def _replace_projection(
        self,
        state: ClusterState,
        series: SeriesStore,
        ended_ns: int,
        history_since_ns: int | None = None,
    ) -> None:
        """Continue with another state, in a new run of the recording. The other parameters are those of `NewRun`.

        Recorded events keep their times, so a log with events from before and after would not be in order.
        """
        first_event = self.log.end
        if history_since_ns is not None:
            first_event = max(first_event, state.now_ns // 1_000)  # leaves room for events that are fetched later
        log = EventLog(self.log.capacity, start=first_event)
        self._projection = ClusterProjection(state, log, series)
        if self._journal is not None and self.is_recording:
            about = {"cluster": self.config.name, "environment": self.config.environment}
            self._journal.begin_run(self._projection, ended_ns, history_since_ns, about)
        self._notify_of_jump()

    def _notify_of_jump(self) -> None:
        for listener in tuple(self._jump_listeners):
            listener()

    # This machine's clock

    def _with_wall_time(self, observation: Observation) -> Observation:
        """Convert the times of an observation from the steady clock to this machine's clock."""
        at_ns = max(observation.received_ns + self._clock_shift_ns, self._min_time_ns)
        if observation.kind is Kind.CONNECTION:
            change = shifted(connection_change(observation), self._clock_shift_ns)
            return connection_observation(observation.observer, observation.epoch, at_ns, change)
        return replace(observation, received_ns=at_ns)

    def _check_clock(self) -> None:
        """Adopt a correction of this machine's clock. Sleep is not one: the steady clock counts it too."""
        now_ns = self.now_ns()
        by_ns = self._wall_ns() - now_ns
        if abs(by_ns) < _CLOCK_NOISE_NS:
            return
        self._apply()
        self._clock_shift_ns += by_ns
        if abs(by_ns) < CLOCK_JUMP_NS:
            self._min_time_ns = self.state.now_ns
            return
        _log.warning("this machine's clock was set by %.1f s", by_ns / NS)
        self._min_time_ns = 0
        self.series.shift(by_ns / NS)
        self._replace_projection(shifted(self.state, by_ns), self.series, now_ns)
        self._apply(tick(self.now_ns(), ClockChange(by_ns)))

    # Recording

    def put_note(self, note: Note) -> None:
        """Save a bookmark or note in the journal, if there is one. It replaces the one with the same ID."""
        if self._journal is not None:
            self._journal.recorder.put_note(note)

    def remove_note(self, note_id: int) -> None:
        """Delete a note from the journal."""
        if self._journal is not None:
            self._journal.recorder.remove_note(note_id)

    async def flush_recording(self) -> None:
        """Wait until everything that was observed so far is in the journal, unless it cannot be written now."""
        if self._journal is not None:
            await self._journal.recorder.flush()

    async def close_recording(self) -> int:
        """Write what is queued, and close the journal. Return how many observations could not be recorded."""
        journal, self._journal = self._journal, None
        if journal is None:
            return 0
        journal.put_checkpoint()
        return await journal.recorder.close()


Relay = Callable[[Monitor], Coroutine[Any, Any, None]]
"""Passes on what another process observes to the monitor, until cancelled."""


def _slices(observations: Iterator[Observation]) -> Iterator[list[Observation]]:
    while part := list(islice(observations, _PAST_SLICE)):
        yield part


def _until_tick_s(now_ns: int) -> float:
    """Return the time until the next tick: at least half a second, since a timer can fire a little early."""
    return (NS // 2 + (TICK_OFFSET_NS - NS // 2 - now_ns) % NS) / NS


def internal_error(error: Exception, now_ns: int, pause_s: float) -> ConnectionChange:
    """Return the state of a connection that an unexpected exception has ended, and that is retried after a pause."""
    return ConnectionChange(Phase.BACKOFF, Cause.INTERNAL_ERROR, error_name(error), 1, now_ns + round(pause_s * NS))


async def _raise(error: Exception) -> None:
    raise error


async def _raise_result(result: Awaitable[Exception | None]) -> None:
    if (error := await result) is not None:
        raise error
