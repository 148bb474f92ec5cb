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
    # A partition is missed beside another fault.
    "seed 1": ["missed: partition of node1 (51 to 64 s)"],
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
@pytest.mark.parametrize("seed", [1, 2, 3, 4, 9, 19, 37])
def test_history_of_a_simulated_sequence_is_true(seed: int) -> None:
    truth, history = SequenceRun(seed).play()
    assert mistakes(judge(truth, history)) == KNOWN_MISTAKES.get(f"seed {seed}", []), history.text(truth.lines())


def test_faults_overlap_only_on_different_members() -> None:
    pairs = [pair for seed in range(200) for pair in combinations(random_faults(seed, ["n1", "n2", "n3"]), 2)]
    assert {first.node == second.node for first, second in pairs if first.overlaps(second)} == {False}
