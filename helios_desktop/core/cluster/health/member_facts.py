"""What the present reports show about one member, fact by fact. `reachability_cases.py` draws the conclusions."""

import math
from collections.abc import Mapping
from functools import cached_property
from itertools import takewhile
from typing import Final

from helios_desktop.core.cluster.health.commits import is_commit_overdue
from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership, settled_since_ns, stopped_voters
from helios_desktop.core.cluster.health.monitor_stalls import has_slept
from helios_desktop.core.cluster.health.reporting_node import find_reporter
from helios_desktop.core.cluster.health.role_spans import member_since_ns
from helios_desktop.core.cluster.health.symptoms import unchanged_statuses
from helios_desktop.core.cluster.state import ObserverState
from helios_desktop.core.model.health import MemberHealth, Reachability, Silence
from helios_desktop.core.model.member_report import MemberReport, MemberStatus, Role
from helios_desktop.core.model.observation import Cause, Observation, Phase
from helios_protocol.timestamps import NS, EpochNs

_PEERS_REPORT_NS: Final = 8 * NS
"""Peers report their contact with a member within this time.

We chose it because counting etcd's links takes 6 to 8 s.
"""
_CONTACT_AGE_NS: Final = 2 * NS
"""A contact can be this old when it is reported. We chose the period in which metrics are read."""
_REPLACED_WITHIN: Final = 3
"""After so many overdue statuses of a leader, its successor is known. A later election has another cause."""
_NO_REPORT: Final = MemberReport()


class MemberFacts:
    """What is known about one member at one time.

    Args:
        node: A key of `evidence.state.members`.
        evidence: The valid reports.
        leadership: The result of `find_leadership`.
        silent: The member's entry in `silent_servers`, if it has one.

    Attributes:
        observer: The member's own server, if the monitor knows it.
        valid_observer: `observer` if its report is current, otherwise None.
        report: The last report of `observer`, however old; an empty one if there is none.
        status: Its current status, if any.
        role: The role in its current report.
        last_activity_ns: When the monitor last had a sign of it; None if it never did.
        reporter: The peer whose report shows whether the member responds; "" for none.
        contact: What the reporter says about the member.
        is_lost_by_reporter: The reporter gets no responses from the member.
        before: The last verdict on the member.
        is_on_its_own: It has sent a status, and no server reports on its peers.
    """

    def __init__(self, node: str, evidence: Evidence, leadership: Leadership, silent: ObserverState | None) -> None:
        self.node = node
        self.evidence = evidence
        self.leadership = leadership
        self.silent = silent

        self.observer = evidence.observers.get(node)
        self.valid_observer = evidence.valid_observers.get(node)
        self.report = _NO_REPORT if self.observer is None else self.observer.report
        self.status = evidence.status(node)
        self.role = self.report.role.value if self.valid_observer and self.report.role else Role.UNKNOWN
        self.last_activity_ns = None if self.observer is None else self.observer.last_activity_ns
        self.is_leader = node == leadership.leader
        self.has_no_leader = evidence.has_no_leader(node)
        self.has_metrics = node in evidence.measured

        self.reporter = find_reporter(node, evidence, leadership)
        self.contact = evidence.contacts(self.reporter).get(node)
        self.is_lost_by_reporter = self.contact is not None and bool(self.contact.is_lost)

        self.before = evidence.state.health.members.get(node) or MemberHealth(node)
        self.was_partitioned = self.before.reachability is Reachability.PARTITIONED
        has_sent_status = self.valid_observer is not None and bool(self.report.statuses)
        self.is_on_its_own = not evidence.has_peer_reports and has_sent_status

    @property
    def earliest_loss_ns(self) -> int:
        """A loss is dated at most one report before the member last counted as reachable, and after its addition."""
        evidence = self.evidence
        reachable_ns = _reachable_until_ns(self.node, evidence) - evidence.paced(_PEERS_REPORT_NS + _CONTACT_AGE_NS)
        additions = (change for change in evidence.state.changes if (change.kind, change.node) == ("added", self.node))
        return max([reachable_ns, *(change.at_ns for change in additions)])

    @property
    def seems_to_hang(self) -> bool:
        """It measures its links, and has them all. If it takes no part, it hangs, mostly on its disk."""
        return self.evidence.capabilities.reports_measurements and not self.evidence.is_cut_off(self.node)

    @property
    def silence(self) -> Silence | None:
        """How its server fails, if the member is not responding to the monitor and no peer can say more."""
        if (server := self.silent) is None:
            return None
        error = server.error.value if server.error and server.answers_without_status else ""
        return Silence(server.gone_ns, server.connection.failure is Cause.REFUSED, error)

    @property
    def failure(self) -> Observation | None:
        """The failed connection to its server, or the error in place of its status; None if there is only silence."""
        server = self.silent or self.observer
        if server is None:
            return None
        if server.error and server.answers_without_status:
            return server.error.observation
        return server.connection.changed if server.connection.phase is Phase.BACKOFF else None

    @property
    def silent_since_ns(self) -> int | None:
        """When the last sign of a silent member arrived, or else when its connection failed."""
        if self.silent is None:
            return None
        return self.silent.last_activity_ns or self.silent.gone_ns

    # The leader

    @property
    def is_unanswered_leader(self) -> bool:
        """It leads, and a majority follows, but their responses do not arrive."""
        return self.is_leader and self.leadership.gets_no_responses

    @property
    def has_several_followers(self) -> bool:
        """At least two members report that they follow. With only one, either end of the link can be at fault."""
        return sum(observer.report.has_role(Role.FOLLOWER) for observer in self.evidence.valid_observers.values()) >= 2

    @property
    def last_write_ns(self) -> int | None:
        """When the last write of the cluster was seen; None if there was none."""
        return max((advance.at_ns for advance in self.evidence.state.writes.advances), default=None)

    @property
    def in_term(self) -> str:
        """The leader's term for the end of a sentence, such as ` in term 7`; "" if it is unknown."""
        return "" if self.leadership.term is None else f" in term {self.leadership.term}"

    @cached_property
    def later_leader_ns(self) -> float:
        """Since when a term after its own has a leader, by that leader's report or commits; infinity if none has."""
        evidence = self.evidence
        own_term = self.report.term
        term = 0 if own_term is None else own_term.value
        leader = evidence.valid_observers.get(self.leadership.leader or "")
        if leader is not None and term < (self.leadership.term or 0):
            return _role_since_ns(leader.report)
        if own_term is None:
            return math.inf

        # Terms begin again in a cluster that came back empty. So only later commits count, in a term that lasts.
        terms = {observer.report.present_term for observer in evidence.valid_observers.values()}
        commits = (
            advance for advance in evidence.state.writes.advances if 0 < term < advance.term and advance.term in terms
        )
        return min((advance.at_ns for advance in commits if advance.at_ns >= own_term.at_ns), default=math.inf)

    # It campaigns in vain

    @property
    def is_isolated_candidate(self) -> bool:
        """It has stayed a candidate while a majority had a leader."""
        if self.valid_observer is None or self.role is not Role.CANDIDATE:
            return False

        reported_ns = self.report.reported_ns
        has_lasted = reported_ns - _role_since_ns(self.report) >= self.evidence.capabilities.contact_timeout_ns
        # etcd counts all messages, also the requests for votes of a member that receives nothing.
        is_in_contact = self.contact is not None and self.contact.is_lost is False
        is_responding = is_in_contact and not self.valid_observer.capabilities.is_own_process
        is_left_out = self._are_others_led(reported_ns) or _has_missed_commits(self.valid_observer, self.evidence)
        return has_lasted and is_left_out and not is_responding

    @property
    def isolated_since_ns(self) -> int:
        """When it became a candidate, or its reporter lost it."""
        since_ns = _role_since_ns(self.report)
        if self.is_lost_by_reporter:
            since_ns = min(since_ns, self.contact_lost_ns)

        outage = self.evidence.last_outage
        if outage is not None and outage.is_proved:
            # While nobody could write, its role said nothing about this member.
            return max(since_ns, outage.lasted_until_ns - _PEERS_REPORT_NS)
        return since_ns

    def _are_others_led(self, reported_ns: int) -> bool:
        """Return whether a majority ended its election so long before a report that the member took no part in it."""
        evidence = self.evidence
        others = (evidence.voters & evidence.valid_observers.keys()) - {self.node}
        reports = (evidence.valid_observers[other].report for other in others if not evidence.has_no_leader(other))
        is_majority = sum(settled_since_ns(report) < reported_ns - NS for report in reports) >= evidence.quorum
        return is_majority and bool(self.leadership.exists)

    @property
    def reaches_no_peer(self) -> bool:
        """It has no leader, and its own links or requests show that it is cut off."""
        evidence = self.evidence
        if not self.has_no_leader:
            return False
        if evidence.capabilities.reports_measurements:
            return evidence.is_cut_off(self.node)
        return {contact.is_lost for contact in evidence.contacts(self.node).values()} == {True}

    # What its reporter says

    @property
    def contact_lost_ns(self) -> int:
        """Since when the reporter has missed its responses; 0 without a reporter."""
        return 0 if self.contact is None else self.contact.observation.received_ns - self.contact.silent_ns

    @property
    def is_lost_by_all(self) -> bool:
        """It responds neither to its reporter nor to the monitor."""
        return self.is_lost_by_reporter and self.valid_observer is None

    @property
    def last_seen_ns(self) -> int:
        """When the monitor or the reporter last had a sign of it. A new leader only knows about its own term."""
        if self.contact is None or not self.last_activity_ns:
            return self.contact_lost_ns
        return min(self.contact_lost_ns, max(self.last_activity_ns, self.contact.contact_ns or 0))

    @property
    def has_gateway_gone_first(self) -> bool:
        """The monitor lost its gateway long before the reporter missed it, so nobody saw when the member failed."""
        if self.observer is None or self.observer.capabilities.is_own_process:
            return False
        return self.contact_lost_ns - self.last_seen_ns > _REPLACED_WITHIN * self.observer.valid_ns

    @property
    def has_run_without_contact(self) -> bool:
        """It has kept reporting while its reporter missed it, and for longer than slowness explains."""
        evidence = self.evidence
        contact = self.contact
        observer = self.valid_observer
        if contact is None or observer is None or observer.connection.opened_ns is None:
            return False

        has_run = self.report.reported_ns > self.contact_lost_ns + evidence.capabilities.contact_timeout_ns
        # After a pause or a partition, its own good news can come before the leader's report that it responds again.
        follows_ns = _role_since_ns(self.report) if self.role is Role.FOLLOWER else 0
        is_back = contact.observation.received_ns < max(observer.freshness.steady_ns or 0, follows_ns) + NS
        return has_run and contact.silent_ns >= evidence.cut_off_ns and not is_back

    @property
    def responds_to_reporter(self) -> bool:
        """It has lately responded to its reporter, also since the monitor lost it, and is likely to go on."""
        evidence = self.evidence
        if self.contact is None:
            return False

        responded_ns = self.contact.contact_ns or 0
        earliest_ns = (
            evidence.now_ns - evidence.valid_observers[self.reporter].valid_ns - evidence.paced(_CONTACT_AGE_NS)
        )
        if self.observer is not None and self.valid_observer is None and not self.has_metrics:
            earliest_ns = max(earliest_ns, (self.last_activity_ns or 0) + self.observer.capabilities.status_period_ns)
        if responded_ns < earliest_ns:
            return False

        return self._is_steady_process if evidence.capabilities.is_own_process else self._has_joined(responded_ns)

    def _has_joined(self, responded_ns: int) -> bool:
        """Return whether the member has a leader, or has evidently found one by `responded_ns`."""
        # A node knows no leader when it starts, and its next status comes seconds after it has found one.
        has_responded_since = self.status is not None and responded_ns > self.status.at_ns
        has_found_leader = has_responded_since and self.role is Role.FOLLOWER
        return has_found_leader or not self.has_no_leader

    @property
    def _is_steady_process(self) -> bool:
        """False if its messages can be its last ones, or those of a process that ends again at once."""
        if self.status is not None:
            return bool(self.status.has_leader) and self.status.term == self.leadership.term
        lacks_link = bool(self.evidence.missing_links(self.reporter))
        if self.is_refusing:
            # Links are counted only from the third measurement on.
            return not lacks_link and len(self.evidence.measurements(self.reporter)) >= 3
        return not (self.before.is_lost and lacks_link)

    @property
    def is_reporter_leader(self) -> bool:
        """The reporter is the leader, so a member that responds to it follows."""
        return self.reporter == self.leadership.leader

    # What its own statuses show, if no server reports on its peers

    @cached_property
    def do_statuses_decide(self) -> bool:
        """Its statuses can show that it is left out. A process that has just started or continued needs a moment."""
        if self.valid_observer is None or not self.is_on_its_own or self.evidence.is_joining(self.node):
            return False
        settled_ns = self.report.statuses[-1].at_ns - self.evidence.cut_off_ns
        was_connected = (self.valid_observer.connection.opened_ns or 0) <= settled_ns
        return self.was_partitioned or (was_connected and self.evidence.is_running(self.node, settled_ns))

    @property
    def is_in_old_term(self) -> bool:
        """It made its last status after a later term had a leader."""
        last = self.report.statuses[-1]
        return last.after_ns > self.later_leader_ns + NS and last.term == self.report.present_term

    @property
    def leaderless_since_ns(self) -> int:
        """Since when each of its statuses has denied a leader; 0 if the last one does not."""
        leaderless = takewhile(lambda status: status.has_leader is False, reversed(self.report.statuses))
        return min((status.at_ns for status in leaderless), default=0)

    @property
    def denies_leader(self) -> bool:
        """Its statuses have had no leader for an election timeout, while a majority had one."""
        if not (self.has_no_leader and self.leaderless_since_ns):
            return False
        reported_ns = self.report.statuses[-1].after_ns
        has_lasted = reported_ns - self.leaderless_since_ns >= self.evidence.capabilities.contact_timeout_ns - NS
        return has_lasted and self._are_others_led(reported_ns)

    @property
    def stuck_statuses(self) -> list[MemberStatus]:
        """Its last statuses that have the same commit index, newest first."""
        return unchanged_statuses(self.report.statuses, "commit_index")

    @property
    def misses_commits(self) -> bool:
        """Its commit index has stood still, although the others had committed more seconds before."""
        last = self.report.statuses[-1]
        # Some servers pass on a commit only with the next entry.
        due = (last.commit_index or math.inf) + 1
        advances = self.evidence.state.writes.advances
        is_behind = any(advance.progress > due and advance.at_ns < last.after_ns - 2 * NS for advance in advances)
        return is_behind and bool(self.leadership.exists) and len(self.stuck_statuses) > 1

    @property
    def agrees_with_leader(self) -> bool:
        """It is in the term of the leader, and names no other one, as far as each is known."""
        if not self.leadership.exists or self.has_no_leader:
            return False
        own_leader = None if self.status is None else self.status.leader
        leaders = {own_leader, self.leadership.leader} - {None}
        terms = {self.report.present_term, self.leadership.term} - {None}
        return len(terms) <= 1 and len(leaders) <= 1

    # What it says about its role

    @property
    def is_majority_stopped(self) -> bool:
        """So many gateways report a stopped node that nobody can follow a leader."""
        return self.evidence.lacks_quorum_without(len(stopped_voters(self.evidence)))

    @property
    def has_missed_election(self) -> bool:
        """It was running, and reported after the leader of a later term did. So its report is not merely older."""
        reported_ns = self.report.reported_ns
        return reported_ns > self.later_leader_ns + NS and self.evidence.is_running(self.node, reported_ns - NS // 2)

    @property
    def is_following(self) -> bool:
        """It follows the leader, and no report could show that the leader misses its responses."""
        evidence = self.evidence
        leadership = self.leadership
        status = self.status
        if evidence.capabilities.is_own_process:
            # Its connections to the leader carry messages both ways or not at all.
            return status is not None and (status.leader, status.term) == (leadership.leader, leadership.term)

        # A follower that still gets heartbeats may be unable to send. Only the leader knows, if it reports that.
        leader = evidence.valid_observers.get(leadership.leader or "")
        is_unchecked = leader is not None and _reports_no_contacts(leader, evidence)
        return is_unchecked and self.agrees_with_leader and not self._is_vote_in_doubt

    @property
    def _is_vote_in_doubt(self) -> bool:
        """If members with an unknown role are needed for a quorum, only commits show that they take part."""
        unknown = self.evidence.with_other_role
        is_needed = self.node in unknown and self.evidence.lacks_quorum_without(len(unknown))
        return is_needed and is_commit_overdue(self.evidence)

    @property
    def has_nobody_to_follow(self) -> bool:
        """There is no leader, or it gets nobody's responses, which is not this member's fault."""
        return self.leadership.exists is False or self.leadership.gets_no_responses

    # If nobody reports on it

    @property
    def has_never_started(self) -> bool:
        """The member list says that it has never run, and some member is reporting."""
        return not self.evidence.state.members[self.node].is_started and bool(self.evidence.valid_observers)

    @property
    def joined_ns(self) -> int:
        """Since when it is a member."""
        return member_since_ns(self.evidence.state, self.node)

    @property
    def missing_link_report(self) -> Observation | None:
        """The metrics of a peer, if each member with metrics lacks a link for this watched member; otherwise None."""
        if self.observer is None:
            return None
        reporter = _find_link_reporter(self.evidence)
        return None if reporter is None else self.evidence.observers[reporter].report.measured

    @property
    def is_refusing(self) -> bool:
        """Nothing listens at the address of its server."""
        return self.observer is not None and self.observer.is_refused

    @property
    def has_process_ended(self) -> bool:
        """Its own process refuses connections, and no peer could contradict that."""
        evidence = self.evidence
        observer = self.observer
        if observer is None or not (observer.is_refused and observer.capabilities.is_own_process):
            return False  # a gateway can be down without its node
        since_ns = observer.connection.since_ns or 0
        if self.joined_ns > since_ns + NS:
            return False  # it was added again since

        could_peers_tell = self.leadership.exists and evidence.measured
        is_likely = not (could_peers_tell or observer.is_tunnel_in_doubt) and bool(evidence.valid_observers)
        is_lasting = evidence.now_ns - since_ns > evidence.paced(_PEERS_REPORT_NS)
        return (is_likely and is_lasting) or self.node in refusing_majority(evidence)

    @cached_property
    def is_replaced_leader(self) -> bool:
        """It led, and the monitor and its followers lost it together."""
        observer = self.observer
        if observer is None or not (self.evidence.has_peer_reports and self.report.has_role(Role.LEADER)):
            return False
        silent_ns = self.evidence.now_ns - (self.last_activity_ns or 0)
        is_gone = observer.is_refused or silent_ns > observer.valid_ns
        is_recent = silent_ns <= _REPLACED_WITHIN * observer.valid_ns
        return is_gone and is_recent and self._have_others_moved_on and not self._has_outlived_server

    @property
    def _have_others_moved_on(self) -> bool:
        """Another member is in a later term. A candidate can be the one that is cut off, unless this process ended."""
        evidence = self.evidence
        has_ended = self.is_refusing and evidence.capabilities.is_own_process
        own_term = self.report.present_term or 0
        terms = {node: observer.report.present_term or 0 for node, observer in evidence.valid_observers.items()}
        nodes_ahead = (node for node, term in terms.items() if term > own_term)
        return any(has_ended or not evidence.has_no_leader(node) for node in nodes_ahead)

    @property
    def _has_outlived_server(self) -> bool:
        """Commits that needed it were seen after its next message was due."""
        evidence = self.evidence
        term = self.report.present_term
        due_ns = (self.last_activity_ns or 0) + evidence.capabilities.status_period_ns
        advances = evidence.state.writes.advances
        has_committed = any(advance.term == term and advance.after_ns > due_ns for advance in advances)
        return has_committed or is_any_back({self.node: due_ns}, evidence)


def _role_since_ns(report: MemberReport) -> int:
    return 0 if report.role is None else report.role.at_ns


def _reachable_until_ns(node: str, evidence: Evidence) -> int:
    """Return when the member last counted as reachable; 0 if it never did."""
    until_ns = evidence.now_ns
    for span in reversed(evidence.state.role_spans.get(node, ())):
        if span.reachability is Reachability.REACHABLE:
            return until_ns
        until_ns = span.since_ns
    return 0


def _has_missed_commits(observer: ObserverState, evidence: Evidence) -> bool:
    """Return whether the others have lately committed writes while this member stayed a candidate, and got none.

    Without PreVote, a member that receives nothing deposes each leader before a report can show that leader.
    """
    unchanged = unchanged_statuses(observer.report.statuses, "commit_index")
    candidate_statuses = list(takewhile(lambda status: status.role is Role.CANDIDATE, unchanged))
    if not candidate_statuses:
        return False

    newest = candidate_statuses[0]
    oldest = candidate_statuses[-1]
    return any(
        oldest.at_ns <= advance.after_ns and NS < newest.after_ns - advance.at_ns <= observer.valid_ns
        for advance in evidence.state.writes.advances
    )


def _reports_no_contacts(leader: ObserverState, evidence: Evidence) -> bool:
    """Return whether a leader never says which peers respond."""
    if leader.report.contacts is None or leader.report.role is None:
        return True
    if any(contact.is_latency_only for contact in leader.report.contacts.value.values()):
        return True
    if evidence.now_ns - leader.report.role.at_ns <= leader.valid_ns:
        return False  # its first report as leader is not due yet
    return all(contact.is_lost is None for contact in evidence.contacts(leader.node or "").values())


def is_any_back(lost: Mapping[str, EpochNs], evidence: Evidence) -> bool:
    """Return whether the latest write proves that at least one of the lost voters is back.

    The write must have been seen after all times in `lost`. It is proof if the remaining voters are too few
    for a quorum, or if they are all followers in the write's term, so that a lost voter must be the leader.

    Args:
        lost: By member id, when the member was last shown to be lost.
        evidence: The valid reports.
    """
    voters = evidence.voters & lost.keys()
    advances = evidence.state.writes.advances
    if not (voters and advances and advances[-1].at_ns > max(lost.values())):
        return False

    others = map(evidence.status, evidence.voters - voters)
    term = advances[-1].term
    all_follow = all(status is not None and status.role is Role.FOLLOWER and status.term == term for status in others)
    return all_follow or evidence.lacks_quorum_without(len(voters))


def refusing_majority(evidence: Evidence) -> list[str]:
    """Return the sorted node IDs of voters whose refused connections prove that the quorum is lost.

    Returns:
        All voters, if all refuse connections. Otherwise the refusing voters that their peers have also
        stopped reaching, if no member has a valid report and the rest cannot form a quorum. In any other
        case, an empty list.
    """
    refusing_voters = {}
    for node, observer in evidence.observers.items():
        is_refusing = node in evidence.voters and observer.capabilities.is_own_process and observer.is_refused
        if is_refusing and (not observer.is_tunnel_in_doubt or _find_link_reporter(evidence) is not None):
            refusing_voters[node] = observer
    if refusing_voters.keys() == evidence.voters:
        return sorted(refusing_voters)
    if evidence.valid_observers:
        return []

    lost_voters = []
    for node, observer in refusing_voters.items():
        # If its peers still reached it afterwards, it refuses only the monitor.
        due_ns = (observer.traffic.last_ns or 0) + evidence.paced(_PEERS_REPORT_NS)
        is_lost_by_peers = 0 < _reachable_until_ns(node, evidence) <= due_ns
        if is_lost_by_peers and not has_slept(evidence.state, observer.connection.since_ns or 0):
            lost_voters.append(node)
    return sorted(lost_voters) if evidence.lacks_quorum_without(len(lost_voters)) else []


def _find_link_reporter(evidence: Evidence) -> str | None:
    """Return a member with metrics, if each of those lacks as many links as there are members without metrics."""
    measured = [node for node in evidence.observers if evidence.measurements(node)]
    absent = sum(member.is_started and node not in measured for node, member in evidence.state.members.items())
    if measured and all(evidence.missing_links(node) >= absent for node in measured):
        return measured[0]
    return None
