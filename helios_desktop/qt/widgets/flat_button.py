"""Buttons without a frame: one with a symbol and text, and a whole row that can be pressed."""

from math import ceil
from typing import Final

from PySide6.QtCore import QEvent, QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QKeyEvent, QPainter, QPaintEvent, QPen
from PySide6.QtWidgets import QAbstractButton, QSizePolicy

from helios_desktop.qt.style.icons import ICON_PX, draw_symbol
from helios_desktop.qt.style.style_sheet import BODY, RADIUS
from helios_desktop.qt.style.theme import theme_of, ui_font
from helios_desktop.qt.widgets.painting import draw_background, scale_of

PADDING: Final = 8
_FILLED_PADDING: Final = 14
_SYMBOL_GAP: Final = 7
_FOCUS_PX: Final = 2
_HOVER_ALPHA: Final = 0.12
_ENTER: Final = (Qt.Key.Key_Return, Qt.Key.Key_Enter)


class FlatButton(QAbstractButton):
    """A button in the colours of the theme, or in those given to `set_colours`.

    symbol: drawn before the text, "" for none
    quiet:  a second text in a weaker colour
    opens:  the button has a menu, and shows an arrow
    """

    def __init__(self, text: str = "", symbol: str = "", quiet: str = "", *, opens: bool = False) -> None:
        super().__init__()
        self._symbol, self._quiet, self._opens = symbol, quiet, opens
        self._end_symbol = "chevron_down"
        self._px, self._weight = BODY, QFont.Weight.Normal
        self._colour = self._quiet_colour = self._focus = QColor()
        self._fill: QColor | None = None
        self._follows_theme = False
        self._least_px: int | None = None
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
        if (px, weight) != (self._px, self._weight):
            self._px, self._weight = px, weight
            self.updateGeometry()
            self.update()

    def set_colours(self, colour: QColor, quiet: QColor, focus: QColor, fill: QColor | None = None) -> None:
        """Set the colours of both texts, the focus ring and the background. Without `fill`, it is transparent."""
        if (colour, quiet, focus, fill) != (self._colour, self._quiet_colour, self._focus, self._fill):
            has_other_width = (fill is None) is not (self._fill is None)
            self._colour, self._quiet_colour, self._focus, self._fill = colour, quiet, focus, fill
            if has_other_width:
                self.updateGeometry()
            self.update()

    def set_end_symbol(self, name: str) -> None:
        """Draw this symbol after the text of a button with a menu, instead of an arrow."""
        if name != self._end_symbol:
            self._end_symbol = name
            self.update()

    def show_parts(self, text: str, symbol: str, quiet: str = "") -> None:
        """Set the text, the symbol and the second text."""
        if (text, symbol, quiet) != (self.text(), self._symbol, self._quiet):
            self._symbol, self._quiet = symbol, quiet
            self.setText(text)
            self.updateGeometry()
            self.update()

    def _parts(self) -> tuple[float, float, float]:
        """The widths of the symbol, the text and the quiet text, each with the gap after it."""
        metrics = QFontMetricsF(ui_font(self._px, self._weight))
        symbol = ICON_PX + (_SYMBOL_GAP if self.text() else 0) if self._symbol else 0.0
        text = metrics.horizontalAdvance(self.text())
        quiet = QFontMetricsF(ui_font(self._px)).horizontalAdvance(self._quiet) + _SYMBOL_GAP if self._quiet else 0.0
        return symbol, text, quiet

    def sizeHint(self) -> QSize:
        """Return the width of all parts."""
        padding = PADDING if self._fill is None else _FILLED_PADDING
        return QSize(ceil(sum(self._parts()) + (ICON_PX if self._opens else 0)) + 2 * padding, 30)

    def minimumSizeHint(self) -> QSize:
        """Return the same size, unless it may shrink."""
        size = self.sizeHint()
        return size if self._least_px is None else size.boundedTo(QSize(self._least_px, size.height()))

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the background, the symbol and both texts."""
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        if not self._focus.isValid():
            theme = theme_of(self)
            self._colour, self._quiet_colour, self._focus = theme.text_secondary, theme.text_tertiary, theme.accent
            self._follows_theme = True
        fill = self._fill
        if fill is not None:
            draw_background(painter, QRectF(self.rect()), fill)
        symbol, text, _quiet = self._parts()
        left = float(PADDING if fill is None else _FILLED_PADDING)
        middle = self.height() / 2
        colour = self._colour if self.isEnabled() else self._quiet_colour
        if self.isEnabled() and self.underMouse():
            hover = QColor(colour)
            hover.setAlphaF(_HOVER_ALPHA)
            draw_background(painter, QRectF(self.rect()), hover)
        if self._symbol:
            draw_symbol(painter, self._symbol, QPointF(left + ICON_PX / 2, middle), colour)
        painter.setFont(ui_font(self._px, self._weight))
        painter.setPen(colour)
        line = QRectF(left + symbol, 0, self.width(), self.height())
        shown = self.text()
        if self._least_px is not None and (lacking := self.sizeHint().width() - self.width()) > 0:
            text -= lacking
            shown = QFontMetricsF(painter.font()).elidedText(shown, Qt.TextElideMode.ElideRight, text)
        painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, shown)
        if self._quiet:
            painter.setFont(ui_font(self._px))
            painter.setPen(self._quiet_colour)
            painter.drawText(line.translated(text + _SYMBOL_GAP, 0), Qt.AlignmentFlag.AlignVCenter, self._quiet)
        if self._opens:
            draw_symbol(painter, self._end_symbol, QPointF(self.width() - PADDING - ICON_PX / 2 + 3, middle), colour)
        if self.hasFocus() and self.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange):
            painter.setPen(QPen(self._focus, _FOCUS_PX))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRoundedRect(QRectF(self.rect()).adjusted(1, 1, -1, -1), RADIUS, RADIUS)

    def changeEvent(self, event: QEvent) -> None:
        """Take the colours of another theme, unless it was given its own."""
        if event.type() is QEvent.Type.PaletteChange and self._follows_theme:
            self._focus = QColor()
        super().changeEvent(event)


class RowButton(QAbstractButton):
    """A row that can be pressed, also with Enter. `height` is for a small window, and grows with the font size."""

    def __init__(self, height: int) -> None:
        super().__init__()
        self._height = height
        self.setAttribute(Qt.WidgetAttribute.WA_Hover)
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Fixed)

    def sizeHint(self) -> QSize:
        """Return the height of all lines."""
        return QSize(320, round(self._height * scale_of(self)))

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter presses the button, as Space does."""
        if event.key() in _ENTER:
            self.click()
        else:
            super().keyPressEvent(event)

    def focusInEvent(self, event: object) -> None:
        """Show which row is selected."""
        self._repaint_all()

    def focusOutEvent(self, event: object) -> None:
        """Show which row is selected."""
        self._repaint_all()

    def _repaint_all(self) -> None:
        parent = self.parentWidget()
        if parent is not None:
            parent.update()
