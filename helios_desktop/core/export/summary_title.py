"""The headline of an export's summary, and the phrases that it shares with the summary's fields."""

from collections.abc import Sequence
from dataclasses import replace as replace_fields
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.impact_text import past_effect
from helios_desktop.core.export.summary_status import breach_count_text
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.text.formatting import (
    Zone,
    count_text,
    latency_text,
    total_length_text,
)
from helios_desktop.core.text.sentences import capitalized, names_text
from helios_desktop.core.timeline.historical_health import duration_phrase
from helios_desktop.core.timeline.incident_description import IncidentDescription, describe_incident
from helios_desktop.core.timeline.range_summary import RangeSummary, RankedIncident
from helios_desktop.core.timeline.row import Row
from helios_protocol.message_types import SUBSCRIPTIONS
from helios_protocol.topics import Topic

_DATA_TITLES: Final = {
    "data_lost": "Data was lost",
    "split_brain": "Writes may have been lost",
    "data_differs": "Data differed between members",
}
"""Titles for faults that endanger data. Other such faults keep their incident's title."""


def summary_title(summary: RangeSummary, about: tuple[str, int] | None = None) -> str:
    """Return the headline of a time range, without a full stop. `about` is as in `build_summary`."""
    if not summary.is_analyzed:
        return "The recording was not analyzed"

    subject = summary.subject(about)
    breach_count = len(summary.breaches)
    if isinstance(subject, Row) and subject.breach is not None:
        among = f" (one of {breach_count_text(breach_count)})" if breach_count > 1 else ""
        return with_duration(subject) + among

    title = _cluster_title(summary, subject, about)
    return f"{title}; {breach_count_text(breach_count)}" if breach_count else title


def besides_incidents(summary: RangeSummary) -> str:
    """Return the title that a range would have without its incidents, with all its caveats, or "" for a calm one."""
    rest = replace_fields(summary, incidents=())
    title = summary_title(rest) if rest.subject() else ""
    errors = count_text(rest.error_count, "error") if rest.error_count else ""
    return "; ".join(filter(None, dict.fromkeys((title, gap_caveat(rest), off_topics_text(rest), errors))))


def with_duration(row: Row) -> str:
    """Return the subject and duration of a spike or breach, without a full stop."""
    return ", ".join(filter(None, (row.subject.removesuffix("."), duration_phrase(row))))


def _cluster_title(summary: RangeSummary, subject: RankedIncident | Row | None, about: tuple[str, int] | None) -> str:
    if isinstance(subject, RankedIncident):
        is_chosen = subject.opened is not None or subject.incident.key == about
        return _worst_effect(subject, [subject] if is_chosen else summary.incidents, summary.end)
    if subject is not None and subject.spike is not None:
        count = len(summary.spikes)
        is_highest = count > 1 and subject is summary.spikes[0]
        among = f" (highest of {count_text(count)} spikes)" if is_highest else ""
        peak = latency_text(subject.spike.peak_ms)
        return f"Latency spike: {peak} {duration_phrase(subject)}".rstrip() + among

    if not any(state.members for state in summary.states):
        return "No data"
    if not any(state.leaderships for state in summary.states):
        return "No leader was reported"
    # Statuses reveal outages. Latencies reveal spikes, slow replication and packet loss.
    if any(gap.off_topic in (None, Topic.STATUS, Topic.LATENCY) for gap in summary.gaps):
        title = gap_caveat(summary)
    elif summary.incidents:
        title = "No faults"
    else:
        title = "No incidents"
    return f"{title}; {count_text(summary.error_count, 'error')}" if summary.error_count else title


def gap_caveat(summary: RangeSummary) -> str:
    """Return why a range without faults may not have been healthy, such as `No data for 5 min`, or ""."""
    if summary.no_data:
        return f"No data for {total_length_text(summary.no_data)}"
    if any(gap.off_topic is None for gap in summary.gaps):
        return f"The data has {count_text(len(summary.gaps), 'gap')}"
    return off_topics_text(summary)


def off_topics_text(summary: RangeSummary) -> str:
    """Name the subscriptions that were off in the range, or return ""."""
    names = sorted({SUBSCRIPTIONS[gap.off_topic].name for gap in summary.gaps if gap.off_topic})
    if not names:
        return ""
    return f"The {names_text(names)} {'subscription was' if len(names) == 1 else 'subscriptions were'} turned off"


def is_titled_by_effect(ranked: RankedIncident) -> bool:
    """Return whether an incident's title names its outage or its damage to data, instead of its faults."""
    lead = ranked.episode.lead
    is_about_data = isinstance(lead, Fault) and bool(lead.data_risk) and lead.cause in _DATA_TITLES
    return is_about_data or ranked.episode.outage is not None


def _worst_effect(main: RankedIncident, incidents: Sequence[RankedIncident], end: ClusterState) -> str:
    lead = main.episode.lead
    if (worst := main.episode.outage) is not None:
        outages = [outage for ranked in incidents for outage in ranked.outages]
        unlisted_count = sum(ranked.incident.unlisted_outages for ranked in incidents)
        among = "" if main.opened else worst.among(outages, unlisted_count)
        return effect_text(worst) + worst.for_text + among
    if isinstance(lead, Fault) and is_titled_by_effect(main):
        return "Data may have been lost" if lead.is_probable else _DATA_TITLES[lead.cause]

    description = describe_ranked(main, end, None)
    title = f"{description.title} {description.duration}".rstrip()
    return title if len(incidents) == 1 else f"{title} (one of {count_text(len(incidents))} incidents)"


def describe_ranked(ranked: RankedIncident, end: ClusterState, zone: Zone) -> IncidentDescription:
    """Describe an incident in the past tense, even if it was still open in the state `end`."""
    return describe_incident(ranked.closed, replace(end, open_incidents=()), zone, ranked.last_ns, row=ranked.opened)


def effect_text(outage: Outage) -> str:
    """Return an outage's effect as the start of a sentence, such as `Writes were stopped`."""
    return capitalized(past_effect(outage) if outage.is_harmful else outage.effect, *outage.observed)
