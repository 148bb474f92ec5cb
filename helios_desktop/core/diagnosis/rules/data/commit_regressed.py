"""Detect a commit index that decreases without a restart, which violates Raft (Raft paper §5.4)."""

from collections.abc import Callable, Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Procedure, Rule, Step
from helios_desktop.core.model.fault import FindingSpan
from helios_desktop.core.model.health import Finding, Health, Writes
from helios_desktop.core.model.member_report import Role


def _find(context: RuleContext) -> Iterator[Finding]:
    observers = context.evidence.valid_observers
    snapshots = (observer.report.snapshot.value for observer in observers.values() if observer.report.snapshot)
    is_leader_in_doubt = context.leadership.leader not in observers and not has_leader_no_snapshot(context)
    may_have_snapshot = is_leader_in_doubt or any(snapshot.index for snapshot in snapshots)
    # On the Go server, the indices fall after a snapshot: see `snapshot_stall`.
    if (
        not (context.evidence.capabilities.restarts_log and may_have_snapshot)
        or context.writes.writes is Writes.WORKING
    ):
        yield from find_regressions(context, lambda node: context.recent(node, "commit_regressed"))


def has_leader_no_snapshot(context: RuleContext) -> bool:
    """Return whether the leader reports that it has no snapshot. If no node claims to lead, every voter must."""
    reports = {node: observer.report for node, observer in context.evidence.valid_observers.items()}
    leaders = {node for node, report in reports.items() if report.has_role(Role.LEADER)}
    without_snapshot = {node for node, report in reports.items() if report.snapshot and not report.snapshot.value.index}
    return without_snapshot >= (leaders or context.evidence.voters)


def find_regressions(context: RuleContext, last_finding: Callable[[str], FindingSpan | None]) -> Iterator[Finding]:
    """Yield a finding for each member whose commit index has decreased without a restart.

    Only recent statuses are kept, so the index from before the decrease would soon be forgotten. Each finding therefore
    stores the member's highest commit index in its `value`, and the next evaluation reads it back.

    Args:
        context: The rule context.
        last_finding: Takes a member ID and returns that member's previous finding, or None.
    """
    for node, observer in context.evidence.valid_observers.items():
        report = observer.report
        # Statuses from earlier connections may have come from a different process.
        opened_ns = observer.connection.opened_ns or 0
        statuses = [status for status in report.statuses if status.at_ns >= opened_ns]
        indices = [status.commit_index for status in statuses if status.commit_index is not None]
        earlier = last_finding(node)
        earlier_highest = 0 if earlier is None else int(earlier.value or 0)
        # On the Go server, the applied index reveals a fall from before the monitor connected.
        reached = (status.highest_commit(observer.capabilities) or 0 for status in statuses[:-1])
        highest = max(0, earlier_highest, *indices, *reached)

        # A single status may be delayed, and only a later uptime report rules out a restart.
        if len(indices) < 2 or max(indices[-2:]) >= highest or report.status is None:
            continue
        if earlier is not None or report.started_ns is None or report.started_ns.at_ns >= statuses[-2].at_ns:
            yield Finding(
                nodes=(node,),
                text=f"{node} reports commit index {indices[-1]} without having restarted.",
                level=Health.CRITICAL,
                evidence=report.status.observation,
                since_ns=statuses[-2].at_ns,
                detail=str(highest),
                value=highest,
            )


RULE = Rule(
    name="commit_regressed",
    condition=_find,
    reads="the commit index and the uptime of each member",
    rank=7,
    label="Commit index fell",
    active="the commit index of {nodes} fell below {detail}",
    resolved="the commit index of {nodes} was below {detail}{duration}",
    why="a running process would never lower its commit index, so another one may have responded under its name",
    advice=(
        Step("Keep all earlier backups, and back up each member into a new file.", link=Procedure.BACK_UP),
        Step("Find out which process is responding as {node},", "and save its log from {at} on."),
    ),
    review=None,
)
