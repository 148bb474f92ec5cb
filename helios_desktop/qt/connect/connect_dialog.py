"""The dialog for the gateways and credentials of a cluster. Errors are shown beside the field."""

from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace
from PySide6.QtWidgets import QCheckBox, QHBoxLayout, QLabel, QLineEdit, QPushButton, QVBoxLayout, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig, needs_login
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusterError, SavedClusters
from helios_desktop.core.sources.address import Address, AddressError
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.check_results import CheckStep
from helios_desktop.core.sources.credentials import Credentials, clean_token
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.connect.connection_test import INDENT, Check, ConnectionTest, check_briefly
from helios_desktop.qt.connect.fields import AddressField, AdvancedFields
from helios_desktop.qt.connect.targets import TargetError, make_config, plain_text_warning
from helios_desktop.qt.widgets.dialogs import GUTTER, PADDING, ModalDialog, add_row, make_form, stacked
from helios_desktop.qt.widgets.fields import Segments
from helios_desktop.qt.widgets.labels import make_note, show_text, show_tip

_FIELD_PX: Final = 280
_BETWEEN_PX: Final = 32
_TEST_OUTDENT: Final = 16
"""How much further to the right the box of a failure reaches than the text of the dialog."""


@dataclass(frozen=True)
class Answer:
    """The result: the cluster, and the id under which to save its secrets ("" for not saving them)."""

    config: ClusterConfig
    saved_id: str = ""


class ConnectDialog(ModalDialog):
    """Open it with `show_dialog`. If it is accepted, `answer` is set, and a saved cluster with a name is saved.

    known:      the saved cluster that fills the fields initially
    reason:     why the dialog is shown again
    only_saves: edit a saved cluster without connecting; a name is required, a secret is not
    check_one:  tests one gateway. Closing the dialog or changing a field cancels the test
    """

    def __init__(
        self,
        saved_clusters: SavedClusters,
        parent: QWidget,
        tasks: Tasks,
        *,
        known: SavedCluster | None = None,
        reason: str = "",
        only_saves: bool = False,
        check_one: Check = check_briefly,
    ) -> None:
        super().__init__("Edit a saved cluster" if only_saves else "Connect to a cluster", parent)
        self._saved_clusters = saved_clusters
        self._known = known
        self._only_saves = only_saves
        self.answer: Answer | None = None
        self.address = AddressField()
        self.username = QLineEdit()
        self.password = QLineEdit()
        self.name = QLineEdit()
        self.environment = Segments({"": "None", "DEV": "DEV", "STAGE": "STAGE", "PROD": "PROD"})
        self.environment.show_value("")
        self.plain_text = QCheckBox("Allow an unencrypted connection")
        self.plain_text.setToolTip("This holds for all members of the cluster, also those that you do not enter.")
        self.keep = QCheckBox("Remember password")
        self.address_error, self.plain_text_error, self.error = (make_note(kind="problem") for _number in range(3))
        self.reason = make_note(reason, kind="problem")
        self._form = make_form()
        self.test = ConnectionTest(tasks, check_one)
        self.accept_button = QPushButton("Save" if only_saves else "Connect")
        self._build()
        self.more = AdvancedFields(self._form)
        # After all fields, so that Tab reaches it last.
        cancel = QPushButton("Cancel")
        cancel.clicked.connect(self.reject)
        self.add_buttons(cancel, self.accept_button, left=(self.test.button, self.test.summary))
        if known is not None:
            self._fill(known)
        self._connect()
        self._address_changed()
        self._name_changed(self.name.text())

    def show_secret_store(self, sentence: str, *, is_persistent: bool) -> None:
        """Show where secrets are stored, once that is known."""
        show_tip(self.keep, sentence)
        self.keep.setText("Remember password" if is_persistent else "Remember password for this session")

    def accept(self) -> None:
        """Check everything, save the cluster if it has a name, and close.

        If there is a mistake, show it and stay open.
        """
        saved_cluster = self._saved_cluster()
        config = self._config(saved_cluster)
        if config is None or not (self._only_saves or self._check_login(config)):
            return
        if self._only_saves and not saved_cluster.name:
            self._show_error(self.error, "Enter a name for the saved cluster.", self.name)
            return
        if saved_cluster.name:
            try:
                self._saved_clusters.save(saved_cluster)
            except SavedClusterError as error:
                self._show_error(self.error, str(error), self.name)
                return
        keeps = self.keep.isChecked() and bool(saved_cluster.name)
        self.answer = Answer(config, saved_cluster.id if keeps else "")
        super().accept()

    def _start_test(self) -> None:
        """Test what is typed, without saving it."""
        config = self._config(self._saved_cluster())
        if config is None or not self._check_login(config):
            return
        if self._only_saves and config.lacks_login:
            sentence = "To test the connection, enter the password or a token. The saved one is not used here."
            self._show_error(self.error, sentence, self.password)
            return
        self.test.start(config)

    def _config(self, saved_cluster: SavedCluster) -> ClusterConfig | None:
        """Return the configuration that was entered; None if there is a mistake, which is then shown."""
        for label in (self.address_error, self.error):
            label.setVisible(False)
        self.more.show_error(self.more.ca_error, "")
        self.more.show_error(self.more.name_error, "")
        try:
            return make_config(saved_cluster, self._credentials())
        except TargetError as error:
            self._show_target_error(error)
            return None

    def _check_login(self, config: ClusterConfig) -> bool:
        if config.credentials.username or config.credentials.token or not needs_login(config.addresses):
            return True
        self._show_error(self.error, "Enter a username or a token.", self.username)
        return False

    def _credentials(self) -> Credentials:
        """Return the entered credentials. If there is a token, a name without a password is ignored."""
        username, password = self.username.text().strip(), self.password.text()
        token = clean_token(self.more.token.text())
        return Credentials(username if password or not token else "", password, token, is_typed=True)

    def _saved_cluster(self) -> SavedCluster:
        name = self.name.text().strip()
        known = self._known
        # Connecting under another name creates a new saved cluster; editing the name does not.
        is_known = known is not None and bool(known.id) and (self._only_saves or known.name == name)
        saved_id = known.id if known is not None and is_known else ""
        if name and not saved_id:
            saved_id = self._new_id(name)
        # Keys that this dialog does not show stay as they are.
        base = (
            known
            if known is not None and known.id == saved_id
            else SavedCluster(id=saved_id, name=name, addresses=("",))
        )
        return replace(
            base,
            name=name,
            addresses=self.address.addresses,
            username=self.username.text().strip(),
            environment=self.more.label.text().strip() or self.environment.value,
            colour=self.more.colour.colour,
            ca_file=self.more.ca_file.text().strip(),
            cert_file=self.more.cert_file.text().strip(),
            key_file=self.more.key_file.text().strip(),
            tls_server_name=self.more.server_name.text().strip(),
            insecure_skip_tls_verify=self.more.skips_verify.isChecked(),
            metrics_port=self.more.port,
            allows_plain_text=self.plain_text.isVisibleTo(self) and self.plain_text.isChecked(),
            opaque_token_life_s=self.more.life_s,
        )

    def _new_id(self, name: str) -> str:
        try:
            return self._saved_clusters.new_id(name)
        except SavedClusterError:
            return ""  # `save` reports a broken file

    def _show_target_error(self, error: TargetError) -> None:
        match error.field:
            case "address":
                self._show_error(self.address_error, str(error), self.address)
            case "plain_text":
                self._show_error(self.plain_text_error, str(error), self.plain_text)
            case "token":
                self.more.switch.setChecked(True)
                self._show_error(self.error, str(error), self.more.token)
            case "ca_file":
                self.more.show_error(self.more.ca_error, str(error))
                self._show_error(self.more.ca_error, str(error), self.more.ca_file)
            case "tls_server_name":
                self.more.show_error(self.more.name_error, str(error))
                self._show_error(self.more.name_error, str(error), self.more.server_name)

    def _show_error(self, label: QLabel, sentence: str, field: QWidget) -> None:
        show_text(label, sentence)
        label.setVisible(True)
        field.setAccessibleDescription(sentence)
        field.setFocus()
        self.fit()

    def _address_changed(self) -> None:
        self.address_error.setVisible(False)
        addresses = self._read_addresses()
        self.test.show_steps_of(addresses[0] if addresses else None)
        is_ssh = any(address.is_ssh for address in addresses)
        self.username.setPlaceholderText("Only if etcd has users; not for SSH" if is_ssh else "admin")
        plain = [address for address in addresses if not (address.is_encrypted or address.is_loopback)]
        self.plain_text.setVisible(bool(plain))
        self.plain_text_error.setVisible(bool(plain))
        if plain:
            show_text(self.plain_text_error, plain_text_warning(plain[0].host))
        self.fit()

    def _name_changed(self, name: str) -> None:
        self.keep.setVisible(bool(name.strip()))
        self.fit()

    def _read_addresses(self) -> tuple[Address, ...]:
        try:
            return parse_addresses(self.address.text())
        except AddressError:
            return ()

    def _fill(self, saved_cluster: SavedCluster) -> None:
        self.address.setText("\n".join(saved_cluster.addresses))
        self.username.setText(saved_cluster.username)
        self.name.setText(saved_cluster.name)
        self.environment.show_value(saved_cluster.environment)
        self.more.colour.show_colour(saved_cluster.colour)
        self.more.ca_file.setText(saved_cluster.ca_file)
        self.more.cert_file.setText(saved_cluster.cert_file)
        self.more.key_file.setText(saved_cluster.key_file)
        self.more.server_name.setText(saved_cluster.tls_server_name)
        self.more.skips_verify.setChecked(saved_cluster.insecure_skip_tls_verify)
        self.more.metrics_port.setText(str(saved_cluster.metrics_port or ""))
        self.more.show_lifetime(saved_cluster.opaque_token_life_s)
        self.more.expand_if_used()
        self.plain_text.setChecked(saved_cluster.allows_plain_text)
        if self._only_saves:
            unchanged = "Leave blank to keep the saved one"
            self.password.setPlaceholderText(unchanged)
            self.more.token.setPlaceholderText(unchanged)
        else:
            (self.password if saved_cluster.username else self.username).setFocus()

    def _connect(self) -> None:
        """Connect the signals. Changing a field clears the results of the test, which no longer apply."""
        self.address.textChanged.connect(self._address_changed)
        self.name.textChanged.connect(self._name_changed)
        self.address.textChanged.connect(self.test.clear)
        self.plain_text.toggled.connect(self.test.clear)
        more = self.more
        more.skips_verify.toggled.connect(self.test.clear)
        files = (more.ca_file, more.cert_file, more.key_file)
        for line in (self.username, self.password, more.token, *files, more.server_name, more.metrics_port):
            line.textChanged.connect(self.test.clear)
        self.test.requested.connect(self._start_test)
        self.test.resized.connect(self.fit)
        self.more.switch.toggled.connect(self.fit)
        self.finished.connect(self.test.stop)
        self.test.failed.connect(self._focus_failed_field)
        self.accept_button.clicked.connect(self.accept)

    def _focus_failed_field(self, step: CheckStep) -> None:
        """Give the focus to the field that can fix a failed step."""
        match step:
            case CheckStep.CREDENTIALS:
                field: QWidget = self.password
            case CheckStep.ADMIN:
                field = self.username
            case CheckStep.CLIENT_CERTIFICATE:
                self.more.switch.setChecked(True)
                field = self.more.cert_file
            case CheckStep.TLS if self.more.switch.isChecked():
                field = self.more.ca_file
            case _:
                field = self.address
        field.setFocus()
        if isinstance(field, QLineEdit):
            field.selectAll()

    def _build(self) -> None:
        self.password.setEchoMode(QLineEdit.EchoMode.Password)
        self.name.setPlaceholderText("Leave blank not to save this cluster")
        self.keep.setChecked(True)
        for hidden in (self.keep, self.address_error, self.plain_text_error, self.error):
            hidden.setVisible(False)
        self.reason.setVisible(bool(self.reason.text()))
        below_address = self.address_error, self.plain_text_error, self.plain_text
        for text, name, control, below in (
            ("Addresses", "Addresses of the cluster", self.address, below_address),
            ("Username", "Username", self.username, ()),
            ("Password", "Password", self.password, (self.keep,)),
            ("Name", "Name of the saved cluster", self.name, ()),
            ("Environment", "Environment label", self.environment, ()),
        ):
            control.setAccessibleName(name)
            add_row(self._form, text, control, stacked(control, *below))
        left, right = QVBoxLayout(), QVBoxLayout()
        left.addLayout(self._form)
        left.addWidget(self.error)
        left.addStretch(1)
        right.addWidget(self.test)
        right.addStretch(1)
        columns = QHBoxLayout()
        columns.setSpacing(_BETWEEN_PX)
        columns.addLayout(left)
        columns.addLayout(right, 1)
        self.body.setContentsMargins(PADDING, 0, PADDING - _TEST_OUTDENT, PADDING)
        self.body.setSpacing(10)
        self.body.addWidget(self.reason)
        self.body.addLayout(columns)
        self.address.setFixedWidth(_FIELD_PX)
        self.title.setFixedWidth(GUTTER + _FIELD_PX + _BETWEEN_PX + INDENT)
        self.header.addWidget(self.test.title, 1)
