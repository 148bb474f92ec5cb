"""The *Status* field of an export's summary: the cluster's state at the end of the range."""

from collections.abc import Callable, Iterator, Sequence

from helios_desktop.core.model.fault import EndReason, nodes_of
from helios_desktop.core.model.health import ClusterHealth, Health, Writes
from helios_desktop.core.model.threshold import CloseReason
from helios_desktop.core.text.formatting import count_text, total_length_text
from helios_desktop.core.text.sentences import as_sentence
from helios_desktop.core.timeline.historical_health import fault_phrases, is_fault_or_outage
from helios_desktop.core.timeline.range_summary import RangeSummary
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS, EpochNs


def breach_count_text(count: int) -> str:
    """Return a phrase such as `2 threshold breaches`."""
    return f"{count_text(count)} threshold {'breach' if count == 1 else 'breaches'}"


class StatusBuilder:
    """Builder for the sentences of the *Status* field.

    Args:
        summary: The incidents and gaps.
        rows: The rows of all its incidents, oldest first.
        time_text: Formats a time.
    """

    def __init__(self, summary: RangeSummary, rows: Sequence[Row], time_text: Callable[[EpochNs], str]) -> None:
        self._summary = summary
        self._end = summary.end
        self._end_ns = summary.span[1]
        self._gaps = summary.no_data
        self._problems = list(filter(is_fault_or_outage, rows))
        self._time = time_text

    def sentences(self) -> Iterator[str]:
        """Yield what was unresolved at the end of the range, or else since when the cluster had been well."""
        last_gap = next((gap for gap in self._gaps if gap[1] + NS >= self._end_ns), None)
        if open_rows := list(filter(self._is_unresolved, self._problems)):
            when = "when the data ended, at" if last_gap else "at"
            yield f"Not resolved {when} {self._time(last_gap[0] if last_gap else self._end_ns)}."
            yield from self._unresolved(open_rows)
            yield from self._unended_breaches()
            return

        open_spikes = [row for row in self._summary.spikes if row.end_ns is None or row.end_ns > self._end_ns]
        if last_gap:
            yield f"Unknown: there is no data after {self._time(last_gap[0])}."
        else:
            yield from self._final_state(has_open_spike=bool(open_spikes))

        if any(row.is_lasting or row.end_ns for row in open_spikes):
            yield "The end of a latency spike was not observed."
        elif open_spikes:
            yield "The end of a latency spike was not recorded."
        yield from self._unended_breaches()
        if any(row.is_end_missed for row in self._problems):
            yield "The end of an incident was not recorded."
        if any(row.fault.ending is EndReason.EXPIRED for row in self._problems if row.fault):
            yield "The damage cannot be undone."

    def _unended_breaches(self) -> Iterator[str]:
        rows = [row for row in self._summary.breaches if row.end_ns is None or row.end_ns > self._end_ns]
        ended = [row.breach for row in rows if row.breach and row.until_ns <= self._end_ns]
        edits = {
            edit: [breach.graph for breach in ended if breach.reason is reason]
            for edit, reason in {"removed": CloseReason.REMOVED, "changed": CloseReason.CHANGED}.items()
        }
        if unended_count := len(rows) - sum(map(len, edits.values())):
            yield f"{breach_count_text(unended_count)} had no recorded end in this range."
        for edit, graphs in edits.items():
            if graphs:
                yield f"{count_text(len(set(graphs)), 'breached threshold')} had been {edit}."

    def _final_state(self, *, has_open_spike: bool) -> Iterator[str]:
        """Describe the cluster at the end of the range, when no fault or outage is ongoing."""
        health = self._end.health
        are_ends_known = not any(row.is_end_missed for row in self._problems)
        ends_ns = [row.end_ns for row in self._problems if row.end_ns and row.at_ns < self._end_ns]
        spike_ends_ns = [row.until_ns for row in self._summary.spikes]
        if health.level is Health.HEALTHY and ends_ns and are_ends_known:
            yield from self._healthy_since(max(ends_ns))
        elif health.level is Health.HEALTHY:
            yield f"Healthy; {_leader_text(health)}."
        elif (ends_ns or spike_ends_ns) and are_ends_known and not has_open_spike:
            since_ns = max(ends_ns + spike_ends_ns)
            yield f"No faults seen since {self._time(since_ns)}; {_leader_text(health)}."
            yield self._gaps_after(since_ns)
            if health.writes is Writes.WORKING:
                yield health.writes_text
        elif self._end.members:
            yield as_sentence(_leader_text(health), health.leader or "")
        if health.writes is Writes.IDLE:  # a stuck cluster can look the same
            yield health.writes_text

    def _healthy_since(self, recovery_ns: EpochNs) -> Iterator[str]:
        # If a fault ended during a gap, the first evidence of health is the next status, which a launch precedes.
        blind_spans = (span for state in self._summary.states for span in state.blind_spans)
        silences = [(span.since_ns, span.until_ns) for span in blind_spans if span.until_ns is not None]
        since_ns = recovery_ns
        for start_ns, end_ns in sorted([*self._gaps, *silences]):
            if start_ns <= since_ns < end_ns:
                since_ns = end_ns

        gaps_text = self._gaps_after(since_ns)
        caveat = ", as far as observed" if gaps_text else ""
        yield f"Healthy since {self._time(since_ns)}{caveat}; {_leader_text(self._end.health)}."
        yield gaps_text

    def _gaps_after(self, at_ns: EpochNs) -> str:
        """Return a sentence about the time without data after `at_ns`, or "" if there is none."""
        gaps = [(max(since_ns, at_ns), until_ns) for since_ns, until_ns in self._gaps if until_ns > at_ns]
        if not gaps:
            return ""
        return f"No data for {total_length_text(gaps)} between {self._time(gaps[0][0])} and {self._time(gaps[-1][1])}."

    def _is_unresolved(self, row: Row) -> bool:
        """Return whether a fault or outage was still ongoing at the end of the range."""
        if row.covers(self._end_ns):
            return True
        if row.end_ns is not None:
            return False

        # In a recording, the row ends at its last observation, slightly before the end of the range.
        for incident in self._end.open_incidents:
            starts_ns = [fault.since_ns for fault in incident.faults if fault.until_ns is None]
            starts_ns += (outage.began_ns.latest for outage in incident.outages if outage.ended_ns is None)
            if row.at_ns in starts_ns:
                return True
        return False

    def _unresolved(self, rows: Sequence[Row]) -> Iterator[str]:
        faults = [row.fault for row in rows if row.fault]
        yield from (f"{text}." for text in fault_phrases(faults))

        if any(row.outage and row.end_ns is None for row in rows):
            yield "No recovery of writes was observed."
        elif any(row.outage for row in rows):
            yield "Writes had not resumed yet."
        elif self._end.health.leader not in (None, *nodes_of(faults)):
            yield f"{self._end.health.leader} was leader."

        ends_ns = [row.end_ns for row in rows if row.end_ns]
        if len(ends_ns) == len(rows):
            yield f"Resolved by {self._time(max(ends_ns))}, after this range."


def _leader_text(health: ClusterHealth) -> str:
    if health.has_leader is False:
        return "there is no leader"
    return "the leader is unknown" if health.leader is None else f"{health.leader} is leader"
