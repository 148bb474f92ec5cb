"""Decide whether enough statuses have arrived to tell an idle cluster from a busy one.

The verdict `idle` also covers "No writes seen yet". A window corrects that with the next status, but a script reads
`writes` once, so `status` and the Python API report it as unknown.
"""

from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.model.health import ClusterHealth, Writes
from helios_protocol.timestamps import EpochNs


def without_unproved_idleness(health: ClusterHealth, state: ClusterState) -> ClusterHealth:
    """Return `health` with unknown writes in place of idle ones, unless a later status has shown no new commits."""
    if health.writes is not Writes.IDLE or _has_later_status(state, state.writes.since_ns):
        return health
    return replace(health, writes=Writes.UNKNOWN)


def has_second_status(state: ClusterState) -> bool:
    """Return whether two statuses were far enough apart to show any writes between them."""
    statuses = (status for observer in state.active_observers for status in observer.report.statuses)
    oldest_ns = min((status.at_ns for status in statuses), default=state.now_ns)
    return _has_later_status(state, min(oldest_ns, state.writes.since_ns))


def _has_later_status(state: ClusterState, since_ns: EpochNs) -> bool:
    """Return whether the leader, or any node if the leader does not report, has reported again well after `since_ns`.

    A server can send two statuses in a row when a client connects, so half a status period must have passed.
    """
    observers = Evidence(state).valid_observers
    leader = observers.get(state.health.leader or "")
    for observer in observers.values() if leader is None else [leader]:
        statuses = observer.report.statuses
        if len(statuses) > 1 and statuses[-1].at_ns - since_ns >= observer.capabilities.status_period_ns // 2:
            return True
    return False
