"""What the present reports show about one member.

That the monitor cannot reach a member is a statement about the monitor. Whether the member is down, its peers know.
If no server reports on its peers, the member's silence and its own statuses decide instead.
The first of `_CASES` that applies decides. Each names a run on a real cluster that needs it, which the tests replay.
"""

import math
from collections.abc import Callable, Mapping
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.commits import is_commit_overdue
from helios_desktop.core.cluster.health.evidence import Evidence, PeerContact
from helios_desktop.core.cluster.health.lateness import has_slept
from helios_desktop.core.cluster.health.leader import Leadership, is_reported_stopped, stopped_voters
from helios_desktop.core.cluster.health.role_spans import member_since_ns
from helios_desktop.core.cluster.health.signs import unchanged_statuses
from helios_desktop.core.cluster.health.witness import find_witness
from helios_desktop.core.cluster.state import ObserverState
from helios_desktop.core.model.health import Health, MemberHealth, Reachability, Reason, Silence
from helios_desktop.core.model.observation import Cause, Observation
from helios_desktop.core.model.report import MemberReport, Role, Sourced
from helios_desktop.core.model.timestamps import NS, EpochNs

_PEERS_REPORT_NS: Final = 8 * NS
"""Peers report their contact with a member within this time. Our choice: counting etcd's links takes 6 to 8 s."""
_CONTACT_AGE_NS: Final = 2 * NS
"""A contact can be this old when it is reported. Our choice: the period in which metrics are read."""
_REPLACED_WITHIN: Final = 3
"""After so many overdue statuses of a leader, its successor is known. A later election has another cause."""
_LEVELS: Final = {Reachability.REACHABLE: Health.HEALTHY, Reachability.UNKNOWN: Health.UNKNOWN}


class _Member:
    """What the cases read about one member.

    Attributes:
        observer: The member's own server, if the monitor knows it.
        valid: `observer` if its report is current, otherwise None.
        own: The last report of that server.
        role: The role that the member reports. Only the leader of the cluster is called leader.
        witness: The peer whose report shows whether the member responds; "" for none.
        contact: What the witness reports about the member.
        silent: The member's server if it does not respond, and that counts: see `silent_servers`.
        last_ns: When the monitor last got a message from the member; None if it never did.
    """

    def __init__(self, node: str, evidence: Evidence, leadership: Leadership, silent: ObserverState | None) -> None:
        self.node, self.evidence, self.leadership, self.silent = node, evidence, leadership, silent
        self.observer, self.valid = evidence.observers.get(node), evidence.valid.get(node)
        self.own = None if self.observer is None else self.observer.report.last_report
        role = Role.UNKNOWN if self.valid is None or self.valid.report.role is None else self.valid.report.role.value
        self.role = Role.UNKNOWN if role is Role.LEADER else role
        self.witness = find_witness(node, evidence, leadership)
        self.contact = evidence.contacts(self.witness).get(node)
        self.last_ns = None if self.observer is None else self.observer.traffic.last_ns

    def has(
        self, reachability: Reachability, text: str, shown_by: Observation | None, since_ns: int | None = None
    ) -> MemberHealth:
        """Return its state. `text` follows its name."""
        reason = Reason.of_member(self.node, text, _LEVELS.get(reachability, Health.DEGRADED), shown_by)
        other_role = "" if self.valid is None else self.valid.report.other_role
        return MemberHealth(self.node, self.role, reachability, reason, since_ns, other_role=other_role)

    def runs_but_is_lost(self, text: str, shown_by: Observation | None, since_ns: int | None = None) -> MemberHealth:
        """Return its state if it reports to the monitor, but takes no part.

        If it measures its links, and has them all and a leader, it is not partitioned: it hangs, mostly on its disk.
        """
        evidence, node = self.evidence, self.node
        is_cut_off = (
            not evidence.capabilities.reports_measurements or evidence.has_no_leader(node) or evidence.is_cut_off(node)
        )
        return self.has(Reachability.PARTITIONED if is_cut_off else Reachability.UNREACHABLE, text, shown_by, since_ns)


def assess_member(node: str, evidence: Evidence, leadership: Leadership, silent: ObserverState | None) -> MemberHealth:
    """Return the role and the reachability of one member, as the current reports show them.

    Args:
        node: A key of `evidence.state.members`.
        evidence: The valid reports.
        leadership: The result of `find_leadership`.
        silent: The member's entry in `silent_servers`, if it has one.
    """
    member = _Member(node, evidence, leadership, silent)
    found = next(found for case in _CASES if (found := case(member)) is not None)
    if found.since_ns is None:
        return found
    # A loss is dated at most one report before the member last counted as reachable, however old its own last message.
    earliest_ns = _reachable_until_ns(node, evidence) - evidence.paced(_PEERS_REPORT_NS + _CONTACT_AGE_NS)
    return replace(found, since_ns=max(found.since_ns, earliest_ns))


def _reachable_until_ns(node: str, evidence: Evidence) -> int:
    """Return when the member last counted as reachable; 0 if it never did."""
    until_ns = evidence.now_ns
    for span in reversed(evidence.state.role_spans.get(node, ())):
        if span.reachability is Reachability.REACHABLE:
            return until_ns
        until_ns = span.since_ns
    return 0


def _silent(member: _Member) -> MemberHealth | None:
    """It does not respond to the monitor, and no peer can say more. Run: `plain-follower-killed-for-good`."""
    if (server := member.silent) is None:
        return None
    since_ns = server.traffic.last_ns or server.gone_ns
    found = member.has(Reachability.UNREACHABLE, "does not respond", member.evidence.latest_report, since_ns)
    role = Role.LEADER if member.node == member.leadership.leader else found.role
    return replace(found, role=role, silence=Silence(server.gone_ns, server.connection.failure is Cause.REFUSED))


# --- The leader -------------------------------------------------------------------------------------------------------


def _unanswered_leader(member: _Member) -> MemberHealth | None:
    """It leads, but gets no responses. With one follower left, either can be at fault. Run: `disk-hangs-all`."""
    evidence, text = member.evidence, "is leader, but gets no responses"
    if member.node != member.leadership.leader or not member.leadership.gets_no_responses:
        return None
    if sum(observer.report.has_role(Role.FOLLOWER) for observer in evidence.valid.values()) < 2:
        return replace(member.has(Reachability.UNKNOWN, text, member.own), role=Role.LEADER)
    wrote_ns = max((rise.at_ns for rise in evidence.state.writes.rises), default=None)
    return replace(member.runs_but_is_lost(text, member.own, wrote_ns), role=Role.LEADER)


def _leader(member: _Member) -> MemberHealth | None:
    """It leads. Run: `calm`."""
    if member.node != member.leadership.leader:
        return None
    text = "is leader" if member.leadership.term is None else f"is leader in term {member.leadership.term}"
    shown_by = member.own if member.valid else member.evidence.latest_report
    return replace(member.has(Reachability.REACHABLE, text, shown_by), role=Role.LEADER)


# --- Its own server reports a loss ------------------------------------------------------------------------------------


def _reported_stopped(member: _Member) -> MemberHealth | None:
    """Its gateway reports that it is stopped. Only a gateway that outlives its node can, as in the demo."""
    if member.observer is None or not is_reported_stopped(member.observer):
        return None
    text = "is stopped, according to its own gateway"
    return member.has(Reachability.UNREACHABLE, text, member.own, member.observer.report.reported_ns)


def _isolated(member: _Member) -> MemberHealth | None:
    """It has stayed without a leader while a majority had one. Run: `one-way-cut`."""
    evidence, observer, contact = member.evidence, member.valid, member.contact
    if observer is None or (role := observer.report.role) is None or role.value is not Role.CANDIDATE:
        return None
    # The leader also gets the requests for votes of a member that receives nothing, if it counts all messages.
    if contact is not None and contact.is_lost is False and not observer.capabilities.is_own_process:
        return None
    is_left_out = _are_others_led(member, observer.report.reported_ns) or _has_missed_writes(observer, evidence)
    if not is_left_out or observer.report.reported_ns - role.at_ns < evidence.capabilities.contact_timeout_ns:
        return None
    since_ns = role.at_ns
    if contact is not None and contact.is_lost:
        since_ns = min(since_ns, contact.observation.received_ns - contact.silent_ns)
    # While nobody had a leader, its role said nothing about this member.
    shared = (outage for outage in evidence.state.outages[-1:] if outage.is_leaderless and outage.is_proved)
    since_ns = max([since_ns, *(outage.lasted_until_ns - _PEERS_REPORT_NS for outage in shared)])
    return member.has(Reachability.PARTITIONED, "has no leader although the others have one", member.own, since_ns)


def _are_others_led(member: _Member, reported_ns: int) -> bool:
    """Return whether a majority ended its election so long before the member's report that it took no part in it."""
    evidence = member.evidence
    led_since_ns = sorted(
        max(known.at_ns for known in (observer.report.role, observer.report.term) if known is not None)
        for other, observer in evidence.valid.items()
        if other in evidence.voters and other != member.node and not evidence.has_no_leader(other)
    )
    is_led = len(led_since_ns) >= evidence.quorum and led_since_ns[evidence.quorum - 1] < reported_ns - NS
    return is_led and bool(member.leadership.exists)


def _has_missed_writes(observer: ObserverState, evidence: Evidence) -> bool:
    """Return whether the others have lately committed writes while this member stayed a candidate, and got none.

    Without PreVote, a member that receives nothing deposes each leader before a report can show that leader.
    """
    standing = unchanged_statuses(observer.report.statuses, "commit_index")
    stuck = list(takewhile(lambda status: status.role is Role.CANDIDATE, standing))
    return bool(stuck) and any(
        stuck[-1].at_ns <= rise.after_ns and NS < stuck[0].after_ns - rise.at_ns <= observer.valid_ns
        for rise in evidence.state.writes.rises
    )


def _still_cut_off(member: _Member) -> MemberHealth | None:
    """It was partitioned, and its own reports show that this lasts. Without a leader, no others can. Run: `etcd-5`."""
    evidence, node = member.evidence, member.node
    before = evidence.state.health.members.get(node)
    was_cut_off = before is not None and before.reachability is Reachability.PARTITIONED
    if member.leadership.exists or not (was_cut_off and evidence.has_no_leader(node)):
        return None
    if evidence.capabilities.reports_measurements:
        is_cut_off = evidence.is_cut_off(node)
    else:
        is_cut_off = {contact.is_lost for contact in evidence.contacts(node).values()} == {True}
    return member.has(Reachability.PARTITIONED, "is running, but is still cut off", member.own) if is_cut_off else None


# --- A witness reports on it ------------------------------------------------------------------------------------------


def _silent_to_all(member: _Member) -> MemberHealth | None:
    """It responds neither to its witness nor to the monitor. Run: `go-only-leader-watched`."""
    contact, observer = member.contact, member.observer
    if contact is None or not contact.is_lost or member.valid is not None:
        return None
    lost_ns = contact.observation.received_ns - contact.silent_ns
    found = member.has(Reachability.UNREACHABLE, f"does not respond to {member.witness}", contact.observation, lost_ns)
    if observer is None or not member.last_ns or member.evidence.measurements(member.node):
        return found
    # A new leader only knows about its own term. But long before that, the monitor can have lost only the server.
    seen_ns = max(member.last_ns, contact.contact_ns or 0)
    if lost_ns - seen_ns > _REPLACED_WITHIN * observer.valid_ns and not observer.capabilities.is_own_process:
        return replace(found, is_begin_seen=False)
    return replace(found, since_ns=min(lost_ns, seen_ns))


def _silent_to_witness(member: _Member) -> MemberHealth | None:
    """It reports, but does not respond to its witness. At first it may only be slow. Run: `mtu-black-hole`."""
    evidence, contact, observer = member.evidence, member.contact, member.valid
    if contact is None or not contact.is_lost or observer is None:
        return None
    shown_by = contact.observation
    lost_ns = shown_by.received_ns - contact.silent_ns
    # After a pause or a partition, its own good news can come before the leader's report that it responds again.
    role = observer.report.role
    follows_ns = role.at_ns if role is not None and role.value is Role.FOLLOWER else 0
    is_back = shown_by.received_ns < max(observer.freshness.steady_ns or 0, follows_ns) + NS
    has_run = observer.report.reported_ns > lost_ns + evidence.capabilities.contact_timeout_ns
    if contact.silent_ns < evidence.cut_off_ns or is_back or observer.connection.opened_ns is None or not has_run:
        text = f"is running, but has not responded to {member.witness} recently"
        return member.has(Reachability.UNKNOWN, text, shown_by, lost_ns)
    return member.runs_but_is_lost(f"is running, but does not respond to {member.witness}", shown_by, lost_ns)


def _responding(member: _Member) -> MemberHealth | None:
    """It has lately responded to its witness, also since the monitor lost it. Run: `go-follower-machine-reboots`."""
    evidence, contact = member.evidence, member.contact
    if contact is None:
        return None
    earliest_ns = evidence.now_ns - evidence.valid[member.witness].valid_ns - evidence.paced(_CONTACT_AGE_NS)
    if member.observer is not None and member.valid is None and not evidence.measurements(member.node):
        earliest_ns = max(earliest_ns, (member.last_ns or 0) + member.observer.capabilities.status_period_ns)
    if (contact.contact_ns or 0) < earliest_ns or not _is_steady(member, contact):
        return None
    found = member.has(Reachability.REACHABLE, f"responds to {member.witness}", contact.observation)
    is_follower = member.valid is None and member.witness == member.leadership.leader
    return replace(found, role=Role.FOLLOWER) if is_follower else found


def _is_steady(member: _Member, contact: PeerContact) -> bool:
    """Return False if the messages of a member can be its last ones, or those of a process that ends again at once."""
    node, witness, evidence, leadership = member.node, member.witness, member.evidence, member.leadership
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


# --- Only its own server reports on it --------------------------------------------------------------------------------


def _left_out(member: _Member) -> MemberHealth | None:
    """Its own status shows that it does not follow the leader, and no peer can say more.

    Runs: `plain-leader-cut-off-for-good`, `plain-leader-with-minority`, `plain-follower-cut-off`.
    """
    evidence, observer = member.evidence, member.valid
    if evidence.has_peer_reports or observer is None or (status := observer.report.status) is None:
        return None
    why, since_ns = _why_left_out(member, observer.report)
    before = evidence.state.health.members.get(member.node)
    if before is not None and before.reachability is Reachability.PARTITIONED:
        if not why and _follows(member):
            return None
        return member.has(Reachability.PARTITIONED, why or "is still cut off", member.own)
    # A process that has just started or continued needs a moment to find its leader.
    settled_ns = status.at_ns - evidence.cut_off_ns
    is_settled = evidence.is_running(member.node, settled_ns) and (observer.connection.opened_ns or 0) <= settled_ns
    return member.has(Reachability.PARTITIONED, why, member.own, since_ns) if why and is_settled else None


def _why_left_out(member: _Member, report: MemberReport) -> tuple[str, int]:
    """Return what shows that a member is left out, and since when; "" if nothing does."""
    evidence, leadership, last = member.evidence, member.leadership, report.statuses[-1]
    led_ns, term = _later_leader_ns(report.term, evidence, leadership), report.present_term
    if last.after_ns > led_ns + NS and last.term == term:
        return f"is still in term {term}", int(led_ns)
    unled = list(takewhile(lambda status: status.has_leader is False, reversed(report.statuses)))
    has_lasted = bool(unled) and last.after_ns - unled[-1].at_ns >= evidence.capabilities.contact_timeout_ns - NS
    if has_lasted and evidence.has_no_leader(member.node) and _are_others_led(member, last.after_ns):
        return "has no leader although the others have one", unled[-1].at_ns
    standing = unchanged_statuses(report.statuses, "commit_index")
    # Some servers pass on a commit only with the next entry.
    missed = (rise for rise in evidence.state.writes.rises if rise.progress > (last.commit_index or math.inf) + 1)
    first = next(missed, None)
    if leadership.exists and len(standing) > 1 and first is not None and first.at_ns < last.after_ns - 2 * NS:
        return "commits nothing although the others do", standing[-1].at_ns
    return "", 0


def _follows(member: _Member) -> bool:
    """Return whether it is in the term of the leader, and does not deny that leader."""
    evidence, leadership = member.evidence, member.leadership
    if member.valid is None or not leadership.exists or evidence.has_no_leader(member.node):
        return False
    term, status = member.valid.report.present_term, evidence.status(member.node)
    pairs = (term, leadership.term), (status and status.leader, leadership.leader)
    return all(None in pair or pair[0] == pair[1] for pair in pairs)


def _leaderless(member: _Member) -> MemberHealth | None:
    """It has no leader, as in any election. Run: `monitor-with-minority`."""
    if not member.evidence.has_no_leader(member.node):
        return None
    return member.has(Reachability.UNKNOWN, "is running, but has no leader", member.own)


def _other_claimant(member: _Member) -> MemberHealth | None:
    """It reports that it leads, but is not the leader of the cluster.

    Runs: `force-new-cluster-in-partition`, `go-leader-cut-off-successor-not-watched`.
    """
    evidence, leadership = member.evidence, member.leadership
    if member.valid is None or not (report := member.valid.report).has_role(Role.LEADER):
        return None
    if evidence.lacks_quorum_without(len(stopped_voters(evidence))):
        return member.has(Reachability.REACHABLE, "reports that it is running", member.own)
    led_ns = _later_leader_ns(report.term, evidence, leadership)
    # Its report came after that of the new leader, so it does not just come from before the election.
    if report.reported_ns > led_ns + NS and evidence.is_running(member.node, report.reported_ns - NS // 2):
        return member.runs_but_is_lost("is not participating in the leader's term", member.own, int(led_ns) or None)
    return member.has(Reachability.UNKNOWN, "claims leadership, which is not confirmed", member.own)


def _later_leader_ns(claimed: Sourced[int] | None, evidence: Evidence, leadership: Leadership) -> float:
    """Return since when a later term is known to have a leader, by its report or its commits; infinity if it is not."""
    term, since_ns = (0, 0) if claimed is None else (claimed.value, claimed.at_ns)
    leader = evidence.valid.get(leadership.leader or "")
    if leader is not None and term < (leadership.term or 0):
        return 0 if leader.report.role is None else leader.report.role.at_ns
    # Terms begin again in a cluster that came back empty. So only commits since the claim count, in a term that lasts.
    terms = {observer.report.present_term for observer in evidence.valid.values()}
    commits = (rise for rise in evidence.state.writes.rises if 0 < term < rise.term and rise.term in terms)
    return min((rise.at_ns for rise in commits if rise.at_ns >= since_ns), default=math.inf)


def _follower(member: _Member) -> MemberHealth | None:
    """It reports that it follows. Run: `monitor-sees-one-follower`."""
    evidence, leadership = member.evidence, member.leadership
    if member.valid is None:
        return None
    status, leader = evidence.status(member.node), evidence.valid.get(leadership.leader or "")
    if member.valid.capabilities.is_own_process:
        # Its connections to the leader carry messages both ways or not at all.
        is_following = status is not None and (status.leader, status.term) == (leadership.leader, leadership.term)
    else:
        # A follower that still gets heartbeats may be unable to send. Only the leader knows, if it reports that.
        is_following = leader is not None and _reports_no_contacts(leader, evidence) and _follows(member)
        # If members with an unknown role are needed for a quorum, only commits show that they take part.
        others = evidence.with_other_role
        if member.node in others and evidence.lacks_quorum_without(len(others)) and is_commit_overdue(evidence):
            is_following = False
    if is_following or leadership.exists is False or leadership.gets_no_responses:
        return member.has(Reachability.REACHABLE, "reports that it is running", member.own)
    text = "is running. It is unknown whether the leader gets its responses"
    return member.has(Reachability.UNKNOWN, text, member.own)


def _reports_no_contacts(leader: ObserverState, evidence: Evidence) -> bool:
    """Return whether a leader never says which peers respond."""
    if leader.report.contacts is None or leader.report.role is None:
        return True
    is_due = evidence.now_ns - leader.report.role.at_ns > leader.valid_ns
    return is_due and all(contact.is_lost is None for contact in evidence.contacts(leader.node or "").values())


# --- Nobody reports on it ---------------------------------------------------------------------------------------------


def _never_started(member: _Member) -> MemberHealth | None:
    """The member list says that it has never run. Run: `replace-member`."""
    state, latest = member.evidence.state, member.evidence.latest_report
    if state.members[member.node].is_started or latest is None:
        return None
    text = "was added, but has not been started"
    return member.has(Reachability.UNREACHABLE, text, latest, member_since_ns(state, member.node))


def _only_measured(member: _Member) -> MemberHealth | None:
    """It serves its metrics, but no status. Run: `patroni-slow-disks`."""
    if member.observer is None or not member.evidence.measurements(member.node):
        return None
    report = member.observer.report
    text = "is running, but its status times out" if report.timed_out else "has not sent its last status"
    return member.has(Reachability.UNKNOWN, text, report.measured)


def _without_links(member: _Member) -> MemberHealth | None:
    """Each member with metrics lacks a link for it. Run: `power-off-two`."""
    if member.observer is None or (witness := _find_link_witness(member.evidence)) is None:
        return None
    text = "responds neither to the monitor nor to its peers"
    shown_by = member.evidence.observers[witness].report.measured
    return member.has(Reachability.UNREACHABLE, text, shown_by, member.last_ns)


def _refusing(member: _Member) -> MemberHealth | None:
    """Its own process refuses connections, and no peer could contradict that. Run: `single-killed`."""
    evidence, observer = member.evidence, member.observer
    if observer is None or not (observer.is_refused and observer.capabilities.is_own_process):
        return None  # a gateway can be down without its node
    since_ns = observer.connection.since_ns or 0
    if member_since_ns(evidence.state, member.node) > since_ns + NS:
        return None  # it was added again since
    has_witness = member.leadership.exists and any(map(evidence.measurements, evidence.observers))
    is_likely = not (has_witness or observer.is_tunnel_in_doubt) and bool(evidence.valid)
    is_lasting = evidence.now_ns - since_ns > evidence.paced(_PEERS_REPORT_NS)
    if (is_likely and is_lasting) or member.node in refusing_majority(evidence):
        return member.has(Reachability.UNREACHABLE, "refuses connections", evidence.latest_report, member.last_ns)
    return None


def _replaced_leader(member: _Member) -> MemberHealth | None:
    """It led, and monitor and followers lost it together. Run: `go-gateway-dropped-then-leader-killed`."""
    evidence, observer = member.evidence, member.observer
    if observer is None or not (evidence.has_peer_reports and observer.report.has_role(Role.LEADER)):
        return None
    # A candidate can be the one that is cut off, unless the leader's own process refuses connections.
    has_ended = observer.is_refused and observer.capabilities.is_own_process
    is_replaced = any(
        (other.report.present_term or 0) > (observer.report.present_term or 0)
        for node, other in evidence.valid.items()
        if has_ended or not evidence.has_no_leader(node)
    )
    silent_ns = evidence.now_ns - (member.last_ns or 0)
    is_gone = observer.is_refused or silent_ns > observer.valid_ns
    if not (is_replaced and is_gone and silent_ns <= _REPLACED_WITHIN * observer.valid_ns):
        return None
    due_ns, term = (member.last_ns or 0) + observer.capabilities.status_period_ns, observer.report.present_term
    has_outlived = any(rise.term == term and rise.after_ns > due_ns for rise in evidence.state.writes.rises)
    if has_outlived or is_any_back({member.node: due_ns}, evidence):
        return None  # only its server is gone
    text = "refuses connections" if observer.is_refused else "stopped reporting, and was replaced as leader"
    return member.has(Reachability.UNREACHABLE, text, evidence.latest_report, member.last_ns)


def _unreported(member: _Member) -> MemberHealth:
    """Nothing is known about it. Run: `go-all-restarted-at-once`."""
    evidence, text = member.evidence, "does not report to the monitor, and no peer reports on it"
    if evidence.has_joined(member.node, evidence.cut_off_ns):
        text = "was added. There is no report about it yet"
    elif member.observer is not None and member.observer.is_late:
        text = "reports over a slow link, so its messages arrive late"
    elif evidence.is_connecting(member.node):
        text = "has not reported yet: the monitor is still connecting"
    return member.has(Reachability.UNKNOWN, text, None)


_CASES: Final[tuple[Callable[[_Member], MemberHealth | None], ...]] = (
    _silent,
    _unanswered_leader,
    _leader,
    _reported_stopped,
    _isolated,
    _still_cut_off,
    _silent_to_all,
    _silent_to_witness,
    _responding,
    _left_out,
    _leaderless,
    _other_claimant,
    _follower,
    _never_started,
    _only_measured,
    _without_links,
    _refusing,
    _replaced_leader,
    _unreported,
)


def is_any_back(lost: Mapping[str, EpochNs], evidence: Evidence) -> bool:
    """Return whether the latest write proves that at least one of the lost voters is back.

    The write must have been seen after all times in `lost`. It is proof if the remaining voters are too few
    for a quorum, or if they are all followers in the write's term, so that a lost voter must be the leader.

    Args:
        lost: By member id, when the member was last shown to be lost.
        evidence: The valid reports.
    """
    voters, rises = evidence.voters & lost.keys(), evidence.state.writes.rises
    if not (voters and rises and rises[-1].at_ns > max(lost.values())):
        return False
    others = map(evidence.status, evidence.voters - voters)
    all_follow = all(status and (status.role, status.term) == (Role.FOLLOWER, rises[-1].term) for status in others)
    return all_follow or evidence.lacks_quorum_without(len(voters))


def refusing_majority(evidence: Evidence) -> list[str]:
    """Return the sorted node IDs of voters whose refused connections prove that the quorum is lost.

    Returns:
        All voters, if all refuse connections. Otherwise the refusing voters that their peers have also
        stopped reaching, if no member has a valid report and the rest cannot form a quorum. In any other
        case, an empty list.
    """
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


def _find_link_witness(evidence: Evidence) -> str | None:
    """Return a member with metrics, if each of those lacks as many links as there are members without metrics."""
    measured = [node for node in evidence.observers if evidence.measurements(node)]
    absent = sum(member.is_started and node not in measured for node, member in evidence.state.members.items())
    return measured[0] if measured and all(evidence.missing_links(node) >= absent for node in measured) else None
