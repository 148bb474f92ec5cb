"""The *Impact* field of an export's summary: what happened to writes."""

from collections.abc import Iterator, Sequence
from dataclasses import replace as replace_fields
from functools import partial
from heapq import nlargest
from operator import attrgetter
from typing import Final

from helios_desktop.core.diagnosis.incidents.impact_text import UNMONITORED_IMPACT, is_unmonitored
from helios_desktop.core.diagnosis.incidents.rows import can_affect_writes
from helios_desktop.core.diagnosis.incidents.title import phrase
from helios_desktop.core.export.summary_title import describe_ranked, effect_text, gap_caveat
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_desktop.core.model.outage import NOTICEABLE_S, Certainty, Outage
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.text.formatting import (
    TimeFormatter,
    count_text,
    duration_range_text,
    total_length_text,
)
from helios_desktop.core.text.sentences import members_text
from helios_desktop.core.timeline.fault_rows import rank_of
from helios_desktop.core.timeline.historical_health import duration_phrase
from helios_desktop.core.timeline.range_summary import RangeSummary, RankedIncident, last_write_ns
from helios_desktop.core.timeline.row import Row
from helios_protocol.sorting import sorted_names

_MAX_LISTED: Final = 3
"""Maximum number of outages listed individually, so that the summary fits on one screen."""


class ImpactBuilder:
    """Builder for the sentences of the *Impact* field.

    Args:
        summary: The incidents and gaps.
        subject: What the summary is about, from `RangeSummary.subject`.
        rows: The rows of all its incidents, oldest first.
        clock: Formats the times.
    """

    def __init__(
        self,
        summary: RangeSummary,
        subject: RankedIncident | Row | None,
        rows: Sequence[Row],
        clock: TimeFormatter,
    ) -> None:
        self._summary = summary
        self._end = summary.end
        self._within = EventFilter(since_ns=summary.span[0], until_ns=summary.span[1])
        self._subject = subject
        self._rows = rows
        self._clock = clock
        self._time = partial(clock.time, digits=0)

    def outage_rows(self) -> list[Row]:
        """Return the rows of the outages that the impact describes. It only counts the others."""
        subject = self._subject
        if isinstance(subject, Row):
            return [row for row in self._rows if row.outage and _may_overlap(row.outage, subject)]
        return [row for row in (self._rows if subject is None else subject.episode_rows) if row.outage]

    def sentences(self, period: RangeNs) -> Iterator[str]:
        """Yield the effect on writes, and the gaps in `period`, which is the time that the subject lasted."""
        subject = self._subject
        rows = self.outage_rows()
        if subject is None:
            yield from self._impact_of_incidents(self._summary.incidents)
        elif rows:
            yield from self._interruptions([row.outage for row in rows if row.outage])
            yield from _slowness([subject.episode.incident] if isinstance(subject, RankedIncident) else [])
        elif isinstance(subject, Row):
            yield f"No outage was recorded during the {'spike' if subject.spike else 'breach'}."
        elif not any(map(_is_stall, subject.episode_rows)):
            yield from self._impact_without_outage(subject)

        yield from self._stalls()
        states = self._summary.states
        is_calm = not self._summary.incidents and any(state.leaderships for state in states)
        if is_calm and last_write_ns(states, self._summary.span[0]) is None:
            yield "No writes were seen, so write status is unknown."
        keys = {row.key for row in rows}
        if other_outages := [row.outage for row in self._rows if row.outage and row.key not in keys]:
            yield f"Apart from that, {_totals(other_outages)}."
        if unlisted_count := sum(ranked.incident.unlisted_outages for ranked in self._summary.incidents):
            yield f"The recording lacks the times of {count_text(unlisted_count, 'more outage')}."
        if not all(row.overlaps(self._within) for row in self._rows if row.outage or _is_stall(row)):
            yield "This includes the part of an incident that is outside the range."
        if subject is not None:
            yield from self._gaps_during(period)

    def _stalls(self) -> Iterator[str]:
        """Describe the pauses in steady commits that no outage accounts for. A possible pause says too little."""
        outages = [row.outage for row in self._rows if row.outage and row.outage.is_harmful]
        stalls = [row for row in self._rows if _is_stall(row) and not any(_spans(outage, row) for outage in outages)]
        if not stalls:
            return

        longest_stalls = nlargest(_MAX_LISTED, stalls, key=rank_of)
        for row in stalls:
            if row in longest_stalls and row.fault is not None:
                stall_text = f"{phrase([row.fault])} {duration_phrase(row)}".rstrip()
                yield f"From about {self._time(row.at_ns)}, {stall_text}."
        if more_count := len(stalls) - len(longest_stalls):
            yield f"Commits paused {count_text(more_count, 'more time')}."
        yield "The cluster may have been stuck, or its clients idle."

    def _gaps_during(self, period: RangeNs) -> Iterator[str]:
        gaps = [gap for gap in self._summary.gaps if gap.since_ns < period[1] and period[0] < gap.until_ns]
        during = replace_fields(self._summary, gaps=gaps)
        if no_data := during.no_data:
            yield f"{gap_caveat(during)} between {self._time(no_data[0][0])} and {self._time(no_data[-1][1])}."
        elif gaps and isinstance(self._subject, Row):
            yield f"{gap_caveat(during)}."

    def _impact_without_outage(self, ranked: RankedIncident) -> Iterator[str]:
        impact = describe_ranked(ranked, self._end, self._clock.zone).impact
        yield impact.sentence
        yield impact.more

    def _impact_of_incidents(self, ranking: Sequence[RankedIncident]) -> Iterator[str]:
        incidents = [ranked.incident for ranked in ranking]
        if outages := [outage for ranked in ranking for outage in ranked.outages]:
            yield from self._interruptions(outages)
            yield from _slowness(incidents)
        elif len(incidents) == 1:
            yield from self._impact_without_outage(ranking[0])
        elif incidents and all(map(is_unmonitored, incidents)):
            yield UNMONITORED_IMPACT.sentence
            yield UNMONITORED_IMPACT.more
        elif incidents:
            has_unmonitored = any(fault.is_unmonitored for incident in incidents for fault in incident.faults)
            yield f"No outage was seen{' while the cluster was monitored' if has_unmonitored else ''}."
            yield from _slowness(incidents)
            unknown_count = sum(
                can_affect_writes(incident) and (is_unmonitored(incident) or not incident.wrote)
                for incident in incidents
            )
            if unknown_count:
                yield f"Write status unknown during {count_text(unknown_count)} of the other events."
        elif any(state.leaderships for state in self._summary.states):
            yield "No outage was recorded."
        else:
            yield f"Write status unknown: no {self._end.server} reported a leader in this range."

    def _interruptions(self, outages: Sequence[Outage]) -> Iterator[str]:
        ranking = sorted(outages, key=attrgetter("is_harmful", "weight"), reverse=True)
        for outage in sorted(ranking[:_MAX_LISTED], key=lambda outage: (not outage.is_harmful, outage.began_ns)):
            yield self._interruption(outage)

        if others := ranking[_MAX_LISTED:]:
            yield f"{_totals(others, 'more ')}."

        local_outages = [outage for outage in outages if outage.certainty is Certainty.LOCAL]
        if local_outages:
            names = members_text(sorted_names({node for outage in local_outages for node in outage.unobserved}))
            yield f"Write status unknown on {names or 'the others'} (no reports)."

    def _interruption(self, outage: Outage) -> str:
        effect = effect_text(outage) + (outage.for_text or " for an unknown time")
        caveat = outage.caveat()
        earliest = self._time(outage.began_ns.earliest)
        latest = self._time(outage.began_ns.latest)
        since = f"about {latest}" if outage.is_begin_seen else f"{latest} or earlier"
        if outage.ended_ns is None or not outage.is_end_seen:
            return f"{effect}, from {since}{caveat}; end not observed."

        until = self._time(outage.ended_ns)
        if earliest == until:
            return f"{effect} at {until}{caveat}."
        if not outage.has_minimum or latest == until:
            return f"{effect} between {earliest} and {until}{caveat}."
        return f"{effect}, from {since} until about {until}{caveat}."


def _may_overlap(outage: Outage, row: Row) -> bool:
    return outage.began_ns.earliest < row.until_ns and row.at_ns < (outage.ended_ns or outage.lasted_until_ns)


def _is_stall(row: Row) -> bool:
    return row.fault is not None and row.fault.cause == "commits_stopped"


def _spans(outage: Outage, row: Row) -> bool:
    """Return whether an outage's range contains a row, apart from the status period that it takes to see a change."""
    has_start = outage.began_ns.earliest <= row.at_ns + STATUS_PERIOD_NS
    return has_start and row.until_ns <= (outage.ended_ns or outage.lasted_until_ns) + STATUS_PERIOD_NS


def _slowness(incidents: Sequence[Incident]) -> Iterator[str]:
    if slow_incidents := [incident for incident in incidents if incident.slow_s >= NOTICEABLE_S]:
        has_failures = any(incident.has_failed_writes for incident in slow_incidents)
        yield f"For a time, writes were {'slow or failed' if has_failures else 'slow'}."


def outage_noun(outage: Outage) -> str:
    """Return the noun by which an outage is counted."""
    if not outage.is_harmful:
        return "possible pause"
    return "outage" if outage.is_proved else "possible outage"


def _totals(outages: Sequence[Outage], prefix: str = "") -> str:
    """Count outages, unconfirmed outages and pauses separately, with `prefix` before each noun.

    An example is `2 outages lasted 9 to 13 s in all, and 1 possible pause lasted up to 2.1 s`.
    """
    nouns = "outage", "possible outage", "possible pause"
    groups = {noun: [outage for outage in outages if outage_noun(outage) == noun] for noun in nouns}
    *clauses, last_clause = (_total(group, prefix + noun) for noun, group in groups.items() if group)
    return f"{', '.join(clauses)}, and {last_clause}" if clauses else last_clause


def _total(outages: Sequence[Outage], noun: str) -> str:
    limits_ns = [outage.longest_ns for outage in outages if outage.longest_ns is not None]
    longest_ns = sum(limits_ns) if len(limits_ns) == len(outages) else None
    duration = duration_range_text(sum(outage.shortest_ns for outage in outages), longest_ns)
    in_all = " in all" if duration and len(outages) > 1 else ""
    sleeps = [sleep for outage in outages for sleep in outage.sleeps_ns]
    unobserved = f" ({total_length_text(sleeps)} not observed)" if sleeps else ""
    return f"{count_text(len(outages), noun)} lasted {duration or 'for an unknown time'}{in_all}{unobserved}"
