"""Run the README's commands as printed, in an empty home folder without a display."""

import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import pytest
from aiohttp.test_utils import unused_port

from tests.support.programs import needs_qt
from tests.support.waiting import DEADLINE_S, until

README: Final = (Path(__file__).parents[2] / "README.md").read_text("utf-8")
USAGE: Final = README[README.index("## Usage") : README.index("## Limitations")]


@contextmanager
def running(command: list[str], environment: dict[str, str], log: Path) -> Iterator[None]:
    """Start a command that keeps running, and interrupt it at the end of the block."""
    with (
        log.open("w") as output,
        subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process,
    ):
        try:
            yield
            assert process.poll() is None, log.read_text("utf-8")
        finally:
            process.send_signal(signal.SIGINT)
    assert "Traceback" not in log.read_text("utf-8")


def run(command: list[str], environment: dict[str, str]) -> None:
    done = subprocess.run(command, env=environment, input="", capture_output=True, text=True, timeout=DEADLINE_S)
    assert done.returncode == 0, done.stderr


async def printed(text: str, log: Path) -> None:
    await until(lambda: text in log.read_text("utf-8"))


@pytest.mark.slow
@needs_qt
@pytest.mark.skipif(sys.platform != "linux", reason="other systems always have a display")
async def test_usage_commands_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    port = str(unused_port())
    environment = {"HOME": str(tmp_path), "PATH": f"{Path(sys.executable).parent}:{os.defpath}"}
    script = "".join(re.findall(r"^```\w+\n(.*?)^```", USAGE, re.MULTILINE | re.DOTALL))
    # The commands for scripts have the setup that Connect needs.
    lines = sorted(script.replace("8080", port).splitlines(), key=lambda line: line.startswith("helios-desktop"))

    with ExitStack() as second_terminal:
        for number, line in enumerate(lines):
            log = tmp_path / f"{number}.out"
            match command := shlex.split(line):
                case ["export", assignment]:
                    name, value = assignment.split("=")
                    environment[name] = value
                case ["helios-gateway"]:
                    second_terminal.enter_context(running([*command, "--port", port], environment, log))
                    await printed("serving node", log)
                case ["helios-desktop"]:
                    offscreen = environment | {
                        "QT_QPA_PLATFORM": "offscreen",
                        "QT_LOGGING_RULES": "qt.widgets.painting=true",
                    }
                    with running(command, offscreen, log):
                        await printed("MainWindow", log)
                case ["helios-desktop", "--demo"] | ["helios-desktop", _, "--user", _]:
                    with running(command, environment, log):
                        await printed("Healthy", log)
                case _:
                    run(command, environment)

    assert (tmp_path / "window.png").read_bytes().startswith(b"\x89PNG")
    assert "became leader" in (tmp_path / "timeline.csv").read_text("utf-8")
    assert len((tmp_path / "night.csv").read_text("utf-8").splitlines()) > 1
