"""Launcher for the journal-writing processes that tests kill."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

SECOND_TURNS: Final = 200
"""Minimum number of observations per second. A busy machine records fewer, and writes them later."""
REPOSITORY: Final = Path(__file__).parents[3]


class _Victims:
    """Handle to the launcher process."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process

    def live(self, path: Path, turns: int) -> tuple[int, int]:
        """Kill a new recorder process after this many 5 ms turns. Return bounds on the observations on disk."""
        assert self.process.stdin is not None
        self.process.stdin.write(f"{path}\n")
        self.process.stdin.flush()
        pid = 0
        is_killed = False
        is_open = False
        puts: list[int] = []
        written_count = 0
        for fields in self._lines():
            match fields:
                case ["pid", number]:
                    pid = int(number)
                case ["opened", how]:
                    assert how == "RECORDING"
                    is_open = True
                case ["put", seen]:
                    puts.append(int(seen))
                case ["written", seen]:
                    written_count = max(written_count, int(seen))
                case ["ended"]:
                    break
            if pid and not is_killed and is_open and len(puts) >= turns:
                os.kill(pid, signal.SIGKILL)
                is_killed = True
        assert is_killed
        long_ago = puts[-SECOND_TURNS] if len(puts) >= SECOND_TURNS else 0
        # Between its last line and its end, the process records some more.
        return max(written_count, long_ago), puts[-1] + 2_000 if puts else 2_000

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
