"""The real program with its window, on folders of its own."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.qt.app.program import Program
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import DARK
from tests.qt.app.programs import program_in


@pytest.fixture
async def program(tmp_path: Path) -> AsyncIterator[Program]:
    """Give a program on folders of its own, without a keyring."""
    made = program_in(tmp_path)
    yield made
    await made.fleet.end()


@pytest.fixture
async def host(qapp: QApplication, program: Program, settings: QSettings, tmp_path: Path) -> AsyncIterator[WindowHost]:
    """Give the host of its window, which is open and empty."""
    session = SessionRestore(program, SessionFile(tmp_path / "last_open.json"))
    made = WindowHost(qapp, program, session, settings, LiveSettings(SettingsFile(tmp_path)), DARK)
    made.window.show()
    yield made
    await made.shut_down()
