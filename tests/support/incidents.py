"""Incident factories for tests of code that displays incidents."""

from collections.abc import Sequence
from typing import Any

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.advice import steps
from helios_desktop.core.diagnosis.incidents.rows import with_title
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.diagnosis.rules.rule import Step
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.text.sentences import as_sentence
from helios_protocol.timestamps import NS


def incident_of(
    cause: str, nodes: Sequence[str] = (), since_ns: int = 0, until_ns: int | None = None, **fields: Any
) -> Incident:
    """Build an incident with the same fault on each node. `fields` sets `Fault` or `Incident` fields."""
    fault_fields = {name: fields.pop(name) for name in Fault.__struct_fields__ if name in fields}
    faults = tuple(
        Fault(cause=cause, node=node, since_ns=since_ns, until_ns=until_ns, **fault_fields) for node in nodes or [""]
    )
    defaults: dict[str, Any] = {
        "subject": faults[0].node or cause,
        "is_closed": until_ns is not None,
    }
    incident = Incident(opened_ns=since_ns, faults=faults, **defaults | fields)
    return with_title(incident) if cause in RULES and "title" not in fields else incident


def steps_for(cause: str, nodes: Sequence[str], state: ClusterState, over_ns: int | None = None) -> list[Step]:
    incident = incident_of(cause=cause, nodes=tuple(nodes), since_ns=3_690 * NS)
    return steps(incident, state, str, over_ns)


def stored_sentence(incident: Incident) -> str:
    """Return the line that is stored with an incident, as a sentence with no-break spaces."""
    return as_sentence(incident.title.line or incident.episode_text(), *incident.names)
