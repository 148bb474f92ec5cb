"""The rows of recent recordings."""

from pathlib import Path

import pytest
from PySide6.QtGui import QColor
from pytestqt.qtbot import QtBot

from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.start_page.rows import RecentRecording, RecordingRow
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.widgets.labels import Symbol
from tests.support.fakes import NS, START_S


@pytest.mark.parametrize(("error", "colour"), [("", DARK.text_secondary), ("The file is damaged.", DARK.warning)])
def test_only_unreadable_recording_is_amber(qtbot: QtBot, view: ViewContext, error: str, colour: QColor) -> None:
    row = RecordingRow(view, RecentRecording(Path("night.helios"), START_S * NS, error=error), START_S * NS)
    qtbot.addWidget(row)
    (symbol,) = row.findChildren(Symbol)
    image = symbol.pixmap().toImage()
    assert colour in [image.pixelColor(x, y) for x in range(image.width()) for y in range(image.height())]
