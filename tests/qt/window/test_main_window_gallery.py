"""The gallery covers every panel and finds no visual defects in the worst-case states."""

import importlib
import json
import pkgutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import pytest
from PySide6.QtWidgets import (
    QDialog,
    QSplitter,
    QWidget,
)

from helios_desktop import qt
from helios_desktop.qt.inspector.demo_panel import DemoPanel
from helios_desktop.qt.inspector.details_page import DetailsPage
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.widgets.dialogs import OpenFileDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.tools.gallery.panels import SHOWN

ROOT: Final = Path(__file__).parents[3]
pytestmark = pytest.mark.slow


def load_every_module() -> None:
    """Import every GUI module so that all widget subclasses are registered."""
    for module in pkgutil.walk_packages(qt.__path__, f"{qt.__name__}."):
        with suppress(ModuleNotFoundError):  # of what only another system has
            importlib.import_module(module.name)


def kinds_of(base: type[QWidget]) -> Iterator[type[QWidget]]:
    """Yield the leaf subclasses of `base`, which are the classes that get instantiated."""
    for kind in base.__subclasses__():
        yield from kinds_of(kind) if kind.__subclasses__() else [kind]


async def test_every_panel_and_every_dialog_is_in_the_gallery(hidden_window: MainWindow) -> None:
    load_every_module()
    gallery_kinds = {panel.kind for panel in SHOWN}
    dialogs = {kind for kind in kinds_of(QDialog) if kind.__module__.startswith(qt.__name__)}
    assert dialogs - {OpenFileDialog} <= gallery_kinds  # the system draws that one
    public = (part for name, part in vars(hidden_window.panels).items() if not name.startswith("_"))
    parts = {type(part) for part in public if isinstance(part, QWidget)} - {QWidget}
    assert {
        kind for kind in parts if not issubclass(kind, ToolButton | DetailsPage | DemoPanel | QSplitter)
    } <= gallery_kinds
    assert {panel.title for panel in SHOWN if not panel.states} == set()


@pytest.mark.parametrize(("scale", "state"), [(1, "long"), (1, "large"), (2, "no-quorum")])
def test_worst_states_have_no_visual_defects(scale: int, state: str) -> None:
    command = [sys.executable, "-m", "tests.tools.gallery", "--check", "--scale", str(scale), "--states", state]
    process = subprocess.run([*command, "--themes", "light"], stdout=subprocess.PIPE, check=True, cwd=ROOT)
    pictures = [json.loads(line) for line in process.stdout.splitlines()]
    assert len(pictures) >= 14
    assert {picture["panel"]: picture["faults"] for picture in pictures if picture["faults"]} == {}
