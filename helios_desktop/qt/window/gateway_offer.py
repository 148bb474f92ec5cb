"""The banner's input field for gateway addresses."""

from collections.abc import Iterable
from typing import Final

from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QLineEdit, QStyle, QStyleOptionFrame

_INNER_MARGIN_PX: Final = 6
"""Width that QLineEdit needs inside its content rectangle, for its built-in margins and the cursor."""


class GatewayField(QLineEdit):
    """An address field that is prefilled with suggestions until the user edits it.

    Suggestions derive from untrusted server input, and accepting them sends the password to those hosts. The user must
    be able to check every host, so the field omits any suggestion that would not be fully visible at its current width.
    """

    def __init__(self) -> None:
        super().__init__()
        self._suggestions: list[str] = []
        self._suggested_text = ""
        self.setAccessibleName("Addresses of the other gateways")
        self.setPlaceholderText("host:port")

    def suggest(self, addresses: Iterable[str]) -> None:
        """Replace the suggestions. Text that the user has edited is preserved."""
        self._suggestions = list(addresses)
        self._prefill()

    def reset(self) -> None:
        """Discard the suggestions and the user's edits."""
        self._suggestions = []
        self._suggested_text = ""
        self.setText("")

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Fit the suggestions to the new width."""
        super().resizeEvent(event)
        self._prefill()

    def _prefill(self) -> None:
        if self.isModified() or self.text() != self._suggested_text:
            return

        text = ""
        for address in self._suggestions:
            longer_text = f"{text}, {address}" if text else address
            if self._fits(longer_text):
                text = longer_text

        if text != self._suggested_text:  # setText would reset the cursor and the selection
            self._suggested_text = text
            self.setText(text)

    def _fits(self, text: str) -> bool:
        option = QStyleOptionFrame()
        self.initStyleOption(option)
        content_rect = self.style().subElementRect(QStyle.SubElement.SE_LineEditContents, option, self)
        return self.fontMetrics().horizontalAdvance(text) + _INNER_MARGIN_PX <= content_rect.width()
