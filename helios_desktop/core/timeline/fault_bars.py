"""Build the bars that mark faults on charts. They are derived from timeline rows, so that all views agree."""

import math
from collections.abc import Iterable
from operator import attrgetter
from typing import NamedTuple

from helios_desktop.core.diagnosis.incidents.title import cause_label
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.diagnosis.rules.rule import HEALTH
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import nodes_of
from helios_desktop.core.model.times import RangeS, without
from helios_desktop.core.timeline.historical_health import is_fault_or_outage
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS, EpochNs


class FaultBar(NamedTuple):
    """A bar that spans the duration of a fault or outage row.

    Attributes:
        until_ns: The end time, or None if ongoing.
        nodes: The affected nodes. Empty for a cluster-wide fault.
        word: A short label, such as `probably down`.
        is_critical: Whether a member was lost or writes stopped.
    """

    since_ns: EpochNs
    until_ns: EpochNs | None
    nodes: tuple[str, ...]
    word: str
    is_critical: bool
    row: Row

    def overlaps(self, since_ns: EpochNs, until_ns: EpochNs) -> bool:
        """Return whether the bar overlaps the given time range (inclusive)."""
        return self.since_ns <= until_ns and (self.until_ns is None or self.until_ns >= since_ns)


def fault_bars(periods: Iterable[Row]) -> list[FaultBar]:
    """Return chart bars for the outages and faults among the timeline rows in `periods`, oldest first.

    Conditions that are tracked separately from health incidents get no bar (see `has_bar`).
    """
    bars = (_bar(row, _label(row), is_critical=_is_critical(row)) for row in periods if has_bar(row))
    return sorted((piece for bar in bars for piece in _without_sleeps(bar)), key=attrgetter("since_ns"))


def _without_sleeps(bar: FaultBar) -> list[FaultBar]:
    sleeps = bar.row.sleeps_ns
    if not sleeps:
        return [bar]
    periods = without((bar.since_ns, bar.until_ns or sleeps[-1][1]), sleeps)
    pieces = [bar._replace(since_ns=since_ns, until_ns=until_ns) for since_ns, until_ns in periods]
    return [*pieces[:-1], pieces[-1]._replace(until_ns=bar.until_ns)]


def latency_spike_bars(periods: Iterable[Row]) -> list[FaultBar]:
    """Return one bar per latency spike. Unlike fault bars, these are drawn on graphs without a label."""
    return [_bar(row, "", is_critical=False) for row in periods if row.spike]


def breach_bars(periods: Iterable[Row]) -> list[FaultBar]:
    """Return one bar per breach of a threshold. Each is drawn only on its own graph (see `bars_on`)."""
    return [_bar(row, "", is_critical=False) for row in periods if row.breach]


def _bar(row: Row, word: str, *, is_critical: bool) -> FaultBar:
    return FaultBar(
        since_ns=row.at_ns,
        until_ns=None if row.is_lasting else row.until_ns,
        nodes=() if row.fault is None else nodes_of([row.fault]),
        word=word,
        is_critical=is_critical,
        row=row,
    )


def fault_at(periods: Iterable[Row], at_ns: EpochNs) -> Row | None:
    """Return the most recently started fault or outage row whose bar covers `at_ns`, or else a latency spike."""
    covering = (row for row in periods if row.covers(at_ns) and (row.spike or has_bar(row)))
    return max(covering, key=lambda row: (row.spike is None, row.at_ns), default=None)


def unusual_spans(periods: Iterable[Row]) -> list[RangeS]:
    """Return the time ranges of faults and latency spikes, in epoch seconds.

    These ranges are excluded when computing a metric's baseline, the typical value shown as *Usually*.
    """
    rows = (row for row in periods if row.spike or has_bar(row))
    return sorted((row.at_ns / NS, math.inf if row.is_lasting else row.until_ns / NS) for row in rows)


def has_bar(row: Row) -> bool:
    """Return whether a row gets a fault bar on charts.

    Some rules detect long-running conditions, which are tracked separately from health incidents. Their faults get no
    bar. Outages and all other faults get one, regardless of their duration.
    """
    rule = None if row.fault is None else RULES.get(row.fault.cause)
    return is_fault_or_outage(row) and (rule is None or rule.incident_topic == HEALTH)


def _is_critical(row: Row) -> bool:
    if row.is_loss or row.fault is None:
        return True
    has_outage = row.incident is not None and bool(row.incident.outages)
    return has_outage and bool(row.fault.node) and row.severity is Severity.CRITICAL


def _label(row: Row) -> str:
    fault = row.fault
    if fault is None:
        return "no writes"
    if fault.cause not in RULES:
        return cause_label(fault)
    label = RULES[fault.cause].label
    word = label[:1].lower() + label[1:]
    return f"probably {word}" if fault.is_probable else word
