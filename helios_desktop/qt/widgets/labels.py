"""Themed plain-text labels, and setters that skip redundant updates."""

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
        kind: The style sheet variant (heading, dim, faint, warning or problem), or "" for normal text.
        font: The font, or None to inherit the parent's font.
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
    """Single-line label that elides text that does not fit. Set the text with `show_line`.

    Elided text is shown in full in the tooltip, unless a custom tooltip is set.

    Args:
        kind: The style sheet variant (heading, dim, faint, warning or problem), or "" for normal text.
    """

    def __init__(self, kind: str) -> None:
        super().__init__()
        self.setTextFormat(Qt.TextFormat.PlainText)
        self.setProperty("kind", kind)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        self._tip = ""

    @property
    def is_cut(self) -> bool:
        """Whether the text is elided."""
        return self.fontMetrics().horizontalAdvance(self.text()) > self.contentsRect().width()

    def sizeHint(self) -> QSize:
        """Return the preferred size. The height depends only on the label's own font, not on fallback fonts."""
        return QSize(
            max(super().sizeHint().width(), self.fontMetrics().horizontalAdvance(self.text())),
            self.fontMetrics().height(),
        )

    def show_line(self, line: str) -> None:
        """Set the label's text, eliding it if it does not fit."""
        if line != self.text():
            _set_text(self, line)
            self.setAccessibleName(line)
            self._tip = _update_elision_tip(self, self._tip, line if self.is_cut else "")

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Update the tooltip, since resizing may change whether the text is elided."""
        super().resizeEvent(event)
        self._tip = _update_elision_tip(self, self._tip, self.text() if self.is_cut else "")

    def paintEvent(self, event: QPaintEvent) -> None:
        """Draw the line, with an ellipsis if it does not fit."""
        if not self.is_cut:
            super().paintEvent(event)
            return
        area = self.contentsRect()
        text = self.fontMetrics().elidedText(self.text(), Qt.TextElideMode.ElideRight, area.width())
        with QPainter(self) as painter:
            self.style().drawItemText(
                painter, area, self.alignment(), self.palette(), self.isEnabled(), text, self.foregroundRole()
            )


class Text(ElidedLabel):
    """An `ElidedLabel` that asks the layout for the full width of its text, but can shrink.

    Args:
        kind: The style sheet variant (heading, dim, faint, warning or problem), or "" for normal text.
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
        """Return a minimum width of zero, so that long text never widens the window."""
        return QSize(0, self.fontMetrics().height())


class Symbol(QLabel):
    """A label that shows one of the application's icons (see `icons.SHAPES`)."""

    _shown: tuple[str, str, int, float] | None = None

    def display(self, name: str, colour: QColor, px: float = ICON_PX) -> None:
        """Show a symbol. The label must have a parent.

        Args:
            name: An icon name from `icons.SHAPES`, or "" to hide the label.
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
    """A small framed label for a word such as PROD or DEMO.

    Set the text with `show_text`, because `setText` does not apply the frame.
    """

    def __init__(self) -> None:
        super().__init__(textFormat=Qt.TextFormat.PlainText, indent=0)
        self.setFont(ui_font(SMALL, QFont.Weight.DemiBold))
        self.setSizePolicy(QSizePolicy.Policy.Fixed, QSizePolicy.Policy.Fixed)

    def show_text(self, text: str, fill: QColor | None, ink: QColor) -> None:
        """Set the badge's text and colours.

        Args:
            text: The badge text. An empty string hides the badge.
            fill: The background colour, or None for an outline only.
            ink: The text colour, also used for the outline if there is no fill.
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
    """Set the label's font to the UI font with the given size and weight, unless both already match."""
    if (label.font().pixelSize(), label.font().weight()) != (scaled(px), weight):
        label.setFont(ui_font(px, weight))


def make_note(text: str = "", *, kind: str = "dim") -> QLabel:
    """Return a label for plain text that wraps and can be selected.

    Args:
        text: The initial text.
        kind: The style sheet variant (heading, dim, faint, warning or problem), or "" for normal text.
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
    """Set the label's text, triggering a relayout only if the label's size changes.

    `QLabel.setText` always requests a relayout, which propagates to the window and repaints half of it. For a label
    that shows an elapsed time, this would happen every second. Qt ignores such requests from hidden widgets, so the
    label is briefly marked as hidden.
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
    """Return the label's preferred width, preferred height and minimum width, which affect its parent layout.

    The preferred width is 0 if the label's size policy makes the layout ignore it.
    """
    hint = label.sizeHint()
    minimum = label.minimumSizeHint()
    is_any_width = label.sizePolicy().horizontalPolicy() is QSizePolicy.Policy.Ignored
    return 0 if is_any_width else hint.width(), hint.height(), minimum.width()


def show_kind(widget: QWidget, kind: str) -> None:
    """Switch a widget to another style sheet variant by setting its `kind` property.

    Args:
        widget: The widget to restyle.
        kind: For a label: heading, dim, faint, warning or problem. "" for the normal look.
    """
    _restyle(widget, "kind", kind)


def show_health(area: QWidget, level: Health) -> None:
    """Apply the style sheet colours for a health level to `area` and its labels and buttons."""
    _restyle(area, "health", level.value)


def _restyle(widget: QWidget, name: str, value: str) -> None:
    if widget.property(name) != value:
        widget.setProperty(name, value)
        repolish(widget)


def show_tip(widget: QWidget, text: str) -> None:
    """Set a plain-text tooltip."""
    tip = plain_tip(text)
    if widget.toolTip() != tip:
        widget.setToolTip(tip)


def _update_elision_tip(widget: QWidget, before: str, line: str) -> str:
    """Set the tooltip to `line`, unless the widget has a custom tooltip.

    Args:
        widget: The widget to update.
        before: The result of the previous call. A tooltip that differs from this value is considered custom.
        line: The tooltip text.

    Returns:
        The new tooltip, or "" if a custom tooltip was kept.
    """
    if widget.toolTip() != before:
        return ""
    show_tip(widget, line)
    return widget.toolTip()


def plain_tip(text: str) -> str:
    """Escape untrusted text for use in a tooltip, where Qt might interpret it as markup."""
    return f"<span>{html.escape(text).replace(chr(10), '<br>')}</span>" if "<" in text else text


def show_dimmed(widget: QWidget, *, is_dimmed: bool) -> None:
    """Dim or undim a widget and its children. Dimming indicates that new values are loading."""
    effect = widget.findChild(QGraphicsOpacityEffect, options=Qt.FindChildOption.FindDirectChildrenOnly)
    if effect is not None:
        effect.setEnabled(is_dimmed)
    elif is_dimmed:
        widget.setGraphicsEffect(QGraphicsOpacityEffect(widget, opacity=0.6))
