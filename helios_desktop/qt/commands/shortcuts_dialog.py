"""All keyboard shortcuts in one dialog, to be searched, read and changed."""

from collections.abc import Callable
from typing import Any, Final

from PySide6.QtCore import (
    QAbstractItemModel,
    QAbstractListModel,
    QEvent,
    QModelIndex,
    QObject,
    QPointF,
    QRect,
    QRectF,
    QSize,
    Qt,
    Signal,
)
from PySide6.QtGui import QKeyEvent, QKeySequence, QPainter
from PySide6.QtWidgets import (
    QAbstractItemView,
    QHBoxLayout,
    QKeySequenceEdit,
    QLineEdit,
    QListView,
    QPushButton,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QWidget,
)

from helios_desktop.qt.commands.actions import Action, Shortcuts, plain_title
from helios_desktop.qt.commands.commands import Commands, menu_names, shown_keys
from helios_desktop.qt.commands.palette_entries import Titles
from helios_desktop.qt.style.style_sheet import GAP, SPACE
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import PADDING, Index, ModalDialog
from helios_desktop.qt.widgets.fields import ClearableField
from helios_desktop.qt.widgets.labels import ElidedLabel
from helios_desktop.qt.widgets.painting import draw_ground, draw_text, draw_text_before

_SIZE_PX: Final = (640, 640)


class ShortcutsDialog(ModalDialog):
    """It changes nothing itself, but says what the user wants."""

    changed = Signal(object)
    """Emitted with the new `Shortcuts`."""

    def __init__(self, commands: Commands, theme: Theme, parent: QWidget) -> None:
        super().__init__("Keyboard shortcuts", parent, *_SIZE_PX)
        self._commands = commands
        self._asked: tuple[Action, str] | None = None
        self.search = ClearableField()
        self.model = ShortcutsModel(commands)
        self.list = QListView()
        self.said = ElidedLabel("dim")
        self.take = QPushButton("Reassign")
        self.leave = QPushButton("Keep")
        self.change = QPushButton("Change…")
        self.clear = QPushButton("Clear")
        self.reset = QPushButton("Reset")
        self.reset_all = QPushButton("Reset all")
        self._row = ShortcutsRow(self.model, theme, self._give)
        self._build()
        self._connect_signals()
        self._choose_first()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._row.theme = theme
        self.list.viewport().update()

    @property
    def _chosen(self) -> Action | None:
        return self.model.action(self.list.currentIndex().row())

    def _give(self, action: Action, keys: str) -> None:
        """Assign these keys to the action. Ask first if another action has them."""
        holder = self._commands.shortcuts.holder(keys, self._commands)
        if holder is None or holder is action:
            self._change(self._commands.shortcuts.with_keys(action, keys))
            return
        self._ask(action, keys)
        self.said.show_line(f"{shown_keys(keys)} is already used by “{self._commands.title(holder)}”.")
        self.take.setFocus()

    def _ask(self, action: Action | None, keys: str = "") -> None:
        self._asked = None if action is None else (action, keys)
        for button in (self.take, self.leave):
            button.setVisible(action is not None)
        for button in (self.change, self.clear, self.reset):
            button.setVisible(action is None)

    def _take(self) -> None:
        if self._asked is not None:
            action, keys = self._asked
            self._change(self._commands.shortcuts.with_keys(action, keys))

    def _change(self, shortcuts: Shortcuts) -> None:
        self.changed.emit(shortcuts)
        self._settle()

    def _settle(self) -> None:
        """Hide the question, and show what can be done with the selected row."""
        self._ask(None)
        self.list.setFocus()
        self._describe()

    def _describe(self) -> None:
        action, kept = self._chosen, self._commands.shortcuts
        self._ask(None)
        self.change.setEnabled(action is not None)
        self.clear.setEnabled(action is not None and bool(kept.of(action)))
        self.reset.setEnabled(action is not None and kept.of(action) != action.keys)
        self.reset_all.setEnabled(bool(kept.keys))
        if action is None:
            self.said.show_line("" if self.model.rowCount() else "No results.")
        elif kept.of(action) != action.keys:
            usual = shown_keys(action.keys) or "none"
            self.said.show_line(f"Changed. The default is {usual}.")
        else:
            self.said.show_line("Press Enter to change the selected shortcut.")

    def _search(self, query: str) -> None:
        self.model.search(query)
        self._choose_first()

    def _choose_first(self) -> None:
        # The first row is the name of a menu.
        self.list.setCurrentIndex(self.model.index(1) if self.model.rowCount() else QModelIndex())
        self._describe()

    def _edit(self) -> None:
        # Pressed again while it asks for the keys, the button changes nothing.
        if self._chosen is not None and not self.list.findChildren(QKeySequenceEdit):
            self.list.edit(self.list.currentIndex())

    def _clear(self) -> None:
        if self._chosen is not None:
            self._change(self._commands.shortcuts.with_keys(self._chosen, ""))

    def _reset(self) -> None:
        if self._chosen is not None:
            self._give(self._chosen, self._chosen.keys)

    def _build(self) -> None:
        self.search.setPlaceholderText("Search by name or keys, for example Ctrl+B")
        self.search.setAccessibleName("Search keyboard shortcuts")
        self.list.setModel(self.model)
        self.list.setItemDelegate(self._row)
        self.list.setAccessibleName("Shortcuts")
        self.list.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.setEditTriggers(
            QAbstractItemView.EditTrigger.DoubleClicked | QAbstractItemView.EditTrigger.EditKeyPressed
        )
        self.list.setProperty("kind", "bare")
        self.header.addSpacing(PADDING)
        self.header.addWidget(self.search, 1)
        self.header.addSpacing(GAP)
        asked = QHBoxLayout()
        asked.setSpacing(GAP)
        asked.setContentsMargins(GAP, 0, GAP, 0)
        asked.addWidget(self.said, 1)
        for button in (self.take, self.leave, self.change, self.clear, self.reset):
            asked.addWidget(button)
        done = QPushButton("Done")
        done.clicked.connect(self.accept)
        self.body.setContentsMargins(PADDING - GAP, 0, PADDING - GAP, GAP)
        self.body.addWidget(self.list, 1)
        self.body.addLayout(asked)
        self.add_buttons(done, left=(self.reset_all,), takes_enter=False)
        # So that nothing moves when the two come: as high as they are in the window's looks.
        asked.addStrut(self.take.sizeHint().height())

    def _connect_signals(self) -> None:
        self.search.textChanged.connect(self._search)
        self.search.returnPressed.connect(self._edit)
        self.list.selectionModel().currentChanged.connect(lambda _now, _before: self._describe())
        self.list.activated.connect(self._edit)
        self.take.clicked.connect(self._take)
        self.leave.clicked.connect(self._settle)
        self.change.clicked.connect(self._edit)
        self.clear.clicked.connect(self._clear)
        self.reset.clicked.connect(self._reset)
        self.reset_all.clicked.connect(lambda: self._change(Shortcuts()))
        self._commands.changed.connect(self.model.refresh)


class ShortcutsModel(QAbstractListModel):
    """The actions that match the last `search`, in the order of the menus."""

    def __init__(self, commands: Commands) -> None:
        super().__init__()
        self._commands = commands
        self._rows: list[str | Action] = []
        self.search("")

    def search(self, query: str) -> None:
        """Show what fits this: titles, menus, and keys."""
        rows: list[str | Action] = []
        for name, places in menu_names().items():
            group = plain_title(name)
            actions = [action for place in places for action in self._commands if action.place is place]
            titles = Titles(
                [(self._commands.title(one), f"{group} {self._commands.keys(one)} {one.synonyms}") for one in actions]
            )
            found = sorted(match.title_index for match in titles.find(query))
            rows += [group, *(actions[index] for index in found)] if found else []
        self.beginResetModel()
        self._rows = rows
        self.endResetModel()

    def refresh(self) -> None:
        """Keys or titles are others."""
        if self._rows:
            self.dataChanged.emit(self.index(0), self.index(len(self._rows) - 1))

    def action(self, row: int) -> Action | None:
        """Return the action of a row; None for the title of a menu, and if there is no such row."""
        one = self._rows[row] if 0 <= row < len(self._rows) else ""
        return one if isinstance(one, Action) else None

    def row_of(self, action: Action) -> int | None:
        """Return the row of an action; None if it does not match the search."""
        return next((row for row, one in enumerate(self._rows) if one is action), None)

    def keys(self, row: int) -> str:
        """Return the shortcut as text; "" for none."""
        action = self.action(row)
        return "" if action is None else self._commands.keys(action)

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self._rows)

    def flags(self, index: Index) -> Qt.ItemFlag:
        """The names of menus are only read."""
        if self.action(index.row()) is None:
            return Qt.ItemFlag.NoItemFlags
        return Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsSelectable | Qt.ItemFlag.ItemIsEditable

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
                return f"{title}: {self.keys(index.row()) or 'no shortcut'}"
            case Qt.ItemDataRole.ToolTipRole if isinstance(one, Action):
                return one.tip or None
            case _:
                return None


_ROW_PX: Final = 30
_HEADING_PX: Final = 14
_FIELD_PX: Final = 170
_KEYS_OF_QT: Final = frozenset({Qt.Key.Key_Return, Qt.Key.Key_Enter, Qt.Key.Key_Tab, Qt.Key.Key_Backtab})
"""With these a delegate ends the editing by itself, after the field has done so."""


class ShortcutsRow(QStyledItemDelegate):
    """Edits rows of a `ShortcutsModel`. `give` is called with the keys that were pressed for an action."""

    def __init__(self, model: ShortcutsModel, theme: Theme, give: Callable[[Action, str], None]) -> None:
        super().__init__()
        self.theme = theme
        self._model = model
        self._give = give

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
            draw_ground(painter, room, theme.dialog_button)
        at = QPointF(room.right() - GAP, middle)
        quiet = theme.text_secondary if is_current else theme.text_tertiary
        right = draw_text_before(painter, at, self._model.keys(row), quiet)
        at = QPointF(room.left() + GAP, middle)
        draw_text(painter, at, str(index.data()), theme.text, width=right - at.x() - GAP)

    # Qt's, for editing

    def createEditor(self, parent: QWidget, _option: QStyleOptionViewItem, _index: Index) -> QWidget:
        """Return a field for one combination of keys."""
        editor = QKeySequenceEdit(parent)
        editor.setMaximumSequenceLength(1)
        editor.setAccessibleName("Press the new shortcut")
        for field in editor.findChildren(QLineEdit):
            field.setPlaceholderText("Press the new shortcut")
        editor.editingFinished.connect(lambda: self._finish(editor))
        return editor

    def setEditorData(self, editor: QWidget, index: Index) -> None:
        """It begins empty."""

    def updateEditorGeometry(self, editor: QWidget, option: QStyleOptionViewItem, _index: Index) -> None:
        """Put the field over the column with the shortcut."""
        room: QRect = option.rect
        editor.setGeometry(room.right() - _FIELD_PX - SPACE, room.top(), _FIELD_PX, room.height())

    def setModelData(self, editor: QWidget, _model: QAbstractItemModel, index: Index) -> None:
        """Says what was pressed. Leaving without a key changes nothing."""
        action = self._model.action(index.row())
        if isinstance(editor, QKeySequenceEdit) and action is not None and not editor.keySequence().isEmpty():
            self._give(action, editor.keySequence().toString(QKeySequence.SequenceFormat.PortableText))

    def eventFilter(self, editor: QObject, event: QEvent) -> bool:
        """Return and Tab are keys like others here, and not the end of the editing."""
        is_taken = event.type() is QEvent.Type.KeyPress and isinstance(event, QKeyEvent) and event.key() in _KEYS_OF_QT
        return False if is_taken else super().eventFilter(editor, event)

    def _finish(self, editor: QKeySequenceEdit) -> None:
        # Where the focus left it, the list has taken the keys and hidden it by now.
        if editor.isVisible() and not editor.keySequence().isEmpty():
            self.commitData.emit(editor)
            self.closeEditor.emit(editor)
