"""Sanitize names and enforce size limits on incoming reports from any source.

All names enter the state through this module, so they cannot inject line breaks or escape sequences into messages,
tables or commands. The observation keeps the original text.
"""

from collections.abc import Mapping
from typing import Any, Final

from msgspec.structs import replace

from helios_desktop.core.model.event_cache import metric_bytes, metrics_bytes
from helios_desktop.core.model.member_report import Alarm, ListedMember, MemberReport, MemberStatus, Sourced, safe_name
from helios_desktop.core.sources.reader import ParseResult
from helios_protocol.messages import MAX_MEMBERS, CustomMetrics, PeerChange

MAX_ALARMS: Final = 2 * MAX_MEMBERS
"""Maximum number of alarms in a status. Each member can raise both of etcd's alarms, NOSPACE and CORRUPT."""
MAX_METRICS_BYTES: Final = 8 * 1024 * 1024
"""Maximum total size of one server's custom metrics, which accumulate across messages."""


def sanitize_result(before: MemberReport, parsed: ParseResult[Any]) -> ParseResult[Any]:
    """Sanitize the names in a parse result, and truncate its custom metrics to `MAX_METRICS_BYTES`.

    Unprintable characters are escaped, and long names are truncated (see `safe_name`). This applies to member IDs and
    addresses, the cluster ID, the version, and alarm and RPC types. The largest metrics are dropped first.

    Args:
        before: The server's previous report.
        parsed: The new parse result. If it has too many members or alarms, it is marked as malformed and its report is
            replaced with `before`.
    """
    frame = parsed.frame
    if frame is not None and type(frame.body) is PeerChange:
        change = frame.body
        if not _are_safe([change.peer_id, change.peer_address or ""]):
            parsed = replace(parsed, frame=replace(frame, body=_safe_change(change)))

    report = parsed.report
    if report is before:
        return parsed
    if _has_too_many(report):
        return replace(parsed, report=before, is_malformed=True)

    metrics = report.metrics
    if metrics is not None and metrics is not before.metrics and metrics_bytes(metrics.value) > MAX_METRICS_BYTES:
        report = replace(report, metrics=replace(metrics, value=_truncate_metrics(metrics.value)))
        parsed = replace(parsed, report=report, is_partly_parsed=True)

    if _are_safe(_new_names(before, report)):
        return parsed
    return replace(parsed, report=_with_safe_names(before, report))


def _truncate_metrics(table: CustomMetrics) -> CustomMetrics:
    """Drop the largest metrics until the table fits within `MAX_METRICS_BYTES`."""
    sizes = {name: metric_bytes(name, metric) for name, metric in table.metrics.items()}
    metrics = dict(table.metrics)
    size = sum(sizes.values())
    for name in sorted(sizes, key=lambda name: sizes[name], reverse=True):
        if size > MAX_METRICS_BYTES:
            size -= sizes[name]
            del metrics[name]
    return replace(table, metrics=metrics, is_complete=False)


def _are_safe(names: list[str]) -> bool:
    joined = "".join(names)  # fast path, since this runs for every message
    return safe_name(joined) is joined or all(safe_name(name) is name for name in names)


def _has_too_many(report: MemberReport) -> bool:
    if report.status is not None:
        status = report.status.value
        if len(status.alarms) > MAX_ALARMS or len(status.match_indices) > MAX_MEMBERS:
            return True
    if report.members is not None and len(report.members.value) > MAX_MEMBERS:
        return True
    return report.contacts is not None and len(report.contacts.value) > MAX_MEMBERS


def _new_names(before: MemberReport, report: MemberReport) -> list[str]:
    names = [report.node or "", report.cluster_id]
    if report.status is not None and report.status is not before.status:
        status = report.status.value
        names += (status.leader or "", status.version, *status.match_indices)
        for alarm in status.alarms:
            names += (alarm.kind, alarm.node)
    if report.members is not None and report.members is not before.members:
        for member in report.members.value:
            names += (member.id, member.address, member.member_id)
    if report.contacts is not None and report.contacts is not before.contacts:
        names += report.contacts.value
    if report.latency is not None and report.latency is not before.latency:
        names += report.latency.value.peers or ()
        names += report.latency.value.aggregated or ()
    return names


def _with_safe_names(before: MemberReport, report: MemberReport) -> MemberReport:
    node = None if report.node is None else safe_name(report.node)
    report = replace(report, node=node, cluster_id=safe_name(report.cluster_id))

    if report.status is not None and report.status is not before.status:
        status = _safe_status(report.status.value)
        report = replace(report, status=replace(report.status, value=status), statuses=(*report.statuses[:-1], status))

    if report.members is not None and report.members is not before.members:
        members = tuple(sorted(map(_safe_member, report.members.value), key=lambda member: member.id))
        old = before.members
        observation = report.members.observation
        is_unchanged = old is not None and (old.value, old.observation.epoch) == (members, observation.epoch)
        report = replace(report, members=old if is_unchanged else Sourced(members, observation))

    if report.contacts is not None and report.contacts is not before.contacts:
        report = replace(report, contacts=replace(report.contacts, value=_safe_keys(report.contacts.value)))

    if report.latency is not None and report.latency is not before.latency:
        latency = report.latency.value
        if latency.peers:
            latency = replace(latency, peers=_safe_keys(latency.peers))
        if latency.aggregated:
            latency = replace(latency, aggregated=_safe_keys(latency.aggregated))
        report = replace(report, latency=replace(report.latency, value=latency))
    return report


def _safe_change(change: PeerChange) -> PeerChange:
    address = None if change.peer_address is None else safe_name(change.peer_address)
    return replace(change, peer_id=safe_name(change.peer_id), peer_address=address)


def _safe_status(status: MemberStatus) -> MemberStatus:
    return replace(
        status,
        leader=None if status.leader is None else safe_name(status.leader),
        version=safe_name(status.version),
        match_indices=_safe_keys(status.match_indices),
        alarms=tuple(Alarm(safe_name(alarm.kind), safe_name(alarm.node)) for alarm in status.alarms),
    )


def _safe_member(member: ListedMember) -> ListedMember:
    return replace(
        member, id=safe_name(member.id), address=safe_name(member.address), member_id=safe_name(member.member_id)
    )


def _safe_keys[T](by_name: Mapping[str, T]) -> dict[str, T]:
    return {safe_name(name): value for name, value in by_name.items()}
