"""Runs a random sequence of faults in the simulation. `tests/tools/sequences` judges it."""

from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import Final

from helios_gateway.simulation.engine.faults import Freeze, SlowDisk, Start, Stop, Thaw
from tests.tools.judging.statements import Collector, History
from tests.tools.sequences.plan import (
    AFTER_S,
    DISK_DELAY_S,
    LOSS,
    SequenceTruth,
    TrueFault,
    TrueOutage,
    cluster_size,
    random_faults,
)
from tests.tools.truth.gateway import wall_ns
from tests.tools.truth.run import ALL_GATEWAYS, LEADER_ONLY, STEP_S, VARIANTS, Run, Scenario

_CALM_S: Final = 30
_VISIBLE_S: Final = 12
"""A gateway reports every 5 s, so a shorter outage can hide."""


class SequenceRun(Run):
    """The seed also chooses the variant of the protocol. All gateways are watched."""

    def __init__(self, seed: int) -> None:
        super().__init__(Scenario("sequence", True, cluster_size(seed)), VARIANTS[seed // 4 % len(VARIANTS)], seed)
        self.monitors[LEADER_ONLY].suspend()
        planned = random_faults(seed, sorted(self.cluster.members(), key=lambda node: node != self.node))
        # A simulated node has no machine that could lose power.
        self._faults = tuple(replace(fault, kind=fault.kind.replace("power_off", "kill")) for fault in planned)
        self._active: set[TrueFault] = set()

    def play(self) -> tuple[SequenceTruth, History]:
        """Run to the end."""
        self.cluster.on_event = self._on_event
        self._write(0)
        for fault in self._faults:
            self.later(_CALM_S + fault.since, partial(self._toggle, fault))
            self.later(_CALM_S + fault.until, partial(self._toggle, fault))
        zero_s, end = self.start_s + _CALM_S, max(fault.until for fault in self._faults) + AFTER_S
        monitor, collector = self.monitors[ALL_GATEWAYS], Collector(wall_ns(zero_s))
        commits, committed = [], 0
        for step in range(1, round((_CALM_S + end) / STEP_S) + 1):
            self.queue.run_until(self.start_s + step * STEP_S, None)
            for gateway in self.gateways.values():
                gateway.update()
            index = max((leader.raft.commit_index for leader in self.cluster.leaders() if leader.raft), default=0)
            if index > committed:
                committed = index
                commits.append(self.queue.now - zero_s)
            if step % round(1 / STEP_S) == 0:
                monitor.tick()
                collector.add_tick(monitor.state, monitor.events, monitor.now_ns)
                monitor.events.clear()
        pauses = [(since, until) for since, until in pairwise([*commits, end]) if until - since > 1]
        outages = tuple(TrueOutage(since, until, until - since >= _VISIBLE_S) for since, until in pauses)
        return SequenceTruth(self._faults, outages, end), collector.history()

    def _toggle(self, fault: TrueFault) -> None:
        self._active ^= {fault}
        begins = fault in self._active
        match fault.kind:
            case "kill" | "restart":
                self.cluster.apply(Stop(fault.node) if begins else Start(fault.node))
            case "freeze":
                self.cluster.apply(Freeze(fault.node) if begins else Thaw(fault.node))
            case "slow_disk":
                self.cluster.apply(SlowDisk(fault.node, DISK_DELAY_S * 1000 * begins))
            case _:
                self._set_network()

    def _set_network(self) -> None:
        """Apply all active faults again, because two of them can share a link."""
        network = self.cluster.network
        network.heal(None)
        for fault in self._active:
            alone = frozenset({fault.node})
            others = frozenset(self.gateways) - alone
            if fault.kind in ("partition", "drop_sent"):
                network.partition(alone, others, one_way=True)
            if fault.kind in ("partition", "drop_received"):
                network.partition(others, alone, one_way=True)
            if fault.kind == "loss":
                network.set_loss(fault.node, LOSS)
