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

    logins:    login attempts, by `LoginOutcome`
    refused:   rejected connections and requests, by `RejectionReason`
    abused:    violations of limits on open sockets, by `AbuseReason`
    closed:    sockets that the gateway closed, by close code
    resumed:   sockets that asked for missed messages, by `ResumeOutcome`
    published: messages by type; each counts once, however many clients receive it
    delivered: messages written to clients
    lost:      messages that were dropped for slow clients, and reported to them
    bytes_out: size of all frames written, before TLS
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

    sockets:     number of open sockets, by the node that they watch
    connections: number of open connections of any kind
    running:     whether each simulated node is running
    is_ready:    whether `/readyz` reports success
    """

    sockets: Mapping[str, int]
    connections: int
    running: Mapping[str, bool]
    is_ready: bool
