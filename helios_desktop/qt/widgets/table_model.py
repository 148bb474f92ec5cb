"""A read-only table model over a sequence of objects."""

from collections.abc import Sequence
from typing import Any, Generic, TypeVar

from PySide6.QtCore import QAbstractTableModel, QModelIndex, Qt

from helios_desktop.qt.widgets.dialogs import Index

Row = TypeVar("Row")


class TableModel(QAbstractTableModel, Generic[Row]):
    """Base class of table models with one object per row. Subclasses implement `cell`; `set_rows` fills the table.

    Args:
        *titles: The column headings, from left to right.
    """

    def __init__(self, *titles: str) -> None:
        super().__init__()
        self.titles = list(titles)
        self.rows: Sequence[Row] = ()

    def set_rows(self, rows: Sequence[Row]) -> None:
        """Replace all rows, which clears the selection."""
        self.beginResetModel()
        self.rows = rows
        self.endResetModel()

    def row_at(self, index: Index) -> Row | None:
        """Return the object of an index; None if the index is invalid."""
        return self.rows[index.row()] if 0 <= index.row() < len(self.rows) else None

    def cell(self, row: Row, column: int, role: int) -> Any:
        """Return the data of a cell; None if it has no data for `role`. Subclasses must implement this.

        Args:
            row: One of the objects given to `set_rows`.
            column: The index of the column, from 0.
            role: A `Qt.ItemDataRole`.
        """
        raise NotImplementedError

    def alignment(self, _column: int) -> Qt.AlignmentFlag:
        """Return the horizontal alignment of a column."""
        return Qt.AlignmentFlag.AlignLeft

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self.rows)

    def columnCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of columns."""
        return 0 if parent.isValid() else len(self.titles)

    def headerData(self, section: int, orientation: Qt.Orientation, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the title of a column, or its alignment."""
        if orientation is not Qt.Orientation.Horizontal:
            return None
        if role == Qt.ItemDataRole.TextAlignmentRole:
            return self.alignment(section) | Qt.AlignmentFlag.AlignVCenter
        return self.titles[section] if role == Qt.ItemDataRole.DisplayRole else None

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return a cell's value for a `Qt.ItemDataRole`, from `alignment` or `cell`; None if there is none."""
        if role == Qt.ItemDataRole.TextAlignmentRole:
            return self.alignment(index.column()) | Qt.AlignmentFlag.AlignVCenter
        row = self.row_at(index)
        return None if row is None else self.cell(row, index.column(), role)
