"""The values over time that graphs show.

A `SeriesStore` has all series of one cluster and adds the samples of each step of the fold. Each checkpoint stores the
samples since the last one as bytes.
"""

import math
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, Protocol, get_args

import msgspec
import numpy as np
import numpy.typing as npt
from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.counter_samples import (
    is_counter,
    is_rate_interval,
    present_latency,
    present_metrics,
)
from helios_desktop.core.cluster.ingest.subscriptions import health_without_status, off_spans
from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.core.cluster.state import ClusterState, IntervalMean, ObserverState
from helios_desktop.core.model.messages import MAX_TEXT, Latency, Metric, PeerLatency, Stats
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, STATUS_PERIOD_S, Kind, Observation
from helios_desktop.core.model.report import MemberReport, Role
from helios_desktop.core.model.timestamps import NS, EpochNs
from helios_desktop.core.model.topics import Topic

CAPACITY: Final = 14_400
"""Samples that are kept per series: four hours at one per second."""
_FIRST_CAPACITY: Final = 256
MAX_METRICS: Final = 128
"""The maximum number of series of custom metrics per cluster. The first ones that were reported are kept."""
MAX_SERIES: Final = 2_000
"""The maximum number of series per cluster, because a server can invent a new peer with each message."""
MAX_BYTES: Final = 64 * 1024 * 1024
"""For the samples of a cluster. If there are many series, each keeps fewer, but all since the last checkpoint."""
ROUND_TRIP_VALID_S: Final = 45.0
"""etcd publishes the round trip to a peer only every 30 s."""
MEAN_VALID_S: Final = 45.0
"""A histogram whose values are not pushed is polled every 30 s."""
_MISSED_PERIODS: Final = 3
_OVERDUE_NS: Final = STATUS_PERIOD_NS * 3 // 2
_MAX_CHECKED_GAPS: Final = 64
_MAX_VALUE: Final = 1e200
"""Beyond this, the ticks of an axis or a sum could become infinite."""
_STORED_DTYPE: Final = "<f8"
_FLOAT_BYTES: Final = 8
_SAMPLE_BYTES: Final = 4 * _FLOAT_BYTES
"""A time and a value, each twice."""

Array = npt.NDArray[np.float64]
Stat = Literal["p50", "p90", "p99", "avg", "min", "max", "value", "interval mean"]
_MetricKind = Literal["gauge", "counter", "mean"]
METRIC_KINDS: Final[tuple[_MetricKind, ...]] = get_args(_MetricKind)
SeriesKind = Literal[
    "rpc", "rpc_range", "peer", "round_trip", "commit_rate", "lag", "term", "measured", _MetricKind, "held", "messages"
]
"""Only the checkpoints of earlier versions have "messages"."""
ALL_RPCS: Final = "all RPCs"
RANGE_STATS: Final[tuple[Stat, ...]] = ("avg", "min", "max")
"""What the guide's `latency` message has for each kind of RPC. It does not say which period they cover."""
TOPICS: Final[Mapping[SeriesKind, Topic]] = {
    "rpc": Topic.LATENCY,
    "rpc_range": Topic.LATENCY,
    "peer": Topic.LATENCY,
    "commit_rate": Topic.STATUS,
    "lag": Topic.STATUS,
    "term": Topic.STATUS,
    **dict.fromkeys(METRIC_KINDS, Topic.CUSTOM_METRICS),
}
"""The subscription that each kind of series needs. While it is turned off, the series gets no samples."""
_FROM_THE_LEADER: Final = ("rpc", "peer")
_VALID_S: Final[Mapping[SeriesKind, float]] = {
    "round_trip": ROUND_TRIP_VALID_S,
    "rpc_range": _MISSED_PERIODS * STATUS_PERIOD_S,
    "gauge": _MISSED_PERIODS * STATUS_PERIOD_S,
    "counter": _MISSED_PERIODS * STATUS_PERIOD_S,
}
"""The pause between two samples that is never a gap."""


class SeriesKey(Struct, frozen=True, order=True):
    """What a series shows.

    Attributes:
        kind: "rpc", "peer" and "round_trip" are latencies in milliseconds, "commit_rate" is in entries per second,
            "lag" in entries, and "term" is the highest one known. "gauge" and "counter" are custom metrics as reported;
            graphs show how fast a counter grows. "measured" is the graph of a rule. "rpc_range" has the `RANGE_STATS`
            in milliseconds, from a server without percentiles; "interval mean" is added while "avg" is proved to be a
            total. "mean" is `Metric.mean` of a histogram. For "held", see `held`.
        name: The kind of RPC (`append_entries`, …), the id of the peer or follower, the metric, the `Graph.key`; or "".
        stat: The statistic, such as "p99"; "value" if there is only one.
        observer: The server that reported the values; "" if they come from the cluster's leader, whichever node that
            was.
        rpc: The kind of RPC that a "peer" series measures. "" means AppendEntries, and `ALL_RPCS` means that the server
            reports only one latency for all kinds together.
    """

    kind: SeriesKind
    name: str
    stat: Stat
    observer: str = ""
    rpc: str = ""

    @property
    def held(self) -> "SeriesKey":
        """The key of a marker series, which all series with this `kind` and `observer` share.

        The marker has a sample at each time at which the monitor repeated the last values to continue their lines. Use
        it to distinguish these repeats from reported samples.
        """
        return SeriesKey("held", self.kind, "value", self.observer)

    @property
    def is_bound(self) -> bool:
        """Whether this is the "min" or "max" series of an "rpc_range" graph, whose main line is the average."""
        return self.kind == "rpc_range" and self.stat in ("min", "max")


class Sampled(Protocol):
    """Values over time, oldest first: a `Series`, or values computed from one."""

    @property
    def times_s(self) -> Array:
        """The time of each sample in seconds since the Unix epoch, oldest first."""

    @property
    def values(self) -> Array:
        """The values at `times_s`."""

    @property
    def breaks_s(self) -> Array:
        """The times (seconds since the Unix epoch) of samples that come after a gap, oldest first."""


class SeriesTail(Struct, frozen=True, gc=False):
    """The latest samples of a series, as a checkpoint stores them.

    Attributes:
        times: Seconds since the Unix epoch as little-endian 64-bit floats, oldest first.
        values: One value per time, in the same encoding.
        breaks_s: The times of the samples that come after a gap.
        period_s: The usual time between two samples. With `origin`, it decides whether the next sample begins a new
            segment.
        origin: The `origin` that was passed to `Series.append` with the last sample.
    """

    times: bytes
    values: bytes
    breaks_s: list[float]
    period_s: float
    origin: str

    def split(self, time_s: float, known: "SeriesTail | None") -> "tuple[SeriesTail, SeriesTail]":
        """Return the samples before `time_s`, and the remaining samples.

        Args:
            time_s: Seconds since the Unix epoch.
            known: Decides about the samples at exactly `time_s`. If `known` has n samples at that time, the first n go
                into the earlier part. With None, all go into the later part.

        Raises:
            ValueError: The bytes are not floats.
        """
        times, values = np.frombuffer(self.times, _STORED_DTYPE), np.frombuffer(self.values, _STORED_DTYPE)
        count = 0 if known is None else int(np.count_nonzero(np.frombuffer(known.times, _STORED_DTYPE) == time_s))
        begin = int(np.searchsorted(times, time_s, side="left"))
        begin = min(begin + count, int(np.searchsorted(times, time_s, side="right")))
        first_s = times[begin] if begin < len(times) else math.inf
        earlier = [break_s for break_s in self.breaks_s if break_s < first_s]
        later = self.breaks_s[len(earlier) :]
        return (
            SeriesTail(times[:begin].tobytes(), values[:begin].tobytes(), earlier, self.period_s, self.origin),
            SeriesTail(times[begin:].tobytes(), values[begin:].tobytes(), later, self.period_s, self.origin),
        )

    def with_leading_gap(self) -> "SeriesTail":
        """Return a copy with a gap before the first sample. Raises ValueError if the bytes are not floats."""
        first_s = float(np.frombuffer(self.times, _STORED_DTYPE)[0])
        breaks = sorted({first_s, *self.breaks_s})
        return SeriesTail(self.times, self.values, breaks, self.period_s, self.origin)

    def extremes(self) -> "SeriesTail":
        """Return a copy with only the lowest and the highest sample, in the order of their times.

        Raises:
            ValueError: There is no sample, or the bytes are not floats.
            IndexError: `times` is too short for `values`.
        """
        times, values = np.frombuffer(self.times, _STORED_DTYPE), np.frombuffer(self.values, _STORED_DTYPE)
        kept = sorted({values.argmin(), values.argmax()})
        return replace(self, times=times[kept].tobytes(), values=values[kept].tobytes())


def arrays_of(tails: Sequence[SeriesTail], limit: int = 0) -> tuple[Array, Array, list[float]]:
    """Concatenate successive tails of one series.

    Args:
        tails: The tails, oldest first.
        limit: Keep only this many of the newest samples; 0 keeps all.

    Returns:
        The times in seconds since the Unix epoch, the values, and all `breaks_s` regardless of `limit`.

    Raises:
        ValueError: There is no sample, or a value or a time is invalid.
    """
    times = np.frombuffer(b"".join([tail.times for tail in tails]), _STORED_DTYPE)[-limit:]
    values = np.frombuffer(b"".join([tail.values for tail in tails]), _STORED_DTYPE)[-limit:]
    if not (0 < len(times) == len(values) and np.isfinite(times).all() and (np.abs(values) < _MAX_VALUE).all()):
        raise ValueError("samples are invalid")
    # The tail at a cut was folded without the samples before it, so it can have one that `append` would have ignored.
    in_order = times == np.maximum.accumulate(times)
    return times[in_order], values[in_order], [break_s for tail in tails for break_s in tail.breaks_s]


class Series:
    """The latest `CAPACITY` samples, oldest first. Times never fall, and every value is a finite number.

    `times_s` and `values` are views of a buffer that the next samples change: use them immediately, or copy them.
    """

    __slots__ = (
        "_breaks_s",
        "_capacity",
        "_count",
        "_limit",
        "_origin",
        "_period_s",
        "_start",
        "_times",
        "_values",
        "last_s",
        "version",
    )

    def __init__(self) -> None:
        self.version = 0
        """Rises with each sample."""
        self.last_s = -math.inf
        """The time of the latest sample; minus infinity before the first."""
        self._capacity = _FIRST_CAPACITY
        self._limit = CAPACITY
        # A ring buffer with a second copy behind it, so that the latest samples are always one contiguous range.
        # `array` is faster than numpy at writing single values; numpy reads the same memory.
        self._times = _buffer(_FIRST_CAPACITY)
        self._values = _buffer(_FIRST_CAPACITY)
        self._start = 0
        self._count = 0
        self._breaks_s: list[float] = []
        self._period_s = STATUS_PERIOD_S
        self._origin = ""

    def __len__(self) -> int:
        return self._count

    @property
    def is_full(self) -> bool:
        """Whether older samples may have been dropped."""
        return self._count >= self._limit

    @property
    def times_s(self) -> Array:
        """The time of each sample in seconds since the Unix epoch, oldest first."""
        return np.frombuffer(self._times)[self._start : self._start + self._count]

    @property
    def values(self) -> Array:
        """The values at `times_s`."""
        return np.frombuffer(self._values)[self._start : self._start + self._count]

    @property
    def breaks_s(self) -> Array:
        """The times (seconds since the Unix epoch) of the samples after a gap. Draw no line to these samples."""
        return np.array(self._breaks_s)

    def tail(self, since_version: int) -> SeriesTail:
        """Return the samples added since `version` was `since_version`, as far as they are kept; 0 returns all."""
        count = min(self.version - since_version, self._count)
        times = self.times_s[self._count - count :]
        breaks = [break_s for break_s in self._breaks_s if count and break_s >= times[0]]
        values = self.values[self._count - count :]
        return SeriesTail(
            times.astype(_STORED_DTYPE).tobytes(),
            values.astype(_STORED_DTYPE).tobytes(),
            breaks,
            self._period_s,
            self._origin,
        )

    @classmethod
    def of_tails(cls, tails: Sequence[SeriesTail]) -> "Series":
        """Rebuild a series from the pieces stored in checkpoints. Only the newest `CAPACITY` samples are kept.

        Args:
            tails: One or more successive results of `Series.tail`, oldest first, each with samples.

        Raises:
            ValueError: A value or the order of the times is invalid.
        """
        series = cls()
        times, values, breaks_s = arrays_of(tails, CAPACITY)
        series._breaks_s = [break_s for break_s in breaks_s if break_s > times[0]]
        while series._capacity < len(times):
            series._resize(2 * series._capacity)
        series._write(times, values)
        series._count = series.version = len(times)
        series.last_s = float(times[-1])
        series._period_s, series._origin = tails[-1].period_s, tails[-1].origin
        return series

    def append(self, time_s: float, value: float, *, origin: str, is_after_gap: bool, valid_s: float = 0) -> None:
        """Add a sample. It begins a new segment after a gap, after three missed periods, or if `origin` changes.

        Args:
            time_s: Seconds since the Unix epoch. A sample older than the last one is ignored.
            value: The sample is ignored if this is NaN, infinite or too large to plot.
            origin: Any label for the reporter, such as "node1". It is compared with the previous sample's label.
            is_after_gap: Data is known to be missing since the last sample.
            valid_s: A pause up to this length is no gap, for values that are known to be rare.
        """
        passed_s = time_s - self.last_s
        # Not `passed_s < 0`, because every comparison with NaN is false.
        if not (passed_s >= 0 and math.isfinite(time_s) and abs(value) < _MAX_VALUE):
            return
        if self._count:
            if is_after_gap or origin != self._origin or passed_s > max(valid_s, _MISSED_PERIODS * self._period_s):
                self._breaks_s.append(time_s)
            elif passed_s > 0:
                # A moving average, so that one late sample does not hide the next gap.
                self._period_s += (passed_s - self._period_s) / 8
        self.last_s = time_s
        self._origin = origin
        if self._count == self._capacity:
            if self._capacity < self._limit:
                self._resize(2 * self._capacity)
            else:
                self._drop_oldest()
        # Inlined for speed: this runs for every sample.
        capacity = self._capacity
        slot = (self._start + self._count) % capacity
        self._times[slot] = self._times[slot + capacity] = time_s
        self._values[slot] = self._values[slot + capacity] = value
        self._count += 1
        self.version += 1

    def shift(self, by_s: float) -> None:
        """Add `by_s` seconds to the times of all samples and gaps, in place."""
        np.frombuffer(self._times)[:] += by_s
        self._breaks_s = [break_s + by_s for break_s in self._breaks_s]
        self.last_s += by_s

    def drop_before(self, time_s: float) -> None:
        """Drop the samples before `time_s` (seconds since the Unix epoch), but never the last remaining sample."""
        while self._count > 1 and self._times[self._start] < time_s:
            self._drop_oldest()

    def limit(self, count: int) -> None:
        """Keep only the latest `count` samples from now on."""
        self._limit = count
        while self._count > count:
            self._drop_oldest()
        if self._capacity > count:
            self._resize(count)

    def _drop_oldest(self) -> None:
        self._start = (self._start + 1) % self._capacity
        self._count -= 1
        while self._breaks_s and self._breaks_s[0] <= self._times[self._start]:
            del self._breaks_s[0]

    def _resize(self, capacity: int) -> None:
        times, values = self.times_s, self.values
        self._capacity = min(capacity, self._limit)
        self._times, self._values, self._start = _buffer(self._capacity), _buffer(self._capacity), 0
        self._write(times, values)

    def _write(self, times: Array, values: Array) -> None:
        """Write samples to the beginning of the buffer, and to its copy."""
        for written, buffer in ((times, np.frombuffer(self._times)), (values, np.frombuffer(self._values))):
            buffer[: len(written)] = buffer[self._capacity : self._capacity + len(written)] = written


def _buffer(capacity: int) -> "array[float]":
    return array("d", bytes(2 * capacity * _FLOAT_BYTES))


class SeriesStore:
    """The time series for one cluster's graphs, such as latency and lag, in memory by `SeriesKey`.

    Call `add` after each observation has been applied to the state, and read the series with `get`.
    """

    def __init__(self) -> None:
        self._series: dict[SeriesKey, Series] = {}
        self._limit = CAPACITY

    def keys(self) -> Sequence[SeriesKey]:
        """Return the keys of all series that have a sample, sorted."""
        return sorted(self._series)

    def items(self) -> Sequence[tuple[SeriesKey, Series]]:
        """Return each series with its key, sorted."""
        return [(key, self._series[key]) for key in sorted(self._series)]

    def get(self, key: SeriesKey) -> Series | None:
        """Return the series; None before its first sample."""
        return self._series.get(key)

    def put(self, key: SeriesKey, series: Series) -> None:
        """Set or replace a series."""
        self._series[key] = series

    def shift(self, by_s: float) -> None:
        """Add `by_s` seconds to the times of all samples and gaps of every series, in place."""
        for series in self._series.values():
            series.shift(by_s)

    def drop_before(self, time_s: float) -> None:
        """Drop the samples before `time_s` (seconds since the Unix epoch). Each series keeps at least one sample."""
        for series in self._series.values():
            series.drop_before(time_s)

    def add(self, before: ClusterState, after: ClusterState, observation: Observation) -> None:
        """Append the graph samples that result from one observation. Call it for each observation, in order.

        Args:
            before: The cluster's state before the observation was applied.
            after: The state afterwards.
            observation: The applied observation.
        """
        if after.term != before.term:
            self._add_term(after, observation.received_ns)
        if after.nodes is not before.nodes:
            self._add_lags(before, after)
        self._add_counters(before, after)
        observer = after.observers.get(observation.observer)
        if observer is None:
            if observation.kind is Kind.TICK:
                self._add_periodic(before.last_tick, after, observation.received_ns)
            return
        if observer.connection.is_catching_up:
            return  # the gateway repeats old values after a reconnect
        self._add_reported(after, before.observers.get(observation.observer), observer, observation)

    def _add_reported(
        self, after: ClusterState, known: ObserverState | None, observer: ObserverState, observation: Observation
    ) -> None:
        """Add the samples of what is new in an observer's report. `known` is the observer before."""
        last_latency, last_status = (None, None) if known is None else (known.report.latency, known.report.status)
        latency, status = observer.report.latency, observer.report.status
        has_latency = latency is not None and latency is not last_latency
        has_status = status is not None and status is not last_status
        if known is not None and observer.report.measurements is not known.report.measurements:
            self._add_measured(after, observer, observation.received_ns)
        self._add_reported_metrics(after, MemberReport() if known is None else known.report, observer)
        if has_latency and observer is (_find_range_reporter(after) or observer):
            self._add_ranges(after, observer)
        if not (has_latency or has_status):
            return
        is_leader = observer.node is not None and observer.node == after.health.leader
        if after.health.leader is None and health_without_status(after) is not None:
            is_leader = observer.report.has_role(Role.LEADER)  # the view names none without statuses
        key_observer = "" if is_leader else _follower_key_observer(after, observer)
        if key_observer is None:
            return
        if latency is not None and has_latency:
            previous = Latency() if last_latency is None else last_latency.value
            self._add_latency(after, observer, key_observer, (previous, latency.value), observation.received_ns)
        if has_status and known is not None and (is_leader or observer is _find_stand_in(after)):
            self._add_commit_rate(after, known, observer)

    def _add_reported_metrics(self, state: ClusterState, before: MemberReport, observer: ObserverState) -> None:
        report = observer.report
        if report.means and report.means is not before.means:
            self._add_metrics("mean", report.means, state, observer)
        if report.metrics is not None and report.metrics is not before.metrics:
            sent = {
                name: metric
                for name, metric in report.metrics.value.metrics.items()
                if name not in report.lacking_metrics_ns
            }
            self._add_metrics("gauge", _gauges(sent), state, observer)

    def _add_latency(
        self, state: ClusterState, observer: ObserverState, key_observer: str, last: tuple[Latency, Latency], at_ns: int
    ) -> None:
        for kind, name, rpc, found in _new_statistics(*last):
            if found is None or not found.count:
                continue  # statistics of no RPC at all are not a measurement
            percentiles: tuple[tuple[Stat, float | None], ...] = (
                ("p50", found.p50_value_ms),
                ("p90", found.p90_value_ms),
                ("p99", found.p99_value_ms),
                ("avg", found.avg_value_ms),
                ("min", found.min_value_ms),
                ("max", found.max_value_ms),
            )
            for stat, value in percentiles:
                if value is not None:
                    self._append(SeriesKey(kind, name, stat, key_observer, rpc), value, state, observer, at_ns)

    def _add_ranges(self, state: ClusterState, observer: ObserverState) -> None:
        for name, stats in _ranges(observer).items():
            mean_ms = observer.interval_means.get(name, IntervalMean()).mean_ms
            values_ms: dict[Stat, float] = {
                "avg": stats.avg_value_ms,
                "min": stats.min_value_ms,
                "max": stats.max_value_ms,
            }
            if mean_ms is not None:
                values_ms["interval mean"] = mean_ms
            for stat, value_ms in values_ms.items():
                self._append(SeriesKey("rpc_range", name, stat), value_ms, state, observer, state.now_ns)

    def _add_lags(self, before: ClusterState, after: ClusterState) -> None:
        for node in after.nodes.values():
            known = before.nodes.get(node.id)
            if node.lag is not None and node.lag_ns is not None and (known is None or known.lag_ns != node.lag_ns):
                # Each leader measures by its own log.
                key = SeriesKey("lag", node.id, "value")
                self._append(key, node.lag, after, None, node.lag_ns, str(after.health.leader))

    def _add_measured(self, state: ClusterState, observer: ObserverState, at_ns: int) -> None:
        """Add a sample to the graphs of the rules. Followers have these series as well."""
        for graph in GRAPHS.values() if observer.report.measurements else ():
            if (value := graph.value(observer.report)) is not None:
                self._append(SeriesKey("measured", graph.key, "value", observer.name), value, state, observer, at_ns)
        if observer.report.measurements and observer.node == state.health.leader:
            for peer, round_trip_ms in observer.report.measurements[-1].round_trips_ms:
                self._append(SeriesKey("round_trip", peer, "value"), round_trip_ms, state, observer, at_ns)

    def _add_commit_rate(self, state: ClusterState, before: ObserverState, after: ObserverState) -> None:
        previous, first, last = before.report.status, before.commit_sample, after.commit_sample
        if previous is None or previous.observation.epoch != after.connection.epoch or first is None or last is None:
            return
        passed_ns = last.at_ns - first.at_ns
        is_valid = is_rate_interval(after, passed_ns) and passed_ns <= _MISSED_PERIODS * STATUS_PERIOD_NS
        # The index falls if the node restarted.
        if is_valid and last.value >= first.value:
            key = SeriesKey("commit_rate", "", "value")
            self._append(key, (last.value - first.value) * NS / passed_ns, state, after, last.at_ns)

    def _add_term(self, state: ClusterState, now_ns: int) -> None:
        if state.term is not None:
            self._append(SeriesKey("term", "", "value"), state.term, state, None, now_ns)

    def _add_periodic(self, last_tick: Observation | None, state: ClusterState, now_ns: int) -> None:
        """Add the samples that are taken once per status period."""
        if last_tick is not None and last_tick.received_ns // STATUS_PERIOD_NS == now_ns // STATUS_PERIOD_NS:
            return
        if any(not observer.freshness.is_stale for observer in state.observers.values()):
            self._add_term(state, now_ns)
        reporter = _find_range_reporter(state)
        if reporter and (latency := reporter.report.latency) and now_ns - latency.at_ns > _OVERDUE_NS:
            self._add_ranges(state, reporter)  # a value that is only sent when it changes is valid until the next
            self._append(SeriesKey("rpc_range", "", "avg").held, 1, state, reporter, now_ns)
        for observer in state.observers.values():
            if observer.connection.opened_ns is None or not observer.capabilities.has_connection:
                continue
            metrics = observer.report.metrics
            # What was reported before the topic was turned off is not a present value.
            is_due = metrics and _last_off_ns(state, Topic.CUSTOM_METRICS) <= metrics.at_ns < now_ns - _OVERDUE_NS
            if is_due and (gauges := _gauges(present_metrics(observer, now_ns))):
                self._add_metrics("gauge", gauges, state, observer)
                self._append(SeriesKey("gauge", "", "value", observer.name).held, 1, state, observer, now_ns)

    def _add_counters(self, before: ClusterState, after: ClusterState) -> None:
        for name, observer in after.observers.items():
            known = before.observers[name].counter_samples if name in before.observers else {}
            if observer.counter_samples is not known:
                new = {
                    key: sample.value for key, sample in observer.counter_samples.items() if sample != known.get(key)
                }
                self._add_metrics("counter", new, after, observer)

    def _add_metrics(
        self, kind: SeriesKind, values: Mapping[str, float], state: ClusterState, observer: ObserverState
    ) -> None:
        count = sum(key.kind in METRIC_KINDS for key in self._series) if values else 0
        for name, value in values.items():
            key = SeriesKey(kind, name, "value", observer.name)
            if key in self._series or count < MAX_METRICS:
                count += key not in self._series
                self._append(key, value, state, observer, state.now_ns)

    def _append(
        self,
        key: SeriesKey,
        value: float,
        state: ClusterState,
        observer: ObserverState | None,
        at_ns: int,
        source: str = "",
    ) -> None:
        """Add a value that one gateway reported; without `observer`, one of the merged view.

        `source` names who measured the value, if that can change.
        """
        off_ns = _last_off_ns(state, TOPICS.get(key.kind))
        if off_ns == math.inf:
            return
        series = self._series.get(key)
        if series is None:
            if len(self._series) >= MAX_SERIES or len(key.name) > MAX_TEXT:
                return
            series = self._series[key] = Series()
            series.limit(self._limit)
        while len(self._series) * self._limit * _SAMPLE_BYTES > MAX_BYTES:
            self._limit //= 2
            for other in self._series.values():
                other.limit(self._limit)
        if observer is None:
            # Only a time without any status is a gap in the merged view.
            blind = state.blind_spans[-1] if state.blind_spans else None
            is_after_gap = blind is not None and (blind.until_ns is None or blind.until_ns > series.last_s * NS)
        else:
            source = f"{observer.name} {source}"
            is_after_gap = bool(state.gaps and len(series)) and any(
                gap.observer == observer.name and (gap.until_ns is None or gap.until_ns >= int(series.last_s * NS))
                for gap in state.gaps[-_MAX_CHECKED_GAPS:]
            )
        # A follower's values only stand in while the leader has none.
        led = self._series.get(replace(key, observer="")) if key.observer and key.kind in _FROM_THE_LEADER else None
        is_after_gap = is_after_gap or max(off_ns, 0 if led is None else led.last_s * NS) > series.last_s * NS
        valid_s = math.inf if key.kind == "term" and state.has_hindsight else _VALID_S.get(key.kind, 0)
        if key.kind == "mean" and observer is not None and not observer.capabilities.pushes_changes:
            valid_s = MEAN_VALID_S
        if key.kind == "counter" and observer is not None and (observer.freshness.steady_ns or 0) <= series.last_s * NS:
            valid_s = math.inf  # the increase between two values is true, however far apart they are
        series.append(at_ns / NS, value, origin=source, is_after_gap=is_after_gap, valid_s=valid_s)


def _gauges(metrics: Mapping[str, Metric]) -> dict[str, float]:
    return {name: metric.value for name, metric in metrics.items() if not is_counter(metric)}


def _new_statistics(before: Latency, after: Latency) -> Iterator[tuple[SeriesKind, str, str, Stats | None]]:
    """Yield kind, name, RPC and statistics for each series that has a new measurement.

    Percentiles are those of the last 100 RPCs, however old these are. So a gateway repeats them for as long as a peer
    does not respond, and those of votes until the next election.
    """
    known, peers = before.peers or {}, after.peers or {}
    responding = {name: peer for name, peer in peers.items() if _has_responded(known.get(name), peer)}
    for name, stats in (after.aggregated or {}).items():
        is_new = stats != (before.aggregated or {}).get(name, stats)
        if stats.p99_value_ms is not None and ((responding or not peers) if is_heartbeat(name) else is_new):
            yield "rpc", name, "", stats
    for name, peer in responding.items():
        if peer.append_entries is not None and peer.append_entries.count:
            yield "peer", name, "", peer.append_entries
        else:
            # The Go gateway's status has only this mix of all kinds of RPC (wire.md §3.1).
            yield "peer", name, ALL_RPCS, peer.aggregated
        old = known.get(name, peer)
        if old.request_vote not in (None, peer.request_vote):
            yield "peer", name, "request_vote", peer.request_vote
        if old.install_snapshot not in (None, peer.install_snapshot):
            yield "peer", name, "install_snapshot", peer.install_snapshot


def _ranges(observer: ObserverState) -> dict[str, Stats]:
    """Return the last latency that a server has sent for each kind of RPC, if it has no percentiles."""
    latency = observer.report.latency
    by_rpc = {} if latency is None else latency.value.aggregated or {}
    return {name: stats for name, stats in by_rpc.items() if stats.count and stats.p99_value_ms is None}


def _find_range_reporter(state: ClusterState) -> ObserverState | None:
    """Return the server whose latency ranges are drawn at present: the leader's, or else any that has some."""
    off_ns = _last_off_ns(state, Topic.LATENCY)
    reporters = (
        observer
        for observer in state.observers.values()
        if (latency := present_latency(observer, state.now_ns)) and latency.at_ns >= off_ns and _ranges(observer)
    )

    def rank(observer: ObserverState) -> tuple[bool, bool, str]:
        return observer.node != state.health.leader, not observer.report.has_role(Role.LEADER), observer.name

    return min(reporters, key=rank, default=None)


def range_rpcs(keys: Iterable[SeriesKey]) -> list[str]:
    """Return the kinds of RPC that have "rpc_range" series, AppendEntries first."""
    return sorted({key.name for key in keys if key.kind == "rpc_range"}, key=lambda rpc: (not is_heartbeat(rpc), rpc))


def _has_responded(before: PeerLatency | None, after: PeerLatency) -> bool:
    if after.reachable is False or after.connection_healthy is False:
        return False
    return before is None or after.last_contact_unix is None or after.last_contact_unix != before.last_contact_unix


def is_heartbeat(rpc: str) -> bool:
    """Return whether this kind of RPC is AppendEntries, however the gateway spells it."""
    return "append" in rpc.lower()


def _last_off_ns(state: ClusterState, topic: Topic | None) -> float:
    """Return until when a topic was last turned off: infinity while it is, minus infinity if it never was."""
    spans = off_spans(state, topic) if topic is not None and state.off_spans else None
    return (spans[-1].until_ns or math.inf) if spans else -math.inf


def _find_stand_in(state: ClusterState) -> ObserverState | None:
    """Return the server whose commits are drawn while the leader reports none: the first one that is current."""
    current = (
        observer
        for observer in state.observers.values()
        if not observer.freshness.is_stale and not observer.report.stopped
    )
    return next(current, None)


def _follower_key_observer(state: ClusterState, observer: ObserverState) -> str | None:
    """Return `SeriesKey.observer` for the values of a follower; None if the leader reports better ones."""
    has_leader = any(
        other.node is not None and other.node == state.health.leader and not other.freshness.is_stale
        for other in state.observers.values()
    )
    if has_leader or observer.report.role is None or observer.report.stopped is not None:
        return None
    return observer.name


# --- Checkpoints ------------------------------------------------------------------------------------------------------

Versions = Mapping[SeriesKey, int]
"""The version of each series."""

_Samples = list[tuple[SeriesKey, SeriesTail]]
_encode: Final = msgspec.msgpack.Encoder().encode
_DECODER: Final = msgspec.msgpack.Decoder(_Samples)


def _decode(samples: bytes) -> _Samples:
    """Earlier versions stored the rate of messages, and the mix of all RPCs under the key of AppendEntries."""
    return [
        (replace(key, rpc=ALL_RPCS) if key.kind == "peer" and tail.origin.endswith(" mixture") else key, tail)
        for key, tail in _DECODER.decode(samples)
        if key.kind != "messages"
    ]


class SamplesError(ValueError):
    """Stored graph samples cannot be restored, because the bytes are not a valid result of `new_samples`."""


def versions(store: SeriesStore) -> Versions:
    """Return the version of each series, to pass to the next call of `new_samples`."""
    return {key: series.version for key, series in store.items()}


def new_samples(store: SeriesStore, since: Versions) -> bytes:
    """Encode the samples added since an earlier call of `versions`, as far as they are kept.

    Args:
        store: The cluster's series.
        since: The result of `versions`; an empty mapping selects all samples.

    Returns:
        MessagePack bytes for `restore_series` or `decode_samples`.
    """
    return _encode(
        [(key, series.tail(since.get(key, 0))) for key, series in store.items() if series.version > since.get(key, 0)]
    )


def split_samples(samples: bytes, at_ns: EpochNs, known: bytes = b"") -> tuple[bytes, bytes]:
    """Split encoded samples at a time.

    Args:
        samples: Bytes from `new_samples`.
        at_ns: The time.
        known: Encoded samples. A sample at exactly `at_ns` goes into the first part only if it is among them.

    Returns:
        The earlier and the later samples, in the same encoding.

    Raises:
        SamplesError: The bytes cannot be decoded.
    """
    try:
        known_tails = dict(_decode(known)) if known else {}
        tails = [(key, *tail.split(at_ns / NS, known_tails.get(key))) for key, tail in _decode(samples)]
    except (msgspec.MsgspecError, ValueError) as error:
        raise SamplesError(str(error)) from None
    before = [(key, tail) for key, tail, _later in tails if tail.times]
    return _encode(before), _encode([(key, tail) for key, _earlier, tail in tails if tail.times])


def longest_samples(samples: bytes, others: bytes) -> bytes:
    """Merge two results of `new_samples` that end at the same time, keeping the longer series for each key.

    Of two equally long series, the one in `samples` is kept.

    Raises:
        SamplesError: The bytes cannot be decoded.
    """
    longest = dict(decode_samples(samples))
    for key, tail in decode_samples(others):
        longest[key] = max(longest.get(key, tail), tail, key=lambda tail: len(tail.times))
    return _encode(sorted(longest.items(), key=lambda item: item[0]))


def decode_samples(samples: bytes, *, is_after_gap: bool = False, only_extremes: bool = False) -> _Samples:
    """Return the samples of a checkpoint as one (key, tail) pair per series.

    Args:
        samples: Bytes from `new_samples`.
        is_after_gap: Mark a gap before the first sample, so that no line connects it to earlier samples.
        only_extremes: Keep only the lowest and the highest sample of each series.

    Raises:
        SamplesError: The bytes cannot be decoded.
    """
    try:
        tails = [(key, tail.with_leading_gap() if is_after_gap else tail) for key, tail in _decode(samples)]
        return [(key, tail.extremes()) for key, tail in tails] if only_extremes else tails
    except (msgspec.MsgspecError, ValueError, IndexError) as error:
        raise SamplesError(str(error)) from None


def with_leading_gap(samples: bytes) -> bytes:
    """Return the samples with a gap before the first one, so that no line connects it to earlier samples.

    Raises:
        SamplesError: The bytes are not a result of `new_samples`.
    """
    return _encode(decode_samples(samples, is_after_gap=True))


def restore_series(samples: Iterable[bytes]) -> SeriesStore:
    """Return the series as they were at the last of several successive checkpoints.

    Args:
        samples: The `new_samples` of each checkpoint, oldest first.

    Raises:
        SamplesError: The bytes cannot be decoded, or the samples are invalid.
    """
    tails: dict[SeriesKey, list[SeriesTail]] = {}
    try:
        for part in samples:
            for key, tail in _decode(part):
                tails.setdefault(key, []).append(tail)
        store = SeriesStore()
        for key, parts in tails.items():
            store.put(key, Series.of_tails(parts))
    except (msgspec.MsgspecError, ValueError, IndexError) as error:
        raise SamplesError(str(error)) from None
    return store
