"""A second launch forwards its request to the running instance, if that instance responds."""

import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.e2e.conftest import Shell
from tests.e2e.instances import SECOND_START, is_connected, logs
from tests.support.programs import needs_qt
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, needs_qt]

PASSED_ON = "Helios Desktop is already running. Opening in the existing window.\n"


@pytest.fixture
def data(shell: Shell) -> Iterator[Path]:
    """Yield a user data directory with a short path, because socket paths are limited to about 100 bytes."""
    with tempfile.TemporaryDirectory() as folder:
        shell.environment |= {"XDG_DATA_HOME": folder, "QT_QPA_PLATFORM": "offscreen"}
        yield Path(folder) / "helios-desktop"


@contextmanager
def running(shell: Shell, *arguments: str) -> Iterator[subprocess.Popen[str]]:
    process = shell.start(*arguments)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def has_socket(data: Path) -> bool:
    return any(data.glob("*.socket"))


def has_demo(data: Path) -> bool:
    return any((data / "journals").glob("demo-*.journal"))


def start_again(shell: Shell, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-W", "error", "-c", SECOND_START, *arguments]
    return subprocess.run(command, env=shell._environment(), capture_output=True, text=True)


def test_second_launch_opens_cluster_in_first(shell: Shell, data: Path) -> None:
    with running(shell, "--demo") as first:
        wait_until(lambda: is_connected(shell))
        second = start_again(shell, "http://127.0.0.1:9")
        assert second.returncode == 0
        assert second.stdout == ""
        assert second.stderr == PASSED_ON
        wait_until(lambda: any("handling a request from a second launch" in log for log in logs(shell)))
        assert first.poll() is None
        assert next(data.glob("*.socket")).stat().st_mode & 0o077 == 0


def test_launch_proceeds_if_first_is_unresponsive(shell: Shell, data: Path) -> None:
    with running(shell) as first:
        wait_until(lambda: has_socket(data))
        first.send_signal(signal.SIGSTOP)
        with running(shell, "--demo") as second:
            wait_until(lambda: has_demo(data))
            assert second.poll() is None


def test_a_stale_socket_of_a_killed_instance_is_replaced(shell: Shell, data: Path) -> None:
    with running(shell):
        wait_until(lambda: has_socket(data))
    assert has_socket(data)
    with running(shell, "--demo"):
        wait_until(lambda: is_connected(shell))
        assert start_again(shell).stderr == PASSED_ON
