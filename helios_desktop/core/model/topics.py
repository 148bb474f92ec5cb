"""The topics that a user can subscribe to, and the message types of each."""

from enum import StrEnum
from typing import Final


class Topic(StrEnum):
    """What a client can subscribe to."""

    STATUS = "status"
    LATENCY = "latency"
    UPTIME = "uptime"
    SNAPSHOT = "snapshot"
    CUSTOM_METRICS = "custom_metrics"
    STATE_CHANGES = "state_changes"
    PEER_CHANGES = "peer_changes"


ALL_TOPICS: Final = frozenset(Topic)
"""The topics of a client that has never sent a `subscribe` (guide, "Default Subscription")."""

TOPIC_NAMES: Final = {
    Topic.STATUS: "Status",
    Topic.STATE_CHANGES: "State changes",
    Topic.PEER_CHANGES: "Peer changes",
    Topic.LATENCY: "Latency",
    Topic.UPTIME: "Uptime",
    Topic.SNAPSHOT: "Snapshots",
    Topic.CUSTOM_METRICS: "Custom metrics",
}
"""The names for users, in the order in which they are listed."""

TOPICS_BY_TYPE: Final = {
    "status": Topic.STATUS,
    "status_update": Topic.STATUS,
    "state_change": Topic.STATE_CHANGES,
    "peer_change": Topic.PEER_CHANGES,
    "latency": Topic.LATENCY,
    "uptime": Topic.UPTIME,
    "snapshot": Topic.SNAPSHOT,
    "custom_metrics": Topic.CUSTOM_METRICS,
}
"""The topic of each message type. `pong`, `error` and unknown types have none and are always sent."""


def topic_of(message_type: str) -> Topic | None:
    """Return the topic of a message type; None if messages of this type are always sent."""
    return TOPICS_BY_TYPE.get(message_type)


def types_of(topic: Topic) -> frozenset[str]:
    """Return the message types of a topic."""
    return frozenset(message_type for message_type, known in TOPICS_BY_TYPE.items() if known is topic)
