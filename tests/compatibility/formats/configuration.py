"""Write settings, saved clusters, keyring entries, the gateway's configuration and its accounts."""

import json
from contextlib import closing
from pathlib import Path
from typing import Final

from msgspec import Struct

from helios_desktop.core.config.credential_store import CredentialStore
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.setting_schema import sections_of
from helios_desktop.core.config.settings import AlertSettings, RecordingSettings, Settings, WindowSettings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.service.config.schema import Config
from helios_gateway.accounts.account_database import AccountDatabase, default_path
from helios_gateway.accounts.accounts import AccountRole, Passwords
from tests.compatibility.formats.clusters import BILLING, ORDERS, PASSWORD, PAYMENTS, TOKEN
from tests.support.keyring import FakeKeyring

SETTINGS: Final = Settings(
    WindowSettings(theme="light", times="utc", reopen=False),
    RecordingSettings(keep_days=30, largest_gb=5.5, free_gb=0.5),
    AlertSettings(
        kinds=frozenset({"incident", "not_recording", "leader_change"}),
        quiet_hours="22:00-07:00",
        quiet_days=frozenset({"sat", "sun"}),
        sound=True,
        tray=False,
        webhook="https://chat.example.com/hooks/fixture",
        command="/usr/local/bin/page --team 'raft on call'",
        heartbeat="https://ping.example.com/fixture",
        clusters={"orders": frozenset({"observer_lost"})},
        thresholds={
            "payments": {
                "lag": Threshold(above=250, notify=False),
                "latency:append_entries:p50": Threshold(above=40.5, notify=False),
                "term": Threshold(above=42, for_s=5),
            },
            "10.30.0.11:8443": {"commit_rate": Threshold(below=0.5, for_s=600)},
        },
    ),
)
"""Settings in which nothing has its default."""

_RECORDER_CONFIG: Final = """\
[server]
host = "0.0.0.0"
port = 8443
behind_proxy = true
allowed_origins = ["https://status.example.com"]
allowed_hosts = ["recorder.example.com"]
drain_s = 12.5

[cluster]
sources = ["payments", "etcd://10.0.0.1:2379"]
nats = "tls://recorder@nats.example.com:4222"
status_period_s = 2

[accounts]
file = "/var/lib/helios-gateway/accounts.sqlite"

[access]
readonly_may_watch = true
metrics_token_file = "/etc/helios-gateway/metrics-token"

[tokens]
life_s = 600

[limits]
status_s = 2.0
sockets_per_user = 50

[tls]
certificate = "/etc/helios-gateway/server.crt"
key = "/etc/helios-gateway/server.key"

[log]
level = "info"
format = "json"
"""


def write_defaults(folder: Path) -> None:
    """Write configuration files that list every key with its default, one saved cluster, and one account."""
    (folder / "settings.toml").write_text(_every_setting(Settings), "utf-8")
    (folder / "gateway.toml").write_text(_every_setting(Config), "utf-8")
    SavedClusters(folder).save(ORDERS)
    with closing(AccountDatabase(folder / "accounts.sqlite")) as accounts:
        accounts.add("ops", Passwords().hash(PASSWORD), AccountRole.ADMIN)


def _every_setting(root: type[Struct]) -> str:
    lines: list[str] = []
    for section in sections_of(root):
        lines += (f"[{section.name}]", *(line for setting in section.settings for line in setting.as_lines()))
    return "\n".join(lines) + "\n"


def write_settings() -> None:
    """Save `SETTINGS` one by one, as the dialogs do."""
    file = SettingsFile()
    for section in sections_of(Settings):
        for setting in section.settings:
            key = setting.path[-1]
            if key != "thresholds":
                file.put(setting.path, getattr(getattr(SETTINGS, section.name), key))
    for cluster, thresholds in SETTINGS.alerts.thresholds.items():
        for graph, threshold in thresholds.items():
            file.put_threshold([cluster], graph, threshold)


def write_saved_clusters() -> None:
    for cluster in (ORDERS, BILLING, PAYMENTS):
        SavedClusters().save(cluster)


async def write_keyring(home: Path) -> None:
    """Save a password and a token, and list the keyring's entries as `[service, name, secret]`."""
    keyring = FakeKeyring()
    store = CredentialStore(Secrets(lambda: keyring))
    await store.save(PAYMENTS, Credentials("ops", PASSWORD))
    await store.save(BILLING, Credentials(token=TOKEN))

    entries = [[service, name, secret] for (service, name), secret in sorted(keyring.saved.items())]
    (home / "keyring.json").write_text(json.dumps(entries, indent=1) + "\n", "utf-8")


def write_recorder(home: Path) -> None:
    """Write a recorder's configuration, and accounts that have been changed and used."""
    (home / "gateway.toml").write_text(_RECORDER_CONFIG, "utf-8")
    with closing(AccountDatabase(default_path())) as accounts:
        accounts.add("ops", Passwords().hash(PASSWORD), AccountRole.ADMIN)
        accounts.add("former", Passwords().hash(PASSWORD), AccountRole.READONLY)
        accounts.set_disabled("former", is_disabled=True)
        accounts.save_login("ops", "192.0.2.7")
