"""An example of a recorded delivery."""

from helios_desktop.core.model.delivery import Delivery

SENT = Delivery(
    alert_id="prod-incident-health-1",
    kind="incident",
    subject="health",
    since_ns=1,
    channel="webhook",
    text="node3 is down.",
    is_delivered=True,
)
