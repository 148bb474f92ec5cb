"""Controls of the Connect dialog: the choice at its top, the addresses, and a row with its label and its note."""

from collections.abc import Sequence
from typing import Final

from PySide6.QtCore import QPointF, QRectF, QSize, Qt, Signal
from PySide6.QtGui import QFont, QKeyEvent, QPainter, QPaintEvent, QPen, QShowEvent
from PySide6.QtWidgets import QButtonGroup, QFrame, QHBoxLayout, QPlainTextEdit, QRadioButton, QSizePolicy, QWidget

from helios_desktop.core.config.choices import DialogChoice
from helios_desktop.qt.style.style_sheet import GAP, RADIUS, SMALL, SPACE
from helios_desktop.qt.style.theme import theme_of, ui_font
from helios_desktop.qt.widgets.dialogs import stacked
from helios_desktop.qt.widgets.labels import make_label, make_note, show_kind, show_text
from helios_desktop.qt.widgets.painting import draw_background, draw_focus, draw_text

LABEL_PX: Final = 120
FIELD_PX: Final = 320
_LINE_PX: Final = 30
_CHOICE_PX: Final = 57
_MIN_LINES: Final = 3
_MAX_LINES: Final = 5
_FRAME_PX: Final = 2 * (1 + 5) + 4
"""Border and padding of the style sheet's fields, above and below."""
_ENTER: Final = frozenset({Qt.Key.Key_Return, Qt.Key.Key_Enter})


class ChoiceBar(QFrame):
    """Radio buttons side by side, each with a title and a line below it."""

    chosen = Signal(object)
    """The user chose this `DialogChoice`."""

    def __init__(self, choices: Sequence[DialogChoice]) -> None:
        super().__init__()
        self.setProperty("kind", "segments")
        self.setAccessibleName("What to connect to")
        self.buttons = {choice: _ChoiceButton(choice) for choice in choices}
        group, row = QButtonGroup(self), QHBoxLayout(self)
        row.setContentsMargins(0, 0, 0, 0)
        row.setSpacing(0)
        for number, button in enumerate(self.buttons.values()):
            group.addButton(button, number)
            row.addWidget(button, 1)
        group.idClicked.connect(lambda number: self.chosen.emit(choices[number]))


class _ChoiceButton(QRadioButton):
    def __init__(self, choice: DialogChoice) -> None:
        super().__init__(choice.title)
        self.setAccessibleDescription(choice.subtitle)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)

    def sizeHint(self) -> QSize:
        return QSize(0, _CHOICE_PX)

    def hitButton(self, _at: object) -> bool:
        return True

    def paintEvent(self, _event: QPaintEvent) -> None:
        painter, theme = QPainter(self), theme_of(self)
        if self.isChecked():
            draw_background(painter, QRectF(self.rect()), theme.dialog_button, RADIUS - 1)
        if self.x() > 1:
            painter.fillRect(0, 0, 1, self.height(), theme.hairline)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(QPen(theme.text if self.isChecked() else theme.field_line, 1))
        painter.setBrush(theme.field)
        painter.drawEllipse(QPointF(20, 19), 7.5, 7.5)
        if self.isChecked():
            painter.setBrush(theme.text)
            painter.drawEllipse(QPointF(20, 19), 3.5, 3.5)
        width = self.width() - 36 - GAP
        draw_text(painter, QPointF(36, 19), self.text(), theme.text, weight=QFont.Weight.Medium, width=width)
        draw_text(painter, QPointF(36, 38), self.accessibleDescription(), theme.text_secondary, width=width)
        draw_focus(painter, self, theme)


class AddressField(QPlainTextEdit):
    """One address per line, or several with commas or spaces between them.

    Tab leaves it and Enter accepts the dialog, as in a single-line field; Shift+Enter or Ctrl+Enter adds a line. Its
    height is already right when `textChanged` is emitted.
    """

    def __init__(self) -> None:
        super().__init__()
        self.setProperty("kind", "field")
        self.setTabChangesFocus(True)
        self.setLineWrapMode(QPlainTextEdit.LineWrapMode.NoWrap)

        self.document().setDocumentMargin(2)
        self.setToolTip("Addresses of one cluster: one per line (Shift+Enter), or separated by commas")
        self.textChanged.connect(self._fit)
        self.horizontalScrollBar().rangeChanged.connect(self._fit)
        self._fit()

    def text(self) -> str:
        """The entered text without surrounding spaces."""
        return self.toPlainText().strip()

    def setText(self, text: str) -> None:
        """Replace the text."""
        self.setPlainText(text)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Leave Enter to the dialog."""
        if event.key() not in _ENTER:
            super().keyPressEvent(event)
        elif event.modifiers() & (Qt.KeyboardModifier.ShiftModifier | Qt.KeyboardModifier.ControlModifier):
            self.insertPlainText("\n")  # Qt would insert a line separator, not a new block
        else:
            event.ignore()

    def showEvent(self, event: QShowEvent) -> None:
        """Adjust the height, because the final font is only known now."""
        super().showEvent(event)
        self._fit()

    def _fit(self) -> None:
        lines = min(max(self.blockCount(), _MIN_LINES), _MAX_LINES)
        margins = 2 * round(self.document().documentMargin()) + _FRAME_PX
        bar = self.horizontalScrollBar()
        bar_px = bar.sizeHint().height() if bar.maximum() else 0
        self.setFixedHeight(lines * self.fontMetrics().lineSpacing() + margins + bar_px)


class FormRow(QWidget):
    """A label, a field with what is `beside` and `below` it, and a note: a hint, or what is wrong."""

    def __init__(
        self, text: str, field: QWidget, hint: str = "", *, beside: QWidget | None = None, below: QWidget | None = None
    ) -> None:
        super().__init__()
        self.field = field
        self.controls = [widget for widget in (field, beside, below) if widget is not None]
        self.label, self.note = make_label(text, kind="dim"), make_note(kind="faint")
        self.hint = hint
        self.label.setBuddy(field)
        self.label.setFixedSize(LABEL_PX, _LINE_PX)
        self.note.setFont(ui_font(SMALL))
        if text:
            field.setAccessibleName(text)
        line = QHBoxLayout()
        line.setSpacing(GAP)
        line.addWidget(field, 1)
        if beside is not None:
            line.addWidget(beside)
        row = QHBoxLayout(self)
        row.setContentsMargins(0, 0, 0, 0)
        row.setSpacing(0)
        row.addWidget(self.label, 0, Qt.AlignmentFlag.AlignTop)
        row.addLayout(stacked(line, self.note, *([] if below is None else [below]), spacing=SPACE), 1)
        self.setFixedWidth(LABEL_PX + FIELD_PX)
        self.show_note()

    def show_note(self, text: str = "", *, is_problem: bool = False) -> None:
        """Show a text below the field; "" for the hint."""
        show_text(self.note, text or self.hint)
        show_kind(self.note, "problem" if is_problem else "faint")
        self.note.setVisible(bool(self.note.text()))
        self.field.setAccessibleDescription(self.note.text())
        if self.field.inherits("QLineEdit"):
            show_kind(self.field, "invalid" if is_problem else "")
