"""Detect a probably hung disk: a member has pending work, but has not synced its log or sent anything for 4 s."""

from collections.abc import Iterator, Sequence

from helios_desktop.core.cluster.rules.context import RuleContext
from helios_desktop.core.cluster.rules.rule import ON_HOST, STALLS, Graph, Rule, Step, takes_part
from helios_desktop.core.cluster.rules.statuses import unchanged
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.member_report import Measurement, MemberReport, Role
from helios_desktop.etcd.rules.metrics import (
    STANDS_NS,
    blocked_sending,
    covers,
    measured_members,
    per_second,
    standstill,
    start_ns,
)


def _find(facts: RuleContext) -> Iterator[Finding]:
    if facts.recent(cause="packet_loss") is not None:
        return  # blocked connections cause the same symptoms
    for node, report in measured_members(facts):
        still = _standstill_in_term(facts, report)
        is_seen = len(still) > 1 and covers(facts, still)  # a single measurement may span a process freeze
        is_network = is_seen and (facts.evidence.is_cut_off(node) or blocked_sending(facts, node, report))
        if is_seen and _has_work(facts, node, report, still) and not is_network:
            yield Finding(
                nodes=(node,),
                text=f"{node} is running and not idle, but is writing nothing to its disk.",
                evidence=report.measured,
                since_ns=start_ns(still),
                is_probable=True,
                clues=(
                    Clue(
                        kind="disk_hangs",
                        node=node,
                        text=f"{node} completes no log sync and sends nothing. It still responds to the monitor.",
                        message=report.measured,
                    ),
                ),
            )


def _standstill_in_term(facts: RuleContext, report: MemberReport) -> list[Measurement]:
    """Return the stalled measurements since the last term or role change, to exclude time spent without a leader."""
    since_ns = max((reported.at_ns for reported in (report.term, report.role) if reported is not None), default=0)
    return [measurement for measurement in standstill(facts, report) if measurement.at_ns > since_ns]


def _has_work(facts: RuleContext, node: str, report: MemberReport, still: Sequence[Measurement]) -> bool:
    if not report.statuses:
        # Status requests may have timed out from the start. Writes only stay pending this long if there is a leader.
        return report.timed_out is not None and all(measurement.pending for measurement in still)
    if report.statuses[-1].has_leader is False:
        return False
    if len(facts.members) == 1:
        since_ns = unchanged(report, lambda status: status.applied_index)[0].at_ns
        return still[-1].at_ns - since_ns >= facts.evidence.paced(STANDS_NS)

    if report.has_role(Role.LEADER):
        return True
    contacts = facts.evidence.contacts(node).values() if node in facts.evidence.valid_observers else ()
    if any((contact.contact_ns or 0) >= start_ns(still[-1:]) for contact in contacts):
        return True

    # A follower holds writes for a lost leader until its election timeout, which involves no disk activity.
    leader_reports = (other for name, other in measured_members(facts) if name == report.statuses[-1].leader)
    is_leader_still = any(covers(facts, standstill(facts, other)) for other in leader_reports)
    has_writes = any(measurement.pending or measurement.failed for measurement in still)
    return is_leader_still and has_writes


def _works(facts: RuleContext, node: str) -> bool:
    """Return whether the member has resumed syncing or sending. A hung disk looks idle once clients give up."""
    if not takes_part(facts, node):
        return False
    return any(measurement.syncs or measurement.sent_bytes for measurement in facts.evidence.measurements(node)[-2:])


RULE = Rule(
    name="disk_hangs",
    condition=_find,
    reads="each member's log syncs, the bytes that it sends, and the writes that wait",
    rank=22,
    label="Hung disk",
    active="the disk{pl} of {nodes} {probably}hang{s}",
    resolved="the disk{pl} of {nodes} {probably}hung{duration}",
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
    can_see=_works,
    disturbs=True,
    explains=STALLS,
)
