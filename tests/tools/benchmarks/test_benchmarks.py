"""Smoke tests for the benchmarks."""

import math
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.programs import missing, skip_unless_ci
from tests.tools.benchmarks.__main__ import BENCHMARKS
from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.formatting import verdict
from tests.tools.benchmarks.performance import METHODS

pytestmark = [pytest.mark.real_server, pytest.mark.skipif(sys.platform != "linux", reason="the benchmarks read /proc")]


@pytest.mark.parametrize("name", BENCHMARKS)
def test_benchmark_runs_at_a_tiny_size(name: str) -> None:
    if absent := BENCHMARKS[name].absent_programs:
        skip_unless_ci(missing(*absent))
    # A thread of its own, because some run an event loop, and pytest-asyncio owns that of this thread.
    with ThreadPoolExecutor(1) as thread:
        figures = thread.submit(BENCHMARKS[name].measure, True).result()
    assert figures
    assert all(math.isfinite(figure.judged) for figure in figures), figures


def test_missing_server_is_named_before_anything_is_measured(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "tests.tools.benchmarks", "start", "isolation"]
    environment = {**os.environ, "HELIOS_ETCD": str(tmp_path)}
    process = subprocess.run(command, env=environment, cwd=Path(__file__).parents[3], capture_output=True, text=True)
    assert process.returncode == 1
    assert process.stdout == ""
    assert process.stderr.startswith("isolation needs etcd. Run packaging/get-servers.sh")


def test_summary_lists_every_missed_target() -> None:
    figures = [Figure(name, value, "s", most=1) for name, value in (("open", 2), ("list", 1), ("report", 3))]
    assert verdict({"week": figures}).splitlines()[2:] == [
        "- open (`week`): 2 s, target ≤ 1 s",
        "- report (`week`): 3 s, target ≤ 1 s",
    ]


def test_page_describes_every_benchmark() -> None:
    assert METHODS.keys() == BENCHMARKS.keys()
