"""Clients read large amounts of data from a member, and that harms it.

It has sent at least 100 MB in large responses within 30 s, and its writes are slow; or that was three times its whole
database, and its memory has doubled or is far above what the database needs. Backups and watch events do not count.
"""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.facts import Facts
from helios_desktop.core.cluster.health import Finding, Health, Writes
from helios_desktop.core.cluster.measured import per_second, start_ns
from helios_desktop.core.cluster.rule import ON_HOST, Graph, Rule, Step, is_measured
from helios_desktop.core.model.formatting import MB, age_text, count_text, size_text
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.report import Measurement, MemberReport
from helios_desktop.core.model.timestamps import NS

_LARGE_BYTES: Final = 64_000
"""Of the average response, which includes all small ones."""
_HEAVY_BYTES_PER_S: Final = 5 * MB
_MIN_BYTES: Final = 100 * MB
_MIN_MEMORY: Final = 200 * MB
_BACKUP_PART_BYTES: Final = 33_000
_LINGERS_NS: Final = 10 * NS
_BEFORE_NS: Final = 180 * NS
"""The usual memory is the lowest in this time."""


def _read_bytes(one: Measurement) -> int:
    """Return what it sent for reads, at least. An event can also have the previous value of its key."""
    event_bytes = 2 * one.put_bytes // one.puts + 100 if one.puts else 0
    other_bytes = max(one.watch_events, one.watch_responses) * event_bytes + one.backup_parts * _BACKUP_PART_BYTES
    # Without writes, watchers only get events if they catch up, and the size of these is unknown.
    is_known = one.reads and (one.puts or not one.watch_events)
    return max(0, one.client_bytes - other_bytes) if is_known else 0


def _is_heavy(one: Measurement) -> bool:
    least = max(_HEAVY_BYTES_PER_S * (one.at_ns - (one.since_ns or 0)) // NS, _LARGE_BYTES * one.reads, 1)
    return one.client_bytes >= least and _read_bytes(one) >= least


def _memory(report: MemberReport, since_ns: int) -> tuple[int, int]:
    """Return the memory of the process before that time, and its peak since then; 0 for unknown."""
    first_ns = max(since_ns - _BEFORE_NS, 0 if report.restart is None else report.restart.at_ns)
    earlier = [one.memory_bytes for one in report.trend if first_ns <= one.at_ns <= since_ns and one.memory_bytes]
    peak = max(one.memory_bytes or 0 for one in report.measurements if one.at_ns > since_ns)
    return min(earlier, default=peak), peak


def _find(facts: Facts) -> Iterator[Finding]:
    for node, observer in facts.evidence.observers.items():
        report = observer.report
        heavy = [one for one in report.measurements if _is_heavy(one)]
        read = sum(map(_read_bytes, heavy))
        if read < _MIN_BYTES or report.measurements[-1].at_ns - heavy[-1].at_ns >= _LINGERS_NS:
            continue
        since_ns, used = start_ns(heavy), heavy[-1].used_bytes or read
        usual, peak = _memory(report, since_ns)
        has_grown = peak - usual >= max(usual, _MIN_MEMORY)
        is_repeated = read >= 3 * used
        is_slow = facts.writes.writes is not Writes.WORKING and node in facts.writes.troubled
        is_current = bool(facts.evidence.measurements(node))
        if is_current:
            # If the reads began before the monitor, the usual memory is unknown.
            is_swollen = has_grown or (read >= 10 * used and peak >= 2 * _MIN_MEMORY + 4 * used)
            is_found = is_slow or (is_repeated and (is_swollen or facts.incident(node, "large_reads") is not None))
        else:
            is_found = has_grown and facts.members[node].is_lost and facts.incident(node, "stopped") is not None
        if not is_found:
            continue
        reads = count_text(sum(one.reads for one in heavy), "read")
        text = f"{node} sent {size_text(read)} for {reads} within {age_text(heavy[-1].at_ns - since_ns)}."
        clues = [Clue(kind="large_reads", node=node, text=text, message=report.measured, value=read)]
        if peak:
            memory = f"rose from {size_text(usual)} to" if has_grown else "reached"
            memory = f"The memory of {node} {memory} {size_text(peak)}."
            clues.append(Clue(kind="large_reads:memory", node=node, text=memory, message=report.measured, value=peak))
        yield Finding(
            nodes=(node,),
            text=" ".join(clue.text for clue in clues),
            level=Health.DEGRADED if is_current else Health.HEALTHY,
            evidence=report.measured,
            since_ns=since_ns,
            is_probable=is_current and not is_repeated,
            detail=f"{size_text(read)} read",
            value=read,
            clues=tuple(clues),
        )


def _sent(report: MemberReport) -> float | None:
    sent = per_second(report, lambda one: one.client_bytes)
    return None if sent is None else sent / MB


_FIND_CLIENT: Final = Step(
    "Find the client in the log of {node}.",
    "Slow reads are logged with their keys and their size, the slowest also with the address of the client.",
    ON_HOST + "journalctl -u {unit} {period} | grep -E 'request stats|took too long' | tail",
)
_PAGE: Final = Step(
    "Let that client read in pages, or read once and then watch.",
    "A member builds each response in its memory, several times as large as the data.",
)

RULE = Rule(
    name="large_reads",
    condition=_find,
    rank=35,
    reads="the bytes, reads, watch events and backups that each member sends, its memory, and whether writes are slow",
    label="Large reads",
    active="large reads are {probably}straining {nodes}",
    resolved="large reads {probably}strained {nodes}{duration}",
    why="clients keep reading so much data from {who} that the responses take much memory and processor time",
    begins="The large reads began",
    ends="The large reads ended",
    advice=(
        _FIND_CLIENT,
        _PAGE,
        Step(
            "Check how much memory is left on {host}.",
            "If it runs out, the member is killed, and the client turns to the next one.",
            ON_HOST + "free -m",
        ),
    ),
    review=(_FIND_CLIENT, _PAGE),
    graphs=(
        Graph(
            "client_bytes", "Sent to clients", "MB/s", "What each member sends for reads, watches and backups.", _sent
        ),
        Graph(
            "memory",
            "Memory",
            "MB",
            "The resident memory of each member, which includes the parts of the database that it has read.",
            lambda report: (report.measurements[-1].memory_bytes or 0) / MB or None,
        ),
    ),
    leads_to=("stopped", "crash_loop"),
    can_see=is_measured,
    disturbs=True,
    lingers_ns=_LINGERS_NS,
)
