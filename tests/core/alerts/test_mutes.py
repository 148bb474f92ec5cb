"""A mute belongs to one cluster, and lasts until its end, also across restarts."""

from pathlib import Path

import pytest

from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.monitor.histories import ClusterKey, parse_key

SAVED = parse_key(["http://a:1"], "prod")
UNSAVED = parse_key(["http://b:1", "http://c:1"])


@pytest.mark.parametrize("cluster", [SAVED, UNSAVED])
def test_latest_mute_survives_a_restart_until_its_end(tmp_path: Path, cluster: ClusterKey) -> None:
    mutes = Mutes(tmp_path, lambda: 100)
    mutes.mute(cluster, 24)
    mutes.mute(cluster, 4)
    assert Mutes(tmp_path, lambda: 103).until_ns(cluster) == 104
    assert Mutes(tmp_path, lambda: 104).until_ns(cluster) is None


def test_other_clusters_are_not_affected(tmp_path: Path) -> None:
    mutes = Mutes(tmp_path, lambda: 100)
    mutes.mute(SAVED, 1)
    mutes.mute(UNSAVED, 1)
    mutes.unmute(UNSAVED)

    mutes = Mutes(tmp_path, lambda: 100)
    assert mutes.until_ns(SAVED) == 101
    assert mutes.until_ns(UNSAVED) is None
    assert mutes.until_ns(parse_key(["http://a:1"], "staging")) is None


def test_damaged_file_mutes_nothing(tmp_path: Path) -> None:
    Mutes(tmp_path, lambda: 100).mute(SAVED, 1)
    (path,) = tmp_path.rglob("*.json")
    path.write_bytes(path.read_bytes()[:-1])
    assert Mutes(tmp_path, lambda: 100).until_ns(SAVED) is None
