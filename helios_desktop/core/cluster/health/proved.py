"""Who leads, who takes part, and whether writes are stopped, if the source has hindsight.

Such a source reports each change at its true time, and has itself proved losses and outages. So nothing is inferred
here from reports that are late or missing.
"""

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership
from helios_desktop.core.cluster.health.writes import WriteVerdict
from helios_desktop.core.cluster.state import MAX_SPANS, LeadershipSpan
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health, MemberHealth, Reachability, Reason, Writes
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.report import MemberStatus, ProvedCondition, Role

_MAX_OVERLAPPING: Final = 100
"""We chose a wide margin, because an alarm can refuse writes for the time of many elections."""


def assess_from_logs(evidence: Evidence) -> tuple[Leadership, dict[str, MemberHealth], WriteVerdict]:
    """Judge a cluster that is known from logs, in place of `find_leadership`, `assess_members` and `judge_writes`.

    Returns:
        The leadership, the health of each member by id, and whether writes are stopped.
    """
    conditions = [condition for of_cause in evidence.conditions.values() for condition in of_cause]
    losses = {node: condition for condition in conditions if condition.is_lost for node in condition.nodes}
    outages = [condition.outage for condition in conditions if condition.outage is not None]
    election = next((outage for outage in outages if outage.is_leaderless), None)
    leadership = _find_leadership(evidence, losses, election)

    members = {}
    for node, listed in evidence.state.members.items():
        member = _assess(node, evidence, leadership, losses.get(node))
        members[node] = replace(member, role=Role.LEARNER) if listed.is_learner else member

    serious_outages = (condition.outage for condition in conditions if condition.severity > Severity.NOTICE)
    stops = [outage for outage in serious_outages if outage is not None and outage.is_proved]
    if any(outage.is_refused for outage in stops):
        verdict = WriteVerdict("refused", Writes.STOPPED, "Writes are refused.")
    elif stops and leadership.leader is None:
        verdict = WriteVerdict("no_leader", Writes.STOPPED, "Writes are stopped.")
    else:
        verdict = WriteVerdict(text="The logs do not show whether writes work.")
    return leadership, members, verdict


def _find_leadership(evidence: Evidence, losses: Mapping[str, ProvedCondition], outage: Outage | None) -> Leadership:
    """Return the latest leader that a member names, unless it is lost or knows that it no longer leads."""
    if outage is not None and (outage.ended_ns is None or evidence.now_ns < outage.lasted_until_ns):
        return Leadership(False if outage.is_proved else None)

    # What was said before an outage is about the leader that was lost.
    since_ns = 0 if outage is None else outage.began_ns.latest
    last = evidence.last_leadership or LeadershipSpan("", 0, 0)
    named_leaders = []
    for node in evidence.valid_observers.keys() - losses.keys():
        status = evidence.status(node)
        if status is None or not status.leader or status.at_ns < since_ns:
            continue
        term = status.term or 0
        # A member can miss an election. Only a later line shows that the term fell.
        if term >= (last.term or 0) or status.at_ns > last.since_ns:
            named_leaders.append((term, status.leader))

    term, leader = max(named_leaders, default=(0, ""))
    if leader not in evidence.state.members or leader in losses or _denies_leading(evidence.status(leader), term, last):
        return Leadership()
    return Leadership(True, leader, term or None)


def _denies_leading(own: MemberStatus | None, term: int, last: LeadershipSpan) -> bool:
    """Return whether a member's own log contradicts the followers that name it as the leader of `term`."""
    if own is None or own.role is Role.LEADER:
        return False
    has_moved_on = own.term is None or own.term > term
    # By a clock that is a little off, followers can name a leader before it has won.
    has_stepped_down = own.term == term == last.term
    return has_moved_on or has_stepped_down


def _assess(node: str, evidence: Evidence, leadership: Leadership, loss: ProvedCondition | None) -> MemberHealth:
    status = evidence.status(node)
    role: Role = Role.UNKNOWN if status is None or status.role is Role.LEADER else status.role
    if loss is not None:
        first_line = loss.evidence[0] if loss.evidence else None
        reason = Reason.of_member(node, "is not taking part in Raft", Health.DEGRADED, first_line)
        if loss.cause == "partitioned":
            return MemberHealth(node, role, Reachability.PARTITIONED, reason, since_ns=loss.since_ns)
        return MemberHealth(node, Role.UNKNOWN, Reachability.UNREACHABLE, reason, since_ns=loss.since_ns)

    reachability = Reachability.UNKNOWN
    if node == leadership.leader:
        role = Role.LEADER
        text = f"is leader in term {leadership.term}"
        reachability = Reachability.REACHABLE
    elif status is None:
        text = "has no log for this time"
    elif status.leader and (status.leader, status.term) == (leadership.leader, leadership.term):
        text = f"follows {status.leader}"
        reachability = Reachability.REACHABLE
    elif status.role is Role.UNKNOWN:
        text = "has not logged its role"
    else:
        text = "has no leader" if status.leader is None else "has not logged a leader change yet"

    level = Health.HEALTHY if reachability is Reachability.REACHABLE else Health.UNKNOWN
    shown_by = None if status is None else evidence.valid_observers[node].report.last_report
    return MemberHealth(node, role, reachability, Reason.of_member(node, text, level, shown_by))


def proved_outages(evidence: Evidence) -> tuple[Outage, ...]:
    """Return the new `ClusterState.outages` of a cluster that is known from logs, as of `evidence.now_ns`.

    The outages that the source has proved are merged into those of `evidence.state`. An outage that still lasts at that
    time has no end time, even if the log already contains the end.
    """
    outages = (condition.outage for of_cause in evidence.conditions.values() for condition in of_cause)
    source_outages = {outage_key(outage): outage for outage in outages if outage is not None}
    history = evidence.state.outages
    recent_outages = history[-_MAX_OVERLAPPING:]
    if not source_outages and all(outage.ended_ns is not None for outage in recent_outages):
        return history

    now_ns = evidence.now_ns
    by_key = {outage_key(outage): outage for outage in recent_outages}
    for key, outage in source_outages.items():
        if outage.ended_ns is None:
            by_key[key] = replace(outage, lasted_until_ns=now_ns)
        elif outage.ended_ns > now_ns:
            by_key[key] = replace(outage, lasted_until_ns=min(outage.lasted_until_ns, now_ns), ended_ns=None)
        else:
            by_key[key] = outage
    return (*history[:-_MAX_OVERLAPPING], *by_key.values())[-MAX_SPANS:]


def outage_key(outage: Outage) -> tuple[object, ...]:
    """Return a hashable key for an outage, which stays the same when the outage is extended or ends."""
    return outage.began_ns, outage.is_refused
