"""Observations: what arrived from a gateway at one point in time.

They are the only input of the fold. A live session produces them and a recording contains them, and nothing that uses
them has to know the difference. They contain the raw text, which is decoded whenever it is needed.
"""

from collections.abc import Mapping
from enum import StrEnum, auto
from types import MappingProxyType
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from helios_desktop.core.model.formatting import age_text
from helios_protocol.timestamps import NS, DurationNs, EpochNs, TimeKind

STATUS_PERIOD_S: Final = 5.0
"""A Helios gateway sends a status this often (guide, "Status Update")."""
STATUS_PERIOD_NS: Final = round(STATUS_PERIOD_S * NS)
Int64 = Annotated[int, Meta(ge=-(2**63), le=2**63 - 1)]
"""JSON allows larger numbers, but no time is larger."""
MAX_SLOWDOWN: Final = 4
"""Sessions can poll this many times less often than usual. Beyond this, the graphs of metrics would have gaps."""
Slowdown = Annotated[int, Meta(ge=1, le=MAX_SLOWDOWN)]
MONITOR: Final = ""
"""This is the `observer` of ticks, which come from the monitor itself."""

HELIOS_SOURCE: Final = "helios"
"""This is the name of the source of each address and observer that names no other."""
LOG_SOURCE: Final = "etcd logs"
"""Source name of the observations that versions before 0.9.0 imported from etcd logs."""


class Kind(StrEnum):
    """The type of an observation, which determines what its `text` contains."""

    FRAME = "frame"  # a text frame from the gateway
    SENT = "sent"  # a text frame that we sent: a ping, a subscribe. If we poll: how often we do so from now on
    REST = "rest"  # an HTTP response; `source` names the request
    LOG = "log"  # only in recordings from before 0.9.0: an etcd log line as JSON; `source` is its `file:line`
    CONNECTION = "connection"  # a `ConnectionChange` as JSON
    TICK = "tick"  # comes once per second; no text, or a `ClockChange` as JSON. With a `source`: a `LastSeen`


class Observation(Struct, frozen=True, gc=False):
    """A text that was received from a gateway, or sent to it.

    Attributes:
        observer: The name of the gateway's session: the node in `?node=`, otherwise host:port; `MONITOR` for a tick.
        epoch: The number of the connection, from 1 on; 0 before the first.
        received_ns: The wall-clock time, as `EpochNs`. It never falls within one recording session.
        kind: What the text is.
        text: The raw text, not decoded.
        source: For a REST response, the method, path and query, without any secret; for a log, `file:line`.
        status: For a REST response, the HTTP status; otherwise 0.
    """

    observer: str
    epoch: int
    received_ns: Annotated[Int64, TimeKind.INSTANT]
    kind: Kind
    text: str = ""
    source: str = ""
    status: int = 0


class Phase(StrEnum):
    """The state of a connection. It is called phase because Raft has states as well."""

    IDLE = "idle"  # has not connected yet
    AUTHENTICATING = "authenticating"  # logging in
    CONNECTING = "connecting"  # opening the WebSocket
    SYNCING = "syncing"  # connected, no message yet
    LIVE = "live"
    POLLING = "polling"  # WebSockets are blocked, so the status is requested over REST
    BACKOFF = "backoff"  # waiting before the next attempt
    REJECTED = "rejected"  # stopped until the user changes something
    CLOSED = "closed"  # disconnected by us


FAILED: Final = frozenset({Phase.BACKOFF, Phase.REJECTED})
"""These phases follow a connection or an attempt that has failed."""
RECEIVING: Final = frozenset({Phase.LIVE, Phase.POLLING})
"""In these phases, status messages are expected."""
CONNECTED: Final = RECEIVING | {Phase.SYNCING}
"""In these phases, a WebSocket is open, or REST responses arrive instead."""


class Cause(StrEnum):
    """Why the phase of a connection changed."""

    NONE = ""
    ASKED = "asked"  # the user connected, reconnected or disconnected
    UNKNOWN_HOST = "unknown_host"
    REFUSED = "refused"  # nothing is listening on that port
    UNREACHABLE = "unreachable"  # any other network error
    TIMEOUT = "timeout"  # no response in time
    NO_RESPONSE = "no_response"  # the machine accepts connections, but the server does not respond
    TLS = "tls"  # an untrusted certificate, or a port without TLS
    PROXY = "proxy"  # the configured proxy is unreachable, or refuses the connection
    INTERCEPTED = "intercepted"  # a proxy or a web server has sent a redirect, a refusal or a page of its own
    PLAIN_TEXT = "plain_text"  # a secret would be sent unencrypted, which is not allowed
    BAD_CREDENTIALS = "bad_credentials"  # 401, after one fresh login
    NOT_ADMIN = "not_admin"  # 403
    NOT_FOUND = "not_found"  # 404: a wrong address, or a node that the gateway does not know
    NOT_HELIOS = "not_helios"  # there is a server, but not a Helios gateway
    OTHER_CLUSTER = "other_cluster"  # the member that had this address at an earlier start is not found there
    TOO_MANY_LOGINS = "too_many_logins"  # the response to a login was 429
    REST_REFUSED = "rest_refused"  # the WebSocket works, but REST requests are refused, so their data is missing
    SERVER_ERROR = "server_error"  # 5xx, and 429 except for a login
    SERVER_CLOSED = "server_closed"  # the server closed the connection
    LOGIN_EXPIRED = "login_expired"  # close code 4401: the token expired
    REVOKED = "revoked"  # close code 4403: the session was ended, or the user lost the role
    TOO_SLOW = "too_slow"  # close code 4408: we read too slowly, and messages were dropped
    TOO_MANY = "too_many"  # close code 4429: we sent too many messages
    UPDATE_NEEDED = "update_needed"  # close code 4426: the recorder has a later version
    SILENT = "silent"  # no data and no response to pings
    HUB_NOT_RUNNING = "hub_not_running"  # connected, but no response even to the first ping (wire.md §2)
    RAFT_NOT_ENABLED = "raft_not_enabled"  # pongs but no status, and REST reports why
    NO_STATUS = "no_status"  # pongs but no status, and REST does not report why
    STATUS_TIMED_OUT = "status_timed_out"  # the metrics respond, but the status does not
    STATUS_BY_REST = "status_by_rest"  # pongs, but a status only over REST
    SOCKET_BLOCKED = "socket_blocked"  # REST works, but a proxy blocks WebSockets
    MESSAGE_TOO_BIG = "message_too_big"  # a message exceeded our size limit
    TOO_MUCH_DATA = "too_much_data"  # the server exceeded what it can add to the journal per minute
    ADDRESS_REMOVED = "address_removed"  # the user removed the address while the monitor was running
    UNAPPROVED = "unapproved"  # the host or its TLS settings are outside the scope of the stored secret
    UNSUPPORTED = "unsupported"  # this installation cannot connect to such an address
    SLOW_LINK = "slow_link"  # data arrives, but so slowly that messages are late
    SLEPT = "slept"  # this machine was asleep, or the program was frozen
    INTERNAL_ERROR = "internal_error"  # an unexpected exception in this program

    # Only in recordings made over SSH, by 0.8.0 and earlier
    SSH_UNREACHABLE = "ssh_unreachable"
    SSH_DENIED = "ssh_denied"
    SSH_HOST_KEY = "ssh_host_key"
    SSH_CANCELLED = "ssh_cancelled"
    SSH_UNUSABLE = "ssh_unusable"
    SUDO = "sudo"
    NO_ETCD = "no_etcd"


class Diagnosis(StrEnum):
    """What exactly is wrong, if more is known than the `Cause`. It is set where the error arrives.

    Attributes:
        REPLACED: The address has worked before, and now something other than the server responds there.
        WEB_PAGE: A web page arrived in place of the API's response.
        UNKNOWN_ISSUER: The CA of the server's certificate is not among the trusted ones.
        CLIENT_CERTIFICATE_FOR_SERVERS: The certificate does not allow client authentication.
        REVISION_COMPACTED: The server no longer has the requested revision.
    """

    NONE = ""
    PORT_WITHOUT_TLS = auto()
    PORT_REQUIRES_TLS = auto()
    PORT_MAY_REQUIRE_TLS = auto()  # it closed a plain connection without a response
    LOCAL_PORT = auto()  # it is unknown whether this port of this machine is a tunnel
    FORWARDED_PORT = auto()  # a member has responded at this address, which is not its own
    PROXY_NEEDS_LOGIN = auto()
    LOGIN_REQUIRED = auto()  # the server refused a client without credentials
    USER_REQUIRED = auto()  # a member wants the token of a user. It has not refused a password
    TOKEN_EXPIRED = auto()
    TOKEN_REFUSED = auto()
    NEW_TOKEN_REFUSED = auto()  # a login has just issued it
    UPGRADE_REFUSED = auto()  # the login has worked, but the request for a WebSocket has not
    REPLACED = auto()
    LOGIN_INTERCEPTED = auto()  # a proxy has refused the login, or has replaced the server's refusal
    BAD_GATEWAY = auto()  # a reverse proxy does not reach the server
    WEB_PAGE = auto()
    REDIRECTS_TO_TLS = auto()
    SERVER_CERTIFICATE_EXPIRED = auto()
    SERVER_CERTIFICATE_NOT_YET_VALID = auto()
    SERVER_CERTIFICATE_UNTRUSTED = auto()  # for a reason without a value of its own
    UNKNOWN_ISSUER = auto()
    WRONG_SERVER_NAME = auto()
    CA_EXPIRED = auto()
    CLIENT_CERTIFICATE_REQUIRED = auto()
    CLIENT_CERTIFICATE_UNUSABLE = auto()  # its files were replaced, and cannot be loaded
    CLIENT_CERTIFICATE_EXPIRED = auto()
    CLIENT_CERTIFICATE_NOT_YET_VALID = auto()
    CLIENT_CERTIFICATE_FOR_SERVERS = auto()
    CLIENT_CERTIFICATE_REJECTED = auto()
    PLUGIN_BLOCKS_SOCKET = auto()  # `http_access` of the Go gateway (wire.md §2)
    REVISION_COMPACTED = auto()
    SSH_REMOVED = auto()
    ETCD_EXTRA_MISSING = auto()

    @classmethod
    def _missing_(cls, value: object) -> "Diagnosis | None":
        """Ignore the SSH diagnoses that 0.8.0 and earlier recorded. The cause and detail still describe the failure."""
        return cls.NONE if str(value).startswith(("ssh_", "sudo_", "node_")) else None


class ToolAccess(Struct, frozen=True, gc=False, omit_defaults=True):
    """How the cluster's own command line tool reaches a server, for the commands of advice. It contains no secret.

    Attributes:
        options: The tool's options, by their names without dashes. Files are only named.
        host: The SSH host on which `options` apply, in recordings from 0.8.0 and earlier; otherwise "".
    """

    options: Mapping[str, str] = MappingProxyType({})
    host: str = ""


class ConnectionChange(Struct, frozen=True, gc=False, omit_defaults=True):
    """The text of a CONNECTION observation.

    Attributes:
        phase: The new phase.
        cause: Why the phase changed.
        detail: The error of the system or the server, without secrets.
        attempt: How many attempts have failed in a row.
        retry_at_ns: When the next attempt starts, in backoff.
        token_expires_at_ns: When the present token expires.
        login_path: The path at which the last login worked; "" before the first login.
        source: The name of the source in the registry; "" keeps the known source, which is at first Helios.
        node: The member for which a member list has named this address, until a server has responded there.
        slowdown: The session polls this many times less often than usual. It is ignored without a `source`.
        tool: The access as of the last connection that worked. It is ignored without a `source`.
        diagnosis: What exactly is wrong, if known. Recordings of 0.2.0 have none.
    """

    phase: Phase
    cause: Cause = Cause.NONE
    detail: str = ""
    attempt: int = 0
    retry_at_ns: EpochNs | None = None
    token_expires_at_ns: EpochNs | None = None
    login_path: str = ""
    source: str = ""
    node: str | None = None
    slowdown: Slowdown = 1
    tool: ToolAccess | None = None
    diagnosis: Diagnosis = Diagnosis.NONE


_decode_connection_change = msgspec.json.Decoder(ConnectionChange).decode
_encode = msgspec.json.Encoder().encode


def connection_observation(observer: str, epoch: int, received_ns: EpochNs, change: ConnectionChange) -> Observation:
    """Return an observation of a changed connection.

    Args:
        observer: The name of the session, as in `Observation`.
        epoch: The number of the connection, from 1 on; 0 before the first.
        received_ns: The time of the change.
        change: Becomes the text of the observation, as JSON.
    """
    return Observation(observer, epoch, received_ns, Kind.CONNECTION, _encode(change).decode())


def connection_change(observation: Observation) -> ConnectionChange:
    """Decode a CONNECTION observation. Raises `msgspec.DecodeError` if its text is not a `ConnectionChange`."""
    return _decode_connection_change(observation.text)


class ClockChange(Struct, frozen=True, gc=False):
    """This machine's clock was corrected by `by_ns`, which is negative if it was set back."""

    by_ns: DurationNs

    def summary(self, _event_type: str) -> str:
        """Return a line like `this machine's clock was set back by 14 s`."""
        seconds = round(abs(self.by_ns) / NS)
        direction = "forward" if self.by_ns > 0 else "back"
        return f"this machine's clock was set {direction} by {age_text(seconds * NS)}"

    def record(self) -> dict[str, object]:
        """Return a JSON object whose only key, `by_s`, has the correction in seconds; negative for a clock set back."""
        return {"by_s": round(self.by_ns / NS, 3)}


_decode_clock_change = msgspec.json.Decoder(ClockChange).decode


def tick(at_ns: EpochNs, clock_change: ClockChange | None = None) -> Observation:
    """Return the observation that a second has passed. It is recorded, so that a replay shows the same timeouts.

    Args:
        at_ns: The current time, after any correction of the clock.
        clock_change: How the clock was corrected since the last tick; None if it was not.
    """
    return Observation(
        observer=MONITOR,
        epoch=0,
        received_ns=at_ns,
        kind=Kind.TICK,
        text="" if clock_change is None else _encode(clock_change).decode(),
    )


def clock_change(observation: Observation) -> ClockChange | None:
    """Return how the clock was corrected before a tick; None if it was not. Raises `msgspec.MsgspecError`."""
    return _decode_clock_change(observation.text) if observation.text and not observation.source else None
