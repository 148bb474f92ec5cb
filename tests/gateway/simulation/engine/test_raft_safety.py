"""The safety properties of the Raft paper (figure 3), checked after every step while random faults are injected.

Broken variants of Raft show that the checks work. The figure 8 variant has its own test.
"""

import random
from contextlib import suppress

import pytest

from helios_gateway.simulation.engine.faults import (
    Add,
    ClusterFault,
    FaultError,
    Freeze,
    Heal,
    PacketLoss,
    Partition,
    Remove,
    Slow,
    SlowDisk,
    Start,
    Stop,
    TakeSnapshot,
    Thaw,
    Transfer,
)
from helios_gateway.simulation.engine.network import NetworkProfile
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import RaftSettings, RequestVote
from helios_gateway.simulation.engine.simulation import Simulation
from tests.gateway.simulation.engine.invariants import Safety, ViolationError
from tests.support.examples import IS_FUZZING

FAST = RaftSettings(
    heartbeat_s=0.05,
    election_min_s=0.15,
    election_max_s=0.3,
    snapshot_threshold=20,
    trailing_entries=4,
    max_append_entries=4,
)
RESUME_WITHIN_S = 50 * FAST.election_max_s
BLOCKS = 100 if IS_FUZZING else 8
SEEDS_PER_BLOCK = 40


def unreliable_cluster(seed: int, raft_class: type[Raft] = Raft) -> tuple[Simulation, Safety, random.Random]:
    """Return a small cluster on an unreliable network, with its safety checks."""
    rng = random.Random(f"{seed} trouble")
    profile = NetworkProfile(
        delay_s=rng.uniform(0.001, 0.01),
        jitter_s=rng.choice((0.005, 0.05, 0.1)),
        loss=rng.choice((0.0, 0.02, 0.1)),
        duplication=rng.choice((0.0, 0.05, 0.2)),
        bytes_per_s=2e6,
    )
    safety = Safety()
    simulation = Simulation(
        seed=seed,
        nodes=rng.choice((3, 3, 4, 5)),
        is_stable=True,
        settings=FAST,
        network_profile=profile,
        raft_class=raft_class,
        inspect=safety,
    )
    return simulation, safety, rng


def random_fault(simulation: Simulation, rng: random.Random) -> ClusterFault:
    members = simulation.members()
    node = rng.choice(members)
    subset = tuple(rng.sample(members, rng.randint(1, max(1, len(members) // 2))))
    faults: list[tuple[ClusterFault, int]] = [
        (Stop(node), 4),
        (Start(node), 6),
        (Freeze(node), 2),
        (Thaw(node), 4),
        (SlowDisk(node, rng.choice((0.0, 0.0, 100.0))), 2),
        (Partition(subset), 3),
        (Partition(subset, one_way=True), 3),
        (Heal(), 3),
        (Heal(subset), 2),
        (Slow(rng.uniform(0.0, 300.0), rng.choice((None, node))), 2),
        (PacketLoss(rng.uniform(0.0, 0.5), rng.choice((None, node))), 2),
        (Add() if len(members) < 7 else Remove(node), 2),
        (Remove(node), 2),
        (Transfer(rng.choice((None, node))), 3),
        (TakeSnapshot(node), 2),
    ]
    return rng.choices([fault for fault, _ in faults], [weight for _, weight in faults])[0]


def inject_faults(simulation: Simulation, rng: random.Random, seconds: float) -> None:
    """Inject random faults for the given duration, skipping any that cannot be applied."""
    end_s = simulation.now_s + seconds
    while simulation.now_s < end_s:
        simulation.advance(rng.choice((0.01, 0.1, 0.3, 0.8)))
        try:
            simulation.apply(random_fault(simulation, rng))
        except FaultError:
            continue


def heal_everything(simulation: Simulation) -> None:
    simulation.apply(Heal())
    for node in simulation.members():
        simulation.apply(SlowDisk(node, 0.0))
        if not simulation.view(node).is_running:
            with suppress(FaultError):
                simulation.apply(Stop(node))  # it is frozen
            simulation.apply(Start(node))


def seconds_until_commits_resume(simulation: Simulation) -> float:
    """Return how long it takes until every member has applied a new entry."""
    before = max(simulation.view(node).commit_index for node in simulation.members())
    start_s = simulation.now_s
    while any(simulation.view(node).last_applied <= before for node in simulation.members()):
        simulation.advance(0.1)
        if simulation.now_s - start_s > RESUME_WITHIN_S:
            pytest.fail(f"no commit for {simulation.now_s - start_s:.1f} s after the faults ended")
    return simulation.now_s - start_s


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize("block", range(BLOCKS))
def test_safety_properties_hold_and_commits_resume_after_faults(block: int) -> None:
    for seed in range(block * SEEDS_PER_BLOCK, (block + 1) * SEEDS_PER_BLOCK):
        try:
            simulation, safety, rng = unreliable_cluster(seed)
            inject_faults(simulation, rng, 8.0)
            heal_everything(simulation)
            seconds_until_commits_resume(simulation)
            simulation.advance(0.5)
            for server in simulation._cluster.servers.values():
                assert server.raft is not None
                assert server.raft.machine.values == safety.replay(server.raft.last_applied).values
        except BaseException as error:
            error.add_note(f"seed {seed}")
            raise


class VotesTwice(Raft):
    """Forgets its vote, and votes again in the same term."""

    def _can_grant_vote(self, request: RequestVote) -> bool:
        self.storage.voted_for = ""
        return super()._can_grant_vote(request)


class VotesForAnyLog(Raft):
    """Votes for candidates whose log is behind its own."""

    def _can_grant_vote(self, request: RequestVote) -> bool:
        return self.storage.voted_for in ("", request.sender)


def first_violation(raft_class: type[Raft], seeds: int) -> ViolationError | None:
    for seed in range(seeds):
        try:
            simulation, _, rng = unreliable_cluster(seed, raft_class)
            inject_faults(simulation, rng, 20.0)
        except ViolationError as violation:
            return violation
    return None


@pytest.mark.fuzz
def test_election_safety_check_detects_double_votes() -> None:
    violation = first_violation(VotesTwice, seeds=100)
    assert violation is not None
    assert violation.rule == "Election Safety"


@pytest.mark.fuzz
def test_completeness_check_detects_stale_log_votes() -> None:
    violation = first_violation(VotesForAnyLog, seeds=100)
    assert violation is not None
    assert violation.rule in ("Leader Completeness", "State Machine Safety")
