"""Gateway counters for `/metrics`, stored as plain numbers to keep the per-message overhead low."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

LoginOutcome = Literal["ok", "wrong", "disabled", "limited", "busy", "reused"]
"""Result of a login attempt.

- "limited": The attempt was throttled.
- "busy": The login queue was full, or the account store was unavailable.
- "reused": A refresh token was used twice.
"""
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
"""Result of a reconnecting client's request for the messages that it missed.

- "whole": All missed messages were replayed.
- "gone": Some missed messages are no longer buffered.
- "other_boot": The gateway has restarted, or the client was previously connected to a different recorder.
"""


@dataclass(slots=True)
class Metrics:
    """Cumulative counters since the gateway started.

    Attributes:
        logins: Login attempts, by `LoginOutcome`.
        refused: Rejected connections and requests, by `RejectionReason`.
        abused: Limit violations on open sockets, by `AbuseReason`.
        closed: Sockets that the gateway closed, by close code.
        resumed: Sockets that asked for missed messages, by `ResumeOutcome`.
        published: Messages by type. Each counts once, however many clients receive it.
        delivered: Messages queued for clients.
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
        sockets: The number of open WebSockets, by monitored node (`CLUSTER/NODE` with several clusters).
        connections: The number of open connections of any kind.
        running: Whether each simulated node is running, with keys as in `sockets`.
        is_ready: Whether `/readyz` reports success.
    """

    sockets: Mapping[str, int]
    connections: int
    running: Mapping[str, bool]
    is_ready: bool
