"""View model for incident lists, shared by all front ends."""

from collections.abc import Iterable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.title import episodes_of, title_of
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.diagnosis.rules.rule import Scope
from helios_desktop.core.model.event import Event, sanitize_line
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Fault, Incident
from helios_desktop.core.text.formatting import length_text, minimum_text
from helios_desktop.core.text.sentences import as_sentence
from helios_protocol.timestamps import DurationNs, EpochNs

END_UNKNOWN: Final = "end unknown"


class IncidentRow(Struct, frozen=True, kw_only=True):
    """Display data for one incident in a list.

    Attributes:
        incident: The incident. If monitoring stopped while it was recovering, it is marked as closed.
        severity: The incident's severity.
        at_ns: The incident's start time.
        last_ns: The current time if `is_open`, otherwise the time at which the incident was last observed.
        is_open: Whether a monitor still tracks the incident.
        duration_ns: The time from the incident's start to its last known activity.
        shortest_ns: `duration_ns`, or the minimum duration if part of the incident was not observed.
        duration: The formatted duration: `20 s`, `> 20 s` for a lower bound, `≈ 20 s` while recovering, or "".
        state: `ongoing`, `recovering` or `end unknown`, or "" if the incident is over.
        what: The incident's title as a sentence, with a suffix such as `; n2 took over` after a failover.
        writes: The impact on writes, such as `Writes were slow.`, or "".
        sentence: `what` combined with the longest outage, for layouts with a single text field.
        summary: `sentence` with fault durations, in the style of an event summary.
    """

    incident: Incident
    severity: Severity
    at_ns: EpochNs
    last_ns: EpochNs
    is_open: bool
    duration_ns: DurationNs
    shortest_ns: DurationNs
    duration: str
    state: str
    what: str
    writes: str
    sentence: str
    summary: str


def incident_row(incident: Incident, last_ns: EpochNs, *, is_open: bool = False) -> IncidentRow:
    """Build the list row for an incident.

    Args:
        incident: The latest known version of the incident.
        last_ns: The current time if `is_open`; otherwise when the incident was last observed.
        is_open: Whether a monitor still tracks the incident. If not, an unfinished incident is measured up to `last_ns`
            and labelled `end unknown`.
    """
    is_open = is_open and not incident.is_closed
    is_over = incident.over_ns is not None
    if is_open:
        as_shown = incident
        until_ns = incident.over_ns or last_ns
        state = "recovering" if is_over else "ongoing"
        is_measured = incident.is_begin_seen
    else:
        as_shown = incident.cut_off(last_ns)
        until_ns = incident.lasted_until_ns(last_ns)
        state = "" if incident.is_end_seen else END_UNKNOWN
        is_measured = incident.is_end_seen and incident.is_begin_seen

    since_ns = incident.since_ns
    has_duration = incident.title.has_duration or not (is_over or incident.is_countdown)
    if is_measured and not incident.sleeps_during(since_ns, until_ns):
        shortest_ns = max(0, until_ns - since_ns)
        sign = "≈ " if is_open and is_over else ""
        duration = sign + length_text(since_ns, until_ns) if shortest_ns else ""
    else:
        outage_ns = sum(outage.shortest_ns for outage in incident.outages)
        shortest_ns = max(incident.observed_ns(*incident.faults), outage_ns)
        minimum = minimum_text(shortest_ns)
        duration = minimum and f"> {minimum}"

    title = as_shown.title.present if as_shown.over_ns is None else as_shown.title.past
    what, outage = as_shown.clauses(title)
    return IncidentRow(
        incident=as_shown if is_over else incident,
        severity=incident.severity,
        at_ns=since_ns,
        last_ns=last_ns,
        is_open=is_open,
        duration_ns=max(0, until_ns - since_ns),
        shortest_ns=shortest_ns,
        duration=duration if has_duration else "",
        state=state,
        what=as_sentence(what, *incident.names),
        writes=as_sentence(outage, *incident.names) if outage else _other_effect(as_shown),
        sentence=as_shown.sentence,
        summary=sanitize_line(as_shown.summary("")),
    )


def episode_rows(row: IncidentRow) -> list[IncidentRow]:
    """Split an incident's row into one row per episode. Episodes are separated by brief recoveries (`episodes_of`).

    Used by flat lists, in which a row cannot be expanded to show its episodes.

    Returns:
        The rows, oldest first. The result is `[row]` if there is only one episode or a fault's rule is unknown.
    """
    incident = row.incident
    if any(fault.cause not in RULES for fault in incident.faults):
        return [row]
    episodes = episodes_of(incident.faults)
    if len(episodes) == 1:
        return [row]

    def nearest_episode(since_ns: int, until_ns: int) -> list[Fault]:
        def overlap_ns(fault: Fault) -> int:
            return min(until_ns, fault.until_ns or until_ns) - max(since_ns, fault.since_ns)

        return max(episodes, key=lambda episode: max(map(overlap_ns, episode)))

    spans = [(nearest_episode(span.since_ns, span.until_ns), span) for span in incident.spans]
    outages = [(nearest_episode(outage.began_ns.latest, outage.lasted_until_ns), outage) for outage in incident.outages]

    rows = []
    for episode in episodes:
        own_spans = tuple(span for owner, span in spans if owner is episode)
        own_outages = tuple(outage for owner, outage in outages if owner is episode)
        piece = replace(incident, faults=tuple(episode), spans=own_spans, outages=own_outages)
        piece = replace(piece, title=title_of(piece))
        if episode is not episodes[-1]:
            piece = replace(piece, is_closed=True, new_leader=None)
        rows.append(incident_row(piece, row.last_ns, is_open=row.is_open))
    return rows


def _other_effect(incident: Incident) -> str:
    """Describe an incident's impact on writes when its row has no completed outage to show.

    Returns:
        A sentence about the ongoing outage, a general statement such as "Writes were slow.", or "" if there is nothing
        to report.
    """
    if incident.outage is not None and incident.over_ns is None:
        return incident.outage.sentence if incident.outage.ended_ns is None else ""
    return incident.writes_text if can_affect_writes(incident) else ""


def can_affect_writes(incident: Incident) -> bool:
    """Return whether the incident includes a kind of fault that can affect writes."""
    return any(fault.cause in RULES and RULES[fault.cause].scope is Scope.CAUSE for fault in incident.faults)


def open_rows(state: ClusterState, now_ns: EpochNs) -> list[IncidentRow]:
    """Return one row per open incident of a running monitor."""
    return [incident_row(incident, now_ns, is_open=True) for incident in state.open_incidents]


def final_rows(state: ClusterState) -> list[IncidentRow]:
    """Return rows for the incidents that were still open when monitoring stopped, given the final state."""
    return [incident_row(incident, _observed_ns(incident) or state.now_ns) for incident in state.open_incidents]


def _observed_ns(incident: Incident) -> int | None:
    """Return when the incident's problems were last observed, or None if not stored (as in 0.2.0 recordings)."""
    return max((span.last_ns for span in incident.spans if span.held_s), default=None)


def incident_rows(events: Iterable[Event], later: Iterable[IncidentRow] = ()) -> list[IncidentRow]:
    """Return one row per incident, in the order of first appearance.

    Not every change to an open incident emits an event, so the cluster state can be more recent than the events.

    Args:
        events: Events of any type, oldest first. The last event of each incident is used.
        later: Rows built from the cluster state, for incidents that are open or were open when monitoring stopped. Each
            overrides its incident's last event, unless that event shows the incident as resolved.
    """
    latest = {event.body.key: (event.body, event.at_ns) for event in events if isinstance(event.body, Incident)}
    resolved_keys = {key for key, (incident, _at_ns) in latest.items() if incident.until_ns is not None}
    rows = {key: incident_row(incident, at_ns) for key, (incident, at_ns) in latest.items()}
    rows |= {row.incident.key: row for row in later if row.incident.key not in resolved_keys}
    return list(rows.values())
