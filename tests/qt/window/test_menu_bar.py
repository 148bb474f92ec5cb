"""The main window's menus and shortcuts."""

import re
import sys

import pytest
from PySide6.QtWidgets import QMenu

from helios_desktop.qt.commands.actions import ActionContext, plain_title
from helios_desktop.qt.commands.palette_entries import PALETTE, action_entries
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.qt import user

pytestmark = pytest.mark.slow

SHORTCUTS = {
    "Ctrl+O": "recording.open",
    "Ctrl+S": "recording.save",
    "Ctrl+E": "timeline.export",
    "Ctrl+W": "view.close",
    "Ctrl+,": "settings.show",
    "Ctrl+Q": "program.quit",
    "Ctrl+F": "timeline.find",
    "/": "timeline.find",
    "Ctrl+K": "palette.open",
    "Ctrl+P": "view.hold",
    "Ctrl+L": "view.live",
    "Ctrl+I": "verdict.why",
    "Ctrl+Shift+I": "events.incidents",
    "Ctrl+G": "events.next",
    "Ctrl+Shift+G": "events.previous",
    "Ctrl+B": "notes.bookmark",
    "Ctrl+Shift+B": "notes.list",
    "Ctrl+Shift+M": "timeline.messages",
    "Ctrl+T": "timeline.enlarge",
    "Ctrl+Meta+F" if sys.platform == "darwin" else "F11": "window.full",
    "Ctrl+Shift+C": "graphs.picture",
    "Ctrl+N": "cluster.connect",
    "Ctrl+R": "cluster.reconnect",
    "Ctrl+Shift+A": "clusters.all",
    "Ctrl+Shift+S": "clusters.manage",
    "Ctrl+D": "cluster.demo",
    "F1": "help.docs",
    "Ctrl+/": "shortcuts.show",
}


def items(menu: QMenu) -> str:
    """Return the visible items, with a bar for each separator."""
    titles = ("|" if item.isSeparator() else plain_title(item.text()) for item in menu.actions() if item.isVisible())
    return ", ".join(titles).replace(", |,", " |").replace("\xa0", " ")


async def test_menu_items(watching: MainWindow) -> None:
    assert {
        plain_title(menu.title()): items(menu) for menu in watching.menuBar().findChildren(QMenu) if menu.title()
    } == {
        "File": "Open recording…, Export timeline… | Close cluster | Settings…, Quit",
        "View": "Filter timeline, Search… | Pause | Next incident, Previous incident | Add note…, Notes… | "
        "Show messages, Enlarge timeline, Full screen, Reset layout",
        "Cluster": "Connect…, Edit connection…, Reconnect, Disconnect | All clusters, Saved clusters | Start demo | "
        "Mute alerts",
        "Mute alerts": "1 hour, 4 hours, 24 hours",
        "Help": "Documentation, Keyboard shortcuts, About Helios Desktop",
    }


async def test_mnemonics_are_unique(window: MainWindow) -> None:
    for menu in (window.menuBar(), *window.menuBar().findChildren(QMenu)):
        titles = [item.text() for item in menu.actions() if not item.isSeparator()]
        assert len(set(re.findall("&(.)", " ".join(titles).lower()))) == len(titles), titles


async def test_palette_lists_every_action(watching: MainWindow) -> None:
    entries = {entry.id: entry.title for entry in action_entries(watching.commands)}
    assert entries.keys() | {PALETTE} == {action.id for action in watching.commands}
    assert entries["alerts.mute.1"].startswith("Mute alerts for 1")


async def test_every_shortcut_runs_its_action(watching: MainWindow) -> None:
    triggered: list[str] = []
    for action in watching.commands:
        qt_action = watching.commands[action.id]
        qt_action.triggered.disconnect()
        qt_action.triggered.connect(lambda _is_checked=False, name=action.id: triggered.append(name))
    watching.commands.set_context(
        ActionContext(is_watching=True, is_connected=True, has_history=True, has_live=True, close_target="cluster")
    )

    for keys in SHORTCUTS:
        user.press(watching, keys)

    assert triggered == list(SHORTCUTS.values())
    assert {keys for action in watching.commands if action.keys for keys in action.keys.split("; ")} == SHORTCUTS.keys()
