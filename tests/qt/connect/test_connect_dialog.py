"""The Connect dialog: errors appear beside their fields, and secrets never reach the profile."""

import asyncio
import re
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
from tests.support.fakes import FakeHost
from tests.support.qt import user
from tests.support.qt.connection_checks import pass_all
from tests.support.systems import HOME, NO_SUCH_FILE

# The offscreen platform says so of every window whose size is fixed.


class Asked:
    """A dialog that is open."""

    def __init__(self, qtbot: QtBot, host: FakeHost, known: SavedCluster | None = None) -> None:
        self.host = host
        self.window = QWidget()
        qtbot.addWidget(self.window)
        self.dialog = ConnectDialog(host.saved_clusters, self.window, Tasks(), known=known, run_check=pass_all)
        self.dialog.show()

    def fill(self, address: str, username: str = "ops", name: str = "") -> None:
        """Type into the fields."""
        self.dialog.form.address.setText(address)
        self.dialog.form.username.setText(username)
        self.dialog.form.password.setText("s3cret")
        self.dialog.form.name.setText(name)

    @property
    def rows(self) -> list[str]:
        """The names of the visible rows, from the top."""
        self.dialog.form.adjustSize()
        rows = self.dialog.form.rows
        return sorted((name for name, row in rows.items() if row.isVisible()), key=lambda name: rows[name].y())

    def note(self, row: str) -> str:
        """Return what is visible below a field."""
        note = self.dialog.form.rows[row].note
        return note.text() if note.isVisible() else ""

    async def connect(self) -> None:
        """Press Connect, and let the test run."""
        self.dialog.accept()
        await asyncio.sleep(0)

    async def is_open_with(self, row: str, words: str) -> bool:
        """Return whether the dialog rejected the input and shows the error in this row."""
        await self.connect()
        return self.dialog.isVisible() and words in self.note(row) and self.dialog.answer is None


@pytest.fixture
def asked(qtbot: QtBot, host: FakeHost) -> Asked:
    return Asked(qtbot, host)


async def test_required_fields_give_a_configuration(asked: Asked) -> None:
    asked.fill("localhost:8080")
    await asked.connect()
    answer = asked.dialog.answer
    assert answer is not None
    assert asked.dialog.result() == QDialog.DialogCode.Accepted
    assert answer.config.name == "localhost:8080"
    assert str(answer.config.address) == "http://localhost:8080"
    assert answer.config.credentials.username == "ops"
    assert answer.config.credentials.password == "s3cret"
    assert answer.saved_id == ""
    assert asked.host.saved_clusters.list() == ()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("address", "words"),
    [
        ("", "The address is empty"),
        ("what<is>this", "not a server address"),
        ("ftp://host:1", "Unsupported scheme"),
        ("https://host:1/?token=abc", "must not contain a token"),
        ("https://me:pw@host:1", "must not contain a username"),
        ("localhost:1\nftp://b\nlocalhost:3", "Address 2: Unsupported scheme “ftp”"),
        ("localhost:1, localhost:2, http://localhost:1", "Address 3 is the same server as address 1"),
        ("localhost:1\nhttps://me:pw@b:2", "Address 2: An address must not contain a username"),
    ],
)
async def test_a_wrong_address_is_shown_below_the_field(asked: Asked, address: str, words: str) -> None:
    asked.fill(address)
    assert await asked.is_open_with("address", words)


async def test_a_token_signs_in_without_a_user_name(asked: Asked) -> None:
    asked.fill("localhost:8080", username="")
    asked.dialog.form.password.clear()
    asked.dialog.form.token.setText("  Bearer abc.def.ghi\n")
    await asked.connect()
    answer = asked.dialog.answer
    assert answer is not None
    assert answer.config.credentials.token == "abc.def.ghi"
    assert answer.config.credentials.has_login is False
    assert "abc.def" not in repr(answer)


async def test_beside_a_token_a_name_logs_in_only_with_its_password(asked: Asked) -> None:
    asked.fill("localhost:8080")
    asked.dialog.form.token.setText("abc")
    await asked.connect()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.credentials.has_login
    asked.dialog.form.password.clear()
    await asked.connect()
    assert not asked.dialog.answer.config.credentials.has_login


@pytest.mark.slow
@pytest.mark.parametrize("token", ["two parts", "t\u00f6ken", "a\tb"])
async def test_a_token_that_no_header_can_carry_is_refused(asked: Asked, token: str) -> None:
    asked.fill("localhost:8080")
    asked.dialog.form.token.setText(token)
    assert await asked.is_open_with("token", "Copy it again")


def test_editing_saves_without_signing_in(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("https://a.example.com",))
    host.saved_clusters.save(known)
    window = QWidget()
    qtbot.addWidget(window)
    dialog = ConnectDialog(
        host.saved_clusters, window, Tasks(), known=known, stored_login=StoredCredentials(Credentials())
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


async def test_unencrypted_remote_connection_warns_and_must_be_allowed(asked: Asked) -> None:
    asked.fill("localhost:8080")
    assert not asked.dialog.form.plain_text.isVisible()
    asked.fill("http://gateway.example.com:8080")
    assert asked.dialog.form.plain_text.isVisible()
    assert await asked.is_open_with("plain_text", "unencrypted")
    asked.dialog.form.plain_text.setChecked(True)
    await asked.connect()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.allows_plain_text


async def test_allowing_plain_text_does_not_carry_over_to_another_address(asked: Asked) -> None:
    asked.fill("http://gateway.example.com:8080")
    asked.dialog.form.plain_text.setChecked(True)
    asked.fill("https://gateway.example.com:8443")
    await asked.connect()
    assert asked.dialog.answer is not None
    assert not asked.dialog.answer.config.allows_plain_text


async def test_invalid_ca_file_is_reported_below_the_field(asked: Asked, tmp_path: Path) -> None:
    asked.fill("https://gateway.example.com:8443")
    asked.dialog.form.ca_file.setText(str(tmp_path / "missing.pem"))
    assert await asked.is_open_with("ca_file", "Cannot read it")
    assert re.search(NO_SUCH_FILE, asked.note("ca_file"))
    (tmp_path / "text.pem").write_text("no certificate")
    asked.dialog.form.ca_file.setText(str(tmp_path / "text.pem"))
    assert await asked.is_open_with("ca_file", "Not a PEM certificate")
    trustme.CA().cert_pem.write_to_path(str(tmp_path / "ca.pem"))
    asked.dialog.form.ca_file.setText(str(tmp_path / "ca.pem"))
    await asked.connect()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.tls.ca_file


async def test_a_name_saves_a_profile_that_holds_no_secret(asked: Asked) -> None:
    asked.fill("https://gateway.example.com:8443", name="prod-eu")
    user.scroll_and_click(asked.dialog.form.more)
    user.scroll_and_click(asked.dialog.form.environment.buttons["PROD"])
    await asked.connect()
    saved = asked.host.saved_clusters.get("prod-eu")
    answer = asked.dialog.answer
    assert saved is not None
    assert answer is not None
    assert saved.username == "ops"
    assert saved.environment == "PROD"
    assert "s3cret" not in asked.host.saved_clusters.path.read_text("utf-8")
    assert answer.config.name == "prod-eu"
    assert answer.config.environment == "PROD"
    assert answer.saved_id == saved.id
    assert answer.config.credentials.password == "s3cret"
    assert "s3cret" not in repr(answer)


async def test_password_is_not_stored_unless_remembered(asked: Asked) -> None:
    asked.fill("localhost:8080", name="local")
    asked.dialog.form.keep.setChecked(False)
    await asked.connect()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.saved_id == ""


async def test_a_name_that_is_taken_is_shown_and_the_dialog_stays(qtbot: QtBot, host: FakeHost) -> None:
    host.saved_clusters.save(SavedCluster(id="prod", name="prod", addresses=("https://a.example.com",)))
    asked = Asked(qtbot, host)
    asked.fill("https://b.example.com", name="prod")
    assert await asked.is_open_with("name", "prod")
    kept = host.saved_clusters.get("prod")
    assert kept is not None
    assert kept.addresses == ("https://a.example.com",)


async def test_a_broken_profile_file_is_shown_and_left_as_it_is(asked: Asked) -> None:
    path = asked.host.saved_clusters.path
    path.parent.mkdir(parents=True)
    path.write_text("[profiles.x\n")
    asked.fill("localhost:8080", name="local")
    assert await asked.is_open_with("name", str(path))
    assert path.read_text("utf-8") == "[profiles.x\n"


async def test_editing_a_profile_keeps_what_the_dialog_does_not_show(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(
        id="p1", name="prod", addresses=("https://a.example.com", "https://b.example.com"), username="ops",
        colour="#cc79a7", opaque_token_life_s=60,
    )  # fmt: skip
    host.saved_clusters.save(known)
    asked = Asked(qtbot, host, known)
    assert asked.dialog.form.address.text() == "https://a.example.com\nhttps://b.example.com"
    asked.dialog.form.username.setText("other")
    await asked.connect()
    saved = host.saved_clusters.get("prod")
    assert saved is not None
    assert saved.id == "p1"
    assert saved.username == "other"
    assert saved.addresses == known.addresses
    assert saved.colour == "#cc79a7"
    assert saved.opaque_token_life_s == 60


# Several gateways


async def test_each_gateway_is_used_and_saved_as_typed(asked: Asked) -> None:
    asked.fill("https://a.example.com\nb.example.com:8443, localhost:8080", name="prod")
    await asked.connect()
    answer = asked.dialog.answer
    saved = asked.host.saved_clusters.get("prod")
    assert answer is not None
    assert saved is not None
    names = [address.name for address in answer.config.addresses]
    assert names == ["a.example.com:443", "b.example.com:8443", "localhost:8080"]
    assert saved.addresses == ("https://a.example.com", "b.example.com:8443", "localhost:8080")
    assert answer.config.saved_id == saved.id


async def test_unnamed_cluster_is_named_after_its_gateways(asked: Asked) -> None:
    asked.fill("localhost:1 localhost:2 localhost:3")
    await asked.connect()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.name == "localhost:1 + 2"


async def test_warning_names_the_unencrypted_host(asked: Asked) -> None:
    asked.fill("https://a.example.com\nhttp://b.example.com:80\nlocalhost:3")
    assert await asked.is_open_with("plain_text", "sent to b.example.com unencrypted")
    assert "a.example.com" not in asked.note("plain_text")


async def test_tab_leaves_the_addresses(asked: Asked) -> None:
    asked.fill("localhost:8080")
    asked.dialog.form.address.setFocus()
    QTest.keyClick(asked.dialog.form.address, Qt.Key.Key_Tab)
    assert asked.dialog.focusWidget() is asked.dialog.form.username


@pytest.mark.slow
@pytest.mark.parametrize(("new_line", "connect"), [("Return", "Return, Return"), ("Shift+Return", "Ctrl+Return")])
async def test_enter_begins_a_line_and_connects_on_an_empty_one(asked: Asked, new_line: str, connect: str) -> None:
    field = asked.dialog.form.address
    asked.fill("")
    user.fill(field, "localhost:1")
    user.press(field, new_line)
    QTest.keyClicks(field, "localhost:2")
    assert asked.dialog.isVisible() is True
    assert field.text() == "localhost:1\nlocalhost:2"
    user.press(field, connect)
    await asyncio.sleep(0)
    assert asked.dialog.result() == QDialog.DialogCode.Accepted


def test_address_field_grows_from_three_to_five_lines(asked: Asked) -> None:
    heights = []
    for lines in range(1, 8):
        asked.dialog.form.address.setText("\n".join(f"localhost:{line}" for line in range(1, lines + 1)))
        heights.append(asked.dialog.form.address.height())
    assert heights[0] == heights[1] == heights[2] < heights[3] < heights[4] == heights[5] == heights[6]


def test_long_addresses_get_a_scroll_bar_that_covers_none_of_them(asked: Asked, qtbot: QtBot) -> None:
    field = asked.dialog.form.address
    height = field.viewport().height()
    field.setText("\n".join(f"https://ip-10-0-12-{host}.eu-west-1.compute.internal:2379" for host in range(3)))
    qtbot.waitUntil(lambda: field.horizontalScrollBar().isVisible() and field.viewport().height() == height)


async def test_another_environment_label_can_be_typed_and_is_shown_again(qtbot: QtBot, host: FakeHost) -> None:
    asked = Asked(qtbot, host)
    asked.fill("localhost:1", name="eu")
    asked.dialog.form.label.setText("EU-PROD")
    await asked.connect()
    saved = host.saved_clusters.get("eu")
    assert saved is not None
    assert saved.environment == "EU-PROD"
    assert Asked(qtbot, host, saved).dialog.form.environment.value == "EU-PROD"


# More


def test_advanced_options_are_collapsed(asked: Asked) -> None:
    for field in (asked.dialog.form.ca_file, asked.dialog.form.token):
        assert not field.isVisible()
    user.scroll_and_click(asked.dialog.form.more)
    for field in (asked.dialog.form.ca_file, asked.dialog.form.token):
        assert field.isVisible()
    user.scroll_and_click(asked.dialog.form.more)
    assert not asked.dialog.form.ca_file.isVisible()


@pytest.mark.slow
async def test_a_tls_server_name_is_saved_and_used(asked: Asked) -> None:
    asked.dialog.form.server_name.setText("a/b?c")
    asked.fill("https://127.0.0.1:9443", name="prod")
    assert await asked.is_open_with("server_name", "Invalid TLS server name")
    asked.dialog.form.server_name.setText("gw.raft.internal:8443")
    await asked.connect()
    answer = asked.dialog.answer
    saved = asked.host.saved_clusters.get("prod")
    assert answer is not None
    assert saved is not None
    assert answer.config.tls.server_name == "gw.raft.internal"
    assert make_config(saved, answer.config.credentials).tls.server_name == "gw.raft.internal"


def test_profile_with_advanced_options_starts_expanded(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("https://a.example.com",), tls_server_name="gw.internal")
    asked = Asked(qtbot, host, known)
    assert asked.dialog.form.server_name.isVisible()


async def test_saved_token_lifetime_is_kept_and_used(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("localhost:1",), username="ops", opaque_token_life_s=90.5)
    host.saved_clusters.save(known)
    asked = Asked(qtbot, host, known)
    await asked.connect()
    saved = host.saved_clusters.get("prod")
    answer = asked.dialog.answer
    assert saved is not None
    assert answer is not None
    assert saved.opaque_token_life_s == answer.config.opaque_token_life_s == 90.5


# What is said


def test_the_dialog_says_where_the_password_is_kept(asked: Asked, host: FakeHost) -> None:
    asked.fill("localhost:8080", name="local")
    asked.dialog.show_secret_store(host.secrets.where, is_persistent=host.secrets.is_persistent)
    assert asked.dialog.form.keep.text() == "Remember password for this session"
    assert "this session only" in asked.dialog.form.keep.toolTip()


async def test_a_sentence_is_never_cut_off(asked: Asked) -> None:
    asked.fill("http://gateway.example.com:8080", name="x")
    await asked.connect()
    for label in asked.dialog.findChildren(QLabel):
        if label.isVisible() and label.wordWrap():
            assert label.height() >= label.heightForWidth(label.width()), label.text()


# Choices


def test_each_choice_has_only_its_own_fields(asked: Asked) -> None:
    form = asked.dialog.form
    files = ["ca_file", "cert_file", "key_file"]
    assert asked.rows == ["address", "username", "password", "name"]
    user.scroll_and_click(form.choices.buttons[ETCD])
    assert asked.rows == ["address", *files, "name"]


def test_tab_follows_the_rows_of_the_choice_and_ends_at_the_buttons(asked: Asked) -> None:
    dialog = asked.dialog
    form = asked.dialog.form
    user.scroll_and_click(form.choices.buttons[ETCD])
    form.choices.buttons[ETCD].setFocus()
    files = [control for name in ("ca_file", "cert_file", "key_file") for control in form.rows[name].controls]
    for expected in (form.address, *files, form.name, form.more, dialog.test.button):
        QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Tab)
        assert dialog.focusWidget() is expected


def test_an_address_selects_its_choice_and_the_user_can_overrule_it(asked: Asked) -> None:
    form = asked.dialog.form
    QTest.keyClicks(form.address, "localhost:23790")  # on the way it is a port of etcd
    assert form.choices.buttons[GATEWAY].isChecked()
    form.address.setText("https://one:2379")
    assert form.choices.buttons[ETCD].isChecked()
    user.scroll_and_click(form.choices.buttons[GATEWAY])
    form.address.setText("https://one:2379 https://two:2379")
    assert form.choices.buttons[GATEWAY].isChecked()


def test_what_was_entered_stays_in_view_if_the_new_choice_uses_it(asked: Asked) -> None:
    asked.fill("")
    asked.dialog.form.choose(ETCD)
    assert "password" in asked.rows


@pytest.mark.slow
async def test_fields_of_another_choice_do_not_count(asked: Asked) -> None:
    form = asked.dialog.form
    form.token.setText("abc")
    form.address.setText("etcd://cp1\ncp2")
    form.metrics_port.setText("90900")
    assert await asked.is_open_with("metrics_port", "up to 65535")
    form.metrics_port.setText("9090")
    form.skips_verify.setChecked(True)
    form.name.setText("k8s")
    await asked.connect()
    assert asked.dialog.answer is not None
    config = asked.dialog.answer.config
    (saved,) = asked.host.saved_clusters.list()
    assert config.credentials.token == ""
    assert config.skips_verify is True
    assert config.metrics_port == 9090
    assert saved.addresses == ("etcd://cp1", "cp2")


def test_a_saved_cluster_opens_with_its_choice(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="k8s", addresses=("ssh://ada@cp1", "cp2"), ca_file="/ca")
    asked = Asked(qtbot, host, known)
    form = asked.dialog.form
    assert form.choice == ETCD
    assert form.read(known).addresses == known.addresses
    assert form.read(known).ca_file == str(Path("/ca").absolute())


@pytest.mark.parametrize("address", ["http://10.0.0.1:2379", "http://gateway.example.com:8080"])
async def test_no_warning_about_a_password_that_was_not_entered(asked: Asked, address: str) -> None:
    asked.dialog.form.address.setText(address)
    assert "plain_text" not in asked.rows
    await asked.connect()
    assert "plain_text" not in asked.rows
    asked.dialog.show()
    asked.dialog.form.more.setChecked(True)
    asked.dialog.form.password.setText("s3cret")
    assert "unencrypted" in asked.note("plain_text")
    assert asked.rows.index("plain_text") == asked.rows.index("password") + 1


@pytest.mark.slow
async def test_a_chosen_file_is_described_at_once_and_saved_with_its_absolute_path(
    asked: Asked, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(HOME, str(tmp_path))
    leaf = trustme.CA().issue_cert("one", common_name="ada", not_after=datetime(2035, 12, 20, tzinfo=UTC))
    leaf.cert_chain_pems[0].write_to_path(tmp_path / "ada.crt")
    leaf.private_key_pem.write_to_path(tmp_path / "ada.key")
    form = asked.dialog.form
    form.address.setText("https://one:2379")
    QTest.keyClick(form.rows["cert_file"].controls[1], Qt.Key.Key_Space)
    (picker,) = asked.dialog.findChildren(QFileDialog)
    user.pick_file(picker, tmp_path / "ada.crt")
    assert asked.note("cert_file") == "ada, valid until 2035-12-20"
    assert await asked.is_open_with("key_file", "Specify the key's file")
    form.key_file.setText("~/ada.key")
    assert asked.note("key_file") == "Matches the client certificate"
    form.name.setText("prod")
    await asked.connect()
    assert asked.host.saved_clusters.list()[0].key_file == str(tmp_path / "ada.key")
