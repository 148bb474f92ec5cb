"""Conversion of simulated time to wall-clock time."""

import pytest

from helios_gateway.simulation.engine.faults import AdvanceTime, Pause, Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster, SimulationClock
from helios_protocol.endpoints import RestCall

S = 1_000_000_000


def test_both_clocks_agree_at_speed_1() -> None:
    clock = SimulationClock(2.0, 100 * S)
    clock.advance(5.0, 103 * S)
    assert clock.wall_ns(4.0) == 102 * S
    assert clock.wall_ns(0.5) == 98 * S + S // 2


def test_converted_time_is_never_in_the_future_at_high_speed() -> None:
    clock = SimulationClock(0.0, 100 * S)
    clock.add_point(10.0, 110 * S)
    clock.advance(60.0, 111 * S)
    assert clock.wall_ns(60.0) == 111 * S
    assert clock.wall_ns(35.0) == 110 * S + S // 2
    assert clock.wall_ns(5.0) == 105 * S


def test_time_is_converted_across_a_pause_and_a_step() -> None:
    clock = SimulationClock(0.0, 100 * S)
    clock.add_point(10.0, 110 * S)
    clock.add_point(10.0, 170 * S)
    clock.add_point(40.0, 170 * S)
    clock.advance(41.0, 171 * S)
    assert clock.wall_ns(9.0) == 109 * S
    assert clock.wall_ns(25.0) == 170 * S
    assert clock.wall_ns(41.0) == 171 * S


def test_recent_conversions_survive_many_speed_changes() -> None:
    clock = SimulationClock(0.0, 0)
    for second in range(1, 5000):
        clock.add_point(float(second), second * S * 2)
    assert clock.wall_ns(4900.5) == 9801 * S


def test_conversion_is_monotonic_after_pruning() -> None:
    clock = SimulationClock(0.0, 100 * S)
    for second in range(1, 5000):
        clock.add_point(float(second), (100 + second * 2) * S)
    clock.add_point(5000.0, 10_101 * S)
    wall_times = [clock.wall_ns(second / 2) for second in range(10_001)]
    assert wall_times == sorted(wall_times)
    assert wall_times[0] == 100 * S
    assert wall_times[-1] == 10_101 * S


@pytest.mark.slow
async def test_long_step_events_use_computation_time() -> None:
    now_ns = 1_800_000_000 * S
    cluster = SimulatedCluster(Simulation(seed=1), now_ns=lambda: now_ns)
    start_s = now_ns // S
    await cluster.apply(Pause())
    now_ns += 60 * S
    await cluster.apply(AdvanceTime(1_500.0))
    histories = [cluster.admin(RestCall.UPTIME_HISTORY, node) for node in cluster.members() if cluster.is_running(node)]
    times_s = {(event.at_ns or 0) // S for history in histories for event in history.events}
    assert {time_s for time_s in times_s if time_s > start_s} == {now_ns // S}
    assert min(times_s) > start_s - 10


@pytest.mark.slow
@pytest.mark.parametrize(
    ("jump_s", "stall_s"),
    [(8 * 3600, 0.02), (-3600, 0.02), (60, 60.0)],
    ids=["machine suspended", "clock set back", "event loop blocked"],
)
async def test_past_events_keep_their_time_when_the_wall_clock_jumps(jump_s: int, stall_s: float) -> None:
    now_ns = 1_800_000_000 * S
    cluster = SimulatedCluster(Simulation(seed=1, is_stable=True), now_ns=lambda: now_ns)

    def run_5_seconds() -> None:
        nonlocal now_ns
        for _ in range(250):
            now_ns += S // 50
            cluster._advance(0.02)

    def stopped_at() -> str:
        return str(cluster.admin(RestCall.UPTIME_HISTORY, "node3").events[-1].timestamp)

    run_5_seconds()
    await cluster.apply(Stop("node3"))
    run_5_seconds()
    assert stopped_at() == "2027-01-15T08:00:05Z"
    now_ns += jump_s * S
    cluster._advance(stall_s)
    run_5_seconds()
    assert stopped_at() == "2027-01-15T08:00:05Z"
