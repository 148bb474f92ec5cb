"""Fixtures for a command's process, stdout and stderr."""

import faulthandler
from pathlib import Path

import pytest

from tests.support.scripted_monitor import OutputStream
from tests.support.systems import STATE_HOME


@pytest.fixture
def out() -> OutputStream:
    """The standard output."""
    return OutputStream()


@pytest.fixture
def err() -> OutputStream:
    """The standard error."""
    return OutputStream()


@pytest.fixture
def same_process(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Isolate the test process from the process-wide side effects of `main`."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(STATE_HOME, str(tmp_path))
    monkeypatch.setattr(faulthandler, "enable", lambda _file: None)
    monkeypatch.setattr(faulthandler, "disable", lambda: None)
