"""The lane *Faults* of window and report. It is made of the timeline's rows, and so cannot contradict them."""

import math
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

from helios_desktop.core.cluster.incidents.title import rule_of
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.rule import HEALTH
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import count_text
from helios_desktop.core.model.incident import nodes_of
from helios_desktop.core.model.times import RangeS
from helios_desktop.core.timeline.hindsight import is_trouble
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS, EpochNs


class FaultBar(NamedTuple):
    """A fault, or several that overlap.

    Attributes:
        until_ns: The end; None while a fault lasts.
        label: The node and a word or two, or only the nodes if there are several.
        is_critical: A member was lost, or a row is critical.
        rows: Its rows, oldest first.
    """

    since_ns: EpochNs
    until_ns: EpochNs | None
    label: str
    is_critical: bool
    rows: Sequence[Row]


def fault_bars(periods: Iterable[Row]) -> list[FaultBar]:
    """Return the bars for `Timeline.periods`, oldest first. A standing condition has none."""
    groups: list[list[Row]] = []
    end_ns = -math.inf
    for row in sorted(filter(has_bar, periods), key=attrgetter("at_ns")):
        if row.at_ns > end_ns:
            groups.append([])
        groups[-1].append(row)
        end_ns = max(end_ns, math.inf if row.is_lasting else row.until_ns)
    return [_bar(rows) for rows in groups]


def rise_bars(periods: Iterable[Row]) -> list[FaultBar]:
    """Return a bar per rise in latency. A rise is no fault, so it is only a band on the graphs, and has no label."""
    rises = (row for row in periods if row.type == "latency_rise")
    return [_bar([row])._replace(label="") for row in rises]


def _bar(rows: Sequence[Row]) -> FaultBar:
    is_lasting = any(row.is_lasting for row in rows)
    return FaultBar(
        since_ns=rows[0].at_ns,
        until_ns=None if is_lasting else max(row.until_ns for row in rows),
        label=_label(rows),
        is_critical=any(row.severity is Severity.CRITICAL or row.is_loss for row in rows),
        rows=rows,
    )


def fault_at(periods: Iterable[Row], at_ns: EpochNs) -> Row | None:
    """Return the row of the fault or outage whose bar covers a time. Of several, return the one that began last."""
    covering = (row for row in periods if row.covers(at_ns) and has_bar(row))
    return max(covering, key=attrgetter("at_ns"), default=None)


def unusual_spans(periods: Iterable[Row]) -> list[RangeS]:
    """Return start and end of each fault and each rise in latency, in epoch seconds. *Usually* leaves them out."""
    rows = (row for row in periods if row.type == "latency_rise" or has_bar(row))
    return sorted((row.at_ns / NS, math.inf if row.is_lasting else row.until_ns / NS) for row in rows)


def has_bar(row: Row) -> bool:
    """Return whether a row is an outage, or a fault other than a standing condition."""
    rule = None if row.fault is None else RULES.get(row.fault.cause)
    return is_trouble(row) and (rule is None or rule.incident_topic == HEALTH)


def _label(rows: Sequence[Row]) -> str:
    faults = [row.fault for row in rows if row.fault]
    if len(nodes := nodes_of(faults)) > 1:
        return ", ".join(nodes) if len(nodes) <= 3 else count_text(len(nodes), "node")
    if not faults:
        return "no writes"
    main = max(faults, key=lambda fault: (bool(fault.node), fault.weight))
    word = rule_of([main]).label if main.cause in RULES else main.cause
    return f"{main.node} {'probably ' if main.is_probable else ''}{word[:1].lower()}{word[1:]}".lstrip()
