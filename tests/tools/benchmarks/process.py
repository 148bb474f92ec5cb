"""Start benchmark subprocesses and measure their memory usage."""

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Final

ROOT: Final = Path(__file__).parents[3]


class Lines:
    """A line-based channel to a subprocess."""

    def __init__(self, pid: int, to: IO[str], of: IO[str]) -> None:
        self.pid = pid
        self._to = to
        self._of = of

    def send(self, line: str) -> None:
        """Send a line without waiting for a reply."""
        self._to.write(f"{line}\n")
        self._to.flush()

    def read(self) -> str:
        """Wait for a line. Raise `EOFError` if the process exits first."""
        if not (line := self._of.readline()):
            raise EOFError("a process of the benchmark ended early")
        return line.rstrip("\n")


@contextmanager
def running(module: str, *arguments: str) -> Iterator[Lines]:
    """Run `tests.tools.benchmarks.MODULE` as a subprocess for the duration of the block."""
    with subprocess.Popen(
        _command(module, arguments), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            yield Lines(process.pid, process.stdin, process.stdout)
        finally:
            process.kill()


def output(module: str, *arguments: str) -> str:
    """Run a benchmark module to completion and return its stdout. Raise `CalledProcessError` on failure."""
    command = _command(module, arguments)
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, cwd=ROOT, timeout=10_800, check=True).stdout


def _command(module: str, arguments: tuple[str, ...]) -> list[str]:
    return [sys.executable, "-m", f"tests.tools.benchmarks.{module}", *arguments]


def own_mib() -> float:
    """Return this process's RSS in MiB, excluding file-backed pages, which the kernel can evict at any time."""
    return _status_mib("self", "RssAnon")


def peak_mib() -> float:
    """Return this process's highest RSS in MiB. `ru_maxrss` would start from that of its parent."""
    return _status_mib("self", "VmHWM")


def resident_mib(pid: int) -> float:
    """Return a process's RSS in MiB, including file-backed pages."""
    return _status_mib(str(pid), "VmRSS")


def _status_mib(process: str, field: str) -> float:
    status = Path("/proc", process, "status").read_text()
    return int(status.partition(f"{field}:")[2].split()[0]) / 1024


def cpu_s(pid: int) -> float:
    """Return a process's user and system CPU time, with much higher resolution than /proc/PID/stat."""
    return time.clock_gettime((~pid << 3) | 2)  # the clock that clock_getcpuclockid(3) returns on Linux
