"""Handle new or rebuilt Helios nodes that are running but have not joined the cluster yet.

etcd needs none of this: a member must be added before it can start.
"""

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.member_report import MemberReport


def is_unconfigured(report: MemberReport) -> bool:
    """Return whether a node belongs to no cluster at all: it has no peers, no leader and no log entries."""
    return _lists_only_itself(report) and _is_empty(report)


def is_waiting_to_join(state: ClusterState, observer: ObserverState) -> bool:
    """Return whether a node is outside the cluster, so that its term, data and member list must be ignored.

    Being absent from the monitor's member list is not enough, because that list could be out of date. The node must
    also lack peers or a leader.
    """
    report = observer.report
    if observer.node in state.members or report.status is None or observer.capabilities.lists_servers:
        return False
    if not state.members:
        # The first response must not define the cluster if another address may lead to the real one.
        return is_unconfigured(report) and len(state.observers) > 1

    member_reports = [other.report for other in state.observers.values() if other.node in state.members]
    if any(other.hides_members for other in member_reports):
        return False
    return _is_empty(report) or (bool(member_reports) and not _is_participating(report))


def admit_new_members(before: ClusterState, after: ClusterState) -> ClusterState:
    """Return the new state without the reports that newly added members sent before joining.

    If those reports were kept, a rebuilt node would be compared with its old data. The time spent waiting to join would
    also look like a partition.

    Args:
        before: The cluster state with the previous member list.
        after: The cluster state with the updated member list.
    """
    new_nodes = after.members.keys() - before.members.keys()
    if not before.members or not new_nodes or after.lists_servers:
        return after

    observers = {
        name: replace(observer, report=_report_at_join(before, observer)) if observer.node in new_nodes else observer
        for name, observer in after.observers.items()
    }
    data_losses = tuple(loss for loss in after.data_losses if loss.value.node not in new_nodes)
    return replace(after, observers=observers, data_losses=data_losses)


def _report_at_join(before: ClusterState, observer: ObserverState) -> MemberReport:
    report = observer.report
    if observer.freshness.is_stale or report.stopped is not None or is_waiting_to_join(before, observer):
        return MemberReport(report.node, metrics=report.metrics, lacking_metrics_ns=report.lacking_metrics_ns)
    # The node has reported its own addition before the others did.
    return replace(report, statuses=report.statuses[-1:])


def _lists_only_itself(report: MemberReport) -> bool:
    return report.members is not None and len(report.members.value) == 1 and not report.hides_members


def _is_empty(report: MemberReport) -> bool:
    if report.status is None:
        return False
    status = report.status.value
    if status.has_leader or status.commit_index or status.log_end:
        return False
    return status.commit_index == 0 or status.term == 0


def _is_participating(report: MemberReport) -> bool:
    return report.status is not None and bool(report.status.value.has_leader) and not _lists_only_itself(report)
