"""Counters of the gateway: plain numbers, so that counting a message costs little. `/metrics` exposes them."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

LoginOutcome = Literal["ok", "wrong", "disabled", "limited", "busy", "reused"]
"""Reused: a refresh token was used a second time."""
RejectionReason = Literal[
    "token",
    "role",
    "host",
    "origin",
    "proxy",
    "connect_rate",
    "upgrade_rate",
    "sockets_user",
    "sockets_all",
    "connections",
    "evicted",
    "header_time",
    "body_time",
    "body_size",
    "body_encoding",
]
AbuseReason = Literal["message_rate", "message_size", "subscribe_rate", "malformed"]
ResumeOutcome = Literal["whole", "gone", "other_boot"]
"""Gone: the missed messages are no longer in the buffer."""


@dataclass(slots=True)
class Metrics:
    """Counters since the start of the gateway.

    Attributes:
        logins: Login attempts, by `LoginOutcome`.
        refused: Rejected connections and requests, by `RejectionReason`.
        abused: Violations of limits on open sockets, by `AbuseReason`.
        closed: Sockets that the gateway closed, by close code.
        resumed: Sockets that asked for missed messages, by `ResumeOutcome`.
        published: Messages by type. Each counts once, however many clients receive it.
        delivered: Messages put into the queues of clients.
        lost: Messages that were dropped for slow clients, and reported to them.
        bytes_out: The size of the `delivered` messages, without frame headers and TLS.
    """

    logins: Counter[str] = field(default_factory=Counter)
    refused: Counter[str] = field(default_factory=Counter)
    abused: Counter[str] = field(default_factory=Counter)
    closed: Counter[int] = field(default_factory=Counter)
    resumed: Counter[str] = field(default_factory=Counter)
    published: Counter[str] = field(default_factory=Counter)
    delivered: int = 0
    lost: int = 0
    bytes_out: int = 0


@dataclass(frozen=True, slots=True)
class Gauges:
    """Current values for `/metrics`.

    Attributes:
        sockets: The number of open sockets, by the node that they watch (`CLUSTER/NODE` with several clusters).
        connections: The number of open connections of any kind.
        running: Whether each simulated node is running, with keys as in `sockets`.
        is_ready: Whether `/readyz` reports success.
    """

    sockets: Mapping[str, int]
    connections: int
    running: Mapping[str, bool]
    is_ready: bool
