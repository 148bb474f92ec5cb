"""Keyboard and mouse interaction with the non-blocking command palette."""

from functools import partial

import pytest
from PySide6.QtCore import QPoint, Qt
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy, QTest
from PySide6.QtWidgets import QApplication, QLineEdit, QMainWindow, QPushButton, QVBoxLayout, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.qt.commands.palette import Palette, PaletteModel
from helios_desktop.qt.commands.palette_entries import PaletteEntry
from helios_desktop.qt.style.theme import DARK, LIGHT

NAMES = ["Hold", "Reconnect now", "Save a recording…", *(f"node{number}" for number in range(1, 31))]


class PaletteDriver:
    """A window with a palette. Records each entry that runs and the widget that had focus at the time."""

    def __init__(self) -> None:
        self.ran: list[tuple[str, QWidget | None]] = []
        self.window = QMainWindow()
        ground = QWidget()
        self.window.setCentralWidget(ground)
        column = QVBoxLayout(ground)
        self.field = QLineEdit()
        self.button = QPushButton("Go")
        column.addWidget(self.field)
        column.addWidget(self.button)
        self.palette = Palette(self.window, DARK, (self.entries,), ("node7", "gone"))
        self.window.resize(900, 600)
        self.window.show()
        self.field.setFocus()

    def entries(self) -> list[PaletteEntry]:
        """Return the entries."""
        return [
            PaletteEntry(
                name,
                name,
                "Nodes" if name.startswith("node") else "Actions",
                partial(self.run, name),
                detail="Follower" if name == "node2" else "",
                keys="Ctrl+R" if name == "Reconnect now" else "",
                disabled_reason="Nothing is recorded for this cluster." if name == "Save a recording…" else "",
                is_on=name == "node1",
            )
            for name in NAMES
        ]

    def run(self, name: str) -> None:
        """Record that an entry was run."""
        self.ran.append((name, QApplication.focusWidget()))

    def current(self) -> str:
        """Return the title of the current row."""
        return str(self.palette.list.currentIndex().data())

    def press(self, *keys: Qt.Key) -> None:
        """Press the keys in order."""
        for key in keys:
            QTest.keyClick(self.palette.field, key)


@pytest.fixture
def driver(qapp: QApplication, qtbot: QtBot) -> PaletteDriver:
    palette_driver = PaletteDriver()
    qtbot.addWidget(palette_driver.window)
    return palette_driver


def test_enter_restores_the_focus_and_runs_the_entry(driver: PaletteDriver) -> None:
    driver.palette.open()
    assert driver.palette.field.hasFocus()
    QTest.keyClicks(driver.palette.field, "recon")
    assert driver.current() == "Reconnect now"
    driver.press(Qt.Key.Key_Return)
    assert driver.ran == [("Reconnect now", driver.field)]
    assert not driver.palette.isVisible()


def test_escape_gives_the_focus_back(driver: PaletteDriver) -> None:
    driver.button.setFocus()
    driver.palette.open()
    driver.press(Qt.Key.Key_Escape)
    assert driver.button.hasFocus()
    assert not driver.palette.isVisible()
    assert driver.ran == []


def test_shortcut_toggles_palette(driver: PaletteDriver) -> None:
    driver.palette.open()
    driver.palette.open()
    assert not driver.palette.isVisible()
    assert driver.field.hasFocus()


def test_focus_is_not_restored_to_a_deleted_control(driver: PaletteDriver, qtbot: QtBot) -> None:
    driver.button.setFocus()
    driver.palette.open()
    with qtbot.waitSignal(driver.button.destroyed):
        driver.button.deleteLater()
    driver.press(Qt.Key.Key_Escape)
    assert not driver.palette.isVisible()


def test_navigation_keys_move_and_tab_keeps_focus(driver: PaletteDriver) -> None:
    driver.palette.open()
    assert driver.current() == "node7"  # recently used
    driver.press(Qt.Key.Key_Down, Qt.Key.Key_Tab)
    assert driver.current() == "node1"
    driver.press(Qt.Key.Key_Up, Qt.Key.Key_Up)
    assert driver.current() == "Save a recording…"  # the last, because it is unavailable
    driver.press(Qt.Key.Key_Up, Qt.Key.Key_Up, Qt.Key.Key_Up)
    assert driver.current() == "node30"  # above the name of a group
    driver.press(Qt.Key.Key_PageUp)
    assert driver.current() == "node20"
    driver.press(Qt.Key.Key_PageDown, Qt.Key.Key_PageDown, Qt.Key.Key_Down)
    assert driver.current() == "node7"
    assert driver.palette.field.hasFocus()


def test_group_with_the_best_match_comes_first(driver: PaletteDriver) -> None:
    driver.palette.open()
    QTest.keyClicks(driver.palette.field, "re")
    model = driver.palette.model
    assert [model.index(row, 0).data() for row in range(model.rowCount())] == [
        "Actions",
        "Reconnect now",
        "Save a recording…",
    ]
    assert driver.palette.count.text() == "2 results"


def test_disabled_entry_shows_its_reason_and_does_not_run(driver: PaletteDriver) -> None:
    driver.palette.open()
    QTest.keyClicks(driver.palette.field, "save")
    assert "Nothing is recorded for this cluster." in driver.palette.field.accessibleDescription()
    driver.press(Qt.Key.Key_Return)
    assert driver.palette.isVisible()
    assert driver.ran == []


def test_empty_result_is_shown(driver: PaletteDriver) -> None:
    driver.palette.open()
    QTest.keyClicks(driver.palette.field, "xyzzy")
    assert driver.palette.count.text() == "No results"
    driver.press(Qt.Key.Key_Down, Qt.Key.Key_Return)
    assert driver.palette.isVisible()


def test_click_runs_row_and_outside_click_closes(driver: PaletteDriver) -> None:
    driver.palette.open()
    rows = driver.palette.list
    place = rows.visualRect(driver.palette.model.index(2, 0)).center()
    QTest.mouseClick(rows.viewport(), Qt.MouseButton.LeftButton, pos=place)
    assert [name for name, _focus in driver.ran] == ["node1"]
    driver.palette.open()
    QTest.mouseClick(driver.palette, Qt.MouseButton.LeftButton, pos=QPoint(5, 5))
    assert not driver.palette.isVisible()
    driver.palette.open()
    driver.button.setFocus(Qt.FocusReason.MouseFocusReason)
    assert not driver.palette.isVisible()
    assert driver.button.hasFocus()


def test_recently_used_entries_come_first(driver: PaletteDriver) -> None:
    spy = QSignalSpy(driver.palette.used)
    driver.palette.open()
    QTest.keyClicks(driver.palette.field, "node3")
    driver.press(Qt.Key.Key_Return)
    assert spy.at(0) == [("node3", "node7", "gone")]
    driver.palette.open()
    assert driver.current() == "node3"


def test_palette_stays_centred_within_window(driver: PaletteDriver) -> None:
    driver.palette.open()
    for width in (1200, 500):
        driver.window.resize(width, 600)
        QApplication.processEvents()
        geometry = driver.palette.box.geometry()
        assert abs(geometry.center().x() - width // 2) <= 1
        assert driver.window.rect().contains(geometry)


def test_closed_palette_has_no_entries(driver: PaletteDriver) -> None:
    driver.palette.open()
    driver.palette.set_theme(LIGHT)
    assert driver.palette.grab().toImage().pixelColor(QPoint(300, 100)).isValid()
    driver.press(Qt.Key.Key_Escape)
    assert driver.palette.model.rowCount() == 0
    assert driver.palette.visibleRegion().isEmpty()


def test_model_passes_the_qt_model_tester(driver: PaletteDriver) -> None:
    model = PaletteModel()
    tester = QAbstractItemModelTester(model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    model.show(driver.entries(), ("node7",))
    for query in ("n", "node2", "zzz", ""):
        model.search(query)
    assert model.index(1, 0).data(Qt.ItemDataRole.AccessibleTextRole) == "node7, Nodes"
    assert tester.model() is model
