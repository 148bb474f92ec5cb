"""What the rules that read the metrics of members have in common."""

from collections.abc import Callable, Iterable, Sequence
from itertools import takewhile
from typing import Final

from helios_desktop.core.cluster.rules.context import RuleContext
from helios_desktop.core.model.member_report import Alarm, Measurement, MemberReport, Sourced
from helios_protocol.timestamps import NS

STANDS_NS: Final = 7 * NS // 2
"""We chose two intervals between measurements, which can be a little short."""
PROMPT_MS: Final = 1_000
"""We chose this because a process that responds later may have been paused, which explains whatever it did not do."""
NEARLY_FULL: Final = 0.8
"""A database is nearly full from this share of its quota. We chose it to warn before etcd's mixin does at 95 %."""


def measured_members(facts: RuleContext) -> Iterable[tuple[str, MemberReport]]:
    """Return the members whose metrics are current, whether their status is or not."""
    return facts.evidence.measured.items()


def streak(report: MemberReport, holds: Callable[[Measurement], object]) -> list[Measurement]:
    """Return the last measurements that have counts and all meet a condition, oldest first."""
    return list(
        takewhile(
            lambda measurement: measurement.since_ns is not None and holds(measurement), reversed(report.measurements)
        )
    )[::-1]


def start_ns(measurements: Sequence[Measurement]) -> int:
    """Return when the time began that these successive measurements cover. `measurements` must not be empty."""
    return measurements[0].since_ns or measurements[0].at_ns


def covers(facts: RuleContext, measurements: Sequence[Measurement]) -> bool:
    """Return whether these successive measurements cover at least two of the usual intervals."""
    return bool(measurements) and measurements[-1].at_ns - start_ns(measurements) >= facts.evidence.paced(STANDS_NS)


def standstill(facts: RuleContext, report: MemberReport) -> list[Measurement]:
    """Return the last measurements in which a member responded, but neither synced its log nor sent Raft messages."""
    is_alone = len(facts.members) == 1  # then it never sends any, and syncs only for writes

    def is_still(measurement: Measurement) -> bool:
        if measurement.syncs or measurement.sent_bytes:
            return False
        if measurement.is_defragmenting or measurement.delay_ms >= PROMPT_MS:
            return False
        return not is_alone or bool(measurement.pending or measurement.failed)

    return streak(report, is_still)


def blocked_sending(facts: RuleContext, node: str, report: MemberReport) -> list[Measurement]:
    """Return the last measurements in which a member sent nothing, if each peer misses more links than it does.

    Then its connections take no more data. While only its disk hangs, the heartbeats of its links still arrive.
    """
    missing = [facts.evidence.missing_links(peer) for peer, _report in measured_members(facts) if peer != node]
    if report.measurements[-1].links is None or min(missing, default=0) <= facts.evidence.missing_links(node):
        return []
    return streak(report, lambda measurement: not measurement.sent_bytes and measurement.delay_ms < PROMPT_MS)


def find_alarm(facts: RuleContext, kind: str) -> Sourced[Alarm] | None:
    """Return an alarm of this kind. A member that is cut off does not learn that one was raised or disarmed."""
    reports = (
        observer.report
        for node, observer in facts.evidence.valid_observers.items()
        if facts.evidence.status(node) is not None
    )
    statuses = [report.status for report in reports if report.status is not None]
    latest = max(statuses, key=lambda status: (status.value.applied_index or 0, status.at_ns), default=None)
    if latest is None:
        return None
    return next((Sourced(alarm, latest.observation) for alarm in latest.value.alarms if alarm.kind == kind), None)


def quota_share(report: MemberReport) -> float | None:
    """Return which share of its quota a database last used, from 0 to 1 or a little more; None if that is unknown."""
    last = report.measurements[-1] if report.measurements else None
    return (
        None if last is None or last.size_bytes is None or not last.quota_bytes else last.size_bytes / last.quota_bytes
    )


def per_second(report: MemberReport, count: Callable[[Measurement], int]) -> float | None:
    """Return a count of the last measurement as a rate; None if it has no counts."""
    last = report.measurements[-1]
    return None if last.since_ns is None else count(last) * NS / max(NS // 2, last.at_ns - last.since_ns)
