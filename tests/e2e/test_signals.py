"""Ctrl-C and SIGTERM end a command, whatever it is doing."""

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.conftest import DEADLINE_S
from tests.support.systems import posix_processes

STUCK = """
import asyncio, sys, threading
from helios_desktop.cli.commands import info
from helios_desktop.__main__ import main
from helios_desktop.core.system import process
from helios_desktop.cli.output import run_job

def work(*_functions):
    print("stuck", flush=True)
    threading.Event().wait()

async def in_job(*_arguments, **_streams):
    await run_job(work, "reading", err=sys.stderr)

async def in_thread(*_arguments, **_streams):
    await asyncio.to_thread(work)

async def in_released_lock(*_arguments, **_streams):
    with (lock := threading.Lock()):
        lock.release()  # as `Thread.start` does, just before it waits
        work()

async def in_task_group(*_arguments, **_streams):
    async with asyncio.TaskGroup() as group:
        group.create_task(in_released_lock())

process.EXIT_DEADLINE_S = 0.1
info.info = globals()[sys.argv[1]]
sys.argv[1:] = ["info", "a.helios"]
sys.exit(main())
"""


@pytest.mark.slow
@pytest.mark.parametrize("where", ["in_job", "in_thread", "in_released_lock", "in_task_group"])
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, -signal.SIGINT), (signal.SIGTERM, 143)])
def test_one_signal_ends_a_command_that_never_checks_for_it(where: str, number: int, code: int, tmp_path: Path) -> None:
    with subprocess.Popen(
        [sys.executable, "-c", STUCK, where],
        env={"HOME": str(tmp_path)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        try:
            assert process.stdout is not None
            assert process.stdout.readline() == b"stuck\n"
            process.send_signal(number)
            _out, err = process.communicate(timeout=DEADLINE_S)
        finally:
            process.kill()
    assert process.returncode == code
    assert err == b""


TWICE = """
import asyncio, signal
from helios_desktop.cli.signals import caught_signals

async def main():
    stopped = asyncio.Event()
    with caught_signals(lambda _result: stopped.set()):
        signal.raise_signal(signal.SIGTERM)
        await stopped.wait()
        signal.raise_signal(signal.SIGTERM)
        print("finished")

asyncio.run(main())
"""


@posix_processes
def test_repeated_sigterm_lets_a_command_finish_its_files() -> None:
    process = subprocess.run([sys.executable, "-c", TWICE], capture_output=True, text=True, timeout=DEADLINE_S)
    assert process.stdout == "finished\n"
    assert process.stderr == ""
