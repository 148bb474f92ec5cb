"""Saving a successful login path without changing the rest of the file."""

import random
from pathlib import Path

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.model.observation import ConnectionChange, Phase, connection_observation, tick
from helios_desktop.core.monitor.login_path import remember_login_path
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials

REAL, GUIDE = "/api/v1/auth/login", "/api/auth/login"
USER_FILE = """\
# The ones on call need these.
[profiles.prod]   # the real one
name = "Production"
addresses = [
    "https://a.example.com:8443",  # Ghent
    "https://b.example.com:8443",
]

[profiles.dev]
name = "Dev"
addresses = ["localhost:8080"]
"""


class SavedClusterMonitor:
    """A monitor whose sessions log in when the test calls `log_in`."""

    def __init__(self, folder: Path, *, saved_id: str = "prod", login_path: str = "") -> None:
        self.saved_clusters = SavedClusters(folder)
        self.saved_clusters.path.write_text(USER_FILE, "utf-8")
        config = ClusterConfig(
            "Production",
            parse_addresses("https://a.example.com:8443 https://b.example.com:8443"),
            Credentials("ops", "hunter2"),
            login_path=login_path,
            saved_id=saved_id,
        )
        self._monitor = Monitor(config, now_ns=lambda: 1, rng=random.Random(1))
        remember_login_path(self._monitor, self.saved_clusters)

    def log_in(self, path: str, gateway: str = "a.example.com:8443") -> None:
        """Report a login at `path`."""
        change = ConnectionChange(Phase.CONNECTING, login_path=path)
        self._monitor.apply(connection_observation(gateway, 1, 1, change))  # as a session does

    @property
    def text(self) -> str:
        """The text of the file."""
        return self.saved_clusters.path.read_text("utf-8")


@pytest.fixture
def run(tmp_path: Path) -> SavedClusterMonitor:
    return SavedClusterMonitor(tmp_path)


def test_saving_login_path_preserves_file(run: SavedClusterMonitor) -> None:
    run.log_in(REAL)
    assert run.text == USER_FILE.replace("]\n\n[profiles.dev]", f']\nlogin_path = "{REAL}"\n\n[profiles.dev]')


def test_a_known_login_path_is_not_saved_again(tmp_path: Path) -> None:
    run = SavedClusterMonitor(tmp_path, login_path=REAL)
    run.log_in(REAL)
    assert run.text == USER_FILE


def test_nothing_is_saved_without_a_login(run: SavedClusterMonitor) -> None:
    run.log_in("")
    run._monitor.apply(tick(2))
    assert run.text == USER_FILE


def test_a_changed_login_path_is_saved(run: SavedClusterMonitor) -> None:
    run.log_in(REAL)
    run.log_in(GUIDE)
    prod = run.saved_clusters.get("prod")
    assert prod is not None
    assert prod.login_path == GUIDE


def test_differing_login_paths_do_not_rewrite_file(run: SavedClusterMonitor) -> None:
    run.log_in(REAL)
    before = run.saved_clusters.path.stat()
    for _turn in range(3):
        run.log_in(GUIDE, "b.example.com:8443")
        run.log_in(REAL)
    after = run.saved_clusters.path.stat()
    assert after.st_ino == before.st_ino
    assert after.st_mtime_ns == before.st_mtime_ns


@pytest.mark.parametrize("broken", ["[profiles.prod\n", ""])
def test_an_invalid_file_is_not_changed(run: SavedClusterMonitor, broken: str) -> None:
    run.saved_clusters.path.write_text(broken)
    run.log_in(REAL)
    assert run.text == broken


@pytest.mark.parametrize("path", ["/not a path", "no-slash", "/x?token=hunter2"])
def test_an_invalid_login_path_is_not_saved(run: SavedClusterMonitor, path: str) -> None:
    run.log_in(path)
    assert run.text == USER_FILE


def test_the_login_path_of_an_unsaved_cluster_is_not_saved(tmp_path: Path) -> None:
    run = SavedClusterMonitor(tmp_path, saved_id="")
    run.log_in(REAL)
    assert run.text == USER_FILE
