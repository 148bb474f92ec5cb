"""After `kill -9` at any moment, the file can be read and lacks at most the last second."""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from random import Random
from typing import Final

import pytest

from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.reader import JournalReader
from tests.support.examples import IS_FUZZING
from tests.support.journal_checks import check_whole
from tests.support.systems import posix_processes

KILLS: Final = 200 if IS_FUZZING else 20
LONG_EVERY: Final = 20
"""One in so many processes runs long enough to check what was recorded more than a second before."""
SECOND_TURNS: Final = 200
"""Minimum number of observations per second. A busy machine records fewer, and writes them later."""
CHECK_EVERY: Final = 20
REPOSITORY: Final = Path(__file__).parents[3]


class _Victims:
    """The program that starts the processes."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process

    def live(self, path: Path, life_s: float) -> tuple[int, int]:
        """Let one process record, and kill it. Return the minimum and maximum number of observations on the disk."""
        assert self.process.stdin is not None
        self.process.stdin.write(f"{path}\n")
        self.process.stdin.flush()
        pid, is_killed, kill_at = 0, False, None
        puts: list[int] = []
        written = 0
        for words in self._lines():
            match words:
                case ["pid", number]:
                    pid = int(number)
                case ["opened", how]:
                    assert how == "RECORDING"
                    kill_at = time.monotonic() + life_s
                case ["put", seen]:
                    puts.append(int(seen))
                case ["written", seen]:
                    written = max(written, int(seen))
                case ["ended"]:
                    break
            if pid and not is_killed and kill_at is not None and time.monotonic() >= kill_at:
                os.kill(pid, signal.SIGKILL)
                is_killed = True
        assert is_killed
        long_ago = puts[-SECOND_TURNS] if len(puts) >= SECOND_TURNS else 0
        # Between its last line and its end, the process records some more.
        return max(written, long_ago), puts[-1] + 2_000 if puts else 2_000

    def _lines(self) -> Iterator[list[str]]:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            yield line.split()
        raise AssertionError(f"it ended by itself: {self.process.wait()}")


@contextmanager
def victims() -> Iterator[_Victims]:
    with subprocess.Popen(
        [sys.executable, "-m", "tests.core.journal.victims"],
        cwd=REPOSITORY,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            yield _Victims(process)
        finally:
            assert process.stdin is not None
            process.stdin.close()


@pytest.mark.slow
@pytest.mark.fuzz
@posix_processes
def test_killed_recorder_loses_at_most_the_last_second(tmp_path: Path) -> None:
    path, rng = tmp_path / "a.journal", Random(5)
    seqs = 0
    with victims() as made:
        for number in range(1, KILLS + 1):
            is_long = number % LONG_EVERY == 0
            least, most = made.live(path, rng.uniform(1.5, 1.8) if is_long else rng.uniform(0.0, 0.15))
            count = written_by_last(path, seqs)
            assert least <= count <= most, f"kill {number}"
            seqs += count
            if number % CHECK_EVERY == 0:
                with closing(open_journal(path)) as connection:
                    check_whole(connection)
    with JournalReader(path) as reader:
        assert len(reader.runs()) == KILLS
        assert reader.extent().observations == reader.extent().events == seqs > KILLS


def written_by_last(path: Path, before: int) -> int:
    """Return how many observations the last process wrote after the first `before`, and check their order."""
    with JournalReader(path) as reader:
        first_event = reader.runs()[-1].first_event
        rows = [(seq, json.loads(item.text)["data"]["latency_ms"]) for seq, item in reader.observations(before)]
        found = reader.rows(range(first_event, reader.end_event()))
        events = [(number, found[number].seq) for number in sorted(found)]
    assert rows == [(before + 1 + number, number) for number in range(len(rows))]
    assert events == [(first_event + number, before + 1 + number) for number in range(len(rows))]
    return len(rows)
