"""Evaluate the current rules on the recorded sequences and a few simulated ones."""

import lzma
import re
from itertools import combinations
from typing import Final

import pytest

from tests.replays.lab.replay import SUFFIX
from tests.replays.sequences.judge import mistakes
from tests.replays.sequences.plan import random_faults
from tests.replays.sequences.recording import RECORDINGS, read_recording
from tests.replays.simulation.sequence import SequenceRun, random_setup
from tests.tiers import slow_except
from tests.tools.histories import CHANGED, text_file

KNOWN_MISTAKES: Final[dict[str, list[str]]] = {
    # After the network has healed, the member is still called lost. Its connections may really have stayed down.
    "etcd-20012": ["false statement: n4 is lost (19 s between 75 and 93 s)"],
    "etcd-20018": ["false statement: n1 is lost (15 s between 67 and 81 s)"],
    # The last write is seen in one status and missed in the next, so 10 s can pass. The judge allows 8 s.
    "go-both-followers-killed": ["false statement: writes work (1 s between 38 and 38 s)"],
    # The election was at some time while the only watched node was frozen.
    "go-one-gateway-leader-killed-then-own-node-frozen": [
        "outage stated too widely: outage of 0.0 to 35.1 s (86 to 121 s) lasted 0.0 s"
    ],
    # The monitor starts 8 s after the leader was cut off, and believes it until the first write of the next term.
    "go-leader-cut-off-successor-not-watched": ["false statement: n2 is reachable (4 s between 2 and 5 s)"],
    # Nobody who is watched reports that n2 is back.
    "go-only-leader-watched-and-cut-off": [
        "wrong time: n2 unreachable (from 22 s)",
        "false statement: writes work (1 s between 47 and 47 s)",
        "false statement: n2 is lost (9 s between 64 and 72 s)",
    ],
    # The judge's mistakes: it knows only the planned faults, but the split brain is real. See `test_headlines.py`.
    "go-leader-cut-off-then-split-brain": [
        "wrong cause: partition of n1 (41 to 86 s) is called split_brain",
        "wrong time: n1 split_brain (from 89 s)",
        "healthy member blamed: n2 split_brain (from 89 s)",
    ],
    # The processes need seconds to start, and the monitor tries to connect only every 5 s.
    "plain-half-lost-idle": [
        f"false statement: {node} is lost (1 s between 54 and 54 s)" for node in ("node1", "node3")
    ],
    "plain-leader-and-follower-killed": [
        f"false statement: {node} is lost (1 s between 78 and 78 s)" for node in ("node1", "node3")
    ],
    # The first member that is killed is not watched, so the second one seems to leave a quorum.
    "plain-two-watched": [
        "outage absent: outage of 26.4 s (35 to 61 s)",
        "long outage without a critical alert: outage of 26.4 s (35 to 61 s)",
    ],
    # The node already reports, half a second before it has joined its leader.
    "sidecar-all-killed": ["false statement: node1 is reachable (1 s between 70 and 70 s)"],
    # Two faults are missed beside a third.
    "seed 1": ["missed: partition of node1 (51 to 64 s)", "missed: freeze of node3 (55 to 73 s)"],
    # It was cut off during an outage, and its partition is dated from before that outage.
    # A single node behind a sidecar ends twice within 7 s, and later freezes before it is killed.
    "seed 3": ["wrong time: node1 probably crash_loop (from 73 s)"],
    "seed 5": ["wrong time: node2 partitioned (105 to 163 s)"],
    # After several restarts of the only node, the crash loop is still said to last at the end of the run.
    "plain seed 27": ["wrong time: node1 probably crash_loop (from 63 s)"],
    # The only node came back and failed again between two attempts to connect.
    "seed 11": ["outage outside its range: outage of 56.5 to 80.2 s (-10 to 70 s) lasted 28.9 s"],
}
"""Known failures. Remove an entry once it is fixed."""


@pytest.mark.parametrize(
    "name",
    slow_except(
        sorted(path.name.removesuffix(SUFFIX) for path in RECORDINGS.glob(f"*{SUFFIX}")),
        "go-leader-killed",
        "plain-leader-killed",
        "plain-majority-lost",
    ),
)
def test_history_of_a_recorded_sequence_is_true(name: str) -> None:
    path = RECORDINGS / f"{name}{SUFFIX}"
    assert not re.search(rb"[ \"']/(home|root|tmp|usr)/|Bearer |eyJ|lab-password", lzma.decompress(path.read_bytes()))
    recording = read_recording(path)
    history, judgments = recording.judged()
    text = history.text(recording.truth.lines())
    assert mistakes(judgments) == KNOWN_MISTAKES.get(name, []), text
    assert text == text_file(path).read_text("utf-8"), CHANGED


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 15))
def test_history_of_a_simulated_sequence_is_true(seed: int) -> None:
    recording = SequenceRun(seed, random_setup(seed)).record()
    history, judgments = recording.judged()
    assert mistakes(judgments) == KNOWN_MISTAKES.get(f"seed {seed}", []), history.text(recording.truth.lines())


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(16, 28))
def test_simulated_history_on_plain_servers_is_true(seed: int) -> None:
    recording = SequenceRun(seed, random_setup(seed, dialect="guide")).record()
    history, judgments = recording.judged()
    assert mistakes(judgments) == KNOWN_MISTAKES.get(f"plain seed {seed}", []), history.text(recording.truth.lines())


def test_faults_overlap_only_on_different_members() -> None:
    pairs = [pair for seed in range(200) for pair in combinations(random_faults(seed, ["n1", "n2", "n3"]), 2)]
    assert {first.node == second.node for first, second in pairs if first.overlaps(second)} == {False}
