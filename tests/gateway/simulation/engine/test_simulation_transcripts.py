"""The scenarios in fixtures/transcripts still produce the recorded events.

After an intended change, run this with HELIOS_REWRITE=1 to record them again, and check the diff.
"""

import os
from pathlib import Path

import pytest

from tests.gateway.simulation.engine.transcript import TranscriptError, play
from tests.support.files import FIXTURES

FOLDER = FIXTURES / "transcripts"


@pytest.mark.slow
@pytest.mark.parametrize("transcript", sorted(FOLDER.glob("*.txt")), ids=lambda transcript: str(transcript.stem))
def test_transcript_matches_the_simulation(transcript: Path) -> None:
    output = play(transcript.read_text("utf-8"))
    if os.environ.get("HELIOS_REWRITE") == "1":
        transcript.write_text(output, "utf-8")
    assert output == transcript.read_text("utf-8")


def test_wrong_events_in_a_transcript_are_replaced() -> None:
    output = play("$ cluster of 3, seed 4\n$ stop node1\n>    0.0 s  node2 stopped (stop)\n")
    assert output == "$ cluster of 3, seed 4\n$ stop node1\n>    0.0 s  node1 stopped (stop)\n"


@pytest.mark.parametrize(
    "text", ["$ stop node1\n", "$ cluster of 3, seed 4\n$ dance\n", "$ cluster of three, seed 4\n", "$ cluster of 3\n"]
)
def test_invalid_command_is_reported_with_its_line(text: str) -> None:
    with pytest.raises(TranscriptError, match=rf"line {len(text.splitlines())}: "):
        play(text)
