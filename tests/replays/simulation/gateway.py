"""A simulated gateway and its client sockets, in virtual time."""

from collections.abc import Callable, Sequence
from http import HTTPStatus
from typing import Any, Final

from msgspec import to_builtins
from msgspec.structs import replace

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.helios.effects import ResumeCursor
from helios_desktop.core.sources.net.failures import Failure
from helios_gateway.admission.limits import Limits
from helios_gateway.backend import NO_STATUS
from helios_gateway.simulation import response_bodies
from helios_gateway.simulation.engine.cluster import RaftCluster
from helios_gateway.simulation.engine.reports import NodeView
from helios_gateway.websocket.envelopes import EncodedMessage, EnvelopeEncoder
from helios_gateway.websocket.fanout import ReplayBuffer
from helios_protocol.endpoints import RestCall
from helios_protocol.json_codec import encode
from helios_protocol.messages import PeerChange, ServerError, Snapshot, StateChange
from helios_protocol.timestamps import NS, format_timestamp
from tests.replays.simulation.spellings import SPELLINGS
from tests.support.go_gateway.reporting_quirks import as_go_gateway

START_NS: Final = 1_800_000_000 * NS
"""Wall-clock time at which the simulation starts."""
STATUS_PERIOD_S: Final = 5.0
LATENCY_PERIOD_S: Final = 1.0
UPTIME_PERIOD_S: Final = 10.0
_LIMITS: Final = Limits()

DIALECTS: Final = ("ours", "go", "guide")

Handler = Callable[[], None]


def simulated_s(at_ns: int) -> float:
    """Convert a time in nanoseconds since the epoch to simulated seconds."""
    return (at_ns - START_NS) / NS


def wall_ns(at_s: float) -> int:
    """Convert simulated seconds to the time in nanoseconds since the epoch."""
    return START_NS + round(at_s * NS)


class Socket:
    """The gateway's end of a WebSocket. `receive` and `on_closed` are called on delivery to the client.

    since:    the client's requested resume position
    last_seq: sequence number of the last message sent
    """

    def __init__(
        self, receive: Callable[[str], None], on_closed: Callable[[Failure], None], since: ResumeCursor | None
    ) -> None:
        self.receive = receive
        self.on_closed = on_closed
        self.since = since
        self.last_seq = 0
        self.last_arrival_s = 0.0


class Gateway:
    """One node's gateway.

    dialect:        "go" sends only statuses. "guide" has only the guide's fields, so no peer data, and no REST API
    is_up:          whether the process is running; only used with `is_own_process`
    is_own_process: whether the gateway keeps running when its node is stopped or frozen
    delay_s:        network delay between the gateway and the monitor, in each direction
    repeats:        whether to send each message twice
    spellings:      keys of `SPELLINGS`, for the "guide" dialect
    reported_id:    the reported node ID, which may be wrong
    clock_offset_s: how far ahead the host's clock is
    period_s:       interval between statuses
    """

    def __init__(self, node: str, cluster: RaftCluster, *, dialect: str, phase_s: float, delay_s: float) -> None:
        self.node = node
        self.is_up = True
        self.is_own_process = False
        self.delay_s = delay_s
        self.repeats = False
        self.spellings: Sequence[str] = ()
        self.reported_id = node
        self.clock_offset_s = 0.0
        self.period_s = STATUS_PERIOD_S
        self._cluster = cluster
        self._queue = cluster.event_queue
        self._dialect = dialect
        self._is_go = is_go = dialect == "go"
        self._no_status = ServerError(NO_STATUS.error) if dialect == "guide" else NO_STATUS
        self._sockets: list[Socket] = []
        self._backlog: list[Handler] = []
        self._runs = 0
        self._start_run()
        self._queue.schedule(self._queue.now + phase_s, self._send_periodic_status, 0)
        if not is_go:
            self._queue.schedule(self._queue.now + phase_s % LATENCY_PERIOD_S, self._send_latency, 0)
            self._queue.schedule(self._queue.now + phase_s, self._send_uptime, 0)

    def _start_run(self) -> None:
        """Discard the previous process's messages."""
        self._runs += 1
        self._envelopes = EnvelopeEncoder(f"{self.node}-{self._runs}", self._now_ns)  # as if the cluster was real
        self._replay_buffer = ReplayBuffer(_LIMITS.ring_bytes, _LIMITS.ring_messages, 0)

    # State of the process

    @property
    def is_listening(self) -> bool:
        """Whether the port accepts connections. The OS accepts them even for a frozen process."""
        if self.is_own_process:
            return self.is_up
        server = self._cluster.servers.get(self.node)
        return server is not None and server.raft is not None

    @property
    def is_frozen(self) -> bool:
        """Whether the process is suspended."""
        server = self._cluster.servers.get(self.node)
        return not self.is_own_process and server is not None and server.is_frozen

    @property
    def is_reporting(self) -> bool:
        """Whether a monitor receives the node's status."""
        return self.is_listening and self._has_status

    @property
    def _has_status(self) -> bool:
        server = self._cluster.servers.get(self.node)
        return server is not None and server.is_responding

    def update(self) -> None:
        """Close the sockets if the process has stopped, and handle queued requests if it has resumed."""
        if not self.is_listening:
            sockets, self._sockets = self._sockets, []
            for socket in sockets:
                self._later(socket.on_closed, Failure(Cause.SERVER_CLOSED))
            if self._envelopes.last:
                self._start_run()
        if self._backlog and not self.is_frozen:
            backlog, self._backlog = self._backlog, []
            for handle in backlog:
                handle()

    # Requests of the client

    def request(self, handle: Handler, on_refused: Callable[[Failure], None]) -> None:
        """Deliver a request to the gateway after a delay. A frozen process handles it on resuming."""
        self._queue.schedule(self._queue.now + self.delay_s, self._on_request, (handle, on_refused))

    def respond(self, respond: Handler) -> None:
        """Send a response to the client."""
        self._later(lambda _: respond(), 0)

    def open(self, socket: Socket) -> None:
        """Accept a WebSocket, replay any missed messages, and send the status."""
        self._sockets.append(socket)
        since = socket.since
        if since is not None:
            backlog = self._replay_buffer.after(since.seq) if since.boot == self._envelopes.boot else None
            if backlog is None:
                self._send(socket, self._encode("error", ServerError("cannot resume")))
            else:
                socket.last_seq = since.seq
                for message in backlog:
                    self._send(socket, message)
        if self._has_status:
            self._send(socket, self._encode("status", self._status()))
        elif not self._is_go:
            self._send(socket, self._encode("error", self._no_status))

    def close(self, socket: Socket) -> None:
        """Remove a WebSocket that the client has closed."""
        if socket in self._sockets:
            self._sockets.remove(socket)

    def pong(self, socket: Socket) -> None:
        """Respond to a JSON ping."""
        self._send(socket, self._encode("pong", None))

    def rest_response(self, call: RestCall) -> tuple[HTTPStatus, str]:
        """Return the status and the body of a REST response."""
        if self._dialect == "guide":
            return HTTPStatus.NOT_FOUND, "Not found"
        if not self._has_status:
            return HTTPStatus.INTERNAL_SERVER_ERROR, "Failed to get status"
        return HTTPStatus.OK, encode(self._admin(call)).decode()

    # Messages

    def push(self, message_type: str, body: StateChange | PeerChange | Snapshot) -> None:
        """Push a node change to clients. The Go gateway does not send these messages."""
        if not self._is_go and self.is_listening and not self.is_frozen:
            self._publish(message_type, body)

    def send_status(self) -> None:
        """Send the node's status to clients, or an error if the node has none."""
        if self._can_send():
            if self._has_status:
                self._publish("status_update" if self._is_go else "status", self._status())
            elif not self._is_go:
                self._publish("error", self._no_status)

    def _send_periodic_status(self, _: int) -> None:
        self._queue.schedule(self._queue.now + self.period_s, self._send_periodic_status, 0)
        self.send_status()

    def _send_latency(self, _: int) -> None:
        self._queue.schedule(self._queue.now + LATENCY_PERIOD_S, self._send_latency, 0)
        if not (self._can_send() and self._has_status):
            return
        if latency := response_bodies.latency(self._view(self.node), self._queue.now, self._wall_ns):
            self._publish("latency", replace(latency, peers=None) if self._dialect == "guide" else latency)

    def _send_uptime(self, _: int) -> None:
        self._queue.schedule(self._queue.now + UPTIME_PERIOD_S, self._send_uptime, 0)
        if self._can_send() and self._has_status:
            self._publish("uptime", response_bodies.uptime(self._view(self.node).uptime, self._queue.now))

    def _can_send(self) -> bool:
        return bool(self._sockets) and self.is_listening and not self.is_frozen

    def _admin(self, call: RestCall) -> Any:
        return response_bodies.admin_body(call, self._view(self.node), self._queue.now, self._wall_ns)

    def _status(self) -> Any:
        return self._admin(RestCall.STATUS) if self._is_go else response_bodies.status(self._view(self.node))

    def _view(self, node: str) -> NodeView:
        view = self._cluster.servers[node].view()
        if self.reported_id != node:
            # Its configuration is a copy of the other node's, which lists this one as a peer.
            names = {self.reported_id: node}
            view = replace(
                view,
                id=self.reported_id,
                peers=tuple(replace(peer, id=names.get(peer.id, peer.id)) for peer in view.peers),
                latency={names.get(peer, peer): record for peer, record in view.latency.items()},
            )
        return as_go_gateway(view) if self._is_go else view

    def _now_ns(self) -> int:
        return self._wall_ns(self._queue.now)

    def _wall_ns(self, at_s: float) -> int:
        return wall_ns(at_s + self.clock_offset_s)

    def _encode(self, message_type: str, body: Any) -> EncodedMessage:
        if self._dialect == "ours":
            return self._envelopes.wrap(message_type, body)
        if self.spellings and body is not None:
            body = to_builtins(body)
            for name in self.spellings:
                SPELLINGS[name](body)
        message = {"type": message_type, "timestamp": format_timestamp(self._now_ns()), "data": body}
        if body is None:
            del message["data"]
        return EncodedMessage(None, 0, encode(message))

    def _publish(self, message_type: str, body: Any) -> None:
        message = self._encode(message_type, body)
        self._replay_buffer.append(message)
        for socket in self._sockets:
            self._send(socket, message)

    def _send(self, socket: Socket, message: EncodedMessage) -> None:
        text = (message.text(socket.last_seq) if self._dialect == "ours" else message.head).decode()
        socket.last_seq = message.seq
        # Nothing in a connection overtakes what was sent before it.
        socket.last_arrival_s = max(socket.last_arrival_s, self._queue.now + self.delay_s)
        for _time in range(2 if self.repeats else 1):
            self._queue.schedule(socket.last_arrival_s, socket.receive, text)

    def _later(self, action: Callable[[Any], None], argument: Any) -> None:
        self._queue.schedule(self._queue.now + self.delay_s, action, argument)

    def _on_request(self, request: tuple[Handler, Callable[[Failure], None]]) -> None:
        handle, on_refused = request
        if not self.is_listening:
            self._later(on_refused, Failure(Cause.REFUSED))
        elif self.is_frozen:
            self._backlog.append(handle)
        else:
            handle()
