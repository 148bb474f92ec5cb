"""Subscription topic names. Other topic metadata is declared with the message types in `message_types.py`."""

from enum import StrEnum
from typing import Final


class Topic(StrEnum):
    """A subscription topic. Checkpoints store counts in this order, so append new topics at the end."""

    STATUS = "status"
    LATENCY = "latency"
    UPTIME = "uptime"
    SNAPSHOT = "snapshot"
    CUSTOM_METRICS = "custom_metrics"
    STATE_CHANGES = "state_changes"
    PEER_CHANGES = "peer_changes"


ALL_TOPICS: Final = frozenset(Topic)
"""All topics, the default until a client sends `subscribe` (protocol docs, "Default Subscription")."""
