"""Export and import of saved clusters, without secrets."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.config.saved_clusters import Profile, ProfileError
from helios_desktop.core.monitor.profile_export import exported, merged, read_incoming

PROD = Profile(
    id="prod",
    name="Production",
    addresses=("https://a.example.com", "https://b.example.com"),
    username="ops",
    group="EU",
    environment="PROD",
    colour="#b3163f",
    tls_server_name="gw.raft.internal",
    ca_file="/home/ada/ca.pem",
    allows_plain_text=True,
    login_path="/api/auth/login",
)
DEV = Profile(id="dev", name="Dev", addresses=("localhost:8080",))


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Return a file with these exported clusters."""
    path = tmp_path / "clusters.toml"
    path.write_text(exported((PROD, DEV)), "utf-8")
    return path


def test_export_has_addresses_and_username_but_no_local_settings() -> None:
    text = exported((PROD, DEV))
    assert all(part in text for part in ("https://b.example.com", "ops", "EU", "PROD", "#b3163f", "gw.raft"))
    assert not any(part in text for part in ("ca.pem", "allows_plain_text", "login"))


def test_address_with_a_password_is_not_exported() -> None:
    with pytest.raises(ProfileError, match=r"“Dev” cannot be exported: .*password"):
        exported((replace(DEV, addresses=("http://ada:hush@localhost",)),))


def test_imported_cluster_gets_a_unique_id(file: Path) -> None:
    other = Profile(id="prod", name="Another", addresses=("x",))
    prod, dev = read_incoming(file, (other,))
    assert prod.before is None
    assert not prod.keeps_secrets
    assert [profile.id for profile in merged((other,), (prod, dev))] == ["prod", "production", "dev"]


def test_import_lists_changed_settings_of_a_replaced_cluster(file: Path) -> None:
    known = replace(PROD, id="p", name="production", username="root", group="", environment="")
    (prod, _dev) = read_incoming(file, (known,))
    assert prod.before == known
    assert prod.differing == ("name", "username", "group", "environment")
    assert prod.keeps_secrets
    (merged_prod,) = merged((known,), (prod,))
    assert merged_prod == replace(PROD, id="p")  # local settings are kept


def test_saved_password_is_dropped_for_other_gateways(file: Path) -> None:
    known = replace(PROD, addresses=("https://old.example.com",))
    (prod, _dev) = read_incoming(file, (known,))
    assert not prod.keeps_secrets
    assert (prod.profile.allows_plain_text, prod.profile.ca_file) == (False, "")


def test_saved_password_is_dropped_for_another_tls_server_name(file: Path) -> None:
    (prod, _dev) = read_incoming(file, (replace(PROD, tls_server_name=""),))
    assert "tls_server_name" in prod.differing
    assert not prod.keeps_secrets


def test_import_of_the_same_cluster_changes_nothing(file: Path) -> None:
    assert [one.differing for one in read_incoming(file, (PROD, DEV))] == [(), ()]


def test_error_in_an_import_contains_the_line(file: Path) -> None:
    file.write_text(file.read_text("utf-8").replace("username", "user"), "utf-8")
    with pytest.raises(ProfileError, match=r"clusters\.toml, line 6: Unknown key “user”; did you mean “username”"):
        read_incoming(file, ())
