"""All keyboard shortcuts in one dialog, with a search."""

from typing import Any, Final

from PySide6.QtCore import QAbstractListModel, QModelIndex, QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QPainter
from PySide6.QtWidgets import (
    QAbstractItemView,
    QListView,
    QPushButton,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QWidget,
)

from helios_desktop.qt.commands.actions import Action, plain_title
from helios_desktop.qt.commands.commands import MENUS, Commands
from helios_desktop.qt.commands.palette_entries import Titles
from helios_desktop.qt.style.style_sheet import GAP
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import PADDING, Index, ModalDialog
from helios_desktop.qt.widgets.fields import ClearableField
from helios_desktop.qt.widgets.labels import make_note
from helios_desktop.qt.widgets.painting import draw_background, draw_text, draw_text_before

_SIZE_PX: Final = (640, 640)
_ROW_PX: Final = 30
_HEADING_PX: Final = 14


class ShortcutsDialog(ModalDialog):
    """Lists the actions that have keys, by menu."""

    def __init__(self, commands: Commands, theme: Theme, parent: QWidget) -> None:
        super().__init__("Keyboard shortcuts", parent, *_SIZE_PX)
        self.search = ClearableField()
        self.model = ShortcutsModel(commands)
        self.list = QListView()
        self.nothing = make_note("No results.")
        self._delegate = ShortcutsDelegate(self.model, theme)
        self._build()
        self.search.textChanged.connect(self._search)
        commands.changed.connect(self.model.refresh)

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._delegate.theme = theme
        self.list.viewport().update()

    def _search(self, query: str) -> None:
        self.model.search(query)
        self.nothing.setVisible(not self.model.rowCount())

    def _build(self) -> None:
        self.search.setPlaceholderText("Search by name or shortcut, for example Ctrl+B")
        self.search.setAccessibleName("Search keyboard shortcuts")
        self.list.setModel(self.model)
        self.list.setItemDelegate(self._delegate)
        self.list.setAccessibleName("Shortcuts")
        self.list.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.setProperty("kind", "bare")
        self.nothing.setIndent(GAP)
        self.nothing.hide()
        self.header.addSpacing(PADDING)
        self.header.addWidget(self.search, 1)
        self.header.addSpacing(GAP)
        done = QPushButton("Done")
        done.clicked.connect(self.accept)
        self.body.setContentsMargins(PADDING - GAP, 0, PADDING - GAP, GAP)
        self.body.addWidget(self.nothing)
        self.body.addWidget(self.list, 1)
        self.add_buttons(done, takes_enter=False)


class ShortcutsModel(QAbstractListModel):
    """The actions with keys that match the last `search`, in the order of the menus."""

    def __init__(self, commands: Commands) -> None:
        super().__init__()
        self._commands = commands
        self._rows: list[str | Action] = []
        self.search("")

    def search(self, query: str) -> None:
        """Show the actions whose title, menu or shortcut matches the query."""
        rows: list[str | Action] = []
        for name, places in MENUS.items():
            group = plain_title(name)
            actions = [action for place in places for action in self._commands if action.place is place and action.keys]
            titles = Titles(
                [(self._commands.title(one), f"{group} {self._commands.keys(one)} {one.synonyms}") for one in actions]
            )
            found = sorted(match.title_index for match in titles.find(query))
            rows += [group, *(actions[index] for index in found)] if found else []
        self.beginResetModel()
        self._rows = rows
        self.endResetModel()

    def refresh(self) -> None:
        """Draw all rows again, since titles changed."""
        if self._rows:
            self.dataChanged.emit(self.index(0), self.index(len(self._rows) - 1))

    def action(self, row: int) -> Action | None:
        """Return the action of a row; None for the title of a menu, and if there is no such row."""
        one = self._rows[row] if 0 <= row < len(self._rows) else ""
        return one if isinstance(one, Action) else None

    def keys(self, row: int) -> str:
        """Return the shortcut as text; "" for none."""
        action = self.action(row)
        return "" if action is None else self._commands.keys(action)

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self._rows)

    def flags(self, index: Index) -> Qt.ItemFlag:
        """The names of menus cannot be selected."""
        if self.action(index.row()) is None:
            return Qt.ItemFlag.NoItemFlags
        return Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsSelectable

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return what a cell shows."""
        if not index.isValid():
            return None
        one = self._rows[index.row()]
        title = one if isinstance(one, str) else self._commands.title(one)
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return title
            case Qt.ItemDataRole.AccessibleTextRole if isinstance(one, Action):
                return f"{title}: {self.keys(index.row())}"
            case Qt.ItemDataRole.ToolTipRole if isinstance(one, Action):
                return one.tip or None
            case _:
                return None


class ShortcutsDelegate(QStyledItemDelegate):
    """Draws the rows of a `ShortcutsModel`."""

    def __init__(self, model: ShortcutsModel, theme: Theme) -> None:
        super().__init__()
        self.theme = theme
        self._model = model

    def sizeHint(self, _option: QStyleOptionViewItem, index: Index) -> QSize:
        """The name of a menu has room above it, except for the first."""
        is_heading = self._model.action(index.row()) is None
        return QSize(0, _ROW_PX + (_HEADING_PX if is_heading and index.row() else 0))

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw a cell."""
        theme, row, room = self.theme, index.row(), QRectF(option.rect)
        middle = room.center().y()
        if self._model.action(row) is None:
            at = QPointF(room.left() + GAP, room.bottom() - _ROW_PX / 2)
            draw_text(painter, at, str(index.data()), theme.text_secondary)
            return
        is_current = bool(option.state & QStyle.StateFlag.State_Selected)
        if is_current:
            draw_background(painter, room, theme.dialog_button)
        at = QPointF(room.right() - GAP, middle)
        quiet = theme.text_secondary if is_current else theme.text_tertiary
        right = draw_text_before(painter, at, self._model.keys(row), quiet)
        at = QPointF(room.left() + GAP, middle)
        draw_text(painter, at, str(index.data()), theme.text, width=right - at.x() - GAP)
