"""Dialogs that never block the program, and the tables in them."""

import asyncio
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from PySide6.QtCore import (
    QAbstractItemModel,
    QEvent,
    QFileInfo,
    QMimeData,
    QModelIndex,
    QObject,
    QPersistentModelIndex,
    QSize,
    Qt,
)
from PySide6.QtGui import QFocusEvent, QFont, QHideEvent, QKeyEvent, QMouseEvent, QShowEvent
from PySide6.QtWidgets import (
    QAbstractItemView,
    QDialog,
    QFileDialog,
    QFormLayout,
    QFrame,
    QHBoxLayout,
    QLabel,
    QLayout,
    QPushButton,
    QScrollArea,
    QTableView,
    QVBoxLayout,
    QWidget,
)

from helios_desktop.qt.style.measures import scaled
from helios_desktop.qt.style.style_sheet import GAP, SPACE, TITLE
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.labels import make_label

WIDTH: Final = 880
PADDING: Final = 24
GUTTER: Final = 112
"""The width of the labels before fields."""
_FIELD: Final = 30
_HEADER: Final = 64
_FOOTER: Final = 63
_OUTSIDE: Final = 24
"""How much of the window stays visible around a dialog."""
_FRAME: Final = QSize(16, 48)
"""Room for the borders and the title bar, whose size is unknown until the window is shown."""
_MEASURED_ROWS: Final = 100
_ROW_PX: Final = 22
Index = QModelIndex | QPersistentModelIndex
"""The index in calls from Qt to a model."""


def resize_to_screen(window: QWidget, width: int, height: int) -> None:
    """Resize a window, but not beyond its screen."""
    window.resize(QSize(width, height).boundedTo(window.screen().availableSize() - _FRAME))


def bring_up(dialog: QDialog) -> None:
    """Show a dialog beside the window, which remains usable, and raise it if it is hidden."""
    dialog.show()
    dialog.raise_()
    dialog.activateWindow()


def file_to_open(parent: QWidget, title: str, *filters: str) -> QFileDialog:
    """Ask for a file to read. The caller must handle a missing file.

    With `ExistingFile`, Qt's own dialog would report a missing file in a message box with its own event loop, and crash
    in it when the window closes.
    """
    dialog = QFileDialog(parent, title)
    dialog.setNameFilters(filters)
    return dialog


class FilesDialog(QFileDialog):
    """Asks for several files, or for a folder. As with `file_to_open`, the caller must handle a missing one."""

    def __init__(
        self, parent: QWidget, title: str, mode: QFileDialog.FileMode = QFileDialog.FileMode.ExistingFiles
    ) -> None:
        super().__init__(parent, title)
        self.setFileMode(mode)

    def accept(self) -> None:
        """Close without Qt's message box if a file is missing."""
        if all(map(QFileInfo.exists, self.selectedFiles())):
            super().accept()
        else:
            self.done(QDialog.DialogCode.Accepted)


def dropped_files(data: QMimeData) -> list[Path]:
    """Return the files and folders of this machine that are dragged."""
    return [Path(url.toLocalFile()) for url in data.urls() if url.isLocalFile()]


async def show_dialog(dialog: QDialog) -> int:
    """Open a modal dialog, wait until it closes, and return its result, usually a `QDialog.DialogCode`.

    `dialog.exec()` in a coroutine would block all other tasks. If this coroutine is cancelled, the dialog closes.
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


class FramedDialog(QDialog):
    """A non-modal dialog with a fixed header and footer, and a `body` that scrolls.

    It has no system title bar, so the user drags it by its header.

    height: for a body that scrolls by itself; 0 to fit the dialog to its content
    header: the layout between the title and the close button
    """

    def __init__(self, title: str, parent: QWidget | None, width: int = WIDTH, height: int = 0) -> None:
        super().__init__(parent, Qt.WindowType.Dialog | Qt.WindowType.FramelessWindowHint)
        self._preferred_width, self._fixed_height = scaled(width), scaled(height)
        self._head, self._content = QWidget(), QWidget()
        self._close = FlatButton("", "close")
        self.header, self.body, self.footer = QHBoxLayout(), QVBoxLayout(), QHBoxLayout()
        self.title = make_label(title, font=ui_font(TITLE, QFont.Weight.DemiBold))
        self.setWindowTitle(title)
        self._was_moved = False
        self._build_frame()

    def fit(self) -> None:
        """Resize the dialog to its content, within the window, and centre it unless the user has moved it."""
        parent = self.parentWidget()
        window = self if parent is None else parent.window()
        room = (window.size() if window is not self else self.screen().availableSize()) - QSize(_OUTSIDE, _OUTSIDE)
        width = min(self._preferred_width, max(room.width(), 320))
        self.body.activate()
        wraps = self.body.hasHeightForWidth()
        needed = self.body.totalHeightForWidth(width - 2) if wraps else self.body.totalSizeHint().height()
        if not self._fixed_height:
            self._content.setMinimumHeight(needed)  # else wrapped text would be cut off instead of scrolling
        wanted = self._fixed_height or _HEADER + _FOOTER + 4 + needed
        self.resize(width, min(wanted, max(room.height(), 240)))
        if not self._was_moved:
            self.move(window.mapToGlobal(window.rect().center()) - self.rect().center())

    def add_buttons(self, *buttons: QPushButton, left: Iterable[QWidget] = (), takes_enter: bool = True) -> None:
        """Fill the footer: `left` and the buttons at the right, the primary one last.

        takes_enter: Enter presses the primary button, wherever the focus is
        """
        for number, widget in enumerate(left):
            self.footer.addSpacing(GAP if number and isinstance(widget, QLabel) else 0)
            self.footer.addWidget(widget)
        self.footer.addStretch(1)
        for button in buttons:
            self.footer.addWidget(button)
        for button in self.findChildren(QPushButton):
            button.setAutoDefault(False)
        buttons[-1].setProperty("kind", "primary")
        buttons[-1].setDefault(takes_enter)

    def showEvent(self, event: QShowEvent) -> None:
        """Position the dialog, and focus its first field."""
        super().showEvent(event)
        if not event.spontaneous():
            self.fit()
        for field in self._head.findChildren(QWidget, options=Qt.FindChildOption.FindDirectChildrenOnly):
            if field is not self._close:
                self.setTabOrder(field, self._close)
        if self.focusWidget() is None:
            # Qt would give it to the button that closes the dialog.
            fields = (field for field in self.findChildren(QWidget) if _takes_focus(field) and field.isVisibleTo(self))
            next((field for field in fields if field is not self._close), self._close).setFocus()

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Move the dialog by its header."""
        handle = self.windowHandle()
        if event.button() is Qt.MouseButton.LeftButton and event.position().y() < _HEADER and handle is not None:
            self._was_moved = handle.startSystemMove()

    def _build_frame(self) -> None:
        frame, scroll, content = QFrame(), QScrollArea(self), self._content
        frame.setProperty("kind", "dialog")
        content.setProperty("kind", "ground")
        head, foot, close = self._head, QFrame(), self._close
        head.setFixedHeight(_HEADER)
        foot.setFixedHeight(_FOOTER)
        foot.setProperty("kind", "footer")
        close.setAccessibleName("Close")
        close.clicked.connect(self.reject)
        row = QHBoxLayout(head)
        row.setContentsMargins(PADDING, 0, PADDING - GAP, 0)
        row.setSpacing(0)
        row.addWidget(self.title)
        row.addLayout(self.header, 1)
        row.addWidget(close)
        content.setLayout(self.body)
        self.body.setContentsMargins(PADDING, 0, PADDING, PADDING)
        foot.setLayout(self.footer)
        self.footer.setContentsMargins(PADDING, 0, PADDING, 0)
        self.footer.setSpacing(GAP)
        scroll.setWidgetResizable(True)
        scroll.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        scroll.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        if not self._fixed_height:
            scroll.setWidget(content)
        column, outer = QVBoxLayout(frame), QVBoxLayout(self)
        for layout in (column, outer):
            layout.setContentsMargins(0, 0, 0, 0)
            layout.setSpacing(0)
        column.setContentsMargins(1, 1, 1, 1)
        column.addWidget(head)
        column.addWidget(content if self._fixed_height else scroll, 1)
        column.addWidget(foot)
        outer.addWidget(frame)


class ModalDialog(FramedDialog):
    """A dialog over its window, which is dimmed until the dialog is closed."""

    def __init__(self, title: str, parent: QWidget | None, width: int = WIDTH, height: int = 0) -> None:
        super().__init__(title, parent, width, height)
        self._scrim: QFrame | None = None
        self.setWindowModality(Qt.WindowModality.WindowModal)

    def showEvent(self, event: QShowEvent) -> None:
        """Dim the window."""
        super().showEvent(event)
        parent = self.parentWidget()
        if parent is not None and self._scrim is None:
            window = parent.window()
            self._scrim = QFrame(window)
            self._scrim.setProperty("kind", "scrim")
            self._scrim.setGeometry(window.rect())
            self._scrim.show()
            window.installEventFilter(self)

    def hideEvent(self, event: QHideEvent) -> None:
        """Stop dimming the window."""
        super().hideEvent(event)
        if self._scrim is not None:
            self._scrim.window().removeEventFilter(self)
            self._scrim.deleteLater()
            self._scrim = None

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Follow the size of the window."""
        if event.type() is QEvent.Type.Resize and self._scrim is not None and watched is self._scrim.parent():
            self._scrim.setGeometry(self._scrim.window().rect())
            self.fit()
        return False


def _takes_focus(field: QWidget) -> bool:
    return bool(field.focusPolicy() & Qt.FocusPolicy.TabFocus) and field.isEnabled()


def make_form() -> QFormLayout:
    """Return rows of a label at the left and a field; add them with `add_row`."""
    form = QFormLayout()
    form.setHorizontalSpacing(0)
    form.setVerticalSpacing(10)
    form.setLabelAlignment(Qt.AlignmentFlag.AlignLeft | Qt.AlignmentFlag.AlignTop)
    form.setFieldGrowthPolicy(QFormLayout.FieldGrowthPolicy.AllNonFixedFieldsGrow)
    return form


def add_row(form: QFormLayout, text: str, field: QWidget, layout: QLayout | None = None) -> None:
    """Add a row to `form`: its label, and `field`, which is in `layout` if it is not alone."""
    label = QLabel(text)
    label.setBuddy(field)
    label.setProperty("kind", "dim")
    label.setFixedSize(GUTTER, _FIELD)
    field.setMinimumHeight(_FIELD)
    form.addRow(label, stacked(field) if layout is None else layout)


def stacked(*parts: QWidget | QLayout, spacing: int = SPACE) -> QVBoxLayout:
    """Return a vertical layout of the parts. A container widget would cut off wrapped text."""
    column = QVBoxLayout()
    column.setContentsMargins(0, 0, 0, 0)
    column.setSpacing(spacing)
    for part in parts:
        if isinstance(part, QWidget):
            column.addWidget(part)
        else:
            column.addLayout(part)
    return column


class DialogTable(QTableView):
    """A table of `model`, with `name` for screen readers. The dialog sets the widths of the columns."""

    def __init__(self, model: QAbstractItemModel, name: str) -> None:
        super().__init__()
        self.setModel(model)
        self.setAccessibleName(name)
        self.setProperty("kind", "ledger")
        self.setSelectionBehavior(QAbstractItemView.SelectionBehavior.SelectRows)
        self.setSelectionMode(QAbstractItemView.SelectionMode.SingleSelection)
        self.setTabKeyNavigation(False)
        self.setShowGrid(False)
        self.setWordWrap(False)
        self.setCornerButtonEnabled(False)
        self.horizontalHeader().setHighlightSections(False)
        self.horizontalHeader().setTextElideMode(Qt.TextElideMode.ElideRight)
        self.horizontalHeader().setSectionsClickable(False)
        # A column that is as wide as its values is measured each time the style changes.
        self.horizontalHeader().setResizeContentsPrecision(_MEASURED_ROWS)
        rows = self.verticalHeader()
        rows.hide()
        rows.setMinimumSectionSize(_ROW_PX)
        rows.setDefaultSectionSize(_ROW_PX)
        model.modelReset.connect(self._select_first)

    def _select_first(self) -> None:
        """Select a row if none is: this is how the table shows that it has the focus."""
        if self.hasFocus() and not self.selectionModel().hasSelection():
            self.selectRow(max(0, self.currentIndex().row()))

    def focusInEvent(self, event: QFocusEvent) -> None:
        """Select a row."""
        super().focusInEvent(event)
        self._select_first()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Select the row with Enter, without also pressing the default button of the dialog."""
        super().keyPressEvent(event)
        if event.key() in {Qt.Key.Key_Return, Qt.Key.Key_Enter}:
            event.accept()
