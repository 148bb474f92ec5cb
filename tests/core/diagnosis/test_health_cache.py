"""Tests that cached health evaluation yields the same states and events as uncached evaluation."""

import lzma
import random
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import asdict, replace

from helios_desktop.core.cluster.state import ClusterState, DirtyLevel
from helios_desktop.core.diagnosis import health_cache
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.node_values import NodeContext
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.messages import StatusClusterHealth
from helios_protocol.timestamps import NS
from tests.replays.simulation.sequence import SequenceRun, random_setup
from tests.support.examples import IS_FUZZING
from tests.support.files import FIXTURES
from tests.support.reducer_driver import THREE, ReducerDriver, latency, peer
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.spec_server import EXAMPLES, message_text

START_NS = 1_800_000_000 * NS
SCALE = 20 if IS_FUZZING else 1
QUICK_SEEDS = {*range(24), 100}  # with the last one, a routine status suggests a loss of data


class Stored(msgspec.Struct):
    """Stored observations. Sequences use `observations`, while lab runs contain data from two monitors."""

    observations: tuple[Observation, ...] = ()
    product: tuple[Observation, ...] = ()


def share_skipped(observations: Iterable[Observation]) -> float:
    """Assert that cached and uncached results match after each observation. Return the cache hit rate for ticks."""
    state = ClusterState()
    cache_hits = []
    for observation in observations:
        before = state
        (state, events) = apply_observation(state, observation)
        if before.outdated is not DirtyLevel.VERDICT:
            uncached_state, expected = apply_observation(replace(before, outdated=DirtyLevel.VERDICT), observation)
            assert asdict(state.health) == asdict(uncached_state.health)
            assert asdict(state) == asdict(replace(uncached_state, outdated=state.outdated))
            assert events == expected
        if observation.kind is Kind.TICK:
            cache_hits.append(health_cache.is_valid(replace(before, now_ns=state.now_ns)))
    return sum(cache_hits) / len(cache_hits)


def plain_cluster(seed: int, nodes: int, monitored: int, writes: float, oddities: float) -> Iterator[Observation]:
    """Yield three minutes of documented messages. Each status starts an anomaly with probability `oddities`."""
    rng = random.Random(seed)
    names = [f"node{number}" for number in range(1, nodes + 1)]
    phases = {node: rng.choice((0, rng.randrange(5))) for node in rng.sample(names, monitored)}
    yield from (connection_observation(node, 1, START_NS, ConnectionChange(Phase.LIVE)) for node in phases)
    write_count = 1_000.0
    odd = dict[str, tuple[int, dict[str, Any]]]()
    for second in range(1, 180):
        write_count += writes
        for place, node in enumerate(node for node, phase in phases.items() if second % 5 == phase):
            index = int(write_count)
            at_ns = START_NS + second * NS + place * NS // 8 + rng.randrange(NS // 8)
            if rng.random() < oddities:
                odd[node] = second + rng.choice((1, 11, 31)), oddity(rng, index)
                writes = rng.choice((writes, writes, 0, 0.1, 10))
            until, changes = odd.get(node, (0, {}))
            changes = dict(changes) if second < until else {}
            index -= changes.pop("behind", 0)
            status = {"node_id": node, "state": "Leader" if node == "node1" else "Follower", "leader": "node1"}
            figures = {"term": 3, "commit_index": index, "last_applied": index - changes.pop("unapplied", 0)}
            uptime = {"current_uptime": f"{changes.pop('uptime', 3_600) + second}s"}
            other = changes.pop("sends", "latency")
            data = status | figures | {"peers": [peer for peer in names if peer != node]} | changes
            messages = () if "silent" in changes else (("status", data), ("uptime", uptime), (other, EXAMPLES[other]))
            yield from (Observation(node, 1, at_ns, Kind.FRAME, message_text(*message)) for message in messages)
        yield tick(START_NS + second * NS + 9 * NS // 10)


def oddity(rng: random.Random, index: int) -> dict[str, Any]:
    choices: list[dict[str, Any]] = [
        {},
        {"silent": True},
        {"behind": rng.choice((1, 40, 200))},
        {"unapplied": rng.choice((1, 4, 20, 200))},
        {"commit_index": index, "last_applied": index},
        {"last_applied": index},
        {"leader": rng.choice(("", "node2"))},
        {"term": rng.choice((2, 4))},
        {"state": rng.choice(("Leader", "Candidate", "Learner", "Witness"))},
        {"peers": ["node9"]},
        {"uptime": 0},
        {"sends": rng.choice(sorted(EXAMPLES))},
    ]
    return rng.choice(choices)


@pytest.mark.slow
@pytest.mark.parametrize("writes", [0, 10])
@pytest.mark.parametrize(("nodes", "monitored"), [(1, 1), (3, 1), (5, 5)])
def test_stable_cluster_is_rarely_evaluated(nodes: int, monitored: int, writes: int) -> None:
    assert share_skipped(plain_cluster(1, nodes, monitored, writes, 0)) > 0.7


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=[pytest.mark.slow] * (seed not in QUICK_SEEDS)) for seed in range(110 * SCALE)]
)
def test_unusual_reports_invalidate_cache(seed: int) -> None:
    rng = random.Random(seed)
    nodes = rng.randint(1, 5)
    monitored_count = rng.choice((nodes, rng.randint(1, nodes)))
    share_skipped(plain_cluster(seed, nodes, monitored_count, rng.choice((0, 0.3, 1, 10, 10)), 0.1 / monitored_count))


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize("seed", range(6 * SCALE))
def test_random_faults_invalidate_cache(seed: int) -> None:
    share_skipped(SequenceRun(seed, random_setup(seed)).record().observations)


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(FIXTURES.glob("*/*.json.xz")), ids=lambda path: path.name)
def test_real_recording_matches_uncached(path: Path) -> None:
    recording = msgspec.json.decode(lzma.decompress(path.read_bytes()), type=Stored | list[Observation])
    share_skipped(recording.observations + recording.product if isinstance(recording, Stored) else recording)


@pytest.mark.slow
def test_clock_rollback_invalidates_cache() -> None:
    share_skipped(
        replace(observation, received_ns=observation.received_ns - 100 * NS)
        if observation.received_ns >= START_NS + 60 * NS
        else observation
        for observation in plain_cluster(1, 1, 1, 0, 0)
    )


@pytest.mark.parametrize("writes", [0, 50])
def test_display_only_field_keeps_cache(writes: int) -> None:
    driver = ReducerDriver(GATEWAY)
    is_cached = []
    for period in range(14):
        indices = dict.fromkeys(("commit_index", "last_applied"), 100 + writes * period)
        before = driver.state
        driver.frame(GATEWAY, "status", EXAMPLES["status"] | indices | {"cluster_health": {"total_peers": period}})
        after = health_cache.after_message(before, before.observers[GATEWAY], driver.observer(GATEWAY))
        is_cached.append(after.outdated is DirtyLevel.FIGURES)
        driver.wait(5)

    assert all(is_cached[-4:])
    context = NodeContext("node1", driver.state, driver.state.health, driver.now_ns)
    assert context.status_message.cluster_health == StatusClusterHealth(total_peers=13)


def test_routine_message_invalidates_only_statistics() -> None:
    driver = SpecDriver()
    driver.run(20)
    driver.wait(0.1)
    driver.frame(GATEWAY, "latency", EXAMPLES["latency"])
    assert driver.state.outdated is DirtyLevel.FIGURES


@pytest.mark.slow
@pytest.mark.parametrize(
    "commits",
    [
        pytest.param([100, 150, 200, 250, *[300] * 12], id="writes end"),
        pytest.param([100 + min(period // 4, 4) for period in range(28)], id="rare writes end"),
        pytest.param([100, 150, 200, 250, 300, None, *range(400, 800, 50)], id="one status has no index"),
        pytest.param([None] * 12, id="no status has an index"),
    ],
)
@pytest.mark.parametrize("monitored", [THREE, THREE[1:2]])
def test_commit_pause_invalidates_cache(commits: list[Any], monitored: tuple[str, ...]) -> None:
    driver = ReducerDriver(*monitored)
    for commit in commits:
        driver.beat(commit=commit, but=tuple(set(THREE) - set(monitored)))
        driver.wait(5)
    share_skipped(driver.observations)


@pytest.mark.slow
@pytest.mark.parametrize("waiting", [{"last_log": 102}, {"applied_index": 98}])
@pytest.mark.parametrize("node", THREE[:2])
def test_pending_entries_invalidate_idle_cache(waiting: dict[str, int], node: str) -> None:
    driver = ReducerDriver(*THREE)
    for period in range(16):
        for member in THREE:
            indices = dict.fromkeys(("last_log", "commit_index", "applied_index"), 100)
            indices |= waiting if period > 9 and member == node else {}
            driver.real_status(member, "Leader" if member == "node1" else "Follower", indices=indices)
        driver.wait(5)
    share_skipped(driver.observations)


def test_follower_catch_up_does_not_confirm_writes() -> None:
    driver = ReducerDriver(*THREE)
    for commit in range(100, 500, 50):
        for node in THREE[1:]:
            driver.status(node, commit=commit - 2)
        driver.status("node1", "Leader", commit=commit)
        driver.wait(5)
    before = driver.state.health.writes
    driver.status("node2", commit=450)
    driver.tick()
    assert before == Writes.WORKING
    assert driver.state.health.writes == Writes.IDLE


@pytest.mark.slow
@pytest.mark.parametrize("quiet_s", [0, 2, 3])
@pytest.mark.parametrize("monitored", [THREE, THREE[:1]])
def test_peer_last_contact_matches_uncached(quiet_s: int, monitored: tuple[str, ...]) -> None:
    driver = ReducerDriver(*monitored)
    for period in range(12):
        driver.beat(commit=100 + 50 * period, but=THREE[len(monitored) :])
        if period < 7:
            ages_s = {"node2": 0, "node3": quiet_s * (period > 4)}
            peers = (peer(node) | {"last_contact_unix": driver.now_ns // NS - age_s} for node, age_s in ages_s.items())
            driver.frame("node1", "latency", latency(*peers))
        driver.wait(1)
        driver.frame("node1", "custom_metrics", EXAMPLES["custom_metrics"])
        driver.wait(4)
    assert share_skipped(driver.observations) > 0


def test_long_expired_contacts_keep_cache() -> None:
    driver = ReducerDriver(*THREE)
    for period in range(20):
        driver.beat(commit=100 + 50 * period)
        if period < 6:
            peers = (peer(node) | {"last_contact_unix": driver.now_ns // NS} for node in THREE[1:])
            driver.frame("node1", "latency", latency(*peers))
        driver.wait(5)
    assert health_cache.is_valid(driver.state)


@pytest.mark.slow
def test_unnamed_leader_matches_uncached() -> None:
    driver = ReducerDriver(*THREE[1:])
    for period in range(18):
        for node in THREE[1:]:
            driver.real_status(node, commit=100 + 50 * min(period, 6))
        driver.wait(5)
    share_skipped(driver.observations)


@pytest.mark.slow
@pytest.mark.parametrize(
    "odd",
    [{"state": "Candidate"}, {"leader": ""}, {"term": 2}, {"members": (*THREE, "node4")}, {"commit": 1}],
    ids=str,
)
@pytest.mark.parametrize("writes", [0, 50])
def test_single_unusual_status_matches_uncached(odd: dict[str, Any], writes: int) -> None:
    driver = ReducerDriver(*THREE)
    for period in range(15):
        defaults: dict[str, Any] = {"commit": 100 + writes * period}
        if period == 10:
            driver.status("node3", **defaults | odd)
        driver.beat(commit=defaults["commit"])
        driver.wait(5)
    share_skipped(driver.observations)


@pytest.mark.slow
@pytest.mark.parametrize("writes", [0, 50])
def test_steady_statuses_keep_cache(writes: int) -> None:
    driver = ReducerDriver(*THREE)
    for period in range(10):
        driver.beat(commit=100 + writes * period)
        driver.wait(5)
    for node in THREE:
        state = driver.state
        driver.status(node, "Leader" if node == "node1" else "Follower", commit=100 + writes * 10)
        assert (
            health_cache.after_message(state, state.observers[node], driver.observer(node)).outdated
            is DirtyLevel.FIGURES
        )


@pytest.mark.slow
@pytest.mark.parametrize(("commits", "applied"), [(2, 1), (1, 0), (2, 0)])
def test_growing_apply_delay_invalidates_cache(commits: int, applied: int) -> None:
    driver = SpecDriver()
    driver.run(30)
    index = driver.data["commit_index"]
    for period in range(1, 7):
        driver.frame(
            GATEWAY,
            "status",
            driver.data | {"commit_index": index + commits * period, "last_applied": index + applied * period},
        )
        driver.wait(5)
    share_skipped(driver.observations)
