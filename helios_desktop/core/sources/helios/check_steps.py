"""The steps of a check: address and TLS, then requests over REST, then the WebSocket."""

import asyncio
import contextlib
import ssl
from collections import Counter, deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from typing import Final

import aiohttp

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.problems import EXPIRES_DAYS, find_problems
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.messages import Malformed, Pong, Status
from helios_desktop.core.model.observation import Cause, Observation, Phase
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS, format_duration_in_days, parse_timestamp
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check import CheckStep, Finding, Outcome, failed, note, ok, skipped
from helios_desktop.core.sources.failures import TOO_MANY_REQUESTS, CallError, Failure, detail_of, explain
from helios_desktop.core.sources.helios.client import CLOSE_TIMEOUT_S, GatewayClient, RestResponse, failure_of_status
from helios_desktop.core.sources.helios.codec import Message, decode, decode_body
from helios_desktop.core.sources.helios.rest import LOGIN_PATHS, RAFT_NOT_ENABLED, LoginAnswer, RestCall, token_expiry_s
from helios_desktop.core.sources.helios.session import close_text
from helios_desktop.core.sources.helios.subscription import PING_FRAME
from helios_desktop.core.sources.helios.timers import MIN_SOCKET_AGE_S
from helios_desktop.core.sources.http import CONNECT_TIMEOUT_S, failure_of_error, proxy_of
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.system.tasks import in_background

PING_INTERVAL_S: Final = 2.0


@dataclass(frozen=True)
class RoundTrip:
    """A ping and its pong.

    offset_ns: the gateway's clock minus this machine's, None if the pong has no timestamp
    """

    took_ns: int
    offset_ns: int | None


class CheckSocket:
    """Open it once, then `receive` or `measure`. `close` it in any case, also if `open` was cancelled.

    status:        the first message with a status, None until one arrives
    malformed:     why a status could not be parsed, "" if that did not happen
    counts:        the number of messages by type; those without a type count as "malformed"
    round_trip:    that of the last pong, None before the first
    close_message: what the server said when it closed the socket, None while it is open
    """

    def __init__(self, gateway: GatewayClient, now_ns: Callable[[], int]) -> None:
        """`now_ns` must never go back."""
        self.status: Message | None = None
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
        await asyncio.shield(self._opening)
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


HAPPY_EYEBALLS_DELAY_S: Final = 0.25
"""Before the next address of a name is tried at the same time, as in aiohttp."""
DAY_S: Final = 86_400
PONG_TIMEOUT_S: Final = 3.0
MAX_CLOCK_SKEW_MS: Final = 1_000
"""If the clocks differ by more, there is a warning."""
_NOT_FOUND: Final = frozenset({404, 405})
_ACCESS_DENIED: Final = frozenset({Cause.BAD_CREDENTIALS, Cause.NOT_ADMIN})

_FAILED: Final = frozenset({Phase.BACKOFF, Phase.REJECTED})

RunStep = Callable[[], Awaitable[Finding]]


@asynccontextmanager
async def prepare_steps(
    target: ClusterConfig, address: Address, now_ns: Callable[[], int], *, watch_s: float, status_s: float
) -> AsyncIterator[Sequence[tuple[CheckStep, RunStep]]]:
    """Yield the steps for one gateway, to be run in order. Their connections are closed at the end."""
    if address.source:
        yield (
            (CheckStep.ADDRESS, lambda: try_address(address)),
            (CheckStep.TLS, lambda: try_tls(address, target, now_ns())),
            (CheckStep.HTTP, lambda: try_session(address, target, now_ns, status_s)),
        )
        return
    async with AsyncExitStack() as at_end:
        gateway = GatewayClient(
            address,
            target.credentials,
            node=None,
            tls=target.tls,
            tls_server_name=target.tls_server_name,
            allows_plain_text=target.allows_plain_text,
        )
        at_end.push_async_callback(gateway.close)
        socket = CheckSocket(gateway, now_ns)
        at_end.push_async_callback(socket.close)
        rest = RestChecks(target, address, gateway, now_ns)
        live = SocketChecks(rest, socket, watch_s=watch_s, status_s=status_s)
        yield (
            (CheckStep.ADDRESS, lambda: try_address(address)),
            (CheckStep.TLS, lambda: try_tls(address, target, now_ns())),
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


async def try_address(address: Address) -> Finding:
    """Resolve the host name, and open a TCP connection."""
    try:
        proxy = proxy_of(address)
    except CallError as error:
        return failed(error.failure)
    if proxy is not None:
        return skipped(f"Skipped: the proxy {proxy.host}:{proxy.port} resolves the name.")
    try:
        peer = await _connect(address, None)
    except (OSError, UnicodeError) as error:
        return failed(failure_of_error(error, address))
    ip, port = peer.get_extra_info("peername")[:2]
    peer.abort()
    if ip == address.host:
        return ok(f"Port {port} of {ip} is open.")
    return ok(f"{address.host} is {ip}; port {port} is open.")


async def try_tls(address: Address, target: ClusterConfig, now_ns: int) -> Finding:
    """Do a TLS handshake, and check the certificate. `now_ns` is the wall clock."""
    if not address.is_encrypted:
        return skipped("Skipped: http:// is not encrypted.")
    if proxy_of(address) is not None:
        return skipped("Skipped: the next step checks the certificate, through the proxy.")
    try:
        peer = await _connect(address, target.tls or ssl.create_default_context(), target.tls_server_name)
    except (OSError, UnicodeError) as error:
        return failed(failure_of_error(error, address))
    connection = peer.get_extra_info("ssl_object")
    version, certificate = connection.version(), connection.getpeercert()
    peer.abort()
    if not certificate:
        return ok(f"{version}; the certificate is not checked.")
    text = (
        f"{version} with a trusted certificate: "
        f"{_name(certificate.get('subject'))}, issued by {_name(certificate.get('issuer'))}"
    )
    days = int(ssl.cert_time_to_seconds(certificate["notAfter"]) - now_ns / NS) // DAY_S
    text += f", valid for {days} day." if days == 1 else f", valid for {days} days."
    return ok(text) if days >= EXPIRES_DAYS else note(text, "Renew the certificate before it expires.")


async def try_session(address: Address, target: ClusterConfig, now_ns: Callable[[], int], status_s: float) -> Finding:
    """Wait for the first status from a server that is polled."""
    found: asyncio.Future[ObserverState] = asyncio.get_running_loop().create_future()
    state = ClusterState(now_ns=now_ns())

    def on_observation(observation: Observation) -> None:
        nonlocal state
        state, _events = fold(state, observation)
        observer = state.observers[address.name]
        if not found.done() and (observer.report.status is not None or observer.phase in _FAILED):
            found.set_result(observer)

    session = SOURCES[address.source].open_session(
        address.name,
        address,
        target.credentials,
        on_observation=on_observation,
        now_ns=now_ns,
        tls=target.tls,
        tls_server_name=target.tls_server_name,
        allows_plain_text=target.allows_plain_text,
    )
    try:
        async with in_background(session.run(), "check: session"), asyncio.timeout(status_s):
            observer = await found
    except TimeoutError:
        return failed(Failure(Cause.TIMEOUT))
    if observer.report.status is None:
        explanation = explain(observer.cause, observer.detail, observer.server)
        return Finding(Outcome.FAILED, explanation.sentence, explanation.next_step, observer.cause)
    status = observer.report.status.value
    if status.peers is None:
        text = f"{status.node_id} is a learner, and does not know the other members."
        return note(text, "Connect to a voting member.")
    members = ("the cluster has {n} member") if len(state.members) == 1 else ("the cluster has {n} members")
    text = "{node} is {role} in term {term}; {members}."
    members = members.format(n=len(state.members))
    text = text.format(node=status.node_id, role=status.state, term=status.term, members=members)
    problems = [problem for problem in find_problems(state, state.now_ns) if not problem.is_minor]
    return note(text, " ".join(problem.text for problem in problems)) if problems else ok(text)


async def _connect(address: Address, tls: ssl.SSLContext | None, server_name: str = "") -> asyncio.Transport:
    async with asyncio.timeout(CONNECT_TIMEOUT_S):
        transport, _protocol = await asyncio.get_running_loop().create_connection(
            asyncio.Protocol,
            address.host,
            address.port,
            ssl=tls,
            server_hostname=(server_name or address.server_name) if tls else None,
            happy_eyeballs_delay=HAPPY_EYEBALLS_DELAY_S,
        )
    return transport


def _name(relative_names: object) -> str:
    """Return the common name of a subject or issuer, otherwise its organisation, otherwise all its fields."""
    fields = dict(_name_fields(relative_names))
    name = fields.get("commonName") or fields.get("organizationName") or ", ".join(fields.values())
    return detail_of(name) or "without a name"


def _name_fields(relative_names: object) -> Iterator[tuple[str, str]]:
    # `getpeercert` returns ((("commonName", "example.org"),), ...).
    for names in relative_names if isinstance(relative_names, tuple) else ():
        yield from names


class RestChecks:
    """The steps that send requests over HTTP. Each sends at most one per path, and later steps use the results.

    token:    the given token, or that of the login; "" for none
    status:   the body of the status over REST, "" if there was none
    is_admin: whether the gateway accepted the user as an administrator
    has_raft: False if the gateway responded that Raft is not enabled
    """

    def __init__(
        self, target: ClusterConfig, address: Address, gateway: GatewayClient, now_ns: Callable[[], int]
    ) -> None:
        self.token = target.credentials.token
        self.status = ""
        self.is_admin = False
        self.has_raft = True
        self._target = target
        self._address = address
        self._gateway = gateway
        self._now_ns = now_ns
        self._login: LoginAnswer | None = None
        self._rejected_login: Failure | None = None
        self._responses = 0
        self._is_limited = False

    async def try_http(self) -> Finding:
        """Request the status without a token, which must be refused."""
        try:
            response = await self._read_status("")
        except CallError as error:
            # A port that requires TLS closes a plain connection without a response.
            advice = "" if self._address.is_encrypted else "Check the port. If it requires TLS, use https://."
            return failed(error.failure, advice)
        if response.status == 401:
            return ok("Gateway found; login required (401), as expected.")
        failure = self._failure_of(response)
        if response.status >= 500 or 300 <= response.status < 400:
            return failed(failure)
        other = next((source.name for source in SOURCES.values() if source.default_port == self._address.port), "")
        if response.status in _NOT_FOUND and not other:
            return ok("Response received. The next steps show whether this is a gateway.")
        advice = f"If this is {other}, use {other}://{self._address.host_and_port}."
        return note(f"Unexpected response instead of 401: {failure.detail}.", advice if other else "")

    async def try_login(self) -> Finding:
        """Find the login path, and log in. A rejected login is reported by the next step."""
        may_send = self._address.is_encrypted or self._address.may_be_local or self._target.allows_plain_text
        if not may_send:
            return failed(Failure(Cause.PLAIN_TEXT, self._address.host_and_port))
        if not self._target.credentials.has_login:
            return skipped("Skipped: a token was given." if self.token else "Skipped: no username given.")
        failure = Failure(Cause.NOT_FOUND)
        for path in dict.fromkeys(path for path in (self._target.login_path, *LOGIN_PATHS) if path):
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
        return failed(
            failure,
            f"Check the address: the gateway has none of the paths {' '.join(LOGIN_PATHS)}.",
        )

    async def try_credentials(self) -> Finding:
        """Return the result of the login, or what is known about the given token."""
        if self._rejected_login is not None:
            return failed(self._rejected_login)
        if self._login is not None:
            self.token = self._login.token
            return ok(self._describe_login(self._login))
        if not self.token:
            return Finding(
                Outcome.FAILED,
                "No username or token given.",
                "Enter a username or a token.",
                Cause.BAD_CREDENTIALS,
            )
        expires_s = token_expiry_s(self.token)
        if expires_s is None:
            return ok("Using the given token; when it expires is unknown.")
        left_s = expires_s - self._now_ns() / NS
        if left_s <= 0:
            return note(
                f"Using the given token; by this machine's clock it expired {_duration(-left_s)} ago.",
                "Get a new token, or sign in with a username.",
            )
        return ok(f"Using the given token (JWT), valid for {_duration(left_s)}.")

    async def try_admin(self) -> Finding:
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
                    failure,
                    "Other clients may be using the same account. The next steps show whether it has access.",
                )
            case status if RAFT_NOT_ENABLED in response.text.lower() and status >= 500:
                self.has_raft, self.is_admin = False, True
                sentence = "User has the admin role, but Raft is not enabled on this node ({detail})."
                advice = explain(Cause.RAFT_NOT_ENABLED, "").next_step
                return note(sentence.format(detail=failure.detail), advice, Cause.RAFT_NOT_ENABLED)
            case status if status in _NOT_FOUND:
                # A gateway in front of another cluster has none.
                return skipped("Skipped: no status over REST. The next steps show whether the user has access.")
            case _:
                return _as_warning(failure)

    async def try_limit(self) -> Finding:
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
            left = _duration(expires_s - self._now_ns() / NS)
            return f"Signed in; token (JWT) valid for {left}."
        if login.expires_in is not None:
            return f"Signed in; token valid for {_duration(login.expires_in)}."
        left = _duration(self._target.opaque_token_life_s)
        return f"Signed in; token lifetime unknown, assuming {left}."


def _as_warning(failure: Failure, advice: str = "") -> Finding:
    """Return a failure as a warning: it is unknown whether the user has access, and the WebSocket is tried anyway."""
    found = failed(failure, advice)
    return Finding(Outcome.NOTE, found.text, found.advice, found.cause)


def _duration(seconds: float) -> str:
    return format_duration_in_days(int(seconds * NS))


class SocketChecks:
    """The steps that use the WebSocket, and the results of those over REST."""

    def __init__(self, rest: RestChecks, socket: CheckSocket, *, watch_s: float, status_s: float) -> None:
        """`watch_s` and `status_s` are the ages of the socket until which to count messages, and to expect a status."""
        self._rest = rest
        self._socket = socket
        self._watch_s = watch_s
        self._status_s = status_s

    async def try_socket(self) -> Finding:
        """Open the WebSocket."""
        try:
            await self._socket.open(self._rest.token)
        except CallError as error:
            return self._explain_blocked_socket(error.failure)
        return ok("WebSocket open.")

    async def try_status(self) -> Finding:
        """Wait for the first status. If there is none, find out why from pings and REST."""
        socket, rest = self._socket, self._rest
        # Without Raft there is no status, and a pong proves that the hub is running: then there is no need to wait.
        await socket.receive_until(
            lambda: socket.status is not None or (not rest.has_raft and socket.round_trip is not None), self._status_s
        )
        if socket.status is not None and isinstance(socket.status.body, Status):
            status = self._describe_status(socket.status.body)
            return ok(f"{status}, after {socket.age_s:.2f} s.")
        if socket.close_message is not None:
            return failed(Failure(Cause.SERVER_CLOSED, rest.redacted(socket.close_message)))
        if socket.malformed:
            return failed(Failure(Cause.NO_STATUS, rest.redacted(socket.malformed)))
        if not socket.counts:
            return failed(Failure(Cause.HUB_NOT_RUNNING))
        if not rest.has_raft:
            return failed(Failure(Cause.RAFT_NOT_ENABLED))
        return failed(Failure(Cause.STATUS_BY_REST if rest.status else Cause.NO_STATUS))

    async def try_protocol(self) -> Finding:
        """Recognise the protocol by the structure of a status, from the WebSocket or from REST."""
        message = self._socket.status
        status = message.body if message is not None else decode_body("status", self._rest.status or "null")
        if not isinstance(status, Status):
            return skipped("Skipped: only a status shows the protocol, and none was received.")
        if status.node is not None:
            return ok("Go gateway API; some data is polled over REST.")
        if message is not None and message.boot is not None and message.seq is not None:
            return ok("Gateway of Helios Desktop (helios-gateway).")
        return ok("Documented API; all message types are pushed.")

    async def try_clock(self) -> Finding:
        """Compare the clocks, with a new ping: an older pong may have been buffered."""
        trip = await self._socket.measure(PONG_TIMEOUT_S) if self._socket.counts else None
        if trip is None:
            return note("Clock skew unknown: no reply to pings.")
        trip_ms = trip.took_ns / 1e6
        if trip.offset_ns is None:
            return note(f"Clock skew unknown, round trip {trip_ms:.1f} ms.")
        offset_ms = round(trip.offset_ns / 1e6, 1) + 0.0  # never -0.0
        text = f"Clock skew {offset_ms:+.1f} ms, round trip {trip_ms:.1f} ms."
        if abs(offset_ms) <= max(MAX_CLOCK_SKEW_MS, trip_ms):
            return ok(text)
        return note(text, "Synchronise both clocks with NTP, or expect times to differ.")

    async def try_message_types(self) -> Finding:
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
            return Finding(Outcome.NOTE, f"{text} {closed.sentence}", closed.next_step, Cause.SERVER_CLOSED)
        return ok(text)

    def _explain_blocked_socket(self, failure: Failure) -> Finding:
        if failure.cause in _ACCESS_DENIED or not self._rest.is_admin:
            return failed(failure)
        # REST works with the same token, so only the WebSocket upgrade is blocked.
        advice = explain(Cause.SOCKET_BLOCKED, "").next_step
        if "http.Hijacker" in failure.detail:
            text = "REST works, but a plugin of the gateway blocks WebSockets ({detail})."
            advice = "Add /ws/cluster to the skip_paths of the gateway's plugin http_access."
        else:
            text = "REST works, but a proxy or firewall blocks WebSockets ({detail})."
        return Finding(Outcome.FAILED, text.format(detail=failure.detail), advice, Cause.SOCKET_BLOCKED)

    def _describe_status(self, status: Status) -> str:
        node, role = self._rest.redacted(status.node_id), self._rest.redacted(status.state or "")
        if status.term is None or not role:
            return f"Status of {node}"
        return f"Status of {node}: {role} in term {status.term}"
