"""Message types defined by the Helios protocol."""

from typing import Final

SERVER_MESSAGE_TYPES: Final = (
    "status",
    "status_update",
    "state_change",
    "peer_change",
    "latency",
    "uptime",
    "snapshot",
    "custom_metrics",
    "error",
    "pong",
)
"""The ten server message types, in the order that the protocol docs list them."""
