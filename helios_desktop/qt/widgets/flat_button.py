"""Buttons without a frame: a symbol and text on a ground that it is given, and a whole row that can be pressed."""

from math import ceil
from typing import Final

from PySide6.QtCore import QEvent, QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QKeyEvent, QPainter, QPaintEvent, QPen
from PySide6.QtWidgets import QAbstractButton, QSizePolicy

from helios_desktop.qt.style.icons import ICON_PX, draw_symbol
from helios_desktop.qt.style.measures import measures_for
from helios_desktop.qt.style.style_sheet import BODY, RADIUS
from helios_desktop.qt.style.theme import theme_of, ui_font

PADDING: Final = 8
_FILLED_PADDING: Final = 14
_SYMBOL_GAP: Final = 7
_FOCUS_PX: Final = 2
_HOVER_ALPHA: Final = 0.12
_ENTER: Final = (Qt.Key.Key_Return, Qt.Key.Key_Enter)


class FlatButton(QAbstractButton):
    """Paint it by `set_colours`, or leave it in those of the theme; without a fill, its text stands on its parent.

    symbol: before the text, "" for none; quiet: a second text in a weaker colour; opens: it has a menu
    """

    def __init__(self, text: str = "", symbol: str = "", quiet: str = "", *, opens: bool = False) -> None:
        super().__init__()
        self._symbol, self._quiet, self._opens = symbol, quiet, opens
        self._end_symbol = "chevron_down"
        self._px, self._weight = BODY, QFont.Weight.Normal
        self._ink = self._quiet_ink = self._focus = QColor()
        self._fill: QColor | None = None
        self._has_theme = False
        self.setSizePolicy(QSizePolicy.Policy.Fixed, QSizePolicy.Policy.Fixed)
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.setText(text)

    def set_font_size(self, px: int, weight: QFont.Weight = QFont.Weight.Normal) -> None:
        """Write in this size and weight."""
        if (px, weight) != (self._px, self._weight):
            self._px, self._weight = px, weight
            self.updateGeometry()
            self.update()

    def set_colours(self, ink: QColor, quiet: QColor, focus: QColor, fill: QColor | None = None) -> None:
        """Write in these colours, on `fill` or on the parent."""
        if (ink, quiet, focus, fill) != (self._ink, self._quiet_ink, self._focus, self._fill):
            has_other_width = (fill is None) is not (self._fill is None)
            self._ink, self._quiet_ink, self._focus, self._fill = ink, quiet, focus, fill
            if has_other_width:
                self.updateGeometry()
            self.update()

    def set_end_symbol(self, name: str) -> None:
        """Draw this symbol after the text of a button with a menu, instead of an arrow."""
        if name != self._end_symbol:
            self._end_symbol = name
            self.update()

    def show_parts(self, text: str, symbol: str, quiet: str = "") -> None:
        """Show this."""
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
        """Return the same size: a button is never cut."""
        return self.sizeHint()

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the ground, the symbol and both texts."""
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        if not self._focus.isValid():
            theme = theme_of(self)
            self._ink, self._quiet_ink, self._focus = theme.text_secondary, theme.text_tertiary, theme.accent
            self._has_theme = True
        fill = self._fill
        if fill is not None:
            painter.setPen(Qt.PenStyle.NoPen)
            painter.setBrush(fill)
            painter.drawRoundedRect(self.rect(), RADIUS, RADIUS)
        symbol, text, _quiet = self._parts()
        left = float(PADDING if fill is None else _FILLED_PADDING)
        middle = self.height() / 2
        ink = self._ink if self.isEnabled() else self._quiet_ink
        if self.isEnabled() and self.underMouse():
            ground = QColor(ink)
            ground.setAlphaF(_HOVER_ALPHA)
            painter.setPen(Qt.PenStyle.NoPen)
            painter.setBrush(ground)
            painter.drawRoundedRect(self.rect(), RADIUS, RADIUS)
        if self._symbol:
            draw_symbol(painter, self._symbol, QPointF(left + ICON_PX / 2, middle), ink)
        painter.setFont(ui_font(self._px, self._weight))
        painter.setPen(ink)
        line = QRectF(left + symbol, 0, self.width(), self.height())
        painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, self.text())
        if self._quiet:
            painter.setFont(ui_font(self._px))
            painter.setPen(self._quiet_ink)
            painter.drawText(line.translated(text + _SYMBOL_GAP, 0), Qt.AlignmentFlag.AlignVCenter, self._quiet)
        if self._opens:
            draw_symbol(painter, self._end_symbol, QPointF(self.width() - PADDING - ICON_PX / 2 + 3, middle), ink)
        if self.hasFocus() and self.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange):
            painter.setPen(QPen(self._focus, _FOCUS_PX))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRoundedRect(QRectF(self.rect()).adjusted(1, 1, -1, -1), RADIUS, RADIUS)

    def changeEvent(self, event: QEvent) -> None:
        """Take the colours of another theme, unless it was given its own."""
        if event.type() is QEvent.Type.PaletteChange and self._has_theme:
            self._focus = QColor()
        super().changeEvent(event)

    def enterEvent(self, event: object) -> None:
        """Show that it can be pressed."""
        self.update()

    def leaveEvent(self, event: object) -> None:
        """Show that the pointer left."""
        self.update()


class RowButton(QAbstractButton):
    """A whole row that can be pressed, also by Enter. `height` is that in a small window."""

    def __init__(self, height: int) -> None:
        super().__init__()
        self._height = height
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Fixed)

    def sizeHint(self) -> QSize:
        """Return the height of all lines."""
        return QSize(320, round(self._height * measures_for(self.window().width()).body / BODY))

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter presses it, as Space does."""
        if event.key() in _ENTER:
            self.click()
        else:
            super().keyPressEvent(event)

    def enterEvent(self, event: object) -> None:
        """Show that it can be pressed."""
        self.update()

    def leaveEvent(self, event: object) -> None:
        """Show that the pointer left."""
        self.update()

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
