"""Derive graph samples from observations, and end series whose values are no longer current."""

import math
from collections.abc import Iterator
from fractions import Fraction
from typing import Any, Final

from helios_desktop.core.cluster.ingest.counter_samples import is_rate_interval
from helios_desktop.core.cluster.ingest.interval_means import is_cumulative
from helios_desktop.core.cluster.ingest.staleness import current_latency, last_off_ns, role_since_latency, stats_by_rpc
from helios_desktop.core.cluster.ingest.subscriptions import health_without_status
from helios_desktop.core.cluster.observer_state import IntervalMean, ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.rules.catalog import GRAPHS
from helios_desktop.core.model.member_report import Role, Sourced
from helios_desktop.core.model.observation import CONNECTED, STATUS_PERIOD_NS, Kind, Observation
from helios_desktop.core.projection.history.metric_history import end_stale_metrics, sample_metrics
from helios_desktop.core.projection.history.series import (
    ALL_RPCS,
    ROUND_TRIP_VALID_S,
    SeriesKey,
    SeriesKind,
    Stat,
    is_heartbeat,
    valid_for_s,
)
from helios_desktop.core.projection.history.series_store import SeriesStore, origin_of
from helios_protocol.messages import Latency, PeerLatency, Stats
from helios_protocol.timestamps import NS, EpochNs
from helios_protocol.topics import Topic

_CATCH_UP_NS: Final = 300 * NS
"""Lookback window for deciding whether a node is catching up, which must not count towards the commit rate.

A node is catching up if its commit index is below the highest index reported within this window. Older reports are
ignored because, after a data loss, the node might never reach their index.
"""
_NOT_LEADING: Final = (Role.FOLLOWER, Role.CANDIDATE, Role.LEARNER)
_REGULAR: Final[tuple[SeriesKind, ...]] = ("rpc", "peer", "round_trip", "measured")
_COMMIT_RATE: Final = SeriesKey("commit_rate", "", "value")


def add_samples(store: SeriesStore, before: ClusterState, after: ClusterState, observation: Observation) -> None:
    """Append the graph samples that result from one observation. Call it for each observation, in order.

    Args:
        store: The series of the cluster.
        before: The cluster's state before the observation was applied.
        after: The state afterwards.
        observation: The applied observation.
    """
    old_observer = before.observers.get(observation.observer)
    observer = after.observers.get(observation.observer)
    old_status = None if old_observer is None else old_observer.report.status
    has_status = observer is not None and _is_new(observer.report.status, old_status, after)

    if after.term != before.term or (has_status and observer is _find_fallback_observer(after)):
        _add_term(store, after, observation.received_ns)
    if after.nodes is not before.nodes:
        _add_lags(store, before, after)

    if observer is None or observation.kind is Kind.SENT:
        for other in after.observers.values():
            sample_metrics(store, before, after, other)
    else:
        sample_metrics(store, before, after, observer)
    if observation.kind is Kind.TICK:
        end_stale_metrics(store, after)
    _sample_ranges(store, before, after, observation)
    if observer is not None and has_status and old_status is None:
        _name_sender(store, after, observer)

    if observer is None or observer.connection.is_catching_up:
        return  # the gateway repeats old values after a reconnect
    if old_observer is not None and _is_reporting(old_observer) and not _is_reporting(observer):
        for _key, series in store.of_kinds(*_REGULAR):
            if series.origin == origin_of(old_observer):
                series.end(after.now_ns / NS)
        commit_rate = store.get(_COMMIT_RATE)
        if commit_rate is not None and not any(map(_is_reporting, after.observers.values())):
            commit_rate.end(after.now_ns / NS)
    _add_reported(store, after, old_observer, observer, observation)


def _end_replication(store: SeriesStore, state: ClusterState, observer: ObserverState) -> None:
    """End a leader's AppendEntries percentiles if it says that it no longer leads."""
    if (role := observer.report.role) is not None and role.value in _NOT_LEADING:
        for key, series in store.of_kinds("rpc", "peer"):
            if _is_replication(key) and series.origin == origin_of(observer):
                series.end(state.now_ns / NS)


def _is_replication(key: SeriesKey) -> bool:
    return not key.rpc if key.kind == "peer" else key.kind != "sender" and is_heartbeat(key.name)


def _is_new(report: Sourced[Any] | None, previous: object, state: ClusterState) -> bool:
    """Return whether a report has just arrived. One from the last run also reappears, when its server turns up."""
    return report is not None and report is not previous and report.at_ns >= state.launched_ns


def _is_reporting(observer: ObserverState) -> bool:
    return observer.connection.phase in CONNECTED and observer.report.stopped is None


def _add_reported(
    store: SeriesStore,
    state: ClusterState,
    old_observer: ObserverState | None,
    observer: ObserverState,
    observation: Observation,
) -> None:
    """Record samples for a server's newly reported metrics, latency or status.

    Args:
        store: The cluster's series.
        state: The cluster's state after the message was applied.
        old_observer: The server's state before the message, or None if the server was unknown.
        observer: The server's state afterwards. It is compared with `old_observer` to find the new values.
        observation: The message, which provides the arrival time.
    """
    last_latency = None if old_observer is None else old_observer.report.latency
    last_status = None if old_observer is None else old_observer.report.status
    latency = observer.report.latency
    status = observer.report.status
    has_latency = _is_new(latency, last_latency, state)
    has_status = _is_new(status, last_status, state)

    if old_observer is not None and observer.report.measurements is not old_observer.report.measurements:
        _add_measured(store, state, observer, observation.received_ns)
    if old_observer is not None and old_observer.report.has_role(Role.LEADER):
        _end_replication(store, state, observer)
    if not (has_latency or has_status):
        return

    is_leader = observer.node is not None and observer.node == state.health.leader
    if state.health.leader is None and health_without_status(state) is not None:
        is_leader = observer.report.has_role(Role.LEADER)  # without statuses, `health.leader` is never set
    key_observer = "" if is_leader else _follower_key_observer(state, observer)

    if latency is not None and has_latency and key_observer is not None:
        if last_latency is None:
            previous = Latency()
            valid_s = None
        else:
            previous = last_latency.value
            since_ns = max(last_latency.at_ns, observer.connection.connected_ns)
            valid_s = _slow_valid_s(latency.at_ns - since_ns)
        _add_latency(store, state, observer, key_observer, (previous, latency.value), valid_s)
    if has_status and old_observer is not None:
        _add_commit_rate(store, state, old_observer, observer, is_leader=is_leader)


def _add_latency(
    store: SeriesStore,
    state: ClusterState,
    observer: ObserverState,
    key_observer: str,
    old_and_new: tuple[Latency, Latency],
    valid_s: float | None,
) -> None:
    for kind, name, rpc, stats in _new_statistics(*old_and_new):
        if stats is None or not stats.count:
            continue  # no RPCs were measured
        values: tuple[tuple[Stat, float | None], ...] = (
            ("p50", stats.p50_value_ms),
            ("p90", stats.p90_value_ms),
            ("p99", stats.p99_value_ms),
            ("avg", stats.avg_value_ms),
            ("min", stats.min_value_ms),
            ("max", stats.max_value_ms),
        )
        for stat, value in values:
            if value is not None:
                key = SeriesKey(kind, name, stat, key_observer, rpc)
                store.append(key, value, state, observer, state.now_ns, valid_s=valid_s)


def _sample_ranges(store: SeriesStore, before: ClusterState, after: ClusterState, observation: Observation) -> None:
    """Record min/avg/max latency for RPC types that have no percentiles.

    Only one server is sampled, preferably the leader. When another takes its place, the previous server's series are
    ended.
    """
    old_observer = before.observers.get(observation.observer)
    observer = after.observers.get(observation.observer)
    latency = None if observer is None else observer.report.latency
    is_new = _is_new(latency, None if old_observer is None else old_observer.report.latency, after)
    if observation.kind is Kind.FRAME and not is_new:
        return  # any series that this message invalidates is ended on the next tick

    reporter = find_range_reporter(after)
    _end_or_resume_ranges(store, reporter, after.now_ns)
    if is_new and reporter is not None and reporter is observer and not reporter.connection.is_catching_up:
        _add_ranges(store, after, old_observer or reporter, reporter)


def _end_or_resume_ranges(store: SeriesStore, reporter: ObserverState | None, now_ns: EpochNs) -> None:
    latency = None if reporter is None else reporter.report.latency
    sent_s = None if latency is None else latency.at_ns / NS
    by_rpc = stats_by_rpc(latency)
    origin = None if reporter is None else origin_of(reporter)
    new_role = None if reporter is None else role_since_latency(reporter)
    for key, series in store.of_kinds("rpc_range", "sender"):
        is_reset = key.name in by_rpc and not by_rpc[key.name].count
        if series.origin != origin or is_reset or (new_role in _NOT_LEADING and _is_replication(key)):
            series.end(now_ns / NS)
        elif key.is_state and series.last_s == sent_s and new_role is None:  # a later term revives no old value
            series.resume()


def _add_ranges(store: SeriesStore, state: ClusterState, old_observer: ObserverState, observer: ObserverState) -> None:
    def add(key: SeriesKey, value: float, valid_s: float = math.inf) -> None:
        store.append(key, value, state, observer, state.now_ns, valid_s=valid_s)

    sender = _sender_key(observer)
    marks = store.get(sender)
    if marks is None or not marks.is_lasting:
        add(sender, 1)

    for rpc, stats in _ranges(observer).items():
        add(SeriesKey("rpc_range", rpc, "avg"), stats.avg_value_ms)
        add(SeriesKey("rpc_range", rpc, "min"), stats.min_value_ms)
        add(SeriesKey("rpc_range", rpc, "max"), stats.max_value_ms)

        mean = observer.interval_means.get(rpc, IntervalMean())
        mean_key = SeriesKey("rpc_range", rpc, "interval mean")
        if is_cumulative(mean):
            # Without the means that were held back, a spike just after connecting would lack its start.
            previous_ns = 0
            for at_ns, mean_ms in mean.early:
                valid_s = valid_for_s(at_ns - (previous_ns or at_ns))
                store.append(mean_key, mean_ms, state, observer, at_ns, valid_s=valid_s)
                previous_ns = at_ns
        if mean.mean_ms is not None:
            # Measure the interval between RPCs, so that the line stays continuous even if most messages report none.
            called_ns = old_observer.interval_means.get(rpc, IntervalMean()).called_ns or state.now_ns
            add(mean_key, mean.mean_ms, valid_for_s(state.now_ns - called_ns))


def _sender_key(observer: ObserverState) -> SeriesKey:
    if observer.node is None:
        return SeriesKey("sender", "", "value", observer.name)
    return SeriesKey("sender", observer.node, "value")


def _name_sender(store: SeriesStore, state: ClusterState, observer: ObserverState) -> None:
    """Attribute the latency that a server sent before its first status to the node that the status names."""
    marks = store.get(SeriesKey("sender", "", "value", observer.name))
    if marks is None or observer.node is None or marks.last_s < observer.connection.connected_ns / NS:
        return
    since_ns = round(Fraction(marks.last_s) * NS)  # exact: of two marks with the same time, the named one applies
    store.append(_sender_key(observer), 1, state, observer, since_ns, valid_s=math.inf)
    marks.end(state.now_ns / NS)


def _add_lags(store: SeriesStore, before: ClusterState, after: ClusterState) -> None:
    for node in after.nodes.values():
        old_node = before.nodes.get(node.id)
        if node.lag is None or node.lag_ns is None:
            continue
        if old_node is None or old_node.lag_ns != node.lag_ns:
            # Lag is relative to the leader's log, so a new leader starts a new segment.
            key = SeriesKey("lag", node.id, "value")
            store.append(key, node.lag, after, observer=None, at_ns=node.lag_ns, source=str(after.health.leader))


def _add_measured(store: SeriesStore, state: ClusterState, observer: ObserverState, at_ns: int) -> None:
    """Record a server's current value for each graph that a diagnosis rule declares, whatever the server's role.

    If the server is the leader, also record its round-trip time to each peer.
    """
    if not observer.report.measurements:
        return

    for graph in GRAPHS.values():
        if (value := graph.value(observer.report)) is not None:
            store.append(SeriesKey("measured", graph.key, "value", observer.name), value, state, observer, at_ns)

    if observer.node == state.health.leader:
        for peer, round_trip_ms in observer.report.measurements[-1].round_trips_ms:
            key = SeriesKey("round_trip", peer, "value")
            store.append(key, round_trip_ms, state, observer, at_ns, valid_s=ROUND_TRIP_VALID_S)


def _add_commit_rate(
    store: SeriesStore, state: ClusterState, before: ObserverState, after: ObserverState, *, is_leader: bool
) -> None:
    """Extend the cluster's commit rate. Followers only fill the intervals that the leader has missed."""
    previous = before.report.status
    first = before.commit_sample
    last = after.commit_sample
    if previous is None or previous.observation.epoch != after.connection.epoch or first is None or last is None:
        return

    commits = last.value - first.value
    passed_ns = last.sent_ns - first.sent_ns
    longest_ns = 3 * max(STATUS_PERIOD_NS, after.capabilities.status_period_ns, _last_interval_ns(before))
    # The index can decrease after a restart.
    if commits < 0 or not is_rate_interval(after, passed_ns) or passed_ns > longest_ns:
        return

    series = store.get(_COMMIT_RATE)
    if not is_leader:
        # The statuses of one round arrive in any order, so the leader's may be about to arrive.
        grace_ns = passed_ns // 4 if _is_leader_reporting(state) else 0
        is_covered = grace_ns > 0 if series is None else series.last_s > (first.at_ns - grace_ns) / NS
        if is_covered:
            return

    if commits > 0:
        # A leader learns the full commit index in one step (Raft paper §8), so a lower index means a new log.
        reached_index = last.value if after.report.has_role(Role.LEADER) else math.inf
        highest_index = _highest_commit(state, first.at_ns - _CATCH_UP_NS, first.at_ns - NS)
        is_behind = first.value < highest_index <= reached_index
        if is_behind or first.value == 0 or first.is_starting or _has_rejoined(before, after):
            return
    elif not is_leader and last.value < _highest_commit(state, first.at_ns - passed_ns // 4, last.at_ns):
        return  # only this node has stalled

    store.append(_COMMIT_RATE, commits * NS / passed_ns, state, after, last.at_ns, valid_s=_slow_valid_s(passed_ns))


def _slow_valid_s(interval_ns: int) -> float | None:
    """Return how many seconds a sample stays valid if its server reports unusually rarely.

    By default, a sample expires after three missed sampling periods. That can be too soon for such a server.

    Args:
        interval_ns: The time between the server's reports.

    Returns:
        The validity period, or None to use the default if the interval is at most twice the standard status period.
    """
    return valid_for_s(interval_ns) if interval_ns > 2 * STATUS_PERIOD_NS else None


def _last_interval_ns(observer: ObserverState) -> int:
    """Return the interval between a server's last two statuses, or 0 if it has sent fewer than two."""
    statuses = observer.report.statuses
    return statuses[-1].at_ns - statuses[-2].at_ns if len(statuses) > 1 else 0


def _highest_commit(state: ClusterState, since_ns: int, until_ns: int) -> int:
    """Return the highest commit index that any server reported between two times, or 0 if there is none."""
    statuses = (status for observer in state.observers.values() for status in observer.report.statuses)
    recent_statuses = (status for status in statuses if since_ns < status.at_ns < until_ns)
    return max((status.commit_index or 0 for status in recent_statuses), default=0)


def _has_rejoined(before: ObserverState, after: ObserverState) -> bool:
    """Return whether a follower has just rejoined the cluster, so that its commit index jumps as it catches up.

    A follower counts as rejoined if its previous status followed a long silence, reported no leader or had a different
    term.

    Args:
        before: The server's state before its latest status.
        after: The server's state with that status applied.
    """
    if after.report.has_role(Role.LEADER) or not before.report.statuses:
        return False
    previous = before.report.statuses[-1]
    was_silent = _last_interval_ns(before) > max(after.stale_after_ns, 2 * _last_interval_ns(after))
    return was_silent or previous.has_leader is False or previous.term != after.report.latest_term


def _add_term(store: SeriesStore, state: ClusterState, now_ns: int) -> None:
    if state.term is not None:
        store.append(SeriesKey("term", "", "value"), state.term, state, None, now_ns)


def _new_statistics(before: Latency, after: Latency) -> Iterator[tuple[SeriesKind, str, str, Stats | None]]:
    """Compare a server's two consecutive latency reports, and yield the newly measured statistics.

    Percentiles cover the last 100 RPCs regardless of age. A gateway therefore repeats stale values while a peer is
    unresponsive, and repeats vote latencies until the next election. These repeated values are skipped.

    Yields:
        The `kind`, `name` and `rpc` fields of a `SeriesKey`, followed by the statistics. For example, `("peer", "n2",
        "request_vote", stats)` is the latency of vote requests to n2.
    """
    old_peers = before.peers or {}
    peers = after.peers or {}
    responding = {name: peer for name, peer in peers.items() if _has_responded(old_peers.get(name), peer)}

    has_heartbeats = bool(responding) or not peers
    old_stats = before.aggregated or {}
    for name, stats in (after.aggregated or {}).items():
        has_changed = name in old_stats and stats != old_stats[name]
        is_new = has_heartbeats if is_heartbeat(name) else has_changed
        if is_new and stats.p99_value_ms is not None:
            yield "rpc", name, "", stats

    for name, peer in responding.items():
        if peer.append_entries is not None and peer.append_entries.count:
            yield "peer", name, "", peer.append_entries
        else:
            # The Go gateway's status only has an aggregate over all RPC types (wire.md §3.1).
            yield "peer", name, ALL_RPCS, peer.aggregated
        old = old_peers.get(name, peer)
        if old.request_vote not in (None, peer.request_vote):
            yield "peer", name, "request_vote", peer.request_vote
        if old.install_snapshot not in (None, peer.install_snapshot):
            yield "peer", name, "install_snapshot", peer.install_snapshot


def _ranges(observer: ObserverState) -> dict[str, Stats]:
    """Return a server's latest latency statistics for the RPC types that have no percentiles."""
    by_rpc = stats_by_rpc(observer.report.latency)
    return {name: stats for name, stats in by_rpc.items() if stats.count and stats.p99_value_ms is None}


def find_range_reporter(state: ClusterState) -> ObserverState | None:
    """Select the server whose latency ranges are plotted, preferring the leader."""
    off_ns = last_off_ns(state, Topic.LATENCY)

    def has_ranges(observer: ObserverState) -> bool:
        latency = current_latency(observer, state.now_ns)
        return latency is not None and latency.at_ns >= off_ns and bool(_ranges(observer))

    def rank(observer: ObserverState) -> tuple[bool, bool, str]:
        return observer.node != state.health.leader, not observer.report.has_role(Role.LEADER), observer.name

    return min(filter(has_ranges, state.observers.values()), key=rank, default=None)


def _has_responded(before: PeerLatency | None, after: PeerLatency) -> bool:
    if after.reachable is False or after.connection_healthy is False:
        return False
    if before is None:
        return True
    if after.last_contact_unix is not None:
        return after.last_contact_unix != before.last_contact_unix
    # Otherwise only the running total in `aggregated` can show that a peer has gone silent.
    return after.reachable or after.aggregated is None or after != before


def _find_fallback_observer(state: ClusterState) -> ObserverState | None:
    """Return the server whose statuses extend the term graph.

    This is the first server with a current status, or None if there is no such server.
    """
    for observer in state.observers.values():
        if not observer.freshness.is_stale and not observer.report.stopped:
            return observer
    return None


def _follower_key_observer(state: ClusterState, observer: ObserverState) -> str | None:
    """Return the server name under which to store a follower's samples, or None to skip them.

    A follower's samples are only a fallback, so they are skipped while the leader is reporting. They are also skipped
    if the follower is stopped or has not reported a role.
    """
    if _is_leader_reporting(state) or observer.report.role is None or observer.report.stopped is not None:
        return None
    return observer.name


def _is_leader_reporting(state: ClusterState) -> bool:
    return any(
        observer.node is not None and observer.node == state.health.leader and not observer.freshness.is_stale
        for observer in state.observers.values()
    )
