"""Write each fixture recording's final incidents, alerts and live health statuses to a text file next to it."""

from pathlib import Path
from typing import Final

from tests.replays.judging.statements import History
from tests.replays.lab import replay
from tests.replays.lab.history_judge import truth_lines
from tests.replays.sequences import recording

CHANGED: Final = "the history has changed: run `python -m tests.tools histories`, and review the difference"


def text_file(path: Path) -> Path:
    """Return the path to a recording's history file."""
    return path.with_name(path.name.removesuffix(replay.SUFFIX) + ".txt")


def lab_text(run: replay.Run, history: History) -> str:
    """Format a lab run as text, given its first monitor's history."""
    text = history.text(truth_lines(run.truth))
    if not run.late:
        return text
    _rows, late_history = replay.replay_with_history(run.late, run.truth.zero_ns)
    return "\n  ".join([f"{text}\nVerdicts of a monitor that started during the fault", *late_history.verdicts]) + "\n"


def main() -> None:
    for path in replay.RECORDINGS.glob(f"*{replay.SUFFIX}"):
        run = replay.read_run(path)
        _rows, history = replay.replay_with_history(run.product, run.truth.zero_ns)
        text_file(path).write_text(lab_text(run, history), "utf-8")
    for path in recording.RECORDINGS.glob(f"*{replay.SUFFIX}"):
        sequence = recording.read_recording(path)
        text_file(path).write_text(sequence.history().text(sequence.truth.lines()), "utf-8")


if __name__ == "__main__":
    main()
