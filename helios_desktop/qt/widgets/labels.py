"""Labels for data: plain text in the theme's colours, updated only if it changed."""

import html

from PySide6.QtCore import QSize, Qt
from PySide6.QtGui import QColor, QFont, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QFrame, QGraphicsOpacityEffect, QLabel, QSizePolicy, QWidget

from helios_desktop.core.model.health import Health
from helios_desktop.qt.compat.pyside import repolish
from helios_desktop.qt.style.dimensions import scaled
from helios_desktop.qt.style.icons import ICON_PX, symbol_pixmap
from helios_desktop.qt.style.style_sheet import BODY, SMALL
from helios_desktop.qt.style.theme import ui_font


def make_label(text: str = "", *, kind: str = "", font: QFont | None = None) -> QLabel:
    """Return a label for plain text.

    Args:
        text: The initial text, which is never interpreted as markup.
        kind: Selects a rule of the style sheet: heading, dim, faint, warning or problem; "" for normal text.
        font: None to inherit the font of the parent.
    """
    label = QLabel(text)
    # Text from a server must never be interpreted as markup.
    label.setTextFormat(Qt.TextFormat.PlainText)
    if kind:
        label.setProperty("kind", kind)
    if font is not None:
        label.setFont(font)
    return label


class ElidedLabel(QLabel):
    """A label for one line, set with `show_line`, which is cut with an ellipsis if there is no room.

    A cut line is shown whole in the tool tip, unless the owner has set another tool tip.

    Args:
        kind: Selects a rule of the style sheet: heading, dim, faint, warning or problem; "" for normal text.
    """

    def __init__(self, kind: str) -> None:
        super().__init__()
        self.setTextFormat(Qt.TextFormat.PlainText)
        self.setProperty("kind", kind)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        self._tip = ""

    @property
    def is_cut(self) -> bool:
        """Whether the line does not fit."""
        return self.fontMetrics().horizontalAdvance(self.text()) > self.contentsRect().width()

    def sizeHint(self) -> QSize:
        """Return the height of its own font, even if a name needs another one for its script."""
        return QSize(
            max(super().sizeHint().width(), self.fontMetrics().horizontalAdvance(self.text())),
            self.fontMetrics().height(),
        )

    def show_line(self, line: str) -> None:
        """Set the label's text to one line, which is cut with an ellipsis if it does not fit."""
        if line != self.text():
            _set_text(self, line)
            self.setAccessibleName(line)
            self._tip = _show_whole_line(self, self._tip, line if self.is_cut else "")

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Adapt to the size."""
        super().resizeEvent(event)
        self._tip = _show_whole_line(self, self._tip, self.text() if self.is_cut else "")

    def paintEvent(self, event: QPaintEvent) -> None:
        """Draw the line, with an ellipsis if it does not fit."""
        if not self.is_cut:
            super().paintEvent(event)
            return
        room = self.contentsRect()
        text = self.fontMetrics().elidedText(self.text(), Qt.TextElideMode.ElideRight, room.width())
        with QPainter(self) as painter:
            self.style().drawItemText(
                painter, room, self.alignment(), self.palette(), self.isEnabled(), text, self.foregroundRole()
            )


class Text(ElidedLabel):
    """An `ElidedLabel` that asks the layout for the full width of its text, but can shrink.

    Args:
        kind: Selects a rule of the style sheet: heading, dim, faint, warning or problem; "" for normal text.
        weight: The font weight that `display` applies.
    """

    def __init__(self, kind: str = "", weight: QFont.Weight = QFont.Weight.Normal) -> None:
        super().__init__(kind)
        self.weight = weight
        self.setSizePolicy(QSizePolicy.Policy.Preferred, QSizePolicy.Policy.Preferred)

    def display(self, line: str, px: int = BODY) -> None:
        """Show one line of plain text. `px` is the font size in pixels, before scaling with the system's font."""
        show_font(self, px, self.weight)
        self.show_line(line)

    def minimumSizeHint(self) -> QSize:
        """Return no width, so that a long text never widens the window."""
        return QSize(0, self.fontMetrics().height())


class Symbol(QLabel):
    """A label that shows one of the symbols in `icons.SHAPES`."""

    _shown: tuple[str, str, int, float] | None = None

    def display(self, name: str, colour: QColor, px: float = ICON_PX) -> None:
        """Show a symbol. The label must have a parent.

        Args:
            name: A name from `icons.SHAPES`; "" hides the label.
            colour: The colour of the symbol.
            px: Width and height, before scaling with the system's font.
        """
        shown = name, colour.name(), scaled(px), self.devicePixelRatioF()
        if shown != self._shown:
            self._shown = shown
            self.setFixedWidth(scaled(px))
            self.setVisible(bool(name))
            if name:
                self.setPixmap(symbol_pixmap(*shown))


class Badge(QLabel):
    """A small framed label for a word such as PROD or DEMO. Use `show_text`: `setText` alone draws no frame."""

    def __init__(self) -> None:
        super().__init__(textFormat=Qt.TextFormat.PlainText, indent=0)
        self.setFont(ui_font(SMALL, QFont.Weight.DemiBold))
        self.setSizePolicy(QSizePolicy.Policy.Fixed, QSizePolicy.Policy.Fixed)

    def show_text(self, text: str, fill: QColor | None, ink: QColor) -> None:
        """Show a word.

        Args:
            text: The word; "" hides the badge.
            fill: The background; None for only an outline.
            ink: The colour of the text, and of the outline if there is no fill.
        """
        sheet = (
            f"Badge {{ color: {ink.name()}; background: {fill.name() if fill else 'transparent'}; "
            f"border: 1px solid {(fill or ink).name()}; border-radius: 3px; padding: 1px 5px; }}"
        )
        if sheet != self.styleSheet():
            self.setStyleSheet(sheet)
        show_text(self, text)
        self.setVisible(bool(text))


def show_font(label: QWidget, px: int, weight: QFont.Weight = QFont.Weight.Normal) -> None:
    """Give `label` the font `ui_font(px, weight)`, unless it has that size and weight already."""
    if (label.font().pixelSize(), label.font().weight()) != (scaled(px), weight):
        label.setFont(ui_font(px, weight))


def make_note(text: str = "", *, kind: str = "dim") -> QLabel:
    """Return a label for plain text that wraps and can be selected.

    Args:
        text: The initial text.
        kind: Selects a rule of the style sheet: heading, dim, faint, warning or problem; "" for normal text.
    """
    label = make_label(text, kind=kind)
    label.setWordWrap(True)
    label.setTextInteractionFlags(Qt.TextInteractionFlag.TextSelectableByMouse)
    return label


def make_rule() -> QFrame:
    """Return a thin horizontal line."""
    rule = QFrame()
    rule.setProperty("kind", "rule")
    return rule


def show_text(label: QLabel, text: str) -> None:
    """Set the text if it changed."""
    if label.text() != text:
        _set_text(label, text)


def _set_text(label: QLabel, text: str) -> None:
    """Set the text, and update the layout only if its size changed.

    `QLabel.setText` always requests a layout, which goes up through all parents to the window and paints half of it
    again, for each second of an age. Qt ignores the requests of hidden widgets.
    """
    if label.wordWrap() or label.isHidden():
        label.setText(text)
        return
    before = _layout_size(label)
    label.setAttribute(Qt.WidgetAttribute.WA_WState_Hidden, on=True)
    label.setText(text)
    label.setAttribute(Qt.WidgetAttribute.WA_WState_Hidden, on=False)
    if _layout_size(label) != before:
        label.updateGeometry()


def _layout_size(label: QLabel) -> tuple[int, int, int]:
    """Return everything that affects the layout."""
    hint = label.sizeHint()
    minimum = label.minimumSizeHint()
    is_any_width = label.sizePolicy().horizontalPolicy() is QSizePolicy.Policy.Ignored
    return 0 if is_any_width else hint.width(), hint.height(), minimum.width()


def show_kind(widget: QWidget, kind: str) -> None:
    """Set the widget's `kind` property, by which the style sheet selects its rules, and restyle the widget.

    Args:
        widget: The widget to restyle.
        kind: For a label: heading, dim, faint, warning or problem. "" for the normal look.
    """
    _restyle(widget, "kind", kind)


def show_health(area: QWidget, level: Health) -> None:
    """Colour `area`, and the labels and buttons in it, as the style sheet specifies for this health level."""
    _restyle(area, "health", level.value)


def _restyle(widget: QWidget, name: str, value: str) -> None:
    if widget.property(name) != value:
        widget.setProperty(name, value)
        repolish(widget)


def show_tip(widget: QWidget, text: str) -> None:
    """Set a tool tip that is shown as plain text."""
    tip = plain_tip(text)
    if widget.toolTip() != tip:
        widget.setToolTip(tip)


def _show_whole_line(widget: QWidget, before: str, line: str) -> str:
    """Use this line as the tool tip, unless the widget has its own. Return the value for the next call."""
    if widget.toolTip() != before:
        return ""
    show_tip(widget, line)
    return widget.toolTip()


def plain_tip(text: str) -> str:
    """Escape text from a server for a tool tip, where Qt could interpret it as markup."""
    return f"<span>{html.escape(text).replace(chr(10), '<br>')}</span>" if "<" in text else text


def show_dimmed(widget: QWidget, *, is_dimmed: bool) -> None:
    """Dim a widget with all its children, because its values are about to be replaced; or show it normally."""
    effect = widget.findChild(QGraphicsOpacityEffect, options=Qt.FindChildOption.FindDirectChildrenOnly)
    if effect is not None:
        effect.setEnabled(is_dimmed)
    elif is_dimmed:
        widget.setGraphicsEffect(QGraphicsOpacityEffect(widget, opacity=0.6))
