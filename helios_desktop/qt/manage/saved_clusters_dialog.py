"""The saved clusters: a list in which to open, edit, duplicate and remove them."""

from collections.abc import Awaitable, Callable, Sequence
from enum import IntEnum
from functools import partial
from typing import Any, Final

from msgspec.structs import replace
from PySide6.QtCore import QPointF, QSize, Qt, Signal
from PySide6.QtGui import QKeySequence, QPainter, QShortcut
from PySide6.QtWidgets import (
    QAbstractItemView,
    QHeaderView,
    QPushButton,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QTreeView,
    QWidget,
)

from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusterError, SavedClusters, Trash
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.style.style_sheet import PAD, SPACE
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import Index, ModalDialog
from helios_desktop.qt.widgets.labels import make_note, plain_tip, show_text
from helios_desktop.qt.widgets.painting import draw_environment
from helios_desktop.qt.widgets.table_model import TableModel
from helios_desktop.qt.wording.connection_text import gateways_text


class SavedClusterColumn(IntEnum):
    """The columns from left to right."""

    NAME = 0
    ENVIRONMENT = 1
    GATEWAYS = 2
    USER = 3


_HEIGHT_PX: Final = 480
_ROW_PX: Final = 24
_WIDTHS_PX: Final = {SavedClusterColumn.NAME: 230, SavedClusterColumn.ENVIRONMENT: 110, SavedClusterColumn.USER: 110}


class SavedClustersModel(TableModel[SavedCluster]):
    """One row per saved cluster."""

    def __init__(self) -> None:
        super().__init__("Name", "Environment", "Addresses", "User")

    def cell(self, row: SavedCluster, column: int, role: int) -> Any:
        """Return what a cell shows."""
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return (row.name, row.environment, gateways_text(row), row.username)[column]
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip("\n".join(row.addresses))
            case Qt.ItemDataRole.SizeHintRole:
                return QSize(0, _ROW_PX)
            case _:
                return None


class SavedClusterDelegate(QStyledItemDelegate):
    """Draws the environment labels as badges. There is no focus frame, because the selected row shows the focus."""

    def __init__(self, model: SavedClustersModel, theme: Theme, parent: QWidget) -> None:
        super().__init__(parent)
        self._model = model
        self.theme = theme

    def initStyleOption(self, option: QStyleOptionViewItem, index: Index) -> None:
        """Remove the focus frame, and the text of the label that `paint` draws."""
        super().initStyleOption(option, index)
        option.state &= ~QStyle.StateFlag.State_HasFocus
        if index.column() == SavedClusterColumn.ENVIRONMENT:
            option.text = ""

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw a cell."""
        super().paint(painter, option, index)
        row = self._model.rows[index.row()]
        if index.column() == SavedClusterColumn.ENVIRONMENT:
            at = QPointF(option.rect.left() + SPACE, option.rect.center().y() + 1)
            draw_environment(painter, at, row.environment, self.theme, row.colour)


class SavedClustersDialog(ModalDialog):
    """Call `refresh` if the saved clusters were changed elsewhere."""

    open_requested = Signal(object)
    """The user wants to connect to this `SavedCluster`."""
    edit_requested = Signal(object)
    """The user wants to edit this `SavedCluster`."""
    changed = Signal()
    """The saved clusters changed."""

    def __init__(
        self, saved_clusters: SavedClusters, secrets: Secrets, tasks: Tasks, theme: Theme, parent: QWidget | None = None
    ) -> None:
        super().__init__("Saved clusters", parent, height=_HEIGHT_PX)
        self._saved_clusters = saved_clusters
        self._trash = Trash(saved_clusters, secrets)
        self._tasks = tasks
        self.model = SavedClustersModel()
        self.table = QTreeView()
        self._delegate = SavedClusterDelegate(self.model, theme, self.table)
        self.problem = make_note(kind="problem")
        self.empty = make_note("No saved clusters. To save one, choose “Connect to a cluster…” and enter a name.")
        self.open_ = QPushButton("Connect")
        self.edit = QPushButton("Edit…")
        self.copy = QPushButton("Duplicate")
        self.remove = QPushButton("Remove")
        self.undo = QPushButton()
        self._build()
        self.refresh()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._delegate.theme = theme
        self.table.viewport().update()

    def refresh(self) -> None:
        """Read the clusters again; the selected one stays selected."""
        try:
            saved_clusters, problem = self._saved_clusters.list(), ""
        except SavedClusterError as error:
            saved_clusters, problem = (), str(error)
        self._show_problem(problem)
        self._show(saved_clusters)
        self.empty.setVisible(not saved_clusters and not problem)

    # What the user does

    @property
    def _selected(self) -> SavedCluster | None:
        return self.model.row_at(self.table.currentIndex())

    def _connect_to_selected(self) -> None:
        if (saved_cluster := self._selected) is not None:
            self.accept()
            self.open_requested.emit(saved_cluster)

    def _edit(self) -> None:
        if self._selected is not None:
            self.edit_requested.emit(self._selected)

    def _duplicate(self) -> None:
        if self._selected is not None:
            self._tasks.start(self._change(partial(self._save_copy, self._selected)))

    async def _save_copy(self, saved_cluster: SavedCluster) -> None:
        names = {other.name.casefold() for other in self._saved_clusters.list()}
        number = 2
        while (name := f"{saved_cluster.name} ({number})").casefold() in names:
            number += 1
        copy = replace(saved_cluster, id=self._saved_clusters.new_id(name), name=name)
        self._saved_clusters.save(copy)
        self.refresh()
        self._select(copy.id)

    def _remove(self) -> None:
        if self._selected is not None:
            self._tasks.start(self._change(partial(self._trash.remove, self._selected)))

    def _undo(self) -> None:
        self._tasks.start(self._change(self._trash.undo))

    async def _change(self, change: Callable[[], Awaitable[None]]) -> None:
        try:
            await change()
        except SavedClusterError as error:
            self._show_problem(str(error))
            return
        self.refresh()
        self.changed.emit()

    # What is shown

    def _show_problem(self, sentence: str) -> None:
        show_text(self.problem, sentence)
        self.problem.setVisible(bool(sentence))

    def _show(self, saved_clusters: Sequence[SavedCluster]) -> None:
        selected = self._selected
        if tuple(saved_clusters) != self.model.rows:
            self.model.set_rows(tuple(saved_clusters))
        self._select("" if selected is None else selected.id)
        last = self._trash.last
        self.undo.setText("Undo" if last is None else f"Undo: remove “{last.name}”")
        self.undo.setEnabled(last is not None)
        for button in (self.open_, self.edit, self.copy, self.remove):
            button.setEnabled(bool(saved_clusters))

    def _select(self, saved_id: str) -> None:
        """Select the cluster with this id, or else the first one."""
        row = next((row for row, saved_cluster in enumerate(self.model.rows) if saved_cluster.id == saved_id), 0)
        self.table.setCurrentIndex(self.model.index(row, 0))

    def _build(self) -> None:
        table = self.table
        table.setModel(self.model)
        table.setAccessibleName("Saved clusters")
        table.setProperty("kind", "ledger")
        table.setRootIsDecorated(False)
        table.setItemDelegate(self._delegate)
        table.setSelectionMode(QAbstractItemView.SelectionMode.SingleSelection)
        header = table.header()
        header.setStretchLastSection(False)
        header.setSectionResizeMode(SavedClusterColumn.GATEWAYS, QHeaderView.ResizeMode.Stretch)
        for column, width in _WIDTHS_PX.items():
            table.setColumnWidth(column, width)
        self._connect_signals()
        close = QPushButton("Close")
        close.clicked.connect(self.reject)
        self.body.setSpacing(PAD)
        for part in (self.problem, self.empty):
            self.body.addWidget(part)
        self.body.addWidget(table, 1)
        self.add_buttons(close, self.open_, left=(self.edit, self.copy, self.remove, self.undo))

    def _connect_signals(self) -> None:
        self.table.activated.connect(lambda _index: self._connect_to_selected())
        self.open_.clicked.connect(self._connect_to_selected)
        self.edit.clicked.connect(self._edit)
        self.copy.clicked.connect(self._duplicate)
        self.remove.clicked.connect(self._remove)
        self.undo.clicked.connect(self._undo)
        for keys, act in (("Delete", self._remove), ("Ctrl+Z", self._undo)):
            shortcut = QShortcut(QKeySequence(keys), self.table)
            shortcut.setContext(Qt.ShortcutContext.WidgetShortcut)
            shortcut.activated.connect(act)
