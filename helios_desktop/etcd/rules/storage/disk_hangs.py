"""Detect a probably hung disk: a member has pending work, but has not synced its log or sent anything for 4 s."""

from collections.abc import Iterator, Sequence

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, STALLS, Graph, Rule, Step, is_participating
from helios_desktop.core.diagnosis.rules.statuses import trailing_run
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.member_report import Measurement, MemberReport, Role
from helios_desktop.etcd.rules.metrics import (
    MIN_STALL_NS,
    blocked_sending,
    is_sustained,
    measured_members,
    per_second,
    stalled_measurements,
    start_ns,
)


def _find(context: RuleContext) -> Iterator[Finding]:
    if context.recent(cause="packet_loss") is not None:
        return  # blocked connections cause the same symptoms
    for node, report in measured_members(context):
        stalled = _stalled_in_term(context, report)
        is_seen = len(stalled) > 1 and is_sustained(context, stalled)  # a single measurement may span a process freeze
        is_network = is_seen and (context.evidence.is_cut_off(node) or blocked_sending(context, node, report))
        if is_seen and _has_work(context, node, report, stalled) and not is_network:
            yield Finding(
                nodes=(node,),
                text=f"{node} is running and not idle, but is writing nothing to its disk.",
                evidence=report.measured,
                since_ns=start_ns(stalled),
                is_probable=True,
                clues=(
                    Clue(
                        kind="disk_hangs",
                        node=node,
                        text=f"{node} is not syncing its log or sending anything. It still responds to the monitor.",
                        message=report.measured,
                    ),
                ),
            )


def _stalled_in_term(context: RuleContext, report: MemberReport) -> list[Measurement]:
    """Return the latest consecutive measurements in which the member was stalled (see `stalled_measurements`).

    A stalled member responds promptly, but neither syncs its log nor sends Raft messages. Measurements from before its
    last term or role change are excluded, because it may have been idle only for lack of a leader.
    """
    since_ns = max((reported.at_ns for reported in (report.term, report.role) if reported is not None), default=0)
    return [measurement for measurement in stalled_measurements(context, report) if measurement.at_ns > since_ns]


def _has_work(context: RuleContext, node: str, report: MemberReport, stalled: Sequence[Measurement]) -> bool:
    if not report.statuses:
        # Status requests may have timed out from the start. Writes only stay pending this long if there is a leader.
        return report.timed_out is not None and all(measurement.pending for measurement in stalled)
    if report.statuses[-1].has_leader is False:
        return False
    if len(context.members) == 1:
        since_ns = trailing_run(report, lambda status: status.applied_index)[0].at_ns
        return stalled[-1].at_ns - since_ns >= context.evidence.scale_duration(MIN_STALL_NS)

    if report.has_role(Role.LEADER):
        return True
    contacts = context.evidence.contacts(node).values() if node in context.evidence.valid_observers else ()
    if any((contact.contact_ns or 0) >= start_ns(stalled[-1:]) for contact in contacts):
        return True

    # A follower holds writes for a lost leader until its election timeout, which involves no disk activity.
    leader_reports = (other for name, other in measured_members(context) if name == report.statuses[-1].leader)
    is_leader_stalled = any(is_sustained(context, stalled_measurements(context, other)) for other in leader_reports)
    has_writes = any(measurement.pending or measurement.failed for measurement in stalled)
    return is_leader_stalled and has_writes


def _has_resumed(context: RuleContext, node: str) -> bool:
    """Return whether the member has resumed syncing its log or sending Raft messages.

    A hung disk fault cannot end until this is true. The absence of pending writes does not show recovery, because they
    also disappear when clients give up on a member whose disk is still hung.
    """
    if not is_participating(context, node):
        return False
    return any(measurement.syncs or measurement.sent_bytes for measurement in context.evidence.measurements(node)[-2:])


RULE = Rule(
    name="disk_hangs",
    condition=_find,
    reads="each member's log syncs, the bytes that it sends, and the writes that wait",
    rank=22,
    label="Hung disk",
    active="{nodes} {probably}{has} {a}hung disk{pl}",
    resolved="{nodes} {probably}had {a}hung disk{pl}{duration}",
    why="a member that cannot sync its log cannot confirm any write",
    advice=(
        Step(
            "Check whether writes to the disk{pl} of {nodes} complete.",
            "A hung disk is busy, but completes none.",
            ON_HOST + "iostat -x 1 5",
        ),
        Step("Look for disk or storage errors since {at}.", command=ON_HOST + "dmesg -T | tail -n 50"),
        Step("Do not delete the data of {nodes}.", "A member recovers on its own once its disk works again."),
    ),
    review=(
        Step("Look for disk or storage errors.", command=ON_HOST + "journalctl -t kernel {period}"),
        Step(
            "Check what else was running on the affected machine,",
            "such as a snapshot or a backup.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    graphs=(
        Graph(
            key="syncs",
            title="Log syncs",
            unit="/s",
            explanation="How often each member syncs its log to the disk. Each write needs a sync on a majority.",
            value=lambda report: per_second(report, lambda measurement: measurement.syncs),
            is_low_bad=True,
        ),
    ),
    can_see=_has_resumed,
    disturbs=True,
    explains=STALLS,
)
