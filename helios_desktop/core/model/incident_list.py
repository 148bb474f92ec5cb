"""The list of incidents, made from the events that report their beginning and their end."""

from collections.abc import Iterable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.event import Event, Incident
from helios_desktop.core.model.event_types import Severity

INCIDENT_TYPES: Final = frozenset({"incident", "outage", "incident_resolved"})


class IncidentRow(Struct, frozen=True):
    """An incident with the last event about it.

    begun:   the first event about it
    at_ns:   when it began
    last_ns: if it is not over, it lasted at least until then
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
        until_ns = self.last_ns if self.incident.until_ns is None else self.incident.until_ns
        return max(0, until_ns - self.incident.since_ns)


def incident_rows(events: Iterable[Event], ends_ns: Iterable[int]) -> list[IncidentRow]:
    """Return one row per incident. `ends_ns` are the times at which recording stopped."""
    rows: list[IncidentRow] = []
    open_rows: dict[str, int] = {}
    ends_ns = sorted(ends_ns)
    for event in events:
        incident = event.body
        if not isinstance(incident, Incident):
            continue
        last_ns = next((end_ns for end_ns in ends_ns if end_ns >= event.at_ns), event.at_ns)
        row = IncidentRow(event, event, incident, event.severity, incident.since_ns, last_ns)
        begun = open_rows.pop(incident.subject, None) if event.type == "incident_resolved" else None
        if begun is not None:
            rows[begun] = replace(row, severity=rows[begun].severity, begun=rows[begun].begun)
            continue
        if incident.until_ns is None:
            open_rows[incident.subject] = len(rows)
        rows.append(row)
    return rows
