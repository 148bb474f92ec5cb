"""Fields of the Connect dialog with their own behaviour: the addresses, and the advanced options."""

import math
from typing import Final

from PySide6.QtCore import QRegularExpression, Qt
from PySide6.QtGui import QIntValidator, QKeyEvent, QRegularExpressionValidator, QShowEvent
from PySide6.QtWidgets import (
    QCheckBox,
    QFormLayout,
    QHBoxLayout,
    QLabel,
    QLineEdit,
    QPlainTextEdit,
    QPushButton,
    QWidget,
)

from helios_desktop.core.sources.address_parser import split_addresses
from helios_desktop.core.sources.credentials import OPAQUE_TOKEN_LIFE_S
from helios_desktop.core.sources.tls import NOT_VERIFIED
from helios_desktop.qt.style.style_sheet import GAP
from helios_desktop.qt.widgets.dialogs import add_row, file_to_open, stacked
from helios_desktop.qt.widgets.fields import ColourButton
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.labels import make_label, make_note, show_text, show_tip

_MIN_LINES: Final = 3
_MAX_LINES: Final = 5
_FRAME_PX: Final = 2 * (1 + 5) + 4
"""Border and padding of the style sheet's fields, above and below."""
_ENTER: Final = frozenset({Qt.Key.Key_Return, Qt.Key.Key_Enter})
_MINUTE_S: Final = 60
_MAX_MINUTES: Final = 365 * 24 * 60
_LIFE_WIDTH_PX: Final = 64
_PORT: Final = QRegularExpression("[0-9]{0,5}")
_MAX_PORT: Final = 65_535


class AddressField(QPlainTextEdit):
    """One gateway per line, or several with commas or spaces between them.

    Tab leaves it and Enter accepts the dialog, as in a single-line field; Shift+Enter or Ctrl+Enter adds a line. Its
    height is already right when `textChanged` is emitted.
    """

    def __init__(self) -> None:
        super().__init__()
        self.setProperty("kind", "field")
        self.setTabChangesFocus(True)
        self.setLineWrapMode(QPlainTextEdit.LineWrapMode.NoWrap)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.document().setDocumentMargin(2)
        self.setPlaceholderText("ssh://admin@cp1\netcd://10.0.0.1:2379\nhttps://gateway.example.com:8443")
        self.setToolTip("Addresses of one cluster: one per line (Shift+Enter), or separated by commas")
        self.textChanged.connect(self._fit)
        self._fit()

    def text(self) -> str:
        """The entered text without surrounding spaces."""
        return self.toPlainText().strip()

    def setText(self, text: str) -> None:
        """Replace the text."""
        self.setPlainText(text)

    @property
    def addresses(self) -> tuple[str, ...]:
        """The entered addresses; a single empty one if there are none."""
        return split_addresses(self.toPlainText()) or ("",)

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
        self.setFixedHeight(lines * self.fontMetrics().lineSpacing() + margins)


class AdvancedFields:
    """The advanced options, at the end of `form`: hidden until `switch` is on, or until one of them is used.

    ca_file:     the path, "" for the system's certificates
    cert_file:   the path of the client certificate, "" for none; key_file: that of its private key
    server_name: the name that the certificate must be for, "" for the host of the address
    skips_verify: whether any certificate is accepted
    metrics_port: that of etcd, "" to try the usual ones
    life:        the lifetime of a token that does not contain it, in minutes; invalid input is ignored
    """

    def __init__(self, form: QFormLayout) -> None:
        self.switch = FlatButton()
        self.token = QLineEdit()
        self.ca_file = QLineEdit()
        self.cert_file, self.key_file = QLineEdit(), QLineEdit()
        self.server_name = QLineEdit()
        self.skips_verify = QCheckBox("Accept any certificate (insecure)")
        self.metrics_port = QLineEdit()
        self.life = QLineEdit()
        self.label = QLineEdit()
        self.colour = ColourButton()
        self.ca_error, self.name_error = make_note(kind="problem"), make_note(kind="problem")
        self._choose = QPushButton("Choose…")
        self._life_s: float = OPAQUE_TOKEN_LIFE_S
        self._form = form
        self._build()
        self.show_lifetime(OPAQUE_TOKEN_LIFE_S)
        self.switch.toggled.connect(self._set_expanded)
        self._set_expanded(False)

    @property
    def life_s(self) -> float:
        """The lifetime of a token in seconds; exactly the original value if the field was not changed."""
        text = self.life.text()
        is_changed = self.life.hasAcceptableInput() and text != _minutes(self._life_s)
        return float(int(text) * _MINUTE_S) if is_changed else self._life_s

    @property
    def port(self) -> int:
        """The metrics port; 0 if there is no valid one."""
        port = int(self.metrics_port.text() or 0)
        return port if port <= _MAX_PORT else 0

    def show_lifetime(self, life_s: float) -> None:
        """Show this lifetime of a token, rounded up to minutes."""
        self._life_s = life_s
        self.life.setText(_minutes(life_s))

    def expand_if_used(self) -> None:
        """Show the rows if one of them does not have its default."""
        files = (self.ca_file.text(), self.cert_file.text())
        texts = (*files, self.server_name.text(), self.metrics_port.text(), self.colour.colour)
        if any(texts) or self.skips_verify.isChecked() or self.life_s != OPAQUE_TOKEN_LIFE_S:
            self.switch.setChecked(True)

    def show_error(self, label: QLabel, sentence: str) -> None:
        """Show an error in one of the rows; "" clears it."""
        show_text(label, sentence)
        if sentence:
            self.switch.setChecked(True)
        label.setVisible(bool(sentence))

    def _set_expanded(self, is_open: bool) -> None:
        self.switch.show_parts("Token, CA file, label", "chevron_down" if is_open else "chevron_right")
        for row in range(self._first_row, self._form.rowCount()):
            self._form.setRowVisible(row, is_open)
        for label in (self.ca_error, self.name_error):
            label.setVisible(is_open and bool(label.text()))

    def _choose_ca_file(self) -> None:
        filters = "Certificates (*.pem *.crt *.cer)", "All files (*)"
        dialog = file_to_open(self.ca_file.window(), "Choose a CA file", *filters)
        dialog.fileSelected.connect(self.ca_file.setText)
        dialog.finished.connect(dialog.deleteLater)
        dialog.open()

    def _build(self) -> None:
        self.switch.setCheckable(True)
        self.token.setEchoMode(QLineEdit.EchoMode.Password)
        self.token.setPlaceholderText("Used instead of a password")
        self.ca_file.setPlaceholderText("System certificates")
        self.cert_file.setPlaceholderText("Certificate (PEM)")
        self.key_file.setPlaceholderText("Private key (PEM)")
        self.key_file.setAccessibleName("Private key of the client certificate")
        self.server_name.setPlaceholderText("Host name of the address")
        tip = "The host name in the server's certificate, if it differs from the address, as with an SSH tunnel"
        show_tip(self.server_name, tip)
        show_tip(self.skips_verify, NOT_VERIFIED)
        self.metrics_port.setPlaceholderText("Only for etcd, if it is not a usual one")
        self.metrics_port.setValidator(QRegularExpressionValidator(_PORT, self.metrics_port))
        self.label.setPlaceholderText("Another label, for example EU-PROD")
        self._choose.setAutoDefault(False)
        self._choose.clicked.connect(self._choose_ca_file)
        self.life.setValidator(QIntValidator(1, _MAX_MINUTES, self.life))
        self.life.setFixedWidth(_LIFE_WIDTH_PX)
        show_tip(self.life, "A Helios gateway does not send the token's lifetime. It is 15 minutes by default.")
        life = _beside(self.life, make_label("minutes, if not in the token", kind="dim"))
        self._form.addRow("", self.switch)
        self._first_row = self._form.rowCount()
        for text, name, field, layout in (
            ("Token", "Token", self.token, stacked(self.token)),
            ("Token lifetime", "Token lifetime in minutes", self.life, life),
            ("CA file", "CA file", self.ca_file, stacked(_beside(self.ca_file, self._choose), self.ca_error)),
            ("Client", "Client certificate", self.cert_file, _beside(self.cert_file, self.key_file)),
            (
                "TLS name",
                "TLS server name",
                self.server_name,
                stacked(self.server_name, self.name_error),
            ),
            ("Verification", "Accept any certificate", self.skips_verify, stacked(self.skips_verify)),
            ("Metrics port", "Metrics port", self.metrics_port, stacked(self.metrics_port)),
            ("Label", "Environment label", self.label, _beside(self.label, self.colour)),
        ):
            field.setAccessibleName(name)
            add_row(self._form, text, field, layout)


def _beside(field: QWidget, other: QWidget) -> QHBoxLayout:
    row = QHBoxLayout()
    row.setSpacing(GAP)
    row.addWidget(field, 0 if field.maximumWidth() < _LIFE_WIDTH_PX + 1 else 1)
    row.addWidget(other, 1 if isinstance(other, QLabel) else 0)
    return row


def _minutes(life_s: float) -> str:
    return str(min(max(1, math.ceil(life_s / _MINUTE_S)), _MAX_MINUTES))
