"""Seed the demo with five minutes of simulated history, including a leader crash and a slow node."""

from collections.abc import Callable, Iterator
from typing import Final

from helios_desktop.core.model.observation import Observation, tick
from helios_desktop.demo.observer import SimulationObserver
from helios_gateway.simulation.engine.faults import Slow, Start, Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.timestamps import NS, EpochNs

SEED_HISTORY_S: Final = 300
"""Length of the seeded history, chosen to fill the graphs' five-minute range."""
CRASH_S: Final = 160
"""Seconds from the start of the history to the leader crash.

The history fills the graphs' time range, so the crash scrolls out of view this long after startup.
"""
RESTART_S: Final = 185
SLOW_S: Final = 215
_FAST_S: Final = 250
_DELAY_MS: Final = 200
_PERIOD_S: Final = 5
"""Interval between status messages, latency messages and the monitor's clock ticks.

A 1 s interval would triple the startup time.
"""
_TICK_AT_S: Final = 2
"""Offset of the monitor's clock tick within each status interval."""
_UPTIME_PERIOD_S: Final = 10
_SETTLED_S: Final = 10
"""Time before and after the leader's crash and restart during which the monitor's clock ticks every second."""


class DemoHistory:
    """About five minutes of simulated history, which gives the demo incidents to show at startup.

    In that time, the leader crashes and restarts, and its messages are delayed for a while.

    Serve `cluster` with a gateway, and pass this object to a monitor as `ClusterConfig.seed_history`. The monitor
    iterates over `observations`, which runs the simulation up to the current time.

    Args:
        simulation: A new simulation without random faults.
        now_ns: Returns the wall-clock time.
        speed: Simulated seconds per real second, once live.
        on_live: Called once during iteration, when the simulation reaches the current time.

    Attributes:
        since_ns: Start time of the history.
        cluster: The simulated cluster. It stays paused until `observations` is exhausted.
        observations: A single-use iterator over the history, oldest first. It skips any observations already consumed
            through `catch_up`.
    """

    def __init__(
        self, simulation: Simulation, *, now_ns: Callable[[], EpochNs], speed: float, on_live: Callable[[], None]
    ) -> None:
        # The term is sampled on the first tick of each wall-clock period, so align the history to those periods.
        period_start_s = now_ns() // NS // _PERIOD_S * _PERIOD_S
        self.since_ns = (period_start_s - SEED_HISTORY_S - _TICK_AT_S) * NS + NS // 2
        self.cluster = SimulatedCluster(simulation, now_ns=now_ns, speed=speed, since_ns=self.since_ns)

        self._simulation = simulation
        self._now_ns = now_ns
        self._on_live = on_live
        self._observed: list[Observation] = []
        self._observer = SimulationObserver(self.cluster, self.cluster.time_ns, self._observed.append)
        self._second = 0
        self._victim = ""
        self._is_live = False
        self.observations = self._run()

    def catch_up(self) -> Iterator[Observation]:
        """Simulate up to the current second and yield the new observations. The cluster stays paused."""
        # Re-read the clock on each pass, so that even a slow machine leaves no gap before the live data.
        while not self._is_live and self._behind_ns() >= NS:
            self._simulate_second()
            yield from self._observed
            self._observed.clear()

    def _behind_ns(self) -> int:
        return max(0, self._now_ns() - self.cluster.time_ns())

    def _simulate_second(self) -> None:
        second = self._second
        if second % _PERIOD_S == 0:
            self._send_periodic(second)
        is_near_fault = any(abs(second - fault_s) < _SETTLED_S for fault_s in (CRASH_S, RESTART_S))
        if is_near_fault or second % _PERIOD_S == _TICK_AT_S:
            self._observed.append(tick(self.cluster.time_ns()))

        if second == CRASH_S:
            self._victim = max(self.cluster.members(), key=lambda node: self._simulation.view(node).role == "Leader")
            self.cluster.inject(Stop(self._victim))
        elif second == RESTART_S:
            self.cluster.inject(Start(self._victim))
        elif second == SLOW_S:
            self.cluster.inject(Slow(_DELAY_MS, self._victim))
        elif second == _FAST_S:
            self.cluster.inject(Slow(0, self._victim))

        self.cluster.catch_up(1.0)
        self._second += 1

    def _run(self) -> Iterator[Observation]:
        yield from self.catch_up()

        self._is_live = True
        self.cluster.catch_up(self._behind_ns() / NS, is_caught_up=True)
        self._send_periodic(0)
        self._observed.append(tick(self.cluster.time_ns()))
        self._observer.disconnect()
        self._on_live()
        yield from self._observed

    def _send_periodic(self, second: int) -> None:
        cluster = self.cluster
        observer = self._observer
        for node in cluster.members():
            observer.send_status(node)
            if cluster.is_running(node):
                if latency := cluster.latency(node):
                    observer.send(node, "latency", latency)
                if second % _UPTIME_PERIOD_S == 0:
                    observer.send(node, "uptime", cluster.uptime(node))
