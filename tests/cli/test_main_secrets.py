"""The password and the token of the environment are for this process only."""

import os
from pathlib import Path

import pytest

from helios_desktop.cli import main
from helios_desktop.cli.options import Options
from helios_desktop.core.system.crash_log import CrashLog


def test_password_and_token_are_removed_from_the_environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("HELIOS_PASSWORD", "p1")
    monkeypatch.setenv("HELIOS_TOKEN", "t1")
    seen: list[Options] = []

    async def command(options: Options, _faults: CrashLog) -> int:
        assert not {"HELIOS_PASSWORD", "HELIOS_TOKEN"} & os.environ.keys()
        seen.append(options)
        return 0

    monkeypatch.setattr(main, "_run_command", command)
    monkeypatch.setattr(main, "tune", lambda: None)
    assert main.main(["tail", "localhost:8080", "--user", "ada"]) == 0
    assert seen[0].environment == {"HELIOS_PASSWORD": "p1", "HELIOS_TOKEN": "t1"}
    assert "p1" not in repr(seen)
