"""Tests for the Connect dialog's form: validation, layout, and saving clusters without their secrets."""

import asyncio
import re
import socket
from datetime import UTC, datetime
from pathlib import Path

import pytest
import trustme
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QDialog, QFileDialog, QLabel, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.config.connection_types import GATEWAY
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.etcd.connection_types import ETCD
from helios_desktop.qt.connect.config_builder import make_config
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.connect.stored_credentials import StoredCredentials
from helios_system.tasks import Tasks
from tests.support.qt import user
from tests.support.qt.connection_checks import pass_all
from tests.support.qt.fakes import FakeHost
from tests.support.spec_server import spec_server
from tests.support.systems import HOME, NO_SUCH_FILE
from tests.support.waiting import until


class DialogDriver:
    """An open Connect dialog whose connection check always passes."""

    def __init__(self, qtbot: QtBot, host: FakeHost, existing_cluster: SavedCluster | None = None) -> None:
        self.host = host
        self.window = QWidget()
        qtbot.addWidget(self.window)
        self.dialog = ConnectDialog(
            host.saved_clusters, self.window, Tasks(), known=existing_cluster, run_check=pass_all
        )
        self.form = self.dialog.form
        self.dialog.show()

    def fill(self, address: str, username: str = "ops", name: str = "") -> None:
        """Fill in the form, using the password "s3cret"."""
        self.form.address.setText(address)
        self.form.username.setText(username)
        self.form.password.setText("s3cret")
        self.form.name.setText(name)

    @property
    def rows(self) -> list[str]:
        """The names of the visible rows, from top to bottom."""
        self.form.adjustSize()
        rows = self.form.rows
        return sorted((name for name, row in rows.items() if row.isVisible()), key=lambda name: rows[name].y())

    def note(self, row: str) -> str:
        """Return the note below a field, or "" if it is hidden."""
        note = self.form.rows[row].note
        return note.text() if note.isVisible() else ""

    async def connect(self) -> None:
        """Press Connect, and let the connection check run."""
        self.dialog.accept()
        await asyncio.sleep(0)

    async def connect_fails_with(self, row: str, message: str) -> bool:
        """Press Connect, and return whether the dialog stays open with `message` below the given row."""
        await self.connect()
        return self.dialog.isVisible() and message in self.note(row) and self.dialog.answer is None


@pytest.fixture
def driver(qtbot: QtBot, host: FakeHost) -> DialogDriver:
    return DialogDriver(qtbot, host)


async def test_connect_with_required_fields(driver: DialogDriver) -> None:
    driver.fill("localhost:8080")

    await driver.connect()

    answer = driver.dialog.answer
    assert answer is not None
    assert driver.dialog.result() == QDialog.DialogCode.Accepted
    assert answer.config.name == "localhost:8080"
    assert str(answer.config.address) == "http://localhost:8080"
    assert answer.config.credentials.username == "ops"
    assert answer.config.credentials.password == "s3cret"
    assert answer.saved_id == ""
    assert driver.host.saved_clusters.list() == ()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("address", "message"),
    [
        ("", "The address is empty"),
        ("what<is>this", "Invalid address"),
        ("ftp://host:1", "Unsupported scheme"),
        ("https://host:1/?token=abc", "must not contain a token"),
        ("https://me:pw@host:1", "must not contain a username"),
        ("localhost:1\nftp://b\nlocalhost:3", "Address 2: Unsupported scheme “ftp”"),
        ("localhost:1, localhost:2, http://localhost:1", "Address 3 is the same server as address 1"),
        ("localhost:1\nhttps://me:pw@b:2", "Address 2: An address must not contain a username"),
    ],
)
async def test_invalid_address_shows_error(driver: DialogDriver, address: str, message: str) -> None:
    driver.fill(address)

    assert await driver.connect_fails_with("address", message)


async def test_token_needs_no_username(driver: DialogDriver) -> None:
    driver.fill("localhost:8080", username="")
    driver.form.password.clear()
    driver.form.token.setText("  Bearer abc.def.ghi\n")

    await driver.connect()

    answer = driver.dialog.answer
    assert answer is not None
    assert answer.config.credentials.token == "abc.def.ghi"
    assert answer.config.credentials.has_login is False
    assert "abc.def" not in repr(answer)


async def test_login_with_token_needs_password(driver: DialogDriver) -> None:
    """Alongside a token, the username is only used if a password is also given."""
    driver.fill("localhost:8080")
    driver.form.token.setText("abc")

    await driver.connect()
    assert driver.dialog.answer is not None
    assert driver.dialog.answer.config.credentials.has_login

    driver.form.password.clear()
    await driver.connect()
    assert not driver.dialog.answer.config.credentials.has_login


@pytest.mark.slow
@pytest.mark.parametrize("token", ["two parts", "t\u00f6ken", "a\tb"])
async def test_invalid_token_is_rejected(driver: DialogDriver, token: str) -> None:
    driver.fill("localhost:8080")
    driver.form.token.setText(token)

    assert await driver.connect_fails_with("token", "Copy it again")


def test_edit_requires_name_but_no_login(qtbot: QtBot, host: FakeHost) -> None:
    existing_cluster = SavedCluster(id="p1", name="prod", addresses=("https://a.example.com",))
    host.saved_clusters.save(existing_cluster)
    window = QWidget()
    qtbot.addWidget(window)
    dialog = ConnectDialog(
        host.saved_clusters,
        window,
        Tasks(),
        known=existing_cluster,
        stored_credentials=StoredCredentials(Credentials()),
    )
    dialog.show()

    dialog.form.name.clear()
    dialog.accept()
    assert dialog.isVisible()
    assert dialog.form.rows["name"].note.text() == "Enter a name for the saved cluster."

    dialog.form.name.setText("production")
    dialog.accept()
    assert not dialog.isVisible()
    assert [(cluster.id, cluster.name) for cluster in host.saved_clusters.list()] == [("p1", "production")]


async def test_remote_http_requires_consent(driver: DialogDriver) -> None:
    driver.fill("localhost:8080")
    assert not driver.form.plain_text.isVisible()

    driver.fill("http://gateway.example.com:8080")
    assert driver.form.plain_text.isVisible()
    assert await driver.connect_fails_with("plain_text", "unencrypted")

    driver.form.plain_text.setChecked(True)
    await driver.connect()
    assert driver.dialog.answer is not None
    assert driver.dialog.answer.config.allows_plain_text


async def test_http_consent_resets_for_https(driver: DialogDriver) -> None:
    driver.fill("http://gateway.example.com:8080")
    driver.form.plain_text.setChecked(True)

    driver.fill("https://gateway.example.com:8443")
    await driver.connect()

    assert driver.dialog.answer is not None
    assert not driver.dialog.answer.config.allows_plain_text


async def test_ca_file_is_validated(driver: DialogDriver, tmp_path: Path) -> None:
    driver.fill("https://gateway.example.com:8443")

    driver.form.ca_file.setText(str(tmp_path / "missing.pem"))
    assert await driver.connect_fails_with("ca_file", "Cannot read it")
    assert re.search(NO_SUCH_FILE, driver.note("ca_file"))

    (tmp_path / "text.pem").write_text("no certificate")
    driver.form.ca_file.setText(str(tmp_path / "text.pem"))
    assert await driver.connect_fails_with("ca_file", "Not a PEM certificate")

    trustme.CA().cert_pem.write_to_path(str(tmp_path / "ca.pem"))
    driver.form.ca_file.setText(str(tmp_path / "ca.pem"))
    await driver.connect()
    assert driver.dialog.answer is not None
    assert driver.dialog.answer.config.tls.ca_file


async def test_cluster_is_saved_without_secrets(driver: DialogDriver) -> None:
    driver.fill("https://gateway.example.com:8443", name="prod-eu")
    user.scroll_and_click(driver.form.more)
    user.scroll_and_click(driver.form.environment.buttons["PROD"])

    await driver.connect()

    saved_cluster = driver.host.saved_clusters.get("prod-eu")
    answer = driver.dialog.answer
    assert saved_cluster is not None
    assert answer is not None
    assert saved_cluster.username == "ops"
    assert saved_cluster.environment == "PROD"
    assert "s3cret" not in driver.host.saved_clusters.path.read_text("utf-8")
    assert answer.config.name == "prod-eu"
    assert answer.config.environment == "PROD"
    assert answer.saved_id == saved_cluster.id
    assert answer.config.credentials.password == "s3cret"
    assert "s3cret" not in repr(answer)


async def test_remember_password_unchecked(driver: DialogDriver) -> None:
    driver.fill("localhost:8080", name="local")
    driver.form.keep.setChecked(False)

    await driver.connect()

    assert driver.dialog.answer is not None
    assert driver.dialog.answer.saved_id == ""


async def test_duplicate_name_is_rejected(qtbot: QtBot, host: FakeHost) -> None:
    host.saved_clusters.save(SavedCluster(id="prod", name="prod", addresses=("https://a.example.com",)))
    driver = DialogDriver(qtbot, host)
    driver.fill("https://b.example.com", name="prod")

    assert await driver.connect_fails_with("name", "prod")

    saved_cluster = host.saved_clusters.get("prod")
    assert saved_cluster is not None
    assert saved_cluster.addresses == ("https://a.example.com",)


async def test_corrupt_config_is_not_overwritten(driver: DialogDriver) -> None:
    path = driver.host.saved_clusters.path
    path.parent.mkdir(parents=True)
    path.write_text("[profiles.x\n")
    driver.fill("localhost:8080", name="local")

    assert await driver.connect_fails_with("name", str(path))
    assert path.read_text("utf-8") == "[profiles.x\n"


@pytest.mark.slow
async def test_edit_preserves_hidden_settings(qtbot: QtBot, host: FakeHost) -> None:
    existing_cluster = SavedCluster(
        id="p1", name="prod", addresses=("https://a.example.com", "https://b.example.com"), username="ops",
        colour="#cc79a7", opaque_token_life_s=60,
    )  # fmt: skip
    host.saved_clusters.save(existing_cluster)
    driver = DialogDriver(qtbot, host, existing_cluster)
    assert driver.form.address.text() == "https://a.example.com\nhttps://b.example.com"

    driver.form.username.setText("other")
    await driver.connect()

    saved_cluster = host.saved_clusters.get("prod")
    assert saved_cluster is not None
    assert saved_cluster.id == "p1"
    assert saved_cluster.username == "other"
    assert saved_cluster.addresses == existing_cluster.addresses
    assert saved_cluster.colour == "#cc79a7"
    assert saved_cluster.opaque_token_life_s == 60


# Several gateways


@pytest.mark.slow
async def test_addresses_are_saved_as_typed(driver: DialogDriver) -> None:
    driver.fill("https://a.example.com\nb.example.com:8443, localhost:8080", name="prod")

    await driver.connect()

    answer = driver.dialog.answer
    saved_cluster = driver.host.saved_clusters.get("prod")
    assert answer is not None
    assert saved_cluster is not None
    names = [address.name for address in answer.config.addresses]
    assert names == ["a.example.com:443", "b.example.com:8443", "localhost:8080"]
    assert saved_cluster.addresses == ("https://a.example.com", "b.example.com:8443", "localhost:8080")
    assert answer.config.saved_id == saved_cluster.id


async def test_default_name_uses_addresses(driver: DialogDriver) -> None:
    driver.fill("localhost:1 localhost:2 localhost:3")

    await driver.connect()

    assert driver.dialog.answer is not None
    assert driver.dialog.answer.config.name == "localhost:1 + 2"


async def test_warning_names_the_unencrypted_host(driver: DialogDriver) -> None:
    driver.fill("https://a.example.com\nhttp://b.example.com:80\nlocalhost:3")

    assert await driver.connect_fails_with("plain_text", "sent to b.example.com unencrypted")
    assert "a.example.com" not in driver.note("plain_text")


async def test_tab_leaves_address_field(driver: DialogDriver) -> None:
    driver.fill("localhost:8080")
    driver.form.address.setFocus()

    QTest.keyClick(driver.form.address, Qt.Key.Key_Tab)

    assert driver.dialog.focusWidget() is driver.form.username


@pytest.mark.slow
@pytest.mark.parametrize(("new_line", "connect"), [("Return", "Return, Return"), ("Shift+Return", "Ctrl+Return")])
async def test_enter_adds_line_or_connects(driver: DialogDriver, new_line: str, connect: str) -> None:
    """Enter adds a line, or connects if the line is empty. Shift forces a new line, and Ctrl forces connecting."""
    field = driver.form.address
    driver.fill("")
    user.fill(field, "localhost:1")

    user.press(field, new_line)
    QTest.keyClicks(field, "localhost:2")
    assert driver.dialog.isVisible() is True
    assert field.text() == "localhost:1\nlocalhost:2"

    user.press(field, connect)
    await asyncio.sleep(0)
    assert driver.dialog.result() == QDialog.DialogCode.Accepted


def test_address_field_grows(driver: DialogDriver) -> None:
    """The field is between three and five lines high."""
    heights = []
    for lines in range(1, 8):
        driver.form.address.setText("\n".join(f"localhost:{line}" for line in range(1, lines + 1)))
        heights.append(driver.form.address.height())

    assert heights[0] == heights[1] == heights[2] < heights[3] < heights[4] == heights[5] == heights[6]


def test_scroll_bar_does_not_cover_addresses(driver: DialogDriver, qtbot: QtBot) -> None:
    field = driver.form.address
    height = field.viewport().height()

    field.setText("\n".join(f"https://ip-10-0-12-{host}.eu-west-1.compute.internal:2379" for host in range(3)))

    qtbot.waitUntil(lambda: field.horizontalScrollBar().isVisible() and field.viewport().height() == height)


async def test_custom_environment_round_trip(qtbot: QtBot, host: FakeHost) -> None:
    driver = DialogDriver(qtbot, host)
    driver.fill("localhost:1", name="eu")
    driver.form.label.setText("EU-PROD")

    await driver.connect()

    saved_cluster = host.saved_clusters.get("eu")
    assert saved_cluster is not None
    assert saved_cluster.environment == "EU-PROD"
    assert DialogDriver(qtbot, host, saved_cluster).dialog.form.environment.value == "EU-PROD"


# Advanced options


def test_advanced_options_toggle(driver: DialogDriver) -> None:
    for field in (driver.form.ca_file, driver.form.token):
        assert not field.isVisible()

    user.scroll_and_click(driver.form.more)
    for field in (driver.form.ca_file, driver.form.token):
        assert field.isVisible()

    user.scroll_and_click(driver.form.more)
    assert not driver.form.ca_file.isVisible()


@pytest.mark.slow
async def test_tls_server_name_is_validated_and_saved(driver: DialogDriver) -> None:
    driver.form.server_name.setText("a/b?c")
    driver.fill("https://127.0.0.1:9443", name="prod")
    assert await driver.connect_fails_with("server_name", "Invalid TLS server name")

    driver.form.server_name.setText("gw.raft.internal:8443")
    await driver.connect()

    answer = driver.dialog.answer
    saved_cluster = driver.host.saved_clusters.get("prod")
    assert answer is not None
    assert saved_cluster is not None
    assert answer.config.tls.server_name == "gw.raft.internal"
    assert make_config(saved_cluster, answer.config.credentials).tls.server_name == "gw.raft.internal"


def test_saved_advanced_options_are_expanded(qtbot: QtBot, host: FakeHost) -> None:
    existing_cluster = SavedCluster(
        id="p1", name="prod", addresses=("https://a.example.com",), tls_server_name="gw.internal"
    )

    driver = DialogDriver(qtbot, host, existing_cluster)

    assert driver.form.server_name.isVisible()


async def test_token_lifetime_is_preserved(qtbot: QtBot, host: FakeHost) -> None:
    existing_cluster = SavedCluster(
        id="p1", name="prod", addresses=("localhost:1",), username="ops", opaque_token_life_s=90.5
    )
    host.saved_clusters.save(existing_cluster)
    driver = DialogDriver(qtbot, host, existing_cluster)

    await driver.connect()

    saved_cluster = host.saved_clusters.get("prod")
    answer = driver.dialog.answer
    assert saved_cluster is not None
    assert answer is not None
    assert saved_cluster.opaque_token_life_s == answer.config.opaque_token_life_s == 90.5


# Labels


def test_remember_label_without_keyring(driver: DialogDriver, host: FakeHost) -> None:
    driver.fill("localhost:8080", name="local")

    driver.dialog.show_secret_store(host.secrets.where, is_persistent=host.secrets.is_persistent)

    assert driver.form.keep.text() == "Remember password for this session"
    assert "this session only" in driver.form.keep.toolTip()


async def test_failed_test_keeps_width_and_gives_height_back(qtbot: QtBot, host: FakeHost) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    dialog = ConnectDialog(host.saved_clusters, window, Tasks())
    dialog.show()
    width = dialog.width()
    height = dialog.height()

    with socket.socket() as closed_port:
        closed_port.bind(("127.0.0.1", 0))
        user.fill(dialog.form.address, f"127.0.0.1:{closed_port.getsockname()[1]}")
        user.fill(dialog.form.username, "ops")
        user.fill(dialog.form.password, "s3cret")
        user.click(dialog.accept_button)
        await until(dialog.test.copy.isVisible)

    verdict = dialog.test.verdict
    await until(lambda: verdict.visibleRegion().boundingRect() == verdict.rect())
    assert dialog.width() == width
    assert dialog.height() > height

    user.fill(dialog.form.address, "127.0.0.1:8080")
    await until(lambda: dialog.height() == height)


async def test_connect_does_not_wait_for_a_status(
    qtbot: QtBot, host: FakeHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    tasks = Tasks()
    dialog = ConnectDialog(host.saved_clusters, window, tasks)
    dialog.show()

    async with spec_server() as server:
        server.has_login = False
        monkeypatch.setattr(server, "_message", lambda _type, **_fields: '{"type": "pong"}')
        user.fill(dialog.form.address, server.url)
        user.click(dialog.accept_button)
        check = dialog.test.check
        await until(lambda: dialog.answer is not None)
        await tasks.wait()

    assert check is not None
    assert not check.working


async def test_wrapped_labels_are_not_clipped(driver: DialogDriver) -> None:
    driver.fill("http://gateway.example.com:8080", name="x")

    await driver.connect()

    for label in driver.dialog.findChildren(QLabel):
        if label.isVisible() and label.wordWrap():
            assert label.height() >= label.heightForWidth(label.width()), label.text()


# Connection types


def test_fields_depend_on_connection_type(driver: DialogDriver) -> None:
    form = driver.form
    files = ["ca_file", "cert_file", "key_file"]
    assert driver.rows == ["address", "username", "password", "name"]

    user.scroll_and_click(form.choices.buttons[ETCD])

    assert driver.rows == ["address", *files, "name"]


def test_tab_order_for_etcd(driver: DialogDriver) -> None:
    dialog = driver.dialog
    form = driver.form
    user.scroll_and_click(form.choices.buttons[ETCD])
    form.choices.buttons[ETCD].setFocus()
    files = [control for name in ("ca_file", "cert_file", "key_file") for control in form.rows[name].controls]

    for expected in (form.address, *files, form.name, form.more, dialog.test.button):
        QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Tab)
        assert dialog.focusWidget() is expected


def test_connection_type_is_detected(driver: DialogDriver) -> None:
    form = driver.form

    QTest.keyClicks(form.address, "localhost:23790")  # passes through etcd's port, 2379, while typing
    assert form.choices.buttons[GATEWAY].isChecked()

    form.address.setText("https://one:2379")
    assert form.choices.buttons[ETCD].isChecked()

    # An explicit choice overrides detection.
    user.scroll_and_click(form.choices.buttons[GATEWAY])
    form.address.setText("https://one:2379 https://two:2379")
    assert form.choices.buttons[GATEWAY].isChecked()


def test_filled_field_survives_type_change(driver: DialogDriver) -> None:
    driver.fill("")

    driver.form.choose(ETCD)

    assert "password" in driver.rows


@pytest.mark.slow
async def test_etcd_uses_only_its_own_fields(driver: DialogDriver) -> None:
    form = driver.form
    form.token.setText("abc")
    form.address.setText("etcd://cp1\ncp2")

    form.metrics_port.setText("90900")
    assert await driver.connect_fails_with("metrics_port", "up to 65535")

    form.metrics_port.setText("9090")
    form.skips_verify.setChecked(True)
    form.name.setText("k8s")
    await driver.connect()

    assert driver.dialog.answer is not None
    config = driver.dialog.answer.config
    (saved_cluster,) = driver.host.saved_clusters.list()
    assert config.credentials.token == ""
    assert config.skips_verify is True
    assert config.metrics_port == 9090
    assert saved_cluster.addresses == ("etcd://cp1", "cp2")


@pytest.mark.parametrize(("typed", "cause"), [("123456", "too large"), ("23.81", "no decimals"), ("h:2381", "digits")])
async def test_metrics_port_drops_no_key(driver: DialogDriver, typed: str, cause: str) -> None:
    driver.form.address.setText("etcd://127.0.0.1:1")

    for key in typed:
        driver.form.metrics_port.insert(key)

    assert await driver.connect_fails_with("metrics_port", cause)
    assert driver.form.metrics_port.text() == typed


def test_saved_connection_type_is_restored(qtbot: QtBot, host: FakeHost) -> None:
    existing_cluster = SavedCluster(id="p1", name="k8s", addresses=("etcds://cp1", "cp2"), ca_file="/ca")

    driver = DialogDriver(qtbot, host, existing_cluster)

    form = driver.form
    assert form.choice == ETCD
    assert form.read(existing_cluster).addresses == existing_cluster.addresses
    assert form.read(existing_cluster).ca_file == str(Path("/ca").absolute())


@pytest.mark.slow
@pytest.mark.parametrize("address", ["http://10.0.0.1:2379", "http://gateway.example.com:8080"])
async def test_http_warning_only_with_password(driver: DialogDriver, address: str) -> None:
    driver.form.address.setText(address)
    assert "plain_text" not in driver.rows

    await driver.connect()
    assert "plain_text" not in driver.rows

    driver.dialog.show()
    driver.form.more.setChecked(True)
    driver.form.password.setText("s3cret")
    assert "unencrypted" in driver.note("plain_text")
    assert driver.rows.index("plain_text") == driver.rows.index("password") + 1


@pytest.mark.slow
async def test_pick_client_certificate(driver: DialogDriver, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(HOME, str(tmp_path))
    leaf = trustme.CA().issue_cert("one", common_name="ada", not_after=datetime(2035, 12, 20, tzinfo=UTC))
    leaf.cert_chain_pems[0].write_to_path(tmp_path / "ada.crt")
    leaf.private_key_pem.write_to_path(tmp_path / "ada.key")
    form = driver.form
    form.address.setText("https://one:2379")

    # Each file is described as soon as it is chosen.
    QTest.keyClick(form.rows["cert_file"].controls[1], Qt.Key.Key_Space)
    (picker,) = driver.dialog.findChildren(QFileDialog)
    user.pick_file(picker, tmp_path / "ada.crt")
    assert driver.note("cert_file") == "ada, valid until 2035-12-20"
    assert await driver.connect_fails_with("key_file", "Specify the key file")

    form.key_file.setText("~/ada.key")
    assert driver.note("key_file") == "Matches the client certificate"

    # Paths are saved in absolute form.
    form.name.setText("prod")
    await driver.connect()
    assert driver.host.saved_clusters.list()[0].key_file == str(tmp_path / "ada.key")
