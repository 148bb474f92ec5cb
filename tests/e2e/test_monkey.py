"""A share of `tests.tools monkey`: some seconds of anything, in a process that can be ended whatever it opened."""

import subprocess
import sys

import pytest

from tests.programs import needs_qt

pytestmark = pytest.mark.slow


@needs_qt
def test_whatever_is_done_to_the_window_nothing_fails_hangs_or_is_left() -> None:
    # Only `tests.tools monkey` limits the time of a turn: beside other tests, no such limit holds.
    command = [sys.executable, "-m", "tests.tools.monkey", "--seed", "1", "--minutes", "0.1", "--untimed"]
    played = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert played.returncode == 0, played.stdout + played.stderr
