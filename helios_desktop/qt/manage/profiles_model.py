"""The saved clusters as a table with group headings. Rows can be dragged."""

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final

from PySide6.QtCore import QAbstractTableModel, QMimeData, QModelIndex, QSize, Qt, Signal
from PySide6.QtGui import QFont

from helios_desktop.core.config.saved_clusters import Profile, Row
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.wording.connection_text import gateways_text

ROW_MIME: Final = "application/x-helios-profile-row"

_ROW_PX: Final = 24
_HEADING_PX: Final = 32


class ProfileColumn(IntEnum):
    """The columns from left to right."""

    NAME = 0
    ENVIRONMENT = 1
    GATEWAYS = 2
    USER = 3


class ProfilesModel(QAbstractTableModel):
    """Shows the saved clusters. Changes by the user are emitted as signals, not applied."""

    move_asked = Signal(int, int)
    """Move the row with the first number before that with the second."""
    rename_asked = Signal(str, str)
    """A group is to be called otherwise."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: tuple[Row, ...] = ()

    def show(self, rows: Sequence[Row]) -> None:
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
            case Qt.ItemDataRole.DisplayRole | Qt.ItemDataRole.EditRole:
                return _text(row, column)
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip("\n".join(row.addresses)) if isinstance(row, Profile) else None
            case Qt.ItemDataRole.SizeHintRole:
                return QSize(0, _HEADING_PX if isinstance(row, str) else _ROW_PX)
            case Qt.ItemDataRole.TextAlignmentRole if isinstance(row, str):
                return Qt.AlignmentFlag.AlignLeft | Qt.AlignmentFlag.AlignBottom
            case Qt.ItemDataRole.FontRole if isinstance(row, str):
                return ui_font(weight=QFont.Weight.DemiBold)
            case Qt.ItemDataRole.AccessibleTextRole if isinstance(row, str):
                return f"Group {row}"
            case _:
                return None

    def setData(self, index: Index, value: Any, role: int = Qt.ItemDataRole.EditRole) -> bool:
        """Only groups are named here."""
        row = self.rows[index.row()]
        name = str(value).strip()
        if role == Qt.ItemDataRole.EditRole and isinstance(row, str) and name and name != row:
            self.rename_asked.emit(row, name)
        return False

    def flags(self, index: Index) -> Qt.ItemFlag:
        """Rows are dropped between rows, never on one."""
        if not index.isValid():
            return Qt.ItemFlag.ItemIsDropEnabled
        flags = Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsSelectable | Qt.ItemFlag.ItemIsDragEnabled
        is_group = isinstance(self.rows[index.row()], str) and index.column() == ProfileColumn.NAME
        return flags | Qt.ItemFlag.ItemIsEditable if is_group else flags

    def supportedDropActions(self) -> Qt.DropAction:
        """Return that rows are moved."""
        return Qt.DropAction.MoveAction

    def mimeTypes(self) -> list[str]:
        """Return the type of dragged rows."""
        return [ROW_MIME]

    def mimeData(self, indexes: Sequence[QModelIndex]) -> QMimeData:
        """Return the dragged rows."""
        data = QMimeData()
        data.setData(ROW_MIME, str(indexes[0].row()).encode())
        return data

    def dropMimeData(self, data: QMimeData, _action: Qt.DropAction, row: int, _column: int, _parent: Index) -> bool:
        """Return False, so that the view does not remove the row: the model is filled again in the new order."""
        if data.hasFormat(ROW_MIME):
            at = int(data.data(ROW_MIME).toStdString())
            self.move_asked.emit(at, len(self.rows) if row < 0 else row)
        return False


def _text(row: Row, column: ProfileColumn) -> str:
    if isinstance(row, str):
        return row if column is ProfileColumn.NAME else ""
    match column:
        case ProfileColumn.NAME:
            return row.name
        case ProfileColumn.ENVIRONMENT:
            return row.environment
        case ProfileColumn.GATEWAYS:
            return gateways_text(row)
        case ProfileColumn.USER:
            return row.username
