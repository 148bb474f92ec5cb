"""Find the periods in which data is missing, either entirely or from one server or topic."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.text.formatting import length_text
from helios_desktop.core.timeline.historical_health import NO_DATA_TYPES
from helios_desktop.core.timeline.row import Row
from helios_desktop.core.timeline.row_periods import PeriodIndex
from helios_protocol.timestamps import NS, EpochNs, format_timestamp
from helios_protocol.topics import Topic

_DOWNTIME_CAUSES: Final = frozenset({"stopped", "frozen", "silent"})
"""Faults during which a node produces no events, so that being disconnected from it loses no data."""
_MARGIN_NS: Final = 60 * NS
"""Unrecorded time at either end of a range that is no gap. Users type whole minutes, and a journal lags a little."""


class DataGap(NamedTuple):
    """A period with missing data, clipped to a time range.

    Attributes:
        until_ns: The end, or the last time at which data is known to have been missing if not `is_end_seen`.
        reason: A clause such as `no connection`.
        source: The affected server, or "" for all servers.
        is_total: Whether nothing at all is known about the cluster.
        off_topic: The topic that the user turned off, or None if the gap has another cause.
    """

    since_ns: EpochNs
    until_ns: EpochNs
    reason: str
    source: str = ""
    is_total: bool = True
    is_end_seen: bool = True
    off_topic: Topic | None = None

    @property
    def duration(self) -> str:
        """The length, such as `12 s` or `at least 12 s`."""
        length = length_text(self.since_ns, self.until_ns)
        return length if self.is_end_seen else f"at least {length}"

    @property
    def text(self) -> str:
        """A description such as `node1: no connection, 12 s`."""
        prefix = f"{self.source}: " if self.source else ""
        return f"{prefix}{self.reason}, {self.duration}"

    def record(self) -> dict[str, object]:
        """Return the gap as a JSON object (docs/reference/events.md)."""
        return {
            "since": format_timestamp(self.since_ns),
            "until": format_timestamp(self.until_ns) if self.is_end_seen else None,
            "source": self.source or None,
            "reason": self.reason,
            "total": self.is_total,
        }


def find_gaps(
    periods: Sequence[Row], silences: Sequence[Row], states: Sequence[ClusterState], span: RangeNs
) -> list[DataGap]:
    """Return the gaps within `span`, oldest first. Total gaps do not overlap each other.

    A disconnection is omitted if a total gap or its node's downtime accounts for it, or if no message was missed.

    Args:
        periods: The rows from `Timeline.periods`.
        silences: The rows from `Timeline.silences`.
        states: The last state of each run in the range, oldest first.
        span: The start and exclusive end of the range.
    """
    total_gaps = list(_without_overlaps(_total_gaps(periods, silences)))
    since_ns, until_ns = span
    return sorted(
        gap._replace(
            since_ns=max(gap.since_ns, since_ns),
            until_ns=min(gap.until_ns, until_ns),
            is_end_seen=gap.is_end_seen and gap.until_ns <= until_ns,
        )
        for gap in (*total_gaps, *_partial_gaps(periods, states, total_gaps))
        if gap.since_ns < until_ns and since_ns < gap.until_ns
    )


def gaps_around(span: RangeNs, asked: TimeWindow) -> list[DataGap]:
    """Return the parts of the range `asked` that lie before and after `span`, its recorded part."""
    gaps = [
        DataGap(asked.since_ns or span[0], span[0], "before the history begins"),
        DataGap(span[1], asked.until_ns or span[1], "after the history ends"),
    ]
    return [gap for gap in gaps if gap.until_ns - gap.since_ns > _MARGIN_NS]


def _total_gaps(periods: Sequence[Row], silences: Sequence[Row]) -> list[DataGap]:
    rows = [row for row in periods if row.type in NO_DATA_TYPES]
    listed_gaps = PeriodIndex(("", (row.at_ns, row.until_ns)) for row in rows)
    rows += (row for row in silences if not listed_gaps.explain("", (row.at_ns, row.until_ns)))
    return [DataGap(row.at_ns, row.until_ns, row.gap_reason, is_end_seen=row.end_ns is not None) for row in rows]


def _without_overlaps(gaps: Sequence[DataGap]) -> Iterator[DataGap]:
    end_ns = 0
    for gap in sorted(gaps):
        if gap.until_ns > end_ns:
            yield gap._replace(since_ns=max(gap.since_ns, end_ns))
            end_ns = gap.until_ns


def _partial_gaps(
    periods: Sequence[Row], states: Sequence[ClusterState], total_gaps: Sequence[DataGap]
) -> Iterator[DataGap]:
    silences = PeriodIndex(("", (gap.since_ns, gap.until_ns)) for gap in total_gaps)
    downtimes = PeriodIndex(
        (row.fault.node, (row.at_ns, row.until_ns))
        for row in periods
        if row.fault is not None and row.fault.cause in _DOWNTIME_CAUSES
    )

    # A run that continues another repeats its earlier gaps.
    latest_versions = {
        (gap.observer, gap.cause, gap.topic, gap.since_ns): (gap, state)
        for state in states
        for gap in (*state.gaps, *state.off_spans)
    }
    for gap, state in latest_versions.values():
        period = (gap.since_ns, gap.until_ns or state.now_ns)
        observer = state.observers.get(gap.observer)
        node = gap.observer if observer is None else observer.node or gap.observer
        is_explained = gap.cause == "disconnected" and (downtimes.cover(node, period) or silences.explain("", period))
        if gap.lost != 0 and not is_explained:
            yield DataGap(
                *period,
                gap.reason,
                gap.observer,
                is_total=False,
                is_end_seen=gap.until_ns is not None,
                off_topic=gap.topic if gap.cause == "topic_off" else None,
            )
