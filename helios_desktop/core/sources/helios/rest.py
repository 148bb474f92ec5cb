"""REST API helpers: URLs, token expiry and resources to poll (wire.md §1 and §5)."""

import base64
from collections.abc import Iterable
from typing import Final
from urllib.parse import quote

import msgspec
from msgspec import Struct

from helios_desktop.core.sources.helios.codec import REST_BODIES
from helios_desktop.core.sources.net.address import Address
from helios_protocol.endpoints import (
    LOGIN_PATHS,
    SOCKET_PATH,
    RestCall,
)
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import Body


class _TokenClaims(Struct, frozen=True, gc=False):
    exp: float | None = None


def token_expiry_s(token: str) -> float | None:
    """Return a JWT's `exp` claim as Unix time, or None for an opaque token. The signature is not verified."""
    parts = token.split(".")
    if len(parts) != 3:
        return None
    try:
        payload = base64.urlsafe_b64decode(parts[1] + "=" * (-len(parts[1]) % 4))
        return msgspec.json.decode(payload, type=_TokenClaims).exp
    except (ValueError, *DECODE_ERRORS):
        return None


HISTOGRAM_SOURCE: Final = f"{RestCall.METRICS.source}?name="
"""Prefix of the label under which a histogram's REST response is recorded. The metric's name follows it.

Each histogram needs its own request, because the Go gateway only reports its values if it is requested by name.
"""

BODY_TYPES: Final = {
    RestCall.STATUS.source: "status",
    RestCall.LATENCY.source: "latency",
    RestCall.UPTIME.source: "uptime",
    RestCall.UPTIME_HISTORY.source: "uptime_history",
    RestCall.SNAPSHOT.source: "snapshot",
    RestCall.METRICS.source: "custom_metrics",
}
"""Message type of each REST response body, keyed by the request's label, such as "GET /admin/cluster/status"."""

RAFT_NOT_ENABLED: Final = "raft not enabled"
"""Error text (case-insensitive) that a gateway without Raft returns with status 500 or 503 (wire.md §5)."""


def socket_url(address: Address, node: str | None, since: str = "") -> str:
    """Return the `ws://` or `wss://` URL of a gateway's WebSocket.

    Args:
        address: The gateway.
        node: The node to monitor, or None for the gateway's default.
        since: Serialized `ResumeCursor` to resume from, or "" to start a new stream.
    """
    parameters = {"node": node or "", "since": since}
    query = "&".join(f"{key}={quote(value, safe='')}" for key, value in parameters.items() if value)
    url = f"{'wss' if address.is_encrypted else 'ws'}://{address.name}{SOCKET_PATH}"
    return f"{url}?{query}" if query else url


def login_paths(first: str) -> tuple[str, ...]:
    """Return the URL paths at which to try logging in, in order and without duplicates.

    Args:
        first: A path to try before the known login paths, such as "/auth/login", or "" for none.
    """
    return tuple(dict.fromkeys(path for path in (first, *LOGIN_PATHS) if path))


_CALLS: Final = {REST_BODIES[BODY_TYPES[call.source]]: call for call in RestCall}


def calls_for(messages: Iterable[type[Body]]) -> frozenset[RestCall]:
    """Return the REST calls that provide the given message types."""
    return frozenset(_CALLS[message] for message in messages)
