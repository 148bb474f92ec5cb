"""The stage of the fold that finds conflicting reports.

Two gateways send their status at different times, so a difference alone is not a conflict: each of them must repeat its
report after the other one has reported something else. Two nodes that both claim leadership of one term are a conflict
immediately, because Raft rules that out.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import combinations
from typing import Any, Final

from msgspec.structs import replace

from helios_desktop.core.cluster.inferred_events import inferred_from
from helios_desktop.core.cluster.state import (
    MAX_SPANS,
    NOT_CONNECTED,
    BlindSpan,
    ClusterState,
    ObserverState,
    Role,
    Sourced,
)
from helios_desktop.core.model.event import Claim, ConflictKind, Disagreement, Event
from helios_desktop.core.model.observation import Observation

GRACE_NS: Final = 1_000_000_000
"""A change can take this long to reach another node: ten heartbeats of a Helios cluster."""
_POLLED_GRACE_NS: Final = 6_000_000_000
"""The grace period for the member list of a polled source, which is updated less often."""
NAMED_MEMBERS: Final = 12

_Conflict = tuple[ConflictKind, str, tuple[Claim, ...]]
"""Kind, subject and claims."""


def update_disagreements(state: ClusterState, observation: Observation) -> tuple[ClusterState, list[Event]]:
    """Find the conflicts in the merged state, with an event for each one that began or ended."""
    state = _update_blind_spans(state)
    reporting = [observer for observer in state.observers.values() if _is_reporting(observer)]
    if not state.disagreements and not _has_differences(reporting):
        return state, []
    before = {(conflict.kind, conflict.subject): conflict for conflict in state.disagreements}
    began_ns = {key: conflict.since_ns for key, conflict in before.items()}
    found = tuple(
        Disagreement(kind, subject, began_ns.get((kind, subject), state.now_ns), claims)
        for kind, subject, claims in _find_conflicts(reporting, state)
    )
    if found == state.disagreements:
        return state, []
    after = {(conflict.kind, conflict.subject) for conflict in found}
    events = []
    for conflict in found:
        if (conflict.kind, conflict.subject) not in before:
            node = conflict.subject if conflict.subject in state.members else ""
            evidence = [claim.observation for claim in conflict.claims]
            events.append(inferred_from(conflict.kind.value, node, conflict, observation, evidence))
    for key, conflict in before.items():
        if key not in after:
            node = conflict.subject if conflict.subject in state.members else ""
            ended = replace(conflict, until_ns=max(conflict.since_ns, observation.received_ns))
            last = max((claim.observation for claim in conflict.claims), key=lambda reported: reported.received_ns)
            events.append(inferred_from("conflict_resolved", node, ended, observation, (last, observation)))
    return replace(state, disagreements=found), events


def _update_blind_spans(state: ClusterState) -> ClusterState:
    """Begin a blind span when no gateway sends a status any more, and end it with the next one."""
    spans = state.blind_spans
    is_open = bool(spans) and spans[-1].until_ns is None
    if any(not observer.is_stale for observer in state.observers.values()):
        if not is_open:
            return state
        return replace(state, blind_spans=(*spans[:-1], BlindSpan(spans[-1].since_ns, state.now_ns)))
    last_ns = max((observer.last_status_ns or 0 for observer in state.observers.values()), default=0)
    if is_open or not last_ns:
        return state
    return replace(state, blind_spans=(*spans, BlindSpan(last_ns))[-MAX_SPANS:])


def _is_reporting(observer: ObserverState) -> bool:
    """Return whether the gateway reports the present. What it repeats after a reconnect is about the past."""
    if observer.is_stale or observer.is_catching_up or observer.phase in NOT_CONNECTED:
        return False
    return observer.report.status is not None and not observer.report.has_role(Role.UNREACHABLE)


def _has_differences(reporting: Iterable[ObserverState]) -> bool:
    """Return whether there can be a conflict. Nearly always all reports are the same, which is quick to find out."""
    first: ObserverState | None = None
    for observer in reporting:
        if _has_regressed(observer):
            return True
        if first is None:
            first = observer
        elif (
            observer.report.term_source is None
            or first.report.term_source is None
            or observer.report.members is None
            or first.report.members is None
            or observer.report.term_source.value != first.report.term_source.value
            or observer.report.members.value != first.report.members.value
            or _reported_leader(observer) != _reported_leader(first)
        ):
            return True
    return False


def _reported_leader(observer: ObserverState) -> str | None:
    if observer.report.has_role(Role.LEADER):
        return observer.node
    return None if observer.report.status is None else observer.report.status.value.leader_id


def _has_regressed(observer: ObserverState) -> bool:
    status, highest = observer.report.status, observer.report.max_commit_index
    index = None if status is None else status.value.commit_index
    return highest is not None and index is not None and index < highest.value


def _find_conflicts(reporting: list[ObserverState], state: ClusterState) -> Iterator[_Conflict]:
    """Yield the present conflicts, most severe first."""
    yield from _split_brains(reporting)
    for observer in reporting:
        status, highest = observer.report.status, observer.report.max_commit_index
        if status is not None and highest is not None and observer.node is not None and _has_regressed(observer):
            earlier = _claim(observer, f"commit index {highest.value}", highest, last_ns=highest.at_ns)
            now = _claim(observer, f"commit index {status.value.commit_index} after that", status)
            yield ConflictKind.COMMIT_INDEX_REGRESSED, observer.node, (earlier, now)
    # A removed node may continue alone, and may not know that it was removed.
    members = [observer for observer in reporting if observer.node in state.members]
    yield from _term_mismatch(members)
    yield from _membership_mismatch(members)


def _split_brains(reporting: list[ObserverState]) -> Iterator[_Conflict]:
    by_term: dict[int, dict[str, list[Claim]]] = {}
    # Two nodes have one id, or one of two gateways of a node is late: then it is uncertain which node leads.
    roles = {(one.node, None if one.report.role is None else one.report.role.value) for one in reporting}
    uncertain = {node for node, count in Counter(node for node, _role in roles).items() if count > 1}
    for observer in reporting:
        leadership = _leadership_claim(observer)
        if leadership is not None:
            term, leader, claim = leadership
            by_term.setdefault(term, {}).setdefault(leader, []).append(claim)
    for term, by_leader in sorted(by_term.items(), reverse=True):
        if sum(_is_confirmed(leader, by_leader) for leader in by_leader if leader not in uncertain) > 1:
            claims = tuple(claim for leader in sorted(by_leader) for claim in by_leader[leader])
            yield ConflictKind.SPLIT_BRAIN, str(term), claims


def _is_confirmed(leader: str, by_leader: Mapping[str, list[Claim]]) -> bool:
    """Return whether the node itself claims leadership, or others repeat it after there was another claim."""
    others_ns = min(
        (claim.since_ns for other, claims in by_leader.items() if other != leader for claim in claims), default=0
    )
    return any(claim.node == leader or claim.last_ns >= others_ns + GRACE_NS for claim in by_leader[leader])


def _leadership_claim(observer: ObserverState) -> tuple[int, str, Claim] | None:
    """Return the term, the leader and the claim of a gateway that reports a leader."""
    report = observer.report
    if report.role is None or report.status is None or observer.node is None or not report.term:
        return None
    if report.role.value is Role.LEADER:
        text = f"{observer.node} is leader in term {report.term}"
        return report.term, observer.node, _claim(observer, text, report.role)
    leader, term = report.status.value.leader_id, report.status.value.term
    if leader is None or not term or leader == observer.node or report.role.value is not Role.FOLLOWER:
        return None
    return term, leader, _claim(observer, f"{leader} is leader in term {term}", report.term_source or report.status)


def _term_mismatch(members: Iterable[ObserverState]) -> Iterator[_Conflict]:
    terms = [(observer, observer.report.term_source) for observer in members if observer.report.term_source is not None]
    highest = max((term.value for _observer, term in terms), default=0)
    first_ns = min((term.at_ns for _observer, term in terms if term.value == highest), default=0)
    behind = [
        observer for observer, term in terms if term.value < highest and _repeats(observer, max(first_ns, term.at_ns))
    ]
    if behind:
        claims = tuple(
            _claim(observer, f"term {term.value}", term)
            for observer, term in terms
            if term.value == highest or observer in behind
        )
        yield ConflictKind.TERM_MISMATCH, "", claims


def _membership_mismatch(members: Iterable[ObserverState]) -> Iterator[_Conflict]:
    lists = [(observer, observer.report.members) for observer in members if observer.report.members is not None]
    if any(
        first.value != second.value
        and _repeats_list(observer, max(first.at_ns, second.at_ns))
        and _repeats_list(other, max(first.at_ns, second.at_ns))
        for (observer, first), (other, second) in combinations(lists, 2)
    ):
        claims = tuple(_claim(observer, f"members {_names(listed.value)}", listed) for observer, listed in lists)
        yield ConflictKind.MEMBERSHIP_MISMATCH, "", claims


def _repeats(observer: ObserverState, differs_ns: int) -> bool:
    """Return whether the gateway has sent a status since the reports differ, after a grace period."""
    return _last_status_ns(observer) >= differs_ns + GRACE_NS


def _repeats_list(observer: ObserverState, differs_ns: int) -> bool:
    return _last_status_ns(observer) >= differs_ns + (_POLLED_GRACE_NS if observer.is_member else GRACE_NS)


def _last_status_ns(observer: ObserverState) -> int:
    return 0 if observer.report.status is None else observer.report.status.at_ns


def _claim(observer: ObserverState, text: str, source: Sourced[Any], last_ns: int | None = None) -> Claim:
    latest_ns = max(source.at_ns, _last_status_ns(observer)) if last_ns is None else last_ns
    return Claim(observer.name, observer.node or "", text, source.at_ns, latest_ns, source.observation)


def _names(members: frozenset[str]) -> str:
    names = sorted(members)
    shown = ", ".join(names[:NAMED_MEMBERS])
    return shown if len(names) <= NAMED_MEMBERS else f"{shown} and {len(names) - NAMED_MEMBERS} more"
