"""Find connected gateways that count for no member of their own, because of the IDs that they report.

No address is matched with a name. Both are the server's choice, and a wrong guess would blame the wrong node.
"""

from typing import NamedTuple

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.joining import is_waiting_to_join
from helios_desktop.core.model.event import sanitize_line
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.text.sentences import members_text
from helios_protocol.sorting import natural_sort_key, sorted_names


class UnusedGateways(NamedTuple):
    """A headline, and sentences with the gateways' addresses and IDs."""

    headline: str
    text: str


def find_unused_gateways(evidence: Evidence) -> UnusedGateways | None:
    """Describe the gateways with an unknown or a shared ID. Return None if every member has a gateway anyway."""
    state = evidence.state
    has_all_gateways = state.members.keys() <= {observer.node for observer in state.active_observers}
    if state.lists_servers or (has_all_gateways and not evidence.is_partial):
        return None

    # A connection that is named after its node was opened by the app, and may well repeat the user's address.
    gateways = [
        observer
        for observer in sorted(state.observers.values(), key=lambda observer: natural_sort_key(observer.name))
        if observer.node not in (None, observer.name) and not observer.freshness.is_stale
    ]
    strangers = [gateway for gateway in gateways if _is_stranger(state, gateway)]
    if strangers:
        names = members_text([f"{gateway.name} (“{_id_text(gateway.node)}”)" for gateway in strangers])
        problem = "is ignored: its ID is" if len(strangers) == 1 else "are ignored: their IDs are"
        members = members_text([_id_text(node) for node in sorted_names(state.members)])
        text = f"{names} {problem} not among the members, {members}. List every other node_id in peers."
        return UnusedGateways("Unrecognized node ID", text)

    for node in sorted_names(state.members.keys() - evidence.duplicates):  # those are a fault with its own rule
        addresses = [gateway.name for gateway in gateways if gateway.node == node]
        if len(addresses) > 1:
            text = f"{members_text(addresses)} report the same ID, “{_id_text(node)}”. Check the addresses and node_id."
            return UnusedGateways("Duplicate node ID", text)
    return None


def _is_stranger(state: ClusterState, gateway: ObserverState) -> bool:
    """Return whether an unlisted node takes part in the cluster, unlike one that has left or waits to join."""
    report = gateway.report
    if gateway.node in state.members or report.status is None:
        return False

    status = report.status.value
    is_in_term = status.term == state.term and status.role is not Role.LEADER
    if state.is_removed(gateway):
        # A node that only lists itself under its ID seems to be removed as soon as another one leads.
        own_members = [member.id for member in report.members.value] if report.members else []
        return is_in_term and len(own_members) > 1 and state.health.leader not in (None, *own_members)
    if is_waiting_to_join(state, gateway):  # this is also true of a follower that never names its leader
        return is_in_term and bool(status.commit_index)
    return all(recent.has_leader is not False for recent in report.statuses[-2:])  # a new node is listed soon


def _id_text(node: str | None) -> str:
    return sanitize_line(node or "", 60)
