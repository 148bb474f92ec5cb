"""Finds members and clusters that report less than they had on disk.

A member never lowers its term (Raft paper, figure 2), and a leader has all committed entries (figure 3). A late message
or a process that is still starting can look the same, so a loss is only suspected until later reports confirm it.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.state import ClusterState, DataLoss, ObserverState, Outdated, WriteHistory
from helios_desktop.core.model.report import MemberStatus, Role, Sourced
from helios_protocol.timestamps import NS

DATA_LOSS_NS: Final = 600 * NS
"""How long a loss is reported. Our choice: nothing can show that the loss is over."""


def has_cluster_term_fallen(state: ClusterState, before: ObserverState, after: ObserverState) -> bool:
    """Return whether the term of the whole cluster fell: the cluster was replaced, or restored from a copy.

    Args:
        state: Has `after` already, but still the highest term from before the status.
        before: The observer before its new status.
        after: The observer with the new status.
    """
    term = after.report.present_term or 0
    # When its term fell, others may still have reported the old one.
    had_fallen = any(
        loss.value.node == after.node and term < (loss.value.old_term or 0) <= (state.term or 0)
        for loss in state.data_losses
    )
    if not (had_fallen or _has_term_fallen(before, after)) or (state.term or 0) <= term:
        return False
    return not any(
        not observer.freshness.is_stale and (observer.report.present_term or 0) > term
        for observer in state.observers.values()
    )


def _has_term_fallen(before: ObserverState, after: ObserverState) -> bool:
    old = before.report.status
    new = after.report.status
    if old is None or new is None or before.node != after.node or new.value.term is None:
        return False
    # A lower term from the same process only means that messages overtook each other.
    may_have_restarted = (
        before.report.stopped is not None
        or before.report.restart is not after.report.restart
        or old.observation.epoch != new.observation.epoch
    )
    return may_have_restarted and new.value.term < (old.value.term or 0)


def _stored(status: MemberStatus) -> int:
    """Return the member's revision, or else its highest index.

    After a restart, it commits nothing until the first write, but its log is there.
    """
    return max(status.commit_index or 0, status.log_end or 0) if status.revision is None else status.revision


def suspect_data_loss(state: ClusterState, before: ObserverState, after: ObserverState) -> ClusterState:
    """Return the state with an unconfirmed `DataLoss` if a new status shows that the term or the stored data fell.

    Args:
        state: Has `after` already, but still the term and the write history from before the status.
        before: The observer before its new status.
        after: The observer with the new status.
    """
    old = before.report.status
    new = after.report.status
    highest = state.writes.highest
    if new is None or any(loss.value.node in ("", after.node) for loss in state.data_losses):
        return state
    status = new.value
    counter = "commit index" if status.revision is None else "revision"
    if old is not None and _has_term_fallen(before, after):
        is_cluster = has_cluster_term_fallen(state, before, after)
        had = highest.value if is_cluster and highest is not None else old.value.progress or 0
        if status.revision is not None and status.revision >= had:
            return state  # a snapshot of all its data was restored
        detail = f"the term fell from {old.value.term} to {status.term}"
        if _stored(status) < had:
            detail += f", and the {counter} from {had} to {_stored(status)}"
        loss = DataLoss("" if is_cluster else after.node or "", detail, old.value.term, had if is_cluster else None)
    elif highest is not None and _lacks_writes(status, highest, state):
        loss = DataLoss("", f"the {counter} fell from {highest.value} to {_stored(status)}", None, highest.value)
    else:
        return state
    return replace(state, data_losses=(*state.data_losses, Sourced(loss, new.observation)), outdated=Outdated.VERDICT)


def _lacks_writes(status: MemberStatus, highest: Sourced[int], state: ClusterState) -> bool:
    is_current_leader = status.role is Role.LEADER and (status.term or 0) >= (state.term or 0)
    has_caught_up = not status.unapplied and status.after_ns > highest.at_ns
    return is_current_leader and has_caught_up and 0 < _stored(status) < highest.value


def confirm_data_losses(state: ClusterState, evidence: Evidence) -> ClusterState:
    """Return the state with its `data_losses` checked against the newer statuses in `evidence`.

    A suspected loss is dropped if a newer status refutes it, and otherwise confirmed after more than one status period.
    Every loss is dropped after `DATA_LOSS_NS`. Confirming a loss of the whole cluster resets `state.writes`.
    """
    kept = []
    wait_ns = evidence.capabilities.status_period_ns + NS
    for known in state.data_losses:
        loss = known.value
        age_ns = state.now_ns - known.at_ns
        nodes = [loss.node] if loss.node else evidence.valid
        later = [status for status in map(evidence.status, nodes) if status is not None and status.at_ns > known.at_ns]
        is_due = age_ns >= wait_ns and (loss.node or any(status.role is Role.LEADER for status in later))
        if age_ns > DATA_LOSS_NS or (not loss.is_confirmed and any(_has_all(status, loss) for status in later)):
            continue
        if loss.is_confirmed or not later or not (is_due or age_ns >= 4 * wait_ns):
            kept.append(known)
            continue
        kept.append(Sourced(replace(loss, is_confirmed=True), known.observation))
        if not loss.node:
            state = replace(state, writes=WriteHistory(since_ns=state.now_ns))
    return state if tuple(kept) == state.data_losses else replace(state, data_losses=tuple(kept))


def _has_all(status: MemberStatus, loss: DataLoss) -> bool:
    return (status.term or 0) >= (loss.old_term or 0) and _stored(status) >= (loss.old_progress or 0)
