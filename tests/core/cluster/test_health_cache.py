"""Skipping a verdict that stands changes nothing: each state and each event equals that of judging every time."""

import lzma
import random
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import asdict, replace

from helios_desktop.core.cluster import health_cache
from helios_desktop.core.cluster.node_values import NodeContext
from helios_desktop.core.cluster.reducer import apply_observation
from helios_desktop.core.cluster.state import ClusterState, DirtyLevel
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_protocol.messages import StatusClusterHealth
from helios_protocol.timestamps import NS
from tests.replays.simulation.sequence import SequenceRun, random_setup
from tests.support.examples import IS_FUZZING
from tests.support.files import FIXTURES
from tests.support.reducer_driver import THREE, ReducerDriver, latency, peer
from tests.support.spec_messages import GATEWAY, Guide
from tests.support.spec_server import EXAMPLES, message_text

START_NS = 1_800_000_000 * NS
SCALE = 20 if IS_FUZZING else 1
QUICK_SEEDS = {*range(24), 100}  # with the last one, a routine status suggests a loss of data


class Stored(msgspec.Struct):
    """A sequence has `observations`, and a run of the lab those of two monitors."""

    observations: tuple[Observation, ...] = ()
    product: tuple[Observation, ...] = ()


def share_skipped(observations: Iterable[Observation]) -> float:
    """Fold both ways, compare after each observation, and return the share of ticks that was not judged."""
    state = ClusterState()
    skipped = []
    for observation in observations:
        before = state
        (state, events) = apply_observation(state, observation)
        if before.outdated is not DirtyLevel.VERDICT:
            judged, expected = apply_observation(replace(before, outdated=DirtyLevel.VERDICT), observation)
            assert asdict(state.health) == asdict(judged.health)
            assert asdict(state) == asdict(replace(judged, outdated=state.outdated))
            assert events == expected
        if observation.kind is Kind.TICK:
            skipped.append(health_cache.stands(replace(before, now_ns=state.now_ns)))
    return sum(skipped) / len(skipped)


def plain_cluster(seed: int, nodes: int, watched: int, writes: float, oddities: float) -> Iterator[Observation]:
    """Yield three minutes of the guide's messages. With the probability `oddities`, a status begins to be odd."""
    rng = random.Random(seed)
    names = [f"node{number}" for number in range(1, nodes + 1)]
    phases = {node: rng.choice((0, rng.randrange(5))) for node in rng.sample(names, watched)}
    yield from (connection_observation(node, 1, START_NS, ConnectionChange(Phase.LIVE)) for node in phases)
    written = 1_000.0
    odd = dict[str, tuple[int, dict[str, Any]]]()
    for second in range(1, 180):
        written += writes
        for place, node in enumerate(node for node, phase in phases.items() if second % 5 == phase):
            index = int(written)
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
@pytest.mark.parametrize(("nodes", "watched"), [(1, 1), (3, 1), (5, 5)])
def test_calm_cluster_is_rarely_judged(nodes: int, watched: int, writes: int) -> None:
    assert share_skipped(plain_cluster(1, nodes, watched, writes, 0)) > 0.7


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=[pytest.mark.slow] * (seed not in QUICK_SEEDS)) for seed in range(110 * SCALE)]
)
def test_odd_reports_are_judged_at_once(seed: int) -> None:
    rng = random.Random(seed)
    nodes = rng.randint(1, 5)
    watched = rng.choice((nodes, rng.randint(1, nodes)))
    share_skipped(plain_cluster(seed, nodes, watched, rng.choice((0, 0.3, 1, 10, 10)), 0.1 / watched))


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize("seed", range(6 * SCALE))
def test_random_faults_are_judged_at_once(seed: int) -> None:
    share_skipped(SequenceRun(seed, random_setup(seed)).record().observations)


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(FIXTURES.glob("*/*.json.xz")), ids=lambda path: path.name)
def test_real_recording_is_judged_as_at_every_tick(path: Path) -> None:
    stored = msgspec.json.decode(lzma.decompress(path.read_bytes()), type=Stored | list[Observation])
    share_skipped(stored.observations + stored.product if isinstance(stored, Stored) else stored)


def test_clock_that_is_set_back_is_news() -> None:
    share_skipped(
        replace(seen, received_ns=seen.received_ns - 100 * NS) if seen.received_ns >= START_NS + 60 * NS else seen
        for seen in plain_cluster(1, 1, 1, 0, 0)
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


def test_routine_message_outdates_only_the_figures() -> None:
    guide = Guide()
    guide.run(20)
    guide.wait(0.1)
    guide.frame(GATEWAY, "latency", EXAMPLES["latency"])
    assert guide.state.outdated is DirtyLevel.FIGURES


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
@pytest.mark.parametrize("watched", [THREE, THREE[1:2]])
def test_pause_in_the_commits_is_judged_at_once(commits: list[Any], watched: tuple[str, ...]) -> None:
    driver = ReducerDriver(*watched)
    for commit in commits:
        driver.beat(commit=commit, but=tuple(set(THREE) - set(watched)))
        driver.wait(5)
    share_skipped(driver.observations)


@pytest.mark.slow
@pytest.mark.parametrize("waiting", [{"last_log": 102}, {"applied_index": 98}])
@pytest.mark.parametrize("node", THREE[:2])
def test_entries_that_wait_in_an_idle_cluster_are_judged_at_once(waiting: dict[str, int], node: str) -> None:
    driver = ReducerDriver(*THREE)
    for period in range(16):
        for member in THREE:
            indices = dict.fromkeys(("last_log", "commit_index", "applied_index"), 100)
            indices |= waiting if period > 9 and member == node else {}
            driver.real_status(member, "Leader" if member == "node1" else "Follower", indices=indices)
        driver.wait(5)
    share_skipped(driver.observations)


def test_follower_that_only_catches_up_does_not_show_that_writes_work() -> None:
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
@pytest.mark.parametrize("watched", [THREE, THREE[:1]])
def test_last_contact_of_a_peer_is_judged_as_at_every_tick(quiet_s: int, watched: tuple[str, ...]) -> None:
    driver = ReducerDriver(*watched)
    for period in range(12):
        driver.beat(commit=100 + 50 * period, but=THREE[len(watched) :])
        if period < 7:
            ages_s = {"node2": 0, "node3": quiet_s * (period > 4)}
            peers = (peer(node) | {"last_contact_unix": driver.now_ns // NS - age_s} for node, age_s in ages_s.items())
            driver.frame("node1", "latency", latency(*peers))
        driver.wait(1)
        driver.frame("node1", "custom_metrics", EXAMPLES["custom_metrics"])
        driver.wait(4)
    assert share_skipped(driver.observations) > 0


def test_contacts_that_expired_long_ago_are_no_news() -> None:
    driver = ReducerDriver(*THREE)
    for period in range(20):
        driver.beat(commit=100 + 50 * period)
        if period < 6:
            peers = (peer(node) | {"last_contact_unix": driver.now_ns // NS} for node in THREE[1:])
            driver.frame("node1", "latency", latency(*peers))
        driver.wait(5)
    assert health_cache.stands(driver.state)


def test_leader_without_a_name_is_judged_as_at_every_tick() -> None:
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
def test_one_odd_status_and_the_time_after_it_are_judged(odd: dict[str, Any], writes: int) -> None:
    driver = ReducerDriver(*THREE)
    for period in range(15):
        usual: dict[str, Any] = {"commit": 100 + writes * period}
        if period == 10:
            driver.status("node3", **usual | odd)
        driver.beat(commit=usual["commit"])
        driver.wait(5)
    share_skipped(driver.observations)


@pytest.mark.parametrize("writes", [0, 50])
def test_statuses_that_keep_pace_are_no_news(writes: int) -> None:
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
def test_node_that_applies_its_few_commits_ever_later_is_judged_at_once(commits: int, applied: int) -> None:
    guide = Guide()
    guide.run(30)
    index = guide.data["commit_index"]
    for period in range(1, 7):
        guide.frame(
            GATEWAY,
            "status",
            guide.data | {"commit_index": index + commits * period, "last_applied": index + applied * period},
        )
        guide.wait(5)
    share_skipped(guide.observations)
