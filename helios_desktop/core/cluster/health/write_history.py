"""Keeps the `WriteHistory`: when writes were seen, when a leader had its majority, and when writes were slow."""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.commits import is_busy
from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.writes import KEPT_ADVANCES, WriteVerdict
from helios_desktop.core.cluster.state import ObserverState, WriteHistory, WriteProgress
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.member_report import Sourced
from helios_protocol.timestamps import NS, EpochNs

_SLOWNESS_KEPT_NS: Final = 600 * NS  # our choice: many of the periods in which etcd measures its round trips


def track_progress(history: WriteHistory, observer: ObserverState) -> WriteHistory:
    """Record in the write history that a member's revision or commit index has reached a new maximum.

    Args:
        history: The cluster's write history so far.
        observer: The state of one server, to which its new status was already applied.

    Returns:
        An updated copy; `history` itself if the status does not exceed `history.highest`.
    """
    latest = observer.report.status
    if latest is None:
        return history
    status = latest.value
    progress = status.progress
    if progress is None or (history.highest is not None and progress <= history.highest.value):
        return history

    highest = Sourced(progress, latest.observation)
    statuses = observer.report.statuses
    previous = statuses[-2] if len(statuses) > 1 else None
    if (
        history.highest is None
        or previous is None
        or observer.connection.is_catching_up
        or observer.freshness.steady_ns == latest.at_ns
    ):
        return replace(history, highest=highest, since_ns=latest.at_ns)  # it is unknown when these were written

    advances = history.advances
    term = status.term or 0
    if advances and status.has_leader is False:
        term = advances[-1].term  # what a candidate reports was committed before its term
    # That a member was behind does not show that the others wrote nothing.
    is_behind = (previous.progress or 0) < history.highest.value
    after_ns = min(previous.after_ns, history.highest.at_ns) if is_behind else previous.after_ns
    advance = WriteProgress(term, after_ns, status.at_ns, progress)

    is_same_poll = advances and advance.at_ns - advances[-1].at_ns < observer.capabilities.status_period_ns // 4
    if is_same_poll and advances[-1].term == advance.term:
        return replace(history, highest=highest)
    return replace(history, highest=highest, advances=(*advances[1 - KEPT_ADVANCES :], advance))


def track_majority(history: WriteHistory, evidence: Evidence, leader: str | None) -> WriteHistory:
    """Return `history` with `led_ns` advanced to the leader's last proved contact with a majority.

    Args:
        history: The `ClusterState.writes` so far.
        evidence: The valid reports.
        leader: The leader's id. With None, or without a valid status of the leader, `history` is returned unchanged.
    """
    status = evidence.status(leader or "")
    contacts = evidence.contacts(leader or "")
    if status is None:
        return history

    # Commits are better evidence than followers, because a follower names a lost leader until its election timeout.
    if evidence.has_peer_reports or is_busy(evidence, history.advances):
        contact_ns = [contacts[peer].contact_ns or 0 for peer in evidence.voters & contacts.keys()]
    else:
        followers = (evidence.status(peer) for peer in evidence.voters if evidence.leader_of(peer) == leader)
        period_ns = evidence.capabilities.status_period_ns
        contact_ns = [min(follower.after_ns, status.after_ns) - period_ns for follower in followers if follower]

    times_ns = sorted([status.after_ns, *contact_ns], reverse=True)
    led_ns = times_ns[evidence.quorum - 1] if len(times_ns) >= evidence.quorum else 0
    return replace(history, led_ns=led_ns) if led_ns > history.led_ns else history


def track_verdict(history: WriteHistory, verdict: WriteVerdict, now_ns: EpochNs) -> WriteHistory:
    """Return `history` with its period of slow writes extended to `now_ns` if `verdict` says that they are slow.

    The period is forgotten after ten minutes without slow writes.
    """
    if verdict.writes is Writes.SLOW:
        return replace(history, slowed_ns=history.slowed_ns or now_ns, slow_ns=now_ns)
    is_over = history.slow_ns and now_ns - history.slow_ns > _SLOWNESS_KEPT_NS
    return replace(history, slowed_ns=0, slow_ns=0) if is_over else history


def has_missed_writes(history: WriteHistory, since_ns: EpochNs) -> bool:
    """Return whether writes were applied after `since_ns` at an unknown time, such as while the monitor slept."""
    return history.since_ns > since_ns
