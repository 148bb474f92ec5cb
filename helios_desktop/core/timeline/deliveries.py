"""Find the notifications that were sent about an incident or a breach of a threshold."""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.delivery import DELIVERY_TYPES, Delivery
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.threshold import Breach
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.projection.history.event_log import EventLog
from helios_protocol.timestamps import EpochNs

_DELIVERIES: Final = EventFilter(types=DELIVERY_TYPES)


class DatedDelivery(NamedTuple):
    """A delivery or a failed attempt, with its time."""

    at_ns: EpochNs
    delivery: Delivery


class AlertTopic(NamedTuple):
    """Something that an alert can be about. `kind` and `subject` are those of `Delivery`."""

    kind: str
    subject: str
    span_ns: RangeNs


def breach_topic(breach: Breach, until_ns: EpochNs) -> AlertTopic:
    """Return the topic of a breach that lasted at least until `until_ns`."""
    return AlertTopic("threshold", breach.graph, (breach.since_ns, until_ns))


def _dated(events: Iterable[Event]) -> list[DatedDelivery]:
    return [DatedDelivery(event.at_ns, event.body) for event in events if isinstance(event.body, Delivery)]


def read_deliveries(reader: JournalReader) -> list[DatedDelivery]:
    """Return all deliveries in a journal or recording, in the order in which they were made."""
    return _dated(event for block in Search(reader, _DELIVERIES).events() for event in block)


def recent_deliveries(log: EventLog, first: int) -> list[DatedDelivery]:
    """Return the deliveries in memory, from event number `first` on."""
    return _dated(log[number] for number in log.select(_DELIVERIES, max(first, log.first)))


def deliveries_about(topic: AlertTopic, deliveries: Sequence[DatedDelivery]) -> list[DatedDelivery]:
    """Return all deliveries of the alerts that covered the topic, even those long before or after it.

    One alert can cover several incidents or breaches in quick succession, and a retry can succeed hours later.
    """
    alert_ids = {dated.delivery.alert_id for dated in deliveries if _is_about(topic, dated)}
    return [dated for dated in deliveries if dated.delivery.alert_id in alert_ids]


def _is_about(topic: AlertTopic, dated: DatedDelivery) -> bool:
    at_ns, delivery = dated
    if (delivery.kind, delivery.subject) != (topic.kind, topic.subject):
        return False
    since_ns, until_ns = topic.span_ns
    overlaps = delivery.since_ns < until_ns and since_ns < (delivery.until_ns or at_ns)
    return overlaps or delivery.since_ns == since_ns  # an incident may have no duration
