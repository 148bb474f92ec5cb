"""Detect data that differs between members.

The evidence is mismatched hashes, different revisions at the same applied index, or etcd's CORRUPT alarm.
"""

from collections import Counter
from collections.abc import Iterator
from itertools import permutations
from typing import Final

from helios_desktop.core.diagnosis.health.data_comparison import confirmed_difference
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Scope, Step
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.text.sentences import plural
from helios_desktop.etcd.rules import procedures
from helios_desktop.etcd.rules.metrics import find_alarm
from helios_protocol.sorting import sorted_names

_CONFIRMATIONS: Final = 3
"""Number of consecutive revision mismatches required before the rule fires.

Members at the same applied index should have the same revision. However, etcd reads the revision before the log indices
when it reports its status, so a write in between can cause a single false mismatch. Requiring three gave no false
alarms in our tests.
"""


def _find(context: RuleContext) -> Iterator[Finding]:
    if context.recent(cause="split_brain") is not None:
        return
    if finding := _by_hashes(context) or _by_revisions(context) or _by_alarm(context):
        yield finding


def _by_hashes(context: RuleContext) -> Finding | None:
    comparison = confirmed_difference(context.state)
    if comparison is None:
        return None
    largest, *others = comparison.groups
    minority = sorted_names(node for group in others for node in group if node in context.members)
    return Finding(
        nodes=tuple(minority) if len(largest) > len(others[0]) else (),
        text=comparison.text,
        level=Health.CRITICAL,
        evidence=comparison.evidence.observation,
        since_ns=comparison.evidence.at_ns,
        detail=f"{' / '.join(', '.join(group) for group in comparison.groups)} at revision {comparison.revision}",
    )


def _by_revisions(context: RuleContext) -> Finding | None:
    reports = {node: observer.report for node, observer in context.evidence.valid_observers.items()}
    revisions = {pair for report in reports.values() for pair in _revisions(report)}
    if len(dict(revisions)) == len(revisions):
        return None  # all members agree on the revision at each log position

    earlier = context.recent(cause="data_differs")
    confirmations = 1 if earlier and earlier.value else _CONFIRMATIONS
    pairs = {}
    for node, other in permutations(reports, 2):
        missing = _missing_revisions(reports[node], reports[other])
        if len(missing) >= confirmations and min(missing[-_CONFIRMATIONS:]) > 0:
            pairs[node, other] = missing[-1]
    if not pairs:
        return None

    (node, other), count = next(iter(pairs.items()))
    # Only name a member if it disagrees with more peers than any other member does.
    differences = Counter(member for pair in pairs for member in pair)
    (suspect, most), (_runner_up, second_most) = differences.most_common(2)
    return Finding(
        nodes=(suspect,) if most > second_most else (),
        text=f"{node} has applied the same entries as {other}, but its revision is lower by {count}.",
        level=Health.CRITICAL,
        evidence=reports[node].last_report,
        detail=f"{node} {plural(count, 'revision')} behind {other}",
        value=count,
    )


def _missing_revisions(report: MemberReport, other: MemberReport) -> list[int]:
    """Return how many revisions one member (`report`) was behind another (`other`) after applying the same entries.

    Two statuses are comparable if they have the same leader, term and applied index. The result has one difference for
    each status in `report` that has a comparable status in `other`. A negative value means that the first member was
    ahead.
    """
    theirs: dict[tuple[object, ...], int] = {}
    for position, revision in _revisions(other):
        theirs[position] = max(revision, theirs.get(position, 0))
    return [theirs[position] - revision for position, revision in _revisions(report) if position in theirs]


def _revisions(report: MemberReport) -> Iterator[tuple[tuple[object, ...], int]]:
    # Include the leader in the position, because the two sides of a split brain have different logs.
    for status in report.statuses:
        if status.revision is not None and status.leader is not None and status.applied_index and not status.unapplied:
            yield (status.leader, status.term, status.applied_index), status.revision


def _by_alarm(context: RuleContext) -> Finding | None:
    alarm = find_alarm(context, "corrupt")
    if alarm is None:
        return None
    node = alarm.value.node
    return Finding(
        text=f"An alarm reports different data on {node or 'a member'}. Requests are refused until it is disarmed.",
        level=Health.CRITICAL,
        evidence=alarm.observation,
        since_ns=alarm.at_ns,
        detail=f"alarm for {node}" if node else "alarm",
    )


def _is_compared(context: RuleContext, node: str) -> bool:
    reports = {member: observer.report for member, observer in context.evidence.valid_observers.items()}
    own = reports.pop(node, None)
    if own is None:
        return False
    return len(context.members) == 1 or any(_missing_revisions(own, report) for report in reports.values())


RULE = Rule(
    name="data_differs",
    condition=_find,
    reads="the revisions and applied indices, the alarms, and the hashes of a data comparison",
    scope=Scope.CONDITION,
    rank=3,
    label="Different data",
    active="data differs {where}",
    resolved="data differed {where} ({detail})",
    why="if members have different data, the same request can get different results",
    advice=(
        Step("Before you change anything, back up each member into a new file.", link=procedures.BACK_UP),
        Step(
            "Compare the data of all members,",
            "because an alarm does not always name the one that is damaged. "
            "`helios-desktop check` does that with --compare-data.",
        ),
        Step(
            "Do not replace a member unless the comparison recommends it.",
            "It does so only after a second comparison confirms that the member differs from the majority.",
            link=procedures.REPAIR_DATA,
        ),
        Step("Finally, disarm the alarm, if there is one."),
    ),
    review=(
        Step("Compare the data of all members once more.", command="{etcdctl} endpoint hashkv --cluster"),
        Step(
            "Check the members' disks and memory for errors.",
            command=ON_HOST + "journalctl -t kernel {period}",
        ),
    ),
    can_see=_is_compared,
    disturbs=True,
)
