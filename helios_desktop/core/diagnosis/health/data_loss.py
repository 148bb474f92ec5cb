"""Detect loss of persisted data on a member or the whole cluster.

A member's term never decreases (Raft paper, figure 2), and a leader has all committed entries (figure 3). A delayed
message or a starting process can appear to violate these invariants, so a loss is only suspected until later reports
confirm it.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, DataLoss, DirtyLevel, WriteHistory
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.joining import is_waiting_to_join
from helios_desktop.core.model.event import ClusterReset
from helios_desktop.core.model.member_report import MemberReport, MemberStatus, Role, Sourced
from helios_protocol.timestamps import NS

DATA_LOSS_NS: Final = 600 * NS
"""Retention time of a data loss record, counted from the status that revealed the loss.

A timeout is needed because servers never report anything that would mark a data loss as resolved.
"""
_FIRST_INDEX: Final = 1
"""Progress that clears the suspicion about an empty log, which the node may still have been loading."""


def has_cluster_term_fallen(state: ClusterState, before: ObserverState, after: ObserverState) -> bool:
    """Return whether the cluster-wide term decreased, as happens when a cluster is replaced or restored from backup.

    Args:
        state: The cluster state containing `after`, with its term not yet updated.
        before: The reporting server's state before its new status.
        after: The same server's state with the new status.
    """
    term = after.report.latest_term or 0
    cluster_term = state.term or 0
    if cluster_term <= term or state.unconfirmed_term is not None:  # see `is_cluster_older`
        return False

    # This member's term may have decreased earlier, while other members were still reporting the old term.
    own_losses = (loss.value for loss in state.data_losses if loss.value.node == after.node)
    had_fallen = any(term < (loss.old_term or 0) <= cluster_term for loss in own_losses)
    if not (had_fallen or _has_term_fallen(before, after)):
        return False

    observers = (observer for observer in state.observers.values() if not is_waiting_to_join(state, observer))
    current_reports = (observer.report for observer in observers if not observer.freshness.is_stale)
    return all((report.latest_term or 0) <= term for report in current_reports)


def is_cluster_older(state: ClusterState, before: ObserverState, report: MemberReport) -> bool:
    """Return whether a new status after a launch shows that the whole cluster has older data than in the last run.

    Args:
        state: The cluster state without the new status.
        before: The reporting server's entry in that state.
        report: The server's report with the new status.
    """
    others = (other for other in state.active_observers if other.name != before.name)
    reports = [report, *(other.report for other in others if other.freshness.has_reported)]
    statuses = [known.statuses[-1] for known in reports if known.statuses]
    is_majority = len(statuses) > len(state.members) // 2

    # A node's own term counts, because a node that was cut off may have been behind in the last run too.
    lost_terms = (loss.value.old_term or 0 for loss in state.data_losses if loss.value.node == report.node)
    old_term = min(state.unconfirmed_term or 0, max([before.report.latest_term or state.term or 0, *lost_terms]))
    if all(status.term is not None and status.term < old_term for status in statuses):
        return is_majority or not _awaits_others(state, before)

    highest = state.writes.highest
    if highest is None or any(_has_reached(status, highest.value) for status in statuses):
        return False
    for known in reports:
        if known.status is not None and _lacks_writes(known.status.value, known, highest, state):
            leader = known.status.value
            is_persisted = leader.log_end is not None or leader.revision is not None
            # A restart also lowers the commit index, but only in a new term, and only until the next commit.
            is_final = leader.term == state.unconfirmed_term or (known is report and _has_advanced(before, leader))
            return is_persisted or (is_majority and is_final)
    return False


def _has_reached(status: MemberStatus, progress: int) -> bool:
    applied_index = status.applied_index if status.revision is None else None
    return max(_stored_progress(status), applied_index or 0) >= progress


def _has_advanced(before: ObserverState, status: MemberStatus) -> bool:
    """Return whether `status` shows commits since the server's last status of this run."""
    last = before.report.status if before.freshness.has_reported else None
    return last is not None and 0 < (last.value.progress or 0) < (status.progress or 0)


def _awaits_others(state: ClusterState, observer: ObserverState) -> bool:
    """Return whether another server's first status may still contradict this server's."""
    waited_ns = state.now_ns - (observer.freshness.steady_ns or state.now_ns)
    others = (other for other in state.active_observers if other.name != observer.name)
    is_early = waited_ns < observer.capabilities.status_period_ns - NS // 2
    return is_early and any(not other.freshness.has_reported for other in others)


def confirm_last_run(state: ClusterState, before: ObserverState, after: ObserverState) -> ClusterState:
    """Stop comparing the cluster with the last run, once a new status makes `is_cluster_older` moot."""
    if state.unconfirmed_term is None or after.report.status is None:
        return state
    status = after.report.status.value
    highest = state.writes.highest
    has_term = status.term is None or status.term >= state.unconfirmed_term
    if has_term and (highest is None or _has_reached(status, highest.value)):
        return replace(state, unconfirmed_term=None)

    # One node's lower commit index proves nothing, but its commits must count as writes from here on.
    is_best_source = status.role is Role.LEADER or not any(
        other.report.has_role(Role.LEADER) and other.freshness.has_reported for other in state.observers.values()
    )
    if has_term and is_best_source and _has_advanced(before, status) and not _awaits_others(state, after):
        return replace(state, unconfirmed_term=None, writes=WriteHistory(since_ns=state.now_ns))
    return state


def reset_of(state: ClusterState, report: MemberReport) -> ClusterReset:
    """Compare the cluster's term and progress with the lower values in `report`."""
    old_index = 0 if state.writes.highest is None else state.writes.highest.value
    return ClusterReset(state.term or 0, report.latest_term or 0, old_index, report.statuses[-1].progress or 0)


def _has_term_fallen(before: ObserverState, after: ObserverState) -> bool:
    old = before.report.status
    new = after.report.status
    if old is None or new is None or before.node != after.node or new.value.term is None:
        return False
    # A lower term from the same process only means that messages arrived out of order.
    may_have_restarted = (
        before.report.stopped is not None
        or before.report.restart is not after.report.restart
        or old.observation.epoch != new.observation.epoch
    )
    return may_have_restarted and new.value.term < (old.value.term or 0)


def _stored_progress(status: MemberStatus) -> int:
    """Return a number that shows how much data the member has stored.

    Use the revision if there is one, otherwise the larger of the commit index and the last log index. The commit index
    alone is not enough, because a restarted member keeps its log but commits nothing until the next write.
    """
    if status.revision is not None:
        return status.revision
    return max(status.commit_index or 0, status.log_end or 0)


def suspect_data_loss(state: ClusterState, before: ObserverState, after: ObserverState) -> ClusterState:
    """Record an unconfirmed `DataLoss` if a new status shows that the term or the stored data has regressed.

    Args:
        state: The cluster state containing `after`, with its term and write history not yet updated.
        before: The reporting server's state before its new status.
        after: The same server's state with the new status.
    """
    old = before.report.status
    new = after.report.status
    highest = state.writes.highest
    suspects = {loss.value.node for loss in state.data_losses}
    if new is None or "" in suspects:
        return state

    status = new.value
    is_new_suspect = after.node not in suspects
    if old is not None and is_new_suspect and _has_term_fallen(before, after):
        loss = _loss_of_term(state, before, after, old.value, status)
    elif highest is not None and state.unconfirmed_term is None and _lacks_writes(status, after.report, highest, state):
        loss = DataLoss(
            "", f"the {_counter(status)} fell from {highest.value} to {_stored_progress(status)}", None, highest.value
        )
    elif old is not None and is_new_suspect and _is_wiped(before, after):
        detail = f"its log is empty, but had reached index {_stored_progress(old.value)}"
        loss = DataLoss(after.node or "", detail, None, _FIRST_INDEX)
    else:
        loss = None

    if loss is None:
        return state
    return replace(state, data_losses=(*state.data_losses, Sourced(loss, new.observation)), outdated=DirtyLevel.VERDICT)


def _loss_of_term(
    state: ClusterState, before: ObserverState, after: ObserverState, old: MemberStatus, new: MemberStatus
) -> DataLoss | None:
    """Return what a node or the cluster has lost along with its term, or None if it was restored without a loss."""
    is_cluster = has_cluster_term_fallen(state, before, after)
    old_progress = old.progress or 0
    if is_cluster and state.writes.highest is not None:
        old_progress = state.writes.highest.value
    if new.revision is not None and new.revision >= old_progress:
        return None  # restored from an up-to-date snapshot

    detail = f"the term fell from {old.term} to {new.term}"
    if _stored_progress(new) < old_progress:
        detail += f", and the {_counter(new)} from {old_progress} to {_stored_progress(new)}"
    if is_cluster:
        return DataLoss("", detail, old.term, old_progress)
    return DataLoss(after.node or "", detail, old.term, _FIRST_INDEX if _is_wiped(before, after) else None)


def _counter(status: MemberStatus) -> str:
    return "commit index" if status.revision is None else "revision"


def _is_wiped(before: ObserverState, after: ObserverState) -> bool:
    """Return whether a node that had entries has restarted with an empty log."""
    old = before.report.status
    restart = after.report.restart
    if old is None or before.node != after.node or not _stored_progress(old.value):
        return False
    has_restarted = before.report.stopped is not None or (restart is not None and restart.at_ns > old.at_ns)
    return has_restarted and _has_empty_log(after.report)


def _has_empty_log(report: MemberReport) -> bool:
    # The commit index alone proves nothing, since it is not persisted. A snapshot also empties a Go node's log.
    has_snapshot = report.snapshot is not None and bool(report.snapshot.value.index)
    if report.status is None or has_snapshot:
        return False
    return report.status.value.log_end == 0 and not _stored_progress(report.status.value)


def _lacks_writes(status: MemberStatus, report: MemberReport, highest: Sourced[int], state: ClusterState) -> bool:
    is_in_latest_term = (status.term or 0) >= (state.term or 0)
    has_caught_up = not status.unapplied and status.after_ns > highest.at_ns
    return (
        status.role is Role.LEADER
        and is_in_latest_term
        and has_caught_up
        and (_stored_progress(status) > 0 or _has_empty_log(report))
        and _stored_progress(status) < highest.value
    )


def confirm_data_losses(state: ClusterState, evidence: Evidence) -> ClusterState:
    """Confirm or discard suspected data losses, based on the newer statuses in `evidence`.

    A suspected loss is dropped if a newer status shows that the term and the data are back at their earlier levels. It
    is confirmed if newer statuses still fall short after more than one status polling interval. All loss records expire
    after a retention time (`DATA_LOSS_NS`), unless the log is still empty.
    Confirming a cluster-wide loss resets the write history.
    """
    records = []
    for record in state.data_losses:
        loss = record.value
        age_ns = state.now_ns - record.at_ns
        is_still_empty = loss.node in evidence.observers and _has_empty_log(evidence.observers[loss.node].report)
        if age_ns > DATA_LOSS_NS and not is_still_empty:
            continue
        if loss.is_confirmed:
            records.append(record)
            continue

        nodes = [loss.node] if loss.node else evidence.valid_observers
        statuses = filter(None, map(evidence.status, nodes))
        newer_statuses = [status for status in statuses if status.at_ns > record.at_ns]
        if any(_refutes(status, loss) for status in newer_statuses):
            continue

        wait_ns = evidence.capabilities.status_period_ns + NS
        is_cluster = not loss.node
        if is_cluster and not any(status.role is Role.LEADER for status in newer_statuses):
            wait_ns *= 4  # only a leader is guaranteed to have all committed entries
        if newer_statuses and age_ns >= wait_ns:
            records.append(Sourced(replace(loss, is_confirmed=True), record.observation))
            if is_cluster:
                state = replace(state, writes=WriteHistory(since_ns=state.now_ns))
        else:
            records.append(record)

    return state if tuple(records) == state.data_losses else replace(state, data_losses=tuple(records))


def _refutes(status: MemberStatus, loss: DataLoss) -> bool:
    has_term = (status.term or 0) >= (loss.old_term or 0)
    has_data = _stored_progress(status) >= (loss.old_progress or 0)
    return has_term and has_data
