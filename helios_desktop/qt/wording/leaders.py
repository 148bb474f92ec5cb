"""How the leader is described, also if several nodes claim to be leader."""

from typing import Final

from helios_desktop.core.cluster.health import assess, is_state_old
from helios_desktop.core.cluster.role_history import LeadershipInterval, leaderless_since_ns
from helios_desktop.core.cluster.state import ClusterState, ObserverState, Role
from helios_desktop.core.model.event import ConflictKind
from helios_desktop.core.model.formatting import UNKNOWN, age_text, count_text, duration_text
from helios_desktop.qt.style.theme import GLYPHS
from helios_desktop.qt.wording.connection_text import has_no_data

MARK: Final = "≠"


def split_brain(state: ClusterState) -> tuple[int, tuple[str, ...]] | None:
    """Return the term with several leaders, and their names; None if there is no conflict."""
    for one in state.disagreements:
        if one.kind is ConflictKind.SPLIT_BRAIN:
            named = {_named(state.observers.get(claim.observer)) for claim in one.claims}
            return int(one.subject), tuple(sorted(node for node in named if node is not None))
    return None


def claim_text(term: int, leaders: tuple[str, ...]) -> str:
    """`node1 and node3 both claim term 5`."""
    *others, last = leaders
    if len(others) == 1:
        return f"{others[0]} and {last} both claim term {term}"
    return f"{', '.join(others)} and {last} all claim term {term}"


def _named(observer: ObserverState | None) -> str | None:
    """Return the leader according to one gateway."""
    if observer is None:
        return None
    if observer.report.role is not None and observer.report.role.value is Role.LEADER:
        return observer.node
    return None if observer.report.status is None else observer.report.status.value.leader_id


def leader_words(state: ClusterState, now_ns: int) -> tuple[str, str, Role]:
    """Return glyph, text and role (for the colour) of the leader, such as `★`, `Leader node3 · term 42 · 3 h 12 m`.

    If several nodes claim to be leader, all are named. "Or more" marks a leader that was elected before monitoring
    started.
    """
    since_ns = state.leader_since_ns
    claimed = split_brain(state)
    if claimed is not None and not is_state_old(state, now_ns):
        return MARK, claim_text(*claimed), Role.UNREACHABLE
    if state.leader is not None and has_no_data(state, now_ns):
        text = f"{state.leader} was leader at last report"
        return GLYPHS[Role.UNKNOWN], text, Role.UNKNOWN
    if state.leader is not None and since_ns is not None:
        age = age_text(now_ns - since_ns)
        has_seen_change = len(state.leaderships) > 1
        term = UNKNOWN if state.cluster_term is None else count_text(state.cluster_term)
        if has_seen_change:
            text = "Leader {node} · term {term} · {age}"
        else:
            text = "Leader {node} · term {term} · {age} or more"
        return GLYPHS[Role.LEADER], text.format(node=state.leader, term=term, age=age), Role.LEADER
    leaderless_ns = leaderless_since_ns(state)
    if leaderless_ns is not None and is_state_old(state, now_ns):
        return GLYPHS[Role.UNKNOWN], "No leader at last report", Role.UNKNOWN
    if leaderless_ns is not None and assess(state, now_ns).has_leader is False:
        age = age_text(now_ns - leaderless_ns)
        return GLYPHS[Role.UNREACHABLE], f"No leader for {age}", Role.UNREACHABLE
    return GLYPHS[Role.UNKNOWN], "Leader unknown", Role.UNKNOWN


def lead_words(lead: LeadershipInterval) -> str:
    """Return the leader and its term, or how long there was no leader."""
    if lead.leader is None:
        return f"No leader for {duration_text(lead.duration_ns)}"
    term = UNKNOWN if lead.term is None else count_text(lead.term)
    return f"Leader {lead.leader} · term {term}"
