"""Buttons without a frame: one with a symbol and text, and a whole row that can be pressed."""

from typing import Final

from PySide6.QtCore import QEvent, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QKeyEvent, QPainter, QPaintEvent
from PySide6.QtWidgets import QAbstractButton, QLayout, QSizePolicy

from helios_desktop.qt.style.measures import scaled
from helios_desktop.qt.style.style_sheet import BODY
from helios_desktop.qt.style.theme import theme_of
from helios_desktop.qt.widgets.boxes import hbox
from helios_desktop.qt.widgets.labels import Symbol, Text
from helios_desktop.qt.widgets.painting import draw_background, draw_focus

PADDING: Final = 8
_FILLED_PADDING: Final = 14
_SYMBOL_GAP: Final = 7
_HOVER_ALPHA: Final = 0.12
_ENTER: Final = (Qt.Key.Key_Return, Qt.Key.Key_Enter)


class FlatButton(QAbstractButton):
    """A button in the colours of the theme, or in those given to `set_colours`.

    symbol: drawn before the text, "" for none
    muted:  a second text in a weaker colour
    opens:  the button has a menu, and shows an arrow
    """

    def __init__(self, text: str = "", symbol: str = "", muted: str = "", *, opens: bool = False) -> None:
        super().__init__()
        self._symbol, self._muted, self._end_symbol = symbol, muted, "chevron_down" if opens else ""
        self._px = BODY
        self._colours: tuple[QColor, QColor, QColor] | None = None
        self._fill: QColor | None = None
        self._least_px: int | None = None
        self._labels = Symbol(), Text(), Text(), Symbol()
        self._row = hbox(hbox(*self._labels[:-1], gap=_SYMBOL_GAP), None, self._labels[-1], gap=3)
        self._row.setSizeConstraint(QLayout.SizeConstraint.SetNoConstraint)
        self.setLayout(self._row)
        self.setSizePolicy(QSizePolicy.Policy.Fixed, QSizePolicy.Policy.Fixed)
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.setAttribute(Qt.WidgetAttribute.WA_Hover)
        self.setText(text)

    def allow_shrinking(self, least_px: int) -> None:
        """Let a layout that lacks room make it this narrow. The text then ends with an ellipsis."""
        self._least_px = least_px
        self.setSizePolicy(QSizePolicy.Policy.Maximum, QSizePolicy.Policy.Fixed)

    def set_font_size(self, px: int, weight: QFont.Weight = QFont.Weight.Normal) -> None:
        """Set the font size in pixels, and the weight."""
        self._px, self._labels[1].weight = px, weight
        self._display()

    def set_colours(self, colour: QColor, muted: QColor, focus: QColor, fill: QColor | None = None) -> None:
        """Set the colours of both texts, the focus ring and the background. Without `fill`, it is transparent."""
        if ((colour, muted, focus), fill) != (self._colours, self._fill):
            self._colours, self._fill = (colour, muted, focus), fill
            self._display()
            self.update()

    def set_end_symbol(self, name: str) -> None:
        """Show this symbol after the text, "" for none."""
        if name != self._end_symbol:
            self._end_symbol = name
            self._display()

    def show_parts(self, text: str, symbol: str, muted: str = "") -> None:
        """Set the text, the symbol and the second text."""
        if (text, symbol, muted) != (self.text(), self._symbol, self._muted):
            self._symbol, self._muted = symbol, muted
            self.setText(text)

    def setText(self, text: str) -> None:
        """Set the first text."""
        super().setText(text)
        self._display()

    def _inks(self) -> tuple[QColor, QColor, QColor]:
        theme = theme_of(self)
        return self._colours or (theme.text_secondary, theme.text_tertiary, theme.accent)

    def _display(self) -> None:
        (colour, muted, _focus), (symbol, first, second, end) = self._inks(), self._labels
        colour = colour if self.isEnabled() else muted
        symbol.display(self._symbol, colour)
        end.display(self._end_symbol, colour)
        for label, line, ink in ((first, self.text(), colour), (second, self._muted, muted)):
            label.setVisible(bool(line))
            if line:
                label.display(line, ink, self._px)
        padding = PADDING if self._fill is None else _FILLED_PADDING
        self._row.setContentsMargins(padding, 0, 5 if self._end_symbol else padding, 0)
        self._row.activate()  # so that `sizeHint` is right at once

    def sizeHint(self) -> QSize:
        """Return the width of all parts."""
        return QSize(self._row.sizeHint().width(), scaled(30))

    def minimumSizeHint(self) -> QSize:
        """Return the same size, unless it may shrink."""
        size = self.sizeHint()
        return size if self._least_px is None else size.boundedTo(QSize(self._least_px, size.height()))

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the background and the focus ring."""
        painter, (colour, _muted, focus) = QPainter(self), self._inks()
        if self._fill is not None:
            draw_background(painter, QRectF(self.rect()), self._fill)
        draw_focus(painter, self, theme_of(self), colour=focus)
        if self.isEnabled() and self.underMouse():
            painter.setOpacity(_HOVER_ALPHA)
            draw_background(painter, QRectF(self.rect()), colour)

    def leaveEvent(self, event: QEvent) -> None:
        """Remove the highlight, which Qt leaves if the button opens a popup."""
        self.update()
        super().leaveEvent(event)

    def changeEvent(self, event: QEvent) -> None:
        """Follow the theme, and look disabled."""
        if event.type() in {QEvent.Type.PaletteChange, QEvent.Type.EnabledChange}:
            self._display()
        super().changeEvent(event)


class RowButton(QAbstractButton):
    """An area with a layout of labels that can be pressed, also with Enter."""

    def __init__(self) -> None:
        super().__init__()
        self._fill: QColor | None = None
        self.setAttribute(Qt.WidgetAttribute.WA_Hover)
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)

    def set_fill(self, fill: QColor | None) -> None:
        """Set the background. With None, it has one only under the pointer."""
        if fill != self._fill:
            self._fill = fill
            self.update()

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the background, a line if it is checked, and the focus ring."""
        painter, theme = QPainter(self), theme_of(self)
        if self._fill or self.underMouse():
            draw_background(painter, QRectF(self.rect()), self._fill or theme.surface, 8)
        if self.isChecked():
            painter.fillRect(self.rect().adjusted(16, self.height() - 3, -16, 0), theme.text)
        draw_focus(painter, self, theme, 8)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter presses the button, as Space does."""
        if event.key() in _ENTER:
            self.click()
        else:
            super().keyPressEvent(event)
