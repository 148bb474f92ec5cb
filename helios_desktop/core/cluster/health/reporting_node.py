"""Whose report shows whether a member responds? Without a working leader, the reporter may be the one that is lost."""

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership
from helios_desktop.core.model.member_report import Role
from helios_protocol.timestamps import NS


def find_reporter(node: str, evidence: Evidence, leadership: Leadership) -> str:
    """Return the ID of the member whose report decides whether `node` is reachable; "" if there is none.

    If the cluster has a leader, only the leader qualifies. It needs a valid report, and must get responses.

    Otherwise, a member that reports on `node` may itself be cut off. If `node` also has a valid report, the member
    qualifies only if it gets responses from other peers while `node` does not. If not, it qualifies if `node` is
    already lost, the monitor watches `node` too, or the member lost its peers in different ways or, as leader, at
    different times.

    Args:
        node: The ID of the member in question.
        evidence: The valid reports.
        leadership: The result of `find_leadership`.
    """
    if leadership.leader in evidence.valid_observers:
        return "" if leadership.gets_no_responses else leadership.leader
    if leadership.exists:
        return ""

    reporters = (peer for peer in evidence.valid_observers if node in evidence.contacts(peer))
    if node in evidence.valid_observers:
        return next((peer for peer in reporters if _has_better_network(peer, node, evidence)), "")

    before = evidence.state.health.members.get(node)
    was_lost = before is not None and before.is_lost
    if was_lost or evidence.is_watched(node):
        return next(reporters, "")
    return next((peer for peer in reporters if _tells_peers_apart(peer, evidence)), "")


def _tells_peers_apart(reporter: str, evidence: Evidence) -> bool:
    """Return whether a member lost its peers in different ways, or as leader at different times.

    One that is cut off loses all at once, and even the refusals of a peer that was down before end then.
    Runs: `go-only-leader-watched`, `go-only-leader-watched-and-cut-off`.
    """
    precision_ns = evidence.capabilities.status_period_ns + NS  # a refusal is dated by its report
    lost_contacts = [contact for contact in evidence.contacts(reporter).values() if contact.is_lost]
    silences_ns = [
        contact.hung_ns or contact.silent_ns for contact in lost_contacts if contact.silent_ns > precision_ns
    ]
    if len(silences_ns) < 2:
        return False

    is_leader = evidence.valid_observers[reporter].report.has_role(Role.LEADER)
    do_times_differ = max(silences_ns) - min(silences_ns) > precision_ns
    do_ways_differ = len({contact.hung_ns > 0 for contact in lost_contacts}) > 1
    return do_ways_differ or (is_leader and do_times_differ)


def _has_better_network(reporter: str, node: str, evidence: Evidence) -> bool:
    """Return whether the requests between two members hang, and only the reporter gets answers from any other.

    A refusal is an answer too: it has crossed the network.
    Runs: `go-follower-cut-off-while-one-is-down`, `go-leader-cut-off-then-split-brain`.
    """

    def answering(member: str) -> set[str]:
        contacts = evidence.contacts(member).items()
        return {peer for peer, contact in contacts if contact.is_lost is False or not contact.hung_ns}

    report = evidence.valid_observers[node].report
    if report.role is None or report.role.value is Role.FOLLOWER:
        return False
    # A Go gateway has no figures until one of its requests has ended, but a new role needs a whole report too.
    has_asked = report.reported_ns - report.role.at_ns > evidence.capabilities.status_period_ns + NS
    return has_asked and not answering(node) and bool(answering(reporter)) and node not in answering(reporter)
