"""Faults that are a series of events, or planned work: elections, restarts and changes of the members. Pure."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd.logs.entries import Says
from helios_desktop.core.sources.etcd.logs.history import LoggedFault
from helios_desktop.core.sources.etcd.logs.identities import Span, merge_spans
from helios_desktop.core.sources.etcd.logs.reigns import Past, in_series
from helios_desktop.core.sources.etcd.logs.successions import Succession
from helios_desktop.core.sources.etcd.logs.timelines import NEVER

_FLAPPING_NS: Final = 60 * NS
_FLAPPING_ELECTIONS: Final = 3


class FaultTimes:
    """When members had any of some faults. The name "" stands for any member."""

    def __init__(self, faults: Iterable[LoggedFault]) -> None:
        spans: dict[str, list[Span]] = defaultdict(list)
        for fault in faults:
            for name in ("", *fault.members):
                spans[name].append((fault.since_ns, NEVER if fault.until_ns is None else fault.until_ns))
        self._spans = {name: merge_spans(own, 0) for name, own in spans.items()}

    def overlap(self, name: str, since_ns: int, until_ns: int | None) -> bool:
        """Return whether the member had one at any point of that time."""
        spans = self._spans.get(name, [])
        index = bisect_right(spans, NEVER if until_ns is None else until_ns, key=lambda span: span[0])
        return index > 0 and spans[index - 1][1] >= since_ns


def election_faults(past: Past, successions: list[Succession], losses: list[LoggedFault]) -> Iterator[LoggedFault]:
    """Yield the transfers, and the elections that no loss of a member explains."""
    lost = FaultTimes(fault for fault in losses if fault.is_lost)
    elections = []
    for one in successions:
        new, outage = one.old.following, one.outage
        if new is None or new.elected is None or one.stop is not None:
            continue
        old_name, new_name = past.name(one.old.leader), past.name(new.leader)
        since_ns = new.since_ns if outage is None else outage.began_ns[1]
        detail = f"leadership moved from {old_name} to {new_name}"
        evidence = [new.stays[0].first]
        if one.handover is not None:
            is_probable = one.handover.says is Says.VOTE
            text = f"{old_name} {'probably ' * is_probable}handed leadership over to {new_name}."
            lines = (one.handover.line, evidence[0].line)
            since_ns = min(since_ns, one.handover.at_ns)
            yield LoggedFault(
                "leader_change", (), since_ns, new.since_ns, text, lines, False, is_probable, detail=detail
            )
        elif not lost.overlap(old_name if old_name != new_name else "", since_ns, new.since_ns):
            evidence += [stay.left for stay in one.old.last_stays if stay.left][:2]
            detail = detail if old_name != new_name else f"{new_name} was elected again"
            text = f"{new_name} won an election in term {new.term}. No log shows that {old_name} had stopped."
            lines = tuple(entry.line for entry in evidence)
            elections.append(LoggedFault("leader_change", (), since_ns, new.since_ns, text, lines, detail=detail))
    yield from elections
    for series in _bursts(elections, _FLAPPING_ELECTIONS, _FLAPPING_NS):
        detail = f"{len(series)} elections"
        text = f"There were {detail}, although no leader had stopped."
        lines = tuple(fault.lines[0] for fault in series[:3])
        yield LoggedFault(
            "flapping", (), series[0].since_ns, series[-1].until_ns, text, lines, detail=detail, value=len(series)
        )


def _bursts(faults: Sequence[LoggedFault], count: int, window_ns: int) -> Iterator[Sequence[LoggedFault]]:
    """Yield the longest series in which each fault is one of `count` that begin within the window."""
    starts = [
        index
        for index in range(len(faults) - count + 1)
        if faults[index + count - 1].since_ns - faults[index].since_ns <= window_ns
    ]
    for series in in_series(starts, lambda one, other: other - one < count):
        yield faults[series[0] : series[-1] + count]
