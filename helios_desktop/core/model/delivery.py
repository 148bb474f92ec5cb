"""The record of an attempt to send an alert to the webhook or command."""

from typing import Final

import msgspec
from msgspec import Struct

from helios_desktop.core.model.observation import MONITOR, Kind, Observation
from helios_protocol.timestamps import EpochNs

DELIVERY_TYPES: Final = frozenset({"alert_sent", "alert_failed"})


class Delivery(Struct, frozen=True, gc=False, kw_only=True):
    """Body of `alert_sent` and `alert_failed` events.

    Attributes:
        alert_id: The `id` that the receiver gets.
        kind: The alert's kind, such as "incident" or "threshold".
        subject: What the alert is about within its kind: an incident's `subject`, or a threshold's graph.
        since_ns: The start of the alert's condition.
        until_ns: The end of the alert's condition, if it had ended by the time of the attempt.
        channel: "webhook" or "command".
        text: The notification's summary.
        repeat: 0 for the first notification, and higher for each update or reminder.
        cause: Why the attempt failed, such as `HTTP 503` or `exit code 1`, or "". See `DeliveryError.cause`.
    """

    alert_id: str
    kind: str
    subject: str
    since_ns: EpochNs
    until_ns: EpochNs | None = None
    channel: str
    text: str
    repeat: int = 0
    is_resolution: bool = False
    is_delivered: bool
    cause: str = ""

    @property
    def outcome(self) -> str:
        """A phrase like `Alert sent to the webhook`, or `Resolution not delivered to the command (exit code 1)`."""
        if self.is_resolution:
            what = "Resolution"
        elif self.repeat:
            what = "Alert update"
        else:
            what = "Alert"
        outcome = f"{what} {'sent' if self.is_delivered else 'not delivered'} to the {self.channel}"
        return f"{outcome} ({self.cause})" if self.cause else outcome

    def summary(self, _event_type: str) -> str:
        """Return the outcome, followed by the alert's text."""
        return f"{self.outcome}: {self.text}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with a webhook's `id`, `status` and `repeat`, and `channel`, `delivered` and `cause`."""
        return {
            "id": self.alert_id,
            "status": "resolved" if self.is_resolution else "active",
            "repeat": self.repeat,
            "channel": self.channel,
            "delivered": self.is_delivered,
            "cause": self.cause or None,
        }


_decode: Final = msgspec.json.Decoder(Delivery).decode


def delivery_observation(at_ns: EpochNs, delivery: Delivery) -> Observation:
    """Create the observation that records a delivery."""
    return Observation(MONITOR, 0, at_ns, Kind.DELIVERY, msgspec.json.encode(delivery).decode())


def delivery_of(observation: Observation) -> Delivery:
    """Decode a DELIVERY observation. Raises `msgspec.MsgspecError` if its text is not a `Delivery`."""
    return _decode(observation.text)
