"""Detect a persistently slow disk.

A write is slow if it takes over 128 ms (WAL) or 256 ms (database). A measurement is slow if a quarter of its writes are
slow, or if its WAL fsyncs average at least 50 ms. To exclude brief spikes, the rule requires three consecutive slow
measurements. Two are enough if their total sync time exceeds 2 s. The rule also fires if at least 1% of the writes are
slow in most measurements over half a minute.
"""

from collections.abc import Iterator
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.diagnosis.health.symptoms import HICCUP_MS, STARVED_MS, is_starved
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, STALLS, Graph, Rule, Step, is_participating
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.member_report import DiskWrites, Measurement, MemberReport
from helios_desktop.core.text.formatting import age_text, count_text, latency_text, two_digits
from helios_desktop.core.text.sentences import plural
from helios_desktop.etcd.rules import procedures
from helios_desktop.etcd.rules.metrics import measured_members, per_second, start_ns
from helios_protocol.timestamps import NS

_WAL: Final = "WAL fsync"
_SLOW_MEAN_MS: Final = 50
"""Mean fsync time that counts as slow. Chosen as five times etcd's recommended p99; cloud disks take 10 to 15 ms."""
_IN_A_ROW: Final = 3
"""Number of consecutive slow measurements after which the disk counts as slow.

Two are not enough, because a single one-second spike can span two measurements.
"""
_MOST_MEASUREMENTS: Final = 12
"""Number of the last 16 measurements that need at least 1% slow writes for the disk to count as slow.

The threshold excludes periodic spikes: one spike every 10 s affects at most 8 of the 16 measurements.
"""
_RECOVERY_NS: Final = 8 * NS
"""Period of fast writes after which the finding clears. Prevents flapping."""


def _find(context: RuleContext) -> Iterator[Finding]:
    for node, report in measured_members(context):
        if not is_starved(context.evidence, node):
            names = dict.fromkeys(writes.name for measurement in report.measurements for writes in measurement.writes)
            for name in names:
                if finding := _slow_writes(context, node, report, name):
                    yield finding
                    break


def _is_slow(measurement: Measurement, writes: DiskWrites) -> bool:
    has_slow_mean = writes.name == _WAL and (measurement.sync_ms or 0) >= _SLOW_MEAN_MS
    return has_slow_mean or 4 * writes.slow >= writes.stats.count


def _last_slow_period(samples: list[tuple[Measurement, DiskWrites]]) -> list[tuple[Measurement, DiskWrites]]:
    """Return the samples of the latest period in which the disk was persistently slow, or an empty list.

    A run of slow measurements qualifies if it has at least `_IN_A_ROW` of them, or at least two whose total sync time
    exceeds `HICCUP_MS`. Measurements with at least 1% slow writes also form a period, even with gaps between them, if
    there are at least `_MOST_MEASUREMENTS`.

    Args:
        samples: A member's measurements, oldest first, each paired with its statistics for one kind of disk write.
    """
    # etcd's documentation recommends monitoring the 99th percentile.
    tails = [(measurement, writes) for measurement, writes in samples if 100 * writes.slow >= writes.stats.count]
    periods = [tails] if len(tails) >= _MOST_MEASUREMENTS else []
    for row in (list(row) for is_slow, row in groupby(samples, lambda pair: _is_slow(*pair)) if is_slow):
        synced_ms = sum(measurement.syncs * (measurement.sync_ms or 0) for measurement, _writes in row)
        # A single slow write may also be caused by a frozen process.
        if len(row) >= _IN_A_ROW or (len(row) > 1 and synced_ms > HICCUP_MS):
            periods.append(row)
    return max(periods, key=lambda period: period[-1][0].at_ns, default=[])


def _slow_writes(context: RuleContext, node: str, report: MemberReport, name: str) -> Finding | None:
    samples = [
        (measurement, writes)
        for measurement in report.measurements
        for writes in measurement.writes
        if writes.name == name
    ]
    slow = _last_slow_period(samples)
    if not slow:
        return None
    recovery_ns = _RECOVERY_NS if context.recent(node, "slow_disk") else 0
    if samples[-1][0].at_ns - slow[-1][0].at_ns > recovery_ns:
        return None

    count = sum(writes.slow for _measurement, writes in samples)
    total = sum(writes.stats.count for _measurement, writes in samples)
    p99_ms = max(_p99_ms(writes) for _measurement, writes in slow)
    # A histogram only provides bucket bounds, and the estimate is close to the upper bound.
    p99 = f"up to {latency_text(two_digits(p99_ms))}"
    recommended = latency_text(slow[0][1].recommended_ms)
    text = f"{node}'s disk is slow: p99 {name} {p99}; it should be below {recommended}."
    within = age_text(samples[-1][0].at_ns - start_ns([samples[0][0]]))
    clue = Clue(
        kind=f"slow_disk:{name}",
        node=node,
        text=f"The p99 {name} on {node} is {p99}. Recommended: less than {recommended}.",
        message=report.measured,
        value=p99_ms if slow[-1][0] is report.measurements[-1] else 0,
        graph=name.lower().replace(" ", "_"),
    )

    clues = [clue]
    if count:
        clue_text = f"{count_text(count)} of its {count_text(total)} {name}s within {within} are slow."
        clues.append(replace(clue, kind=f"{clue.kind}:count", text=clue_text, value=float(count)))
    if late := sum(measurement.late_heartbeats for measurement in report.measurements):
        text += f" It sent {plural(late, 'heartbeat')} late."
        clue_text = f"It sent {plural(late, 'heartbeat')} late within {within}."
        mark = "First late heartbeats"
        first_ns = next(measurement.at_ns for measurement in report.measurements if measurement.late_heartbeats)
        clues.append(
            replace(
                clue,
                kind="slow_disk:late",
                at_ns=first_ns,
                text=clue_text,
                value=float(late),
                mark=mark,
                graph="late_heartbeats",
            )
        )
    return Finding(
        nodes=(node,),
        text=text,
        evidence=report.measured,
        since_ns=slow[0][0].since_ns,
        # A CPU-starved process is slow to notice completed writes, which inflates their latency.
        is_probable=2 * sum(measurement.delay_ms >= STARVED_MS for measurement, _writes in slow) > len(slow),
        detail=f"p99 {name} {p99}",
        value=p99_ms,
        clues=tuple(clues),
        # The rule keeps firing until the next measurement, but the fault ended with the last slow one.
        lingers_ns=max(_RECOVERY_NS, context.now_ns + NS - slow[-1][0].at_ns),
    )


def _p99_ms(writes: DiskWrites) -> float:
    return writes.stats.max_value_ms if writes.stats.p99_value_ms is None else writes.stats.p99_value_ms


def _has_written_fast(context: RuleContext, node: str) -> bool:
    measurements = context.evidence.measurements(node)
    is_fast = any(not _is_slow(measurement, writes) for measurement in measurements for writes in measurement.writes)
    return is_participating(context, node) and is_fast


def _graph(key: str, name: str, what: str, slow_ms: float) -> Graph:
    def value(report: MemberReport) -> float | None:
        return next((_p99_ms(writes) for writes in report.measurements[-1].writes if writes.name == name), None)

    explanation = f"How long each member's disk takes to write {what}, 99th percentile."
    explanation += " It is estimated from a histogram, and can be up to twice the true value."
    return Graph(
        key=key,
        title=f"{name[:1].upper()}{name[1:]} p99",
        unit="ms",
        explanation=explanation,
        value=value,
        threshold=slow_ms,
        is_estimate=True,
    )


RULE = Rule(
    name="slow_disk",
    condition=_find,
    reads="the histograms of each member's WAL fsyncs and backend commits",
    rank=28,
    label="Slow disk",
    active="{nodes} {probably}{has} a slow disk",
    resolved="{nodes} {probably}had a slow disk{duration} ({detail})",
    why="a member waits for its disk before confirming each write",
    advice=(
        Step(
            "Find out what else writes to the disk{pl} of {nodes}.",
            "It needs a fast disk that it does not share, if possible an SSD.",
            ON_HOST + "pidstat -d 1 5",
        ),
        Step("If it has to share the disk, give its process a higher disk priority with ionice."),
        Step(
            "If {node} is leader, transfer leadership until its disk is fast again.",
            "Writes and heartbeats both wait for the leader's disk.",
            link=procedures.MOVE_LEADER,
        ),
    ),
    review=(
        Step(
            "Check what else was running on the affected machine,", "such as a backup.", ON_HOST + "journalctl {period}"
        ),
        Step(
            "Check the load on its disk.",
            "It needs a fast disk of its own, if possible an SSD.",
            ON_HOST + "iostat -dx 5 3",
        ),
    ),
    graphs=(
        _graph("wal_fsync", _WAL, "its log", 128),
        _graph("backend_commit", "backend commit", "its database", 256),
        Graph(
            key="late_heartbeats",
            title="Late heartbeats",
            unit="/s",
            explanation="Heartbeats that a leader sent late, mostly because its disk is slow.",
            value=lambda report: per_second(report, lambda measurement: measurement.late_heartbeats),
        ),
    ),
    can_see=_has_written_fast,
    disturbs=True,
    lingers_ns=_RECOVERY_NS,
    is_slowness=True,
    explains=STALLS,
)
