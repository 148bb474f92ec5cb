"""Determine the cluster leader. Single source of truth for leadership."""

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from msgspec import Struct

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan
from helios_desktop.core.diagnosis.health.commits import has_committed_since, have_commits_ended, is_commit_overdue
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.unresponsive import silent_servers
from helios_desktop.core.model.member_report import MemberReport, Role
from helios_protocol.timestamps import NS, EpochNs

ELECTION_NS: Final = 10 * NS
"""Maximum time for a follower to detect leader loss. The Go implementation of Helios took up to 8 s in our tests."""


class Leadership(Struct, frozen=True, gc=False):
    """Result of leader detection.

    Attributes:
        exists: Whether there is a leader, or None if unknown. False only if so many members are leaderless that the
            rest cannot form a quorum.
        leader: The leader's ID. May be None even if `exists` is True, because not all followers report their leader
            (wire.md §4).
        term: The leader's term, if known.
        gets_no_responses: Whether a majority follows the leader but their responses are lost, so nothing commits.
    """

    exists: bool | None = None
    leader: str | None = None
    term: int | None = None
    gets_no_responses: bool = False


def find_leadership(evidence: Evidence) -> Leadership:
    """Determine the cluster's leader and term from the members' reports.

    Members that claim to be leader are checked first, highest term first. A claim is accepted unless the member has
    been deposed or is known to be unable to commit.

    The reports conflict if the member cannot commit, yet enough followers for a quorum still appear to receive
    heartbeats in its term. The result then says that a leader exists, but does not name it. Once the followers'
    responses are overdue, the member is named as a leader that gets no responses.

    If no claim holds, leadership is inferred from the followers' reports, and may be unknown.
    """
    voters = {node: observer for node, observer in evidence.valid_observers.items() if node in evidence.voters}
    leaderless = set(filter(evidence.has_no_leader, voters))
    for claim in _claims(voters, evidence):
        is_deposed = _is_deposed(claim, leaderless, evidence)
        if not is_deposed and evidence.can_commit(claim.node) is not False:
            return Leadership(True, claim.node, voters[claim.node].report.latest_term)

        followers = {node for node, other in voters.items() if _term(other) == claim.term and is_steady_follower(other)}
        is_cut_off = evidence.can_commit(claim.node, evidence.cut_off_ns) is False
        if not is_deposed and len(followers) + 1 >= evidence.quorum:
            if is_cut_off and _are_responses_overdue(claim, followers, evidence):
                return Leadership(True, claim.node, claim.term or None, gets_no_responses=True)
            return Leadership(True, None, claim.term or None)
        if is_cut_off:
            leaderless |= {claim.node, *followers}  # this leader cannot commit

    return _by_followers(voters, leaderless, evidence)


class _Claim(NamedTuple):
    """A voter's claim to be the leader."""

    term: int
    at_ns: EpochNs
    node: str


def _claims(voters: Mapping[str, ObserverState], evidence: Evidence) -> list[_Claim]:
    """Return a claim for each voter that reports the leader role, highest term first.

    Within a term, the currently recognized leader comes first, followed by the most recent claims.
    """
    # Assume the latest term for a leader that has not reported its own.
    latest_term = evidence.state.term or 0
    reports = {node: observer.report for node, observer in voters.items() if observer.report.has_role(Role.LEADER)}
    claims = (_Claim(report.latest_term or latest_term, report.reported_ns, node) for node, report in reports.items())

    # During a split brain, prefer the current leader. Otherwise, every status would look like a leader change.
    last_leader = evidence.state.health.leader
    return sorted(claims, key=lambda claim: (claim.term, claim.node == last_leader, claim), reverse=True)


def _is_deposed(claim: _Claim, leaderless: Collection[str], evidence: Evidence) -> bool:
    """Return whether a member that claims to be leader has been deposed.

    True if another member has been leader in a later term, or is named as such. Also true if the member has lost its
    quorum because voters have become leaderless or moved to a later term.
    """
    in_later_term = _count_later(claim.term, evidence)
    without_leader = sum(evidence.valid_observers[node].report.reported_ns > claim.at_ns for node in leaderless)
    is_deserted = evidence.lacks_quorum_without(max(in_later_term, without_leader))
    return is_deserted or _has_named_successor(claim, evidence) or _is_replaced(claim.node, claim.term, evidence)


def _has_named_successor(claim: _Claim, evidence: Evidence) -> bool:
    """Return whether a member follows another leader in a later term, and the claimant is not known to commit.

    The protocol does not promise that a leader steps down when it is cut off.
    """
    statuses = filter(None, map(evidence.status, evidence.valid_observers))
    terms = (status.term or 0 for status in statuses if status.leader not in (None, claim.node))
    is_named = any(claim.term < term <= (evidence.state.term or 0) for term in terms)
    return is_named and evidence.can_commit(claim.node) is not True


def _are_responses_overdue(claim: _Claim, followers: Collection[str], evidence: Evidence) -> bool:
    """Return whether the leader's followers have had enough time to respond, yet nothing is being committed.

    A commit within the partition timeout (`evidence.cut_off_ns`) shows that a majority does respond, so the result is
    False. Otherwise, it is True if the leader and its followers form a quorum. Followers that have only just recovered
    are not counted, because they have not had time to respond.
    """
    advances = evidence.state.writes.advances
    if advances and evidence.now_ns - advances[-1].at_ns <= evidence.cut_off_ns:
        return False  # recent commits imply that a majority responds

    # A follower that has just recovered has not had time to respond.
    due_ns = claim.at_ns - evidence.capabilities.contact_timeout_ns
    running_followers = sum(evidence.is_running(node, due_ns) for node in followers)
    return running_followers + 1 >= evidence.quorum


def _by_followers(voters: Mapping[str, ObserverState], leaderless: Collection[str], evidence: Evidence) -> Leadership:
    """Infer leadership from the followers' reports when there is no credible leadership claim."""
    leadership = _find_named_leader(evidence)
    if leadership is not None and not evidence.lacks_quorum_without(_count_later(leadership.term or 0, evidence)):
        return leadership

    report_times_by_term: dict[int, list[int]] = {}
    for node, observer in voters.items():
        if node not in leaderless and is_steady_follower(observer) and not observer.capabilities.names_leader:
            report_times_by_term.setdefault(_term(observer), []).append(observer.report.reported_ns)
    for term, reported_ns in report_times_by_term.items():
        # Without heartbeats, these followers would have become candidates.
        if len(reported_ns) >= evidence.quorum:
            return Leadership(True, _find_earlier_leader(term, max(reported_ns), evidence), term or None)

    if evidence.lacks_quorum_without(len(leaderless) + len(stopped_voters(evidence))):
        return Leadership(exists=False)
    return Leadership(exists=None)


def stopped_voters(evidence: Evidence) -> frozenset[str]:
    """Return the IDs of the voters that a connected server, such as a Helios gateway, reports as stopped."""
    return evidence.voters & {node for node, observer in evidence.observers.items() if is_reported_stopped(observer)}


def is_reported_stopped(observer: ObserverState) -> bool:
    """Return whether a connected server reports that its member is stopped.

    A gateway that runs as a separate process can keep responding after its node has stopped.
    """
    return observer.report.stopped is not None and observer.connection.opened_ns is not None


def find_elections(state: ClusterState, since_ns: EpochNs) -> list[LeadershipSpan]:
    """Return the elections that the monitor observed after `since_ns`, oldest first.

    Each election is represented by the period of leadership that it started.
    """
    return [span for span in state.leaderships if span.elected_ns == span.since_ns > since_ns]


def election_time_ns(state: ClusterState, span: LeadershipSpan) -> EpochNs | None:
    """Return the time of the election that started a period of leadership.

    Return None if the election was not observed, or was only detected at the end of a period without data.
    """
    elected_ns = span.elected_ns
    ends_ns = (no_data_span.until_ns for no_data_span in state.blind_spans[-20:])
    return None if elected_ns in ends_ns else elected_ns


def _term(observer: ObserverState) -> int:
    return observer.report.latest_term or 0


def _count_later(term: int, evidence: Evidence) -> int:
    """Count the voters that have moved past `term`, and will therefore never follow its leader again.

    If the servers do not report on their peers, voters with stale reports count too. Their last reported term is then
    the only evidence that the leader of `term` has been deposed.
    """
    observers = evidence.valid_observers if evidence.has_peer_reports else evidence.observers
    terms = (_term(observer) for node, observer in observers.items() if node in evidence.voters)
    return sum(0 < term < other <= (evidence.state.term or other) for other in terms)


def _is_replaced(node: str, term: int, evidence: Evidence) -> bool:
    """Return whether `node`, the leader of `term`, has been replaced by another member in a later term.

    A replaced leader keeps claiming leadership until it learns of the later term, which might never happen. The result
    is False if `node` is known to be still able to commit, or is the only voter.
    """
    last = evidence.last_leadership
    if last is None or last.leader == node:
        return False
    is_later_term = term < (last.term or 0) <= (evidence.state.term or 0)
    return is_later_term and evidence.can_commit(node) is not True and len(evidence.voters) > 1


def _find_named_leader(evidence: Evidence) -> Leadership | None:
    """Return the leader that the followers name in their statuses.

    A named member is ignored if it denies being leader or could be down. Returns None if no plausible leader is named.
    """
    leadership: Leadership | None = None
    for node, observer in evidence.valid_observers.items():
        status = evidence.status(node)
        if status is None or status.leader in (None, node) or status.term != observer.report.latest_term:
            continue

        leader = status.leader or ""
        term = status.term or 0
        is_later = leadership is None or (leadership.term or 0) < term
        is_possible = _may_lead(leader, status.term, status.at_ns, evidence) and _has_contact(leader, node, evidence)
        if is_later and is_possible and not _is_replaced(leader, term, evidence):
            leadership = Leadership(True, leader, status.term)
    return leadership


def _has_contact(leader: str, follower: str, evidence: Evidence) -> bool:
    """Return whether a follower's contact with the leader that it names suggests that the leader is still alive.

    The follower must have heard from the leader more recently than the monitor has, because followers keep reporting a
    dead leader until their election timeout, which can take many seconds. Returns True without comparing times if the
    leader itself is reporting, or if the follower reports no contact times.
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
    """Return the previously seen leader of `term`, or None if there is none or it is doubtful that it still leads.

    Some followers report their term but not their leader. Each term has at most one leader, so a leader seen earlier in
    that term must be the one that they follow. `reported_ns` is the time of their latest report.
    """
    last = evidence.last_leadership
    if last is None or last.term != term or last.leader in evidence.valid_observers:
        return None

    observer = evidence.observers.get(last.leader)
    advances = evidence.state.writes.advances
    if observer is not None and observer.freshness.last_status_ns is not None:
        # The leader may have died when its statuses stopped, unless it has committed since or still has followers much
        # later.
        due_ns = observer.freshness.last_status_ns + observer.capabilities.status_period_ns
        if reported_ns < due_ns + ELECTION_NS and all(advance.after_ns < due_ns for advance in advances):
            return None
    return last.leader if _may_lead(last.leader, term, reported_ns, evidence) else None


def _may_lead(leader: str, term: int | None, reported_ns: int, evidence: Evidence) -> bool:
    """Return whether it is plausible that `leader` leads in `term`, as its followers reported at `reported_ns`.

    Used when the member has made no credible leadership claim itself. Followers can keep reporting a leader that has
    died or stepped down. Their reports are therefore checked against the member's own reports, the monitor's connection
    to its server, and recent commits and elections.
    """
    if leader not in evidence.voters:
        return False

    observer = evidence.observers.get(leader) or silent_servers(evidence).get(leader)
    if observer is None or (observer.is_excused and leader not in evidence.valid_observers):
        # A follower may keep reporting a dead leader indefinitely.
        return evidence.has_peer_reports or not have_commits_ended(evidence)
    if leader in evidence.valid_observers:
        has_denied = observer.report.has_role(Role.FOLLOWER) and _term(observer) >= (term or 0)
        return observer.report.reported_ns < reported_ns and not (has_denied or _has_resigned(leader, term, evidence))
    if is_reported_stopped(observer):
        return False

    if not evidence.has_peer_reports:
        # Like a commit, an election won since the leader's last report shows that it is alive.
        terms = filter(None, (other.report.term for other in evidence.valid_observers.values()))
        elected_ns = max((fact.at_ns for fact in terms if _term(observer) < fact.value == term), default=0)
        has_committed = has_committed_since(evidence, _status_missing_ns(observer)) and not is_commit_overdue(evidence)
        return has_committed or evidence.now_ns - elected_ns <= evidence.cut_off_ns

    # If the member stopped along with its server, its peers notice within the contact timeout.
    has_ended = observer.is_refused or observer.report.stopped is not None
    return not has_ended or reported_ns > (observer.traffic.last_ns or 0) + evidence.capabilities.contact_timeout_ns


def _status_missing_ns(observer: ObserverState) -> int:
    """Return the time since which a member's status has been missing, or 0 if unknown.

    This is when the connection failed or the next status was due, whichever came first. Other messages that its server
    has sent since the last status do not postpone this time.
    """
    last_ns = observer.freshness.last_status_ns
    if last_ns is None:
        return observer.gone_ns
    return min(observer.gone_ns, last_ns + observer.capabilities.status_period_ns)


def _has_resigned(leader: str, term: int | None, evidence: Evidence) -> bool:
    """Return whether the leader of `term` has stepped down, which its followers may not have noticed yet."""
    last = evidence.last_leadership
    role = evidence.valid_observers[leader].report.role
    if last is None or role is None or (last.leader, last.term) != (leader, term):
        return False
    return role.value is Role.CANDIDATE and role.at_ns > last.since_ns


def settled_since_ns(report: MemberReport) -> EpochNs:
    """Return the time of the member's last role or term change. The report must contain a role or a term."""
    return max(fact.at_ns for fact in (report.role, report.term) if fact is not None)


def is_steady_follower(observer: ObserverState, timeout_ns: int = NS) -> bool:
    """Return whether the member appears to be receiving a leader's heartbeats.

    True if it has been a follower in the same term for an election timeout (`timeout_ns`). Without heartbeats, it would
    have become a candidate.

    The member must have reported a role or a term, as every member with a current report has.
    """
    report = observer.report
    return report.has_role(Role.FOLLOWER) and report.reported_ns - settled_since_ns(report) >= timeout_ns
