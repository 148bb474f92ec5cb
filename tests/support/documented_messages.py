"""What the guide of the Helios API documents."""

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
"""The ten documented types, in the order of the guide."""
