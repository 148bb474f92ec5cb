"""Dialog that lists all keyboard shortcuts."""

from collections.abc import Iterable
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QGridLayout, QWidget

from helios_desktop.qt.commands.actions import plain_title
from helios_desktop.qt.commands.commands import MENUS, Commands, format_shortcut
from helios_desktop.qt.style.style_sheet import GAP
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import MEDIUM, PADDING, ModalDialog
from helios_desktop.qt.widgets.labels import make_label

_COLUMNS: Final = 2
_WITHOUT_MENU: Final = {
    "Everywhere": (("Go back, or go live", "Esc"), ("Copy the selection", "Ctrl+C")),
    "Graphs": (
        ("Step in time", "Left; Right"),
        ("Move the range", "Shift+Left; Shift+Right"),
        ("Zoom in or out", "+; -"),
        ("Reset the zoom", "0; Home"),
    ),
    "Timeline": (("Step through the rows", "Up; Down"), ("Expand or collapse a group", "Right; Left")),
}
"""Shortcuts that have no menu item and are handled by the focused panel."""


class ShortcutsDialog(ModalDialog):
    """Dialog that lists the keyboard shortcuts, grouped by menu.

    The dialog is deleted when closed instead of being reused, because action titles change with the displayed page.
    """

    def __init__(self, commands: Commands, parent: QWidget) -> None:
        super().__init__("Keyboard shortcuts", parent, MEDIUM)
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        menus = QGridLayout()
        menus.setHorizontalSpacing(2 * PADDING)
        menus.setVerticalSpacing(PADDING)
        groups = [_group(plain_title(menu), _shortcuts_of(menu, commands)) for menu in MENUS]
        groups += (_group(heading, keys) for heading, keys in _WITHOUT_MENU.items())
        for number, group in enumerate(groups):
            row, column = divmod(number, _COLUMNS)
            menus.addLayout(group, row, column, Qt.AlignmentFlag.AlignTop)
            menus.setColumnStretch(column, 1)
        self.body.addLayout(menus)
        self.add_buttons(make_button("Done", self.accept))


def _shortcuts_of(menu: str, commands: Commands) -> list[tuple[str, str]]:
    actions = (action for place in MENUS[menu] for action in commands if action.place is place and action.keys)
    return [(commands.title(action), action.keys) for action in actions]


def _group(heading: str, shortcuts: Iterable[tuple[str, str]]) -> QGridLayout:
    """Return a layout with a heading and one row per (title, keys) pair."""
    rows = QGridLayout()
    rows.setSpacing(GAP // 2)
    rows.addWidget(make_label(heading, kind="heading"), 0, 0)
    for row, (title, keys) in enumerate(shortcuts, 1):
        shown = " or ".join(map(format_shortcut, keys.split("; ")))
        rows.addWidget(make_label(title), row, 0)
        rows.addWidget(make_label(shown, kind="dim"), row, 1, Qt.AlignmentFlag.AlignRight)
    return rows
