"""Choose the facts of an export's summary. `summary.py` puts them into words."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from heapq import nlargest
from operator import attrgetter
from typing import Final

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.summary_events import MAX_ITEMS
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.timeline.range_summary import RangeSummary, RankedIncident
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS

_DISCOVERY_NS: Final = 60 * NS
"""Time within which servers count as monitored from the same start."""


@dataclass(frozen=True)
class SummaryFacts:
    """The facts of a range that a summary states. `subject` is from `RangeSummary.subject`."""

    summary: RangeSummary
    subject: RankedIncident | Row | None

    @cached_property
    def rows(self) -> list[Row]:
        """The rows of all incidents, oldest first."""
        return sorted((row for ranked in self.summary.incidents for row in ranked.rows), key=attrgetter("position"))

    @property
    def extent(self) -> RangeNs:
        """The earliest and the latest time that the summary may name."""
        rows = [*self.rows, *self.summary.spikes, *self.summary.breaches]
        times_ns = [*self.summary.extent, *(row.at_ns for row in rows), *(row.until_ns for row in rows)]
        return min(times_ns), max(times_ns)

    @property
    def period(self) -> RangeNs:
        """The time from the subject's earliest possible start to its end, or else the whole range."""
        subject = self.subject
        if subject is None:
            return self.summary.extent
        if isinstance(subject, Row):
            return subject.at_ns, subject.until_ns
        return subject.episode.incident.earliest_ns, max(row.end_ns or row.until_ns for row in subject.episode_rows)

    @property
    def has_ended(self) -> bool:
        """Whether the end of `period` was observed."""
        subject = self.subject
        if subject is None:
            return True
        rows = [subject] if isinstance(subject, Row) else subject.episode_rows
        return all(row.end_ns is not None for row in rows)

    @property
    def unmonitored_nodes(self) -> list[str]:
        """The members that sent no reports of their own at the end of the range."""
        end = self.summary.end
        monitored_nodes = {observer.node for observer in end.observers.values()}
        return [node for node in end.members if node not in monitored_nodes]

    @property
    def partly_monitored_nodes(self) -> list[str]:
        """The members that were monitored for some of their time in the range, but not for all of it."""
        states = self.summary.states
        monitored_nodes = {observer.node for state in states for observer in state.observers.values()}
        missed_nodes = {node for state in states for node in self._missed_nodes(state)}
        return sorted_names(node for node in missed_nodes if node in monitored_nodes)

    def _missed_nodes(self, state: ClusterState) -> set[str]:
        """Return the members that had no server when the run, or its part in the range, began."""
        observers = state.observers.values()
        first_ns = min((observer.added_ns for observer in observers), default=0)
        start_ns = max(self.summary.span[0], state.launched_ns, first_ns)
        early_nodes = {observer.node for observer in observers if observer.added_ns <= start_ns + _DISCOVERY_NS}
        # A run that never reached a server says nothing about it. That time is a gap.
        return set() if None in early_nodes or not early_nodes else state.members.keys() - early_nodes

    @property
    def unchanged_count(self) -> int:
        """The number of absences without a change, or 0 for a single one, which is listed like the others."""
        count = sum(map(_is_unchanged, self.summary.comparisons))
        return count if count > 1 else 0

    @property
    def listed_comparisons(self) -> list[Row]:
        """The rows of the absences to list, oldest first. Of too many, the newest with changes are chosen."""
        rows = self.summary.comparisons
        if self.unchanged_count:
            rows = [row for row in rows if not _is_unchanged(row)]
        listed_rows = nlargest(MAX_ITEMS, rows, key=lambda row: (bool(row.absence and row.absence.changes), row.at_ns))
        return sorted(listed_rows, key=attrgetter("position"))

    @property
    def other_rows(self) -> Sequence[Row]:
        """The rows in the range that the cause does not name."""
        summary = self.summary
        subject = self.subject
        within = EventFilter(since_ns=summary.span[0], until_ns=summary.span[1])
        cause_rows = subject.episode_rows if isinstance(subject, RankedIncident) else []
        named_keys = {row.key for row in cause_rows if row.fault}
        return [
            row
            for row in (*self.rows, *summary.spikes, *summary.breaches, *summary.changes)
            if row is not subject and row.key not in named_keys
            if row.kind is not RowKind.STEPS and row.overlaps(within)
        ]


def _is_unchanged(row: Row) -> bool:
    return row.absence is not None and row.absence.is_unchanged
