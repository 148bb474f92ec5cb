"""Requests that waited or failed, and handshakes that failed, while no other fault explains that. Pure.

These lines show what the clients suffered, but rarely why. Without them, such a time would look fine.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Final

from helios_desktop.core.model.formatting import count_text, duration_text
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd_logs.findings.starts import STARTING
from helios_desktop.core.sources.etcd_logs.findings.symptoms import (
    SLOW_APPLY,
    Lines,
    MemberLines,
    in_bursts,
    lines_between,
    start_of_ns,
    time_taken_ns,
)
from helios_desktop.core.sources.etcd_logs.history import LoggedFault, LoggedOutage, RaftStep
from helios_desktop.core.sources.etcd_logs.parse.line import LogLine
from helios_desktop.core.sources.etcd_logs.timeline.identities import merge_spans
from helios_desktop.core.sources.etcd_logs.timeline.leaders import FaultTimes

SLOWNESS: Final = frozenset({"slow_disk", "disk_hangs", "overload", "long_compaction"})
"""If the leader or a quorum has one of these, the requests to all members wait."""
_CERTIFICATES: Final = frozenset({"certificate", "rejected_certificate", "rejected_clients"})
_STATS: Final = "request stats"
_READ_RETRY: Final = "waiting for ReadIndex response took too long"
_READ_TIMEOUT: Final = "timed out waiting for read index response"
_QUICK_CALL: Final = re.compile(r"/(?:Range|Put|DeleteRange|Txn|LeaseGrant|LeaseRevoke)$")
"""Others, such as a compaction or a lock, take long on purpose."""
_WRITE_TIMEOUT: Final = re.compile(r"write tcp .*i/o timeout")
_SLOW_NS: Final = NS // 2
"""Such waits count if they last. A read asks the leader again after this time."""
_LONG_NS: Final = 2 * NS
"""One such wait counts."""
_LASTING_NS: Final = 10 * NS
_AGAIN_NS: Final = 60 * NS
"""What comes back within this time is one fault."""
_ELECTION_NS: Final = 5 * NS
_MANY_HANDSHAKES: Final = 10
_RETRY_NS: Final = 5 * NS
"""Clients that cannot connect try again within this time, at least at first."""
_CHECK_PERIOD_NS: Final = 20 * NS
"""A load balancer checks a port at least this often."""


def request_faults(
    members: Sequence[MemberLines],
    faults: Sequence[LoggedFault],
    outages: Sequence[LoggedOutage],
    steps: Sequence[RaftStep],
) -> list[LoggedFault]:
    """Return what adds to the faults and outages that were found already."""
    end_ns = max((member.end_ns for member in members), default=0)
    spans = [
        (outage.began_ns[0], outage.ended_ns[1] if outage.ended_ns else end_ns)
        for outage in outages
        if not outage.is_refused
    ]
    spans += [(step.at_ns, step.at_ns) for step in steps if step.role is Role.LEADER]
    pauses = [LoggedFault("", (), *span, "", ()) for span in spans]
    long_pauses = (fault for fault in pauses if (fault.until_ns or 0) - fault.since_ns > _ELECTION_NS)
    general = FaultTimes([*long_pauses, *(fault for fault in faults if fault.cause in {"no_quorum_logged", *SLOWNESS})])
    own = FaultTimes(fault for fault in faults if fault.is_lost or fault.cause in {"defragmentation", "large_reads"})
    elections, certificates = FaultTimes(pauses), FaultTimes(fault for fault in faults if fault.cause in _CERTIFICATES)
    lost = FaultTimes(fault for fault in faults if fault.is_lost)
    found: list[LoggedFault] = []
    for member in members:
        is_alone = {step.members for step in steps if step.member == member.name and step.members} == {(member.name,)}
        waits = [
            line for line in _waits(member) if not (_is_during(line, general) or _is_during(line, own, member.name))
        ]
        # An election loses the requests of that moment. If the waits go on, the election was an effect itself.
        notable = (
            burst
            for burst in in_bursts(waits, _LASTING_NS)
            if _is_notable([line for line in burst if not _is_during(line, elections)])
        )
        joined = in_bursts(chain.from_iterable(notable), _AGAIN_NS)
        found += (_waiting_fault(member, burst, lost, is_alone=is_alone) for burst in joined)
        found += (
            fault
            for fault in _failed_handshakes(member)
            if not certificates.overlap("", fault.since_ns, fault.until_ns)
        )
    return found


def _count(lines: Lines) -> int:
    return sum(line.count for line in lines)


def _waits(member: MemberLines) -> Iterator[LogLine]:
    for line in member.saying(_STATS, SLOW_APPLY, _READ_RETRY, _READ_TIMEOUT):
        is_quick = line.msg != _STATS or _QUICK_CALL.search(str(line.fields.get("response type")))
        is_compaction = line.fields.get("operation") == "compaction"
        if is_quick and not is_compaction and (time_taken_ns(line) >= _SLOW_NS or line.msg.startswith(_READ_RETRY)):
            yield line


def _is_during(line: LogLine, faults: FaultTimes, name: str = "") -> bool:
    return faults.overlap(name, start_of_ns(line) - NS, line.last_ns + NS)


def _has_failed(line: LogLine) -> bool:
    """Each response has a header, so only an error has the size 0."""
    return line.msg.startswith(_READ_TIMEOUT) or (line.msg == _STATS and line.fields.get("response size") == 0)


def _is_notable(lines: Lines) -> bool:
    """Return whether a request waited for seconds, or there was always one that waited."""
    spans = merge_spans(((line.at_ns - max(time_taken_ns(line), _SLOW_NS), line.at_ns) for line in lines), NS)
    return any(time_taken_ns(line) >= _LONG_NS for line in lines) or any(
        end - first >= _LASTING_NS for first, end in spans
    )


def _waiting_fault(member: MemberLines, burst: Lines, lost: FaultTimes, *, is_alone: bool) -> LoggedFault:
    failed = [line for line in burst if _has_failed(line)]
    worst, name = max(failed or burst, key=time_taken_ns), member.name
    took = duration_text(max(time_taken_ns(worst), _SLOW_NS))
    since_ns, until_ns = min(map(start_of_ns, burst)), burst[-1].last_ns
    if not failed:
        text = f"Requests to {name} wait for up to {took}. The log does not show why."
        return member.fault("slow_requests", burst, text, worst=worst, pause_ns=_LONG_NS, detail=f"up to {took}")
    cause, text = "failed_requests", f"Requests to {name} fail after up to {took}."
    meanwhile = lines_between(member.lines, since_ns, until_ns + NS)
    unsent = [line for line in meanwhile if _WRITE_TIMEOUT.search(str(line.fields.get("error")))]
    if is_alone and not any(line.msg == SLOW_APPLY for line in meanwhile):
        cause, text = "disk_hangs", f"{text} It has no peers to wait for, and none is slow to apply."
    elif unsent and not lost.overlap("", since_ns, until_ns):
        cause, text, worst = "packet_loss", f"{text} Its connections to its peers take no more data.", unsent[0]
    else:
        text += " The log does not show why."
    is_probable = cause != "failed_requests"
    return member.fault(cause, burst, text, worst=worst, pause_ns=_LONG_NS, is_probable=is_probable)


def _rejections(member: MemberLines) -> list[LogLine]:
    return member.saying("rejected connection")


def _failed_handshakes(member: MemberLines) -> Iterator[LoggedFault]:
    """A client that just closes its connection can be the check of a port. That is steady, and begins with the log."""
    starts = [member.lines[0], *member.saying(STARTING)]
    explicit = [line for line in _rejections(member) if "tls: " in str(line.fields.get("error"))]
    closed = [line for line in _rejections(member) if "tls: " not in str(line.fields.get("error"))]
    sudden = [
        burst
        for burst in in_bursts(closed, _CHECK_PERIOD_NS)
        if not any(0 <= burst[0].first_ns - line.first_ns <= _CHECK_PERIOD_NS for line in starts)
        and _count(burst) * NS >= burst[-1].last_ns - burst[0].first_ns
        # kube-apiserver closes about 60 connections in the first seconds after its start, and later single ones.
        and any(part[-1].last_ns - part[0].first_ns >= _LASTING_NS for part in in_bursts(burst, _RETRY_NS))
    ]
    for burst in (*in_bursts(explicit, 3 * _CHECK_PERIOD_NS), *sudden):
        if (count := _count(burst)) >= _MANY_HANDSHAKES:
            error = str(burst[0].fields.get("error"))[:100].replace("{", "(").replace("}", ")")
            text = f"{count_text(count, 'TLS handshake')} with {member.name} fail. Its log says: “{error}”."
            yield member.fault("failed_handshakes", burst, text, pause_ns=_CHECK_PERIOD_NS // 2)
