"""When the commit index, totals of latency and the counters among the custom metrics are sampled for their graphs.

A rate needs the times of the messages: samples at fixed times would have one value twice if a message is a little late,
and the graph would drop to zero. The last samples are part of the state, so a replay takes the same ones.
"""

from collections.abc import Mapping
from typing import Any, Final

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.interval_means import next_mean
from helios_desktop.core.cluster.state import CounterSample, IntervalMean, ObserverState
from helios_desktop.core.model.messages import Latency, Metric
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_desktop.core.model.report import RESTART_TOLERANCE_NS, Role, Sourced
from helios_desktop.core.model.timestamps import EpochNs
from helios_desktop.core.model.topics import Topic

_METRICS_VALID_NS: Final = STATUS_PERIOD_NS * 3 // 2
"""The Go gateway repeats its metrics in each status, and samples are taken at other times than these arrive."""
_STEP_NS: Final = STATUS_PERIOD_NS // 2
"""The shortest time between two samples."""
_IDLE_NS: Final = STATUS_PERIOD_NS * 3 // 2
"""A counter counts as unchanged only after this time."""


_TOGETHER_NS: Final = STATUS_PERIOD_NS // 10
"""Statuses that were delayed arrive closer together than this, and say nothing about the rate at present."""


def is_rate_interval(observer: ObserverState, passed_ns: int) -> bool:
    """Return whether `passed_ns`, the time between two statuses, is at least half of the server's status period.

    A shorter interval gives no useful rate, because entries are committed in bursts.
    """
    return passed_ns >= observer.capabilities.status_period_ns // 2


def is_counter(metric: Metric) -> bool:
    """Return whether a metric only grows. The value of a histogram or a summary is its number of observations."""
    return metric.type == "counter" or metric.is_distribution


def _is_present(reported: Sourced[Any], observer: ObserverState, now_ns: int) -> bool:
    """Return whether a pushed value still holds: the process that sent it would report a change on this connection."""
    connection, report = observer.connection, observer.report
    if connection.opened_ns is None or report.stopped is not None or reported.observation.epoch != connection.epoch:
        return False
    if report.restart and report.started_ns and reported.at_ns < report.started_ns.value - RESTART_TOLERANCE_NS:
        return False
    # The guide does not promise a status when a connection opens.
    is_status_due = (
        observer.traffic.topics[Topic.STATUS].requested and now_ns - connection.opened_ns > observer.stale_after_ns
    )
    return not (observer.freshness.is_stale and is_status_due)


def present_latency(observer: ObserverState, now_ns: EpochNs) -> Sourced[Latency] | None:
    """Return the server's last reported latency; None if there is none, or it is outdated at `now_ns`.

    A latency is outdated if its connection or process has ended, statuses are overdue, or the node has since become a
    follower, which sends no RPCs.
    """
    latency, role = observer.report.latency, observer.report.role
    if latency is None or (role is not None and role.value is Role.FOLLOWER and role.at_ns > latency.at_ns):
        return None
    return latency if _is_present(latency, observer, now_ns) else None


def present_metrics(observer: ObserverState, now_ns: EpochNs) -> Mapping[str, Metric]:
    """Return the server's custom metrics that are still current at `now_ns`, by name.

    The result is empty if the connection or process that reported them has ended, reports are overdue, or the topic is
    turned off. A metric that messages have lacked for 7.5 s is left out, because it may have been deleted.
    """
    metrics, lacking_ns = observer.report.metrics, observer.report.lacking_metrics_ns
    if metrics is None or not _is_present(metrics, observer, now_ns):
        return {}
    is_overdue = not observer.capabilities.pushes_changes and now_ns - metrics.at_ns >= _METRICS_VALID_NS
    if is_overdue or not observer.traffic.topics[Topic.CUSTOM_METRICS].requested:
        return {}
    return {
        name: metric
        for name, metric in metrics.value.metrics.items()
        if now_ns - lacking_ns.get(name, now_ns) < _METRICS_VALID_NS
    }


def sample_reported(before: ObserverState, after: ObserverState, now_ns: EpochNs) -> ObserverState:
    """Return `after` with updated samples of the commit index, the latency and the counters, for rates and means.

    Args:
        before: The observer before the observation.
        after: The observer with the new report. Only the parts that the observation replaced are sampled.
        now_ns: When the observation was received.
    """
    if after.report.status is not before.report.status:
        after = _sample_commits(before, after, now_ns)
    if after.report.latency is not before.report.latency:
        after = _sample_latency(before, after, now_ns)
    return after if after.report.metrics is before.report.metrics else _sample(after, now_ns, is_reported=True)


def sample_resting(observer: ObserverState, now_ns: EpochNs) -> ObserverState:
    """Return the observer with its `counter_samples` renewed after 7.5 s, so that an idle counter gets a rate of 0.

    Call this at each tick, with the tick's time as `now_ns`. Samples of outdated metrics are dropped. If nothing
    changes, `observer` itself is returned.
    """
    return _sample(observer, now_ns, is_reported=False)


def _sample_commits(before: ObserverState, after: ObserverState, now_ns: int) -> ObserverState:
    previous, status, last = before.report.status, after.report.status, after.commit_sample
    index = None if status is None else status.value.commit_index
    if index is None:
        return replace(after, commit_sample=None)
    is_steady = (
        previous is not None
        and previous.observation.epoch == after.connection.epoch
        and now_ns - previous.at_ns >= _TOGETHER_NS
    )
    if is_steady and last is not None and index >= last.value and not is_rate_interval(after, now_ns - last.at_ns):
        return after
    return replace(after, commit_sample=CounterSample(now_ns, index))


def _sample_latency(before: ObserverState, after: ObserverState, now_ns: int) -> ObserverState:
    last = None if before.connection.is_catching_up else present_latency(before, now_ns)
    old, new = ((latency and latency.value.aggregated) or {} for latency in (last, after.report.latency))
    means = {
        rpc: next_mean(before.interval_means.get(rpc, IntervalMean()), old.get(rpc), stats)
        for rpc, stats in new.items()
        if stats.p99_value_ms is None
    }
    return after if means == after.interval_means else replace(after, interval_means=means)


def _sample(observer: ObserverState, now_ns: int, *, is_reported: bool) -> ObserverState:
    # After a pause, the old value and the next one would make a peak that never was. So its sample is dropped.
    metrics = {} if observer.connection.is_catching_up else present_metrics(observer, now_ns)
    known, samples = observer.counter_samples, dict[str, CounterSample]()
    for name, metric in metrics.items():
        last = known.get(name)
        if not is_counter(metric) or (last is None and not is_reported):
            continue
        has_changed = is_reported and last is not None and metric.value != last.value
        if last is None or now_ns - last.at_ns >= (_STEP_NS if has_changed else _IDLE_NS):
            last = CounterSample(now_ns, metric.value)
        samples[name] = last
    return observer if samples == known else replace(observer, counter_samples=samples)
