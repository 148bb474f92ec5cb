"""The inputs and effects of `Connection.step`: what happens to a connection, and what the session must do."""

import re
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote

from helios_desktop.core.model.observation import ConnectionChange
from helios_desktop.core.sources.helios.rest import HISTOGRAM_SOURCE
from helios_desktop.core.sources.net.failures import Failure
from helios_protocol.endpoints import LoginResponse, RestCall
from helios_protocol.json_codec import decode_as
from helios_protocol.topics import Topic

_BOOT: Final = re.compile(r"[0-9A-Za-z_-]{1,64}", re.ASCII)
"""The boot ID is sent back in a query, which must stay short and plain whatever a server sends."""
_MAX_SEQ: Final = 10**18


@dataclass(frozen=True, slots=True)
class ResumeCursor:
    """A position in the numbered messages of the demo gateway, from which the next connection can resume.

    Attributes:
        boot: The ID of the gateway's process.
        seq: The number of the last message received from that process.
    """

    boot: str
    seq: int

    def __str__(self) -> str:
        return f"{self.boot}:{self.seq}"


def parse_resume_cursor(text: str) -> ResumeCursor | None:
    """Return the cursor from the `boot` and `seq` of a message's JSON text.

    The result is None if they are invalid or missing, as in messages of the Go gateway.
    """
    cursor = decode_as(ResumeCursor, text)
    return (
        cursor
        if isinstance(cursor, ResumeCursor) and _BOOT.fullmatch(cursor.boot) and 0 < cursor.seq < _MAX_SEQ
        else None
    )


# Inputs


@dataclass(frozen=True, slots=True)
class Connect:
    """The input for `Connection.step` to connect now, even during a backoff or after the server's rejection.

    This input has no effect while connected or connecting.
    """


@dataclass(frozen=True, slots=True)
class Disconnect:
    """Disconnect, and stay offline until `Connect`."""


@dataclass(frozen=True, slots=True)
class SetSubscription:
    """Subscribe to exactly these topics, now and after every reconnect."""

    topics: frozenset[Topic]


@dataclass(frozen=True, slots=True)
class Poll:
    """Poll exactly these REST resources while the connection is live or polling.

    Attributes:
        calls: The resources; empty to stop polling.
        histograms: The custom metrics that are also requested by name, in turn with `RestCall.METRICS` itself.
    """

    calls: frozenset[RestCall]
    histograms: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Wake:
    """The input for `Connection.step` when `Connection.deadline_ns` has passed."""


@dataclass(frozen=True, slots=True)
class TokenReceived:
    """The input for `Connection.step` when the `LogIn` or `Refresh` with this `number` has succeeded."""

    number: int
    answer: LoginResponse


@dataclass(frozen=True, slots=True)
class LoginFailed:
    """The input for `Connection.step` when the `LogIn` or `Refresh` with this `number` has failed."""

    number: int
    failure: Failure


@dataclass(frozen=True, slots=True)
class ReadEnded:
    """A REST request ended.

    Attributes:
        number: The request's `StartRead.number`.
        status: The HTTP status; None if there was no response.
        failure: None if the request succeeded.
    """

    number: int
    status: int | None
    failure: Failure | None = None


@dataclass(frozen=True, slots=True)
class SocketOpened:
    """The input for `Connection.step` when a WebSocket has opened. `epoch` is its number from `OpenSocket`."""

    epoch: int


@dataclass(frozen=True, slots=True)
class FirstFrame:
    """The input for `Connection.step` when a WebSocket has delivered its first frame.

    `epoch` is the socket's number from `OpenSocket`. Later frames go to `Connection.accept_frame`.
    """

    epoch: int


@dataclass(frozen=True, slots=True)
class SocketClosed:
    """The WebSocket of this epoch closed, or could not be opened. Follows each `OpenSocket` exactly once.

    Attributes:
        epoch: The socket's `OpenSocket.epoch`.
        failure: Why the socket closed or did not open.
        last: The position of the last accepted message; None if there was none, or it has no number.
    """

    epoch: int
    failure: Failure
    last: ResumeCursor | None = None


Input = (
    Connect
    | Disconnect
    | SetSubscription
    | Poll
    | Wake
    | TokenReceived
    | LoginFailed
    | ReadEnded
    | SocketOpened
    | FirstFrame
    | SocketClosed
)


# Effects


@dataclass(frozen=True, slots=True)
class LogIn:
    """Asks the caller of `Connection.step` to log in.

    Attributes:
        number: Identifies the request in `TokenReceived` or `LoginFailed`, which must follow within a bounded time.
        path: The URL path, such as "/api/v1/auth/login".
    """

    number: int
    path: str


@dataclass(frozen=True, slots=True)
class Refresh:
    """Asks the caller of `Connection.step` to exchange `refresh_token` for a new access token.

    `TokenReceived` or `LoginFailed` with the same `number` must follow within a bounded time.
    """

    number: int
    refresh_token: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class CancelLogin:
    """Cancel the login or refresh with this number. A response that still arrives is ignored."""

    number: int


@dataclass(frozen=True, slots=True)
class StartRead:
    """Send a REST request with this token. `ReadEnded` must follow within a bounded time.

    Attributes:
        number: Identifies the request in `ReadEnded` and `CancelRead`.
        call: The resource to get.
        token: The bearer token; "" for none.
        histogram: The name of a single metric to request; None for the whole resource.
    """

    number: int
    call: RestCall
    token: str = field(repr=False)
    histogram: str | None = None

    @property
    def source(self) -> str:
        """The `Observation.source` under which the response is recorded. It names the resource, and any histogram."""
        return HISTOGRAM_SOURCE + quote(self.histogram, safe="") if self.histogram else self.call.source


@dataclass(frozen=True, slots=True)
class CancelRead:
    """Cancel the REST request with this number. A response that still arrives is ignored."""

    number: int


@dataclass(frozen=True, slots=True)
class OpenSocket:
    """Open a WebSocket. `SocketOpened` and later `SocketClosed` must follow, or `SocketClosed` alone.

    This is never cancelled: the gateway may already have opened the socket, and can die if it is closed that early.

    Attributes:
        epoch: The number that identifies the new socket in later inputs and effects.
        token: The bearer token; "" for none.
        since: Where to resume; None if the gateway does not number its messages, since it must not be asked then.
    """

    epoch: int
    token: str = field(repr=False)
    since: ResumeCursor | None = None


@dataclass(frozen=True, slots=True)
class CloseSocket:
    """Close the WebSocket that `OpenSocket` numbered `epoch`. `SocketClosed` must follow within a bounded time."""

    epoch: int


@dataclass(frozen=True, slots=True)
class Send:
    """Asks the caller of `Connection.step` to send a text frame over the WebSocket numbered `epoch`."""

    epoch: int
    text: str


@dataclass(frozen=True, slots=True)
class Announce:
    """Report a change of the connection to the monitor."""

    change: ConnectionChange


Effect = LogIn | Refresh | CancelLogin | StartRead | CancelRead | OpenSocket | CloseSocket | Send | Announce
