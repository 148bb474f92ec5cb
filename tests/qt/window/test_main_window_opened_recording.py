"""An opened recording is displayed despite invalid metadata, and its report covers the full time range."""

import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.recordings.loader import RecordingLoader
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.fixtures.journals.hostile import make
from tests.support.qt.user import choose_action
from tests.support.reports import read_page, report
from tests.support.waiting import until

Open = Callable[[Path], Awaitable[Replay]]


@pytest.fixture
def show(window: MainWindow, tmp_path: Path) -> Open:
    """Open a recording as the program does, and show it."""

    async def open_and_show(path: Path) -> Replay:
        replay, _sentence = await RecordingLoader(tmp_path).open(path, 1)
        window.view.navigator.open_file(replay)
        window.throttle.refresh()
        return replay

    return open_and_show


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [
        "UPDATE meta SET value = '' WHERE key = 'sources'",
        "UPDATE meta SET value = 'http://[::1 :x /' || char(27, 8238) WHERE key = 'sources'",
        "UPDATE meta SET value = '../<b>' || char(10, 27, 8238) || '%s {0}' WHERE key IN ('cluster', 'environment')",
        "UPDATE meta SET value = hex(zeroblob(100000)) WHERE key IN ('cluster', 'environment')",
        "DELETE FROM meta",
    ],
    ids=["no address", "unreadable address", "markup in names", "long names", "no metadata"],
)
async def test_recording_with_damaged_metadata_is_shown(
    window: MainWindow, show: Open, tmp_path: Path, change: str
) -> None:
    path = make(tmp_path / "a.helios")
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(change)
    replay = await show(path)
    assert window.view.source is replay
    await until(lambda: window.panels.header.summary is not None)
    choose_action(window.commands["recording.save"])


@pytest.mark.slow
async def test_report_range_matches_cli(window: MainWindow, show: Open, tmp_path: Path) -> None:
    path = make(tmp_path / "a.helios")
    await show(path)
    choose_action(window.commands["recording.report"])
    (dialog,) = window.findChildren(ExportDialog)
    assert dialog.range.label == "All time"
    target = tmp_path / "window.html"
    dialog.path.setText(str(target))
    dialog.start()
    await until(lambda: not dialog.is_writing)
    page = read_page(target.read_text(encoding="utf-8"))
    expected = report(path)
    assert page.one("h1").text == expected.one("h1").text != "No data"
    assert page.one("footer").text == expected.one("footer").text


@pytest.mark.slow
async def test_selected_time_does_not_cut_a_recording(window: MainWindow, show: Open, tmp_path: Path) -> None:
    replay = await show(make(tmp_path / "a.helios"))
    window.view.navigator.select_time(replay.first_ns)
    window.commands["recording.save"].trigger()
    (dialog,) = window.findChildren(ExportDialog)
    assert dialog.range.label == "All time"
    dialog.reject()
