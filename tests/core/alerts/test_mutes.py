"""Tests for per-cluster mutes, their expiry and their persistence."""

import json
from dataclasses import dataclass
from pathlib import Path

import pytest

from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.monitor.journal_lookup import ClusterKey, parse_key

SAVED = parse_key(["http://a:1"], "prod")
UNSAVED = parse_key(["http://b:1", "http://c:1"])
HOUR_NS = 3_600 * 10**9


@dataclass
class Clocks:
    """A wall clock and a monotonic clock that tests set independently."""

    wall_ns: int
    elapsed_ns: int = 0

    def start(self, folder: Path) -> Mutes:
        """Load the mutes as a new instance of the app does."""
        return Mutes(folder, lambda: self.wall_ns, lambda: self.elapsed_ns)


@pytest.mark.parametrize("cluster", [SAVED, UNSAVED])
def test_latest_mute_survives_a_restart_until_its_end(tmp_path: Path, cluster: ClusterKey) -> None:
    mutes = Clocks(100).start(tmp_path)
    mutes.mute(cluster, 24)
    mutes.mute(cluster, 4)
    assert Clocks(103).start(tmp_path).until_ns(cluster) == 104
    assert Clocks(104).start(tmp_path).until_ns(cluster) is None


def test_other_clusters_are_not_affected(tmp_path: Path) -> None:
    mutes = Clocks(100).start(tmp_path)
    mutes.mute(SAVED, 1)
    mutes.mute(UNSAVED, 1)
    mutes.unmute(UNSAVED)

    mutes = Clocks(100).start(tmp_path)
    assert mutes.until_ns(SAVED) == 101
    assert mutes.until_ns(UNSAVED) is None
    assert mutes.until_ns(parse_key(["http://a:1"], "staging")) is None


def test_damaged_file_mutes_nothing(tmp_path: Path) -> None:
    Clocks(100).start(tmp_path).mute(SAVED, 1)
    (path,) = tmp_path.rglob("*.json")
    path.write_bytes(path.read_bytes()[:-1])
    assert Clocks(100).start(tmp_path).until_ns(SAVED) is None


@pytest.mark.parametrize("wall_ns", [20, 900])
@pytest.mark.parametrize("is_restarted", [False, True])
def test_clock_change_keeps_duration(tmp_path: Path, wall_ns: int, is_restarted: bool) -> None:
    clocks = Clocks(100)
    mutes = clocks.start(tmp_path)
    mutes.mute(UNSAVED, 10)
    if is_restarted:
        mutes = clocks.start(tmp_path)

    clocks.wall_ns = wall_ns
    clocks.elapsed_ns = 9
    mutes.move(UNSAVED, SAVED)
    assert mutes.until_ns(SAVED) == wall_ns + 1

    clocks.elapsed_ns = 10
    assert mutes.until_ns(SAVED) is None
    assert Clocks(105).start(tmp_path).until_ns(SAVED) is None


@pytest.mark.parametrize("wall_ns", [99, 110])
def test_startup_deletes_future_and_expired_mutes(tmp_path: Path, wall_ns: int) -> None:
    Clocks(100).start(tmp_path).mute(SAVED, 10)
    assert Clocks(wall_ns).start(tmp_path).until_ns(SAVED) is None
    assert Clocks(105).start(tmp_path).until_ns(SAVED) is None


def test_instances_keep_each_others_changes(tmp_path: Path) -> None:
    clocks = Clocks(100)
    first = clocks.start(tmp_path)
    second = clocks.start(tmp_path)
    first.mute(SAVED, 10)
    second.mute(UNSAVED, 20)
    assert clocks.start(tmp_path).until_ns(SAVED) == 110

    second.unmute(SAVED)
    first.mute(UNSAVED, 30)
    assert clocks.start(tmp_path).until_ns(SAVED) is None

    clocks.elapsed_ns = 20
    assert second.until_ns(UNSAVED) == 130
    assert Clocks(120).start(tmp_path).until_ns(UNSAVED) == 130


def test_running_instance_follows_changes(tmp_path: Path) -> None:
    window = Clocks(100).start(tmp_path)
    text_view = Clocks(100).start(tmp_path)

    window.mute(SAVED, 10)
    assert text_view.until_ns(SAVED) == 110

    text_view.unmute(SAVED)
    assert window.until_ns(SAVED) is None


@pytest.mark.parametrize(("hours", "expected"), [(24, 24 * HOUR_NS), (25, None)])
def test_file_from_0_8_0(tmp_path: Path, hours: int, expected: int | None) -> None:
    path = tmp_path / "alerts" / "mutes.json"
    path.parent.mkdir()
    path.write_text(json.dumps([{"cluster": [SAVED.owner, []], "until_ns": hours * HOUR_NS}]), encoding="utf-8")
    assert Clocks(0).start(tmp_path).until_ns(SAVED) == expected
