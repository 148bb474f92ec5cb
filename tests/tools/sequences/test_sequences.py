"""The kept sequences and a few simulated sequences are judged with the present rules."""

import lzma
import re
from itertools import combinations
from typing import Final

import pytest

from tests.tools.histories import CHANGED, text_file
from tests.tools.lab.replay import SUFFIX
from tests.tools.sequences.judge import judge, mistakes
from tests.tools.sequences.plan import random_faults
from tests.tools.sequences.recording import RECORDINGS, read_recording
from tests.tools.truth.sequence import SequenceRun

KNOWN_MISTAKES: Final[dict[str, list[str]]] = {
    "etcd-20012": ["false statement: n4 is lost (19 s between 75 and 93 s)"],
    "etcd-20018": ["false statement: n1 is lost (15 s between 67 and 81 s)"],
    "etcd-5": ["false statement: writes work (1 s between 72 and 72 s)"],
    "etcd-next-restarted-too-early": ["false statement: writes work (2 s between 33 and 34 s)"],
    "etcd-quota-exceeded-and-repaired": [
        "two critical alerts at once: at 39 s",
        "two critical alerts at once: at 93 s",
    ],
    "etcd-third-restart": [
        "overlapping incidents: 15 to 29 s and 15 to 189 s",
        "overlapping incidents: 70 to 111 s and 15 to 189 s",
    ],
    "go-109": ["wrong cause: partition of node-2 (22 to 48 s) is called slow_replication"],
    "go-110": [
        "invented fault of the cluster: cluster slow_replication (99 to 138 s)",
        "healthy member blamed: node-3 slow_replication (from 133 s)",
    ],
    "go-116": [
        "wrong cause: power_off of node-2 (22 to 49 s) is called slow_replication",
        "outage absent: outage of 15.1 s (113 to 129 s)",
        "long outage without a critical alert: outage of 15.1 s (113 to 129 s)",
    ],
    "go-119": [
        "missed: partition of node-1 (109 to 151 s)",
        "missed: kill of node-3 (114 to 201 s)",
        "outage stated too widely: unproved outage of 30.0 s or more (from 119 s) lasted 42.7 s",
        "long fault without an alert: partition of node-1 (109 to 151 s)",
        "long fault without an alert: kill of node-3 (114 to 201 s)",
    ],
    "go-all-restarted-at-once": [
        "outage stated too widely: unproved outage of 0.0 to 37.4 s (18 to 56 s) lasted 33.5 s"
    ],
    "go-both-followers-killed": ["false statement: writes work (1 s between 38 and 38 s)"],
    "go-follower-machine-reboots": [
        "wrong cause: power_off of node-1 (15 to 75 s) is called frozen and slow_replication",
        "wrong time: node-1 slow_replication (79 to 114 s)",
    ],
    "go-follower-watched": [
        "missed: power_off of node-2 (70 to 100 s)",
        "healthy member blamed: node-2 slow_replication (from 135 s)",
        "outage absent: outage of 9.1 s (69 to 78 s)",
        "long fault without an alert: power_off of node-2 (70 to 100 s)",
    ],
    "go-gateway-dropped-then-leader-killed": [
        "wrong time: node-1 probably stopped (from 48 s)",
        "outage stated too widely: outage of 0.0 to 67.1 s (50 to 117 s) lasted 6.4 s",
        "overlapping incidents: 50 to 77 s and from 48 s",
    ],
    "go-leader-frozen": ["false statement: node-1 is reachable (1 s between 39 and 39 s)"],
    "go-leader-killed": ["false statement: node-1 is reachable (1 s between 39 and 39 s)"],
    "go-leader-machine-reboots": [
        "wrong cause: power_off of node-3 (22 to 62 s) is called frozen and slow_replication",
        "healthy member blamed: node-3 slow_replication (from 155 s)",
    ],
    "go-only-leader-watched": [
        "missed: freeze of node-3 (42 to 62 s)",
        "long fault without an alert: freeze of node-3 (42 to 62 s)",
    ],
    "go-started-without-quorum": [
        "missed: kill of node-2 (-8 to 30 s)",
        "long fault without an alert: kill of node-2 (-8 to 30 s)",
    ],
    "go-two-leaders-killed-in-turn": ["false statement: writes work (1 s between 39 and 39 s)"],
    "seed 1": ["missed: partition of node1 (51 to 64 s)"],
}
"""What the product still gets wrong. Delete an entry when it is repaired."""


@pytest.mark.slow(keep_every=7)
@pytest.mark.parametrize("name", sorted(path.name.removesuffix(SUFFIX) for path in RECORDINGS.glob(f"*{SUFFIX}")))
def test_history_of_a_recorded_sequence_is_true(name: str) -> None:
    path = RECORDINGS / f"{name}{SUFFIX}"
    assert not re.search(rb"[ \"']/(home|root|tmp|usr)/|Bearer |eyJ|lab-password", lzma.decompress(path.read_bytes()))
    recording = read_recording(path)
    history, judgments = recording.judged()
    text = history.text(recording.truth.lines())
    assert mistakes(judgments) == KNOWN_MISTAKES.get(name, []), text
    assert text == text_file(path).read_text("utf-8"), CHANGED


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3, 4, 9, 19, 37])
def test_history_of_a_simulated_sequence_is_true(seed: int) -> None:
    truth, history = SequenceRun(seed).play()
    assert mistakes(judge(truth, history)) == KNOWN_MISTAKES.get(f"seed {seed}", []), history.text(truth.lines())


def test_faults_overlap_only_on_different_members() -> None:
    pairs = [pair for seed in range(200) for pair in combinations(random_faults(seed, ["n1", "n2", "n3"]), 2)]
    assert {first.node == second.node for first, second in pairs if first.overlaps(second)} == {False}
