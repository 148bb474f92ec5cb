"""All keyboard shortcuts in one dialog."""

from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QGridLayout, QPushButton, QWidget

from helios_desktop.qt.commands.actions import plain_title
from helios_desktop.qt.commands.commands import MENUS, Commands
from helios_desktop.qt.style.style_sheet import GAP
from helios_desktop.qt.widgets.dialogs import PADDING, ModalDialog
from helios_desktop.qt.widgets.labels import make_label

_WIDTH_PX: Final = 720
_COLUMNS: Final = 2


class ShortcutsDialog(ModalDialog):
    """Lists the actions that have keys, by menu. It is deleted when it closes, since titles depend on the context."""

    def __init__(self, commands: Commands, parent: QWidget) -> None:
        super().__init__("Keyboard shortcuts", parent, _WIDTH_PX)
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        menus = QGridLayout()
        menus.setHorizontalSpacing(2 * PADDING)
        menus.setVerticalSpacing(PADDING)
        for number, menu in enumerate(MENUS):
            row, column = divmod(number, _COLUMNS)
            menus.addLayout(_shortcuts_of(menu, commands), row, column, Qt.AlignmentFlag.AlignTop)
            menus.setColumnStretch(column, 1)
        self.body.addLayout(menus)
        done = QPushButton("Done")
        done.clicked.connect(self.accept)
        self.add_buttons(done)


def _shortcuts_of(menu: str, commands: Commands) -> QGridLayout:
    """Return the name of a menu, and below it one row per action that has keys."""
    rows = QGridLayout()
    rows.setSpacing(GAP)
    rows.addWidget(make_label(plain_title(menu), kind="heading"), 0, 0)
    actions = (action for place in MENUS[menu] for action in commands if action.place is place and action.keys)
    for row, action in enumerate(actions, 1):
        rows.addWidget(make_label(commands.title(action)), row, 0)
        rows.addWidget(make_label(commands.keys(action), kind="dim"), row, 1, Qt.AlignmentFlag.AlignRight)
    return rows
