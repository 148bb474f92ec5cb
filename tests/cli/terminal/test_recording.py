"""The terminal view of logs."""

from pathlib import Path
from typing import Any

import pytest
from helios_desktop.core.recordings.given_files import as_recording
from tests.support.etcd.real_logs import REAL

from helios_desktop.cli.terminal.app import TerminalView
from helios_desktop.cli.terminal.recording import show_recording_view
from tests.cli.terminal.screens import shown


async def test_logs_have_all_incidents_with_their_lines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    screens: list[str] = []
    run_async = TerminalView.run_async

    async def press_keys(pilot: Any) -> None:
        for key in ("home", "enter", "end"):
            await pilot.press(key)
            screens.append(shown(pilot.app))
        await pilot.press("q")

    def run_headless(view: TerminalView, **_options: object) -> Any:
        return run_async(view, headless=True, size=(120, 40), auto_pilot=press_keys)

    monkeypatch.setattr(TerminalView, "run_async", run_headless)
    path = as_recording([REAL / "stops.tar.xz"], tmp_path, lambda _done: None)
    assert await show_recording_view(path) == 0
    overview, why, evidence = screens
    assert "1 incident" in overview
    assert "There was no leader for 12 to 13" in overview
    assert "cp1, cp2 and cp3 were down" in why
    assert not any(word in overview for word in ("Live", "Pause", "Commits", "NOW"))
    assert ".log:" in evidence
