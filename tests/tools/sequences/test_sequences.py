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
    # A failing link is still stated long after its repair, or is blamed on its healthy end.
    "etcd-5": ["wrong time: n2 broken_link (100 to 182 s)"],
    "etcd-6": ["missed: loss of n2 (127 to 158 s)", "healthy member blamed: n1 broken_link (151 to 167 s)"],
    # The noise of cloud disks is taken for a slow network.
    "etcd-7": [
        "healthy member blamed: n1 probably slow_network (47 to 49 s)",
        "healthy member blamed: n2 probably slow_network (47 to 49 s)",
        "healthy member blamed: n3 probably slow_network (47 to 49 s)",
        "healthy member blamed: n1 probably slow_network (235 to 241 s)",
        "healthy member blamed: n2 probably slow_network (235 to 241 s)",
        "healthy member blamed: n3 probably slow_network (235 to 241 s)",
    ],
    "etcd-8": [
        "healthy member blamed: n1 probably slow_network (-9 to -5 s)",
        "healthy member blamed: n3 probably slow_network (-9 to -5 s)",
        "healthy member blamed: n4 probably slow_network (-9 to -5 s)",
        "healthy member blamed: n5 probably slow_network (-9 to -5 s)",
    ],
    # A recovered node is called slow, and a frozen leader is found 10 s late.
    "go-kill-then-freeze-then-two-killed": [
        "wrong cause: freeze of node-1 (90 to 110 s) is called slow_replication",
        "wrong cause: kill of node-1 (150 to 170 s) is called slow_replication",
        "healthy member blamed: node-1 slow_replication (from 180 s)",
        "long fault without an alert: freeze of node-1 (90 to 110 s)",
        "alert without a fault: critical at 215 s",
    ],
    "go-leader-frozen": [
        "wrong cause: freeze of node-1 (30 to 55 s) is called slow_replication",
        "wrong time: node-1 slow_replication (from 59 s)",
    ],
    # A long election is not proved to be an outage.
    "go-leader-killed": ["long outage without a critical alert: outage of 21.6 s (30 to 52 s)"],
    # A partition is missed beside another fault; the monitor is slow to connect again after a restart.
    "seed 1": ["missed: partition of node1 (51 to 64 s)", "alert without a fault: warning at 144 s"],
    # A member that receives nothing is not noticed.
    "seed 4": [
        "missed: drop_received of node5 (96 to 128 s)",
        "long fault without an alert: drop_received of node5 (96 to 128 s)",
    ],
}
"""What the product still gets wrong. Delete an entry when it is repaired."""


@pytest.mark.slow(keep_every=7)
@pytest.mark.parametrize("name", sorted(path.name.removesuffix(SUFFIX) for path in RECORDINGS.glob(f"*{SUFFIX}")))
def test_history_of_a_recorded_sequence_is_true(name: str) -> None:
    path = RECORDINGS / f"{name}{SUFFIX}"
    assert not re.search(rb"[ \"']/(home|root|tmp|usr)/|Bearer |eyJ", lzma.decompress(path.read_bytes()))
    recording = read_recording(path)
    history = recording.history()
    text = history.text(recording.truth.lines())
    assert mistakes(judge(recording.truth, history)) == KNOWN_MISTAKES.get(name, []), text
    assert text == text_file(path).read_text("utf-8"), CHANGED


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 5))
def test_history_of_a_simulated_sequence_is_true(seed: int) -> None:
    truth, history = SequenceRun(seed).play()
    assert mistakes(judge(truth, history)) == KNOWN_MISTAKES.get(f"seed {seed}", []), history.text(truth.lines())


def test_faults_overlap_only_on_different_members() -> None:
    pairs = [pair for seed in range(200) for pair in combinations(random_faults(seed, ["n1", "n2", "n3"]), 2)]
    assert {first.node == second.node for first, second in pairs if first.overlaps(second)} == {False}
