"""Build the row that ends a sleep or the time between two runs, and fold the rows that repeat it."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from helios_desktop.core.diagnosis.rules.process import stopped
from helios_desktop.core.model.absence import NEXT_STATUS_NS, Absence
from helios_desktop.core.text.formatting import length_text
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.timestamps import EpochNs


class _Comparisons:
    """The `monitor_resumed` rows among some rows, indexed by time."""

    def __init__(self, rows: Iterable[Row]) -> None:
        self.pairs = sorted(((row, row.absence) for row in rows if row.absence), key=lambda pair: pair[1].since_ns)

    def last_begun(self, at_ns: EpochNs) -> tuple[Row, Absence] | None:
        """Return the last absence that began before `at_ns`. The report at its very start still belongs before it."""
        place = bisect_left(self.pairs, at_ns, key=lambda pair: pair[1].since_ns)
        return self.pairs[place - 1] if place else None


def with_resumptions(gaps: Iterable[Row], event_rows: Iterable[Row]) -> Iterator[Row]:
    """Yield each "No data" row and the row that ends it.

    That row says what changed. Until the comparison is ready, or if there is none, it only says "Monitoring resumed."

    Args:
        gaps: The "No data" rows of the sleeps and the times between two runs that have ended.
        event_rows: Rows of single events, among them the comparisons.
    """
    comparisons = _Comparisons(event_rows)
    compared_gaps = defaultdict[str, list[Row]](list)
    for gap in gaps:
        middle_ns = (gap.at_ns + gap.until_ns) // 2
        pair = comparisons.last_begun(middle_ns)
        if pair is not None and middle_ns <= pair[1].until_ns <= gap.until_ns + NEXT_STATUS_NS:
            compared_gaps[pair[0].key].append(gap)
        else:
            yield gap
            yield _plain_resumption(gap)

    for row, absence in comparisons.pairs:
        own_gaps = compared_gaps[row.key]
        yield from [_aligned(own_gaps[0], absence)] if len(own_gaps) == 1 else own_gaps
        yield replace(row, at_ns=absence.period[1], focus_ns=row.at_ns)


def _plain_resumption(gap: Row) -> Row:
    key = f"resumed {gap.key}"
    return Row(key=key, at_ns=gap.until_ns, kind=RowKind.OTHER, type="start", subject="Monitoring resumed.")


def _aligned(gap: Row, absence: Absence) -> Row:
    """Give a gap the exact period of its comparison, so that both state the same length."""
    since_ns, until_ns = absence.period
    if abs(gap.at_ns - since_ns) > NEXT_STATUS_NS or abs(gap.until_ns - until_ns) > NEXT_STATUS_NS:
        return gap
    duration = length_text(since_ns, until_ns)
    return replace(gap, at_ns=since_ns, end_ns=until_ns, duration_ns=until_ns - since_ns, duration=duration)


def split_told_changes(rows: Sequence[Row]) -> tuple[dict[str, list[Row]], list[Row]]:
    """Return the rows that a comparison among them tells too, by its key, and the other rows. All keep their order."""
    comparisons = _Comparisons(rows)
    told = defaultdict[str, list[Row]](list)
    others = []
    for row in rows:
        pair = comparisons.last_begun((row.at_ns + row.until_ns) // 2 if row.gap_reason else row.at_ns)
        if pair is not None and _is_told(row, *pair):
            told[pair[0].key].append(row)
        else:
            others.append(row)
    return told, others


def _is_told(row: Row, comparison: Row, absence: Absence) -> bool:
    """Return whether a row is the absence itself, or a change from within it that the comparison names."""
    if row.is_lasting or row.at_ns > (comparison.focus_ns or comparison.at_ns):
        return False
    if row.gap_reason:
        return absence.period[0] - NEXT_STATUS_NS <= row.at_ns and row.until_ns <= absence.period[1] + NEXT_STATUS_NS
    if row.fault is not None:
        is_restart = row.fault.is_unmonitored and row.fault.cause == stopped.RULE.name
        return is_restart and _has_restarted(row.fault.node, absence)
    if not row.is_unmonitored:
        return False

    before, after = absence.before, absence.after
    if row.kind is RowKind.ELECTIONS:
        if row.is_election and not (before.leader and after.leader in row.nodes):
            return False  # only this row names the winner
        return bool(before.term and row.term and after.term and before.term < row.term <= after.term)
    if row.kind is RowKind.MEMBERSHIP:
        moved_members = set(before.members) ^ set(after.members) if before.members and after.members else set()
        return not moved_members.isdisjoint(row.nodes)
    return row.type == "node_restarted" and any(_has_restarted(node, absence) for node in row.nodes)


def _has_restarted(node: str, absence: Absence) -> bool:
    return absence.restarts.get(node, 0) != 0
