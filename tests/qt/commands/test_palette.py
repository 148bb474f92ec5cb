"""The palette: opened, typed into, chosen from and closed by the keyboard, without stopping anything."""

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


class PaletteScene:
    """A window with a palette, and what it ran, with the widget that had the focus then."""

    def __init__(self) -> None:
        self.ran: list[tuple[str, QWidget | None]] = []
        self.window = QMainWindow()
        ground = QWidget()
        self.window.setCentralWidget(ground)
        column = QVBoxLayout(ground)
        self.field, self.button = QLineEdit(), QPushButton("Go")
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
        """Press these, one after the other."""
        for key in keys:
            QTest.keyClick(self.palette.field, key)


@pytest.fixture
def scene(qapp: QApplication, qtbot: QtBot) -> PaletteScene:
    made = PaletteScene()
    qtbot.addWidget(made.window)
    return made


def test_enter_restores_the_focus_and_runs_the_entry(scene: PaletteScene) -> None:
    scene.palette.open()
    assert scene.palette.field.hasFocus()
    QTest.keyClicks(scene.palette.field, "recon")
    assert scene.current() == "Reconnect now"
    scene.press(Qt.Key.Key_Return)
    assert scene.ran == [("Reconnect now", scene.field)]
    assert not scene.palette.isVisible()


def test_escape_gives_the_focus_back(scene: PaletteScene) -> None:
    scene.button.setFocus()
    scene.palette.open()
    scene.press(Qt.Key.Key_Escape)
    assert scene.button.hasFocus()
    assert not scene.palette.isVisible()
    assert scene.ran == []


def test_the_same_keys_close_it_again(scene: PaletteScene) -> None:
    scene.palette.open()
    scene.palette.open()
    assert not scene.palette.isVisible()
    assert scene.field.hasFocus()


def test_focus_is_not_restored_to_a_deleted_control(scene: PaletteScene, qtbot: QtBot) -> None:
    scene.button.setFocus()
    scene.palette.open()
    with qtbot.waitSignal(scene.button.destroyed):
        scene.button.deleteLater()
    scene.press(Qt.Key.Key_Escape)
    assert not scene.palette.isVisible()


def test_arrows_and_pages_move_through_the_rows_and_tab_stays(scene: PaletteScene) -> None:
    scene.palette.open()
    assert scene.current() == "node7"  # recently used
    scene.press(Qt.Key.Key_Down, Qt.Key.Key_Tab)
    assert scene.current() == "node1"
    scene.press(Qt.Key.Key_Up, Qt.Key.Key_Up)
    assert scene.current() == "Save a recording…"  # the last, because it is unavailable
    scene.press(Qt.Key.Key_Up, Qt.Key.Key_Up, Qt.Key.Key_Up)
    assert scene.current() == "node30"  # above the name of a group
    scene.press(Qt.Key.Key_PageUp)
    assert scene.current() == "node20"
    scene.press(Qt.Key.Key_PageDown, Qt.Key.Key_PageDown, Qt.Key.Key_Down)
    assert scene.current() == "node7"
    assert scene.palette.field.hasFocus()


def test_group_with_the_best_match_comes_first(scene: PaletteScene) -> None:
    scene.palette.open()
    QTest.keyClicks(scene.palette.field, "re")
    model = scene.palette.model
    assert [model.index(row, 0).data() for row in range(model.rowCount())] == [
        "Actions",
        "Reconnect now",
        "Save a recording…",
    ]
    assert scene.palette.count.text() == "2 results"


def test_disabled_entry_shows_its_reason_and_does_not_run(scene: PaletteScene) -> None:
    scene.palette.open()
    QTest.keyClicks(scene.palette.field, "save")
    assert "Nothing is recorded for this cluster." in scene.palette.field.accessibleDescription()
    scene.press(Qt.Key.Key_Return)
    assert scene.palette.isVisible()
    assert scene.ran == []


def test_empty_result_is_shown(scene: PaletteScene) -> None:
    scene.palette.open()
    QTest.keyClicks(scene.palette.field, "xyzzy")
    assert scene.palette.count.text() == "No results"
    scene.press(Qt.Key.Key_Down, Qt.Key.Key_Return)
    assert scene.palette.isVisible()


def test_a_click_runs_a_row_and_one_beside_it_closes(scene: PaletteScene) -> None:
    scene.palette.open()
    rows = scene.palette.list
    place = rows.visualRect(scene.palette.model.index(2, 0)).center()
    QTest.mouseClick(rows.viewport(), Qt.MouseButton.LeftButton, pos=place)
    assert [name for name, _focus in scene.ran] == ["node1"]
    scene.palette.open()
    QTest.mouseClick(scene.palette, Qt.MouseButton.LeftButton, pos=QPoint(5, 5))
    assert not scene.palette.isVisible()
    scene.palette.open()
    scene.button.setFocus(Qt.FocusReason.MouseFocusReason)
    assert not scene.palette.isVisible()
    assert scene.button.hasFocus()


def test_recently_used_entries_come_first(scene: PaletteScene) -> None:
    used = QSignalSpy(scene.palette.used)
    scene.palette.open()
    QTest.keyClicks(scene.palette.field, "node3")
    scene.press(Qt.Key.Key_Return)
    assert used.at(0) == [("node3", "node7", "gone")]
    scene.palette.open()
    assert scene.current() == "node3"


def test_it_stays_in_the_middle_and_within_its_window(scene: PaletteScene) -> None:
    scene.palette.open()
    for width in (1200, 500):
        scene.window.resize(width, 600)
        QApplication.processEvents()
        room = scene.palette.box.geometry()
        assert abs(room.center().x() - width // 2) <= 1
        assert scene.window.rect().contains(room)


def test_closed_palette_has_no_entries(scene: PaletteScene) -> None:
    scene.palette.open()
    scene.palette.set_theme(LIGHT)
    assert scene.palette.grab().toImage().pixelColor(QPoint(300, 100)).isValid()
    scene.press(Qt.Key.Key_Escape)
    assert scene.palette.model.rowCount() == 0
    assert scene.palette.visibleRegion().isEmpty()


def test_model_passes_the_qt_model_tester(scene: PaletteScene) -> None:
    model = PaletteModel()
    tester = QAbstractItemModelTester(model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    model.show(scene.entries(), ("node7",))
    for query in ("n", "node2", "zzz", ""):
        model.search(query)
    assert model.index(1, 0).data(Qt.ItemDataRole.AccessibleTextRole) == "node7, Nodes"
    assert tester.model() is model
