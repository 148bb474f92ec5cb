"""Input controls used in dialogs."""

import pytest
from PySide6.QtCore import QLocale, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.qt.widgets.fields import NumberField, SegmentedControl
from tests.tools.gallery.access import unreachable


def test_arrow_keys_reach_the_segments_that_tab_skips(qtbot: QtBot) -> None:
    segments = SegmentedControl({"system": "System", "light": "Light", "dark": "Dark"})
    choices = list[str]()
    qtbot.addWidget(segments)
    segments.chosen.connect(choices.append)
    segments.show_value("system")
    with qtbot.waitActive(segments):
        segments.show()
    for key in (Qt.Key.Key_Right, Qt.Key.Key_Right, Qt.Key.Key_Left):
        QTest.keyClick(segments.focusWidget(), key)
    assert choices == ["light", "dark", "light"]
    assert unreachable(segments) == []
    segments.buttons["light"].setFocusPolicy(Qt.FocusPolicy.NoFocus)
    assert len(unreachable(segments)) == 3


@pytest.mark.parametrize("locale", ["de_DE", "en_US"])
@pytest.mark.parametrize(
    ("typed", "decimals", "value"), [("1.5", 1, 1.5), ("1,5", 1, 1.5), ("1.5", 0, 7), ("150", 0, 7)]
)
def test_no_typed_key_of_a_number_is_dropped(
    qtbot: QtBot, locale: str, typed: str, decimals: int, value: float
) -> None:
    qtbot.addWidget(dialog := QWidget(locale=QLocale(locale)))
    field = NumberField()
    field.setParent(dialog)
    field.setKeyboardTracking(False)
    field.setDecimals(decimals)
    field.setValue(7)
    field.selectAll()
    QTest.keyClicks(field, f"{typed}\r")
    assert field.value() == value
