"""Sample the commit index and cumulative latency statistics to compute commit rates and mean latencies.

Samples are taken when messages arrive, not on a timer. If a message were slightly late, a timer would sample the old
value twice, and the rate would drop to zero. The latest samples are part of the cluster state, so replays are
deterministic.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.interval_means import next_mean
from helios_desktop.core.cluster.ingest.sender_clock import next_clock
from helios_desktop.core.cluster.ingest.staleness import current_latency, stats_by_rpc
from helios_desktop.core.cluster.observer_state import CounterSample, IntervalMean, ObserverState
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_protocol.messages import DecodedFrame
from helios_protocol.timestamps import EpochNs

_BURST_NS: Final = STATUS_PERIOD_NS // 10
"""Interval below which two statuses are assumed to have been delayed and then delivered together.

A rate computed from their arrival times would be misleading.
"""


def is_rate_interval(observer: ObserverState, passed_ns: int) -> bool:
    """Return whether two statuses that are `passed_ns` apart can be used to compute a commit rate.

    Entries are committed in bursts, so a rate over a short interval is misleading. The statuses must be at least half
    as far apart as the server's regular statuses.
    """
    return passed_ns >= observer.capabilities.status_period_ns // 2


def sample_reported(
    before: ObserverState, after: ObserverState, frame: DecodedFrame | None, now_ns: EpochNs
) -> ObserverState:
    """Return the server's state with new samples for computing its commit rate, mean latencies and message delay.

    Args:
        before: The monitored server's state before the observation.
        after: The server's state after the observation. Its status, latency and custom metrics are each sampled only if
            the observation updated them.
        frame: The decoded message, if any. Its timestamp is used to estimate the delay.
        now_ns: When the observation was received.
    """
    if frame is not None and after.report.metrics is not before.report.metrics:
        clock = next_clock(after.metrics_clock, frame.timestamp, now_ns)
        after = replace(after, metrics_clock=clock, resent_ns=now_ns if frame.resent else after.resent_ns)
    if after.report.status is not before.report.status:
        if frame is not None:
            after = replace(after, status_clock=next_clock(after.status_clock, frame.timestamp, now_ns))
        after = _sample_commits(before, after, now_ns)
    if after.report.latency is not before.report.latency:
        after = _sample_latency(before, after, now_ns)
    return after


def _sample_commits(before: ObserverState, after: ObserverState, now_ns: int) -> ObserverState:
    previous = before.report.status
    status = after.report.status
    last = after.commit_sample
    index = None if status is None else status.value.highest_commit(after.capabilities)
    if status is None or index is None:
        return replace(after, commit_sample=None)

    has_no_leader = status.value.has_leader is False
    sample = CounterSample(now_ns, index, after.status_clock.delay_ns, is_starting=has_no_leader)
    if previous is None or last is None:
        return replace(after, commit_sample=sample)
    if previous.observation.epoch != after.connection.epoch or sample.value < last.value:
        return replace(after, commit_sample=sample)

    is_steady = now_ns - previous.at_ns >= _BURST_NS
    if is_steady and not is_rate_interval(after, sample.sent_ns - last.sent_ns):
        return after
    return replace(after, commit_sample=replace(sample, is_starting=has_no_leader and last.is_starting))


def _sample_latency(before: ObserverState, after: ObserverState, now_ns: int) -> ObserverState:
    last = None if before.connection.is_catching_up else current_latency(before, now_ns)
    old = stats_by_rpc(last)
    new = stats_by_rpc(after.report.latency)
    means = {
        rpc: next_mean(before.interval_means.get(rpc, IntervalMean()), old.get(rpc), stats, now_ns)
        for rpc, stats in new.items()
        if stats.p99_value_ms is None
    }
    return after if means == after.interval_means else replace(after, interval_means=means)
