"""Detect large client reads that strain a member.

The member must have sent at least 100 MB in large responses within 30 s, not counting backups and watch events. It must
also have slow writes or high memory usage. Memory usage is high if it has doubled or far exceeds what the database
needs. High memory usage only counts if the member sent at least three times its database size.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, STALLS, Graph, Rule, Step, is_measured
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding, Health, Writes
from helios_desktop.core.model.member_report import Measurement, MemberReport
from helios_desktop.core.text.formatting import MB, age_text, count_text, size_text
from helios_desktop.etcd.rules.metrics import per_second, start_ns
from helios_protocol.timestamps import NS

_LARGE_BYTES: Final = 64_000
"""Minimum average response size for reads to count as large.

The value is deliberately low, because small responses pull the average down.
"""
_HEAVY_PER_S: Final = 5 * MB  # heuristic: excludes intervals with ordinary traffic
_MIN_BYTES: Final = 100 * MB  # heuristic: well below the 900 MB that a member sent in our large-read test
_MIN_MEMORY: Final = 200 * MB  # heuristic: in that test, memory usage grew from 190 to 976 MB
_BACKUP_PART_BYTES: Final = 33_000  # etcd sends backups in 32 KiB chunks (`snapshotSendBufferSize`), plus headers
_LINGERS_NS: Final = 10 * NS  # heuristic: bridges the pauses between reads
_BEFORE_NS: Final = 180 * NS
"""Lookback window for the baseline memory usage.

The baseline is the lowest usage in this period before the large reads started. `MemberReport.trend` keeps detailed
samples for the same 3 min.
"""


class _LargeReads(NamedTuple):
    """Summary of the large reads that a member served.

    Attributes:
        measurements: The measurements with heavy read traffic.
        sent_bytes: A lower bound on the total size of the responses.
        read_count: The number of read requests.
    """

    measurements: list[Measurement]
    sent_bytes: int
    read_count: int


def _large_reads(measurements: Sequence[Measurement]) -> _LargeReads | None:
    """Summarize the large reads in these measurements, or return None if their total or average size is too small.

    The average size is the bytes sent divided by the number of reads. etcd can count a read seconds before it counts
    the bytes sent for it. The number of reads therefore includes the measurement just before each burst of traffic.
    """
    if sum(measurement.client_bytes for measurement in measurements) < _MIN_BYTES:
        return None

    put_sizes = (
        measurement.put_bytes // measurement.puts
        for measurement in measurements
        if measurement.puts and measurement.put_bytes
    )
    event_bytes = 2 * max(put_sizes, default=MB) + 100  # an event may also include the key's previous value

    def read_bytes(measurement: Measurement) -> int:
        events = measurement.watch_events or measurement.watch_responses
        return measurement.client_bytes - events * event_bytes - measurement.backup_parts * _BACKUP_PART_BYTES

    def is_heavy(measurement: Measurement) -> bool:
        interval_ns = measurement.at_ns - (measurement.since_ns or 0)
        return read_bytes(measurement) * NS > _HEAVY_PER_S * interval_ns

    heavy = list(filter(is_heavy, measurements))
    sent_bytes = min(sum(map(read_bytes, heavy)), sum(map(read_bytes, measurements)))
    just_before = [before for before, after in pairwise(measurements) if after in heavy and before not in heavy]
    read_count = sum(measurement.reads for measurement in (*just_before, *heavy))
    if read_count == 0 or sent_bytes < max(_MIN_BYTES, _LARGE_BYTES * read_count):
        return None
    return _LargeReads(heavy, sent_bytes, read_count)


def _memory(report: MemberReport, since_ns: int) -> tuple[int, int]:
    """Return the baseline memory usage before `since_ns` and the peak since then. Unknown values are 0."""
    restart_ns = 0 if report.restart is None else report.restart.at_ns
    first_ns = max(since_ns - _BEFORE_NS, restart_ns)
    before = (usage.memory_bytes for usage in report.trend if first_ns <= usage.at_ns <= since_ns)
    after = (measurement.memory_bytes for measurement in report.measurements if measurement.at_ns > since_ns)
    peak = max(size or 0 for size in after)
    return min(filter(None, before), default=peak), peak


def _find(context: RuleContext) -> Iterator[Finding]:
    for node, observer in context.evidence.observers.items():
        report = observer.report
        large_reads = _large_reads(report.measurements)
        if large_reads is None:
            continue
        heavy, sent_bytes, read_count = large_reads
        if report.measurements[-1].at_ns - heavy[-1].at_ns >= _LINGERS_NS:
            continue

        since_ns = start_ns(heavy)
        database_bytes = heavy[-1].used_bytes or sent_bytes
        usual_memory, peak_memory = _memory(report, since_ns)
        has_grown = peak_memory - usual_memory >= max(usual_memory, _MIN_MEMORY)
        is_repeated = sent_bytes >= 3 * database_bytes
        has_slow_disk = any(kind.slow for measurement in report.measurements[-3:] for kind in measurement.writes)
        is_slow = context.writes.writes is Writes.SLOW and node in context.writes.troubled and not has_slow_disk

        is_current = bool(context.evidence.measurements(node)) and not context.members[node].is_lost
        if is_current:
            if context.recent(node, "slow_disk") is not None:
                continue  # large reads explain CPU starvation, but must not mask a slow disk
            # If the reads started before monitoring did, the baseline memory usage is unknown.
            is_bloated = sent_bytes >= 10 * database_bytes and peak_memory >= 2 * _MIN_MEMORY + 4 * database_bytes
            is_strained = has_grown or is_bloated or context.recent(node, "large_reads") is not None
            is_harmed = is_slow or (is_repeated and is_strained)
        else:
            is_harmed = has_grown and context.members[node].is_lost and context.recent(node, "stopped") is not None
        if not is_harmed:
            continue

        within = age_text(max(NS, heavy[-1].at_ns - since_ns))
        text = f"{node} sent {size_text(sent_bytes)} for {count_text(read_count, 'read')} within {within}."
        clues = [Clue(kind="large_reads", node=node, text=text, message=report.measured, value=sent_bytes)]
        if peak_memory:
            change = f"rose from {size_text(usual_memory)} to" if has_grown else "reached"
            text = f"{node}'s memory {change} {size_text(peak_memory)}."
            clues.append(
                Clue(kind="large_reads:memory", node=node, text=text, message=report.measured, value=peak_memory)
            )
        yield Finding(
            nodes=(node,),
            text=" ".join(clue.text for clue in clues),
            level=Health.DEGRADED if is_current else Health.HEALTHY,
            evidence=report.measured,
            since_ns=since_ns,
            until_ns=None if is_current else heavy[-1].at_ns,
            is_probable=is_current and not is_repeated,
            detail=f"{size_text(sent_bytes)} read",
            value=sent_bytes,
            clues=tuple(clues),
        )


_FIND_CLIENT: Final = Step(
    "Find the client in {node}'s log.",
    "Slow reads are logged with their keys and size, and the slowest also with the client's address.",
    ON_HOST + "{log} | grep -E 'request stats|took too long' | tail",
)
_PAGE: Final = Step(
    "Have that client paginate its reads, or read once and then watch.",
    "A member builds each response in its memory, several times as large as the data.",
)


def _sent_to_clients(report: MemberReport) -> float | None:
    # Unchanged counters are not recorded, so use the accompanying gauges to tell zero from missing.
    last = report.measurements[-1]
    if last.memory_bytes is None and last.keys is None:
        return None
    return per_second(report, lambda measurement: measurement.client_bytes)


RULE = Rule(
    name="large_reads",
    condition=_find,
    rank=25,
    reads="the bytes, reads, watch events and backups that each member sends, its memory, and whether writes are slow",
    label="Large reads",
    active="large reads are {probably}straining {nodes}",
    resolved="large reads {probably}strained {nodes}{duration}",
    why="large reads cost a member a lot of memory and CPU time",
    advice=(
        _FIND_CLIENT,
        _PAGE,
        Step(
            "Check how much memory is left on {host}.",
            "If it runs out, the member is killed, and the client moves on to the next one.",
            ON_HOST + "free -m",
        ),
    ),
    review=(_FIND_CLIENT, _PAGE),
    graphs=(
        Graph(
            key="client_bytes",
            title="Sent to clients",
            unit="B/s",
            explanation="What each member sends for reads, watches and backups.",
            value=_sent_to_clients,
        ),
        Graph(
            key="memory",
            title="Memory",
            unit="B",
            explanation="The resident memory of each member, "
            "which includes the parts of the database that it has read.",
            value=lambda report: report.measurements[-1].memory_bytes,
        ),
    ),
    can_see=is_measured,
    disturbs=True,
    lingers_ns=_LINGERS_NS,
    is_slowness=True,
    explains=STALLS | {"overload", "starved"},
)
