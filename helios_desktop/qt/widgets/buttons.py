"""Button widgets styled by the style sheet."""

from collections.abc import Callable
from typing import Final, Literal

from PySide6.QtCore import QEvent, QSize, Qt
from PySide6.QtGui import QIcon, QKeyEvent
from PySide6.QtWidgets import QPushButton, QSizePolicy, QStyleOptionToolButton, QToolButton, QWidget

from helios_desktop.qt.style.dimensions import scaled
from helios_desktop.qt.style.icons import ICON_PX, line_icon

PADDING: Final = 8
"""Padding between a `ToolButton`'s edge and its text, in pixels."""
_MIN_CHARACTERS: Final = 14


def make_button(text: str, run: Callable[[], object]) -> QPushButton:
    """Create a dialog button that calls `run` when clicked."""
    button = QPushButton(text)
    button.clicked.connect(run)
    return button


class ToolButton(QToolButton):
    """Button whose icon matches its text colour. Clicking it does not move the focus.

    Args:
        text: Plain text, without a mnemonic.
        symbol: An icon name from `icons.SHAPES`, or "" for no icon.
        kind: The style sheet variant. The default has no background.
        opens: Whether to show a menu arrow. The caller must open the menu itself, because `setMenu` would run a nested
            event loop.
    """

    def __init__(
        self,
        text: str = "",
        symbol: str = "",
        *,
        kind: Literal["", "filled", "graph", "link", "primary", "title", "warning"] = "",
        opens: bool = False,
    ) -> None:
        self._symbol = ""
        super().__init__()
        self.setProperty("kind", kind)
        self.setProperty("opens", opens)
        self.setIconSize(QSize(scaled(ICON_PX), scaled(ICON_PX)))
        self.show_parts(text, symbol)

    def show_parts(self, text: str, symbol: str = "") -> None:
        """Set the button's plain text and icon. `symbol` is a name from `icons.SHAPES`, or "" for no icon."""
        style = Qt.ToolButtonStyle
        self.setText(text.replace("&", "&&"))
        beside = style.ToolButtonTextBesideIcon if text else style.ToolButtonIconOnly
        self.setToolButtonStyle(beside if symbol else style.ToolButtonTextOnly)
        if symbol != self._symbol:
            self._symbol = symbol
            self._draw_symbol()

    def allow_shrinking(self) -> None:
        """Allow the layout to shrink the button and elide its text."""
        self.setSizePolicy(QSizePolicy.Policy.Maximum, QSizePolicy.Policy.Fixed)

    def minimumSizeHint(self) -> QSize:
        """Return the preferred size, with the width capped if the button is allowed to shrink."""
        size = self.sizeHint()
        if self.sizePolicy().horizontalPolicy() is QSizePolicy.Policy.Maximum:
            size.setWidth(min(size.width(), _MIN_CHARACTERS * self.fontMetrics().horizontalAdvance("n")))
        return size

    def initStyleOption(self, option: QStyleOptionToolButton) -> None:
        """Add the menu arrow if the button opens a menu."""
        super().initStyleOption(option)
        if self.property("opens"):
            option.features |= QStyleOptionToolButton.ToolButtonFeature.HasMenu

    def changeEvent(self, event: QEvent) -> None:
        """Recolour the icon when the palette changes."""
        super().changeEvent(event)
        if event.type() is QEvent.Type.PaletteChange and self._symbol:
            self._draw_symbol()

    def _draw_symbol(self) -> None:
        self.setIcon(line_icon(self._symbol, self.palette().buttonText().color()) if self._symbol else QIcon())


class RowButton(QPushButton):
    """A button that shows child widgets instead of text. Give it a layout, which determines its size hint."""

    def __init__(self) -> None:
        super().__init__()
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Minimum)

    def sizeHint(self) -> QSize:
        """Return the size of the layout, which `QPushButton` ignores."""
        return QWidget.sizeHint(self)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Activate the button on Enter as well as Space."""
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            self.click()
        else:
            super().keyPressEvent(event)
