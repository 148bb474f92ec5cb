"""Merges similar lines, so that a log of any length needs bounded memory. Pure.

The most frequent kinds of lines are merged first, and floods before events. So a rare line always stays as it is.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.etcd.logs.parse.line import LogLine
from helios_desktop.etcd.logs.parse.messages import CAMPAIGN, ROLE, LineKind, kind_of
from helios_protocol.timestamps import NS

_OTHER: Final = LineKind()


class _Ranked(Struct, frozen=True, gc=False):
    """A line, and how bad it is. Similar lines have the same `subject`."""

    subject: object
    badness: float
    line: LogLine


def fair_share(sizes: Iterable[int], limit: int) -> int:
    """Return the largest size to which all larger ones must be cut, so that the sum is within the limit."""
    ordered = sorted(sizes)
    for index, size in enumerate(ordered):
        share = limit // (len(ordered) - index)
        if size > share:
            return max(share, 1)
        limit -= size
    return ordered[-1] if ordered else 1


def thinned(logs: Sequence[Sequence[LogLine]], limit: int) -> list[tuple[list[LogLine], dict[LineKind, int]]]:
    """Merge lines until all logs together have about `limit`.

    Returns for each log its lines in order, and for each kind that was merged the seconds per line.
    """
    by_kind = [_by_kind(lines) for lines in logs]
    counts = [(kind, len(ranked)) for kinds in by_kind for kind, ranked in kinds.items()]
    events = [count for kind, count in counts if not kind.rank]
    floods = [count for kind, count in counts if kind.rank]
    flood_share = fair_share(floods, max(limit - sum(events), limit // 4))
    event_share = fair_share(events, limit - limit // 4)

    results = []
    for kinds in by_kind:
        kept: list[LogLine] = []
        windows: dict[LineKind, int] = {}
        for kind, ranked in kinds.items():
            share = flood_share if kind.rank else event_share
            if len(ranked) <= share:
                kept += (item.line for item in ranked)
            else:
                windows[kind], groups = _grouped(ranked, share)
                kept += map(_merged, groups)
        results.append((sorted(kept, key=lambda line: line.number), windows))
    return results


def _by_kind(lines: Sequence[LogLine]) -> dict[LineKind, list[_Ranked]]:
    kinds: dict[LineKind, list[_Ranked]] = defaultdict(list)
    roles = 0
    for line in sorted(lines, key=lambda line: line.number):
        kind = kind_of(line.msg, line.level) or _OTHER
        if kind is ROLE:
            roles += 1
        if kind is CAMPAIGN:
            # Campaigns are only merged if the member did not follow or lead between them.
            kinds[kind].append(_Ranked((roles, line.msg.rpartition(" ")[0]), 0, line))
        else:
            subject, badness = kind.rank({**line.fields, "msg": line.msg}) if kind.rank else (_subject(line), 0)
            kinds[kind].append(_Ranked(subject, badness, line))
    return kinds


def _subject(line: LogLine) -> object:
    return line.msg, line.fields.get("peer-id"), line.fields.get("error")


def _grouped(ranked: list[_Ranked], limit: int) -> tuple[int, Iterable[list[_Ranked]]]:
    """Return the shortest window in seconds that leaves at most `limit` groups of similar lines, and the groups."""
    if len({item.subject for item in ranked}) > limit // 2:
        ranked = [replace(item, subject=None) for item in ranked]
    window = 1
    slots = {(item.subject, item.line.at_ns // NS) for item in ranked}
    while len(slots) > limit:
        window *= 2
        slots = {(subject, slot // 2) for subject, slot in slots}
    groups: dict[object, list[_Ranked]] = defaultdict(list)
    for item in ranked:
        groups[item.subject, item.line.at_ns // NS // window].append(item)
    return window, groups.values()


def _merged(group: list[_Ranked]) -> LogLine:
    if len(group) == 1:
        return group[0].line
    lines = [item.line for item in group]
    span_ns = min(line.first_ns for line in lines), max(line.last_ns for line in lines)
    worst = max(group, key=lambda item: item.badness)
    return replace(worst.line, count=sum(line.count for line in lines), span_ns=span_ns)


def joined_ranges(ranges: Iterable[tuple[int, int]], limit: int) -> list[tuple[int, int]]:
    """Return ranges of seconds in order and without overlap. The shortest gaps are closed until `limit` are left."""
    joined = merge_spans(ranges, 1)
    gap = 1
    while len(joined) > max(limit, 1):
        gap *= 2
        joined = merge_spans(joined, gap)
    return joined


def merge_spans(spans: Iterable[tuple[int, int]], gap: int) -> list[tuple[int, int]]:
    """Return the spans in order. Those that are at most `gap` apart, in the same unit, become one."""
    merged: list[tuple[int, int]] = []
    for first, last in sorted(spans):
        if merged and first - merged[-1][1] <= gap:
            merged[-1] = merged[-1][0], max(merged[-1][1], last)
        else:
            merged.append((first, last))
    return merged
