"""Topic names. Everything else about a topic is declared with its message type, in `message_types.py`."""

from enum import StrEnum
from typing import Final


class Topic(StrEnum):
    """What a client can subscribe to. Checkpoints have counts in this order, so a new topic goes at the end."""

    STATUS = "status"
    LATENCY = "latency"
    UPTIME = "uptime"
    SNAPSHOT = "snapshot"
    CUSTOM_METRICS = "custom_metrics"
    STATE_CHANGES = "state_changes"
    PEER_CHANGES = "peer_changes"


ALL_TOPICS: Final = frozenset(Topic)
"""These are the topics of a client that has never sent a `subscribe` (guide, "Default Subscription")."""
