"""The saved clusters as a table."""

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final

from PySide6.QtCore import QAbstractTableModel, QModelIndex, QSize, Qt

from helios_desktop.core.config.saved_clusters import Profile
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.wording.connection_text import gateways_text

_ROW_PX: Final = 24


class ProfileColumn(IntEnum):
    """The columns from left to right."""

    NAME = 0
    ENVIRONMENT = 1
    GATEWAYS = 2
    USER = 3


class ProfilesModel(QAbstractTableModel):
    """One row per saved cluster."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: tuple[Profile, ...] = ()

    def show(self, rows: Sequence[Profile]) -> None:
        """Show these."""
        if tuple(rows) != self.rows:
            self.beginResetModel()
            self.rows = tuple(rows)
            self.endResetModel()

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self.rows)

    def columnCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of columns."""
        return 0 if parent.isValid() else len(ProfileColumn)

    def headerData(self, section: int, orientation: Qt.Orientation, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the title of a column."""
        if role == Qt.ItemDataRole.TextAlignmentRole:
            return Qt.AlignmentFlag.AlignLeft | Qt.AlignmentFlag.AlignVCenter
        if orientation is not Qt.Orientation.Horizontal or role != Qt.ItemDataRole.DisplayRole:
            return None
        return ("Name", "Environment", "Gateways", "User")[section]

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return what a cell shows."""
        if not index.isValid() or index.row() >= len(self.rows):
            return None
        row, column = self.rows[index.row()], ProfileColumn(index.column())
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return _text(row, column)
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip("\n".join(row.addresses))
            case Qt.ItemDataRole.SizeHintRole:
                return QSize(0, _ROW_PX)
            case _:
                return None


def _text(row: Profile, column: ProfileColumn) -> str:
    match column:
        case ProfileColumn.NAME:
            return row.name
        case ProfileColumn.ENVIRONMENT:
            return row.environment
        case ProfileColumn.GATEWAYS:
            return gateways_text(row)
        case ProfileColumn.USER:
            return row.username
