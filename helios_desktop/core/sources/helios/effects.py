"""Input and effect types for the `Connection` state machine, which performs no I/O itself.

An input is a command or event that the caller passes in. An effect is an action that the caller must then perform, such
as opening a WebSocket.
"""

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
"""Pattern for a valid boot ID, which identifies a gateway process.

The ID is untrusted and is sent back in a query string, so its length and characters are restricted.
"""
_MAX_SEQ: Final = 10**18


@dataclass(frozen=True, slots=True)
class ResumeCursor:
    """Position in the demo gateway's message sequence, used to resume after a reconnect.

    Attributes:
        boot: The ID of the gateway's process.
        seq: Sequence number of the last message received from that process.
    """

    boot: str
    seq: int

    def __str__(self) -> str:
        return f"{self.boot}:{self.seq}"


def parse_resume_cursor(text: str) -> ResumeCursor | None:
    """Extract the resume cursor from a JSON message's `boot` and `seq` fields.

    Returns None if they are invalid or missing, as they are in Go gateway messages.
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
    """Input: connect now, even during backoff or after a failure that stopped retries, such as a wrong password.

    Does not interrupt an existing connection or attempt.
    """


@dataclass(frozen=True, slots=True)
class Disconnect:
    """Input: disconnect and stay offline until the next `Connect`."""


@dataclass(frozen=True, slots=True)
class SetSubscription:
    """Input: replace the subscribed topics. The subscription persists across reconnects."""

    topics: frozenset[Topic]


@dataclass(frozen=True, slots=True)
class Poll:
    """Input: set the REST resources to poll.

    Polling runs alongside a live WebSocket, and also as a fallback when the WebSocket is blocked.

    Attributes:
        calls: Resources to poll, or an empty set for none. The fallback always polls the status as well.
        histograms: Names of histogram metrics to fetch individually. These requests take turns with the request for the
            full metrics list (`RestCall.METRICS`).
    """

    calls: frozenset[RestCall]
    histograms: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Wake:
    """Input: the connection's next timer (`Connection.deadline_ns`) has expired."""


@dataclass(frozen=True, slots=True)
class TokenReceived:
    """Input: the `LogIn` or `Refresh` request identified by `number` succeeded."""

    number: int
    answer: LoginResponse


@dataclass(frozen=True, slots=True)
class LoginFailed:
    """Input: the `LogIn` or `Refresh` request identified by `number` failed."""

    number: int
    failure: Failure


@dataclass(frozen=True, slots=True)
class ReadEnded:
    """Input: a REST request completed or failed.

    Attributes:
        number: The ID that the request was started with.
        status: The HTTP status, or None if there was no response.
        failure: The error, or None if the request succeeded.
    """

    number: int
    status: int | None
    failure: Failure | None = None


@dataclass(frozen=True, slots=True)
class SocketOpened:
    """Input: the WebSocket identified by `epoch` has opened."""

    epoch: int


@dataclass(frozen=True, slots=True)
class FirstFrame:
    """Input: the WebSocket identified by `epoch` has received its first frame.

    There is no input for later frames. The caller reports every frame, including the first, to
    `Connection.accept_frame`.
    """

    epoch: int


@dataclass(frozen=True, slots=True)
class SocketClosed:
    """Input: a WebSocket closed or failed to open. Sent exactly once per attempt to open a socket.

    Attributes:
        epoch: The socket's ID.
        failure: The close reason or connection error.
        last: Position of the last message forwarded to the monitor, from which the next socket resumes. None if no
            message was forwarded or the message had no sequence number.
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
    """Effect: log in with the username and password.

    Attributes:
        number: The request ID. The caller must apply a timeout, and report the outcome as a `TokenReceived` or
            `LoginFailed` with this number.
        path: The URL path, such as "/api/v1/auth/login".
    """

    number: int
    path: str


@dataclass(frozen=True, slots=True)
class Refresh:
    """Effect: exchange `refresh_token` for a new access token.

    The caller must apply a timeout, and report the outcome as a `TokenReceived` or `LoginFailed` with the same
    `number`.
    """

    number: int
    refresh_token: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class CancelLogin:
    """Effect: cancel the login or refresh identified by `number`. A late response is ignored."""

    number: int


@dataclass(frozen=True, slots=True)
class StartRead:
    """Effect: send a REST request. The caller must apply a timeout, and report the outcome as `ReadEnded`.

    Attributes:
        number: Identifies the request in `ReadEnded` and `CancelRead`.
        call: The resource to get.
        token: The bearer token, or "" to send no `Authorization` header.
        histogram: The name of the histogram metric to fetch, or None to fetch the whole resource.
    """

    number: int
    call: RestCall
    token: str = field(repr=False)
    histogram: str | None = None

    @property
    def source(self) -> str:
        """The label that identifies this request in a recording, such as "GET /admin/cluster/status".

        For a histogram, the label includes the metric's name: "GET /admin/cluster/metrics?name=apply_time".
        """
        return HISTOGRAM_SOURCE + quote(self.histogram, safe="") if self.histogram else self.call.source


@dataclass(frozen=True, slots=True)
class CancelRead:
    """Effect: cancel the REST request identified by `number`. A late response is ignored."""

    number: int


@dataclass(frozen=True, slots=True)
class OpenSocket:
    """Effect: open a WebSocket.

    The caller must report `SocketOpened` on success, and `SocketClosed` when the attempt fails or the socket closes.
    The attempt is never cancelled: the gateway might already have accepted the socket, and an early close can crash the
    gateway.

    Attributes:
        epoch: Identifies the new socket in later inputs and effects.
        token: The bearer token, or "".
        since: Position at which to resume the message stream, or None to start a new stream. Must be None for gateways
            that do not send sequence numbers.
    """

    epoch: int
    token: str = field(repr=False)
    since: ResumeCursor | None = None


@dataclass(frozen=True, slots=True)
class CloseSocket:
    """Effect: close the WebSocket identified by `epoch`.

    The caller must apply a timeout, and always report `SocketClosed`.
    """

    epoch: int


@dataclass(frozen=True, slots=True)
class Send:
    """Effect: send a text frame on the WebSocket identified by `epoch`."""

    epoch: int
    text: str


@dataclass(frozen=True, slots=True)
class Announce:
    """Effect: report a connection state change to the monitor."""

    change: ConnectionChange


Effect = LogIn | Refresh | CancelLogin | StartRead | CancelRead | OpenSocket | CloseSocket | Send | Announce
