"""Runs a monitor for a command: until its time is over, the user stops it, or no connection can be made."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from helios_desktop.cli.output import (
    CommandError,
    CommandResult,
    ExitCode,
    StopReason,
    caught_signals,
    exit_code_for,
    printable,
)
from helios_desktop.core.cluster.connection_stats import silence
from helios_desktop.core.cluster.role_history import leaderless_ns, leads, unknown_ns
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.export.meta import quality_lines
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.messages import Malformed, ServerError
from helios_desktop.core.model.observation import RECEIVING, Cause, ClockChange, Kind, Observation, Phase
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.failures import explain
from helios_desktop.core.sources.registry import READERS
from helios_desktop.core.system.terminal import escaped_line

FIRST_STATUS_TIMEOUT_S: Final = 13.0
"""Two status periods of a gateway, and a second more than a session waits for its first response."""
RETRY_INTERVAL_S: Final = 30.0
"""How often to retry gateways that have rejected the connection after it had worked, for example without admin role."""
CLOSING_S: Final = 1.5

_FAILED_PHASES: Final = frozenset({Phase.BACKOFF, Phase.REJECTED})
_CONNECTED_PHASES: Final = frozenset({Phase.SYNCING, Phase.LIVE, Phase.POLLING})
_STOPPED_PHASES: Final = frozenset({Phase.REJECTED, Phase.CLOSED})
_PERMANENT_CAUSES: Final = frozenset({Cause.BAD_CREDENTIALS, Cause.LOGIN_EXPIRED})
"""A command cannot ask for other credentials, and to retry the same ones would lock the account."""
_MOST_USEFUL_FIRST: Final = (
    ExitCode.CREDENTIALS_REFUSED,
    ExitCode.NOT_ADMIN,
    ExitCode.USAGE,
    ExitCode.NO_STATUS,
    ExitCode.CANNOT_CONNECT,
)
"""If gateways fail in different ways, the exit code is the one that the user can do most about."""


class Watch:
    """Runs a monitor. `on_connected` is called once, after the first valid status.

    After that, `report` is called with a sentence for each gateway that refuses the credentials. The others continue.
    """

    def __init__(
        self, monitor: Monitor, report: Callable[[str], None], on_connected: Callable[[], None] = lambda: None
    ) -> None:
        self._monitor = monitor
        self._report = report
        self._on_connected = on_connected
        target = monitor.target
        gateways = max(1, len(target.first_members)) if target.follows_members else len(target.addresses)
        self._first_connection = FirstConnection(needs_status=Topic.STATUS in monitor.topics, gateways=gateways)
        self._refusals: set[tuple[str, Phase]] = set()
        self._result: asyncio.Future[CommandResult] = asyncio.get_running_loop().create_future()
        self._retry_timer: asyncio.TimerHandle | None = None

    def stop(self, result: CommandResult) -> None:
        """Stop with this result, unless the watch is stopping already."""
        if not self._result.done():
            self._result.set_result(result)

    async def run(self, for_s: float | None) -> CommandResult:
        """Run for `for_s` seconds, or until something stops it.

        Ctrl-C is a result, not an exception. Only a second Ctrl-C raises KeyboardInterrupt.
        """
        loop = asyncio.get_running_loop()
        remove_listener = self._monitor.listen(self._on_observation)
        time_limit = None if for_s is None else loop.call_later(for_s, self._on_time_limit)
        running = asyncio.create_task(self._monitor.run(), name="monitor")
        try:
            with caught_signals(self.stop):
                running.add_done_callback(self._on_monitor_done)
                return await self._result
        finally:
            remove_listener()
            for timer in (time_limit, self._retry_timer):
                if timer is not None:
                    timer.cancel()
            running.cancel()
            await asyncio.wait({running}, timeout=CLOSING_S)

    def _on_observation(self, observation: Observation, events: tuple[Event, ...]) -> None:
        first_connection = self._first_connection
        was_established = first_connection.is_established
        first_connection.update(self._monitor.state, events)
        if not first_connection.is_established:
            if first_connection.failure is not None:
                self.stop(CommandResult(StopReason.FAILED, first_connection.failure))
        elif not was_established:
            self._on_connected()
            self._handle_refusals()
        elif observation.kind is Kind.CONNECTION:
            self._handle_refusals()

    def _handle_refusals(self) -> None:
        """Report refused credentials, stop if no gateway is left, and schedule a retry for other refusals."""
        observers = self._monitor.state.observers.values()
        for observer in observers:
            refusal = (observer.name, observer.phase)
            if observer.cause not in _PERMANENT_CAUSES:
                self._refusals.discard(refusal)  # it is live again
            elif refusal not in self._refusals:
                self._refusals.add(refusal)
                self._report(f"{observer.name}: {explain(observer.cause, _detail(observer), observer.server)}")
        rejected = [observer for observer in observers if observer.phase is Phase.REJECTED]
        temporary = [observer for observer in rejected if observer.cause not in _PERMANENT_CAUSES]
        if rejected and not temporary and all(observer.phase in _STOPPED_PHASES for observer in observers):
            self.stop(CommandResult(StopReason.CREDENTIALS_REFUSED))
        elif temporary and self._retry_timer is None:
            self._retry_timer = asyncio.get_running_loop().call_later(RETRY_INTERVAL_S, self._retry)

    def _retry(self) -> None:
        self._retry_timer = None
        observers = self._monitor.state.observers.values()
        self._monitor.reconnect_now(
            {
                observer.name
                for observer in observers
                if observer.phase is Phase.REJECTED and observer.cause not in _PERMANENT_CAUSES
            }
        )

    def _on_monitor_done(self, running: asyncio.Task[None]) -> None:
        if not running.cancelled() and not self._result.done():
            self._result.set_exception(running.exception() or RuntimeError("the monitor stopped by itself"))

    def _on_time_limit(self) -> None:
        if self._first_connection.is_established:
            self.stop(CommandResult(StopReason.FINISHED))
        else:
            self.stop(CommandResult(StopReason.FAILED, self._first_connection.timeout_error()))


class FirstConnection:
    """Decides whether a command can work: when any gateway has sent a valid status, or when all have failed once.

    needs_status:   False if there is no subscription to the status, so that any message is enough
    gateways:       how many gateways the monitor connects to
    is_established: there was a valid status; later errors are no failure of the command
    failure:        why there is no connection; None while there may still be one
    """

    def __init__(self, *, needs_status: bool, gateways: int = 1) -> None:
        self._needs_status = needs_status
        self._gateways = gateways
        self._connected_ns: dict[str, int] = {}
        self._failures: dict[str, CommandError] = {}
        self._last_errors: dict[str, str] = {}
        self._state = ClusterState()
        self.is_established = False
        self.failure: CommandError | None = None

    def update(self, state: ClusterState, events: Iterable[Event]) -> None:
        """Apply the state after an observation, and its events. Regular ticks are needed for the timeouts."""
        if self.is_established or self.failure is not None:
            return
        self._state = state
        for event in events:
            match event.body:
                case ClockChange():
                    self._connected_ns = dict.fromkeys(self._connected_ns, state.now_ns)
                case ServerError(error=text) | Malformed(reason=text):
                    self._last_errors[event.observer] = text
        for observer in state.observers.values():
            if observer.name not in self._failures:
                self._check_gateway(observer)
        self.is_established = any(
            observer.report.status is not None or (not self._needs_status and observer.phase in RECEIVING)
            for observer in state.observers.values()
        )
        if not self.is_established and len(self._failures) >= self._gateways:
            # In the order of the gateways, not in that of their failures.
            self.failure = _combined({name: self._failures[name] for name in state.observers if name in self._failures})

    def timeout_error(self) -> CommandError:
        """Return why there is no connection if the time is over."""
        errors = {name: self._failures.get(name) or self._missing_status(name) for name in self._state.observers}
        return _combined(errors) if errors else _no_connection()

    def _check_gateway(self, observer: ObserverState) -> None:
        name = observer.name
        if observer.phase in _FAILED_PHASES:
            explanation = explain(observer.cause, _detail(observer), observer.server)
            code = exit_code_for(observer.cause)
            if name in self._connected_ns and code is ExitCode.CANNOT_CONNECT:
                sentence = "Connected, but no valid status received."
                self._failures[name] = CommandError(ExitCode.NO_STATUS, f"{sentence} {explanation}")
            else:
                self._failures[name] = CommandError(code, str(explanation))
        elif observer.phase in _CONNECTED_PHASES:
            connected_ns = self._connected_ns.setdefault(name, self._state.now_ns)
            if self._state.now_ns - connected_ns >= FIRST_STATUS_TIMEOUT_S * NS:
                self._failures[name] = self._missing_status(name)

    def _missing_status(self, name: str) -> CommandError:
        if name not in self._connected_ns:
            return _no_connection()
        last_error = printable(self._last_errors.get(name, ""))
        observer = self._state.observers[name]
        cause = silence(observer, self._state.now_ns)
        if cause is not Cause.NONE:
            return CommandError(exit_code_for(cause), str(explain(cause, last_error, observer.server)))
        sentence = (
            f"Connected, but no valid status received (the gateway sent: {last_error})."
            if last_error
            else "Connected, but no valid status received."
        )
        hint = "Check that the gateway's node is running and that Raft is enabled there."
        return CommandError(ExitCode.NO_STATUS, f"{sentence} {hint}")


def _detail(observer: ObserverState) -> str:
    # The messages begin with the address, so it is not repeated.
    return printable(observer.detail).removeprefix(f"{observer.name}: ")


def _no_connection() -> CommandError:
    return CommandError(
        ExitCode.CANNOT_CONNECT, "No connection within this time. Use a longer --for, or check the address."
    )


def _combined(failures: Mapping[str, CommandError]) -> CommandError:
    """Return one error for all gateways. If there are several, each has a line of its own."""
    code = min((failure.code for failure in failures.values()), key=_MOST_USEFUL_FIRST.index)
    lines = [f"{name}: {failure}" for name, failure in failures.items()]
    if len(lines) == 1:
        return CommandError(code, lines[0])
    head = f"No status from any of {len(lines)} gateways:"
    return CommandError(code, "\n  ".join((head, *lines)))


def is_message(observation: Observation) -> bool:
    """Return whether it is a message of the cluster: a frame, or a response of a source that is polled."""
    return observation.kind is Kind.FRAME or observation.source in READERS


class EventCounters:
    """Counts messages and events for the summary at the end of a command."""

    def __init__(self, monitor: Monitor) -> None:
        self._monitor = monitor
        self._since_ns = monitor.now_ns()
        self._messages = 0
        self._inferred = 0
        self._malformed = 0
        self._lost_connections = 0

    def count(self, observation: Observation, events: tuple[Event, ...]) -> None:
        """Count an observation and its events. This is a listener of the monitor."""
        if is_message(observation):
            self._messages += 1
        for event in events:
            self._inferred += event.is_derived
            self._malformed += event.type == "malformed"
            self._lost_connections += event.type == "connection_lost"
            if isinstance(event.body, ClockChange):
                self._since_ns += event.body.by_ns

    def summary(self) -> str:
        """Return one line with the duration, the counters and the leader, then a line per gateway on data quality."""
        now_ns = self._monitor.now_ns()
        state = self._monitor.state
        messages, inferred, lost_connections = self._messages, self._inferred, self._lost_connections
        parts = [
            f"{(now_ns - self._since_ns) / NS:.1f} s",
            plural(messages, "message"),
            plural(inferred, "inferred event"),
        ]
        if self._malformed:
            parts.append(f"{self._malformed} malformed")
        if lost_connections:
            parts.append(f"{plural(lost_connections, 'connection')} lost")
        dropped = sum(observer.lost for observer in state.observers.values())
        if dropped:
            parts.append(f"{plural(dropped, 'gap')} in the messages")
        if state.leader is not None:
            is_current = all(lead.is_known for lead in leads(state)[-1:])
            words = (
                f"{state.leader} is leader in term {state.cluster_term}"
                if is_current
                else f"{state.leader} was leader in term {state.cluster_term}"
            )
            parts.append(words)
        if without_leader_ns := leaderless_ns(state, self._since_ns, state.now_ns):
            parts.append(f"{without_leader_ns / NS:.1f} s without a leader")
        if without_data_ns := unknown_ns(state, self._since_ns, state.now_ns):
            parts.append(f"{without_data_ns / NS:.1f} s without data")
        lines = ["helios-desktop: " + ", ".join(parts), *("  " + line for line in quality_lines(state))]
        # A name with a line end must not create a line of its own.
        return "\n".join(map(escaped_line, lines))
