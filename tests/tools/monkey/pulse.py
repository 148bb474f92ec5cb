"""Measures how long the turns of the loop take, without the time that other processes used."""

import asyncio
import faulthandler
import tempfile
import threading
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from helios_desktop.qt.style.theme import apply_colours
from helios_desktop.qt.window.main_window import MainWindow

BEAT_S: Final = 0.01
LOOK_S: Final = 0.05
LONGEST_MS: Final = 250.0
ONCE_MS: Final = 1_000.0
ONCE: Final = (f"in {MainWindow._apply_theme.__name__}", f"in {apply_colours.__name__}", "importlib._bootstrap")
"""Where it may block for `ONCE_MS`, as the user asks for it and sees why: another theme, for which Qt dresses
every widget of the window again; and what is loaded when it is used first."""
_SHOWN: Final = 8


class Hang(NamedTuple):
    """A stand-still: own milliseconds (what it did, or waited for by itself), and where it was meanwhile."""

    own_ms: float
    whole_ms: float
    where: str


class Pulse:
    """Beats on the loop, and is watched by a thread. `run` it as a task; `report` is called with each `Hang`.

    On a machine that many share, a thread that could run often may not. The kernel counts for how long
    (`schedstat`), and that is not ours; where it does not count, all is. And who shares a core slows it down: what a
    turn took is counted at the pace that this core had at its best.
    """

    def __init__(self, report: Callable[[Hang], None]) -> None:
        self._report = report
        self.longest_ms = 0.0
        self._thread = threading.get_ident()
        self._counts = Path(f"/proc/self/task/{threading.get_native_id()}/schedstat")
        self._began_s = time.monotonic()
        self._where: list[str] = []
        self._paces: deque[int] = deque(maxlen=25)
        self._best = 1 << 62

    async def run(self) -> None:
        """Beat until cancelled."""
        stop = threading.Event()
        watcher = threading.Thread(target=self._watch, args=(stop,), daemon=True)
        watcher.start()
        waited_ms = self._waited_ms()
        try:
            while True:
                self._began_s = time.monotonic()
                await asyncio.sleep(BEAT_S)
                whole_ms = 1000 * (time.monotonic() - self._began_s - BEAT_S)
                before_ms, waited_ms = waited_ms, self._waited_ms()
                own_ms = (whole_ms - (waited_ms - before_ms)) / self._slowness()
                self.longest_ms = max(self.longest_ms, own_ms)
                where, self._where = self._where, []
                is_known = any(place in look for look in where for place in ONCE)
                # Whoever waits for the processor also waits for files and locks that others hold, which is not counted.
                is_own = own_ms > whole_ms / 2
                if is_own and own_ms > (ONCE_MS if is_known else LONGEST_MS):
                    shown = where[len(where) // 2] if where else ""
                    self._report(Hang(own_ms, whole_ms, "".join(shown.splitlines(keepends=True)[: _SHOWN + 1])))
        finally:
            stop.set()
            watcher.join()

    def _slowness(self) -> float:
        """How many times as long as at its best this core takes for the same."""
        began = time.thread_time_ns()
        for _turn in range(500):
            pass
        self._paces.append(time.thread_time_ns() - began)
        self._best = min(self._best, self._paces[-1])
        return max(1.0, median(self._paces) / self._best)

    def _waited_ms(self) -> float:
        try:
            return int(self._counts.read_text().split()[1]) / 1e6
        except (OSError, IndexError):
            return 0.0

    def _watch(self, stop: threading.Event) -> None:
        """Look where the loop's thread is, again and again while it is late."""
        while not stop.wait(LOOK_S):
            if time.monotonic() - self._began_s > LOOK_S:
                self._where.append(self._look())

    def _look(self) -> str:
        # Whoever holds a frame may be the last to let go of its painters and widgets, which only the loop's thread may.
        with tempfile.TemporaryFile("w+") as report:
            faulthandler.dump_traceback(report, all_threads=True)
            report.seek(0)
            threads = report.read().split("\n\n")
        return next((thread for thread in threads if f"0x{self._thread:016x}" in thread), "")
