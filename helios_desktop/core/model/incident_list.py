"""The types of the events that report the beginning, the changes and the end of an incident."""

from typing import Final

BEGIN_TYPES: Final = frozenset({"incident", "outage", "incident_noted"})
INCIDENT_TYPES: Final = BEGIN_TYPES | {"incident_changed", "incident_resolved"}
