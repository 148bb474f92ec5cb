"""The checks of the gallery find each planted fault, and the gallery is complete."""

import importlib
import json
import pkgutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtGui import QPainter, QPaintEvent
from PySide6.QtWidgets import (
    QApplication,
    QCheckBox,
    QDialog,
    QFrame,
    QHBoxLayout,
    QLabel,
    QLineEdit,
    QPushButton,
    QTableWidget,
    QTableWidgetItem,
    QVBoxLayout,
    QWidget,
)
from pytestqt.qtbot import QtBot

from helios_desktop import qt
from helios_desktop.qt.inspector.details_page import DetailsPage
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.widgets.dialogs import FilesDialog
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.labels import ElidedLabel
from helios_desktop.qt.window.demo_panel import DemoPanel
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.scene import FakeHost
from tests.tools.gallery.access import disordered, nameless, unreachable
from tests.tools.gallery.contrast import faint
from tests.tools.gallery.painted import listening
from tests.tools.gallery.panels import SHOWN
from tests.tools.gallery.structure import faults

ROOT: Final = Path(__file__).parents[3]
pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


class Painted(QWidget):
    """Draws two texts by hand, the second over the first, and one in too small a room."""

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Qt's."""
        painter = QPainter(self)
        painter.drawText(4, 20, "first")
        painter.drawText(10, 22, "second")
        painter.drawText(0, 40, 30, 20, 0, "a room that is too small")


class PaintedBeside(QWidget):
    """Draws a text that begins inside and ends outside of it, in a room that is as wide as the text."""

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Qt's."""
        QPainter(self).drawText(self.width() - 30, 0, 300, 20, 0, "12 345 678 901")


def cut_cell() -> QWidget:
    """A table with a narrow column and no tool tips."""
    table = QTableWidget(1, 1)
    table.setHorizontalHeaderLabels(["Commit index"])
    table.setItem(0, 0, QTableWidgetItem("12 345 678 901"))
    table.setColumnWidth(0, 40)
    return table


def two(first: QWidget, second: QWidget, *, is_row: bool = False) -> QWidget:
    """Both in one widget, in this order."""
    made = QWidget()
    layout = QHBoxLayout(made) if is_row else QVBoxLayout(made)
    layout.addWidget(first)
    layout.addWidget(second)
    return made


def cut_label() -> QWidget:
    """Needs more room than it has."""
    label = QLabel("more than fits into sixty pixels")
    label.setFixedWidth(60)
    return two(label, QLabel())


def overlapping() -> QWidget:
    """Has less room than both need."""
    made = two(QPushButton("one"), QPushButton("other"))
    for button in made.findChildren(QPushButton):
        button.setMinimumHeight(40)
    made.setFixedHeight(50)
    return made


def outside() -> QWidget:
    """A child that is moved away."""
    made = QWidget()
    made.resize(100, 100)
    QFrame(made).setGeometry(80, 80, 60, 10)
    return made


def without_name() -> QWidget:
    """A field without a name."""
    return two(QLineEdit(), QLabel("Name"))


def without_key() -> QWidget:
    """A switch that takes no focus."""
    switch = QCheckBox("Switch")
    switch.setFocusPolicy(switch.focusPolicy().NoFocus)
    return two(switch, QLabel())


def back_to_front() -> QWidget:
    """Made in another order than it is read in."""
    made = QWidget()
    column = QVBoxLayout(made)
    column.addWidget(QPushButton("second"))
    column.insertWidget(0, QPushButton("first"))
    return made


@pytest.mark.parametrize(
    ("make", "sentence"),
    [
        (cut_label, "cut: “more than fits into sixty pixels”"),
        (overlapping, "lies over QPushButton"),
        (outside, "stands outside of"),
        (lambda: two(QLabel("\U000f0000"), QLabel()), "no face has all signs of"),
        (Painted, "painted: “first” lies over “second”"),
        (Painted, "painted: cut, “a room that is too small”"),
        (PaintedBeside, "painted: cut, “12 345 678 901” lies"),
        (cut_cell, "cell cut: “12 345 678 901”"),
        (cut_cell, "heading cut: “Commit index”"),
        (without_name, "QLineEdit in QWidget “” has no name"),
        (without_key, "QCheckBox “Switch” is reached by no key"),
        (back_to_front, "Tab goes from QPushButton “second” back to QPushButton “first”"),
    ],
    ids=[
        "cut",
        "overlapping",
        "outside",
        "glyph",
        "painted over",
        "painted cut",
        "painted beside",
        "cell",
        "heading",
        "name",
        "key",
        "order",
    ],
)
def test_a_planted_fault_is_found(qtbot: QtBot, make: Callable[[], QWidget], sentence: str) -> None:
    planted = make()
    qtbot.addWidget(planted)
    planted.show()
    with listening(planted) as written:
        planted.grab()
    found = faults(planted, written) + nameless(planted) + unreachable(planted) + disordered(planted)
    assert any(sentence in fault for fault in found), found


def test_a_line_that_is_cut_needs_a_tool_tip_and_has_one(qtbot: QtBot) -> None:
    label = ElidedLabel("")
    qtbot.addWidget(label)
    label.resize(60, 20)
    label.show()
    label.show_line("more than fits into sixty pixels")
    assert faults(label, []) == []
    assert label.toolTip() == "more than fits into sixty pixels"
    label.setToolTip("")
    assert len(faults(label, [])) == 1
    label.resize(400, 20)
    assert (label.toolTip(), label.is_cut) == ("", False)


@pytest.mark.parametrize(("colour", "is_faint"), [("#4a4f57", True), (DARK.text_secondary.name(), False)])
def test_low_contrast_text_is_found(qtbot: QtBot, colour: str, is_faint: bool) -> None:
    label = QLabel("Magnificent M")
    qtbot.addWidget(label)
    label.setStyleSheet(f"color: {colour}; background: {DARK.background.name()}; font-size: 40pt")
    label.show()
    assert bool(faint(label.grab().toImage(), label, [])) is is_faint


def load_every_module() -> None:
    """Import every module of the window, so that the subclasses of a widget are complete."""
    for module in pkgutil.walk_packages(qt.__path__, f"{qt.__name__}."):
        with suppress(ModuleNotFoundError):  # of what only another system has
            importlib.import_module(module.name)


def kinds_of(base: type[QWidget]) -> Iterator[type[QWidget]]:
    """All classes below it that are made: not those of which there are further kinds."""
    for kind in base.__subclasses__():
        yield from kinds_of(kind) if kind.__subclasses__() else [kind]


def test_every_panel_and_every_dialog_is_in_the_gallery(
    qapp: QApplication, host: FakeHost, settings: QSettings, qtbot: QtBot
) -> None:
    load_every_module()
    shown = {panel.kind for panel in SHOWN}
    dialogs = {kind for kind in kinds_of(QDialog) if kind.__module__.startswith(qt.__name__)}
    assert dialogs - {FilesDialog} <= shown  # the system draws that one
    window = MainWindow(host, qapp, settings, theme=DARK)
    qtbot.addWidget(window)
    public = (part for name, part in vars(window.panels).items() if not name.startswith("_"))
    parts = {type(part) for part in public if isinstance(part, QWidget)}
    assert {kind for kind in parts if not issubclass(kind, FlatButton | DetailsPage | DemoPanel)} <= shown
    assert {panel.title for panel in SHOWN if not panel.states} == set()


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize(("scale", "state"), [(1, "long"), (1, "large"), (2, "no-quorum")])
def test_nothing_is_cut_hidden_or_too_faint_in_the_worst_states(scale: int, state: str) -> None:
    command = [sys.executable, "-m", "tests.tools.gallery", "--check", "--scale", str(scale), "--states", state]
    taken = subprocess.run([*command, "--themes", "light"], stdout=subprocess.PIPE, check=True, cwd=ROOT)
    pictures = [json.loads(line) for line in taken.stdout.splitlines()]
    assert len(pictures) >= 14
    assert {picture["panel"]: picture["faults"] for picture in pictures if picture["faults"]} == {}
