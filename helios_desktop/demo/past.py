"""The five minutes before the demo opens, simulated at full speed: the leader crashes, and later a node is slow."""

from collections.abc import Callable, Iterator
from typing import Final

from helios_desktop.core.model.observation import Observation, tick
from helios_desktop.demo.observer import SimulationObserver
from helios_gateway.simulation.engine.faults import Slow, Start, Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.timestamps import NS, EpochNs

PAST_S: Final = 300
"""This fills the graphs' range of five minutes."""
CRASH_S: Final = 160
"""The first fault also stays in that range for this long after the start."""
RESTART_S: Final = 185
SLOW_S: Final = 215
_FAST_S: Final = 250
_DELAY_MS: Final = 200
_PERIOD_S: Final = 5
"""Statuses come this often, and here also latencies and ticks: 1 s would triple the time of the start."""
_TICK_AT_S: Final = 2
"""The tick comes this long after the messages of its period."""
_UPTIME_PERIOD_S: Final = 10
_SETTLED_S: Final = 10
"""There is a tick per second for this long before and after a fault."""


class SimulatedPast:
    """Simulates about five minutes of history, so that the demo opens with incidents to show.

    In that time, the leader crashes and restarts, and its messages are delayed for a while.

    Serve `cluster` with a gateway, and pass this object to a monitor as `ClusterConfig.past`. The monitor
    iterates over `observations`, which runs the simulation up to the present.

    Args:
        simulation: A new simulation without random faults.
        now_ns: Returns the wall-clock time.
        speed: Simulated seconds per second, from the present on.
        on_present: Called once during the iteration, when the simulation has reached the present.

    Attributes:
        since_ns: When the history begins.
        cluster: The simulated cluster. It does not advance by itself until `observations` is exhausted.
        observations: A single-use iterator over what a monitor would have received, oldest first.
    """

    def __init__(
        self, simulation: Simulation, *, now_ns: Callable[[], EpochNs], speed: float, on_present: Callable[[], None]
    ) -> None:
        # The term is sampled at the first tick of each period by the wall clock. That must hold for the past, too.
        period_start_s = now_ns() // NS // _PERIOD_S * _PERIOD_S
        self.since_ns = (period_start_s - PAST_S - _TICK_AT_S) * NS + NS // 2
        self.cluster = SimulatedCluster(simulation, now_ns=now_ns, speed=speed, since_ns=self.since_ns)

        self._simulation = simulation
        self._now_ns = now_ns
        self._on_present = on_present
        self._observed: list[Observation] = []
        self._observer = SimulationObserver(self.cluster, self.cluster.time_ns, self._observed.append)
        self.observations = self._run()

    def _run(self) -> Iterator[Observation]:
        second = 0
        victim = ""
        # The present moves on meanwhile, and even a slow machine must not leave a gap before it.
        while (behind_ns := self._now_ns() - self.cluster.time_ns()) >= NS:
            if second % _PERIOD_S == 0:
                self._send_periodic(second)
            is_near_fault = any(abs(second - fault_s) < _SETTLED_S for fault_s in (CRASH_S, RESTART_S))
            if is_near_fault or second % _PERIOD_S == _TICK_AT_S:
                self._observed.append(tick(self.cluster.time_ns()))

            if second == CRASH_S:
                victim = max(self.cluster.members(), key=lambda node: self._simulation.view(node).role == "Leader")
                self.cluster.inject(Stop(victim))
            elif second == RESTART_S:
                self.cluster.inject(Start(victim))
            elif second == SLOW_S:
                self.cluster.inject(Slow(_DELAY_MS, victim))
            elif second == _FAST_S:
                self.cluster.inject(Slow(0, victim))

            self.cluster.catch_up(1.0)
            second += 1
            yield from self._observed
            self._observed.clear()

        self.cluster.catch_up(max(0, behind_ns) / NS, is_present=True)
        self._send_periodic(0)
        self._observed.append(tick(self.cluster.time_ns()))
        self._observer.disconnect()
        self._on_present()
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
