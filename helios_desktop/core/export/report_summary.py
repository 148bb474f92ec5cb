"""What a report says about its whole time range: its incidents, and a headline."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, NamedTuple

from helios_desktop.core.cluster.incidents.grouping import open_incident_events
from helios_desktop.core.cluster.incidents.rows import IncidentRow, final_rows, incident_rows, open_rows
from helios_desktop.core.cluster.state import ClusterState, RoleSpan
from helios_desktop.core.journal.manifest import MissingSpan
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.incident import Ending, Fault, Incident, Outage, count_interruptions
from helios_desktop.core.model.sentences import as_sentence, capitalized
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.timeline.hindsight import NO_DATA_FOR
from helios_protocol.timestamps import EpochNs

_BRIEF_S: Final = 2
_DATA_TITLES: Final = {
    "data_lost": "Data was lost",
    "split_brain": "Writes may have been lost",
    "data_differs": "Data differed between members",
}
"""These causes matter more than any outage. The worst comes first."""


@dataclass(frozen=True)
class RecordedPart:
    """An unbroken part of a recording, also called a session.

    Attributes:
        begin: The state at the start.
        end: The state at the end.
        events: The events about incidents, without their raw messages.
        roles: The roles by node, oldest first.
        is_cut: Whether reading stopped at the limit of events, so that later events may be missing.
    """

    since_ns: EpochNs
    until_ns: EpochNs
    begin: ClusterState
    end: ClusterState
    events: Sequence[Event] = ()
    roles: Mapping[str, Sequence[RoleSpan]] = field(default_factory=dict)
    is_cut: bool = False


class ReportedIncident(NamedTuple):
    """An incident in its last known form (`row`), and the last part of the recording that has it (`session`)."""

    row: IncidentRow
    session: RecordedPart

    @property
    def incident(self) -> Incident:
        """The incident of the row."""
        return self.row.incident

    @property
    def end_ns(self) -> EpochNs:
        """When the incident was over, or was last observed."""
        return self.incident.until_ns or self.row.last_ns


@dataclass(frozen=True)
class RangeSummary:
    """What was recorded in a time range.

    Attributes:
        sessions: The unbroken parts of the recording, oldest first.
        missing: The periods that were not recorded.
        incidents: The incidents, oldest first.
    """

    sessions: Sequence[RecordedPart]
    missing: Sequence[MissingSpan]
    incidents: Sequence[ReportedIncident]

    @property
    def outages(self) -> list[Outage]:
        """The outages of all incidents, each once, the longest first."""
        found = dict.fromkeys(outage for row in self.incidents for outage in row.incident.outages)
        return sorted(found, key=lambda outage: (outage.shortest_ns, outage.longest_ns or 0), reverse=True)

    @property
    def has_leaders(self) -> bool:
        """Whether any leader was reported. Without one, little is known."""
        return any(session.end.leaderships for session in self.sessions)

    @property
    def is_open(self) -> bool:
        """Whether an incident is still ongoing at the end of the range."""
        return any(reported.row.is_open for reported in self.incidents)

    @property
    def end(self) -> ClusterState:
        """The state at the end of the range."""
        return self.sessions[-1].end if self.sessions else ClusterState()


def summarize_range(sessions: Sequence[RecordedPart], missing: Sequence[MissingSpan]) -> RangeSummary:
    """Return the summary of a time range, with its events grouped into incidents. No file is read.

    Args:
        sessions: The unbroken parts of the recording in the range, oldest first.
        missing: The periods that were not recorded, which become `RangeSummary.missing`.
    """
    found: dict[tuple[str, int], ReportedIncident] = {}
    for session in sessions:
        later = final_rows(session.end)
        if session is sessions[-1]:  # the end of the report is its present
            later += (row for row in open_rows(session.end, session.until_ns) if row.incident.over_ns is None)
        for row in incident_rows(chain(open_incident_events(session.begin), session.events), later):
            found[row.incident.key] = ReportedIncident(row, session)
    return RangeSummary(sessions, missing, sorted(found.values(), key=lambda row: row.incident.since_ns))


def _danger(fault: Fault) -> int:
    """Return how much a fault endangers the data; 0 if it does not. The data of one member can be replaced."""
    is_about_data = fault.cause in _DATA_TITLES and not (fault.cause == "data_lost" and fault.node)
    return len(_DATA_TITLES) - list(_DATA_TITLES).index(fault.cause) if is_about_data else 0


def importance(reported_incident: ReportedIncident) -> tuple[int, int, int, Severity]:
    """Return a sort key that is higher for a more important incident.

    Returns:
        The rank of the danger to the data, the outage's minimum and maximum duration in nanoseconds (both -1 without
        an outage), and the severity.
    """
    incident = reported_incident.incident
    outage = reported_incident.incident.outage
    danger = max(map(_danger, incident.faults))
    lengths_ns = (-1, -1) if outage is None else (outage.shortest_ns, outage.longest_ns or 0)
    return danger, *lengths_ns, incident.severity


# --- Headline ---------------------------------------------------------------------------------------------------------


def headline(summary: RangeSummary, doubts: Sequence[str] = ()) -> tuple[str, str]:
    """Return the report's title, such as `Writes continued`, and the sentences below the title.

    Without an incident, the first of the `hindsight.doubts` is the title.
    """
    if not any(session.end.members for session in summary.sessions):
        return "No data", f"No {summary.end.server} reported a status in this range."
    if not summary.incidents:
        if not summary.has_leaders:
            return "Unknown", f"No {summary.end.server} reported a leader in this range."
        if doubts:
            title, *facts = doubts
            facts.append(f"No fault of a {summary.end.noun} was recorded")
            return title, " ".join(f"{fact}." for fact in facts)
        title = SOURCES[summary.end.source].wording.no_incidents
        return title, as_sentence(_leader_text(summary.end.health), summary.end.health.leader or "")

    main = max(reversed(summary.incidents), key=importance)
    title = _impact_title(summary, main.incident)
    # A time without data can hide a longer outage than any that was seen.
    title += "".join(f"; {doubt.lower()}" for doubt in doubts if doubt.startswith(NO_DATA_FOR))

    has_several = len(summary.incidents) > 1
    sentences = [f"There were {len(summary.incidents)} incidents." if has_several else main.row.sentence]
    idle_count = sum(not row.incident.wrote for row in summary.incidents)
    if idle_count and not summary.outages:
        during = f"{idle_count} of the incidents" if has_several else "it"
        sentences.append(f"No write was seen during {during}, so it is unknown whether writes worked.")
    return title, " ".join([*sentences, _resolution(summary)]).rstrip()


def _impact_title(summary: RangeSummary, main: Incident) -> str:
    worst_fault = max(main.faults, key=_danger)
    if _danger(worst_fault):
        return "Data may have been lost" if worst_fault.is_probable else _DATA_TITLES[worst_fault.cause]
    if main.outage is not None:
        count = count_interruptions(summary.outages) + sum(row.incident.unlisted_outages for row in summary.incidents)
        return capitalized(main.outage.phrase, *main.names) + main.outage.among(count)
    if any(row.incident.slow_s > _BRIEF_S for row in summary.incidents):
        return "Writes were slow"
    if all(row.incident.wrote and row.incident.is_begin_seen for row in summary.incidents):
        return "Writes continued"
    return "No outage was seen"


def _resolution(summary: RangeSummary) -> str:
    """Return whether the incidents are over, as a sentence; "" if one cannot be undone."""
    is_one = len(summary.incidents) == 1
    if summary.is_open:
        return f"At the end of this report, {'it' if is_one else 'at least one'} was not resolved."
    if any(row.incident.until_ns is None for row in summary.incidents):
        return f"The end of {'it' if is_one else 'at least one'} was not recorded."
    if any(fault.ending is Ending.EXPIRED for row in summary.incidents for fault in row.incident.faults):
        return ""
    return "It is resolved." if is_one else "All are resolved."


def _leader_text(health: ClusterHealth) -> str:
    if health.has_leader is False:
        return "there is no leader"
    if health.leader is None:
        return "the leader is unknown"
    return f"{health.leader} is leader" if health.term is None else f"{health.leader} is leader, term {health.term}"
