"""The export dialog: what it counts, shows, writes, and says when it cannot."""

import asyncio
import json
import os
import random
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QSignalSpy
from pytestqt.qtbot import QtBot

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.export.event_source import EVERYTHING
from helios_desktop.core.export.events_file import Format
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.messages import PeerChange
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.export_dialog import ExportDialog, ExportScope
from helios_desktop.qt.view import ViewContext
from tests.core.export.story import NS, START_NS, story, write_journal
from tests.qt import user
from tests.qt.recordings import Until
from tests.qt.scene import strict_tasks
from tests.systems import posix_files

NO_PONGS = EventFilter(hidden_types=frozenset({"pong"}))
AT_NS = 1_700_000_000_000_000_000


def event(number: int, event_type: str = "peer_change") -> Event:
    at_ns = AT_NS + number * 1_000_000_000
    observation = Observation("node1", 1, at_ns, Kind.FRAME, json.dumps({"type": event_type, "data": {}}))
    return Event(event_type, at_ns, "2023-11-14T22:13:20Z", "node1", "", PeerChange(f"p{number}", "added"), observation)


@pytest.fixture
def monitor() -> Monitor:
    config = ClusterConfig("Demo / one", (parse_address("http://127.0.0.1:8080"),), Credentials())
    made = Monitor(config, now_ns=lambda: AT_NS, rng=random.Random(1))
    made.log.extend([event(0), event(1, "pong"), event(2), event(3, "pong")])
    return made


def dialog_of(qtbot: QtBot, source: ClusterSource, *chosen: EventFilter) -> ExportDialog:
    scopes = [ExportScope(f"scope {number}", one) for number, one in enumerate(chosen or (NO_PONGS, EVERYTHING))]
    dialog = ExportDialog(source, ViewContext(DARK, TimeStyle.UTC), strict_tasks(), scopes)
    qtbot.addWidget(dialog, before_close_func=ExportDialog.reject)
    dialog.open()
    user.click(dialog.has_periodic)
    return dialog


@pytest_asyncio.fixture
async def replay(qapp: object, tmp_path: Path) -> AsyncIterator[Replay]:
    """A minute with an election, from its first second."""
    path = tmp_path / "a.helios"
    write_journal(path, story(60, elections=(30,)))
    made = await open_replay(path, ClusterConfig("Test", (), Credentials()), START_NS + NS)
    yield made
    await made.close()


def preview_of(dialog: ExportDialog) -> str:
    return dialog.preview.toPlainText()


async def settled() -> None:
    """Wait until all background tasks have ended, so that none outlives the loop."""
    while others := asyncio.all_tasks() - {asyncio.current_task()}:
        await asyncio.wait(others)


async def test_each_scope_shows_its_count(qtbot: QtBot, monitor: Monitor, until: Until) -> None:
    dialog = dialog_of(qtbot, monitor)
    assert dialog.scopes[0].isChecked()
    await until(lambda: [label.text() for label in dialog.counts] == ["2 events", "4 events"])
    await settled()


async def test_periodic_messages_are_left_out_unless_asked_for(qtbot: QtBot, monitor: Monitor, until: Until) -> None:
    dialog = ExportDialog(monitor, ViewContext(DARK, TimeStyle.UTC), strict_tasks(), [ExportScope("all", EVERYTHING)])
    qtbot.addWidget(dialog, before_close_func=ExportDialog.reject)
    dialog.open()
    await until(lambda: dialog.counts[0].text() == "2 events")
    assert dialog.periodic_note.text().endswith("are left out.")
    user.click(dialog.has_periodic)
    await until(lambda: dialog.counts[0].text() == "4 events")
    assert dialog.periodic_note.text() == ""
    await settled()


async def test_preview_follows_every_choice(qtbot: QtBot, monitor: Monitor, until: Until) -> None:
    dialog = dialog_of(qtbot, monitor)
    await until(lambda: len(preview_of(dialog).splitlines()) == 3)
    head, first, _second = preview_of(dialog).splitlines()
    assert head.split() == ["time", "node", "summary"]
    assert first.endswith("p0 was added to the cluster")
    await settled()
    assert dialog.preview_note.text() == "first 2 of 2 rows, 3 of 10 columns"
    assert dialog.size_note.text().startswith("2 events, about ")
    user.click(dialog.scopes[1])
    await until(lambda: len(preview_of(dialog).splitlines()) == 5)
    user.click(dialog.formats.buttons[Format.EVENTS])
    await until(lambda: preview_of(dialog).startswith('{"type":"peer_change"'))
    user.click(dialog.formats.buttons[Format.LOG])
    await until(lambda: preview_of(dialog).startswith("2023/11/14 22:13:20 {"))
    user.click(dialog.formats.buttons[Format.FRAMES])
    await until(lambda: preview_of(dialog).startswith('{"received_at":"2023-11-14T22:13:20'))
    assert not dialog.is_utc.isEnabled()
    await settled()


async def test_file_has_the_name_of_the_cluster_and_the_ending_of_the_format(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = dialog_of(qtbot, monitor)
    for file_format in (Format.EVENTS, Format.CSV):
        user.click(dialog.formats.buttons[file_format])
        assert Path(dialog.path.text()).name.startswith("Demo-one-2023-11-1")
        assert dialog.path.text().endswith(file_format.suffix)
    await settled()


async def test_events_are_copied(qtbot: QtBot, monitor: Monitor, until: Until) -> None:
    dialog = dialog_of(qtbot, monitor)
    await until(dialog.copy.isEnabled)
    user.click(dialog.copy)
    await settled()
    assert len(QGuiApplication.clipboard().text().splitlines()) == 3
    assert dialog.message.text() == "Copied."


async def test_export_writes_the_selected_events_and_reports_their_number(
    qtbot: QtBot, monitor: Monitor, tmp_path: Path, until: Until
) -> None:
    dialog = dialog_of(qtbot, monitor)
    user.click(dialog.formats.buttons[Format.EVENTS])
    path = tmp_path / "out.jsonl"
    dialog.path.setText(str(path))
    await until(dialog.write.isEnabled)
    written = QSignalSpy(dialog.written)
    dialog.start()
    await settled()
    lines = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    assert lines[0]["type"] == "meta"
    assert lines[0]["filter"]["hidden_types"] == sorted(NO_PONGS.hidden_types)
    assert [line["summary"] for line in lines[1:]] == ["p0 was added to the cluster", "p2 was added to the cluster"]
    assert written.at(0)[0] == f"Exported 2 events to {path}"
    assert not dialog.isVisible()


async def test_everything_recorded_exports_all_events(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    dialog = dialog_of(qtbot, monitor)
    user.click(dialog.scopes[1])
    dialog.path.setText(str(tmp_path / "out.csv"))
    dialog.start()
    await settled()
    assert len((tmp_path / "out.csv").read_text("utf-8").splitlines()) == 5


async def test_replay_exports_the_whole_recording(qtbot: QtBot, replay: Replay, tmp_path: Path, until: Until) -> None:
    dialog = dialog_of(qtbot, replay, EventFilter(types=frozenset({"leader_change"})))
    user.click(dialog.formats.buttons[Format.EVENTS])
    await until(lambda: dialog.counts[0].text() == "2 events")
    path = tmp_path / "out.jsonl"
    dialog.path.setText(str(path))
    dialog.start()
    await settled()
    meta, *records = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    assert [record["data"]["new_leader"] for record in records] == ["node1", "node2"]
    assert meta["cluster"] == "Test"
    assert meta["exported_at"] > meta["range"]["to"], "it is the present, not the time that the replay shows"


async def test_frames_are_written_as_they_were_received(qtbot: QtBot, replay: Replay, tmp_path: Path) -> None:
    dialog = dialog_of(qtbot, replay, EVERYTHING)
    user.click(dialog.formats.buttons[Format.FRAMES])
    path = tmp_path / "out.jsonl"
    dialog.path.setText(str(path))
    written = QSignalSpy(dialog.written)
    dialog.start()
    await settled()
    assert written.at(0)[0] == f"Exported 61 raw messages to {path}"


async def test_missing_folder_is_reported_inline_and_can_be_retried(
    qtbot: QtBot, monitor: Monitor, tmp_path: Path
) -> None:
    dialog = dialog_of(qtbot, monitor)
    path = tmp_path / "absent" / "out.jsonl"
    dialog.path.setText(str(path))
    dialog.start()
    await settled()
    assert str(path.parent) in dialog.message.text()
    assert dialog.message.property("kind") == "problem"
    assert dialog.write.isEnabled()
    dialog.path.setText(str(tmp_path / "out.jsonl"))
    dialog.start()
    await settled()
    assert (tmp_path / "out.jsonl").is_file()


@pytest.mark.parametrize("typed", [pytest.param("~nobody-of-that-name/out.jsonl", marks=posix_files), "x" * 300])
async def test_unwritable_file_is_reported_inline_and_can_be_retried(
    qtbot: QtBot, monitor: Monitor, tmp_path: Path, typed: str
) -> None:
    dialog = dialog_of(qtbot, monitor)
    dialog.path.setText(typed)
    dialog.start()
    await settled()
    assert typed in dialog.message.text()
    dialog.path.setText(str(tmp_path / "out.jsonl"))
    dialog.start()
    await settled()
    assert (tmp_path / "out.jsonl").is_file()


async def test_cancel_stops_the_export_and_keeps_the_old_file(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    monitor.log.extend([event(n) for n in range(40_000)])
    path = tmp_path / "out.jsonl"
    path.write_text("old")
    dialog = dialog_of(qtbot, monitor)
    dialog.path.setText(str(path))
    dialog.start()
    await asyncio.sleep(0)
    user.click(dialog.cancel)
    assert dialog.isVisible()
    await settled()
    assert path.read_text("utf-8") == "old"
    assert os.listdir(tmp_path) == ["out.jsonl"]  # noqa: PTH208 - a listing of one folder, in a test
    assert "cancelled" in dialog.message.text()
    assert dialog.message.property("kind") == "dim"
    user.click(dialog.cancel)
    assert not dialog.isVisible()


@pytest.mark.slow
async def test_window_stays_responsive_during_an_export(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    monitor.log.extend([event(n) for n in range(20_000)])
    dialog = dialog_of(qtbot, monitor, EVERYTHING)
    dialog.path.setText(str(tmp_path / "out.jsonl"))
    values = QSignalSpy(dialog.progress.valueChanged)
    dialog.start()
    turns = 0
    while dialog.is_writing:
        turns += 1
        await asyncio.sleep(0)
    assert turns > 100
    assert values.count() > 2


async def test_with_nothing_to_export_the_button_is_off_and_says_why(
    qtbot: QtBot, monitor: Monitor, until: Until
) -> None:
    dialog = dialog_of(qtbot, monitor, EventFilter(types=frozenset({"absent"})))
    await until(lambda: "Nothing to export" in preview_of(dialog))
    assert not dialog.write.isEnabled()
    await settled()


async def test_closing_the_dialog_cancels_its_tasks(qtbot: QtBot, replay: Replay, tmp_path: Path) -> None:
    dialog = dialog_of(qtbot, replay)
    dialog.reject()
    assert not dialog.isVisible()
    await settled()
    assert preview_of(dialog) == ""
