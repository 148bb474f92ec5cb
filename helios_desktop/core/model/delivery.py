"""The record of one attempt to send an alert to the webhook or command."""

from msgspec import Struct


class Delivery(Struct, frozen=True, tag=True):
    """Body of `alert_sent` and `alert_failed` events. It omits the error, which may quote a secret."""

    alert_id: str
    channel: str
    text: str
    is_resolution: bool
    is_delivered: bool

    @property
    def outcome(self) -> str:
        """A phrase like `Alert sent to the webhook`."""
        what = "Resolution" if self.is_resolution else "Alert"
        return f"{what} {'sent' if self.is_delivered else 'not delivered'} to the {self.channel}"

    def summary(self, _event_type: str) -> str:
        """Return the outcome, followed by the alert's text."""
        return f"{self.outcome}: {self.text}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with the alert's `id` and `status`, as in a webhook, and `channel` and `delivered`."""
        status = "resolved" if self.is_resolution else "active"
        return {"id": self.alert_id, "status": status, "channel": self.channel, "delivered": self.is_delivered}
