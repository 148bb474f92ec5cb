"""The health of a cluster at one point in time, and the reasons for it.

A statement about the present rests only on evidence that is still valid. Everything else is unknown. The rules answer
three questions in this order: who is the leader, who takes part, and what does that mean for writes?
"""

from collections.abc import Iterator, Mapping, Sequence
from enum import StrEnum
from itertools import pairwise
from types import MappingProxyType
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.evidence import CONTACT_NS, Contact, Evidence
from helios_desktop.core.cluster.problems import Problem, is_defragmenting
from helios_desktop.core.cluster.role_history import leaderless_since_ns, member_since_ns
from helios_desktop.core.cluster.state import (
    STALE_AFTER_NS,
    ClusterState,
    ObserverState,
    Role,
)
from helios_desktop.core.model.event import PROBLEMS, ConflictKind, DataLost, Disagreement
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.observation import RECEIVING, Cause, Observation, Phase
from helios_desktop.core.model.sentences import names_text, plural
from helios_desktop.core.model.timestamps import NS

SETTLED_NS: Final = 7 * NS
"""This long after an election, it is known what became of the old leader, and whether there is another election."""
CUT_OFF_NS: Final = 9 * NS
"""A peer that does not respond, but whose own gateway still reports, counts as slow until this time has passed."""
JOINING_NS: Final = 2 * NS
"""For this long after a member was added, no report about it is expected, and it does not affect the health."""
FLAPPING_NS: Final = 60 * NS
FLAPPING_ELECTIONS: Final = 3
"""This many changes of the leader within `FLAPPING_NS` are one condition: leadership is unstable."""
DATA_LOSS_NS: Final = 600 * NS
"""How long the health stays critical after a cluster came back with older data or none."""
HIGH_LAG: Final = 1_000
"""A lag of fewer entries is not worth mentioning."""
MAX_NAMES: Final = 4
"""The maximum number of members that are named in a sentence."""


class Health(StrEnum):
    """Degraded: writes work, but something needs attention. Critical: writes have stopped, or data may be lost."""

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    CRITICAL = "critical"
    UNKNOWN = "unknown"


class Reachability(StrEnum):
    """Whether a member takes part in the cluster.

    Unreachable: it does not respond. Partitioned: it does not take part either, but its process is known to run.
    """

    REACHABLE = "reachable"
    PARTITIONED = "partitioned"
    UNREACHABLE = "unreachable"
    UNKNOWN = "unknown"


LOST: Final = frozenset({Reachability.PARTITIONED, Reachability.UNREACHABLE})


class Reason(Struct, frozen=True, gc=False):
    """One reason for the health of the cluster.

    text:     a sentence that stays the same while the reason exists
    level:    HEALTHY if it shows that the cluster is healthy
    about:    the node that it is about, "" for the cluster
    at_ns:    when it was last reported; None if it follows only from missing messages
    age:      `at_ns` as text, like "updated 2 s ago"
    evidence: the observations that show it, most important first
    """

    text: str
    level: Health
    about: str = ""
    at_ns: int | None = None
    age: str = ""
    evidence: tuple[Observation, ...] = ()

    @property
    def whole(self) -> str:
        """The sentence with its age."""
        if not self.age:
            return self.text
        return f"{self.text.removesuffix('.')}, {self.age}."


class MemberHealth(Struct, frozen=True, gc=False):
    """What is known about one member at present.

    role:    never UNREACHABLE; a learner stays one while it is lost
    lost_ns: the last time at which a member that does not respond is known to have taken part
    is_started: False if it was added to the cluster, but has never run
    """

    id: str
    role: Role = Role.UNKNOWN
    reachability: Reachability = Reachability.UNKNOWN
    reason: Reason | None = None
    lost_ns: int | None = None
    is_started: bool = True


class ClusterHealth(Struct, frozen=True, gc=False):
    """What is known about the cluster at present.

    headline:   one line: what, and who
    detail:     sentences: what it means for writes
    has_leader: None if that is unknown; `leader` can be None although there is one
    tolerance:  how many more members can fail before writes stop; None if that is unknown
    reasons:    most severe first, then what is unknown, then the reasons for a healthy cluster
    duplicates: ids that two nodes claim
    problems:   what else needs attention, most important first
    """

    level: Health
    headline: str
    detail: str = ""
    has_leader: bool | None = None
    leader: str | None = None
    term: int | None = None
    tolerance: int | None = None
    members: Mapping[str, MemberHealth] = MappingProxyType({})
    reasons: tuple[Reason, ...] = ()
    duplicates: frozenset[str] = frozenset()
    problems: tuple[Problem, ...] = ()

    @property
    def text(self) -> str:
        """Headline and detail in one line."""
        return f"{self.headline}. {self.detail}" if self.detail else self.headline

    @property
    def is_quorum_lost(self) -> bool:
        """Whether so many members are lost that no leader can be elected."""
        voters = [member for member in self.members.values() if member.role is not Role.LEARNER]
        lost = sum(member.reachability in LOST for member in voters)
        return bool(voters) and len(voters) - lost < len(voters) // 2 + 1


def assess(state: ClusterState, now_ns: int | None = None) -> ClusterHealth:
    """Return the health of the cluster at `now_ns`, by default at the time of the state."""
    now_ns = state.now_ns if now_ns is None else now_ns
    if not state.voters:
        text = "Waiting for the first status."
        if any(observer.report.has_role(Role.LEARNER) for observer in state.observers.values()):
            text = "Only a learner reports, and it does not know the other members. Connect to a voting member."
        return ClusterHealth(Health.UNKNOWN, "Unknown", text)
    if is_state_old(state, now_ns):
        return ClusterHealth(Health.UNKNOWN, "Unknown", _last_status_text(state, now_ns))
    evidence = Evidence(state, now_ns)
    leadership = _find_leadership(evidence)
    members = {node: _assess_member(node, evidence, leadership) for node in sorted(state.members)}
    members |= {node: replace(members[node], role=Role.LEARNER) for node in state.members & state.learners}
    return _assess_cluster(evidence, leadership, members)


def is_state_old(state: ClusterState, now_ns: int) -> bool:
    """Return whether the state has not changed for so long, not even by a tick, that it must not look current."""
    return now_ns - state.now_ns > STALE_AFTER_NS


def lost_since_ns(member: MemberHealth, state: ClusterState) -> int | None:
    """Return since when a lost member has taken no part in the cluster; None if that is unknown."""
    incident = state.open_incidents.of_node(member.id)
    return member.lost_ns if incident is None else incident.since_ns


def loss_cause(member: MemberHealth, state: ClusterState) -> str:
    """Return why a member is lost, such as `stopped`; "" if it is not lost, or if that is its reachability."""
    incident = state.open_incidents.of_node(member.id) if member.reachability in LOST else None
    return "" if incident is None or incident.cause.value == member.reachability.value else incident.cause_text


def health_since_ns(health: ClusterHealth, state: ClusterState) -> int | None:
    """Return since when the cluster has been in this state, as far as it is known."""
    incidents = state.open_incidents
    if health.level is Health.UNKNOWN:
        if health.has_leader:
            return None  # it is unknown only for some members
        return max((one.last_report_ns for one in state.observers.values() if one.last_report_ns), default=None)
    if health.level is Health.HEALTHY:
        first_ns = state.leaderships[0].since_ns if state.leaderships else None
        ends = [incidents.ended_ns, first_ns, *(span.until_ns for span in state.blind_spans)]
        return max((at_ns for at_ns in ends if at_ns is not None), default=None)
    if health.has_leader is False and (since_ns := leaderless_since_ns(state)) is not None:
        return since_ns
    # The headline names the lost members, although leadership may have been unstable for longer.
    lost = [member for member in health.members.values() if member.reachability in LOST]
    begun = [lost_since_ns(member, state) for member in lost] or [
        one.since_ns for one in incidents.incidents if one.cause not in PROBLEMS
    ]
    if not begun and health.problems:
        begun = [one.since_ns for one in incidents.incidents if health.problems[0].is_of(one)]
    return min((at_ns for at_ns in begun if at_ns is not None), default=None)


# --- Who is the leader? -----------------------------------------------------------------------------------------------


class _Leadership(Struct, frozen=True, gc=False):
    """`leader` can be None although `exists` is True: followers of the Go gateway do not name it (wire.md §4).

    gets_no_responses: a majority follows the leader, but its RPCs get no response, so that nothing can be committed
    """

    exists: bool | None = None
    leader: str | None = None
    term: int | None = None
    gets_no_responses: bool = False


def _find_leadership(evidence: Evidence) -> _Leadership:
    """Return the leader of the latest term that a majority does not contradict."""
    claims = sorted(
        (observer.report.term or 0, observer.last_report_ns, node)
        for node, observer in evidence.valid.items()
        if observer.report.has_role(Role.LEADER)
    )
    without_leader = {node for node, observer in evidence.voters.items() if _knows_no_leader(observer)}
    for term, at_ns, node in reversed(claims):
        later = sum(
            (observer.report.term or 0) > term and not observer.report.has_role(Role.CANDIDATE)
            for observer in evidence.voters.values()
        )
        without = sum(evidence.voters[other].last_report_ns > at_ns for other in without_leader)
        if evidence.lacks_quorum_without(max(later, without)):
            continue
        if evidence.has_majority(node) is not False:
            return _Leadership(True, node, term or None)
        followers = {
            other
            for other, observer in evidence.valid.items()
            if observer.report.has_role(Role.FOLLOWER) and observer.report.term == term and _is_steady(observer)
        }
        if len(followers) + 1 >= evidence.quorum:
            # Until then it may only be slow, and while it commits, a majority responds.
            moved_ns = evidence.state.commit_moved_ns or 0
            gets_no_responses = (
                evidence.has_majority(node, CUT_OFF_NS) is False and evidence.now_ns - moved_ns > CUT_OFF_NS
            )
            return _Leadership(True, node if gets_no_responses else None, term or None, gets_no_responses)
        if evidence.has_majority(node, CUT_OFF_NS) is False:
            without_leader |= evidence.voters.keys() & {node, *followers}  # nothing that it accepts is committed
    named = _find_named_leader(evidence)
    if named is not None:
        return named
    terms: dict[int, list[int]] = {}
    for node, observer in evidence.voters.items():
        if node not in without_leader and observer.report.has_role(Role.FOLLOWER) and _is_steady(observer):
            terms.setdefault(observer.report.term or 0, []).append(observer.last_report_ns)
    for term, reported_ns in terms.items():
        # Without heartbeats, they would have become candidates.
        if len(reported_ns) >= evidence.quorum:
            return _Leadership(True, _find_earlier_leader(term, max(reported_ns), evidence), term or None)
    return _Leadership(False if evidence.lacks_quorum_without(len(without_leader)) else None)


def _find_named_leader(evidence: Evidence) -> _Leadership | None:
    """Return the leader that followers name, unless it denies that or is known to be lost."""
    found: _Leadership | None = None
    for observer in evidence.valid.values():
        status = observer.report.status
        if status is None or not observer.report.has_role(Role.FOLLOWER) or status.value.term != observer.report.term:
            continue
        leader = status.value.leader_id
        if leader is None or leader == observer.node:
            continue
        is_later = found is None or (found.term or 0) < (observer.report.term or 0)
        if is_later and _may_lead(leader, observer.report.term, status.at_ns, evidence):
            found = _Leadership(True, leader, observer.report.term)
    return found


def _find_earlier_leader(term: int, reported_ns: int, evidence: Evidence) -> str | None:
    """Return the leader of a term by earlier reports, since a term has only one; None if it no longer leads.

    reported_ns: when a follower last reported that the term continues
    """
    last = next((span for span in reversed(evidence.state.leaderships) if span.leader is not None), None)
    if last is None or last.leader is None or last.term != term or last.leader in evidence.valid:
        return None
    return last.leader if _may_lead(last.leader, term, reported_ns, evidence) else None


def _may_lead(leader: str, term: int | None, reported_ns: int, evidence: Evidence) -> bool:
    """Return whether a node that does not report that it leads may still do so, as others reported at `reported_ns`."""
    if leader not in evidence.state.members:
        return False
    observer = evidence.observers.get(leader)
    if observer is None:
        return True
    if leader in evidence.valid:
        return observer.last_report_ns < reported_ns and not observer.report.cannot_lead(term)
    # If the node stopped together with its gateway, the others notice that soon.
    return not observer.is_down or reported_ns > (observer.last_ns or 0) + CONTACT_NS


def _knows_no_leader(observer: ObserverState) -> bool:
    if observer.report.has_role(Role.CANDIDATE):
        return True
    return observer.report.status is not None and observer.report.status.value.leader == ""


def _is_steady(observer: ObserverState) -> bool:
    """Return whether the node has been a follower in one term for longer than an election timeout."""
    report = observer.report
    since_ns = max(known.at_ns for known in (report.role, report.term_source) if known is not None)
    return observer.last_report_ns - since_ns >= NS


# --- Who takes part? --------------------------------------------------------------------------------------------------


def _assess_member(node: str, evidence: Evidence, leadership: _Leadership) -> MemberHealth:
    observer, valid = evidence.observers.get(node), evidence.valid.get(node)
    role = Role.UNKNOWN if valid is None or valid.report.role is None else valid.report.role.value
    if node == leadership.leader and leadership.gets_no_responses:
        text = f"{node} is partitioned: it is leader, but gets no responses."
        reason = _reason(evidence, text, Health.CRITICAL, node, _last_report(observer))
        return MemberHealth(node, Role.LEADER, Reachability.PARTITIONED, reason)
    if node == leadership.leader:
        text = f"{node} is leader." if leadership.term is None else f"{node} is leader in term {leadership.term}."
        reason = _reason(evidence, text, Health.HEALTHY, node, _last_report(observer))
        return MemberHealth(node, Role.LEADER, Reachability.REACHABLE, reason)
    stopped_ns: int | None = None
    if observer is not None and observer.phase is Phase.BACKOFF and observer.cause is Cause.REFUSED:
        # A gateway can be down without its node.
        stopped_ns = (observer.since_ns or 0) if observer.is_member or _is_replaced(node, evidence) else None
    witness = _find_witness(node, evidence, leadership)
    contact = None if witness is None else evidence.contacts(witness).get(node)
    if (
        valid is not None
        and (contact is None or contact.is_lost is not False)
        and _is_isolated(valid, evidence, leadership)
    ):
        text = f"{node} is partitioned: it keeps starting elections that it does not win."
        reason = _reason(evidence, text, Health.DEGRADED, node, _last_report(observer))
        return MemberHealth(node, role, Reachability.PARTITIONED, reason, None if contact is None else contact.last_ns)
    if contact is not None and witness is not None:
        if contact.is_lost:
            return _lost_member(node, evidence, witness, contact)
        valid_since_ns = evidence.now_ns - evidence.valid[witness].valid_ns
        if contact.last_ns is not None and contact.last_ns >= max(valid_since_ns, stopped_ns or 0):
            text = f"{node} responds to {witness}."
            follower = Role.FOLLOWER if role is Role.UNKNOWN and witness == leadership.leader else role
            reason = _reason(evidence, text, Health.HEALTHY, node, contact.observation)
            return MemberHealth(node, follower, Reachability.REACHABLE, reason)
    if observer is not None and observer.report.has_role(Role.UNREACHABLE) and observer.phase in RECEIVING:
        text = f"{node} is stopped: its own gateway reports that."
        reason = _reason(evidence, text, Health.DEGRADED, node, _last_report(observer))
        return MemberHealth(node, Role.UNKNOWN, Reachability.UNREACHABLE, reason)
    if valid is not None:
        return _reporting_member(node, role, valid, evidence, leadership)
    return _silent_member(node, evidence, is_stopped=stopped_ns is not None)


def _silent_member(node: str, evidence: Evidence, *, is_stopped: bool) -> MemberHealth:
    """Assess a member without a valid report."""
    observer = evidence.observers.get(node)
    if observer is not None and observer.report.role is not None and is_defragmenting(observer, evidence.now_ns):
        text = f"{node} runs. It responds again when it has been defragmented."
        reason = _reason(evidence, text, Health.HEALTHY, node, observer.report.storage[-1].observation)
        return MemberHealth(node, observer.report.role.value, Reachability.REACHABLE, reason)
    if node in evidence.not_started:
        text = f"{node} was added, but has not been started."
        reason = _reason(evidence, text, Health.DEGRADED, node, evidence.not_started[node])
        return MemberHealth(node, Role.UNKNOWN, Reachability.UNREACHABLE, reason, is_started=False)
    if is_stopped:
        text = f"{node} is stopped: it refuses connections."
        return MemberHealth(node, Role.UNKNOWN, Reachability.UNREACHABLE, Reason(text, Health.DEGRADED, node))
    text = f"{node} is unknown: no valid report."
    if evidence.has_joined(node, CUT_OFF_NS):
        text = f"{node} was added. There is no report about it yet."
    return MemberHealth(node, Role.UNKNOWN, Reachability.UNKNOWN, Reason(text, Health.UNKNOWN, node))


def _find_witness(node: str, evidence: Evidence, leadership: _Leadership) -> str | None:
    """Return the node whose RPCs show whether `node` responds: the leader, or a node without a majority.

    A node that reaches no majority may be the one that is cut off. Its report counts only for peers whose own gateway
    has no valid report either.
    """
    if leadership.leader in evidence.valid:
        return None if leadership.gets_no_responses else leadership.leader
    if leadership.exists or node in evidence.valid or node not in evidence.observers:
        return None
    return next((other for other in evidence.valid if node in evidence.contacts(other)), None)


def _lost_member(node: str, evidence: Evidence, witness: str, contact: Contact) -> MemberHealth:
    observer, reported_ns = evidence.valid.get(node), contact.observation.received_ns
    lost_ns = reported_ns - contact.silent_ns
    # After a pause, its first reports can come before the leader's report that it responds again.
    is_back = observer is not None and (
        reported_ns < (observer.steady_ns or 0) + NS
        or evidence.now_ns - (observer.last_status_ns or 0) > observer.valid_ns
    )
    if observer is not None and (contact.silent_ns < CUT_OFF_NS or is_back):
        text = f"{node} runs, but has not responded to {witness} lately."
        reason = _reason(evidence, text, Health.UNKNOWN, node, contact.observation)
        own_role = Role.UNKNOWN if observer.report.role is None else observer.report.role.value
        return MemberHealth(node, own_role, Reachability.UNKNOWN, reason, lost_ns)
    is_running = observer is not None and observer.phase in RECEIVING and observer.last_report_ns > lost_ns + CONTACT_NS
    if observer is not None and is_running and _is_cut_off(observer):
        text = f"{node} is partitioned: its process runs, but it does not respond to {witness}."
        reason = _reason(evidence, text, Health.DEGRADED, node, contact.observation)
        own_role = Role.UNKNOWN if observer.report.role is None else observer.report.role.value
        return MemberHealth(node, own_role, Reachability.PARTITIONED, reason, lost_ns)
    text = f"{node} is unreachable: it does not respond to {witness}."
    if is_running:
        text = f"{node} is unreachable: its process runs, but it does not respond to {witness}. Its disk may hang."
    reason = _reason(evidence, text, Health.DEGRADED, node, contact.observation)
    return MemberHealth(node, Role.UNKNOWN, Reachability.UNREACHABLE, reason, lost_ns)


def _is_cut_off(observer: ObserverState) -> bool:
    """Return whether the reports of a member that does not respond to the others fit a partition.

    Without messages, an etcd member soon knows no leader, even if it was the leader itself. If it still reports one, it
    waits for its disk, or only its responses are lost.
    """
    return not observer.is_member or _knows_no_leader(observer)


def _is_isolated(observer: ObserverState, evidence: Evidence, leadership: _Leadership) -> bool:
    """Return whether a node stays a candidate although the others have a leader."""
    roles = [one.report.role for one in evidence.valid.values() if one.report.role is not None]
    candidates = [role for role in roles if role.value is Role.CANDIDATE]
    if (
        not leadership.exists
        or candidates != [observer.report.role]
        or observer.last_report_ns - candidates[0].at_ns < CONTACT_NS
    ):
        return False
    # If the others ended their election only after its last report, it may have taken part.
    return sum(role.at_ns < observer.last_report_ns for role in roles) - 1 >= evidence.quorum


def _reporting_member(
    node: str, role: Role, observer: ObserverState, evidence: Evidence, leadership: _Leadership
) -> MemberHealth:
    """Assess a member that only its own gateway reports on."""
    if role is Role.CANDIDATE:
        text = f"{node} is a candidate. Whether the others get its messages is unknown."
        reason = _reason(evidence, text, Health.UNKNOWN, node, _last_report(observer))
        return MemberHealth(node, role, Reachability.UNKNOWN, reason)
    if role is Role.LEADER and leadership.exists is False and evidence.has_majority(node, CUT_OFF_NS) is False:
        text = f"{node} is partitioned: it claims leadership, but gets no responses from a majority."
        reason = _reason(evidence, text, Health.CRITICAL, node, _last_report(observer))
        return MemberHealth(node, role, Reachability.PARTITIONED, reason, evidence.state.commit_moved_ns)
    leader = evidence.valid.get(leadership.leader or "")
    led_ns = None if leader is None or leader.report.role is None else leader.report.role.at_ns
    # Its report came after that of the new leader, so it does not just come from before the election.
    is_deposed = led_ns is not None and role is Role.LEADER and observer.last_report_ns > led_ns + NS
    is_deposed = is_deposed and (observer.report.term or 0) < (leadership.term or 0)
    if is_deposed and not _is_cut_off(observer):
        text = f"{node} runs, but still reports an earlier term. Its disk may be slow."
        return MemberHealth(node, reason=_reason(evidence, text, Health.UNKNOWN, node, _last_report(observer)))
    if is_deposed:
        text = f"{node} is partitioned: it takes no part in the term of the leader."
        reason = _reason(evidence, text, Health.DEGRADED, node, _last_report(observer))
        return MemberHealth(node, role, Reachability.PARTITIONED, reason)
    # Some gateways never report how the leader's RPCs go. Then a node's own status is used.
    is_leader_silent = leader is not None and (
        leader.report.peer_latency is None
        or (
            evidence.now_ns - (led_ns or 0) > leader.valid_ns
            and all(contact.is_lost is None for contact in evidence.contacts(leader.node or "").values())
        )
    )
    if leadership.exists is not False and not leadership.gets_no_responses and not is_leader_silent:
        # A follower that still gets heartbeats may be unable to send: only the leader knows.
        text = f"{node} runs. Whether the leader gets its responses is unknown."
        reason = _reason(evidence, text, Health.UNKNOWN, node, _last_report(observer))
        return MemberHealth(node, role, Reachability.UNKNOWN, reason)
    text = f"{node} reports that it runs."
    reason = _reason(evidence, text, Health.HEALTHY, node, _last_report(observer))
    return MemberHealth(node, role, Reachability.REACHABLE, reason)


def _is_replaced(node: str, evidence: Evidence) -> bool:
    """Return whether the others continue without a leader that refuses connections: its gateway alone may be down."""
    observer = evidence.observers[node]
    if evidence.now_ns - (observer.since_ns or 0) > observer.valid_ns:
        return False  # it was asked too long ago
    if member_since_ns(evidence.state, node) > (observer.since_ns or 0):
        return False  # it was added again since
    term = observer.report.term or 0
    return any((other.report.term or 0) > term for other in evidence.valid.values())


# --- What does it mean for writes? ------------------------------------------------------------------------------------


def _assess_cluster(evidence: Evidence, leadership: _Leadership, members: Mapping[str, MemberHealth]) -> ClusterHealth:
    voters = [member.reachability for member in members.values() if member.role is not Role.LEARNER]
    left = sum(reachability not in LOST for reachability in voters)
    most, least = (max(0, n - evidence.quorum) for n in (left, voters.count(Reachability.REACHABLE)))
    tolerance = most if most == least else None
    if left < evidence.quorum:
        leadership = _Leadership(False)
    if leadership.gets_no_responses:
        tolerance = 0  # writes are stopped
    reasons = [*_cluster_reasons(evidence, leadership), *(one.reason for one in members.values() if one.reason)]
    reasons.sort(key=lambda reason: _LEVEL_ORDER.index(reason.level))
    level, headline, detail = _headline(evidence, leadership, members, left=left, tolerance=tolerance)
    return ClusterHealth(
        level,
        headline,
        detail,
        leadership.exists,
        leadership.leader,
        leadership.term,
        tolerance,
        members,
        tuple(reasons),
        evidence.duplicates,
        evidence.problems,
    )


_LEVEL_ORDER: Final = (Health.CRITICAL, Health.DEGRADED, Health.UNKNOWN, Health.HEALTHY)


_Headline = tuple[Health, str, str]
"""The level, the headline and the consequence for writes."""


def _headline(
    evidence: Evidence,
    leadership: _Leadership,
    members: Mapping[str, MemberHealth],
    *,
    left: int,
    tolerance: int | None,
) -> _Headline:
    """Return the headline by the first rule that applies.

    left: how many members that vote are not lost
    """
    state, now_ns = evidence.state, evidence.now_ns
    if evidence.duplicates:
        text = "This is a configuration error. Until it is fixed, the health of the cluster is uncertain."
        return Health.DEGRADED, f"Two nodes claim the id {min(evidence.duplicates)}", text
    if critical := _critical_headline(evidence, leadership, left):
        return critical
    if any(not suspected.value.node_id for suspected in state.open_incidents.suspected):
        text = "The cluster reports less data than before. The next reports show whether it is lost."
        return Health.UNKNOWN, "Data may be lost", text
    if headline := _lost_text(members):
        return Health.DEGRADED, headline, _consequence(leadership, tolerance, _writing_side(evidence, members))
    if is_flapping(state, now_ns):
        return Health.DEGRADED, "Leadership is unstable", _consequence(leadership, tolerance)
    problem = next((one for one in evidence.problems if not one.is_minor), None)
    if problem is not None and leadership.exists:
        return Health.DEGRADED, problem.headline, problem.consequence or _consequence(leadership, tolerance)
    unknown = [member for member in members.values() if member.reachability is Reachability.UNKNOWN]
    if leadership.exists is None or not all(evidence.has_joined(member.id, JOINING_NS) for member in unknown):
        return Health.UNKNOWN, *_unknown_text(evidence, leadership, unknown)
    text = _consequence(leadership, tolerance)
    if tolerance == 0:  # the cluster has only one or two members
        text = "Writes work, but any failure stops them."
    return Health.HEALTHY, "Healthy", f"{_leader_text(leadership)} {text}"


def _critical_headline(evidence: Evidence, leadership: _Leadership, left: int) -> _Headline | None:
    """Return the headline if writes are stopped or data may be lost."""
    state = evidence.state
    if state.data_loss is not None and evidence.now_ns - state.data_loss.at_ns <= DATA_LOSS_NS:
        return Health.CRITICAL, "Data was lost", _data_loss_text(state.data_loss.value)
    if any(conflict.kind is ConflictKind.SPLIT_BRAIN for conflict in state.disagreements):
        return Health.CRITICAL, "Split brain", "Two nodes are leader in one term. Writes may be lost."
    if left < evidence.quorum:
        text = f"{left} of {len(state.voters)} members can be reached; a leader needs {evidence.quorum}."
        return Health.CRITICAL, "No quorum, writes are stopped", text
    if leadership.gets_no_responses:
        text = f"{leadership.leader} is leader, but gets no responses from a majority."
        return Health.CRITICAL, "Writes are stopped", text
    if leadership.exists is False:
        return Health.CRITICAL, "No leader, writes are stopped", _election_text(evidence)
    if leadership.exists and _are_writes_stalled(evidence, leadership):
        return Health.CRITICAL, "Writes are stalled", "The commit index does not move, although entries wait."
    critical = next((one for one in evidence.problems if one.is_critical), None)
    return None if critical is None else (Health.CRITICAL, critical.headline, critical.consequence)


def _election_text(evidence: Evidence) -> str:
    """Return why there is no leader."""
    state, now_ns = evidence.state, evidence.now_ns
    # A leader that has lost its majority can still claim leadership, but commits nothing.
    since_ns = leaderless_since_ns(state) or state.commit_moved_ns
    if since_ns is None or now_ns - since_ns <= CUT_OFF_NS:
        return "An election is in progress."
    return f"{len(evidence.voters)} of {len(state.voters)} members run, but no candidate gets the votes of a majority."


def _unknown_text(evidence: Evidence, leadership: _Leadership, unknown: Sequence[MemberHealth]) -> tuple[str, str]:
    """Return the headline and its consequence if the valid reports do not show whether the cluster is healthy."""
    if not evidence.valid:
        return "Unknown", "No gateway is reporting. Writes may still work."
    if leadership.exists is None:
        return "Unknown", "No gateway reports a leader. Writes may still work."
    if leadership.leader is not None and leadership.leader not in evidence.valid:
        text = "There is no status from it, so it is unknown whether all members respond."
    elif len(unknown) == 1 and unknown[0].reason is not None:
        text = unknown[0].reason.text
    else:
        nodes = names_text([member.id for member in unknown])
        if len(unknown) > MAX_NAMES:
            nodes = f"{len(unknown)} of {len(evidence.state.members)} members"
        text = f"Whether {nodes} respond is unknown."
    headline = "Writes work" if _is_followed(evidence, leadership) else "Unknown"
    return headline, f"{_leader_text(leadership)} {text}"


def _leader_text(leadership: _Leadership) -> str:
    return "There is a leader." if leadership.leader is None else f"{leadership.leader} is leader."


def _is_followed(evidence: Evidence, leadership: _Leadership) -> bool:
    """Return whether a majority responds to the leader, or reports that it follows in its term."""
    if leadership.leader in evidence.valid and (answer := evidence.has_majority(leadership.leader)) is not None:
        return answer
    following = [
        node
        for node, observer in evidence.voters.items()
        if node == leadership.leader
        or (observer.report.has_role(Role.FOLLOWER) and observer.report.term == leadership.term)
    ]
    return len(following) >= evidence.quorum


def _lost_text(members: Mapping[str, MemberHealth]) -> str:
    """Return which members are lost, such as `node3 is partitioned`; "" if none is."""
    started = [one for one in members.values() if one.is_started]
    found = {state: [one.id for one in started if one.reachability is state] for state in LOST}
    partitioned, unreachable = found[Reachability.PARTITIONED], found[Reachability.UNREACHABLE]
    absent = [one.id for one in members.values() if one.reachability in LOST and not one.is_started]
    groups = (
        (partitioned, "is partitioned", "are partitioned"),
        (unreachable, "is unreachable", "are unreachable"),
        (absent, "was never started", "were never started"),
    )
    return ", ".join(f"{names_text(nodes)} {one if len(nodes) == 1 else many}" for nodes, one, many in groups if nodes)


def _writing_side(evidence: Evidence, members: Mapping[str, MemberHealth]) -> list[str]:
    """Return the members on the side of a partition that can still write; empty without a partition."""
    if all(member.reachability is not Reachability.PARTITIONED for member in members.values()):
        return []
    side = [node for node, member in members.items() if member.reachability is Reachability.REACHABLE]
    return side if len(evidence.state.voters.intersection(side)) >= evidence.quorum else []


def side_text(nodes: Sequence[str]) -> str:
    """Return the names of the members on the larger side of a partition, or how many there are."""
    return names_text(nodes) if len(nodes) <= MAX_NAMES else f"the other {len(nodes)} members"


def _consequence(leadership: _Leadership, tolerance: int | None, side: Sequence[str] = ()) -> str:
    """Return what the state means for writes. `side` are the members that can write in spite of a partition."""
    if not leadership.exists:
        return "Whether writes work is unknown."
    works = f"Writes work on {side_text(side)}" if side else "Writes work"
    if tolerance is None:
        return f"{works}."
    if not tolerance:
        return f"{works}. One more failure stops them."
    return f"{works}, and the cluster tolerates {plural(tolerance, 'failure')}."


def _are_writes_stalled(evidence: Evidence, leadership: _Leadership) -> bool:
    """Return whether the leader's last two statuses had waiting entries and the same commit index.

    If its log ends before the commit index, it began again after a snapshot. Nodes behind the Go gateway then commit
    nothing until the log has caught up (wire.md §9).
    """
    leader = None if leadership.leader is None else evidence.valid.get(leadership.leader)
    if leader is None or leader.report.status is None:
        return False
    status, since_ns = leader.report.status.value, leader.report.pending_since_ns
    last_log = None if status.indices is None else status.indices.last_log
    if last_log is not None and last_log < (status.commit_index or 0):
        return True
    if since_ns is None:
        return False
    return leader.report.status.at_ns - max(since_ns, evidence.state.commit_moved_ns or 0) >= CONTACT_NS


def loss_text(loss: DataLost) -> str:
    """Return what shows that data was lost, such as `the term fell from 7 to 1`."""
    if loss.new_term < loss.old_term:
        return f"the term fell from {loss.old_term} to {loss.new_term}"
    return f"the commit index fell from {loss.old_commit_index} to {loss.new_commit_index or 0}"


def _data_loss_text(loss: DataLost) -> str:
    return f"The cluster came back with older data or none: {loss_text(loss)}."


def is_flapping(state: ClusterState, now_ns: int) -> bool:
    """Return whether the leader changes so often that this is one condition."""
    return len(find_elections(state, now_ns - FLAPPING_NS)) >= FLAPPING_ELECTIONS


def find_elections(state: ClusterState, since_ns: int) -> list[int]:
    """Return the times after `since_ns` at which a leader of a new term was reported, oldest first."""
    led = [span for span in state.leaderships if span.leader is not None]
    return [
        span.since_ns
        for before, span in pairwise(led)
        if span.since_ns > since_ns and span.term != before.term  # two leaders in one term are no election
    ]


def _cluster_reasons(evidence: Evidence, leadership: _Leadership) -> Iterator[Reason]:
    state = evidence.state
    for conflict in state.disagreements:
        severe = conflict.kind in (ConflictKind.SPLIT_BRAIN, ConflictKind.COMMIT_INDEX_REGRESSED)
        observations = tuple(claim.observation for claim in conflict.claims)
        level = Health.CRITICAL if severe else Health.DEGRADED
        yield _reason(evidence, disagreement_text(conflict), level, "", *observations)
    if state.data_loss is not None and evidence.now_ns - state.data_loss.at_ns <= DATA_LOSS_NS:
        yield _reason(
            evidence, _data_loss_text(state.data_loss.value), Health.CRITICAL, "", state.data_loss.observation
        )
    if leadership.exists is None:
        yield Reason("The leader is unknown: no gateway reports it.", Health.UNKNOWN)
    elif not leadership.exists:
        yield Reason("There is no leader.", Health.CRITICAL)
    elif _are_writes_stalled(evidence, leadership):
        yield Reason("Entries are waiting and none is committed.", Health.CRITICAL)
    for problem in evidence.problems:
        level = Health.CRITICAL if problem.is_critical else Health.HEALTHY if problem.is_minor else Health.DEGRADED
        yield _reason(evidence, problem.text, level, problem.node, problem.evidence)
    for node in state.nodes.values():
        if node.lag is not None and node.lag >= HIGH_LAG and not node.is_stale:
            yield Reason(f"{node.id} is {node.lag} entries behind.", Health.DEGRADED, node.id)


def disagreement_text(one: Disagreement) -> str:
    """Describe conflicting reports in one sentence: the kind of conflict, and what each gateway reports."""
    match one.kind:
        case ConflictKind.SPLIT_BRAIN:
            what = "Two leaders in one term"
        case ConflictKind.TERM_MISMATCH:
            what = "Nodes are in different terms"
        case ConflictKind.MEMBERSHIP_MISMATCH:
            what = "Nodes list different members"
        case ConflictKind.COMMIT_INDEX_REGRESSED:
            what = "A commit index went down"
    claims = "; ".join(f"{claim.node or claim.observer} reports {claim.text}" for claim in one.claims)
    return f"{what}: {claims}."


def _reason(evidence: Evidence, text: str, level: Health, about: str = "", *shown_by: Observation | None) -> Reason:
    """Return a reason with its age. `shown_by` are the observations that show it, most important first."""
    observations = tuple(one for one in shown_by if one is not None)
    at_ns = max((one.received_ns for one in observations), default=None)
    age = "" if at_ns is None else f"updated {age_text(evidence.now_ns - at_ns)} ago"
    return Reason(text, level, about, at_ns, age, observations)


def _last_status_text(state: ClusterState, now_ns: int) -> str:
    return f"No data: the last status is {age_text(now_ns - state.now_ns)} old."


def _last_report(observer: ObserverState | None) -> Observation | None:
    """Return the last status or role change that the gateway reported."""
    if observer is None:
        return None
    reports = [known.observation for known in (observer.report.status, observer.report.role) if known is not None]
    return max(reports, key=lambda report: report.received_ns, default=None)
