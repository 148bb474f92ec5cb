"""Finds the places at which lines of a member are missing, because a line cannot follow those before it. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from helios_desktop.core.model.times import RangeNs
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag
from helios_protocol.timestamps import NS

_SHUTDOWN_NS: Final = 30 * NS
"""A shutdown waits for clients and for a transfer, but each for less than this."""
_STEPS: Final = {
    **dict.fromkeys((Tag.PRE_CANDIDATE, Tag.LEADER, Tag.ELECTED, Tag.LOST, Tag.HIGHER_TERM, Tag.HANDS_OVER), 0),
    Tag.TAKES_OVER: 0,
    Tag.CANDIDATE: 1,
}
"""The term in a line can be this far ahead of the last one that the member has logged."""


def find_holes(entries: Sequence[LineEntry]) -> Iterator[RangeNs]:
    """Yield the times of the lines before and after each hole, in order. Not every hole leaves a trace."""
    process = _Process()
    first = 0
    # After `grep leader`, the terms rise without these lines.
    has_terms = any(entry.tag is Tag.FOLLOWER for entry in entries)
    for index, entry in enumerate(entries):
        is_thinned = entry.line.count > 1 and entry.tag in {Tag.FOLLOWER, Tag.ELECTED, Tag.LOST}
        if entry.tag is Tag.START or is_thinned:
            process = _Process()
            first = index
        elif process.rules_out(entry) or (has_terms and process.skips_term(entry)):
            pauses = [(entries[at].at_ns, entries[at + 1].at_ns) for at in range(first, index)]
            longest = max(pauses, key=lambda pause: pause[1] - pause[0])
            yield from sorted({longest, *[pause for pause in pauses if pause[1] - pause[0] > NS][-1:]})
            process = _Process()
            first = index
        if process.apply(entry):
            first = index


class _Process:
    """What the lines so far say about a process. `leader` is "" if it has none, and None if that is unknown."""

    def __init__(self) -> None:
        self._term = 0
        self._leader: str | None = None
        self._has_run = self._is_published = False
        self._gone_ns: int | None = None

    def skips_term(self, entry: LineEntry) -> bool:
        return entry.tag in _STEPS and 0 < self._term < entry.term - _STEPS[entry.tag]

    def rules_out(self, entry: LineEntry) -> bool:
        tag = entry.tag
        line = entry.line
        if tag is Tag.RAFT_START:
            return self._has_run
        if self._gone_ns is not None and entry.at_ns > self._gone_ns:
            # systemd, and a start that fails early, write without a start line.
            return line.level in {"info", "warn"} and not line.msg.startswith(("server has ", "failed to start"))
        if tag is Tag.PUBLISHED:
            return self._is_published
        if tag is Tag.LOST:
            return self._leader not in {None, entry.peer}
        return tag is Tag.ELECTED and bool(self._leader) and " elected " in line.msg

    def apply(self, entry: LineEntry) -> bool:
        """Return whether the line confirms the state, so that no hole is before it."""
        tag = entry.tag
        self._has_run |= tag in {Tag.RAFT_START, Tag.ELECTED, Tag.LOST, Tag.PUBLISHED, Tag.SHUTDOWN}
        self._is_published |= tag is Tag.PUBLISHED
        if tag is Tag.CRASH or entry.line.msg == "closed etcd server":
            self._gone_ns = entry.at_ns + NS
        elif tag is Tag.SHUTDOWN:
            self._gone_ns = entry.at_ns + _SHUTDOWN_NS
        elif tag in {Tag.ELECTED, Tag.LOST, Tag.RAFT_START}:
            self._term = entry.term
            self._leader = entry.peer if tag is Tag.ELECTED else ""
        else:
            if tag in {Tag.FOLLOWER, Tag.CANDIDATE}:
                self._term = entry.term if entry.line.count == 1 else 0
            return False
        return True
