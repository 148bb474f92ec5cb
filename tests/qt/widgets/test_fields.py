"""The controls of dialogs."""

from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from pytestqt.qtbot import QtBot

from helios_desktop.qt.widgets.fields import Segments
from tests.tools.gallery.access import unreachable


def test_arrow_keys_reach_the_segments_that_tab_skips(qtbot: QtBot) -> None:
    segments, chosen = Segments({"system": "System", "light": "Light", "dark": "Dark"}), list[str]()
    qtbot.addWidget(segments)
    segments.chosen.connect(chosen.append)
    segments.show_value("system")
    with qtbot.waitActive(segments):
        segments.show()
    for key in (Qt.Key.Key_Right, Qt.Key.Key_Right, Qt.Key.Key_Left):
        QTest.keyClick(segments.focusWidget(), key)
    assert chosen == ["light", "dark", "light"]
    assert unreachable(segments) == []
    segments.buttons["light"].setFocusPolicy(Qt.FocusPolicy.NoFocus)
    assert len(unreachable(segments)) == 3
