"""The Connect dialog: errors appear beside their fields, and secrets never reach the profile."""

from pathlib import Path

import pytest
import trustme
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QDialog, QLabel, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.connect.targets import make_config
from tests.qt.scene import FakeHost

# The offscreen platform says so of every window whose size is fixed.
pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


def no_tasks() -> Tasks:
    """Give tasks to a dialog that starts none."""
    return Tasks(lambda error: None)


class Asked:
    """A dialog that is open."""

    def __init__(self, qtbot: QtBot, host: FakeHost, known: SavedCluster | None = None) -> None:
        self.host = host
        self.window = QWidget()
        qtbot.addWidget(self.window)
        self.dialog = ConnectDialog(host.saved_clusters, self.window, no_tasks(), known=known)
        self.dialog.show()

    def fill(self, address: str, username: str = "ops", name: str = "") -> None:
        """Type into the fields."""
        self.dialog.address.setText(address)
        self.dialog.username.setText(username)
        self.dialog.password.setText("s3cret")
        self.dialog.name.setText(name)

    def is_open_with(self, label: QLabel, words: str) -> bool:
        """Return whether the dialog rejected the input and shows the error in this label."""
        self.dialog.accept()
        return self.dialog.isVisible() and label.isVisible() and words in label.text() and self.dialog.answer is None


@pytest.fixture
def asked(qtbot: QtBot, host: FakeHost) -> Asked:
    return Asked(qtbot, host)


def test_required_fields_give_a_configuration(asked: Asked) -> None:
    asked.fill("localhost:8080")
    asked.dialog.accept()
    answer = asked.dialog.answer
    assert answer is not None
    assert asked.dialog.result() == QDialog.DialogCode.Accepted
    assert (answer.config.name, str(answer.config.address)) == ("localhost:8080", "http://localhost:8080")
    assert (answer.config.credentials.username, answer.config.credentials.password) == ("ops", "s3cret")
    assert answer.saved_id == ""
    assert asked.host.saved_clusters.list() == ()


@pytest.mark.parametrize(
    ("address", "words"),
    [
        ("", "The address is empty"),
        ("what<is>this", "not a server address"),
        ("ftp://host:1", "Unsupported scheme"),
        ("https://host:1/?token=abc", "must not contain a token"),
        ("https://me:pw@host:1", "must not contain a username"),
    ],
)
def test_a_wrong_address_is_shown_below_the_field(asked: Asked, address: str, words: str) -> None:
    asked.fill(address)
    assert asked.is_open_with(asked.dialog.address_error, words)


def test_username_or_token_is_required(asked: Asked) -> None:
    asked.fill("localhost:8080", username=" ")
    assert asked.is_open_with(asked.dialog.error, "Enter a username")


def test_a_token_signs_in_without_a_user_name(asked: Asked) -> None:
    asked.fill("localhost:8080", username="")
    asked.dialog.password.clear()
    asked.dialog.more.token.setText("  Bearer abc.def.ghi\n")
    asked.dialog.accept()
    answer = asked.dialog.answer
    assert answer is not None
    assert (answer.config.credentials.token, answer.config.credentials.has_login) == ("abc.def.ghi", False)
    assert "abc.def" not in repr(answer)


def test_beside_a_token_a_name_logs_in_only_with_its_password(asked: Asked) -> None:
    asked.fill("localhost:8080")
    asked.dialog.more.token.setText("abc")
    asked.dialog.accept()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.credentials.has_login
    asked.dialog.password.clear()
    asked.dialog.accept()
    assert not asked.dialog.answer.config.credentials.has_login


@pytest.mark.parametrize("token", ["two parts", "t\u00f6ken", "a\tb"])
def test_a_token_that_no_header_can_carry_is_refused(asked: Asked, token: str) -> None:
    asked.fill("localhost:8080")
    asked.dialog.more.token.setText(token)
    assert asked.is_open_with(asked.dialog.error, "Copy it again")


def test_editing_saves_without_signing_in(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("https://a.example.com",))
    host.saved_clusters.save(known)
    window = QWidget()
    qtbot.addWidget(window)
    dialog = ConnectDialog(host.saved_clusters, window, no_tasks(), known=known, only_saves=True)
    dialog.show()
    dialog.name.clear()
    dialog.accept()
    assert dialog.isVisible()
    assert dialog.error.text() == "Enter a name for the saved cluster."
    dialog.name.setText("production")
    dialog.accept()
    assert not dialog.isVisible()
    assert [(one.id, one.name) for one in host.saved_clusters.list()] == [("p1", "production")]


def test_unencrypted_remote_connection_warns_and_must_be_allowed(asked: Asked) -> None:
    asked.fill("localhost:8080")
    assert not asked.dialog.plain_text.isVisible()
    asked.fill("http://gateway.example.com:8080")
    assert asked.dialog.plain_text.isVisible()
    assert asked.is_open_with(asked.dialog.plain_text_error, "unencrypted")
    asked.dialog.plain_text.setChecked(True)
    asked.dialog.accept()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.allows_plain_text


def test_allowing_plain_text_does_not_carry_over_to_another_address(asked: Asked) -> None:
    asked.fill("http://gateway.example.com:8080")
    asked.dialog.plain_text.setChecked(True)
    asked.fill("https://gateway.example.com:8443")
    asked.dialog.accept()
    assert asked.dialog.answer is not None
    assert not asked.dialog.answer.config.allows_plain_text


def test_invalid_ca_file_is_reported_below_the_field(asked: Asked, tmp_path: Path) -> None:
    asked.fill("https://gateway.example.com:8443")
    asked.dialog.more.ca_file.setText(str(tmp_path / "missing.pem"))
    assert asked.is_open_with(asked.dialog.more.ca_error, "missing.pem: No such file")
    (tmp_path / "text.pem").write_text("no certificate")
    asked.dialog.more.ca_file.setText(str(tmp_path / "text.pem"))
    assert asked.is_open_with(asked.dialog.more.ca_error, "text.pem contains no certificates")
    trustme.CA().cert_pem.write_to_path(str(tmp_path / "ca.pem"))
    asked.dialog.more.ca_file.setText(str(tmp_path / "ca.pem"))
    asked.dialog.accept()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.tls.ca_file


def test_a_name_saves_a_profile_that_holds_no_secret(asked: Asked) -> None:
    asked.fill("https://gateway.example.com:8443", name="prod-eu")
    asked.dialog.environment.buttons["PROD"].click()
    asked.dialog.accept()
    saved = asked.host.saved_clusters.get("prod-eu")
    answer = asked.dialog.answer
    assert saved is not None
    assert answer is not None
    assert (saved.username, saved.environment) == ("ops", "PROD")
    assert "s3cret" not in asked.host.saved_clusters.path.read_text()
    assert (answer.config.name, answer.config.environment) == ("prod-eu", "PROD")
    assert (answer.saved_id, answer.config.credentials.password) == (saved.id, "s3cret")
    assert "s3cret" not in repr(answer)


def test_password_is_not_stored_unless_remembered(asked: Asked) -> None:
    asked.fill("localhost:8080", name="local")
    asked.dialog.keep.setChecked(False)
    asked.dialog.accept()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.saved_id == ""


def test_a_name_that_is_taken_is_shown_and_the_dialog_stays(qtbot: QtBot, host: FakeHost) -> None:
    host.saved_clusters.save(SavedCluster(id="prod", name="prod", addresses=("https://a.example.com",)))
    asked = Asked(qtbot, host)
    asked.fill("https://b.example.com", name="prod")
    assert asked.is_open_with(asked.dialog.error, "prod")
    kept = host.saved_clusters.get("prod")
    assert kept is not None
    assert kept.addresses == ("https://a.example.com",)


def test_a_broken_profile_file_is_shown_and_left_as_it_is(asked: Asked) -> None:
    path = asked.host.saved_clusters.path
    path.parent.mkdir(parents=True)
    path.write_text("[profiles.x\n")
    asked.fill("localhost:8080", name="local")
    assert asked.is_open_with(asked.dialog.error, str(path))
    assert path.read_text() == "[profiles.x\n"


def test_editing_a_profile_keeps_what_the_dialog_does_not_show(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(
        id="p1", name="prod", addresses=("https://a.example.com", "https://b.example.com"), username="ops",
        colour="#cc79a7", opaque_token_life_s=60,
    )  # fmt: skip
    host.saved_clusters.save(known)
    asked = Asked(qtbot, host, known)
    assert asked.dialog.address.text() == "https://a.example.com\nhttps://b.example.com"
    asked.dialog.username.setText("other")
    asked.dialog.accept()
    saved = host.saved_clusters.get("prod")
    assert saved is not None
    assert (saved.id, saved.username, saved.addresses) == ("p1", "other", known.addresses)
    assert (saved.colour, saved.opaque_token_life_s) == ("#cc79a7", 60)


# Several gateways


def test_each_gateway_is_used_and_saved_as_typed(asked: Asked) -> None:
    asked.fill("https://a.example.com\nb.example.com:8443, localhost:8080", name="prod")
    asked.dialog.accept()
    answer, saved = asked.dialog.answer, asked.host.saved_clusters.get("prod")
    assert answer is not None
    assert saved is not None
    names = [address.name for address in answer.config.addresses]
    assert names == ["a.example.com:443", "b.example.com:8443", "localhost:8080"]
    assert saved.addresses == ("https://a.example.com", "b.example.com:8443", "localhost:8080")
    assert answer.config.saved_id == saved.id


def test_unnamed_cluster_is_named_after_its_gateways(asked: Asked) -> None:
    asked.fill("localhost:1 localhost:2 localhost:3")
    asked.dialog.accept()
    assert asked.dialog.answer is not None
    assert asked.dialog.answer.config.name == "localhost:1 + 2"


@pytest.mark.parametrize(
    ("addresses", "words"),
    [
        ("localhost:1\nftp://b\nlocalhost:3", "Address 2: Unsupported scheme “ftp”"),
        ("localhost:1, localhost:2, http://localhost:1", "Address 3 is the same server as address 1"),
        ("localhost:1\nhttps://me:pw@b:2", "Address 2: An address must not contain a username"),
    ],
)
def test_the_address_that_is_wrong_is_shown_by_its_number(asked: Asked, addresses: str, words: str) -> None:
    asked.fill(addresses)
    assert asked.is_open_with(asked.dialog.address_error, words)


def test_warning_names_the_unencrypted_host(asked: Asked) -> None:
    asked.fill("https://a.example.com\nhttp://b.example.com:80\nlocalhost:3")
    assert asked.is_open_with(asked.dialog.plain_text_error, "sent to b.example.com unencrypted")
    assert "a.example.com" not in asked.dialog.plain_text_error.text()


def test_tab_leaves_the_addresses_and_enter_connects(asked: Asked) -> None:
    asked.fill("localhost:8080")
    asked.dialog.address.setFocus()
    QTest.keyClick(asked.dialog.address, Qt.Key.Key_Tab)
    assert asked.dialog.focusWidget() is asked.dialog.username
    QTest.keyClick(asked.dialog.address, Qt.Key.Key_Return)
    assert asked.dialog.result() == QDialog.DialogCode.Accepted
    assert asked.dialog.address.text() == "localhost:8080"


def test_enter_with_shift_begins_a_line(asked: Asked) -> None:
    QTest.keyClicks(asked.dialog.address, "localhost:1")
    QTest.keyClick(asked.dialog.address, Qt.Key.Key_Return, Qt.KeyboardModifier.ShiftModifier)
    QTest.keyClicks(asked.dialog.address, "localhost:2")
    assert asked.dialog.isVisible()
    assert asked.dialog.address.addresses == ("localhost:1", "localhost:2")


def test_address_field_grows_from_three_to_five_lines(asked: Asked) -> None:
    heights = []
    for lines in range(1, 8):
        asked.dialog.address.setText("\n".join(f"localhost:{line}" for line in range(1, lines + 1)))
        heights.append(asked.dialog.address.height())
    assert heights[0] == heights[1] == heights[2] < heights[3] < heights[4] == heights[5] == heights[6]


def test_another_environment_label_can_be_typed_and_is_shown_again(qtbot: QtBot, host: FakeHost) -> None:
    asked = Asked(qtbot, host)
    asked.fill("localhost:1", name="eu")
    asked.dialog.more.label.setText("EU-PROD")
    asked.dialog.accept()
    saved = host.saved_clusters.get("eu")
    assert saved is not None
    assert saved.environment == "EU-PROD"
    assert Asked(qtbot, host, saved).dialog.environment.value == "EU-PROD"


# More


def test_advanced_options_are_collapsed(asked: Asked) -> None:
    for field in (asked.dialog.more.ca_file, asked.dialog.more.life):
        assert not field.isVisible()
    asked.dialog.more.switch.click()
    for field in (asked.dialog.more.ca_file, asked.dialog.more.life):
        assert field.isVisible()
    assert not asked.dialog.more.ca_error.isVisible()
    asked.dialog.more.switch.click()
    assert not asked.dialog.more.ca_file.isVisible()


def test_a_tls_server_name_is_saved_and_used(asked: Asked) -> None:
    asked.dialog.more.server_name.setText("a/b?c")
    asked.fill("https://127.0.0.1:9443", name="prod")
    assert asked.is_open_with(asked.dialog.more.name_error, "Invalid TLS server name")
    asked.dialog.more.server_name.setText("gw.raft.internal:8443")
    asked.dialog.accept()
    answer, saved = asked.dialog.answer, asked.host.saved_clusters.get("prod")
    assert answer is not None
    assert saved is not None
    assert answer.config.tls.server_name == "gw.raft.internal"
    assert make_config(saved, answer.config.credentials).tls.server_name == "gw.raft.internal"


def test_profile_with_advanced_options_starts_expanded(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("https://a.example.com",), opaque_token_life_s=3600)
    asked = Asked(qtbot, host, known)
    assert asked.dialog.more.life.isVisible()
    assert asked.dialog.more.life.text() == "60"


def test_token_lifetime_is_saved_in_seconds_without_rounding(qtbot: QtBot, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("localhost:1",), username="ops", opaque_token_life_s=90.5)
    host.saved_clusters.save(known)
    for typed, life_s in ((None, 90.5), ("", 90.5), ("0", 90.5), ("5", 300.0)):
        asked = Asked(qtbot, host, known)
        assert asked.dialog.more.life.text() == "2"
        if typed is not None:
            asked.dialog.more.life.setText(typed)
        asked.dialog.accept()
        saved = host.saved_clusters.get("prod")
        assert saved is not None
        assert saved.opaque_token_life_s == life_s
        assert asked.dialog.answer is not None
        assert asked.dialog.answer.config.opaque_token_life_s == life_s


# What is said


def test_the_dialog_says_where_the_password_is_kept(asked: Asked, host: FakeHost) -> None:
    asked.fill("localhost:8080", name="local")
    asked.dialog.show_secret_store(host.secrets.where, is_persistent=host.secrets.is_persistent)
    assert asked.dialog.keep.text() == "Remember password for this session"
    assert "this session only" in asked.dialog.keep.toolTip()


def test_a_sentence_is_never_cut_off(asked: Asked) -> None:
    asked.fill("http://gateway.example.com:8080", name="x")
    asked.dialog.accept()
    for label in asked.dialog.findChildren(QLabel):
        if label.isVisible() and label.wordWrap():
            assert label.height() >= label.heightForWidth(label.width()), label.text()


def test_etcd_has_its_own_steps_and_options(asked: Asked) -> None:
    dialog = asked.dialog
    dialog.more.skips_verify.setChecked(True)
    dialog.more.metrics_port.setText("9090")
    dialog.address.setText("https://one:2379")
    shown = [step for step, row in dialog.test.rows.items() if not row.isHidden()]
    assert shown == ["address", "tls", "client_certificate", "member_status", "members", "metrics"]
    dialog.accept()
    assert dialog.answer is not None
    assert (dialog.answer.config.skips_verify, dialog.answer.config.metrics_port) == (True, 9090)
