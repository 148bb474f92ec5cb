"""Recording in a separate process: signals, a full disk, permissions, and an export."""

import json
import os
import resource
import signal
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from tests.support.files import observations_in
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

Shell = Any  # the class is in conftest, which cannot be imported


def info_of(shell: Shell, path: Path) -> dict[str, Any]:
    result = shell.run("info", str(path), "--json", "--check")
    assert result.returncode == 0, result.stderr
    record: dict[str, Any] = json.loads(result.stdout)
    assert record["integrity"] == {"ok": True, "faults": []}
    return record


def tailed_count(record):
    """Return how many of a recording's events `tail --periodic` prints: all but the app's own requests."""
    return record["events"] - record["by_type"]["subscribe"]


def test_sigterm_stops_recording_cleanly(shell: Shell, tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    with shell.start("record", "--demo", "--out", str(path)) as process:
        assert "connected" in process.stderr.readline()
        process.send_signal(signal.SIGTERM)
        out, errors = process.communicate(timeout=60)
    assert process.returncode == 143, errors
    assert out == ""
    assert f"events to {path}" in errors
    assert [entry.name for entry in tmp_path.iterdir() if entry.name != "home"] == ["a.helios"]
    record = info_of(shell, path)
    assert record["ended_well"]
    assert record["events"] == sum(record["by_type"].values())
    assert record["observers"] == ["node1", "node2", "node3"]


@pytest.fixture
def hangup() -> Iterator[signal.Signals]:
    """Yield SIGHUP with its default handler restored, so that subprocesses do not ignore it under `nohup`."""
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    yield signal.SIGHUP
    signal.signal(signal.SIGHUP, before)


def test_terminal_hangup_stops_recording_cleanly(shell: Shell, tmp_path: Path, hangup: signal.Signals) -> None:
    path = tmp_path / "a.helios"
    with shell.start("record", "--demo", "--out", str(path)) as process:
        assert "connected" in process.stderr.readline()
        process.stderr.close()  # as if the terminal was closed
        process.send_signal(hangup)
        process.send_signal(hangup)
        assert process.wait(timeout=60) == 143
    assert [entry.name for entry in tmp_path.iterdir() if entry.name != "home"] == ["a.helios"]
    assert info_of(shell, path)["ended_well"]


def test_recording_is_readable_after_a_kill(shell: Shell, tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    with shell.start("record", "--demo", "--speed", "5", "--out", str(path)) as process:
        wait_until(lambda: observations_in(path) > 30)
        process.kill()
        process.communicate(timeout=60)
    observations = observations_in(path)
    record = info_of(shell, path)
    assert not record["ended_well"]
    assert record["observations"] == observations
    lines = shell.run("tail", str(path), "--json", "--periodic").stdout.splitlines()
    assert len(lines) == tailed_count(record) > 0
    complete_path = tmp_path / "b.helios"
    assert shell.run("trim", str(path), "--last", "1d", "--out", str(complete_path)).returncode == 0
    assert info_of(shell, complete_path)["events"] == record["events"]


def test_full_disk_is_reported_and_the_recording_is_readable(shell: Shell, tmp_path: Path) -> None:
    path = tmp_path / "a.helios"

    def shrink() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (96 * 1024, 96 * 1024))

    # Compiled modules cannot be written with such a limit.
    shell.environment = {"PYTHONDONTWRITEBYTECODE": "1"}
    result = shell.run_for(
        24, "record", "--demo", "--speed", "50", "--force", "--out", str(path), before=shrink, code=1
    )
    assert result.returncode == 1, result.stderr
    assert "not recording: " in result.stderr
    assert "could not be saved" in result.stderr.splitlines()[-1]
    record = info_of(shell, path)
    assert tailed_count(record) == len(shell.run("tail", str(path), "--periodic").stdout.splitlines()) > 0


def test_new_files_are_private_with_any_umask(shell: Shell, tmp_path: Path) -> None:
    recording = tmp_path / "new.helios"
    table = tmp_path / "new.csv"
    open_to_all = partial(os.umask, 0)
    assert shell.run_for(1, "record", "--demo", "--force", "--out", str(recording), before=open_to_all).returncode == 0
    # An export has no chmod of its own, so its mode is that of its creation.
    result = shell.run("export", str(recording), "--format", "csv", "--out", str(table), before=open_to_all)
    assert result.returncode == 0, result.stderr
    new_files = [recording, table, *shell.home.rglob("*")]
    assert [path for path in new_files if path.stat().st_mode & 0o077] == []
