"""Base classes and helpers for dialogs that do not block the event loop."""

import asyncio
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from PySide6.QtCore import (
    QAbstractItemModel,
    QFileInfo,
    QMimeData,
    QModelIndex,
    QPersistentModelIndex,
    QSize,
    Qt,
)
from PySide6.QtGui import QFocusEvent, QKeyEvent, QShowEvent
from PySide6.QtWidgets import (
    QAbstractItemView,
    QDialog,
    QDialogButtonBox,
    QFileDialog,
    QFormLayout,
    QLayout,
    QPushButton,
    QTableView,
    QVBoxLayout,
    QWidget,
)

from helios_desktop.qt.style.dimensions import scaled
from helios_desktop.qt.style.style_sheet import GAP, PAD, SPACE
from helios_desktop.qt.widgets.labels import make_label, make_rule
from helios_desktop.qt.widgets.layouts import hbox, scroll_area, vbox

NARROW: Final = 560
MEDIUM: Final = 720
WIDE: Final = 880
"""Standard dialog widths in pixels, at the default font size."""
PADDING: Final = 24
GUTTER: Final = 112
"""Minimum width of form labels."""
_FIELD: Final = 30
_FRAME: Final = QSize(16, 48)
"""Allowance for the window frame and title bar, whose size is unknown until the window is shown."""
_MEASURED_ROWS: Final = 100
Index = QModelIndex | QPersistentModelIndex
"""Index type that Qt passes to model methods."""


def resize_to_screen(window: QWidget, width: int, height: int) -> None:
    """Resize a window to `width` by `height` pixels, limited to the available area of its screen."""
    window.resize(QSize(width, height).boundedTo(window.screen().availableSize() - _FRAME))


def bring_up(dialog: QDialog) -> None:
    """Show, raise and activate a non-modal dialog. Does not block."""
    dialog.show()
    dialog.raise_()
    dialog.activateWindow()


def make_file_chooser(parent: QWidget, title: str, *filters: str) -> QFileDialog:
    """Create a file chooser without showing it. The caller must handle a path that does not exist.

    Qt's `ExistingFile` mode is not used, because it reports a missing file in a message box that runs a nested event
    loop. Closing the window during that loop crashes the application.

    Args:
        parent: The parent widget.
        title: The dialog title.
        *filters: Qt name filters, such as `Recordings (*.helios)`.
    """
    dialog = QFileDialog(parent, title)
    dialog.setNameFilters(filters)
    return dialog


class OpenFileDialog(QFileDialog):
    """A dialog that asks for a file to open. The caller must handle a path that does not exist.

    Args:
        parent: The parent widget.
        title: The dialog title.
    """

    def __init__(self, parent: QWidget, title: str) -> None:
        super().__init__(parent, title)
        self.setFileMode(QFileDialog.FileMode.ExistingFile)

    def accept(self) -> None:
        """Accept the selection, even if a selected file does not exist.

        Qt's implementation would show a blocking message box for a missing file.
        """
        if all(map(QFileInfo.exists, self.selectedFiles())):
            super().accept()
        else:
            self.done(QDialog.DialogCode.Accepted)


def dropped_files(data: QMimeData) -> list[Path]:
    """Return the local paths in drag-and-drop data."""
    return [Path(url.toLocalFile()) for url in data.urls() if url.isLocalFile()]


async def show_dialog(dialog: QDialog) -> int:
    """Open a modal dialog, wait until it closes, and return its result, usually a `QDialog.DialogCode`.

    Use this instead of `dialog.exec()`, which would block all other tasks. If this coroutine is cancelled, the dialog
    closes.
    """
    finished: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    def finish(result: int) -> None:
        if not finished.done():
            finished.set_result(result)

    dialog.finished.connect(finish)
    dialog.open()
    try:
        return await finished
    finally:
        dialog.finished.disconnect(finish)
        if dialog.isVisible():
            dialog.close()


class Dialog(QDialog):
    """Base dialog with a `body` above a row of buttons. The body scrolls if the screen is too small.

    Args:
        title: The dialog title.
        parent: The parent widget.
        width: The width in pixels, usually `NARROW`, `MEDIUM` or `WIDE`.
        height: The height in pixels, or 0 to fit the content. If nonzero, the body must handle its own scrolling.
    """

    def __init__(self, title: str, parent: QWidget | None, width: int = WIDE, height: int = 0) -> None:
        super().__init__(parent)
        self.setWindowTitle(title)
        self._wanted = QSize(scaled(width), scaled(height))
        self._content = QWidget()
        self._buttons = QDialogButtonBox()
        self.body = QVBoxLayout(self._content)
        self.body.setContentsMargins(PADDING, PADDING, PADDING, PADDING)
        self._footer = hbox(None, self._buttons, margins=(PADDING, PAD, PADDING, PAD))
        content = self._content if height else scroll_area(self._content)
        self.setLayout(vbox(content, make_rule(), self._footer, grows=content))

    def fit(self) -> None:
        """Resize the dialog to its content, within the screen."""
        width = min(self._wanted.width(), (self.screen().availableSize() - _FRAME).width())
        self.body.activate()
        wraps = self.body.hasHeightForWidth()
        needed = self.body.totalHeightForWidth(width) if wraps else self.body.totalSizeHint().height()
        if not self._wanted.height():
            self._content.setMinimumHeight(needed)  # make wrapped text scroll instead of being clipped
        resize_to_screen(self, width, self._wanted.height() or needed + self._footer.sizeHint().height() + SPACE)

    def add_buttons(self, *buttons: QPushButton, left: Iterable[QWidget] = (), takes_enter: bool = True) -> None:
        """Add buttons to the footer. The caller connects their signals.

        Args:
            *buttons: The buttons, with the primary button last. They are displayed in the platform's order.
            left: Additional widgets for the left side of the footer.
            takes_enter: Whether Enter activates the primary button regardless of focus.
        """
        roles = QDialogButtonBox.ButtonRole
        for number, widget in enumerate(left):
            self._footer.insertWidget(number, widget)
        for button in buttons:
            is_default = takes_enter and button is buttons[-1]
            self._buttons.addButton(button, roles.AcceptRole if is_default else roles.RejectRole)
        for button in self.findChildren(QPushButton):
            button.setAutoDefault(False)
        buttons[-1].setProperty("kind", "primary")
        buttons[-1].setDefault(takes_enter)

    def showEvent(self, event: QShowEvent) -> None:
        """Fit the dialog before Qt centres it."""
        if not event.spontaneous():
            self.fit()
        super().showEvent(event)


class ModalDialog(Dialog):
    """A window-modal `Dialog`.

    Args:
        title: The dialog title.
        parent: The parent widget, whose window is blocked.
        width: The width in pixels, usually `NARROW`, `MEDIUM` or `WIDE`.
        height: The height in pixels, or 0 to fit the content. If nonzero, the body must handle its own scrolling.
    """

    def __init__(self, title: str, parent: QWidget | None, width: int = WIDE, height: int = 0) -> None:
        super().__init__(title, parent, width, height)
        self.setWindowModality(Qt.WindowModality.WindowModal)


def make_form() -> QFormLayout:
    """Create an empty form layout with left-aligned labels. Add rows with `add_row`."""
    form = QFormLayout()
    form.setHorizontalSpacing(0)
    form.setVerticalSpacing(10)
    form.setLabelAlignment(Qt.AlignmentFlag.AlignLeft | Qt.AlignmentFlag.AlignTop)
    form.setFieldGrowthPolicy(QFormLayout.FieldGrowthPolicy.AllNonFixedFieldsGrow)
    return form


def add_row(form: QFormLayout, text: str, field: QWidget, layout: QLayout | None = None) -> None:
    """Add a labelled row to a form.

    Args:
        form: A layout from `make_form`.
        text: The label.
        field: The widget that the label names.
        layout: An optional layout that already contains `field` and other widgets.
    """
    label = make_label(text, kind="dim")
    label.setBuddy(field)
    label.setFixedHeight(_FIELD)
    label.setMinimumWidth(max(GUTTER, label.sizeHint().width() + PAD))
    field.setMinimumHeight(_FIELD)
    form.addRow(label, vbox(field) if layout is None else layout)


class DialogTable(QTableView):
    """Read-only table view for dialogs. `name` is the accessible name; the caller sets the column widths."""

    def __init__(self, model: QAbstractItemModel, name: str) -> None:
        super().__init__()
        self.setModel(model)
        self.setAccessibleName(name)
        self.setProperty("kind", "ledger")
        self.setSelectionBehavior(QAbstractItemView.SelectionBehavior.SelectRows)
        self.setSelectionMode(QAbstractItemView.SelectionMode.SingleSelection)
        self.setEditTriggers(QAbstractItemView.EditTrigger.NoEditTriggers)
        self.setTabKeyNavigation(False)
        self.setShowGrid(False)
        self.setWordWrap(False)
        self.setCornerButtonEnabled(False)

        self.horizontalHeader().setHighlightSections(False)
        self.horizontalHeader().setTextElideMode(Qt.TextElideMode.ElideRight)
        self.horizontalHeader().setSectionsClickable(False)
        # Limit the rows measured, because content-sized columns are remeasured on every style change.
        self.horizontalHeader().setResizeContentsPrecision(_MEASURED_ROWS)

        rows = self.verticalHeader()
        rows.hide()
        rows.setDefaultSectionSize(self.fontMetrics().height() + GAP)
        model.rowsInserted.connect(self._select_first)

    def _select_first(self) -> None:
        """Select the current or first row if the table has the focus but no selection.

        Without a selected row, the user could not see that the table has the focus.
        """
        if self.hasFocus() and not self.selectionModel().hasSelection():
            self.selectRow(max(0, self.currentIndex().row()))

    def focusInEvent(self, event: QFocusEvent) -> None:
        """Select a row when the table gains the focus."""
        super().focusInEvent(event)
        self._select_first()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Consume Enter so that it activates the row without also triggering the dialog's default button."""
        super().keyPressEvent(event)
        if event.key() in {Qt.Key.Key_Return, Qt.Key.Key_Enter}:
            event.accept()
