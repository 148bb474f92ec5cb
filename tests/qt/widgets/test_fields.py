"""Input controls used in dialogs."""

import pytest
from PySide6.QtCore import QLocale, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QWidget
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
    ("typed", "is_whole", "values"),
    [("1.5", False, [1.5]), ("1,5", False, [1.5]), ("1.5", True, []), ("150", True, []), ("1:3", True, [])],
)
def test_no_typed_key_of_a_number_is_dropped(
    qtbot: QtBot, locale: str, typed: str, is_whole: bool, values: list[float]
) -> None:
    qtbot.addWidget(dialog := QWidget(locale=QLocale(locale)))
    field = NumberField(0, 99, is_whole=is_whole)
    field.setParent(dialog)
    entered_values = list[float]()
    field.entered.connect(entered_values.append)

    QTest.keyClicks(field, typed)

    assert field.text() == typed
    assert field.commit() is bool(values)
    field.commit()
    assert entered_values == values


@pytest.mark.parametrize(("pasted", "is_valid"), [(" 12\r\n", True), ("1\n2", False), ("1\t2", False)])
def test_pasted_lines_are_not_joined(qtbot: QtBot, pasted: str, is_valid: bool) -> None:
    qtbot.addWidget(field := NumberField(0, 99))
    QApplication.clipboard().setText(pasted)

    field.paste()

    assert field.commit() is is_valid
