"""The faults that the lines of a member show directly, without a look at Raft. Pure.

A busy cluster logs slow requests and late heartbeats all day. They name no cause, so they are no faults.
"""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import count_text, duration_text, size_text
from helios_desktop.core.model.report import RESERVED_FILES
from helios_desktop.core.model.sentences import members_text
from helios_desktop.etcd.logs.findings.starts import (
    NOT_JOINED,
    STARTING,
    StartFailure,
    find_failure,
    find_ready,
    is_outlived,
    split_by_process,
)
from helios_desktop.etcd.logs.history import LoggedFault
from helios_desktop.etcd.logs.parse.line import LogLine
from helios_desktop.etcd.logs.parse.messages import duration_ns
from helios_desktop.etcd.logs.timeline.leaders import FaultTimes, in_series
from helios_protocol.timestamps import MINUTE_NS, NS

Lines = Sequence[LogLine]

_PAUSE_NS: Final = 10 * NS
"""What is logged all the time while it lasts is over after such a pause."""
_SLOW_APPLY: Final = "apply request took too long"
_HUNG_NS: Final = 5 * NS
_LARGE_READ_BYTES: Final = 10_000_000
_LARGE_READS_BYTES: Final = 250_000_000
"""Large reads are a fault if they add up to this within a minute."""
_FILES_PERIOD_NS: Final = 11 * MINUTE_NS
"""etcd counts its open files every ten minutes."""
_RETRY_NS: Final = 5 * MINUTE_NS
"""A client that is rejected tries again within this time, also if Kubernetes restarts it."""
_ELECTED: Final = re.compile(r" (?:became|elected|changed) leader ")
_EXPIRED: Final = re.compile(r"x509: certificate has expired.* is after ")


class MemberLines:
    """The lines of one member in the order of time. The logs of its cluster end at `end_ns`."""

    def __init__(self, name: str, lines: Lines, end_ns: int) -> None:
        self.name = name
        self.lines = lines
        self.end_ns = end_ns

    def beginning_with(self, *messages: str) -> list[LogLine]:
        """Return the lines that begin with one of these messages."""
        return [line for line in self.lines if line.msg.startswith(messages)]

    def fault(
        self,
        cause: str,
        lines: Lines,
        text: str,
        *,
        detail: str,
        worst: LogLine | None = None,
        pause_ns: int = _PAUSE_NS,
        value: float | None = None,
    ) -> LoggedFault:
        """Return a fault that lasts as long as its lines. It is not over if the logs end within `pause_ns`."""
        last_ns = max(line.last_ns for line in lines)
        evidence = {(line.file, line.number): line for line in (worst or lines[0], lines[0], lines[-1])}
        return LoggedFault(
            cause=cause,
            members=(self.name,),
            since_ns=min(map(_start_of_ns, lines)),
            until_ns=last_ns if self.end_ns - last_ns >= pause_ns else None,
            text=text,
            lines=tuple(evidence.values()),
            detail=detail,
            value=value,
        )


def find_symptoms(members: Sequence[MemberLines], names: Mapping[str, str]) -> list[LoggedFault]:
    """Return the faults, in no order. `names` are those of all members, by id."""
    elections = sorted(line.at_ns for member in members for line in member.lines if _ELECTED.search(line.msg))
    faults: list[LoggedFault] = []
    for member in members:
        faults += [*_start_failures(member), *_defragmentations(member), *_slow_syncs(member, elections)]
        faults += [*_large_reads(member), *_open_files(member), *_rejected_clients(member)]

    rejections = [fault for fault in faults if fault.cause == "rejected_certificate"]
    rejection_times = FaultTimes(rejections)
    expiries = list(_expired_certificates(members, names))
    if rejections or expiries:  # a peer is rejected with the same line as a client
        faults = [fault for fault in faults if fault.cause != "rejected_clients"]
    return faults + [
        fault for fault in expiries if not rejection_times.overlap(fault.members[0], fault.since_ns, fault.until_ns)
    ]


def _time_taken_ns(line: LogLine) -> int:
    """Return the duration in a line; 0 if it has none."""
    return duration_ns(line.fields.get("took") or line.fields.get("time spent"))


def _start_of_ns(line: LogLine) -> int:
    """Return the start of what a line reports."""
    return min(line.first_ns, line.at_ns - _time_taken_ns(line))


def _in_bursts(lines: Iterable[LogLine], pause_ns: int) -> Iterator[Lines]:
    """Return the lines in groups, between which there is a longer pause."""
    # In a very long log, one line stands for those of minutes or hours. If they were rare, they were no burst.
    dense = (
        replace(line, count=1, span_ns=None) if line.last_ns - line.first_ns > pause_ns * (line.count - 1) else line
        for line in lines
    )
    return in_series(dense, lambda line, following: _start_of_ns(following) - line.last_ns <= pause_ns)


def _count_per_minute(line: LogLine) -> int:
    return max(1, line.count * MINUTE_NS // max(MINUTE_NS, line.last_ns - line.first_ns))


def _lines_between(lines: Lines, since_ns: int, until_ns: int) -> Lines:
    """Return the lines of that time, with both ends."""
    at = attrgetter("at_ns")
    return lines[bisect_left(lines, since_ns, key=at) : bisect_right(lines, until_ns, key=at)]


def _number(line: LogLine, field: str) -> int:
    value = line.fields.get(field)
    return max(0, value) if isinstance(value, int) else 0


def _start_failures(member: MemberLines) -> Iterator[LoggedFault]:
    """Yield one fault for all processes in a row that fail for one reason, until one joins the cluster."""
    current: LoggedFault | None = None

    def open_fault(failure: StartFailure, since_ns: int) -> LoggedFault:
        return LoggedFault(
            cause=failure.cause,
            members=(member.name,),
            since_ns=since_ns,
            until_ns=None,
            text=failure.text(member.name),
            lines=failure.lines,
            is_lost=True,
            is_probable=failure.is_probable,
            detail=failure.quote,
        )

    for process in split_by_process(member.lines):
        first_line = process[0]
        failure = find_failure(process)
        ready = find_ready(process)

        # A process that waits for its peers joins by itself once its certificate is renewed.
        if current is None and ready is not None:
            before_ready = process[: process.index(ready)]
            if before_ready and (delay := find_failure(before_ready)):
                current = open_fault(delay, first_line.at_ns)

        # With a full disk, it can join, and fail at its next write.
        has_recovered = ready is not None and (failure is None or failure.lines[0].at_ns - ready.at_ns >= _PAUSE_NS)
        if current is not None:
            has_other_cause = failure is not None and failure.cause != current.cause
            if has_recovered or has_other_cause:
                yield replace(current, until_ns=(ready or first_line).at_ns)
                current = None
        if failure is None:
            continue

        failed_ns = failure.lines[0].at_ns
        if current is None:
            is_late = failed_ns - first_line.at_ns > _PAUSE_NS and failure.lines[-1].msg != NOT_JOINED
            has_run = ready is not None or first_line.msg != STARTING or is_late
            current = open_fault(failure, failed_ns if has_run else first_line.at_ns)
        if is_outlived(failure, process):
            yield current.known_until(failed_ns)
            current = None

    if current is not None:
        yield current


def _slow_syncs(member: MemberLines, elections: Sequence[int]) -> Iterator[LoggedFault]:
    for burst in _in_bursts(member.beginning_with("slow fdatasync"), 3 * _PAUSE_NS):
        worst = max(burst, key=_time_taken_ns)
        count = sum(line.count for line in burst)
        took_ns = _time_taken_ns(worst)
        began_ns = _start_of_ns(worst)
        took = duration_text(took_ns)
        took_ms = took_ns / 1e6

        # A process that is frozen during a sync logs the same, but nothing meanwhile.
        has_run = bool(_lines_between(member.lines, began_ns + NS // 2, worst.at_ns - NS // 2))
        has_election = bisect_left(elections, began_ns) < bisect_right(elections, worst.at_ns + NS)
        if has_run and took_ns >= _HUNG_NS and count <= 2:
            text = f"{member.name} waits {took} for one write to its disk."
            yield member.fault("disk_hangs", burst, text, worst=worst, pause_ns=0, detail=took, value=took_ms)
        elif count > 2 or has_election or took_ns >= _HUNG_NS:
            text = f"The disk of {member.name} is slow: {count_text(count, 'WAL fsync')} of up to {took}."
            fault = member.fault("slow_disk", burst, text, worst=worst, pause_ns=3 * NS, detail=f"WAL fsync {took}")
            yield replace(fault, is_probable=count == 1 and not has_run, value=took_ms)


def _defragmentations(member: MemberLines) -> Iterator[LoggedFault]:
    lines = member.beginning_with("defragmenting", "finished defragmenting", "failed to defragment", STARTING)
    for line, following in pairwise([*lines, None]):
        if line is not None and line.msg == "defragmenting":
            size = _number(line, "current-db-size-bytes")
            fault = LoggedFault(
                cause="defragmentation",
                members=(member.name,),
                since_ns=line.at_ns,
                until_ns=following.at_ns if following else None,
                text=f"{member.name} serves no clients until its defragmentation is finished.",
                lines=(line, following) if following else (line,),
                detail=size_text(size) if size else "",
            )

            next_ns = _start_of_ns(following) if following else member.end_ns
            # The line about its end can be missing, and the next one can belong to a later defragmentation.
            yield fault if next_ns - line.at_ns < _PAUSE_NS else fault.known_until(line.at_ns)


def _large_reads(member: MemberLines) -> Iterator[LoggedFault]:
    """Yield the bursts of large responses.

    A read of more than 100 ms has a line with its keys, and one of more than 300 ms another with its client.
    """

    def size(line: LogLine) -> int:
        return _number(line, "response size")

    def total(lines: Lines) -> int:
        stats = sum(size(line) * _count_per_minute(line) for line in lines if line.msg != _SLOW_APPLY)
        return max(stats, sum(size(line) for line in lines if line.msg == _SLOW_APPLY))

    requests = member.beginning_with("request stats", _SLOW_APPLY)
    large_reads = [line for line in requests if size(line) >= _LARGE_READ_BYTES]
    for burst in _in_bursts(large_reads, 3 * _PAUSE_NS):
        if all(total(_lines_between(burst, line.at_ns, line.at_ns + MINUTE_NS)) < _LARGE_READS_BYTES for line in burst):
            continue

        worst = max(burst, key=lambda line: ("remote" in line.fields, size(line)))
        client = str(worst.fields.get("remote", "")).rpartition(":")[0]
        key = worst.fields.get("key")
        largest = max(map(size, burst))
        text = f"{member.name} sends responses of up to {size_text(largest)}"
        if key:
            text += f" with the keys below {key}"
        if client:
            text += f" to the client {client}"
        detail = f"{size_text(largest)} per read"
        yield member.fault("large_reads", burst, f"{text}.", worst=worst, detail=detail, value=largest)


def _open_files(member: MemberLines) -> Iterator[LoggedFault]:
    errors = [line for line in member.lines if "too many open files" in f"{line.msg} {line.fields.get('error')}"]
    for burst in _in_bursts(errors, MINUTE_NS):
        text = f"{member.name} cannot open files or accept connections: it has reached its limit of open files."
        yield member.fault("open_files", burst, text, detail="limit reached")

    counts = member.beginning_with("80% of file descriptors")
    at_limit = [line for line in counts if _number(line, "used") >= _number(line, "limit") - RESERVED_FILES]
    for burst in _in_bursts(at_limit, _FILES_PERIOD_NS):
        used = count_text(_number(burst[0], "used"))
        limit = count_text(_number(burst[0], "limit"))
        text = f"{member.name} has {used} of {limit} files open, and accepts no more clients."
        yield member.fault("open_files", burst, text, pause_ns=_FILES_PERIOD_NS, detail="new clients have to wait")


def _rejected_clients(member: MemberLines) -> Iterator[LoggedFault]:
    rejections = member.beginning_with("rejected connection")
    lines = [line for line in rejections if _EXPIRED.search(str(line.fields.get("error")))]
    for burst in _in_bursts(lines, _RETRY_NS):
        hosts = {str(line.fields.get("remote-addr")).rpartition(":")[0] for line in burst}
        detail = members_text(sorted(hosts))
        text = f"{member.name} rejects connections from {detail}, because their certificate has expired."
        yield member.fault("rejected_clients", burst, text, pause_ns=_RETRY_NS, detail=detail)


def _expired_certificates(members: Sequence[MemberLines], names: Mapping[str, str]) -> Iterator[LoggedFault]:
    """Yield the expired peer certificates. Only a member's peers log that, and only if they connect to it again."""
    by_name: dict[str, list[LogLine]] = {}
    for line in (line for member in members for line in member.lines if "error" in line.fields):
        peer = line.fields.get("remote-peer-id") or line.fields.get("remote-member-id")
        if peer in names and _EXPIRED.search(str(line.fields["error"])):
            by_name.setdefault(names[str(peer)], []).append(line)

    for name, lines in by_name.items():
        lines.sort(key=lambda line: line.at_ns)
        peer_lines = MemberLines(name, lines, end_ns=max(member.end_ns for member in members))
        text = f"The peer certificate of {name} has expired."
        for burst in _in_bursts(lines, MINUTE_NS):
            yield peer_lines.fault("certificate", burst, text, detail="expired")
