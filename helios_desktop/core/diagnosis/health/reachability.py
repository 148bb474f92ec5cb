"""Determine each member's reachability. Single source of truth for which members participate.

`reachability_cases.py` classifies members from the current reports alone. This module adds hysteresis: a lost
(unreachable or partitioned) member stays lost until there is evidence of recovery.
"""

from msgspec.structs import replace

from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.leader import Leadership
from helios_desktop.core.diagnosis.health.member_facts import MemberFacts, is_any_back
from helios_desktop.core.diagnosis.health.reachability_cases import assess_member
from helios_desktop.core.diagnosis.health.unresponsive import silent_servers
from helios_desktop.core.model.health import MemberHealth, Reachability
from helios_desktop.core.model.member_report import Role
from helios_protocol.timestamps import NS


def assess_members(evidence: Evidence, leadership: Leadership) -> dict[str, MemberHealth]:
    """Return each member's role and reachability, keyed by ID. Display labels are added later.

    A member stays unreachable or partitioned until a report shows that it has recovered, unless the monitor has no way
    to see a recovery.
    """
    silent = silent_servers(evidence)
    current_health = {
        node: assess_member(MemberFacts(node, evidence, leadership, silent.get(node)))
        for node in evidence.state.members
    }

    members = {node: _keep_lost(member, evidence) for node, member in current_health.items()}
    lost = {node: (member.since_ns or 0, _checked_ns(member)) for node, member in members.items() if member.is_lost}
    if is_any_back(lost, evidence):
        members = {node: members[node] if member.is_lost else member for node, member in current_health.items()}

    for node, member in members.items():
        if member.is_lost and _is_lost_from_start(node, evidence):
            members[node] = replace(member, is_begin_seen=False)
        if evidence.state.members[node].is_learner and evidence.valid_observers:
            members[node] = replace(members[node], role=Role.LEARNER)
    return members


def _keep_lost(member: MemberHealth, evidence: Evidence) -> MemberHealth:
    """Keep a previously lost (unreachable or partitioned) member lost until it is seen to recover.

    The member also keeps its original failure time. It is not kept lost if the monitor would be unable to see a
    recovery, for example because the member is not monitored or no member is reporting.

    Args:
        member: The member's health according to the current reports alone.
        evidence: The current reports, and the cluster state with the member's previous health.
    """
    before = evidence.state.health.members.get(member.id)
    if before is None or not before.is_lost:
        return member
    if member.is_lost:
        return replace(member, since_ns=before.since_ns)
    if before.silence and member.id in evidence.observers and evidence.observers[member.id].is_excused:
        return member
    return before if _is_unreported(member, evidence) or _is_too_early(before, member, evidence) else member


def _is_unreported(member: MemberHealth, evidence: Evidence) -> bool:
    """Return whether nothing is known about a member, although it is monitored and other members are reporting."""
    is_silent = member.id not in evidence.valid_observers and not evidence.measurements(member.id)
    would_be_seen = bool(evidence.valid_observers) and evidence.is_watched(member.id)
    return is_silent and member.reachability is Reachability.UNKNOWN and would_be_seen


def _is_too_early(lost: MemberHealth, member: MemberHealth, evidence: Evidence) -> bool:
    """Return whether it is too early to accept that a recently lost member has recovered.

    A new leader takes a moment to notice that a peer is missing. Until then, its reports can look like a recovery.

    Args:
        lost: The member's previous health, which was unreachable or partitioned.
        member: The member's health according to the current reports alone.
        evidence: The members' current reports.
    """
    if evidence.now_ns - _checked_ns(lost) > evidence.cut_off_ns + NS:
        return False
    if member.reachability is Reachability.REACHABLE:
        return _checked_ns(member) < _checked_ns(lost)

    observer = evidence.valid_observers.get(member.id)
    if observer is not None:
        if (observer.freshness.steady_ns or 0) > (lost.since_ns or 0):
            return False  # the member has recovered
        if not observer.report.has_role(Role.FOLLOWER):
            return True
    is_still_silent = member.since_ns is not None
    return is_still_silent or evidence.capabilities.is_own_process


def _checked_ns(member: MemberHealth) -> int:
    """Return the time of the report that supports a member's health status, or 0 if there is none."""
    reason_ns = None if member.reason is None else member.reason.at_ns
    return member.absent_ns or reason_ns or 0


def _is_lost_from_start(node: str, evidence: Evidence) -> bool:
    """Return whether an unreachable or partitioned member may have failed before monitoring started.

    True if the member joined before monitoring started and has never been seen reachable.
    """
    state = evidence.state
    before = state.health.members.get(node)
    if before is not None and before.is_lost:
        return not before.is_begin_seen
    is_older = not evidence.has_joined(node, evidence.now_ns)
    return is_older and all(span.reachability is not Reachability.REACHABLE for span in state.role_spans.get(node, ()))
