"""Every release's settings, saved clusters, secrets and accounts keep their values."""

import json
import tomllib
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest

from helios_desktop.core.config.credential_store import CredentialStore
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.setting_schema import settings_of
from helios_desktop.core.config.settings import Settings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.sources.net.scope import Destination
from helios_desktop.service.config.loader import read_config
from helios_gateway.accounts.account_database import AccountDatabase, default_path
from helios_gateway.accounts.accounts import AccountRole, Passwords
from tests.compatibility.formats.clusters import BILLING, ORDERS, PASSWORD, PAYMENTS, TOKEN
from tests.compatibility.releases import RELEASES, project_version
from tests.support.keyring import FakeKeyring

pytestmark = pytest.mark.slow


def entries(table: dict[str, Any], *path: str) -> dict[tuple[str, ...], object]:
    """Flatten nested tables. Arrays are sorted, because many of them are loaded as sets."""
    values: dict[tuple[str, ...], object] = {}
    for key, value in table.items():
        if isinstance(value, dict):
            values |= entries(value, *path, key)
        else:
            values[*path, key] = sorted(value) if isinstance(value, list) else value
    return values


def assert_has_values_of(path: Path, loaded: object) -> None:
    file_values = entries(tomllib.loads(path.read_text("utf-8")))
    loaded_values = entries(json.loads(msgspec.json.encode(loaded)))
    assert file_values
    assert {key: loaded_values.get(key) for key in file_values} == file_values


def test_default_settings_are_read(release: Path) -> None:
    settings, problems = SettingsFile(release).read()

    assert not problems
    assert_has_values_of(release / "settings.toml", settings)


@pytest.mark.usefixtures("app_home")
def test_changed_settings_are_read() -> None:
    settings, problems = SettingsFile().read()

    assert not problems
    assert settings.alerts.webhook == "https://chat.example.com/hooks/fixture"
    assert_has_values_of(SettingsFile().path, settings)


def test_current_fixture_changes_every_setting() -> None:
    path = RELEASES / project_version() / "app" / "helios-desktop" / "settings.toml"
    changed_settings = {key[:2] for key in entries(tomllib.loads(path.read_text("utf-8")))}

    assert changed_settings == settings_of(Settings).keys()


def test_unknown_setting_is_ignored_with_note(release: Path) -> None:
    file = SettingsFile(release)
    file.path.write_text(
        file.path.read_text("utf-8").replace('theme = "system"', 'theme = "dark"\nremoved = 1'), "utf-8"
    )
    settings, (note,) = file.read()
    assert settings.window.theme == "dark"
    assert "“removed”" in note.reason


def test_saved_cluster_is_read(release: Path) -> None:
    file_values = tomllib.loads((release / "profiles.toml").read_text("utf-8"))["profiles"]["orders"]
    (cluster,) = SavedClusters(release).list()
    loaded_values = json.loads(msgspec.json.encode(cluster))
    jump_host = file_values.pop("jump_host", "")
    assert {key: loaded_values.get(key) for key in file_values} == file_values

    # An edit deletes nothing that the user wrote, not even the key of a removed feature.
    SavedClusters(release).save(msgspec.structs.replace(cluster, name="Renamed"))
    assert jump_host in (release / "profiles.toml").read_text("utf-8")


@pytest.mark.usefixtures("app_home")
def test_several_saved_clusters_are_read() -> None:
    assert set(SavedClusters().list()) == {ORDERS, BILLING, PAYMENTS}


async def test_secrets_are_found_and_still_approved(app_home: Path) -> None:
    keyring = FakeKeyring()
    for service, name, secret in json.loads((app_home / "keyring.json").read_bytes()):
        keyring.set_password(service, name, secret)
    store = CredentialStore(Secrets(lambda: keyring))

    login = await store.load(PAYMENTS)
    token = await store.load(BILLING)

    assert (login.username, login.password, login.token) == ("ops", PASSWORD, "")
    hosts = ("10.20.0.11", "10.20.0.12", "10.20.0.13")
    assert login.scope.approved == {Destination(host, is_encrypted=True, is_verified=True) for host in hosts}
    assert (token.password, token.token) == ("", TOKEN)
    (destination,) = token.scope.approved
    assert destination.host == "billing.example.com"
    assert destination.security == "TLS with the CA file /etc/billing/ca.crt and the server name raft.example.com"


def test_default_gateway_config_is_read(release: Path) -> None:
    path = release / "gateway.toml"
    assert_has_values_of(path, read_config(path, {}, {}).config)


def test_recorder_config_is_read(recorder_home: Path) -> None:
    path = recorder_home / "gateway.toml"
    assert_has_values_of(path, read_config(path, {}, {}).config)


def test_accounts_can_log_in(release: Path) -> None:
    with closing(AccountDatabase(release / "accounts.sqlite")) as accounts:
        (stored_account,) = accounts.list_accounts()
    assert stored_account.account.username == "ops"
    assert stored_account.account.role == AccountRole.ADMIN
    assert Passwords().is_correct(PASSWORD, stored_account.hash)


@pytest.mark.usefixtures("recorder_home")
def test_disabled_account_and_logins_are_read() -> None:
    with closing(AccountDatabase(default_path())) as accounts:
        former, ops = accounts.list_accounts()
        logins = accounts.logins()

    assert (former.account.username, former.account.role, former.is_disabled) == ("former", AccountRole.READONLY, True)
    assert (ops.account.username, ops.account.role, ops.is_disabled) == ("ops", AccountRole.ADMIN, False)
    assert logins == [("ops", "192.0.2.7")]
