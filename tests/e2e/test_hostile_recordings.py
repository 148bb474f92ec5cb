"""Commands that read a malicious recording terminate, use bounded memory and respond to signals."""

import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from tests.fixtures.journals import hostile
from tests.support.systems import linux_proc

pytestmark = pytest.mark.slow

MAX_KIB: Final = 400 * 1024
COMMANDS: Final = ("report --out out", "export --format events --out out", "incidents", "info")
_ANNOUNCING: Final = """
import runpy
from helios_desktop.core.journal import reader

def snapshot(self):
    print("reading", flush=True)
    while True:
        for chunk in self.chunks():
            self.lines(chunk)

reader.JournalReader.snapshot = snapshot
runpy.run_module("helios_desktop", run_name="__main__")
"""
"""Script that runs the application with an endless recording, by rereading its chunks in a loop."""


@pytest.fixture(scope="module")
def inflating(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A recording of a few megabytes that decompresses to 2.4 GB."""
    return hostile.make(tmp_path_factory.mktemp("hostile") / "a.helios", hostile.of_huge_messages)


def start(program: list[str], command: str, path: Path, folder: Path) -> subprocess.Popen[str]:
    name, *options = command.split()
    return subprocess.Popen(
        [sys.executable, *program, name, str(path), *options],
        cwd=folder,
        env={**os.environ, "HOME": str(folder)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


@linux_proc
@pytest.mark.parametrize("command", COMMANDS)
def test_decompression_bomb_uses_little_memory(inflating: Path, tmp_path: Path, command: str) -> None:
    measuring = (
        "import atexit, pathlib, runpy;"
        "atexit.register(lambda: print(pathlib.Path('/proc/self/status').read_text()));"
        "runpy.run_module('helios_desktop', run_name='__main__')"
    )
    with start(["-c", measuring], command, inflating, tmp_path) as process:
        output, _errors = process.communicate()
    assert process.returncode == 0 or "is damaged" in output, output
    assert int(output.partition("VmHWM:")[2].split()[0]) < MAX_KIB


@pytest.mark.parametrize(("command", "number"), list(zip(COMMANDS, 2 * (signal.SIGINT, signal.SIGTERM), strict=True)))
def test_signal_ends_a_command_that_reads_huge_messages(tmp_path: Path, command: str, number: int) -> None:
    path = hostile.make(tmp_path / "a.helios", partial(hostile.of_huge_messages, size=1 << 20, is_padded=True))
    with start(["-c", _ANNOUNCING], command, path, tmp_path) as process:
        try:
            assert process.stdout is not None
            assert process.stdout.readline() == "reading\n"
            process.send_signal(number)
            process.communicate()
        finally:
            process.kill()
    assert process.returncode == (-number if number == signal.SIGINT else 128 + number)
    assert not (tmp_path / "out").exists()
