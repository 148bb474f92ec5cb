"""Who is the leader? This is the only place that decides it."""

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from msgspec import Struct

from helios_desktop.core.cluster.health.commits import has_committed_since, have_commits_ended, is_commit_overdue
from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.unresponsive import silent_servers
from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, ObserverState
from helios_desktop.core.model.member_report import MemberReport, Role
from helios_protocol.timestamps import NS, EpochNs

ELECTION_NS: Final = 10 * NS
"""A follower notices by then that its leader is gone. In our runs, a Go follower took up to 8 s."""


class Leadership(Struct, frozen=True, gc=False):
    """Whether the cluster has a leader, and which.

    Attributes:
        exists: False only if so many members have no leader that the rest cannot have one; None if unknown.
        leader: The leader's id. It can be None although `exists` is True, because not all followers name their leader
            (wire.md §4).
        term: The leader's term, if known.
        gets_no_responses: A majority follows the leader, but their responses are lost, so that nothing can be
            committed.
    """

    exists: bool | None = None
    leader: str | None = None
    term: int | None = None
    gets_no_responses: bool = False


def find_leadership(evidence: Evidence) -> Leadership:
    """Determine from the members' reports whether the cluster has a leader, which member it is, and its term.

    Members that claim to lead are tried from the highest term down. The first that was not deposed and may be able
    to commit is chosen. If it cannot commit but a majority follows in its term, a leader exists, and is named only
    with `gets_no_responses`. Otherwise the followers' reports decide; `exists` is None if they are insufficient.
    """
    voters = {node: observer for node, observer in evidence.valid_observers.items() if node in evidence.voters}
    leaderless = set(filter(evidence.has_no_leader, voters))
    for claim in _claims(voters, evidence):
        is_deposed = _is_deposed(claim, leaderless, evidence)
        if not is_deposed and evidence.can_commit(claim.node) is not False:
            return Leadership(True, claim.node, voters[claim.node].report.present_term)

        followers = {node for node, other in voters.items() if _term(other) == claim.term and is_steady_follower(other)}
        is_cut_off = evidence.can_commit(claim.node, evidence.cut_off_ns) is False
        if not is_deposed and len(followers) + 1 >= evidence.quorum:
            if is_cut_off and _are_responses_overdue(claim, followers, evidence):
                return Leadership(True, claim.node, claim.term or None, gets_no_responses=True)
            return Leadership(True, None, claim.term or None)
        if is_cut_off:
            leaderless |= {claim.node, *followers}  # nothing that it accepts is committed

    return _by_followers(voters, leaderless, evidence)


class _Claim(NamedTuple):
    """A voter's report that it leads."""

    term: int
    at_ns: EpochNs
    node: str


def _claims(voters: Mapping[str, ObserverState], evidence: Evidence) -> list[_Claim]:
    """Return the claims to lead, the most credible first."""
    # A member that became leader without naming its term is in the latest one.
    latest_term = evidence.state.term or 0
    reports = {node: observer.report for node, observer in voters.items() if observer.report.has_role(Role.LEADER)}
    claims = (_Claim(report.present_term or latest_term, report.reported_ns, node) for node, report in reports.items())

    # In a split brain, the known leader stays. Otherwise each status would be a change of the leader.
    last_leader = evidence.state.health.leader
    return sorted(claims, key=lambda claim: (claim.term, claim.node == last_leader, claim), reverse=True)


def _is_deposed(claim: _Claim, leaderless: Collection[str], evidence: Evidence) -> bool:
    """Return whether too many voters have left the claim's term or lost their leader since, or another has led."""
    in_later_term = _count_later(claim.term, evidence)
    without_leader = sum(evidence.valid_observers[node].report.reported_ns > claim.at_ns for node in leaderless)
    is_deserted = evidence.lacks_quorum_without(max(in_later_term, without_leader))
    return is_deserted or _is_replaced(claim.node, claim.term, evidence)


def _are_responses_overdue(claim: _Claim, followers: Collection[str], evidence: Evidence) -> bool:
    """Return whether the leader should have had responses from a majority by now."""
    advances = evidence.state.writes.advances
    if advances and evidence.now_ns - advances[-1].at_ns <= evidence.cut_off_ns:
        return False  # while a leader commits, a majority responds

    # A follower that has just come back had no time to respond.
    due_ns = claim.at_ns - evidence.capabilities.contact_timeout_ns
    running_followers = sum(evidence.is_running(node, due_ns) for node in followers)
    return running_followers + 1 >= evidence.quorum


def _by_followers(voters: Mapping[str, ObserverState], leaderless: Collection[str], evidence: Evidence) -> Leadership:
    """Return what the followers show, if no member credibly reports that it leads."""
    leadership = _find_named_leader(evidence)
    if leadership is not None and not evidence.lacks_quorum_without(_count_later(leadership.term or 0, evidence)):
        return leadership

    report_times_by_term: dict[int, list[int]] = {}
    for node, observer in voters.items():
        if node not in leaderless and is_steady_follower(observer) and not observer.capabilities.names_leader:
            report_times_by_term.setdefault(_term(observer), []).append(observer.report.reported_ns)
    for term, reported_ns in report_times_by_term.items():
        # Without heartbeats, they would have become candidates.
        if len(reported_ns) >= evidence.quorum:
            return Leadership(True, _find_earlier_leader(term, max(reported_ns), evidence), term or None)

    if evidence.lacks_quorum_without(len(leaderless) + len(stopped_voters(evidence))):
        return Leadership(exists=False)
    return Leadership(exists=None)


def stopped_voters(evidence: Evidence) -> frozenset[str]:
    """Return the voters whose connected servers report that they are stopped."""
    return evidence.voters & {node for node, observer in evidence.observers.items() if is_reported_stopped(observer)}


def is_reported_stopped(observer: ObserverState) -> bool:
    """Return whether a connected server reports that its member is stopped."""
    return observer.report.stopped is not None and observer.connection.opened_ns is not None


def find_elections(state: ClusterState, since_ns: EpochNs) -> list[LeadershipSpan]:
    """Return the first span of each leader whose election was seen after `since_ns`, oldest first.

    The spans are from `state.leaderships`.
    """
    return [span for span in state.leaderships if span.elected_ns == span.since_ns > since_ns]


def election_time_ns(state: ClusterState, span: LeadershipSpan) -> EpochNs | None:
    """Return when the leader of `span`, one of `state.leaderships`, was elected.

    The result is None if the election was not seen, or was only noticed at the end of a period without any status.
    """
    elected_ns = span.elected_ns
    ends_ns = (blind.until_ns for blind in state.blind_spans[-20:])
    return None if elected_ns in ends_ns else elected_ns


def _term(observer: ObserverState) -> int:
    return observer.report.present_term or 0


def _count_later(term: int, evidence: Evidence) -> int:
    """Return how many voters are in a later term. They never follow the leader of `term` again.

    Without reports on peers, nothing else would refute that leader once such a voter has fallen silent.
    """
    observers = evidence.valid_observers if evidence.has_peer_reports else evidence.observers
    terms = (_term(observer) for node, observer in observers.items() if node in evidence.voters)
    return sum(0 < term < other <= (evidence.state.term or other) for other in terms)


def _is_replaced(node: str, term: int, evidence: Evidence) -> bool:
    """Return whether another member was leader in a later term. The old leader may never learn that."""
    last = evidence.last_leadership
    if last is None or last.leader == node:
        return False
    is_later_term = term < (last.term or 0) <= (evidence.state.term or 0)
    return is_later_term and evidence.can_commit(node) is not True and len(evidence.voters) > 1


def _find_named_leader(evidence: Evidence) -> Leadership | None:
    """Return the leader that followers name, unless it denies that or may be lost."""
    leadership: Leadership | None = None
    for node, observer in evidence.valid_observers.items():
        status = evidence.status(node)
        if status is None or status.leader in (None, node) or status.term != observer.report.present_term:
            continue

        leader = status.leader or ""
        term = status.term or 0
        is_later = leadership is None or (leadership.term or 0) < term
        is_possible = _may_lead(leader, status.term, status.at_ns, evidence) and _has_contact(leader, node, evidence)
        if is_later and is_possible and not _is_replaced(leader, term, evidence):
            leadership = Leadership(True, leader, status.term)
    return leadership


def _has_contact(leader: str, follower: str, evidence: Evidence) -> bool:
    """Return whether a follower had contact with its leader later than the monitor, as far as it reports that.

    It goes on naming a dead leader until its election timeout, which can be many seconds.
    """
    contact = evidence.contacts(follower).get(leader)
    observer = evidence.observers.get(leader)
    if contact is None or leader in evidence.valid_observers:
        return True

    last_ns = 0
    if observer is not None and not evidence.measurements(leader):
        last_ns = observer.traffic.last_ns or 0
    return contact.is_lost is False and (contact.contact_ns or 0) > last_ns + evidence.capabilities.status_period_ns


def _find_earlier_leader(term: int, reported_ns: int, evidence: Evidence) -> str | None:
    """Return the leader of a term by earlier reports, since a term has only one; None if it no longer leads.

    `reported_ns` is when a follower last reported that the term continues.
    """
    last = evidence.last_leadership
    if last is None or last.term != term or last.leader in evidence.valid_observers:
        return None

    observer = evidence.observers.get(last.leader)
    advances = evidence.state.writes.advances
    if observer is not None and observer.freshness.last_status_ns is not None:
        # It may have ended together with its statuses, unless it has committed since, or is still followed much later.
        due_ns = observer.freshness.last_status_ns + observer.capabilities.status_period_ns
        if reported_ns < due_ns + ELECTION_NS and all(advance.after_ns < due_ns for advance in advances):
            return None
    return last.leader if _may_lead(last.leader, term, reported_ns, evidence) else None


def _may_lead(leader: str, term: int | None, reported_ns: int, evidence: Evidence) -> bool:
    """Return whether a member that does not report that it leads may do so, as others reported at `reported_ns`."""
    if leader not in evidence.voters:
        return False

    observer = evidence.observers.get(leader) or silent_servers(evidence).get(leader)
    if observer is None or (observer.is_excused and leader not in evidence.valid_observers):
        # A follower can go on naming a dead leader for ever.
        return evidence.has_peer_reports or not have_commits_ended(evidence)
    if leader in evidence.valid_observers:
        has_denied = observer.report.has_role(Role.FOLLOWER) and _term(observer) >= (term or 0)
        return observer.report.reported_ns < reported_ns and not (has_denied or _has_resigned(leader, term, evidence))
    if is_reported_stopped(observer):
        return False

    if not evidence.has_peer_reports:
        # An election that it has won since its last report counts like a commit.
        terms = filter(None, (other.report.term for other in evidence.valid_observers.values()))
        elected_ns = max((fact.at_ns for fact in terms if _term(observer) < fact.value == term), default=0)
        has_committed = has_committed_since(evidence, _status_missing_ns(observer)) and not is_commit_overdue(evidence)
        return has_committed or evidence.now_ns - elected_ns <= evidence.cut_off_ns

    # If the member stopped together with its server, the others notice that soon.
    has_ended = observer.is_refused or observer.report.stopped is not None
    return not has_ended or reported_ns > (observer.traffic.last_ns or 0) + evidence.capabilities.contact_timeout_ns


def _status_missing_ns(observer: ObserverState) -> int:
    """Return since when a member has not reported, whatever else its server still sends."""
    last_ns = observer.freshness.last_status_ns
    if last_ns is None:
        return observer.gone_ns
    return min(observer.gone_ns, last_ns + observer.capabilities.status_period_ns)


def _has_resigned(leader: str, term: int | None, evidence: Evidence) -> bool:
    """Return whether a member has led this term, and has had no leader since. Its followers learn that later."""
    last = evidence.last_leadership
    role = evidence.valid_observers[leader].report.role
    if last is None or role is None or (last.leader, last.term) != (leader, term):
        return False
    return role.value is Role.CANDIDATE and role.at_ns > last.since_ns


def settled_since_ns(report: MemberReport) -> EpochNs:
    """Return since when a member has had both its role and its term. The report must have at least one of them."""
    return max(fact.at_ns for fact in (report.role, report.term) if fact is not None)


def is_steady_follower(observer: ObserverState, timeout_ns: int = NS) -> bool:
    """Return whether the member has been a follower in one term for at least `timeout_ns`, an election timeout.

    The observer must have reported a role or a term, as all in `Evidence.valid_observers` have.
    """
    report = observer.report
    return report.has_role(Role.FOLLOWER) and report.reported_ns - settled_since_ns(report) >= timeout_ns
