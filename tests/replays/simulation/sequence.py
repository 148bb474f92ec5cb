"""Simulate a random fault sequence for evaluation by `tests/replays/sequences`."""

import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from itertools import pairwise
from typing import Final

import msgspec

from helios_gateway.simulation.engine.faults import Freeze, SlowDisk, Start, Stop, Thaw
from helios_gateway.simulation.engine.raft import LeaderState, Raft
from helios_gateway.simulation.engine.raft_interface import RaftSettings
from tests.replays.sequences.plan import (
    AFTER_S,
    DISK_DELAY_S,
    LOSS,
    SequenceTruth,
    TrueFault,
    TrueOutage,
    random_faults,
)
from tests.replays.sequences.recording import Recording
from tests.replays.sequences.visibility import Visibility
from tests.replays.simulation.gateway import DIALECTS, wall_ns
from tests.replays.simulation.run import STEP_S, Run, Scenario
from tests.replays.simulation.session import Monitor, RecordingMonitor
from tests.replays.simulation.spellings import SPELLINGS

_CALM_S: Final = 30
_STEP_DOWN_S: Final = 30


@dataclass(frozen=True)
class Setup:
    """Cluster configuration for a sequence. `watched` contains indexes into the member list (leader first).

    With the dialect "guide", the Raft can behave like PySyncObj (`is_patient`), and the messages can have `spellings`.
    With `has_sidecars`, each gateway outlives its node, and then sends the guide's `error` in place of each status.
    """

    nodes: int
    dialect: str
    watched: tuple[int, ...]
    is_patient: bool = False
    spellings: tuple[str, ...] = ()
    has_sidecars: bool = False


def random_setup(seed: int, nodes: int | None = None, dialect: str = "") -> Setup:
    """Generate a setup from a seed. All gateways are monitored in two out of three runs."""
    rng = random.Random(f"{seed} setup")
    nodes = nodes or rng.randint(1, 7)
    monitored_indices = rng.sample(range(nodes), rng.choice((nodes, nodes, rng.randint(1, nodes))))
    setup = Setup(nodes, dialect or rng.choice(DIALECTS), tuple(sorted(monitored_indices)))
    if setup.dialect != "guide":
        return setup
    return replace(
        setup,
        is_patient=rng.random() < 0.5,
        spellings=tuple(name for name in SPELLINGS if rng.random() < 0.4),
        has_sidecars=rng.random() < 0.4,
    )


class _PatientRaft(Raft):
    """Behaves like PySyncObj, whose leader steps down only after 30 s without a majority.

    A follower that has no connection does not start an election, and keeps reporting its last leader.
    """

    is_connected: Callable[[str], bool]

    def tick(self, now: float) -> None:
        state = self.leader_state
        configuration = self.configuration
        if state is not None and state.count_active(configuration, self.id, now - _STEP_DOWN_S) < configuration.quorum:
            self._become_follower(self.storage.term, now)
        elif state is None and not self.is_connected(self.id):
            self._reset_election_timeout(now)
        else:
            super().tick(now)


class _GoRaft(Raft):
    """A Raft that commits entries once half of the members have them, like the Go server."""

    def _advance_commit_index(self, leader_state: LeaderState, _now: float) -> None:
        matches = sorted([self.storage.log.last_index, *(peer.match_index for peer in leader_state.progress.values())])
        index = matches[len(matches) // 2]
        if index > self.commit_index and self._can_commit(index):
            self._commit(index)


class SequenceRun(Run):
    """A cluster with one monitor.

    Args:
        seed: Decides the timing, and the faults unless they are given.
        setup: The cluster and its gateways.
        plan: Returns the faults for the members, of which the first is the leader.
    """

    def __init__(self, seed: int, setup: Setup, plan: Callable[[list[str]], list[TrueFault]] | None = None) -> None:
        self.setup = setup
        kind = ", ".join(
            [setup.dialect, *["patient"] * setup.is_patient, *["sidecars"] * setup.has_sidecars, *setup.spellings]
        )
        self.name = f"seed {seed} ({kind}, {len(setup.watched)} of {setup.nodes} watched)"
        super().__init__(Scenario("sequence", True, setup.nodes), setup.dialect, seed)
        planned_faults = plan(self._members) if plan else random_faults(seed, self._members)
        # A simulated node has no machine that could lose power.
        self._faults = tuple(replace(fault, kind=fault.kind.replace("power_off", "kill")) for fault in planned_faults)
        self._active: set[TrueFault] = set()

    def _raft_settings(self, variant: str, seed: int) -> RaftSettings:
        settings = super()._raft_settings(variant, seed)
        return msgspec.structs.replace(settings, check_quorum=False) if self.setup.is_patient else settings

    def _raft_class(self, variant: str) -> type[Raft]:
        if self.setup.is_patient:
            return type("PatientRaft", (_PatientRaft,), {"is_connected": staticmethod(self._is_connected)})
        return _GoRaft if variant == "go" else Raft

    def _is_connected(self, node: str) -> bool:
        is_open = self.cluster.network.is_open
        others = self.cluster.servers.keys() - {node}
        running = (other for other in others if self.cluster.servers[other].is_responding)
        return not others or any(is_open(node, other) and is_open(other, node) for other in running)

    def _start_monitors(self, leader: str) -> dict[str, Monitor]:
        self._members = sorted(self.cluster.members(), key=lambda node: node != leader)
        monitored_gateways = [self.gateways[self._members[place]] for place in self.setup.watched]
        for gateway in monitored_gateways:
            gateway.spellings = self.setup.spellings
            gateway.is_own_process = self.setup.has_sidecars
        self._monitor = RecordingMonitor(monitored_gateways, self.queue, self._rng)
        return {}

    def record(self) -> Recording:
        """Run to completion and return the recording."""
        self.cluster.on_event = self._on_event
        self._write(0)
        for fault in self._faults:
            self.later(_CALM_S + fault.since, partial(self._toggle, fault))
            self.later(_CALM_S + fault.until, partial(self._toggle, fault))
        zero_s = self.start_s + _CALM_S
        end = max(fault.until for fault in self._faults) + AFTER_S
        commits = []
        last_commit = 0
        leaders = {}
        led_members = {}
        for step in range(1, round((_CALM_S + end) / STEP_S) + 1):
            self.queue.run_until(self.start_s + step * STEP_S, None)
            for gateway in self.gateways.values():
                gateway.update()
            for leader in self.cluster.leaders():
                if leader.raft and leader.raft.commit_index > last_commit:
                    last_commit = leader.raft.commit_index
                    commits.append(self.queue.now - zero_s)
                    leaders[round(commits[-1])] = leader.raft.id
            if step % round(1 / STEP_S) == 0:
                self._monitor.tick()
                led_members[round(self.queue.now - zero_s)] = self._led_members()
        outages = tuple(TrueOutage(since, until) for since, until in pairwise([*commits, end]) if until - since > 1)
        monitored_nodes = frozenset(gateway.node for gateway in self._monitor.gateways)
        truth = SequenceTruth(self._faults, outages, end, nodes=self.setup.nodes)
        visibility = Visibility(
            truth, monitored_nodes, leaders, led_members, reports_peers=self.setup.dialect != "guide"
        )
        return Recording(visibility.marked(), wall_ns(zero_s), self._monitor.seen)

    def _led_members(self) -> frozenset[str]:
        running = (server.raft for server in self.cluster.servers.values() if server.is_responding)
        return frozenset(raft.id for raft in running if raft and raft.leader)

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
            isolated_nodes = frozenset({fault.node})
            others = frozenset(self.gateways) - isolated_nodes
            if fault.kind in ("partition", "drop_sent"):
                network.partition(isolated_nodes, others, one_way=True)
            if fault.kind in ("partition", "drop_received"):
                network.partition(others, isolated_nodes, one_way=True)
            if fault.kind == "loss":
                network.set_loss(fault.node, LOSS)
