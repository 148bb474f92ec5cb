"""Measure the idle GUI's resource usage with a healthy cluster, a cluster with one node down, and the demo.

Each full-size window runs in its own process and records. The gateway is a separate process, except in the demo.
"""

import asyncio
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.demo.fault_client import DemoClient
from tests.tools.benchmarks.figure import Figure

SECONDS: Final = 30
SETTLED_S: Final = 70
"""Warm-up time. For the first minute, the window redraws the cluster's healthy duration every second."""
SCREEN: Final = {"name": "idle", "x": 0, "y": 0, "width": 1440, "height": 900, "logicalDpi": 96, "dpr": 1}

WINDOW: Final = """
import os, sys, time
from helios_desktop.core.system.process import tune
tune()
from helios_desktop.cli.commands.window import load_window
load_window()
from PySide6.QtCore import QTimer
from helios_desktop.qt.app import startup
from functools import partial
from helios_desktop.cli.main import main
from helios_desktop.qt.graphs import time_range

# The usual range of the graphs. In the first five minutes it is shorter, and they move faster.
time_range._STEPS_S = ()

settled_s, seconds, *arguments = sys.argv[1:]

def opened(window):
    def measure():
        begun, spent = time.monotonic(), time.process_time()
        def report():
            print((time.process_time() - spent) / (time.monotonic() - begun), flush=True)
            window.close()
        QTimer.singleShot(int(seconds) * 1000, report)
    QTimer.singleShot(int(settled_s) * 1000, measure)

startup.run = partial(startup.run, opened=opened)
sys.exit(main(arguments))
"""


def measure(is_tiny: bool) -> list[Figure]:
    """Measure each scenario's CPU usage over `SECONDS`, as a percentage of one core."""
    times_s = (0, 1) if is_tiny else (SETTLED_S, SECONDS)
    with _served_cluster() as healthy, _served_cluster() as degraded, ThreadPoolExecutor() as pool:
        asyncio.run(DemoClient(degraded[0], "admin", "admin123").fault({"fault": "stop", "node": "node3"}))
        sources = [[",".join(addresses), "--user", "admin"] for addresses in (healthy, degraded)]
        sources.append(["--demo", "--seed", "7"])
        healthy_share, degraded_share, demo_share = pool.map(partial(_share, *times_s), sources)
    return [
        Figure("idle, healthy cluster", healthy_share * 100, "% of a core", most=3),
        Figure("idle, with one node down", degraded_share * 100, "% of a core", most=3),
        Figure("idle, demo including simulation", demo_share * 100, "% of a core", most=5),
    ]


@contextmanager
def _served_cluster() -> Iterator[list[str]]:
    """Run a demo server, and yield its three nodes' URLs."""
    gateway = [sys.executable, "-m", "helios_desktop.service", "--port", "0", "--node", "all", "--seed", "7"]
    with subprocess.Popen(gateway, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as server:
        try:
            assert server.stdout is not None
            lines = (line for line in server.stdout if "serving node" in line)
            yield [next(lines).rpartition(" at ")[2].strip() for _node in range(3)]
        finally:
            server.terminate()


def _share(settled_s: int, seconds: int, arguments: Sequence[str]) -> float:
    """Run the GUI with these arguments and return its CPU usage as a fraction of one core."""
    with tempfile.TemporaryDirectory() as folder:
        screens = Path(folder, "screens.json")
        screens.write_text(json.dumps({"screens": [SCREEN]}))
        environment = {
            "HELIOS_PASSWORD": "admin123",
            "XDG_DATA_HOME": folder,
            "XDG_CONFIG_HOME": folder,
            "QT_QPA_PLATFORM": f"offscreen:configfile={screens}",
        }
        process = subprocess.run(
            [sys.executable, "-c", WINDOW, str(settled_s), str(seconds), *arguments],
            env=os.environ | environment,
            capture_output=True,
            text=True,
            timeout=300,
            check=True,
        )
    return float(process.stdout)
