"""The table of the warnings in logs that no incident explains. It is hidden if there are none."""

from PySide6.QtCore import Qt
from PySide6.QtGui import QStandardItem, QStandardItemModel
from PySide6.QtWidgets import QHeaderView, QWidget

from helios_desktop.core.model.formatting import clock_style, row_time_text
from helios_desktop.core.sources.log_warnings import WARNING_COLUMNS, WARNINGS_TITLE
from helios_desktop.qt.style.measures import MARGIN
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.boxes import vbox
from helios_desktop.qt.widgets.dialogs import DialogTable
from helios_desktop.qt.widgets.labels import make_label, plain_tip


class WarningsTable(QWidget):
    """Lists the warnings in the shown logs that no incident explains. It is hidden if there are none."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self._model = QStandardItemModel(self)
        self._model.setHorizontalHeaderLabels(WARNING_COLUMNS)
        self.table = DialogTable(self._model, WARNINGS_TITLE)
        self.table.setWordWrap(True)  # the cause is at the end of a message
        header = self.table.horizontalHeader()
        header.setDefaultAlignment(Qt.AlignmentFlag.AlignLeft)
        header.setSectionResizeMode(QHeaderView.ResizeMode.ResizeToContents)
        header.setSectionResizeMode(len(WARNING_COLUMNS) - 1, QHeaderView.ResizeMode.Stretch)
        self.table.verticalHeader().setSectionResizeMode(QHeaderView.ResizeMode.ResizeToContents)
        title = make_label(WARNINGS_TITLE, kind="heading")
        self.setLayout(vbox(title, self.table, gap=6, margins=(MARGIN, 0, MARGIN, 0)))
        self.hide()
        view.source_changed.connect(self._fill)
        view.appearance_changed.connect(self._fill)

    def _fill(self) -> None:
        warnings = self._view.warnings
        end_ns = self._view.end_ns
        style = clock_style(self._view.times)
        self._model.setRowCount(0)
        for warning in warnings:
            cells = warning.cells(lambda at_ns: row_time_text(at_ns, end_ns, style))
            items = [QStandardItem(cell) for cell in cells]
            items[-1].setToolTip(plain_tip(cells[-1]))  # a long address cannot be wrapped
            self._model.appendRow(items)
        self.setVisible(bool(warnings))
