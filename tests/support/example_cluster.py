"""Run the PySyncObj example (`make cluster`) in a subprocess."""

import asyncio
import os
import re
import signal
import socket
import sys
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from pathlib import Path

import pytest

from tests.support.waiting import until

EXAMPLE = Path(__file__).parents[2] / "server/examples/pysyncobj_cluster.py"
_BLOCK = 20
"""Number of ports that is enough for the largest example."""


class Example:
    """The example's process and its captured output."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process = process
        self.output = ""
        self.recoveries_s = list[float]()

    async def read(self) -> None:
        """Capture output until EOF, recording each time that writes start to succeed."""
        assert self.process.stdout is not None
        async for line in self.process.stdout:
            self.output += line.decode()
            if b"writes work" in line:
                self.recoveries_s.append(time.time())

    @property
    def pids(self) -> dict[str, int]:
        """The most recent PID of each node."""
        return {node: int(pid) for node, pid in re.findall(r"(node\d) is process (\d+)", self.output)}

    @property
    def addresses(self) -> str:
        """The gateway addresses in the `helios-desktop` command that the example prints."""
        return str(re.findall(r"helios-desktop (\S+) --user admin", self.output)[0])

    def can_write(self) -> bool:
        """Return whether the client's last write worked."""
        return self.output.rfind("writes work") > self.output.rfind("writes fail")

    async def kill(self, *nodes: str) -> None:
        """Kill the nodes, and wait until the example has noticed it."""
        expected_exits = self.output.count("has exited") + len(nodes)
        for node in nodes:
            os.kill(self.pids[node], signal.SIGKILL)
        await until(lambda: self.output.count("has exited") == expected_exits)

    def start_again(self) -> None:
        """Restart killed nodes by sending SIGUSR1, as the example's output instructs."""
        os.kill(int(re.findall(r"kill -USR1 (\d+)", self.output)[-1]), signal.SIGUSR1)


def free_ports(count: int) -> int:
    """Return the first of `count` consecutive free ports.

    They are below the ephemeral range, so they stay free while a node is down. Each worker starts in its own block.
    """
    for first in range(21_000 + os.getpid() % 500 * _BLOCK, 32_000, _BLOCK):
        with suppress(OSError), ExitStack() as stack:
            for port in range(first, first + count):
                stack.enter_context(socket.create_server(("127.0.0.1", port)))
            return first
    pytest.fail(f"no {count} ports in a row are free")


@asynccontextmanager
async def running_example(folder: Path, *arguments: str) -> AsyncIterator[Example]:
    """Run the example with its data in `folder`. Yield once writes succeed or the process has exited."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, str(EXAMPLE), "--port", str(free_ports(3)), *arguments),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        env=os.environ | {"TMPDIR": str(folder), "PYTHONUNBUFFERED": ""},
        start_new_session=True,
    )
    example = Example(process)
    read_task = asyncio.create_task(example.read())
    try:
        await until(lambda: example.can_write() or read_task.done())
        yield example
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await read_task
        await process.wait()
