"""Every type of message that a gateway sends.

Decoding, subscriptions and their switches, polling and the gateway's AsyncAPI document follow from a `MessageType`.
"""

from typing import Final

from msgspec import Struct

from helios_protocol.messages import (
    Body,
    CustomMetrics,
    Latency,
    PeerChange,
    Pong,
    ServerError,
    Snapshot,
    StateChange,
    Status,
    Uptime,
    UptimeHistory,
)
from helios_protocol.topics import Topic


class Subscription(Struct, frozen=True):
    """A topic as users see it.

    Attributes:
        topic: The topic in the protocol.
        name: The label of the switch that turns the topic on or off.
        contents: A few words about what the topic's messages contain.
    """

    topic: Topic
    name: str
    contents: str


class MessageType(Struct, frozen=True):
    """One type of message that a gateway sends. Each message is also an event.

    Attributes:
        names: The description in the AsyncAPI document, by value of the message's `type`.
        body: The class into which `data` is decoded.
        subscription: None if the message is always sent. A topic belongs to one message type, and is on by default.
        is_periodic: The message arrives regularly, even without a change. The journal stores no event for it.
        is_change: The message reports a change, and would report the change twice if it arrived twice.
        polled: What to request over REST from a gateway that does not push the topic.
    """

    names: dict[str, str]
    body: type[Body]
    subscription: Subscription | None = None
    is_periodic: bool = False
    is_change: bool = False
    polled: tuple[type[Body], ...] = ()


_MESSAGES: Final = (
    MessageType(
        {
            "status": 'The documented "Status Update".',
            "status_update": "A status that was requested. The Go gateway also uses this type for its periodic status.",
        },
        Status,
        Subscription(Topic.STATUS, "Status", "Health, roles, terms, lag and commits"),
        is_periodic=True,
    ),
    MessageType(
        {"state_change": 'The documented "State Change".'},
        StateChange,
        Subscription(Topic.STATE_CHANGES, "State changes", "Elections and role changes"),
        is_change=True,
    ),
    MessageType(
        {"peer_change": 'The documented "Peer Change".'},
        PeerChange,
        Subscription(Topic.PEER_CHANGES, "Peer changes", "Nodes added or removed"),
        is_change=True,
    ),
    MessageType(
        {"latency": 'The documented "Latency Update".'},
        Latency,
        Subscription(Topic.LATENCY, "Latency", "Latency graphs and slow followers"),
        is_periodic=True,
        polled=(Latency,),
    ),
    MessageType(
        {"uptime": 'The documented "Uptime Update".'},
        Uptime,
        Subscription(Topic.UPTIME, "Uptime", "Time since each node started"),
        is_periodic=True,
        polled=(Uptime, UptimeHistory),
    ),
    MessageType(
        {"snapshot": 'The documented "Snapshot Update".'},
        Snapshot,
        Subscription(Topic.SNAPSHOT, "Snapshots", "Index, size and duration"),
        is_change=True,
        polled=(Snapshot,),
    ),
    MessageType(
        {"custom_metrics": 'The documented "Custom Metrics Update", whose data is a flat map of metrics.'},
        CustomMetrics,
        Subscription(Topic.CUSTOM_METRICS, "Custom metrics", "Counters and gauges of the application"),
        is_periodic=True,
        is_change=True,
        polled=(CustomMetrics,),
    ),
    MessageType(
        {"error": 'The documented "Error".'},
        ServerError,
    ),
    MessageType(
        {"pong": "The response to a JSON ping."},
        Pong,
        is_periodic=True,
    ),
)
"""The message types are in the order of the documented API, which is also that of the switches."""
MESSAGE_TYPES: Final = {name: message for message in _MESSAGES for name in message.names}
SUBSCRIPTIONS: Final = {
    message.subscription.topic: message.subscription for message in _MESSAGES if message.subscription
}
PERIODIC_TYPES: Final = frozenset(name for name, message in MESSAGE_TYPES.items() if message.is_periodic)
PUSHED: Final[frozenset[type]] = frozenset(message.body for message in _MESSAGES if message.is_change)
"""These bodies report a change."""


def topic_of(message_type: str) -> Topic | None:
    """Return the topic of a message type; None if it is always sent, as unknown types are."""
    known = MESSAGE_TYPES.get(message_type)
    return None if known is None or known.subscription is None else known.subscription.topic


def types_of(topic: Topic) -> frozenset[str]:
    """Return the message types of a topic."""
    return frozenset(name for name in MESSAGE_TYPES if topic_of(name) is topic)
