"""Drop the messages of topics that the user has turned off."""

import msgspec

from helios_desktop.core.sources.helios.codec import decode
from helios_protocol.message_types import topic_of
from helios_protocol.topics import ALL_TOPICS, Topic


class TopicFilter:
    """Filter for one WebSocket.

    A gateway sends every topic until it has read the subscription, and replays every topic after a reconnect. The first
    status is always kept, because it identifies the node.
    """

    def __init__(self) -> None:
        self._has_status = False
        self._dropped_seq: int | None = None
        self._kept_seq: int | None = None

    def apply(self, text: str, topics: frozenset[Topic]) -> str | None:
        """Return the message to process, or None to drop it.

        If the gateway numbers its messages, `prev` is relinked to the last kept message, so that no gap is reported.
        """
        if topics == ALL_TOPICS and self._has_status and self._dropped_seq is None:
            return text

        message = decode(text)
        topic = topic_of(message.type)
        is_first_status = topic is Topic.STATUS and not self._has_status
        self._has_status = self._has_status or is_first_status
        follows_dropped = self._dropped_seq is not None and message.prev == self._dropped_seq

        if topic is not None and topic not in topics and not is_first_status:
            if self._dropped_seq is None:
                self._kept_seq = message.prev
            if self._dropped_seq is None or follows_dropped:  # otherwise messages were lost, which must be reported
                self._dropped_seq = message.seq
            return None

        if message.seq is not None:
            self._dropped_seq = None
        return _with_prev(text, self._kept_seq) if follows_dropped else text


def _with_prev(text: str, prev: int | None) -> str:
    try:
        fields = msgspec.json.decode(text, type=dict[str, msgspec.Raw])
    except msgspec.DecodeError:
        return text
    return msgspec.json.encode({**fields, "prev": prev}).decode()
