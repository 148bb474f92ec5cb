"""The warnings and errors that no fault accounts for, and what they add to the faults that have no cause. Pure."""

import re
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.sentences import members_text
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.sources.log_warnings import MAX_WARNINGS, LogWarning
from helios_desktop.etcd.logs.history import LoggedFault, LogHistory
from helios_desktop.etcd.logs.parse.line import Burst, LogFile
from helios_desktop.etcd.logs.parse.messages import FATAL_LEVELS
from helios_desktop.etcd.logs.parse.tally import merged, similar
from helios_desktop.etcd.logs.parse.thinning import merge_spans
from helios_desktop.etcd.logs.timeline.identities import ClusterLogs
from helios_desktop.etcd.logs.timeline.members import NEVER
from helios_protocol.timestamps import NS

_MARGIN_NS: Final = 10 * NS
"""Probes and timeouts report a fault this late, and its beginning can be as uncertain."""
_LAST_ERROR_S: Final = 60
_EXPLANATIONS: Final = tuple(
    (re.compile(pattern), frozenset(causes.split()))
    for pattern, causes in (
        ("lookup |no such host", ""),
        ("x509|tls: ", "certificate rejected_certificate rejected_clients"),
        ("too many open files|file descriptor", "open_files"),
        ("cluster ID mismatch", "wrong_cluster_id cluster_ids_differ"),
        ("no space left", "full_disk"),
        ("alarm|etcdserver: no space|space exceeded|corrupt cluster|hash", "no_space data_differs"),
        ("removed", "removed_member membership_change"),
        ("^rejected connection", "lost"),
        ("^slow fdatasync|send out heartbeat", "slow_disk disk_hangs frozen"),
        (
            "^request stats|took too long|read index",
            "lost no_leader no_quorum_logged slow_disk disk_hangs defragmentation large_reads",
        ),
        ("no leader|stepped down|failed to publish", "lost no_leader no_quorum_logged"),
        (
            "TCP streaming|became inactive|prober detected|peer URL|get (?:the )?version|find remote peer|^dropped",
            "lost broken_link membership_change",
        ),
    )
)
"""The first pattern that a warning matches has the causes that account for it.

"lost" is any loss of a member.
"""


def with_warnings(history: LogHistory, cluster: ClusterLogs, files: Sequence[LogFile]) -> LogHistory:
    """Return the history with its warnings. A fault explains only its known effects, on its members, in its time."""
    bursts = sorted(_attributed(cluster, files), key=lambda burst: burst.last_s)
    errors = [burst for burst in bursts if _is_own_error(burst)]
    faults = tuple(_with_refusals(_with_last_error(fault, errors), bursts) for fault in history.faults)
    leaderless = [
        LoggedFault(
            cause="no_leader",
            members=(),
            since_ns=outage.began_ns.earliest,
            until_ns=outage.ended_ns.latest if outage.ended_ns else None,
            text="",
            lines=(),
        )
        for outage in history.outages
        if not outage.is_refused
    ]

    @cache
    def explained_times(causes: frozenset[str], member: str, peer: str) -> list[RangeNs]:
        spans = []
        for fault in (*faults, *leaderless):
            is_cause = fault.cause in causes or (fault.is_lost and "lost" in causes)
            is_involved = not fault.members or member in fault.members or peer in fault.members
            if is_cause and is_involved:
                spans.append((fault.since_ns - _MARGIN_NS, (fault.until_ns or NEVER) + _MARGIN_NS))
        return merge_spans(spans, 0)

    def is_listed(burst: Burst) -> bool:
        causes = next((causes for pattern, causes in _EXPLANATIONS if pattern.search(burst.text)), frozenset[str]())
        spans = explained_times(causes, burst.member, burst.peer)
        index = bisect_right(spans, (burst.first_s * NS, NEVER))
        is_explained = index > 0 and spans[index - 1][1] >= burst.last_s * NS
        return burst.is_last or not is_explained

    groups = similar(filter(is_listed, bursts), MAX_WARNINGS)
    return replace(history, faults=faults, warnings=tuple(map(_row, groups)))


def _is_own_error(burst: Burst) -> bool:
    return burst.level in FATAL_LEVELS or (burst.level != "warn" and not burst.peer)


def _attributed(cluster: ClusterLogs, files: Sequence[LogFile]) -> Iterator[Burst]:
    """Yield copies of the cluster's bursts, with names in place of ids, and times by the common clock."""
    writers = {(line.file, line.number): log.name for log in cluster.logs.values() for line in log.lines}
    offsets_s = {log.name: log.offset_ns / NS for log in cluster.logs.values()}
    origins: dict[object, LogFile] = {}
    for file in sorted(files, key=lambda file: -file.total):
        numbers_by_writer: dict[str, list[int]] = {}
        for line in file.lines:
            if name := writers.get((line.file, line.number)):
                numbers_by_writer.setdefault(name, []).append(line.number)
        if file.lines and not numbers_by_writer:
            continue  # it is a copy, or from another cluster

        for burst in file.warnings:
            nearby_writers = [
                name
                for name, numbers in numbers_by_writer.items()
                if numbers[0] <= burst.last_number and burst.first_number <= numbers[-1]
            ]
            candidates = nearby_writers or list(numbers_by_writer) or list(offsets_s)
            likely_writer = candidates[0] if len(candidates) == 1 else file.host
            member = cluster.names.get(burst.member) or likely_writer
            peer = cluster.names.get(burst.peer, burst.peer)
            first_file = origins.setdefault((member, peer, burst.text, burst.first_s), file)
            if first_file is not file:
                continue  # the files overlap

            offset_s = offsets_s.get(member, 0)
            yield replace(
                burst, member=member, peer=peer, first_s=burst.first_s - offset_s, last_s=burst.last_s - offset_s
            )


def _with_last_error(fault: LoggedFault, errors: Sequence[Burst]) -> LoggedFault:
    """Add to a stop what its member logged shortly before, and mark that burst."""
    if fault.cause != "stopped":
        return fault

    at_s = fault.since_ns / NS
    first = bisect_right(errors, at_s - _LAST_ERROR_S, key=lambda burst: burst.last_s)
    end = bisect_right(errors, at_s + 0.01, key=lambda burst: burst.last_s)
    for burst in reversed(errors[first:end]):
        if burst.member in fault.members:
            burst.is_last = True
            quote = burst.text.replace("{", "(").replace("}", ")")
            return replace(fault, text=f"{fault.text} Its last error was: “{quote}”.")
    return fault


def _with_refusals(fault: LoggedFault, bursts: Sequence[Burst]) -> LoggedFault:
    """Add to a missing quorum which peers refused connections meanwhile."""
    if fault.cause != "no_quorum_logged":
        return fault

    until_ns = fault.until_ns or NEVER
    meanwhile = (burst for burst in bursts if fault.since_ns <= burst.last_s * NS <= until_ns)
    peers = {burst.peer for burst in meanwhile if burst.peer and "connection refused" in burst.text}
    if not peers:
        return fault

    detail = f"{members_text(sorted(peers))} refused connections"
    return replace(fault, detail=detail, text=f"{fault.text} {detail}, so etcd was probably not running there.")


def _row(bursts: Sequence[Burst]) -> LogWarning:
    whole = merged(bursts)
    if whole.peer:
        whole = replace(whole, message=f"{whole.message} (peer {whole.peer})")
    text = whole.text
    if whole.level in FATAL_LEVELS or any(burst.is_last for burst in bursts):
        text = f"last error before it stopped: {text}"

    first_ns = round(whole.first_s * 1e6) * 1000
    last_ns = round(whole.last_s * 1e6) * 1000
    return LogWarning(whole.member, whole.level, text, whole.count, first_ns, last_ns, whole.worst_ns)
