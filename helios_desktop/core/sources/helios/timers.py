"""When a connection pings, counts as dead, may be closed, and polls over REST. Pure: the caller passes the time."""

from collections import Counter
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.helios.effects import CancelRead, StartRead
from helios_desktop.core.sources.net.failures import TOO_MANY_REQUESTS
from helios_protocol.endpoints import RestCall
from helios_protocol.timestamps import NS, EpochNs

RECEIVE_TIMEOUT_S: Final = 12.0
"""Without any data for this long, although pings were sent, the connection is dead."""
PING_INTERVAL_S: Final = 5.0
"""This is less than half of `RECEIVE_TIMEOUT_S`, so that at least one ping is unanswered when that ends."""
MIN_SOCKET_AGE_S: Final = 0.5
"""Never close a socket before its first message or this age: the Go gateway can crash (wire.md §2, Closing)."""
SUSPENDED_S: Final = 15.0
"""Without any activity for this long, although pings were due, this machine slept or the program was frozen."""
SLOW_S: Final = 6.5
"""Without a whole message for this long, a status is overdue. If bytes keep arriving, the link is slow."""
BUFFERED_S: Final = 2.0
"""Frames received within this time after a suspension may have been buffered, and do not prove that the peer lives."""

_RECEIVE_TIMEOUT_NS: Final = int(RECEIVE_TIMEOUT_S * NS)
_MIN_SOCKET_AGE_NS: Final = int(MIN_SOCKET_AGE_S * NS)
_SUSPENDED_NS: Final = int(SUSPENDED_S * NS)
_BUFFERED_NS: Final = int(BUFFERED_S * NS)
_CONTROL_BYTES: Final = 256
"""Fewer bytes can be the protocol's own pings, which do not show that the server still has anything to send."""


POLL_INTERVALS_S: Final = {
    RestCall.STATUS: 5.0,
    RestCall.LATENCY: 5.0,
    RestCall.UPTIME: 15.0,
    RestCall.SNAPSHOT: 15.0,
    RestCall.METRICS: 30.0,
    RestCall.UPTIME_HISTORY: 60.0,
}
"""Each resource is requested this often. That is 0.6 requests per second in all; `MIN_INTERVAL_S` allows 0.9."""
MAX_HISTOGRAMS: Final = 4
"""Each is requested as often as the list of metrics, and more would leave too little of the rate limit."""
MIN_INTERVAL_S: Final = 1.1
"""Any two requests are this far apart. It is more than a second, because the gateway counts whole seconds."""
FIRST_LIMIT_PAUSE_S: Final = 2.5
"""This pause follows a response with status 429. Each further one doubles it, up to `MAX_LIMIT_PAUSE_S`."""
MAX_LIMIT_PAUSE_S: Final = 60.0
REFUSED_PAUSE_S: Final = 600.0
"""A resource that the gateway does not have, or does not allow, is requested again after this pause."""

_UNAUTHORIZED: Final = 401
_FORBIDDEN: Final = 403
_UNAVAILABLE: Final = frozenset({_FORBIDDEN, 404, 405})


@dataclass(slots=True)
class SocketLiveness:
    """The timers of one WebSocket. The connection sets the public fields.

    All times are nanoseconds on the clock of the `now_ns` arguments; only their differences matter.

    Attributes:
        epoch: The number of the socket.
        opened_ns: When the socket opened; None while it is being opened.
        has_message: Whether a message was received.
        is_unwanted: The socket is to be closed as soon as that is safe.
        is_closing: The socket has been asked to close.
        ping_ns: When to send the next ping; 0, which is overdue, until the first one is sent.
        is_slow: A message is arriving, but so slowly that a status is overdue.
        resumed_ns: When the last suspension of this machine ended, None once the connection has proved to be alive.
    """

    epoch: int
    opened_ns: int | None = None
    has_message: bool = False
    is_unwanted: bool = False
    is_closing: bool = False
    ping_ns: int = 0
    is_slow: bool = False
    resumed_ns: int | None = None
    _last_frame_ns: int = 0
    _last_data_ns: int = 0
    _partial_bytes: int = 0
    _last_activity_ns: int = 0

    def on_open(self, now_ns: EpochNs) -> None:
        """Record that the socket opened at `now_ns`, and start the receive timeout."""
        self.opened_ns = now_ns
        self._last_frame_ns = now_ns
        self._last_data_ns = now_ns
        self._last_activity_ns = now_ns

    def on_activity(self, now_ns: EpochNs) -> None:
        """Detect that this machine has slept: set `resumed_ns` if the last call was at least `SUSPENDED_S` ago.

        Call it for each input of the connection.
        """
        if self.opened_ns is not None and now_ns - self._last_activity_ns >= _SUSPENDED_NS:
            self.resumed_ns = now_ns
        self._last_activity_ns = now_ns

    def on_bytes(self, size: int, now_ns: EpochNs) -> None:
        """Record that `size` bytes arrived at `now_ns`. Part of a message restarts the timeout too."""
        if self._partial_bytes > _CONTROL_BYTES:
            self._last_data_ns = now_ns
            self.is_slow = now_ns - max(self._last_frame_ns, self.resumed_ns or 0) > SLOW_S * NS
        self._partial_bytes += size

    def on_frame(self, now_ns: EpochNs) -> None:
        """Record that a frame arrived at `now_ns`, and restart the receive timeout."""
        self.on_activity(now_ns)
        self._last_frame_ns = now_ns
        self._last_data_ns = now_ns
        self._partial_bytes = 0
        self.is_slow = False
        if self.resumed_ns is not None and now_ns - self.resumed_ns >= _BUFFERED_NS:
            self.resumed_ns = None

    def timeout_cause(self, now_ns: EpochNs) -> Cause | None:
        """Return why the open socket counts as dead; None if it has been silent for less than `RECEIVE_TIMEOUT_S`."""
        if now_ns - self._last_data_ns < _RECEIVE_TIMEOUT_NS:
            return None
        if self.resumed_ns is not None:
            return Cause.SLEPT
        return Cause.SILENT if self.has_message else Cause.HUB_NOT_RUNNING

    @property
    def is_usable(self) -> bool:
        """Return whether frames can be sent."""
        return self.opened_ns is not None and not self.is_unwanted

    @property
    def close_ns(self) -> EpochNs | None:
        """When to close an unwanted socket; None if it is wanted, not yet open, or closing.

        A socket that has received a message can be closed at once, otherwise `MIN_SOCKET_AGE_S` after it opened.
        """
        if not self.is_unwanted or self.is_closing or self.opened_ns is None:
            return None
        return self.opened_ns + (0 if self.has_message else _MIN_SOCKET_AGE_NS)

    @property
    def deadline_ns(self) -> EpochNs | None:
        """The time of the next ping, timeout or close; None while the socket is opening or closing."""
        if self.is_unwanted or self.opened_ns is None:
            return self.close_ns
        return min(self.ping_ns, self._last_data_ns + _RECEIVE_TIMEOUT_NS)


@dataclass(frozen=True, slots=True)
class ScheduledCall:
    """A REST request, and the earliest time at which it can start. An `at_ns` of 0 means immediately."""

    call: RestCall
    at_ns: EpochNs


class PollScheduler:
    """Schedules REST requests, one at a time, within the rate limit of the Go gateway (wire.md §1).

    That limit is one token bucket per user. It refills only if requests are at least a second apart, and a rejected
    request empties it as well.

    Set `calls` and `histograms`. Ask for `next_call`, `start` it when it is due, and pass its response to `end`,
    or `cancel` it, before the next one. Missed polls are not made up for: after a stall each resource is requested
    once, the longest overdue first, and never two within `MIN_INTERVAL_S`.
    """

    def __init__(self) -> None:
        self.calls: frozenset[RestCall] = frozenset()
        self.histograms: tuple[str, ...] = ()
        self._turns = Counter[RestCall]()
        self._current: StartRead | None = None
        self._reads = 0
        self._next_ns: dict[RestCall, int] = {}
        self._paused_until_ns: dict[RestCall, int] = {}
        self._unauthorized: set[RestCall] = set()
        self._denied: dict[RestCall, int] = {}  # with the HTTP status of the refusal
        self._free_ns = 0
        self._limit_pause_s = 0.0

    @property
    def denied(self) -> tuple[RestCall, ...]:
        """Return the polled resources that the gateway refuses, so that their data is missing."""
        return tuple(call for call in RestCall if call in self._denied and call in self.calls)

    def next_call(self, required: frozenset[RestCall]) -> ScheduledCall | None:
        """Return the next resource to request, and when it is due, which may be in the future.

        Args:
            required: Resources to poll in addition to `calls`, even if they are paused, for example because
                the gateway has responded that it does not have them.

        Returns:
            None while a request is in progress, or if there is nothing to poll.
        """
        calls = [call for call in RestCall if call in self.calls or call in required]
        if self._current is not None or not calls:
            return None

        def due_ns(call: RestCall) -> int:
            paused_until_ns = 0 if call in required else self._paused_until_ns.get(call, 0)
            return max(self._next_ns.get(call, 0), paused_until_ns)

        call = min(calls, key=due_ns)
        return ScheduledCall(call, max(due_ns(call), self._free_ns))

    def soonest(self, call: RestCall) -> ScheduledCall | None:
        """Return `call` with the earliest start time that the rate limit allows, ignoring the polling schedule.

        Nothing is reserved or started. The result is None while any request is in progress.
        """
        return None if self._current is not None else ScheduledCall(call, self._free_ns)

    def start(self, call: RestCall, token: str, now_ns: EpochNs) -> StartRead:
        """Mark a request as in progress, and return the effect that sends it.

        Args:
            call: The resource that is due. `METRICS` rotates between the whole list and each of `histograms`.
            token: The bearer token; "" for none.
            now_ns: The current time, from which the next requests are scheduled.
        """
        self._reads += 1
        names = (None, *self.histograms[:MAX_HISTOGRAMS]) if call is RestCall.METRICS else (None,)
        self._turns[call] += 1
        self._current = StartRead(self._reads, call, token, names[self._turns[call] % len(names)])
        self._next_ns[call] = now_ns + int(POLL_INTERVALS_S[call] * NS / len(names))
        self._free_ns = now_ns + int(MIN_INTERVAL_S * NS)
        return self._current

    def end(self, number: int, status: int | None, now_ns: EpochNs, retry_after_s: float = 0.0) -> StartRead | None:
        """End the request with this number, and return it; None if it is not the current one.

        Args:
            number: The request's `StartRead.number`.
            status: The HTTP status of the response, None if there was no response.
            now_ns: The current time.
            retry_after_s: No request starts within this many seconds.
        """
        read = self._current
        if read is None or read.number != number:
            return None
        self._current = None
        self._free_ns = max(self._free_ns, now_ns + int(retry_after_s * NS))
        if status == TOO_MANY_REQUESTS:
            self._limit_pause_s = min(MAX_LIMIT_PAUSE_S, 2 * self._limit_pause_s or FIRST_LIMIT_PAUSE_S)
            self._free_ns = max(self._free_ns, now_ns + int(self._limit_pause_s * NS))
        elif status is not None:
            self._limit_pause_s = 0.0
            if not read.histogram:  # it may have just been deleted, which says nothing about the others
                self._update_pauses(read.call, status, now_ns)
        return read

    def cancel(self) -> CancelRead | None:
        """Abandon the current request, and return the effect that cancels it; None if there is no request."""
        read = self._current
        self._current = None
        return None if read is None else CancelRead(read.number)

    def clear_auth_pauses(self) -> None:
        """Allow requests again that were refused because of the token, since there is a new one."""
        for call in self._unauthorized:
            del self._paused_until_ns[call]
        self._unauthorized.clear()
        self._denied = {call: status for call, status in self._denied.items() if status != _UNAUTHORIZED}

    def _update_pauses(self, call: RestCall, status: int, now_ns: int) -> None:
        self._paused_until_ns.pop(call, None)
        self._unauthorized.discard(call)
        if status == _UNAUTHORIZED:
            self._unauthorized.add(call)
            # The token is invalid, so the other requests will be refused too.
            self._denied |= dict.fromkeys((call, *self.calls), status)
        elif status == _FORBIDDEN:
            self._denied[call] = status
        else:
            self._denied.pop(call, None)
        if status == _UNAUTHORIZED or status in _UNAVAILABLE:
            self._paused_until_ns[call] = now_ns + int(REFUSED_PAUSE_S * NS)
