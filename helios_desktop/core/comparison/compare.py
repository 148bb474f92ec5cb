"""Compare every graph and the counts of events in two time ranges. The functions block, so call them in a thread."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from helios_desktop.core.comparison.lines import GraphChange, SampledLine, graph_changes, sample_lines
from helios_desktop.core.comparison.ranges import MIN_LENGTH_NS, Against, RangePair
from helios_desktop.core.diagnosis.rules.process import stopped
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.projection.history.series import SeriesKey
from helios_desktop.core.timeline.data_gaps import find_gaps
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.core.timeline.timeline import Timeline
from helios_protocol.timestamps import DurationNs, EpochNs

_WIN_TYPES: Final = frozenset({"state_change", "leader_change"})
_MIN_SHARE: Final = 0.1
"""Share of the later range's data that an earlier range needs in order to be chosen by default."""


@dataclass(frozen=True)
class History:
    """What is known about a cluster.

    Attributes:
        span: The time from the first data to the last.
        load: Returns the samples between two times, as `read_periods` does.
    """

    span: RangeNs
    timeline: Timeline
    load: Callable[[EpochNs, EpochNs], Sequence[GraphPeriod]]

    def monitored_ns(self, part: RangeNs) -> DurationNs:
        """Return how much of a range has data."""
        since_ns, until_ns = max(part[0], self.span[0]), min(part[1], self.span[1])
        gaps = find_gaps(self.timeline.periods(), self.timeline.silences(), (), (since_ns, until_ns))
        return max(0, until_ns - since_ns - sum(gap.until_ns - gap.since_ns for gap in gaps if gap.is_total))

    def has_data(self, pair: RangePair) -> bool:
        """Return whether both ranges have enough data to be worth comparing."""
        before_ns, after_ns = map(self.monitored_ns, pair)
        return min(before_ns, after_ns) >= MIN_LENGTH_NS and before_ns >= _MIN_SHARE * after_ns

    def default_choice(self, choices: Mapping[Against, RangePair]) -> Against:
        """Return the first of the usual choices that has data."""
        usual = [against for against in (Against.DAY, Against.BEFORE, Against.HALVES) if against in choices]
        return next((against for against in usual if self.has_data(choices[against])), usual[-1])


class Obstacle(Enum):
    """Why two ranges could not be compared."""

    TOO_LITTLE = auto()
    REDUCED = auto()


@dataclass(frozen=True)
class Comparison:
    """The result of `compare`, without samples.

    Attributes:
        coverage: The share of each range that has data.
        changes: One result per graph, the largest change first.
        counts: The number of events in each range, by their label.
    """

    ranges: RangePair
    coverage: Sequence[float]
    obstacle: Obstacle | None = None
    changes: Sequence[GraphChange] = ()
    counts: Sequence[tuple[str, int, int]] = ()


def compare(history: History, ranges: RangePair) -> Comparison:
    """Compare two ranges. Propagates the errors of `history.load`."""
    monitored_ns = list(map(history.monitored_ns, ranges))
    coverage = [part_ns / max(1, ranges.length_ns) for part_ns in monitored_ns]
    if min(monitored_ns) < MIN_LENGTH_NS:
        return Comparison(ranges, coverage, Obstacle.TOO_LITTLE)

    if (before := _sample(history, ranges.before)) is None or (after := _sample(history, ranges.after)) is None:
        return Comparison(ranges, coverage, Obstacle.REDUCED)

    old, new = (_count_events(history.timeline, part) for part in ranges)
    counts = [(label, old[label], new[label]) for label in old]
    return Comparison(ranges, coverage, None, graph_changes(before, after), counts)


def _sample(history: History, part: RangeNs) -> dict[SeriesKey, SampledLine] | None:
    """Return the lines of a range, or None if only their extremes could be loaded, which would distort averages."""
    periods = history.load(*part)
    return None if any(period.is_reduced for period in periods) else sample_lines(periods, part)


def _count_events(timeline: Timeline, part: RangeNs) -> dict[str, int]:
    since_ns, until_ns = part
    rows = [row for row in (*timeline.all_elections(), *timeline.periods()) if since_ns <= row.at_ns < until_ns]
    errors = timeline.counts(EventFilter(since_ns=since_ns, until_ns=until_ns), {RowKind.ERRORS})
    # A quick restart shows only in the uptime, and a server without one shows only the time that it was down.
    restarts = timeline.counts(EventFilter(types=frozenset({"node_restarted"}), since_ns=since_ns, until_ns=until_ns))
    stops = [row for row in rows if row.fault and row.fault.cause == stopped.RULE.name and row.end_ns]
    return {
        "Elections": sum(row.kind is RowKind.ELECTIONS and row.type in _WIN_TYPES for row in rows),
        "Outages": sum(row.outage is not None and row.outage.is_harmful for row in rows),
        "Errors": errors.total(),
        "Restarts": max(restarts.total(), len(stops)),
        "Latency spikes": sum(row.spike is not None for row in rows),
    }
