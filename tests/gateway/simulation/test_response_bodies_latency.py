"""The combined latency of several peers must be that of all their round trips."""

from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.simulation.engine.history import RpcTimings
from helios_gateway.simulation.response_bodies import combined

DURATIONS = st.lists(st.floats(min_value=1e-4, max_value=1.0), min_size=1, max_size=50)


def timings(durations_s: list[float]) -> RpcTimings:
    recorded = RpcTimings()
    for duration_s in durations_s:
        recorded.add(duration_s, 0)
    return recorded


@given(st.lists(DURATIONS, min_size=1, max_size=4))
def test_combined_percentiles_cover_all_round_trips(peers: list[list[float]]) -> None:
    latency = combined(timings(durations_s).to_record() for durations_s in peers)
    expected_ms = sorted(duration_s * 1e3 for durations_s in peers for duration_s in durations_s)
    assert latency.count == len(expected_ms)
    assert (latency.min_ms, latency.max_ms) == (expected_ms[0], expected_ms[-1])
    middle = len(expected_ms) // 2
    median = expected_ms[middle] if len(expected_ms) % 2 else (expected_ms[middle - 1] + expected_ms[middle]) / 2
    assert abs(latency.p50_ms - median) < 1e-6
    assert latency.p50_ms <= latency.p90_ms <= latency.p99_ms <= latency.max_ms


def test_latency_without_replies_is_zero_but_has_errors() -> None:
    unanswered = RpcTimings()
    unanswered.error_count = 1
    latency = combined([unanswered.to_record()])
    assert (latency.count, latency.p99_ms, latency.error_count) == (0, 0.0, 1)
