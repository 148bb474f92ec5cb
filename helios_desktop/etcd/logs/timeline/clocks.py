"""Corrects the clocks of the members by their elections: no message arrives before it is sent. Pure."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import duration_text
from helios_desktop.etcd.logs.timeline.entries import Tag
from helios_desktop.etcd.logs.timeline.identities import ClusterLogs, MemberLog
from helios_protocol.timestamps import NS

_Delays = dict[tuple[str, str], list[int]]
"""Per sender and receiver, how long messages took by their two clocks: the true delay plus the difference."""

_ROUNDING_NS: Final = 2_000_000
"""etcd 3.4 logs whole milliseconds."""
_PROMPT_NS: Final = NS // 10
"""A member that works handles a message within this time."""
_ZONE_NS: Final = 900 * NS
"""All time zones differ by multiples of this."""
_CAUSES: Final = {Tag.VOTE: Tag.CANDIDATE, Tag.ELECTED: Tag.LEADER, Tag.GOT_VOTE: Tag.VOTE}


def correct_clocks(cluster: ClusterLogs) -> None:
    """Move the times of all logs to the clock that most members agree with, and add a remark for each that moved."""
    coarse = {member for member, log in cluster.logs.items() if _has_whole_seconds(log)}
    delays = _delays(cluster, coarse)
    peers: dict[str, set[str]] = defaultdict(set)
    for sender, receiver in delays:
        peers[sender].add(receiver)
        peers[receiver].add(sender)
    offsets = {(peer, other): _offset(delays, peer, other) for peer in peers for other in peers[peer]}
    agreeing = Counter(member for (member, _other), (offset_ns, _slack_ns) in offsets.items() if not offset_ns)

    done = set[str]()
    for first in sorted(peers, key=lambda member: (-agreeing[member], _first_lead(cluster.logs[member]), member)):
        if first in done:
            continue
        queue = [first]
        done.add(first)
        for member in queue:
            for other in sorted(peers[member] - done):
                reference = cluster.logs[member]
                log = cluster.logs[other]
                offset_ns, slack_ns = offsets[member, other]
                log.slack_ns = reference.slack_ns + slack_ns
                _shift(log, reference.offset_ns + offset_ns)
                cluster.remarks += _remarks(log, cluster.logs[first])
                done.add(other)
                queue.append(other)

    for member in coarse:
        cluster.logs[member].slack_ns += NS


def _has_whole_seconds(log: MemberLog) -> bool:
    """Return whether the times of the member's elections are rounded down, as in the text format of etcd 3.4."""
    times = [entry.at_ns for entry in log.entries if entry.tag in {Tag.ELECTED, Tag.LOST}]
    return 4 * sum(at_ns % NS == 0 for at_ns in times) > len(times)


def _first_lead(log: MemberLog) -> float:
    return next((entry.term for entry in log.entries if entry.tag is Tag.LEADER), float("inf"))


def _delays(cluster: ClusterLogs, coarse: set[str]) -> _Delays:
    times: dict[tuple[Tag, str, str, int], int] = {}
    reused = 0
    for log in cluster.logs.values():
        highest = 0
        for entry in log.entries:
            if entry.tag in _CAUSES or entry.tag in {Tag.CANDIDATE, Tag.LEADER}:
                times.setdefault((entry.tag, log.member_id, entry.peer, entry.term), entry.at_ns)
                highest = max(highest, entry.term)
            elif entry.tag is Tag.RAFT_START and 0 < entry.term < highest:
                reused = max(reused, highest)  # after a restore, these terms can have two elections

    delays: _Delays = defaultdict(list)
    for (tag, receiver, sender, term), at_ns in times.items():
        if tag in _CAUSES and sender != receiver and term > reused:
            sent_ns = times.get((_CAUSES[tag], sender, receiver if tag is Tag.GOT_VOTE else "", term))
            if sent_ns is not None:
                rounding_ns = NS if receiver in coarse else 0
                delays[sender, receiver].append(at_ns - sent_ns + rounding_ns)
    return delays


def _offset(delays: _Delays, member: str, other: str) -> tuple[int, int]:
    """Return how far the clock of `other` is ahead of that of `member`, and by how much that can be wrong."""
    there = delays.get((member, other))
    back = delays.get((other, member))
    if there and back:
        low_ns = -min(back)
        high_ns = min(there)
        if low_ns - _ROUNDING_NS <= 0 <= high_ns + _ROUNDING_NS:
            return 0, min(max(high_ns, -low_ns), _PROMPT_NS)
        if low_ns > high_ns:  # a clock drifted, or was set
            usual_ns = (median_low(there) - median_low(back)) // 2
            offset_ns = usual_ns if abs(usual_ns) > _PROMPT_NS else 0
            return offset_ns, max(abs(low_ns - usual_ns), abs(high_ns - usual_ns))
        if high_ns - low_ns > 2 * _PROMPT_NS:  # one of them was late, so the smallest correction is the safest
            smallest_ns = min(low_ns, high_ns, key=abs)
            zone_ns = round(smallest_ns / _ZONE_NS) * _ZONE_NS
            offset_ns = zone_ns if low_ns <= zone_ns <= high_ns else smallest_ns
            return offset_ns, _PROMPT_NS
        return (low_ns + high_ns) // 2, (high_ns - low_ns) // 2

    sign = 1 if there else -1
    shortest_ns = min(there or back or [0])
    # A long delay alone proves nothing: the receiver may have been stopped or frozen.
    zones = round(shortest_ns / _ZONE_NS)
    if zones > 0 and abs(shortest_ns - zones * _ZONE_NS) < 2 * NS:
        return sign * min(shortest_ns, zones * _ZONE_NS), _PROMPT_NS
    if shortest_ns < -_ROUNDING_NS:
        return sign * shortest_ns, _PROMPT_NS
    return 0, min(abs(shortest_ns), _PROMPT_NS)


def _shift(log: MemberLog, offset_ns: int) -> None:
    log.offset_ns = offset_ns
    if offset_ns:
        for entry in log.entries:
            entry.at_ns -= offset_ns
            span_ns = entry.line.span_ns and (entry.line.first_ns - offset_ns, entry.line.last_ns - offset_ns)
            entry.line = replace(entry.line, at_ns=entry.at_ns, span_ns=span_ns)
        log.covered = [(first_ns - offset_ns, last_ns - offset_ns) for first_ns, last_ns in log.covered]
        log.written = [(first_ns - offset_ns, last_ns - offset_ns) for first_ns, last_ns in log.written]


def _remarks(log: MemberLog, reference: MemberLog) -> Iterator[str]:
    if abs(log.offset_ns) >= _PROMPT_NS:
        amount = f"{duration_text(round(abs(log.offset_ns), -8))} {'ahead of' if log.offset_ns > 0 else 'behind'}"
        yield f"The clock of {log.name} was {amount} that of {reference.name}. Its times were corrected."
    if log.slack_ns >= 5 * _PROMPT_NS:
        yield (
            f"The clock of {log.name} or that of {reference.name} drifted or was set. "
            f"Times may be off by {duration_text(log.slack_ns)}."
        )
