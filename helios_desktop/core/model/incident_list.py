"""The list of incidents, made from the events that report their beginning, their changes and their end."""

from collections.abc import Iterable
from typing import Final

from msgspec import Struct

from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Incident

BEGIN_TYPES: Final = frozenset({"incident", "outage", "incident_noted"})
INCIDENT_TYPES: Final = BEGIN_TYPES | {"incident_changed", "incident_resolved"}


class IncidentRow(Struct, frozen=True):
    """An incident with the last event about it.

    begun:   the first event about it
    at_ns:   when it began
    last_ns: if it is not over, it was still found then
    """

    event: Event
    begun: Event
    incident: Incident
    severity: Severity
    at_ns: int
    last_ns: int

    @property
    def duration_ns(self) -> int:
        """How long it lasted, at least."""
        return self.incident.lasted_until_ns(self.last_ns) - self.incident.since_ns


def incident_rows(events: Iterable[Event], ends_ns: Iterable[int]) -> list[IncidentRow]:
    """Return one row per incident. `ends_ns` are the times at which recording stopped."""
    rows: dict[tuple[str, int], IncidentRow] = {}
    ends_ns = sorted(ends_ns)
    for event in events:
        incident = event.body
        if not isinstance(incident, Incident):
            continue
        last_ns = next((end_ns for end_ns in ends_ns if end_ns >= event.at_ns), event.at_ns)
        begun = rows[incident.key].begun if incident.key in rows else event
        rows[incident.key] = IncidentRow(event, begun, incident, incident.severity, incident.since_ns, last_ns)
    return list(rows.values())
