"""Run `helios-gateway` with a wall clock controlled by another process: `wrong_clock.py FILE OPTIONS`.

The file's first byte is the signed offset in hours. Every timestamp that the product records or compares comes from the
two patched functions. libfaketime is not an option: it breaks `time.sleep` and starves multithreaded processes.
"""

import mmap
import runpy
import sys
import time
from pathlib import Path

if __name__ == "__main__":
    with Path(sys.argv.pop(1)).open("rb") as file:
        hours = memoryview(mmap.mmap(file.fileno(), 1, access=mmap.ACCESS_READ)).cast("b")
    right_ns = time.time_ns
    time.time_ns = lambda: right_ns() + hours[0] * 3_600 * 10**9
    time.time = lambda: time.time_ns() / 10**9
    runpy.run_module("helios_desktop.service", run_name="__main__")
