"""What is known about the members of a cluster at one point in time, from the reports that are still valid."""

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec import Struct

from helios_desktop.core.cluster.problems import STORAGE_VALID_NS, find_problems
from helios_desktop.core.cluster.role_history import member_since_ns
from helios_desktop.core.cluster.state import ClusterState, ObserverState, Role, observers_by_node
from helios_desktop.core.model.observation import Cause, Observation
from helios_desktop.core.model.timestamps import NS, parse_timestamp

CONTACT_NS: Final = 4 * NS
"""A peer that has not responded for this long is lost, and a write or an election that takes longer will not succeed. A
slow disk or network can delay them for seconds."""


class Contact(Struct, frozen=True, gc=False):
    """What a leader or candidate reports about its RPCs to a peer.

    is_lost:   None if the report proves nothing: `reachable: true` alone stays so for minutes while packets are dropped
    silent_ns: for how long the peer should have responded, and did not, when that was reported
    last_ns:   when the peer last responded, by this machine's clock
    """

    is_lost: bool | None
    silent_ns: int
    last_ns: int | None
    observation: Observation


class Evidence:
    """The reports that are valid at `now_ns`.

    duplicates:  the ids that two nodes claim
    observers:   the observer of each node, whether its report is valid or not
    valid:       the observers of members whose last report is still current
    voters:      the valid observers of members that vote
    quorum:      how many voting members are a majority
    problems:    what needs attention although it does not keep a member from taking part
    not_started: the members that were added and never started, each with the status that lists it
    """

    def __init__(self, state: ClusterState, now_ns: int) -> None:
        self.state = state
        self.now_ns = now_ns
        self.duplicates = self._find_duplicates()
        # Of two nodes with one id, only a leader's reports are useful: those about the other members are still right.
        unique = [
            observer
            for observer in state.observers.values()
            if observer.node not in self.duplicates or observer.report.has_role(Role.LEADER)
        ]
        self.observers = observers_by_node(unique, connected_only=True)
        self.valid = {
            node: observer
            for node, observer in self.observers.items()
            if node in state.members and self._is_valid(observer)
        }
        self.voters = {node: observer for node, observer in self.valid.items() if node in state.voters}
        self.quorum = len(state.voters) // 2 + 1
        self.problems = find_problems(state, now_ns)
        self.not_started = self._find_not_started()
        self._contacts: dict[str, Mapping[str, Contact]] = {}

    def _is_valid(self, observer: ObserverState) -> bool:
        if observer.is_catching_up or observer.is_down or observer.report.role is None:
            return False
        return self.now_ns - observer.last_report_ns <= observer.valid_ns

    def _find_not_started(self) -> Mapping[str, Observation]:
        statuses = [one.report.status for one in self.valid.values() if one.report.status is not None]
        latest = max(statuses, key=lambda status: status.at_ns, default=None)
        if latest is None:
            return {}
        return {peer.id: latest.observation for peer in latest.value.peer_details if not peer.is_started}

    def _find_duplicates(self) -> frozenset[str]:
        """Return the ids that two nodes claim: a configuration error, and no change of a role.

        Such a node lists its own id among its peers, or another gateway reports another role for the same id.
        """
        found = set()
        by_node: dict[str, list[ObserverState]] = {}
        for observer in self.state.observers.values():
            status = observer.report.status
            if observer.node is None or status is None or not self._is_valid(observer):
                continue
            if observer.node in (status.value.peer_ids or ()):
                found.add(observer.node)
            by_node.setdefault(observer.node, []).append(observer)
        for node, observers in by_node.items():
            roles = [observer.report.role for observer in observers if observer.report.role is not None]
            first_ns = max(role.at_ns for role in roles)
            if len({role.value for role in roles}) > 1 and all(
                observer.last_report_ns > first_ns + NS for observer in observers
            ):
                found.add(node)
        return frozenset(found)

    def contacts(self, node: str) -> Mapping[str, Contact]:
        """Return what a node reports about its RPCs to each peer; empty if it sends none."""
        found = self._contacts.get(node)
        if found is None:
            found = self._contacts[node] = dict(self._find_contacts(self.valid[node]))
        return found

    def _find_contacts(self, observer: ObserverState) -> Iterator[tuple[str, Contact]]:
        report = observer.report
        results, role = report.peer_latency, report.role
        if role is None or role.value not in (Role.LEADER, Role.CANDIDATE):
            return
        if results is None:
            yield from self._find_silent_peers(observer, role.at_ns)
            return
        if results.at_ns <= role.at_ns or self.now_ns - results.at_ns > observer.valid_ns:
            return  # from before its present role, or too old
        # The gateway's clock when the report was made, since it may have arrived late.
        made_ns = parse_timestamp(report.latency_timestamp) if report.latency_timestamp else None
        offset_ns = (observer.clock_offset_ns or 0) if made_ns is None else made_ns - results.at_ns
        for peer, result in results.value.items():
            last_s = result.last_contact_unix
            last_ns = None if last_s is None or last_s <= 0 else last_s * NS - offset_ns
            # The peer got no RPCs before both had their roles, so an older response does not count.
            silent_ns = results.at_ns - max(role.at_ns, member_since_ns(self.state, peer), last_ns or 0)
            is_lost: bool | None = silent_ns > CONTACT_NS
            if last_s is None:
                is_lost = True if result.reachable is False else None
            elif not is_lost and results.at_ns - (last_ns or 0) > CONTACT_NS:
                is_lost = None  # there was no response yet
            yield peer, Contact(is_lost, silent_ns, last_ns, results.observation)

    def _find_silent_peers(self, observer: ObserverState, since_ns: int) -> Iterator[tuple[str, Contact]]:
        """Find the members from which a leader received nothing between two reports about its connections."""
        reports = [report for report in observer.report.storage if report.at_ns >= since_ns]
        if not reports or self.now_ns - reports[-1].at_ns > STORAGE_VALID_NS:
            return
        latest = reports[-1]
        for peer in latest.value.silent_peers:
            last_ns = max(
                (one.at_ns for one in reports if peer not in one.value.silent_peers), default=reports[0].at_ns
            )
            of_peer = self.observers.get(peer)
            if of_peer is not None and (of_peer.cause is Cause.REFUSED or (of_peer.steady_ns or 0) > last_ns):
                continue  # it is stopped, or has returned since
            if latest.at_ns - last_ns > CONTACT_NS:
                yield peer, Contact(True, latest.at_ns - last_ns, last_ns, latest.observation)

    def lacks_quorum_without(self, voters: int) -> bool:
        """Return whether the cluster has no quorum without this many voters."""
        return len(self.state.voters) - voters < self.quorum

    def has_joined(self, node: str, within_ns: int) -> bool:
        """Return whether a member was added within that time, and not only known since the connection began."""
        since_ns = member_since_ns(self.state, node)
        known_ns = min(member_since_ns(self.state, other) for other in self.state.members)
        return since_ns > known_ns and self.now_ns - since_ns <= within_ns

    def has_majority(self, node: str, within_ns: int = CONTACT_NS) -> bool | None:
        """Return whether a majority responded to a leader within that time; None if it does not report that."""
        lost = unknown = 0
        contacts, voters = self.contacts(node), self.state.voters
        for peer in voters:
            if peer != node:
                contact = contacts.get(peer)
                lost += contact is not None and contact.is_lost is True and contact.silent_ns > within_ns
                unknown += contact is None or contact.is_lost is None
        responding = len(voters) - lost
        return False if responding < self.quorum else None if responding - unknown < self.quorum else True
