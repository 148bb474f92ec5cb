"""The window process of `memory-growth`: `python -m tests.tools.benchmarks.hours_client HOURS SAMPLES` prints JSON."""

import asyncio
import ctypes
import gc
import sys
import tempfile
import time
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.core.cluster.history import series
from helios_desktop.core.model.event_cache import EventCache
from helios_desktop.core.monitor import monitor
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.window.main_window import MainWindow
from tests.tools.benchmarks.process import own_mib
from tests.tools.benchmarks.whole_program import measure_program

SPEED: Final = 50.0
KEPT_EVENTS: Final = 2_000
KEPT_BYTES: Final = 2 * 1024 * 1024
KEPT_SAMPLES: Final = 600


async def measure(window: MainWindow, host: WindowHost, hours: float, count: int) -> list[tuple[float, float]]:
    """Return `count` samples of `(demo time in hours, process memory in MiB)`."""
    # What memory keeps of the latest events and samples is full within the first hour, and not only after days.
    vars(monitor).update(DEFAULT_CAPACITY=KEPT_EVENTS, _JOURNALED_BYTES=KEPT_BYTES)
    EventCache.__init__.__defaults__ = (KEPT_BYTES,)  # those of the timeline
    vars(series).update(CAPACITY=KEPT_SAMPLES)
    await host.start_demo()
    assert window.view.source is not None
    assert window.view.source.log.capacity == KEPT_EVENTS
    trim_heap = ctypes.CDLL("libc.so.6").malloc_trim
    start_s = time.monotonic()
    samples = []
    for _sample in range(count):
        gc.collect()
        # Whether a free megabyte at the end of the heap was returned yet is chance.
        trim_heap(0)
        samples.append(((time.monotonic() - start_s) * SPEED / 3600, own_mib()))
        await asyncio.sleep(hours * 3600 / SPEED / count)
    return samples


if __name__ == "__main__":
    register_plugins()
    measured = partial(measure, hours=float(sys.argv[1]), count=int(sys.argv[2]))
    with tempfile.TemporaryDirectory() as own_folder:
        sys.exit(measure_program(Path(own_folder), DemoOptions(seed=1, speed=SPEED), measured))
