"""Run the gateway as a subprocess and read its resource usage."""

import json
import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from tests.support.examples import IS_FUZZING

_TOKEN_S = 600.0
_QUICK = {
    # On a busy machine, a client of the suite may take more than a second from its connection to its first request.
    "HELIOS_GATEWAY_LIMITS_HEADER_S": "5.0",
    "HELIOS_GATEWAY_LIMITS_BODY_S": "1.0",
    "HELIOS_GATEWAY_LIMITS_GRACE_S": "1.0",
}
"""Shortened timeouts. The tests only check that they expire."""


def size(full: int, small: int) -> int:
    """Return the size of an attack: `full` with `HELIOS_FUZZ=1`, and otherwise `small`."""
    return full if IS_FUZZING else small


@dataclass(frozen=True)
class Footprint:
    """Resource usage of a process: resident memory in bytes, and the number of open files."""

    rss: int
    files: int


@dataclass
class GatewayProcess:
    """A running gateway subprocess.

    Attributes:
        sent: Number of bytes sent over each closed `wire.connected` connection.
    """

    process: subprocess.Popen[str]
    port: int
    errors: Path
    sent: list[int] = field(default_factory=list)
    _token: str = ""
    _token_at: float = field(default=0.0, repr=False)

    @property
    def url(self) -> str:
        """The base HTTP URL."""
        return f"http://127.0.0.1:{self.port}"

    @property
    def token(self) -> str:
        """An admin token that is valid for at least a few more minutes."""
        if not self._token or time.monotonic() - self._token_at > _TOKEN_S:
            body = json.dumps({"username": "admin", "password": "admin123"}).encode()
            with urllib.request.urlopen(f"{self.url}/api/auth/login", body, timeout=60) as answer:  # noqa: S310  # our own http URL
                self._token = json.load(answer)["token"]
            self._token_at = time.monotonic()
        return self._token

    @property
    def log(self) -> str:
        """The stderr output so far."""
        return self.errors.read_text()

    @property
    def is_running(self) -> bool:
        """Whether the process is still running."""
        return self.process.poll() is None

    def footprint(self) -> Footprint:
        """Read the current resource usage from /proc."""
        proc = Path(f"/proc/{self.process.pid}")
        pages = int((proc / "statm").read_text().split()[1])
        return Footprint(pages * os.sysconf("SC_PAGE_SIZE"), len(list((proc / "fd").iterdir())))

    def sockets(self) -> int:
        """Return the client count from the gateway's metrics. Each client has its own task."""
        with urllib.request.urlopen(f"{self.url}/metrics", timeout=60) as answer:  # noqa: S310  # our own http URL
            lines: list[str] = answer.read().decode().splitlines()
        return sum(int(float(line.split()[-1])) for line in lines if line.startswith("helios_gateway_sockets{"))

    def cpu_s(self) -> float:
        """Return the user and system CPU time used so far."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@contextmanager
def running(errors: Path, **environment: str) -> Iterator[GatewayProcess]:
    """Run a gateway with three stable nodes on a free port. `environment` provides additional configuration."""
    command = [sys.executable, "-m", "helios_desktop.service", "--port", "0", "--nodes", "3", "--seed", "1"]
    environment = {**os.environ, **_QUICK, **environment}
    with errors.open("w") as result:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=result, text=True, env=environment)
    try:
        assert process.stdout is not None
        yield GatewayProcess(process, _port_in(process.stdout, errors), errors)
    finally:
        process.terminate()
        try:
            process.wait(60)
        finally:
            process.kill()
            process.communicate()


def _port_in(output: IO[str], errors: Path) -> int:
    for line in output:
        if " at http://127.0.0.1:" in line:
            return int(line.rpartition(":")[2])
    raise AssertionError(f"it did not start: {errors.read_text()}")
