"""Labels that change every second are updated without a new layout of the window."""

import pytest
from PySide6.QtCore import QEvent, QObject
from PySide6.QtWidgets import QHBoxLayout, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.qt.widgets.labels import make_label, make_note, show_text


class Room(QWidget):
    """A label and its neighbour; `layouts` counts how often they were laid out."""

    def __init__(self) -> None:
        super().__init__()
        self.label, self.beside = make_label("12 s ago"), make_label("beside")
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
def room(qtbot: QtBot) -> Room:
    room = Room()
    qtbot.addWidget(room)
    room.show()
    qtbot.waitExposed(room)
    qtbot.waitUntil(lambda: room.layouts > 0)
    return room


def test_text_of_the_same_size_requests_no_layout(qtbot: QtBot, room: Room) -> None:
    before = room.layouts
    show_text(room.label, "21 s ago")
    show_text(room.label, "longer than it was")
    qtbot.waitUntil(lambda: room.layouts > before)
    assert room.layouts == before + 1
    assert room.label.text() == "longer than it was"


def test_longer_text_moves_its_neighbour(qtbot: QtBot, room: Room) -> None:
    x = room.beside.x()
    show_text(room.label, "a good deal longer than it was")
    qtbot.waitUntil(lambda: room.beside.x() > x)
    assert room.label.width() >= room.label.sizeHint().width()


def test_a_text_of_the_same_width_is_painted(room: Room) -> None:
    before = room.grab().toImage()
    show_text(room.label, "21 s ago")
    assert room.label.isVisible()
    assert not room.label.isHidden()
    assert room.grab().toImage() != before


def test_wrapped_text_always_requests_a_layout(qtbot: QtBot, room: Room) -> None:
    note = make_note("short")
    room.row.addWidget(note)
    qtbot.waitUntil(note.isVisible)
    before = room.layouts
    show_text(note, "other")
    qtbot.waitUntil(lambda: room.layouts > before)
