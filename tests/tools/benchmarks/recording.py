"""Benchmark opening a week-long recording of three Helios nodes, listing its incidents and writing its report."""

import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Final

from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.start import first_paint_s
from tests.tools.benchmarks.week import week_journals

ROUNDS: Final = 3


def measure(is_tiny: bool) -> list[Figure]:
    """Return each operation's best time over several rounds, interleaved with plain GUI startups as a baseline."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        path = week_journals(folder, is_tiny=is_tiny) / "week"
        older = _as_older_version(path, folder / "older.helios")
        rounds = [
            (
                first_paint_s(),
                first_paint_s(str(path)),
                _command_s(folder, "incidents", str(path)),
                _command_s(folder, "report", str(path), "--out", str(folder / "report.html")),
                _command_s(folder, "incidents", str(older)),
            )
            for _ in range(1 if is_tiny else ROUNDS)
        ]
    without_s, open_s, list_s, report_s, older_s = (min(times) for times in zip(*rounds, strict=True))
    start = Peer("plain startup", without_s)
    return [
        Figure("recorded week: open", open_s, "s", most=3, peer=start),
        Figure("recorded week: list incidents", list_s, "s", most=3, peer=start),
        Figure("recorded week: write report", report_s, "s", most=3, peer=start),
        Figure("incidents of an older version's recording", older_s, "s", most=1.5, peer=Peer("a current one", list_s)),
    ]


def _as_older_version(path: Path, copy: Path) -> Path:
    shutil.copyfile(path, copy)
    with closing(sqlite3.connect(copy)) as connection:
        connection.executescript("UPDATE run SET fold = fold - 1; UPDATE checkpoint SET fold = fold - 1")
    return copy


def _command_s(home: Path, *arguments: str) -> float:
    environment = {"XDG_DATA_HOME": str(home), "XDG_CONFIG_HOME": str(home), "PYTHONDONTWRITEBYTECODE": ""}
    start_s = time.perf_counter()
    command = [sys.executable, "-m", "helios_desktop", *arguments]
    subprocess.run(command, env=os.environ | environment, stdout=subprocess.DEVNULL, check=True)
    return time.perf_counter() - start_s
