"""Labels that change by the second: each is right, and none causes a new layout of the window."""

import pytest
from PySide6.QtCore import QEvent, QObject
from PySide6.QtWidgets import QHBoxLayout, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.qt.widgets.labels import make_label, make_note, show_text


class Room(QWidget):
    """A label and what stands beside it; `layouts` counts how often they were laid out."""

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
        """Qt's."""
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


def test_an_age_that_grows_by_a_second_asks_for_no_layout(qtbot: QtBot, room: Room) -> None:
    before = room.layouts
    show_text(room.label, "21 s ago")
    show_text(room.label, "longer than it was")
    qtbot.waitUntil(lambda: room.layouts > before)
    assert room.layouts == before + 1
    assert room.label.text() == "longer than it was"


def test_a_longer_text_gets_its_room_and_moves_what_stands_beside_it(qtbot: QtBot, room: Room) -> None:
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


def test_a_wrapped_text_always_asks_for_the_lines_that_it_needs(qtbot: QtBot, room: Room) -> None:
    note = make_note("short")
    room.row.addWidget(note)
    qtbot.waitUntil(note.isVisible)
    before = room.layouts
    show_text(note, "other")
    qtbot.waitUntil(lambda: room.layouts > before)
