"""Fixtures that run commands in subprocesses with an empty home directory."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import IO

import pytest

from helios_system.compat import IS_WINDOWS
from tests.support.systems import DATA_HOME, HOME

DEADLINE_S = 180.0
LOADED_PROGRAM = """
import json, os, sys, time
import helios_desktop.cli.main
for name in helios_desktop.cli.main.COMMANDS:
    helios_desktop.cli.main.load_command(name)
import helios_desktop.core.connection_check.steps
import helios_desktop.core.sources.helios.session
import helios_gateway.gateway
from helios_desktop.__main__ import main

for line in sys.stdin:
    sys.argv[1:], environment, output, errors = json.loads(line)
    process = os.fork()
    if not process:
        for stream, path in enumerate((os.devnull, output, errors)):
            os.dup2(os.open(path, os.O_RDWR), stream)
        os.environ.clear()
        os.environ.update(environment)
        time.tzset()
        sys.exit(main())
    print(os.waitstatus_to_exitcode(os.waitpid(process, 0)[1]), flush=True)
"""


def given_time[Result](
    run: Callable[[float], Result], is_enough: Callable[[Result], bool], for_s: float = 2.0
) -> Result:
    """Call `run` with a duration of `for_s`, quadrupling the duration until the result satisfies `is_enough`.

    The amount of output that a command produces in a fixed time depends on machine load.
    """
    while not is_enough(result := run(for_s)) and for_s < 100:
        for_s *= 4
    return result


@dataclass
class Shell:
    """Runs `helios-desktop` in an isolated environment."""

    home: Path
    loaded: subprocess.Popen[str]
    """Fork server with the application preloaded, since startup dominates the run time of short commands."""
    environment: dict[str, str] = field(default_factory=dict)

    def start(self, *arguments: str, stdout: int | IO[bytes] = subprocess.PIPE) -> subprocess.Popen[str]:
        """Start a command. The caller has to stop it."""
        return subprocess.Popen(
            self._command(arguments), stdout=stdout, stderr=subprocess.PIPE, encoding="utf-8", env=self._environment()
        )

    def run(
        self, *arguments: str, before: Callable[[], None] | None = None, stdout: IO[bytes] | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Run a command without a terminal until it exits. A traceback in its output is a failure."""
        if before is None and stdout is None and not IS_WINDOWS:
            result = self._fork(arguments)
        else:
            environment = self._environment()
            if before is not None:
                # It may limit the size of files, and then coverage.py fails when it saves its data.
                environment.pop("COVERAGE_PROCESS_CONFIG", None)
            result = subprocess.run(
                self._command(arguments),
                stdin=subprocess.DEVNULL,
                stdout=stdout or subprocess.PIPE,
                stderr=subprocess.PIPE,
                encoding="utf-8",
                timeout=DEADLINE_S,
                env=environment,
                preexec_fn=before,
            )
        assert "Traceback" not in result.stderr, result.stderr
        return result

    def _fork(self, arguments: Sequence[str]) -> subprocess.CompletedProcess[str]:
        assert self.loaded.stdin is not None
        assert self.loaded.stdout is not None
        with NamedTemporaryFile("r") as output, NamedTemporaryFile("r") as errors:
            print(
                json.dumps([arguments, self._environment(), output.name, errors.name]),
                file=self.loaded.stdin,
                flush=True,
            )
            code = int(self.loaded.stdout.readline())
            return subprocess.CompletedProcess(arguments, code, output.read(), errors.read())

    def run_for(
        self,
        for_s: float,
        *arguments: str,
        code: int = 0,
        until: Callable[[str], bool] = lambda _output: True,
        before: Callable[[], None] | None = None,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command with `--for`, retrying for longer until it exits with `code` and stdout satisfies `until`."""
        return given_time(
            lambda seconds: self.run(*arguments, "--for", f"{seconds:g}", before=before),
            lambda done: done.returncode == code and until(done.stdout),
            for_s,
        )

    def _command(self, arguments: Sequence[str]) -> list[str]:
        return [sys.executable, "-W", "error", "-m", "helios_desktop", *arguments]

    def _environment(self) -> dict[str, str]:
        inherited_env = {name: value for name, value in os.environ.items() if not name.startswith(("HELIOS_", "XDG_"))}
        mine = {
            "HOME": str(self.home),
            "PYTHON_KEYRING_BACKEND": "keyring.backends.fail.Keyring",
            "RES_OPTIONS": "timeout:1 attempts:1",
            "TZ": "Europe/Berlin",
        }
        if IS_WINDOWS:
            mine |= {HOME: str(self.home), DATA_HOME: str(self.home)}
        return inherited_env | mine | self.environment


@pytest.fixture(scope="session")
def loaded_program() -> Iterator[subprocess.Popen[str]]:
    """The process that `Shell.run` uses."""
    command = [sys.executable, "-W", "error", "-c", LOADED_PROGRAM]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process


@pytest.fixture
def shell(tmp_path: Path, loaded_program: subprocess.Popen[str]) -> Shell:
    """A shell whose user has no saved clusters and no secrets."""
    home = tmp_path / "home"
    home.mkdir()
    return Shell(home, loaded_program)


@contextmanager
def gateway_process(*arguments: str) -> Iterator[str]:
    """Run `helios-gateway`, and yield its address."""
    process = subprocess.Popen(
        [sys.executable, "-m", "helios_desktop.service", "--port", "0", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    with process:
        assert process.stdout is not None
        output = []
        for line in process.stdout:
            output.append(line)
            if "serving node" in line:
                break
        else:
            raise AssertionError("".join(output))
        try:
            yield output[-1].rpartition(" at ")[2].strip()
        finally:
            process.terminate()
            process.stdout.read()


@pytest.fixture(scope="module")
def gateway() -> Iterator[str]:
    """The address of a `helios-gateway` with the demo's accounts."""
    with gateway_process("--seed", "7") as url:
        yield url


@pytest.fixture
def own_gateway() -> Iterator[str]:
    """The address of a `helios-gateway` that the test may break."""
    with gateway_process("--seed", "7") as url:
        yield url


class _OtherWebServer(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self._respond()

    def do_POST(self) -> None:
        self._respond()

    def _respond(self) -> None:
        body = b"<html>Welcome to nginx!</html>"
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_message: object) -> None:
        """Log nothing."""


@pytest.fixture
def other_web_server() -> Iterator[str]:
    """The address of a web server that is not a Helios gateway."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _OtherWebServer) as server:
        serving = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        serving.start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
        serving.join()
