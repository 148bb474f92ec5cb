"""Derive Helios protocol messages from the cluster state when members do not send them. Performs no I/O."""

from collections.abc import Collection, Sequence
from statistics import fmean
from typing import Final

from helios_desktop.core.cluster.observer_state import observers_by_node
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.member_report import MemberReport, Role
from helios_desktop.core.model.observation import Observation
from helios_protocol.messages import Latency, Snapshot, StateChange, Stats
from helios_protocol.timestamps import NS, EpochNs

_RECENT_NS: Final = 30 * NS
"""Maximum age of the measurements included in a `latency` message."""


class LeaderStateChange(StateChange, frozen=True, gc=False):
    """A `state_change` message reporting that `node_id` gained or lost leadership.

    Sent to clients that requested no specific node.
    """

    node_id: str


def leader_change(
    before: ClusterState, was_running: Collection[str], after: ClusterState, running: Collection[str]
) -> LeaderStateChange | None:
    """Return a `state_change` body that describes the leadership change between two cluster states.

    The body describes the newly elected leader, or the previous leader if there is no successor. Returns None if
    leadership has not changed.

    Args:
        before: The previous state.
        was_running: The members that reported a status in `before`. Other members have the role "Unknown".
        after: The current state.
        running: The members that report a status in `after`.
    """
    # Followers keep naming a dead leader until their election timeout, so require the leader itself to be reporting.
    old = before.health.leader if before.health.leader in was_running else None
    new = after.health.leader if after.health.leader in running else None
    node = new or old
    if node is None:
        return None
    term = _term(after, node)
    if old == new and not 0 < _term(before, node) < term:
        return None
    return LeaderStateChange(
        _role(before, was_running, node), _role(after, running, node), term or after.term or 0, node
    )


def _term(state: ClusterState, node: str) -> int:
    return (state.nodes[node].term or 0) if node in state.nodes else 0


def _role(state: ClusterState, running: Collection[str], node: str) -> str:
    member = state.health.members.get(node)
    if node == state.health.leader and node in running:
        role = Role.LEADER
    elif member is None or node not in running or member.role is Role.LEADER:
        role = Role.UNKNOWN  # a partitioned leader does not know that it was deposed
    else:
        role = member.role
    return role.value.capitalize()


def measured_latency(report: MemberReport, now_ns: EpochNs) -> Latency | None:
    """Build the body of a `latency` message for a member that reports no RPC latency itself.

    Args:
        report: The member's latest report.
        now_ns: The current time, used to exclude stale measurements.

    Returns:
        Statistics for status requests, peer round trips and each kind of write, or None if there are no samples.
    """
    recent = [measurement for measurement in report.measurements if now_ns - measurement.at_ns <= _RECENT_NS]
    requests_ms = [
        (status.at_ns - status.after_ns) / 1e6 for status in report.statuses if status.at_ns > status.after_ns
    ]
    round_trips_ms = [took_ms for measurement in recent for _peer, took_ms in measurement.round_trips_ms]

    aggregated = {}
    if requests_ms:
        aggregated["status_request"] = _stats(requests_ms)
    if round_trips_ms:
        aggregated["peer_round_trip"] = _stats(round_trips_ms)
    for measurement in recent:
        for kind in measurement.writes:
            aggregated[kind.name.lower().replace(" ", "_")] = kind.stats
    return Latency(aggregated) if aggregated else None


def _stats(values_ms: Sequence[float]) -> Stats:
    return Stats(len(values_ms), round(fmean(values_ms), 6), round(min(values_ms), 6), round(max(values_ms), 6))


def measured_snapshot(state: ClusterState, observation: Observation) -> tuple[str, Snapshot] | None:
    """Build a `snapshot` body if the metrics in an observation show that a member has taken a new snapshot.

    Args:
        state: The cluster's state after `observation` was applied.
        observation: The observation that was just received, of any kind.

    Returns:
        The member's ID and the body, or None if there is no new snapshot. The metrics only give the snapshot's
        duration, so its index, term and size are approximated by the member's current values.
    """
    observer = state.observers.get(observation.observer)
    if observer is None or observer.node is None:
        return None
    report = observer.report
    if report.status is None or report.measured is None or report.measured.source != observation.source:
        return None
    # The state may already include later observations from the same batch.
    measurement = next(
        (measurement for measurement in report.measurements if measurement.at_ns == observation.received_ns), None
    )
    if measurement is None or measurement.snapshot_ms is None:
        return None
    if observers_by_node(state.observers.values()).get(observer.node) is not observer:
        return None  # another address of this member reports it too
    status = report.status.value
    return observer.node, Snapshot(status.applied_index, status.term, measurement.size_bytes, measurement.snapshot_ms)
