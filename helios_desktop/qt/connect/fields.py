"""Connect dialog widgets: connection type selector, address field and labelled form row."""

from collections.abc import Sequence
from typing import Final

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QKeyEvent, QShowEvent
from PySide6.QtWidgets import QButtonGroup, QFrame, QHBoxLayout, QPlainTextEdit, QRadioButton, QWidget

from helios_desktop.core.config.connection_types import ConnectionType
from helios_desktop.qt.style.style_sheet import GAP, PAD, SMALL, SPACE
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.labels import make_label, make_note, show_kind, show_text
from helios_desktop.qt.widgets.layouts import hbox, vbox

LABEL_PX: Final = 120
FIELD_PX: Final = 320
_MIN_LINES: Final = 3
_MAX_LINES: Final = 5
_FRAME_PX: Final = 2 * (1 + 5) + 4
"""Height that the style sheet's border and padding add to a field."""
_ENTER: Final = frozenset({Qt.Key.Key_Return, Qt.Key.Key_Enter})


class ChoiceBar(QFrame):
    """Row of radio buttons for selecting the connection type, each with a title and subtitle."""

    chosen = Signal(object)
    """Emitted with the `ConnectionType` that the user selected."""

    def __init__(self, choices: Sequence[ConnectionType]) -> None:
        super().__init__()
        self.setProperty("kind", "segments")
        self.setAccessibleName("What to connect to")
        self.buttons = {choice: QRadioButton(choice.title) for choice in choices}

        group = QButtonGroup(self)
        row = QHBoxLayout(self)
        row.setContentsMargins(PAD, GAP, PAD, GAP)
        for number, (choice, button) in enumerate(self.buttons.items()):
            button.setAccessibleDescription(choice.subtitle)
            group.addButton(button, number)
            row.addLayout(vbox(button, make_note(choice.subtitle), None, gap=SPACE), 1)
        group.idClicked.connect(lambda number: self.chosen.emit(choices[number]))


class AddressField(QPlainTextEdit):
    """Multi-line field for addresses separated by newlines, commas or spaces.

    Tab moves the focus, and Enter adds a line. Ctrl+Enter, or Enter on an empty line, accepts the dialog. The field
    resizes to fit its lines, and handlers of `textChanged` already see the new height.

    Attributes:
        is_correcting: Whether a connection test has failed. Enter then accepts, and Shift+Enter adds a line.
    """

    def __init__(self) -> None:
        super().__init__()
        self.is_correcting = False
        self.setProperty("kind", "field")
        self.setTabChangesFocus(True)
        self.setLineWrapMode(QPlainTextEdit.LineWrapMode.NoWrap)

        self.document().setDocumentMargin(2)
        self.setToolTip("Addresses of one cluster: one per line, or separated by commas")
        self.textChanged.connect(self._fit)
        self.horizontalScrollBar().rangeChanged.connect(self._fit)
        self._fit()

    def text(self) -> str:
        """Return the entered text without surrounding whitespace."""
        return self.toPlainText().strip()

    def setText(self, text: str) -> None:
        """Replace the text."""
        self.setPlainText(text)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Insert a newline on Enter. Propagate Ctrl+Enter, and Enter on an empty line, to the dialog."""
        is_shifted = bool(event.modifiers() & Qt.KeyboardModifier.ShiftModifier)
        is_submit = event.modifiers() & Qt.KeyboardModifier.ControlModifier or (self.is_correcting and not is_shifted)
        if event.key() not in _ENTER:
            super().keyPressEvent(event)
        elif self.textCursor().block().text() and not is_submit:
            self.insertPlainText("\n")  # Qt would insert a line separator, not a new block
        else:
            event.setModifiers(Qt.KeyboardModifier.NoModifier)  # dialogs only handle Enter without modifiers
            event.ignore()

    def showEvent(self, event: QShowEvent) -> None:
        """Adjust the height now that the final font is known."""
        super().showEvent(event)
        self._fit()

    def _fit(self) -> None:
        lines = min(max(self.blockCount(), _MIN_LINES), _MAX_LINES)
        margins = 2 * round(self.document().documentMargin()) + _FRAME_PX
        bar = self.horizontalScrollBar()
        bar_px = bar.sizeHint().height() if bar.maximum() else 0
        self.setFixedHeight(lines * self.fontMetrics().lineSpacing() + margins + bar_px)


class FormRow(QWidget):
    """A row of the Connect dialog: a label, a field, and a note below the field.

    Args:
        text: The label text, or "".
        field: The input widget.
        beside: A widget to the right of the field.
        below: A widget below the note.
    """

    def __init__(
        self, text: str, field: QWidget, *, beside: QWidget | None = None, below: QWidget | None = None
    ) -> None:
        super().__init__()
        self.field = field
        self.controls = [widget for widget in (field, beside, below) if widget is not None]
        self.label = make_label(text, kind="dim")
        self.note = make_note(kind="faint")
        self.hint = ""

        self.label.setBuddy(field)
        self.label.setFixedWidth(LABEL_PX)
        self.label.setWordWrap(True)
        self.label.setContentsMargins(0, GAP - 1, 0, 0)
        self.note.setFont(ui_font(SMALL))
        if text:
            field.setAccessibleName(text)

        line = hbox(field, grows=field)
        if beside is not None:
            line.addWidget(beside)
        column = vbox(line, self.note, gap=SPACE)
        if below is not None:
            column.addWidget(below)

        row = hbox(self.label, column, gap=0, grows=column)
        row.setAlignment(self.label, Qt.AlignmentFlag.AlignTop)
        self.setLayout(row)
        self.setFixedWidth(LABEL_PX + FIELD_PX)
        self.show_note()

    def show_note(self, text: str = "", *, is_problem: bool = False) -> None:
        """Show `text` below the field, styled as an error if `is_problem` is set.

        If `text` is empty, the row's `hint` is shown instead.
        """
        show_text(self.note, text or self.hint)
        show_kind(self.note, "problem" if is_problem else "faint")
        self.note.setVisible(bool(self.note.text()))
        self.field.setAccessibleDescription(self.note.text())
        if self.field.inherits("QLineEdit"):
            show_kind(self.field, "invalid" if is_problem else "")
