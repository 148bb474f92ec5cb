"""Who takes part in the cluster? This is the only place that decides it.

That the monitor cannot reach a member is a statement about the monitor. Whether the member is down, its peers know.
"""

from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.evidence import Evidence, PeerContact
from helios_desktop.core.cluster.health.lateness import has_slept
from helios_desktop.core.cluster.health.leader import Leadership, is_reported_stopped
from helios_desktop.core.cluster.health.role_spans import member_since_ns
from helios_desktop.core.cluster.state import ObserverState
from helios_desktop.core.model.health import Health, MemberHealth, Reachability, Reason
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS

_PEERS_REPORT_NS: Final = 8 * NS
"""Peers report their contact with a member within this time. Our choice: counting etcd's links takes 6 to 8 s."""
_CONTACT_AGE_NS: Final = 2 * NS
"""A contact can be this old when it is reported. Our choice: the period in which metrics are read."""
_LEVELS: Final = {Reachability.REACHABLE: Health.HEALTHY, Reachability.UNKNOWN: Health.UNKNOWN}


def assess_members(evidence: Evidence, leadership: Leadership) -> dict[str, MemberHealth]:
    """Return the state of each member, without its label."""
    members = {}
    for node, listed in evidence.state.members.items():
        member = _keep_lost(_limit_begin(_assess(node, evidence, leadership), evidence), evidence)
        if member.is_lost and _is_lost_from_start(node, evidence):
            member = replace(member, is_begin_seen=False)
        members[node] = replace(member, role=Role.LEARNER) if listed.is_learner else member
    return members


def _is_lost_from_start(node: str, evidence: Evidence) -> bool:
    """Return whether the member was there before the monitor, and has never been seen to take part."""
    state = evidence.state
    if (before := state.health.members.get(node)) is not None and before.is_lost:
        return not before.is_begin_seen
    is_older = not evidence.has_joined(node, evidence.now_ns)
    return is_older and all(span.reachability is not Reachability.REACHABLE for span in state.role_spans.get(node, ()))


def _member(
    node: str,
    reachability: Reachability,
    text: str,
    shown_by: Observation | None,
    role: Role = Role.UNKNOWN,
    since_ns: int | None = None,
) -> MemberHealth:
    reason = Reason.of_member(node, text, _LEVELS.get(reachability, Health.DEGRADED), shown_by)
    return MemberHealth(node, role, reachability, reason, since_ns)


def _limit_begin(member: MemberHealth, evidence: Evidence) -> MemberHealth:
    """Date a loss at most one report before the member last counted as reachable, however old its own last message."""
    if member.since_ns is None:
        return member
    earliest_ns = _reachable_until_ns(member.id, evidence) - evidence.paced(_PEERS_REPORT_NS + _CONTACT_AGE_NS)
    return replace(member, since_ns=max(member.since_ns, earliest_ns))


def _reachable_until_ns(node: str, evidence: Evidence) -> int:
    """Return when the member last counted as reachable; 0 if it never did."""
    until_ns = evidence.now_ns
    for span in reversed(evidence.state.role_spans.get(node, ())):
        if span.reachability is Reachability.REACHABLE:
            return until_ns
        until_ns = span.since_ns
    return 0


def refusing_majority(evidence: Evidence) -> list[str]:
    """Return the voters that refuse connections, sorted, if the others neither report nor could form a quorum."""
    refusing = {
        node: observer.traffic.last_ns or 0
        for node, observer in evidence.observers.items()
        if node in evidence.voters
        and observer.capabilities.is_own_process
        and observer.is_refused
        and (not observer.is_tunnel_in_doubt or _find_link_witness(evidence) is not None)
    }
    if refusing.keys() == evidence.voters:
        return sorted(refusing)
    gone = [
        node
        for node, last_ns in refusing.items()
        # If its peers still reached it afterwards, it refuses only the monitor.
        if 0 < _reachable_until_ns(node, evidence) <= last_ns + evidence.paced(_PEERS_REPORT_NS)
        and not has_slept(evidence.state, evidence.observers[node].connection.since_ns or 0)
    ]
    return sorted(gone) if not evidence.valid and evidence.lacks_quorum_without(len(gone)) else []


def _keep_lost(member: MemberHealth, evidence: Evidence) -> MemberHealth:
    """Keep a member lost until something shows that it is back, and keep the time at which it was lost.

    A new leader needs a moment before it can say which peers do not respond.
    """
    before = evidence.state.health.members.get(member.id)
    if before is None or not before.is_lost:
        return member
    if member.is_lost:
        return replace(member, since_ns=before.since_ns)
    checked_ns = None if before.reason is None else before.reason.at_ns
    if checked_ns is None or evidence.now_ns - checked_ns > evidence.cut_off_ns + NS:
        return member
    observer = evidence.valid.get(member.id)
    is_back = observer is not None and (observer.freshness.steady_ns or 0) > (before.since_ns or 0)
    is_reachable = member.reachability is Reachability.REACHABLE and member.reason is not None
    if is_reachable and member.reason is not None and (member.reason.at_ns or 0) < checked_ns:
        return before  # that report is older than the one that showed the loss
    return member if is_reachable or is_back or not evidence.capabilities.is_own_process else before


def _assess(node: str, evidence: Evidence, leadership: Leadership) -> MemberHealth:
    observer, valid = evidence.observers.get(node), evidence.valid.get(node)
    own = None if observer is None else observer.report.last_report
    if node == leadership.leader and leadership.gets_no_responses:
        return _unanswered_leader(node, evidence, own)
    if node == leadership.leader:
        text = "is leader" if leadership.term is None else f"is leader in term {leadership.term}"
        return _member(node, Reachability.REACHABLE, text, own if valid else _latest_report(evidence), Role.LEADER)
    if observer is not None and is_reported_stopped(observer):
        text = "is stopped, according to its own gateway"
        return _member(node, Reachability.UNREACHABLE, text, own, since_ns=observer.report.reported_ns)
    witness = _find_witness(node, evidence, leadership)
    contact = None if witness is None else evidence.contacts(witness).get(node)
    role = _own_role(valid)
    if valid is not None and _is_isolated(node, valid, contact, evidence, leadership):
        text = "has no leader although the others have one"
        return _member(node, Reachability.PARTITIONED, text, own, role, _isolated_since_ns(valid, contact, evidence))
    if not leadership.exists and _is_still_cut_off(node, evidence):
        return _member(node, Reachability.PARTITIONED, "is running, but is still cut off", own, role)
    if contact is not None and witness is not None:
        if contact.is_lost:
            return _member_without_contact(node, evidence, witness, contact)
        valid_ns = evidence.valid[witness].valid_ns + evidence.paced(_CONTACT_AGE_NS)
        is_fresh = (contact.contact_ns or 0) >= evidence.now_ns - valid_ns
        if (
            is_fresh
            and (contact.contact_ns or 0) >= _gone_since_ns(node, evidence)
            and _is_steady(node, witness, contact, evidence, leadership)
        ):
            role = Role.FOLLOWER if valid is None and witness == leadership.leader else role
            return _member(node, Reachability.REACHABLE, f"responds to {witness}", contact.observation, role)
    if valid is not None:
        return _reporting_member(node, valid, evidence, leadership)
    return _silent_member(node, evidence, leadership)


def _unanswered_leader(node: str, evidence: Evidence, own: Observation | None) -> MemberHealth:
    """Assess a leader that gets no responses. With a single follower left, either end can be at fault."""
    text = "is leader, but gets no responses"
    if sum(observer.report.has_role(Role.FOLLOWER) for observer in evidence.valid.values()) < 2:
        return _member(node, Reachability.UNKNOWN, text, own, Role.LEADER)
    return _running_but_lost(node, evidence, text, own, Role.LEADER)


def _is_steady(node: str, witness: str, contact: PeerContact, evidence: Evidence, leadership: Leadership) -> bool:
    """Return False if the messages of a member can be its last ones, or those of a process that ends again at once."""
    status, before = evidence.status(node), evidence.state.health.members.get(node)
    if not evidence.capabilities.is_own_process:
        # A process knows no leader when it starts, and its next status comes seconds after it has found one.
        has_joined = status is not None and status.role is Role.FOLLOWER and (contact.contact_ns or 0) > status.at_ns
        return (has_joined and witness == leadership.leader) or not evidence.has_no_leader(node)
    if status is not None:
        return bool(status.has_leader) and status.term == leadership.term
    is_refused = node in evidence.observers and evidence.observers[node].is_refused
    # Links are counted only from the third measurement on.
    may_lack_link = evidence.missing_links(witness) or (is_refused and len(evidence.measurements(witness)) < 3)
    return not ((is_refused or (before is not None and before.is_lost)) and may_lack_link)


def _own_role(valid: ObserverState | None) -> Role:
    """Return the role that a member reports. Only the leader of the cluster is called leader."""
    role = Role.UNKNOWN if valid is None or valid.report.role is None else valid.report.role.value
    return Role.UNKNOWN if role is Role.LEADER else role


def _latest_report(evidence: Evidence) -> Observation | None:
    latest = max(evidence.valid.values(), key=lambda observer: observer.report.reported_ns, default=None)
    return None if latest is None else latest.report.last_report


def _gone_since_ns(node: str, evidence: Evidence) -> int:
    """Return since when the member may be gone, so that only a later message of it shows that it runs."""
    observer = evidence.observers.get(node)
    if observer is None or node in evidence.valid or evidence.measurements(node):
        return 0
    return (observer.traffic.last_ns or 0) + observer.capabilities.status_period_ns


def _find_witness(node: str, evidence: Evidence, leadership: Leadership) -> str | None:
    """Return the member whose report shows whether `node` responds: the leader, or without one, any other.

    A member that reaches no majority may be the one that is cut off. Its report counts only for peers that do not
    report to the monitor either.
    """
    if leadership.leader in evidence.valid:
        return None if leadership.gets_no_responses else leadership.leader
    if leadership.exists or node in evidence.valid or node not in evidence.observers:
        return None
    return next((other for other in evidence.valid if node in evidence.contacts(other)), None)


def _find_link_witness(evidence: Evidence) -> str | None:
    """Return a member with metrics, if each of those lacks as many links as there are members without metrics."""
    measured = [node for node in evidence.observers if evidence.measurements(node)]
    absent = sum(member.is_started and node not in measured for node, member in evidence.state.members.items())
    return measured[0] if measured and all(evidence.missing_links(node) >= absent for node in measured) else None


def _member_without_contact(node: str, evidence: Evidence, witness: str, contact: PeerContact) -> MemberHealth:
    """Assess a member that does not respond to its witness."""
    observer, shown_by = evidence.valid.get(node), contact.observation
    lost_ns, text = shown_by.received_ns - contact.silent_ns, f"does not respond to {witness}"
    if observer is None:
        known = evidence.observers.get(node)
        if known is not None and known.traffic.last_ns and not evidence.measurements(node):
            # A new leader only knows about its own term.
            lost_ns = min(lost_ns, max(known.traffic.last_ns, contact.contact_ns or 0))
        return _member(node, Reachability.UNREACHABLE, text, shown_by, since_ns=lost_ns)
    # After a pause, its first reports can come before the leader's report that it responds again.
    is_back = shown_by.received_ns < (observer.freshness.steady_ns or 0) + NS
    has_run = observer.report.reported_ns > lost_ns + evidence.capabilities.contact_timeout_ns
    if contact.silent_ns < evidence.cut_off_ns or is_back or observer.connection.opened_ns is None or not has_run:
        text = f"is running, but has not responded to {witness} recently"
        return _member(node, Reachability.UNKNOWN, text, shown_by, _own_role(observer), lost_ns)
    member = _running_but_lost(node, evidence, f"is running, but {text}", shown_by, _own_role(observer))
    return replace(member, since_ns=lost_ns)


def _running_but_lost(
    node: str, evidence: Evidence, text: str, shown_by: Observation | None, role: Role
) -> MemberHealth:
    """Return a member that reports to the monitor, but takes no part.

    If it measures its links, and has them all and a leader, it is not partitioned: it hangs, mostly on its disk.
    """
    is_cut_off = (
        not evidence.capabilities.reports_measurements or evidence.has_no_leader(node) or evidence.is_cut_off(node)
    )
    rises = evidence.state.writes.rises
    reachability = Reachability.PARTITIONED if is_cut_off else Reachability.UNREACHABLE
    return _member(node, reachability, text, shown_by, role, rises[-1].at_ns if rises and role is Role.LEADER else None)


def _is_isolated(
    node: str, observer: ObserverState, contact: PeerContact | None, evidence: Evidence, leadership: Leadership
) -> bool:
    """Return whether a member has stayed without a leader while a majority had one."""
    role, is_own_process = observer.report.role, observer.capabilities.is_own_process
    if role is None or role.value is not Role.CANDIDATE:
        return False
    # The leader also gets the requests for votes of a member that receives nothing, if it counts all messages.
    if contact is not None and contact.is_lost is False and not is_own_process:
        return False
    reported_ns, timeout_ns = observer.report.reported_ns, evidence.capabilities.contact_timeout_ns
    led_since_ns = sorted(
        max(known.at_ns for known in (observer.report.role, observer.report.term) if known is not None)
        for other, observer in evidence.valid.items()
        if other in evidence.voters and other != node and not evidence.has_no_leader(other)
    )
    # If the others ended their election only shortly before its last report, it may have taken part.
    is_led = len(led_since_ns) >= evidence.quorum and led_since_ns[evidence.quorum - 1] < reported_ns - NS
    is_left_out = (leadership.exists and is_led) or _has_missed_writes(observer, evidence)
    return is_left_out and reported_ns - role.at_ns >= timeout_ns


def _isolated_since_ns(observer: ObserverState, contact: PeerContact | None, evidence: Evidence) -> int:
    since_ns = observer.report.role.at_ns if observer.report.role else evidence.now_ns
    if contact is not None and contact.is_lost:
        since_ns = min(since_ns, contact.observation.received_ns - contact.silent_ns)
    # While nobody had a leader, its role said nothing about this member.
    shared = (outage for outage in evidence.state.outages[-1:] if outage.is_leaderless and outage.is_proved)
    return max([since_ns, *(outage.lasted_ns - _PEERS_REPORT_NS for outage in shared)])


def _is_still_cut_off(node: str, evidence: Evidence) -> bool:
    """Return whether a partitioned member's own reports show that this lasts. Without a leader, no others can."""
    before = evidence.state.health.members.get(node)
    if before is None or before.reachability is not Reachability.PARTITIONED or not evidence.has_no_leader(node):
        return False
    if evidence.capabilities.reports_measurements:
        return evidence.is_cut_off(node)
    return {contact.is_lost for contact in evidence.contacts(node).values()} == {True}


def _has_missed_writes(observer: ObserverState, evidence: Evidence) -> bool:
    """Return whether the others have lately committed writes while this member stayed a candidate, and got none.

    Without PreVote, a member that receives nothing deposes each leader before a report can show that leader.
    """
    statuses = observer.report.statuses
    stuck = list(
        takewhile(
            lambda status: status.role is Role.CANDIDATE and status.commit_index == statuses[-1].commit_index,
            reversed(statuses),
        )
    )
    return bool(stuck) and any(
        stuck[-1].at_ns <= rise.after_ns and NS < stuck[0].after_ns - rise.at_ns <= observer.valid_ns
        for rise in evidence.state.writes.rises
    )


def _reporting_member(node: str, observer: ObserverState, evidence: Evidence, leadership: Leadership) -> MemberHealth:
    """Assess a member that only its own server reports on."""
    report, role, own = observer.report, _own_role(observer), observer.report.last_report
    if evidence.has_no_leader(node):
        return _member(node, Reachability.UNKNOWN, "is running, but has no leader", own, role)
    leader = evidence.valid.get(leadership.leader or "")
    led_ns = 0 if leader is None or leader.report.role is None else leader.report.role.at_ns
    if report.has_role(Role.LEADER):
        stopped = [other for other, observer in evidence.observers.items() if is_reported_stopped(observer)]
        if evidence.lacks_quorum_without(len(evidence.voters.intersection(stopped))):
            return _member(node, Reachability.REACHABLE, "reports that it is running", own, role)
        # Its report came after that of the new leader, so it does not just come from before the election.
        is_deposed = leader is not None and (report.present_term or 0) < (leadership.term or 0)
        if is_deposed and evidence.is_running(node, report.reported_ns - NS // 2) and report.reported_ns > led_ns + NS:
            return _running_but_lost(node, evidence, "is not participating in the leader's term", own, role)
        return _member(node, Reachability.UNKNOWN, "claims leadership, which is not confirmed", own)
    status = evidence.status(node)
    if observer.capabilities.is_own_process:
        # Its connections to the leader carry messages both ways or not at all.
        is_following = status is not None and (status.leader, status.term) == (leadership.leader, leadership.term)
    else:
        # A follower that still gets heartbeats may be unable to send. Only the leader knows, if it reports that.
        is_following = leader is not None and (
            leader.report.contacts is None
            or (
                evidence.now_ns - led_ns > leader.valid_ns
                and all(contact.is_lost is None for contact in evidence.contacts(leader.node or "").values())
            )
        )
    if is_following or leadership.exists is False or leadership.gets_no_responses:
        return _member(node, Reachability.REACHABLE, "reports that it is running", own, role)
    return _member(
        node, Reachability.UNKNOWN, "is running. It is unknown whether the leader gets its responses", own, role
    )


def _silent_member(node: str, evidence: Evidence, leadership: Leadership) -> MemberHealth:
    """Assess a member without a valid status, about which no witness reports."""
    observer, latest = evidence.observers.get(node), _latest_report(evidence)
    if not evidence.state.members[node].is_started and latest is not None:
        since_ns = member_since_ns(evidence.state, node)
        return _member(node, Reachability.UNREACHABLE, "was added, but has not been started", latest, since_ns=since_ns)
    if observer is not None and evidence.measurements(node):
        text = "is running, but its status times out" if observer.report.timed_out else "has not sent its last status"
        return _member(node, Reachability.UNKNOWN, text, observer.report.measured)
    last_ns = None if observer is None else observer.traffic.last_ns
    if observer is not None and (witness := _find_link_witness(evidence)) is not None:
        shown_by = evidence.observers[witness].report.measured
        text = "responds neither to the monitor nor to its peers"
        return _member(node, Reachability.UNREACHABLE, text, shown_by, since_ns=last_ns)
    if observer is not None and observer.is_refused and _is_probably_stopped(observer, evidence, leadership):
        return _member(node, Reachability.UNREACHABLE, "refuses connections", latest, since_ns=last_ns)
    if observer is not None and _is_silent_old_leader(observer, evidence, leadership):
        text = "stopped reporting, and was replaced as leader"
        return _member(node, Reachability.UNREACHABLE, text, latest, since_ns=last_ns)
    if evidence.has_joined(node, evidence.cut_off_ns):
        return _member(node, Reachability.UNKNOWN, "was added. There is no report about it yet", None)
    if evidence.is_connecting(node):
        return _member(node, Reachability.UNKNOWN, "has not reported yet: the monitor is still connecting", None)
    return _member(node, Reachability.UNKNOWN, "does not report to the monitor, and no peer reports on it", None)


def _is_silent_old_leader(observer: ObserverState, evidence: Evidence, leadership: Leadership) -> bool:
    """Return whether the monitor and the followers lost a leader at about the same time.

    A new Go leader does not report on a frozen peer until its first request times out, after two more statuses.
    """
    silent_ns = evidence.now_ns - (observer.traffic.last_ns or 0)
    is_replaced = observer.report.has_role(Role.LEADER) and leadership.leader is not None
    return is_replaced and observer.valid_ns < silent_ns <= 4 * observer.valid_ns


def _is_probably_stopped(observer: ObserverState, evidence: Evidence, leadership: Leadership) -> bool:
    """Return whether more than the monitor's own connection shows that a member which refuses it is down."""
    refused_ns = evidence.now_ns - (observer.connection.since_ns or 0)
    if member_since_ns(evidence.state, observer.node or "") > (observer.connection.since_ns or 0) + NS:
        return False  # it was added again since
    is_replaced = any(
        (other_observer.report.present_term or 0) > (observer.report.present_term or 0)
        for other_observer in evidence.valid.values()
    )
    if not observer.capabilities.is_own_process:
        # A gateway can be down without its node. It is retried rarely, so an old refusal proves nothing.
        return is_replaced and refused_ns <= observer.valid_ns
    if is_replaced and observer.report.has_role(Role.LEADER):
        return True
    if observer.node in (refusing := refusing_majority(evidence)) or len(refusing) == len(evidence.voters):
        return True
    # If no peer reports on it, a process that has ended is by far the most likely cause.
    has_witness = leadership.exists and any(map(evidence.measurements, evidence.observers))
    is_lasting = refused_ns > evidence.paced(_PEERS_REPORT_NS)
    return not (has_witness or observer.is_tunnel_in_doubt) and bool(evidence.valid) and is_lasting
