"""Detect that a Helios cluster commits entries, but no monitored node applies them.

A commit normally counts as a write, because not every server keeps its applied index current. None of this concerns
etcd, whose revision only counts applied writes.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ApplyProgress, WriteHistory
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.model.member_report import MemberStatus, Role
from helios_protocol.timestamps import NS

_HUNG_NS: Final = 9 * NS  # two further statuses, of which one may be early
_MIN_MOVES: Final = 3  # heuristic: an index that is refreshed only now and then does not move this often in a row
_MAX_NO_OPS: Final = 4  # heuristic: a long run of terms consists mostly of failed elections, which add no entry
_MAX_OWN_ENTRIES: Final = 4  # heuristic: Raft's own entries, such as a membership change or a barrier, come singly
_AFTER_STEADY_NS: Final = 21 * NS // 2  # two statuses, of which one may be late


def track_applied(history: WriteHistory, observer: ObserverState) -> WriteHistory:
    """Return `history` updated with the applied index in the latest status of `observer`."""
    statuses = observer.report.statuses
    if not statuses or observer.node is None:
        return history
    status = statuses[-1]
    if status.applied_index is None and status.role is Role.LEADER and history.applied is not None:
        return replace(history, applied=None)  # nothing could end a hang any more
    if status.applied_index is None or status.revision is not None:
        return history

    keeps_moving = _keeps_moving(statuses, observer.capabilities.stale_after_ns)
    applied = history.applied
    if applied is None:
        # The monitor may have started after an election.
        applied = ApplyProgress(status.applied_index, term=(status.term or 0) - 1)
    elif status.applied_index > applied.index:
        applied = ApplyProgress(
            status.applied_index,
            term=statuses[-3:][0].term or 0,  # a new leader may still be applying its predecessor's entries
            after_ns=statuses[-2].after_ns if len(statuses) > 1 else applied.after_ns,
            trusted=applied.trusted,
            resumed_ns=status.at_ns if applied.is_hung else applied.resumed_ns,
            steady_ns=status.at_ns if keeps_moving else applied.steady_ns,
            offset=_constant_offset(statuses, applied.offset),
        )

    if observer.node not in applied.trusted and keeps_moving:
        applied = replace(applied, trusted=(*applied.trusted, observer.node))
    if not applied.waiting_ns and _shows_waiting_writes(applied, status):
        applied = replace(applied, waiting_ns=status.at_ns)
    return history if applied is history.applied else replace(history, applied=applied)


def _keeps_moving(statuses: Sequence[MemberStatus], max_gap_ns: int) -> bool:
    """Return whether the applied index rose in each of the last `_MIN_MOVES` statuses, with none missed in between."""
    steps = list(pairwise(statuses))[-_MIN_MOVES:]
    return len(steps) == _MIN_MOVES and all(
        _has_risen(before, after) and after.at_ns - before.at_ns <= max_gap_ns for before, after in steps
    )


def _constant_offset(statuses: Sequence[MemberStatus], earlier_offset: int) -> int:
    """Return the number of entries that stay unapplied while the applied index rises.

    More than a few are no offset, but a queue that is full.
    """
    counts = [status.unapplied for status in statuses[-_MIN_MOVES:]]
    is_constant = len(counts) > 1 and len(set(counts)) == 1 and counts[-1] <= _MAX_OWN_ENTRIES
    return counts[-1] if is_constant else min(earlier_offset, counts[-1])


def _has_risen(before: MemberStatus, after: MemberStatus) -> bool:
    return before.applied_index is not None and (after.applied_index or 0) > before.applied_index


def _shows_waiting_writes(applied: ApplyProgress, status: MemberStatus) -> bool:
    """Return whether a status shows committed entries that no node has applied, and that elections do not explain.

    Each new leader commits an empty entry (Raft paper §8), which may never reach the state machine.
    """
    no_ops = min(max(0, (status.term or 0) - applied.term), _MAX_NO_OPS)
    return (status.commit_index or 0) > applied.index + applied.offset + no_ops


def has_unapplied_writes(evidence: Evidence, status: MemberStatus) -> bool:
    """Return whether a member has committed entries to apply, other than the empty entries of new leaders."""
    applied = evidence.state.writes.applied
    if applied is None or status.applied_index != applied.index:
        return status.unapplied > 0
    return _shows_waiting_writes(applied, status)


def is_hung(evidence: Evidence, leader: str | None) -> bool:
    """Return whether the leader has committed writes that no monitored node applies.

    It takes the leader's status to prove this, because followers can hang while the cluster works. Once proved, it
    holds until a node applies a new entry, even if the commits stop.
    """
    applied = evidence.state.writes.applied
    if applied is None or not applied.waiting_ns:
        return False
    if applied.is_hung:
        return True

    status = evidence.status(leader or "")
    if status is None or status.role is not Role.LEADER or leader not in applied.trusted:
        return False
    has_waited = status.at_ns - applied.waiting_ns >= evidence.scale_duration(_HUNG_NS)
    if not (has_waited and status.applied_index and status.unapplied and _shows_waiting_writes(applied, status)):
        return False

    # A few entries may be Raft's own, which the state machine never sees, unless clients were writing just before.
    is_small = status.unapplied - applied.offset <= _MAX_OWN_ENTRIES
    if is_small and applied.waiting_ns - applied.steady_ns > evidence.scale_duration(_AFTER_STEADY_NS):
        return False

    latest_pairs = [observer.report.statuses[-2:] for observer in evidence.valid_observers.values()]
    is_any_catching_up = any(_has_risen(*pair) for pair in latest_pairs if len(pair) == 2)
    # If the node that was furthest ahead has stopped reporting, it may well be applying entries. After an election, it
    # is more likely the old leader, or has restarted.
    is_furthest_reporting = any(pair[-1].applied_index == applied.index for pair in latest_pairs if pair)
    return (is_furthest_reporting or (status.term or 0) > applied.term) and not is_any_catching_up


def track_hang(history: WriteHistory, *, is_hung: bool) -> WriteHistory:
    """Return `history` with a proved hang recorded. Only `track_applied` ends it."""
    if not is_hung or history.applied is None or history.applied.is_hung:
        return history
    return replace(history, applied=replace(history.applied, is_hung=True))
