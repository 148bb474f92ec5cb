"""The steps of the connection check that only a Helios gateway has: requests over REST, then the WebSocket."""

import asyncio
import contextlib
from collections import Counter, deque
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from typing import Final

import aiohttp

from helios_desktop.core.model.formatting import age_text, duration_text, latency_text, signed_text
from helios_desktop.core.model.messages import DecodedFrame, Malformed, Pong, Status
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS, parse_timestamp
from helios_desktop.core.sources.check_results import (
    CheckOptions,
    CheckStep,
    Outcome,
    Steps,
    Verdict,
    failed,
    note,
    ok,
    skipped,
)
from helios_desktop.core.sources.helios.client import CLOSE_TIMEOUT_S, GatewayClient, RestResponse, failure_of_status
from helios_desktop.core.sources.helios.codec import decode, decode_body
from helios_desktop.core.sources.helios.rest import (
    LOGIN_PATHS,
    RAFT_NOT_ENABLED,
    LoginAnswer,
    RestCall,
    login_paths,
    token_expiry_s,
)
from helios_desktop.core.sources.helios.session import close_text
from helios_desktop.core.sources.helios.subscription import PING_FRAME
from helios_desktop.core.sources.helios.timers import MIN_SOCKET_AGE_S
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import TOO_MANY_REQUESTS, CallError, Failure, explain
from helios_desktop.core.system.tasks import shielded

PING_INTERVAL_S: Final = 2.0


@dataclass(frozen=True)
class RoundTrip:
    """A ping and its pong.

    offset_ns: the gateway's clock minus this machine's, None if the pong has no timestamp
    """

    took_ns: int
    offset_ns: int | None


class CheckSocket:
    """The WebSocket of a check. Open it once, and always `close` it, also if `open` was cancelled.

    status:        the first message with a status, None until one arrives
    malformed:     why a status could not be parsed, "" if that did not happen
    counts:        the number of messages by type; those without a type count as "malformed"
    round_trip:    that of the last pong, None before the first
    close_message: what the server said when it closed the socket, None while it is open
    """

    def __init__(self, gateway: GatewayClient, now_ns: Callable[[], int]) -> None:
        """`now_ns` must never go back."""
        self.status: DecodedFrame | None = None
        self.malformed = ""
        self.counts: Counter[str] = Counter()
        self.round_trip: RoundTrip | None = None
        self.close_message: str | None = None
        self._gateway = gateway
        self._now_ns = now_ns
        self._opening: asyncio.Task[aiohttp.ClientWebSocketResponse] | None = None
        self._opened_ns = self._next_ping_ns = 0
        self._pings_ns: deque[int] = deque()

    @property
    def age_s(self) -> float:
        """Return the time since the socket was opened."""
        return (self._now_ns() - self._opened_ns) / NS

    async def open(self, token: str) -> None:
        """Open the socket. Raises `CallError`."""
        # Shielded, because `close` decides when a socket that is being opened can be closed.
        self._opening = asyncio.create_task(self._gateway.open_socket(token), name="check: open socket")
        await shielded(self._opening)
        self._opened_ns = self._now_ns()

    async def receive_until(self, is_done: Callable[[], bool], max_age_s: float) -> bool:
        """Receive messages until `is_done`, the socket closes, or its age is `max_age_s`. Return whether `is_done`.

        Meanwhile a ping is sent every `PING_INTERVAL_S`.
        """
        while not is_done() and self.close_message is None and self.age_s < max_age_s:
            if not self._pings_ns and self._now_ns() >= self._next_ping_ns:
                await self._ping()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(min(max_age_s - self.age_s, PING_INTERVAL_S)):
                    await self._receive()
        return is_done()

    async def measure(self, timeout_s: float) -> RoundTrip | None:
        """Send a ping, and return its round trip; None on timeout."""
        if self.close_message is not None:
            return None
        await self._ping()
        # Pongs arrive in the order of the pings, so the last one belongs to this ping.
        is_answered = await self.receive_until(lambda: not self._pings_ns, self.age_s + timeout_s)
        return self.round_trip if is_answered else None

    async def close(self) -> None:
        """Close the socket as soon as that is safe; this takes three seconds at most."""
        opening = self._opening
        if opening is None:
            return
        if not opening.done() and self._gateway.has_sent_upgrade:
            await asyncio.wait({opening}, timeout=2 * MIN_SOCKET_AGE_S)
        opening.cancel()
        await asyncio.wait({opening})
        if opening.cancelled() or opening.exception() is not None:
            return
        # If `open` was cancelled, it is unknown when the socket opened: assume now.
        self._opened_ns = self._opened_ns or self._now_ns()
        if not self.counts:
            await asyncio.sleep(max(0.0, MIN_SOCKET_AGE_S - self.age_s))
        with contextlib.suppress(aiohttp.ClientError, OSError):
            async with asyncio.timeout(2 * CLOSE_TIMEOUT_S):
                await self._socket().close()

    def _socket(self) -> aiohttp.ClientWebSocketResponse:
        if self._opening is None:
            raise RuntimeError("the socket was not opened")
        return self._opening.result()

    async def _ping(self) -> None:
        now_ns = self._now_ns()
        self._pings_ns.append(now_ns)
        self._next_ping_ns = now_ns + int(PING_INTERVAL_S * NS)
        try:
            await self._socket().send_str(PING_FRAME)
        except (aiohttp.ClientError, OSError):
            self.close_message = "closed while sending"

    async def _receive(self) -> None:
        socket = self._socket()
        message = await socket.receive()
        match message.type:
            case aiohttp.WSMsgType.TEXT:
                self._on_message(message.data)
            case aiohttp.WSMsgType.BINARY:
                self._on_message(message.data.decode("utf-8", "replace"))
            case _:
                self.close_message = close_text(socket, message)

    def _on_message(self, text: str) -> None:
        message = decode(text)
        self.counts[message.type or "malformed"] += 1
        match message.body:
            case Pong() if self._pings_ns:
                now_ns, sent_ns = self._now_ns(), self._pings_ns.popleft()
                gateway_ns = parse_timestamp(message.timestamp)
                offset_ns = None if gateway_ns is None else gateway_ns - (sent_ns + now_ns) // 2
                self.round_trip = RoundTrip(now_ns - sent_ns, offset_ns)
            case Status() if self.status is None:
                self.status = message
            case Malformed(reason) if message.type in {"", "status", "status_update"}:
                self.malformed = reason
            case _:
                pass


PONG_TIMEOUT_S: Final = 3.0
MAX_CLOCK_SKEW_MS: Final = 1_000
"""If the clocks differ by more, there is a warning."""
_NOT_FOUND: Final = frozenset({404, 405})
_ACCESS_DENIED: Final = frozenset({Cause.BAD_CREDENTIALS, Cause.NOT_ADMIN})


@asynccontextmanager
async def prepare_steps(endpoint: Endpoint, options: CheckOptions) -> AsyncIterator[Steps]:
    """Yield the steps for one gateway. Their connections are closed at the end."""
    async with AsyncExitStack() as at_end:
        gateway = GatewayClient(endpoint)
        at_end.push_async_callback(gateway.close)
        socket = CheckSocket(gateway, options.now_ns)
        at_end.push_async_callback(socket.close)
        rest = RestChecks(endpoint, gateway, options)
        live = SocketChecks(rest, socket, watch_s=options.watch_s, status_s=options.status_s)
        yield (
            (CheckStep.HTTP, rest.try_http),
            (CheckStep.LOGIN, rest.try_login),
            (CheckStep.CREDENTIALS, rest.try_credentials),
            (CheckStep.ADMIN, rest.try_admin),
            (CheckStep.SOCKET, live.try_socket),
            (CheckStep.STATUS, live.try_status),
            (CheckStep.DIALECT, live.try_protocol),
            (CheckStep.CLOCK, live.try_clock),
            (CheckStep.KINDS, live.try_message_types),
            (CheckStep.LIMIT, rest.try_limit),
        )


class RestChecks:
    """The steps that send requests over HTTP. Each sends at most one per path, and later steps use the results.

    token:    the given token, or that of the login; "" for none
    status:   the body of the status over REST, "" if there was none
    is_admin: whether the gateway accepted the user as an administrator
    has_raft: False if the gateway responded that Raft is not enabled
    """

    def __init__(self, endpoint: Endpoint, gateway: GatewayClient, options: CheckOptions) -> None:
        self.token = endpoint.credentials.token
        self.status = ""
        self.is_admin = False
        self.has_raft = True
        self._endpoint = endpoint
        self._address = endpoint.address
        self._gateway = gateway
        self._now_ns = options.now_ns
        self._login: LoginAnswer | None = None
        self._rejected_login: Failure | None = None
        self._responses = 0
        self._is_limited = False

    async def try_http(self) -> Verdict:
        """Request the status without a token, which must be refused."""
        try:
            response = await self._read_status("")
        except CallError as error:
            # A port that requires TLS closes a plain connection without a response.
            advice = "" if self._address.is_encrypted else "Check the port. If it requires TLS, use https://."
            return failed(error.failure, advice)
        if response.status == 401:
            return ok("Server found; login required (401), as expected.")
        failure = self._failure_of(response)
        if response.status >= 500 or 300 <= response.status < 400:
            return failed(failure)
        if response.status in _NOT_FOUND:
            return ok("Response received. The next steps show whether it speaks the Helios protocol.")
        advice = f"If this is etcd, use etcd://{self._address.host_and_port}."
        return note(f"Unexpected response instead of 401: {failure.detail}.", advice)

    async def try_login(self) -> Verdict:
        """Find the login path, and log in. A rejected login is reported by the next step."""
        if not self._endpoint.may_send_secrets:
            return failed(Failure(Cause.PLAIN_TEXT, self._address.host_and_port))
        if not self._endpoint.credentials.has_login:
            return skipped("Skipped: a token was given." if self.token else "Skipped: no username given.")
        failure = Failure(Cause.NOT_FOUND)
        for path in login_paths(self._endpoint.login_path):
            try:
                self._login = await self._log_in(path)
            except CallError as error:
                match error.failure.cause:
                    case Cause.NOT_FOUND:
                        failure = error.failure
                        continue
                    case Cause.BAD_CREDENTIALS | Cause.NOT_ADMIN:
                        self._rejected_login = error.failure
                    case _:
                        return failed(error.failure)
            return ok(f"{path} responds to logins.")
        return failed(failure, f"Check the address: the server has none of the paths {' '.join(LOGIN_PATHS)}.")

    async def try_credentials(self) -> Verdict:
        """Return the result of the login, or what is known about the given token."""
        if self._rejected_login is not None:
            return failed(self._rejected_login)
        if self._login is not None:
            self.token = self._login.token
            return ok(self._describe_login(self._login))
        if not self.token:
            advice = "Set a username (--user) or a token."
            return Verdict(Outcome.FAILED, "No username or token given.", advice, Cause.BAD_CREDENTIALS)
        expires_s = token_expiry_s(self.token)
        if expires_s is None:
            return ok("Using the given token; when it expires is unknown.")
        left_s = expires_s - self._now_ns() / NS
        if left_s <= 0:
            return note(
                f"Using the given token; by this machine's clock it expired {age_text(-left_s * NS)} ago.",
                "Get a new token, or sign in with a username.",
            )
        return ok(f"Using the given token (JWT), valid for {age_text(left_s * NS)}.")

    async def try_admin(self) -> Verdict:
        """Request the status with the token, which only administrators may read."""
        try:
            response = await self._read_status(self.token)
        except CallError as error:
            return _as_warning(error.failure)
        failure = self._failure_of(response)
        match response.status:
            case 200:
                self.status, self.is_admin = response.text, True
                return ok("User has the admin role.")
            case 401 | 403:
                return failed(failure)
            case 429:
                return _as_warning(
                    failure, "Other clients may be using the same account. The next steps show whether it has access."
                )
            case status if RAFT_NOT_ENABLED in response.text.lower() and status >= 500:
                self.has_raft, self.is_admin = False, True
                sentence = f"User has the admin role, but Raft is not enabled on this node ({failure.detail})."
                advice = explain(Cause.RAFT_NOT_ENABLED, "").next_step
                return note(sentence, advice, Cause.RAFT_NOT_ENABLED)
            case status if status in _NOT_FOUND:
                # A gateway that watches another kind of cluster has no such route.
                return skipped("Skipped: no status over REST. The next steps show whether the user has access.")
            case _:
                return _as_warning(failure)

    async def try_limit(self) -> Verdict:
        """Return whether the gateway limited any request so far. No request is sent for this."""
        if not self._responses:
            return skipped("Skipped: there was no response.")
        if not self._is_limited:
            return ok("No request was limited.")
        return note(
            "Rate limit exceeded (429): too many requests from this user.",
            "Wait a few seconds, and use a separate account for this program.",
        )

    def redacted(self, text: str) -> str:
        """Return a text of the gateway on one short line, without secrets that it may repeat."""
        return self._gateway.redactor.detail(text)

    async def _read_status(self, token: str) -> RestResponse:
        response = await self._gateway.read(RestCall.STATUS, token)
        self._responses += 1
        self._is_limited |= response.status == TOO_MANY_REQUESTS
        return response

    async def _log_in(self, path: str) -> LoginAnswer:
        try:
            login = await self._gateway.log_in(path)
        except CallError as error:
            self._responses += 1
            self._is_limited |= error.failure.detail.startswith(str(TOO_MANY_REQUESTS))
            raise
        self._responses += 1
        return login

    def _failure_of(self, response: RestResponse) -> Failure:
        return failure_of_status(response.status, self.redacted(response.text))

    def _describe_login(self, login: LoginAnswer) -> str:
        expires_s = token_expiry_s(login.token)
        if expires_s is not None:
            left = age_text(expires_s * NS - self._now_ns())
            return f"Signed in; token (JWT) valid for {left}."
        if login.expires_in is not None:
            return f"Signed in; token valid for {age_text(login.expires_in * NS)}."
        left = age_text(self._endpoint.opaque_token_life_s * NS)
        return f"Signed in; token lifetime unknown, assuming {left}."


def _as_warning(failure: Failure, advice: str = "") -> Verdict:
    """Return a failure as a warning: it is unknown whether the user has access, and the WebSocket is tried anyway."""
    found = failed(failure, advice)
    return Verdict(Outcome.NOTE, found.text, found.advice, found.cause)


class SocketChecks:
    """The steps that use the WebSocket, and the results of those over REST."""

    def __init__(self, rest: RestChecks, socket: CheckSocket, *, watch_s: float, status_s: float) -> None:
        """`watch_s` and `status_s` are the ages of the socket until which to count messages, and to expect a status."""
        self._rest = rest
        self._socket = socket
        self._watch_s = watch_s
        self._status_s = status_s

    async def try_socket(self) -> Verdict:
        """Open the WebSocket."""
        try:
            await self._socket.open(self._rest.token)
        except CallError as error:
            return self._explain_blocked_socket(error.failure)
        return ok("WebSocket open.")

    async def try_status(self) -> Verdict:
        """Wait for the first status. If there is none, find out why from pings and REST."""
        socket, rest = self._socket, self._rest
        # Without Raft there is no status, and a pong proves that the hub is running: then there is no need to wait.
        await socket.receive_until(
            lambda: socket.status is not None or (not rest.has_raft and socket.round_trip is not None), self._status_s
        )
        if socket.status is not None and isinstance(socket.status.body, Status):
            status = self._describe_status(socket.status.body)
            return ok(f"{status}, after {duration_text(socket.age_s * NS)}.")
        if socket.close_message is not None:
            return failed(Failure(Cause.SERVER_CLOSED, rest.redacted(socket.close_message)))
        if socket.malformed:
            return failed(Failure(Cause.NO_STATUS, rest.redacted(socket.malformed)))
        if not socket.counts:
            return failed(Failure(Cause.HUB_NOT_RUNNING))
        if not rest.has_raft:
            return failed(Failure(Cause.RAFT_NOT_ENABLED))
        return failed(Failure(Cause.STATUS_BY_REST if rest.status else Cause.NO_STATUS))

    async def try_protocol(self) -> Verdict:
        """Recognise the protocol by the structure of a status, from the WebSocket or from REST."""
        message = self._socket.status
        status = message.body if message is not None else decode_body("status", self._rest.status or "null")
        if not isinstance(status, Status):
            return skipped("Skipped: only a status shows the protocol, and none was received.")
        if status.node is not None:
            return ok("Helios gateway; some data is polled over REST.")
        if message is not None and message.boot is not None and message.seq is not None:
            return ok("Recorder or demo server (helios-gateway).")
        return ok("Documented API; all message types are pushed.")

    async def try_clock(self) -> Verdict:
        """Compare the clocks, with a new ping: an older pong may have been buffered."""
        trip = await self._socket.measure(PONG_TIMEOUT_S) if self._socket.counts else None
        if trip is None:
            return note("Clock skew unknown: no reply to pings.")
        trip_ms = trip.took_ns / 1e6
        if trip.offset_ns is None:
            return note(f"Clock skew unknown, round trip {latency_text(trip_ms)}.")
        offset_ms = round(trip.offset_ns / 1e6, 1)
        text = f"Clock skew {signed_text(latency_text, offset_ms)}, round trip {latency_text(trip_ms)}."
        if abs(offset_ms) <= max(MAX_CLOCK_SKEW_MS, trip_ms):
            return ok(text)
        return note(text, "Synchronise both clocks with NTP, or expect times to differ.")

    async def try_message_types(self) -> Verdict:
        """Count the messages by type."""
        socket = self._socket
        if self._watch_s <= 0:
            return skipped("Skipped: messages are not counted.")
        await socket.receive_until(lambda: False, self._watch_s)
        seconds = round(max(socket.age_s, 0.0))
        if not socket.counts:
            return note(f"No messages in {plural(seconds, 'second')}.")
        kinds = ", ".join(f"{self._rest.redacted(kind)} {count}" for kind, count in sorted(socket.counts.items()))
        text = f"Received in {plural(seconds, 'second')}: {kinds}."
        if socket.close_message is not None:
            closed = explain(Cause.SERVER_CLOSED, self._rest.redacted(socket.close_message))
            return Verdict(Outcome.NOTE, f"{text} {closed.sentence}", closed.next_step, Cause.SERVER_CLOSED)
        return ok(text)

    def _explain_blocked_socket(self, failure: Failure) -> Verdict:
        if failure.cause in _ACCESS_DENIED or not self._rest.is_admin:
            return failed(failure)
        # REST works with the same token, so only the WebSocket upgrade is blocked.
        advice = explain(Cause.SOCKET_BLOCKED, "").next_step
        if "http.Hijacker" in failure.detail:
            text = f"REST works, but a plugin of the gateway blocks WebSockets ({failure.detail})."
            advice = "Add /ws/cluster to the skip_paths of the gateway's plugin http_access."
        else:
            text = f"REST works, but a proxy or firewall blocks WebSockets ({failure.detail})."
        return Verdict(Outcome.FAILED, text, advice, Cause.SOCKET_BLOCKED)

    def _describe_status(self, status: Status) -> str:
        node, role = self._rest.redacted(status.node_id), self._rest.redacted(status.state or "")
        if status.term is None or not role:
            return f"Status of {node}"
        return f"Status of {node}: {role} in term {status.term}"
