"""`fetch` continues with the parts that it wrote itself, and with no others."""

import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.recordings.parts import PartFolder
from helios_desktop.core.sources.source import MAX_RECORDING_NS
from tests.core.cluster.scene import captured
from tests.core.export import reported

ALL_HOURS: Final = [2, 1, 0]


class ThreeHours:
    """Fetches three hours, each of which is a copy of `recording`, and keeps the parts."""

    def __init__(self, recording: Path) -> None:
        self.recording = recording
        self.output = recording.with_name("night.helios")
        self.folder = recording.with_name(".night.helios.parts")
        self.parts: list[Path] = []

    async def fetch(self, address: str = "http://gateway", hours: int = 3) -> list[int]:
        """Return the hours that were downloaded."""
        downloaded, content = [], self.recording.read_bytes()

        async def download(since_ns: int, _until_ns: int, target: Path) -> bool:
            downloaded.append(since_ns // MAX_RECORDING_NS)
            with target.open("xb") as file:
                return bool(file.write(content))

        found = PartFolder(self.output).fetch(download, address, 0, hours * MAX_RECORDING_NS)
        self.parts = [part async for _start_ns, part in found]
        assert all(part.read_bytes() == content for part in self.parts)
        return downloaded


@pytest.fixture
async def hours(captures: Path, tmp_path: Path) -> ThreeHours:
    seen = captured(captures / "leader_stopped_election_upstream_wiring.jsonl")[:20]
    made = ThreeHours(reported.record(tmp_path / "gateway.helios", seen))
    assert await made.fetch() == ALL_HOURS
    return made


async def test_only_the_newest_part_is_downloaded_again(hours: ThreeHours) -> None:
    assert await hours.fetch() == [2]
    assert await hours.fetch(hours=4) == [3, 2], "what was the newest part may have been incomplete"


async def test_parts_of_another_gateway_are_not_used(hours: ThreeHours) -> None:
    assert await hours.fetch("http://gateway/clusters/billing") == ALL_HOURS


async def test_parts_of_another_cluster_at_the_same_address_are_not_used(hours: ThreeHours) -> None:
    with closing(sqlite3.connect(hours.recording)) as connection, connection:
        connection.execute("INSERT OR REPLACE INTO meta VALUES ('cluster', 'billing')")
    assert await hours.fetch() == ALL_HOURS


def change(part: Path) -> None:
    part.write_bytes(part.read_bytes()[:-1])


def replace_with_link(part: Path) -> None:
    part.symlink_to(part.replace(part.parent.with_name("elsewhere")))


def plant(part: Path) -> None:
    part.replace(part.with_name(f"{part.name.partition('.')[0]}.helios"))


def take_from_another_hour(part: Path) -> None:
    (other,) = part.parent.glob("0-*")
    part.unlink()
    part.with_name(f"{part.name.partition('.')[0]}.{other.name.partition('.')[2]}").write_bytes(other.read_bytes())


@pytest.mark.parametrize("tamper", [change, replace_with_link, plant, take_from_another_hour])
async def test_file_that_fetch_did_not_write_is_not_used(hours: ThreeHours, tamper: Callable[[Path], None]) -> None:
    tamper(hours.parts[1])
    assert await hours.fetch() == [2, 1]


@pytest.mark.parametrize("is_link", [False, True])
async def test_folder_that_others_can_change_is_left_alone(hours: ThreeHours, is_link: bool) -> None:
    if is_link:
        replace_with_link(hours.folder)
    else:
        hours.folder.chmod(0o777)
    before = set(hours.folder.iterdir())
    assert await hours.fetch() == ALL_HOURS
    PartFolder(hours.output).remove()
    assert set(hours.folder.iterdir()) == before


def test_only_parts_are_deleted(hours: ThreeHours) -> None:
    (hours.folder / "notes.txt").touch()
    PartFolder(hours.output).remove()
    assert [path.name for path in hours.folder.iterdir()] == ["notes.txt"]
