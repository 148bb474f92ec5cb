"""Factories for `Timeline.periods` rows. Times are epoch seconds, and an end of None means ongoing."""

from typing import Any

from helios_desktop.core.diagnosis.incidents.episodes import is_loss
from helios_desktop.core.model.event import LatencyRise
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.timestamps import NS
from tests.support.incidents import incident_of


def period(row_type: str, since_s: int, until_s: int | None, kind: RowKind = RowKind.OTHER, **fields: Any) -> Row:
    length_s = 1 if until_s is None else until_s - since_s
    fields |= {"duration": f"{length_s} s", "duration_ns": length_s * NS, "is_lasting": until_s is None}
    return Row(key=row_type, at_ns=since_s * NS, kind=kind, type=row_type, subject=row_type, **fields)


def spike(since_s: int, until_s: int | None, peak_ms: float = 80) -> Row:
    rise = LatencyRise("node1", "append_entries", peak_ms, usual_ms=2, since_ns=since_s * NS)
    return period("latency_rise", since_s, until_s, RowKind.FAULTS, spike=rise)


def fault(cause: str, node: str, since_s: int, until_s: int | None, **fields: Any) -> Row:
    incident = incident_of(cause, [node], since_s * NS, until_s and until_s * NS, **fields)
    main = incident.main
    is_lost = is_loss(main, incident)
    severity = max(main.severity, Severity.WARNING) if is_lost else main.severity
    return period(
        "fault", since_s, until_s, RowKind.FAULTS, incident=incident, fault=main, severity=severity, is_loss=is_lost
    )


def outage(since_s: int, until_s: int, **fields: Any) -> Row:
    """Return an outage row with 2 s of uncertainty at each end, or a possible write pause if the duration is zero."""
    write_outage = Outage(TimeBounds((since_s - 2) * NS, since_s * NS), until_s * NS, (until_s + 2) * NS, **fields)
    if since_s == until_s:
        return period("pause", since_s, until_s, outage=write_outage)
    incident = incident_of("no_leader")
    severity = Severity.CRITICAL
    return period(
        "outage", since_s, until_s, RowKind.OUTAGES, incident=incident, outage=write_outage, severity=severity
    )
