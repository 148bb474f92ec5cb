"""Simulate a fault under a steady writer, and record the true pauses between commits."""

import random
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, NamedTuple

from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.outage import Outage
from helios_gateway.simulation.engine.faults import ClusterFault, Freeze, Heal, Partition, Start, Stop, Thaw
from helios_gateway.simulation.engine.network import EventQueue
from tests.replays.simulation.gateway import Gateway, simulated_s
from tests.replays.simulation.run import Run, Scenario
from tests.replays.simulation.session import Monitor, RecordingMonitor

FAULTS: Final = ("stop leader", "freeze leader", "isolate leader", "isolate follower", "stop majority")
_STEP_S: Final = 0.02
_AFTER_S: Final = 15.0


@dataclass(frozen=True)
class PausePlan:
    """A cluster, its monitor and one fault. Times are in seconds.

    watched:  index of the only monitored node (the leader is 0), or None for all nodes
    period_s: interval between statuses
    write_s:  interval between writes
    lead_s:   time from connecting to the fault
    length_s: duration of the fault
    extra_s:  how long before the fault all gateways send an extra status, if they do
    """

    seed: int
    fault: str
    nodes: int = 3
    dialect: str = "guide"
    watched: int | None = None
    period_s: float = 5.0
    write_s: float = 0.2
    lead_s: float = 21.0
    length_s: float = 14.0
    extra_s: float | None = None


class Pause(NamedTuple):
    """The time between the commit of `commit_index` and the next commit."""

    commit_index: int
    since_s: float
    until_s: float

    @property
    def length_s(self) -> float:
        """The length of the pause."""
        return self.until_s - self.since_s


class _Witness(RecordingMonitor):
    """A monitor that keeps each version of each outage, and the time at which it saw each new commit index."""

    def __init__(self, gateways: list[Gateway], queue: EventQueue, rng: random.Random) -> None:
        self.seen_s: dict[int, float] = {}
        self.stated: set[Outage] = set()
        super().__init__(gateways, queue, rng)

    def observe(self, observation: Observation) -> None:
        super().observe(observation)
        self.stated.update(self.state.outages)
        if (highest := self.state.writes.highest) is not None:
            self.seen_s.setdefault(highest.value, simulated_s(highest.at_ns))


class PauseRun(Run):
    """The run of a `PausePlan`. The constructor returns when it is over.

    pauses: the true time between each two commits
    """

    def __init__(self, plan: PausePlan) -> None:
        scenario = Scenario(plan.fault, is_leader=True, members=plan.nodes, write_s=plan.write_s)
        super().__init__(scenario, plan.dialect, plan.seed)
        self.plan = plan
        self._nodes = sorted(self.gateways, key=lambda node: node != self._first_leader)
        for gateway in self.gateways.values():
            gateway.period_s = plan.period_s
        self.cluster.on_event = self._on_event
        self._write(0)
        self.queue.run_until(self.queue.now + self._rng.uniform(5, 10), None)

        watched = self._nodes if plan.watched is None else [self._nodes[plan.watched]]
        self.monitor = _Witness([self.gateways[node] for node in watched], self.queue, self._rng)
        self.later(plan.lead_s, self._inject)
        if plan.extra_s is not None:
            for gateway in self.monitor.gateways:
                self.later(max(0, plan.lead_s - plan.extra_s), gateway.send_status)

        commits_s = self._run_for(plan.lead_s + plan.length_s + _AFTER_S)
        self.pauses = [Pause(index, since_s, until_s) for (index, since_s), (_, until_s) in pairwise(commits_s.items())]

    def pauses_of(self, outage: Outage) -> list[Pause]:
        """Return the true pauses that overlap an outage, oldest first."""
        since_s = simulated_s(outage.began_ns.earliest) + 2 * _STEP_S  # it may start where the last pause ended
        until_s = simulated_s(outage.ended_ns or self.monitor.now_ns)
        return [pause for pause in self.pauses if pause.since_s <= until_s and since_s <= pause.until_s]

    def _start_monitors(self, _leader: str) -> dict[str, Monitor]:
        return {}

    def _inject(self) -> None:
        leader = self._nodes[0]
        steps: list[tuple[ClusterFault, ClusterFault]]
        match self.plan.fault:
            case "stop leader":
                steps = [(Stop(leader), Start(leader))]
            case "freeze leader":
                steps = [(Freeze(leader), Thaw(leader))]
            case "isolate leader":
                steps = [(Partition((leader,)), Heal())]
            case "isolate follower":
                steps = [(Partition((self._nodes[1],)), Heal())]
            case _:
                majority = self._rng.sample(self._nodes, len(self._nodes) // 2 + 1)
                steps = [(Stop(node), Start(node)) for node in majority]

        for fault, repair in steps:
            self.cluster.apply(fault)
            self.queue.schedule(self.queue.now + self.plan.length_s, self.cluster.apply, repair)

    def _run_for(self, duration_s: float) -> dict[int, float]:
        """Run the cluster and the monitor, and return the time at which each index was committed."""
        commits_s: dict[int, float] = {}
        steps_per_tick = round(1 / _STEP_S)
        phase = self._rng.randrange(steps_per_tick)
        for step in range(round(duration_s / _STEP_S)):
            self.queue.run_until(self.queue.now + _STEP_S, None)
            for gateway in self.gateways.values():
                gateway.update()

            rafts = filter(None, (server.raft for server in self.cluster.servers.values()))
            index = max(raft.commit_index for raft in rafts)
            if index > next(reversed(commits_s), 0):
                commits_s[index] = self.queue.now
            if step % steps_per_tick == phase:
                self.monitor.tick()
        return commits_s
