"""Latency and uptime response bodies, built from a simulated node's records."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.simulation import response_bodies
from helios_gateway.simulation.engine.history import RpcTimings
from helios_gateway.simulation.engine.reports import PeerRecord, RpcRecord, SessionRecord, UptimeRecord
from helios_protocol.timestamps import ZERO_TIME_S

EMPTY = RpcRecord(0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0)


def record_of(*durations_s: float) -> RpcRecord:
    timings = RpcTimings()
    for duration_s in durations_s:
        timings.add(duration_s, 0)
    return timings.to_record()


FAST = record_of(*(0.0005 + index * 0.00001 for index in range(300)))
SLOW = record_of(*(0.005 + index * 0.0001 for index in range(100)))


def wall_ns(simulated_s: float) -> int:
    return round((1_800_000_000 + simulated_s) * 1e9)


def test_latency_forgets_a_spike_after_a_hundred_round_trips() -> None:
    during = record_of(*[0.001] * 1_000, *[0.4] * 100)
    after = record_of(*[0.4] * 100, *[0.001] * 100)
    assert (during.count, during.min_ms, during.avg_ms) == pytest.approx((1_100, 400, 400))
    assert (after.count, after.max_ms, after.avg_ms) == pytest.approx((200, 1, 1))


def test_combined_latency_covers_the_recent_round_trips_of_all() -> None:
    combined = response_bodies.combined([FAST, EMPTY, SLOW])
    assert combined.count == 400
    assert combined.avg_ms == pytest.approx((FAST.avg_ms + SLOW.avg_ms) / 2)
    assert combined.min_ms == FAST.min_ms
    assert combined.max_ms == SLOW.max_ms


def test_combining_one_record_changes_nothing() -> None:
    combined = response_bodies.combined([SLOW])
    assert combined.count == SLOW.count
    assert (combined.p50_ms, combined.p99_ms) == pytest.approx((SLOW.p50_ms, SLOW.p99_ms))
    assert response_bodies.combined([]) == EMPTY


def test_rpc_types_without_replies_are_left_out() -> None:
    peer = PeerRecord("localhost:8002", FAST, EMPTY, EMPTY, FAST, 3.0, True, 0)
    assert set(response_bodies.latency_by_rpc([peer, peer])) == {"append_entries"}
    assert response_bodies.latency_by_rpc([]) == {}


def test_unreachable_peer_has_the_zero_time_as_last_contact() -> None:
    latency = response_bodies.peer_latency(
        "node2", PeerRecord("a", EMPTY, EMPTY, EMPTY, EMPTY, None, False, 4), 9.0, wall_ns
    )
    assert latency.last_contact_unix == ZERO_TIME_S
    assert latency.reachable is False
    assert latency.connection_healthy is False
    assert latency.consecutive_errors == 4


def test_uptime_statistics_count_sessions_and_crashes() -> None:
    record = UptimeRecord((SessionRecord(0.0, 60.0, "crash"), SessionRecord(90.0)), ())
    statistics = response_bodies.uptime_statistics(record, 120.0)
    assert statistics.current_uptime_ms == 30_000
    assert statistics.total_uptime_ms == 90_000
    assert statistics.total_restarts == 1
    assert statistics.total_crashes == 1
    assert response_bodies.uptime(record, 120.0).current_uptime == "30s"
    assert response_bodies.uptime(record, 120.0).total_uptime == "1m30s"


DURATIONS = st.lists(st.floats(min_value=1e-4, max_value=1.0), min_size=1, max_size=50)


@pytest.mark.slow
@given(st.lists(DURATIONS, min_size=1, max_size=4))
def test_combined_percentiles_cover_all_round_trips(peers: list[list[float]]) -> None:
    latency = response_bodies.combined(record_of(*durations_s) for durations_s in peers)
    expected_ms = sorted(duration_s * 1e3 for durations_s in peers for duration_s in durations_s)
    assert latency.count == len(expected_ms)
    assert latency.min_ms == expected_ms[0]
    assert latency.max_ms == expected_ms[-1]
    middle = len(expected_ms) // 2
    median = expected_ms[middle] if len(expected_ms) % 2 else (expected_ms[middle - 1] + expected_ms[middle]) / 2
    assert abs(latency.p50_ms - median) < 1e-6
    assert latency.p50_ms <= latency.p90_ms <= latency.p99_ms <= latency.max_ms


def test_latency_without_replies_is_zero_but_has_errors() -> None:
    timings = RpcTimings()
    timings.error_count = 1
    latency = response_bodies.combined([timings.to_record()])
    assert latency.count == 0
    assert latency.p99_ms == 0.0
    assert latency.error_count == 1
