"""Labels that change every second do not trigger a window relayout."""

import pytest
from PySide6.QtCore import QEvent, QObject
from PySide6.QtWidgets import QHBoxLayout, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.qt.widgets.labels import make_label, make_note, show_text


class LabelRow(QWidget):
    """A label and its neighbour; `layouts` counts how often they were laid out."""

    def __init__(self) -> None:
        super().__init__()
        self.label = make_label("12 s ago")
        self.beside = make_label("beside")
        self.row = QHBoxLayout(self)
        self.row.addWidget(self.label)
        self.row.addWidget(self.beside)
        self.row.addStretch(1)
        self.resize(900, 400)
        self.layouts = 0
        self.installEventFilter(self)

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Count the layout requests."""
        self.layouts += event.type() is QEvent.Type.LayoutRequest
        return False


@pytest.fixture
def row(qtbot: QtBot) -> LabelRow:
    row = LabelRow()
    qtbot.addWidget(row)
    row.show()
    qtbot.waitExposed(row)
    qtbot.waitUntil(lambda: row.layouts > 0)
    return row


def test_text_of_the_same_size_requests_no_layout(qtbot: QtBot, row: LabelRow) -> None:
    before = row.layouts
    show_text(row.label, "21 s ago")
    show_text(row.label, "longer than it was")
    qtbot.waitUntil(lambda: row.layouts > before)
    assert row.layouts == before + 1
    assert row.label.text() == "longer than it was"


def test_longer_text_moves_its_neighbour(qtbot: QtBot, row: LabelRow) -> None:
    x = row.beside.x()
    show_text(row.label, "a good deal longer than it was")
    qtbot.waitUntil(lambda: row.beside.x() > x)
    assert row.label.width() >= row.label.sizeHint().width()


def test_a_text_of_the_same_width_is_painted(row: LabelRow) -> None:
    before = row.grab().toImage()
    show_text(row.label, "21 s ago")
    assert row.label.isVisible()
    assert not row.label.isHidden()
    assert row.grab().toImage() != before


def test_wrapped_text_always_requests_a_layout(qtbot: QtBot, row: LabelRow) -> None:
    note = make_note("short")
    row.row.addWidget(note)
    qtbot.waitUntil(note.isVisible)
    before = row.layouts
    show_text(note, "other")
    qtbot.waitUntil(lambda: row.layouts > before)
