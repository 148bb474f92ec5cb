"""A recorded week of three etcd members is opened, its incidents are listed, and its report is written."""

import asyncio
import hashlib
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

from tests.tools.benchmarks.day import record
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import ROOT
from tests.tools.benchmarks.start import first_paint_s

ROUNDS: Final = 3
HOURS: Final = 7 * 24
ELECTIONS: Final = 14
_WRITERS: Final = (
    "helios_desktop/core/journal/**/*.py",
    "helios_desktop/core/cluster/**/*.py",
    "tests/tools/benchmarks/day.py",
)
"""The code that decides what a recording contains."""


def measure(is_tiny: bool) -> list[Figure]:
    """Return the best of some runs of each, in turn with starts of the window without a recording."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        path = week(folder, is_tiny=is_tiny)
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
    start = Peer("a start without it", without_s)
    return [
        Figure("a recorded week: open it", open_s, "s", most=3, peer=start),
        Figure("a recorded week: list its incidents", list_s, "s", most=3, peer=start),
        Figure("a recorded week: write its report", report_s, "s", most=3, peer=start),
        Figure("incidents of an older version's recording", older_s, "s", most=1.5, peer=Peer("a current one", list_s)),
    ]


def week(folder: Path, *, is_tiny: bool) -> Path:
    """Return the recorded week; if `is_tiny`, three minutes, which are put into `folder`."""
    return _recording(folder, 0.05) if is_tiny else _recording(ROOT / "build" / "bench", HOURS)


def _as_older_version(path: Path, copy: Path) -> Path:
    shutil.copyfile(path, copy)
    with closing(sqlite3.connect(copy)) as connection:
        connection.executescript("UPDATE run SET fold = fold - 1; UPDATE checkpoint SET fold = fold - 1")
    return copy


def _recording(folder: Path, hours: float) -> Path:
    """Return a recording in this folder. Creating a week takes minutes, so it is kept until the code changes."""
    code = b"".join(path.read_bytes() for pattern in _WRITERS for path in sorted(ROOT.glob(pattern)))
    path = folder / f"{hashlib.sha256(code).hexdigest()[:12]}.helios"
    if not path.exists():
        folder.mkdir(parents=True, exist_ok=True)
        for old in folder.glob("*.helios*"):
            old.unlink()
        unfinished = folder / "unfinished.helios"
        asyncio.run(record(unfinished, "etcd", hours, ELECTIONS))
        unfinished.rename(path)
    return path


def _command_s(home: Path, *arguments: str) -> float:
    own = {"XDG_DATA_HOME": str(home), "XDG_CONFIG_HOME": str(home), "PYTHONDONTWRITEBYTECODE": ""}
    begun = time.perf_counter()
    command = [sys.executable, "-m", "helios_desktop", *arguments]
    subprocess.run(command, env=os.environ | own, stdout=subprocess.DEVNULL, check=True)
    return time.perf_counter() - begun
