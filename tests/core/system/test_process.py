"""Termination signals, and the environment of child processes."""

import signal
import sys
from unittest.mock import Mock

import pytest

from helios_desktop.core.system import process
from helios_desktop.core.system.process import exit_signals, restore_library_path
from tests.support.systems import posix_processes


@posix_processes
def test_hangup_exits_except_with_nohup() -> None:
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        assert signal.SIGHUP in exit_signals()
        signal.signal(signal.SIGHUP, signal.SIG_IGN)  # as nohup starts a program
        assert signal.SIGHUP not in exit_signals()
    finally:
        signal.signal(signal.SIGHUP, before)


@pytest.mark.parametrize("original", [None, "/opt/lib"])
def test_children_do_not_inherit_bundled_libraries(original: str | None) -> None:
    environment = {"LD_LIBRARY_PATH": "/package/_internal"} | ({"LD_LIBRARY_PATH_ORIG": original} if original else {})
    restore_library_path(environment)
    assert environment.get("LD_LIBRARY_PATH") == original


@pytest.mark.parametrize(("platform", "calls"), [("darwin", 1), ("linux", 0), ("win32", 0)])
def test_app_nap_is_turned_off_on_macos(monkeypatch: pytest.MonkeyPatch, platform: str, calls: int) -> None:
    monkeypatch.setitem(sys.modules, "appnope", appnope := Mock())
    monkeypatch.setattr(process, "sys", Mock(platform=platform))
    monkeypatch.setattr(process, "gc", Mock())
    process.tune()
    assert appnope.nope.call_count == calls
