"""Tests for the export dialog: row counts, preview, output files and error messages."""

import asyncio
import json
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

import pytest
import pytest_asyncio
from PySide6.QtCore import QSettings, QStandardPaths
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QSignalSpy
from PySide6.QtWidgets import QAbstractButton, QTextEdit
from pytestqt.qtbot import QtBot

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.markdown import TABLE_HEAD, markdown_line
from helios_desktop.core.journal.files import opened
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, TimeWindow
from helios_desktop.core.model.observation import Kind, Observation, tick
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.system.atomic_file import ExportCancelled
from helios_desktop.core.text.formatting import TimeStyle, size_text
from helios_desktop.core.timeline.filter_syntax import parse_filter
from helios_desktop.core.timeline.row import ALL_KINDS, DEFAULT_KINDS, Query, RowKind, event_row
from helios_desktop.core.timeline.timeline import Timeline
from helios_desktop.qt.navigation.navigator import Navigator
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline import export_dialog
from helios_desktop.qt.timeline.export_dialog import MAX_COPIED, ExportDialog
from helios_desktop.qt.timeline.export_files import OFFERED_FORMATS, RECORDING, REPORT, FileFormat, default_path
from helios_desktop.qt.timeline.export_ranges import ExportRange, export_ranges
from helios_protocol.messages import PeerChange, ServerError
from tests.core.timeline.streams import play_stream
from tests.support.fakes import FakeCluster, strict_tasks
from tests.support.files import names_in
from tests.support.journals import NS, START_NS, frame, scenario, write_journal
from tests.support.message_history import write_statuses
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.reports import record
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.spec_server import latency_example
from tests.support.systems import posix_files, sets_time_zone
from tests.support.timelines import build_live_timeline, rows_of
from tests.support.waiting import until
from tests.tiers import slow_except

MEMBERSHIP = Query(frozenset({RowKind.MEMBERSHIP}))
AT_NS = 1_700_000_000_000_000_000


def event(number: int, event_type: str = "peer_change") -> Event:
    at_ns = AT_NS + number * 1_000_000_000
    observation = Observation("node1", 1, at_ns, Kind.FRAME, json.dumps({"type": event_type, "data": {}}))
    return Event(event_type, at_ns, "2023-11-14T22:13:20Z", "node1", "", PeerChange(f"p{number}", "added"), observation)


@pytest.fixture
def monitor() -> Monitor:
    config = ClusterConfig("Demo / one", (parse_address("http://127.0.0.1:8080"),), Credentials())
    monitor = Monitor(config, now_ns=lambda: AT_NS, rng=random.Random(1))
    monitor.log.extend([event(0), event(1, "pong"), event(2), event(3, "pong")])
    return monitor


def open_dialog(
    qtbot: QtBot,
    source: Monitor | Replay,
    query: Query = MEMBERSHIP,
    settings: QSettings | None = None,
    visible: TimeWindow | None = None,
) -> ExportDialog:
    view = ViewContext(Navigator(), DARK, TimeStyle.UTC, settings)
    show(view, source)
    dialog = ExportDialog(view, strict_tasks(), query, export_ranges(view, query, visible or TimeWindow(AT_NS)))
    qtbot.addWidget(dialog, before_close_func=lambda _dialog: dialog.reject())  # qtbot holds it only weakly
    dialog.open()
    return dialog


async def save(dialog: ExportDialog, path: Path) -> None:
    user.fill(dialog.path, "")
    dialog.path.insert(str(path))  # as by pasting: typing a long path is slow
    user.click(dialog.save_button)
    await wait_for_tasks()


@pytest_asyncio.fixture
async def replay(qapp: object, tmp_path: Path) -> Replay:
    """Return a one-minute recording that contains an election."""
    path = tmp_path / "a.helios"
    write_journal(path, scenario(60, elections=(30,)))
    return await open_replay(path, ClusterConfig("Test", (), Credentials()))


def preview_of(dialog: ExportDialog) -> str:
    return dialog.preview.toPlainText()


async def wait_for_tasks() -> None:
    """Wait until all background tasks have ended, so that none outlives the loop."""
    while others := asyncio.all_tasks() - {asyncio.current_task()}:
        await asyncio.wait(others)


@contextmanager
def local_zone(zone: str) -> Iterator[None]:
    try:
        with mock.patch.dict("os.environ", TZ=zone):
            time.tzset()
            yield
    finally:
        time.tzset()


@pytest.fixture
def london() -> Iterator[None]:
    with local_zone("GMT0BST,M3.5.0/1,M10.5.0"):
        yield


@sets_time_zone
@pytest.mark.usefixtures("london")
async def test_utc_option_with_daylight_saving(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = open_dialog(qtbot, monitor)
    await wait_for_tasks()
    assert dialog.is_utc.isChecked()

    user.click(dialog.is_utc)
    assert dialog.zone is None
    assert not dialog.copy.isEnabled()
    await wait_for_tasks()


async def test_large_selection_suggests_a_recording(qtbot, tmp_path, monkeypatch):
    monkeypatch.setattr(export_dialog, "_SLOW_ROWS", 30)
    write_statuses(tmp_path / "a.helios", 30, needles=())
    replay = await open_replay(tmp_path / "a.helios", ClusterConfig("Test", (), Credentials()))
    dialog = open_dialog(qtbot, replay, Query())
    await until(dialog.size_note.text)
    assert "recording" not in dialog.format_note.text()

    user.click(dialog.includes_all)

    await until(lambda: "A recording has every message" in dialog.format_note.text())


async def test_preview_follows_options_and_format(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = open_dialog(qtbot, monitor)

    # The default is CSV, limited to the timeline's query.
    await until(lambda: len(preview_of(dialog).splitlines()) == 3)
    head, first, _second = preview_of(dialog).splitlines()
    assert head.split() == ["time", "node", "summary"]
    assert first[head.index("summary") :] == "p0 was added to the cluster."
    assert dialog.preview.isReadOnly()
    assert dialog.preview.tabChangesFocus()
    assert dialog.preview.lineWrapMode() is dialog.preview.LineWrapMode.NoWrap

    await wait_for_tasks()
    assert dialog.preview_note.text() == "first 2 of 2 rows, 3 of 13 columns"
    assert dialog.size_note.text().startswith("2 rows, about ")
    assert not dialog.is_utc.isVisible(), "local time is UTC"

    user.click(dialog.applies_filter)
    user.click(dialog.includes_all)
    await until(lambda: len(preview_of(dialog).splitlines()) == 6)

    # JSON Lines and Log have no button.
    user.fill(dialog.path, "a.jsonl")
    assert dialog.formats.value == ""
    assert dialog.format_note.text().startswith("JSON Lines: ")
    assert dialog.size_note.text() == "", "the size of the previous format no longer applies"
    await until(lambda: preview_of(dialog).startswith('{"type":"start"'))
    assert dialog.preview_note.text() == "first 5 of 5 rows"
    assert dialog.size_note.text() == f"5 rows, about {size_text(len(preview_of(dialog)) + 1)}"

    user.fill(dialog.path, "a.log")
    await until(lambda: preview_of(dialog).startswith("2023/11/14 22:13:20 {"))

    user.click(dialog.formats.buttons[Format.JSON])
    assert dialog.path.text() == "a.json"
    assert not dialog.is_utc.isEnabled()
    assert dialog.is_utc.toolTip() == "This format always uses UTC"

    # Typing a suffix also selects the format.
    user.fill(dialog.path, "a.csv")
    await until(lambda: preview_of(dialog).startswith("time "))
    await wait_for_tasks()


async def test_default_file_name(qtbot: QtBot, monitor: Monitor) -> None:
    """The name starts with the cluster's name and ends with the format's suffix."""
    dialog = open_dialog(qtbot, monitor)

    for file_format in (Format.JSON, Format.CSV):
        user.click(dialog.formats.buttons[file_format])
        assert Path(dialog.path.text()).name.startswith("Demo-one-2023-11-1")
        assert dialog.path.text().endswith(file_format.suffix)
    await wait_for_tasks()


async def test_copy_to_clipboard(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = open_dialog(qtbot, monitor)
    await until(dialog.copy.isEnabled)

    user.click(dialog.copy)
    await wait_for_tasks()

    assert len(QGuiApplication.clipboard().text().splitlines()) == 3
    assert dialog.message.text() == "Copied."


async def test_export_matching_events(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    dialog = open_dialog(qtbot, monitor)
    path = tmp_path / "out.jsonl"
    dialog.path.setText(str(path))
    await until(dialog.save_button.isEnabled)
    written_spy = QSignalSpy(dialog.written)

    user.click(dialog.save_button)
    await wait_for_tasks()

    lines = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    assert lines[0]["type"] == "meta"
    assert lines[0]["filter"]["kinds"] == ["membership"]
    assert [line["summary"] for line in lines[1:]] == ["p0 was added to the cluster.", "p2 was added to the cluster."]
    assert written_spy.at(0)[0] == f"Exported 2 rows to {path}"
    assert not dialog.isVisible()


async def test_export_everything_recorded(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    dialog = open_dialog(qtbot, monitor)
    user.click(dialog.applies_filter)
    user.click(dialog.includes_all)
    dialog.path.setText(str(tmp_path / "out.csv"))

    user.click(dialog.save_button)
    await wait_for_tasks()

    assert len((tmp_path / "out.csv").read_text("utf-8").splitlines()) == 6


async def test_replay_exports_whole_recording(qtbot: QtBot, replay: Replay, tmp_path: Path) -> None:
    dialog = open_dialog(qtbot, replay, Query(filter=parse_filter("type:leader_change")))
    await until(lambda: dialog.size_note.text().startswith("2 rows"))
    path = tmp_path / "out.jsonl"
    dialog.path.setText(str(path))

    user.click(dialog.save_button)
    await wait_for_tasks()

    meta, *records = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    assert [record["data"]["new_leader"] for record in records] == ["node1", "node2"]
    assert meta["cluster"] == "Test"
    assert meta["exported_at"] > meta["range"]["to"], "expected the current time, not the replay position"


async def test_result_warns_of_a_gap(qtbot: QtBot, live: FakeCluster, tmp_path: Path) -> None:
    live.wait(60)
    live.go_live()
    dialog = open_dialog(qtbot, live.monitor, Query())
    written_spy = QSignalSpy(dialog.written)
    await until(dialog.save_button.isEnabled)

    await save(dialog, tmp_path / "out.csv")

    assert "gaps, the first at 2023-11-14 22:13:20 (cluster status was not reported" in written_spy.at(0)[0]


async def test_missing_folder_error_and_retry(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    dialog = open_dialog(qtbot, monitor)
    path = tmp_path / "absent" / "out.jsonl"
    dialog.path.setText(str(path))

    user.click(dialog.save_button)
    await wait_for_tasks()

    assert str(path.parent) in dialog.message.text()
    assert dialog.message.property("kind") == "problem"
    assert dialog.save_button.isEnabled()

    dialog.path.setText(str(tmp_path / "out.jsonl"))
    user.click(dialog.save_button)
    await wait_for_tasks()
    assert (tmp_path / "out.jsonl").is_file()


@pytest.mark.parametrize("file_name", [pytest.param("~nobody-of-that-name/out.jsonl", marks=posix_files), "x" * 300])
async def test_unwritable_file_error_and_retry(qtbot: QtBot, monitor: Monitor, tmp_path: Path, file_name: str) -> None:
    dialog = open_dialog(qtbot, monitor)
    dialog.path.setText(file_name)

    user.click(dialog.save_button)
    await wait_for_tasks()

    assert file_name in dialog.message.text()

    dialog.path.setText(str(tmp_path / "out.jsonl"))
    user.click(dialog.save_button)
    await wait_for_tasks()
    assert (tmp_path / "out.jsonl").is_file()


@pytest.mark.slow
async def test_cancel_keeps_existing_file(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    monitor.log.extend([event(n) for n in range(40_000)])
    path = tmp_path / "out.jsonl"
    path.write_text("old")
    dialog = open_dialog(qtbot, monitor)
    dialog.path.setText(str(path))
    user.click(dialog.save_button)
    user.answer(dialog, "Replace")
    await asyncio.sleep(0)

    # The first click stops the export.
    user.click(dialog.cancel)
    assert dialog.isVisible()
    await wait_for_tasks()
    assert path.read_text("utf-8") == "old"
    assert os.listdir(tmp_path) == ["out.jsonl"]  # noqa: PTH208 - a listing of one folder, in a test
    assert "Cancelled" in dialog.message.text()
    assert dialog.message.property("kind") == "dim"

    # The second click closes the dialog.
    user.click(dialog.cancel)
    assert not dialog.isVisible()


@pytest.mark.slow
async def test_export_does_not_block_event_loop(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    monitor.log.extend([event(n) for n in range(20_000)])
    dialog = open_dialog(qtbot, monitor, Query())
    dialog.path.setText(str(tmp_path / "out.jsonl"))
    progress_spy = QSignalSpy(dialog.progress.valueChanged)

    user.click(dialog.save_button)
    loop_iterations = 0
    while dialog.is_writing:
        loop_iterations += 1
        await asyncio.sleep(0)

    assert loop_iterations > 100
    assert progress_spy.count() > 2


async def test_empty_result_disables_buttons(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = open_dialog(qtbot, monitor, Query(filter=parse_filter("absent")))
    await until(lambda: "Nothing to export" in preview_of(dialog))
    await wait_for_tasks()

    assert not dialog.save_button.isEnabled()
    assert not dialog.copy.isEnabled()
    assert dialog.size_note.text() == ""

    user.click(dialog.applies_filter)
    assert dialog.save_button.isEnabled()
    await wait_for_tasks()


@pytest.mark.slow
async def test_clipboard_row_limit(qtbot: QtBot, monitor: Monitor) -> None:
    monitor.log.extend([event(number) for number in range(4, MAX_COPIED + 4)])
    dialog = open_dialog(qtbot, monitor)
    await wait_for_tasks()

    user.click(dialog.copy)
    await wait_for_tasks()

    assert dialog.message.text().startswith("Too many rows for the clipboard")


@pytest.mark.slow
@posix_files
async def test_deleted_recording_shows_error(qtbot: QtBot, replay: Replay) -> None:
    dialog = open_dialog(qtbot, replay, Query())
    await wait_for_tasks()

    replay.recording_path.unlink()
    user.click(dialog.copy)
    user.click(dialog.includes_all)
    await wait_for_tasks()

    assert replay.recording_path.name in dialog.message.text()
    assert preview_of(dialog) == dialog.message.text()
    assert dialog.preview_note.text() == ""


@pytest.mark.parametrize(
    ("query", "text"),
    [
        (Query(filter=EventFilter(since_ns=AT_NS - NS)), "since 22:13:19"),
        (Query(filter=EventFilter(text="added", until_ns=AT_NS)), "until 22:13:20"),
        (Query(filter=EventFilter(since_ns=AT_NS - NS, until_ns=AT_NS)), "22:13:19 to 22:13:20"),
    ],
)
async def test_typed_range_is_the_default(qtbot: QtBot, monitor: Monitor, query: Query, text: str) -> None:
    dialog = open_dialog(qtbot, monitor, query)
    await wait_for_tasks()

    assert dialog.query == query
    assert dialog.ranges.buttons()[-1].accessibleDescription() == text
    assert dialog.applies_filter.isVisible() is bool(query.filter.text)


async def test_close_cancels_tasks(qtbot: QtBot, replay: Replay, tmp_path: Path) -> None:
    dialog = open_dialog(qtbot, replay)

    dialog.reject()
    assert not dialog.isVisible()

    await wait_for_tasks()
    assert preview_of(dialog) == ""


async def test_range_and_options_are_independent(qtbot: QtBot, monitor: Monitor) -> None:
    event_filter = EventFilter(text="added", since_ns=AT_NS - NS, until_ns=AT_NS + NS)

    dialog = open_dialog(qtbot, monitor, Query(frozenset({RowKind.MEMBERSHIP, RowKind.ELECTIONS}), event_filter))
    await wait_for_tasks()

    assert dialog.applies_filter.text() == "Apply filter: elections, membership, “added”"
    assert dialog.size_note.text().startswith("1 row,")

    for choice, count in ((dialog.ranges.button(0), 2), (dialog.applies_filter, 3), (dialog.includes_all, 5)):
        user.click(choice)
        await wait_for_tasks()
        assert dialog.size_note.text().startswith(f"{count} rows")


async def test_all_messages_add_to_the_chips(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = open_dialog(qtbot, monitor)

    user.click(dialog.includes_all)
    await wait_for_tasks()

    assert dialog.query.kinds == {RowKind.MEMBERSHIP, RowKind.PERIODIC, RowKind.STEPS}


async def test_messages_tab_includes_all_messages(qtbot: QtBot, monitor: Monitor) -> None:
    dialog = open_dialog(qtbot, monitor, Query(is_messages=True))
    assert dialog.includes_all.isChecked()
    assert not dialog.applies_filter.isVisible()
    assert dialog.query.listed_kinds == ALL_KINDS

    user.click(dialog.includes_all)
    await wait_for_tasks()

    assert dialog.query.listed_kinds == DEFAULT_KINDS


@pytest.mark.parametrize("name", ["frames", "events", "log"])
async def test_stored_format_without_a_button(qtbot: QtBot, monitor: Monitor, tmp_path: Path, name: str) -> None:
    settings = QSettings(str(tmp_path / "window.ini"), QSettings.Format.IniFormat)
    settings.setValue("export/format", name)

    dialog = open_dialog(qtbot, monitor, settings=settings)
    await wait_for_tasks()

    assert dialog.formats.value == Format.CSV
    assert dialog.path.text().endswith(".csv")


@pytest.mark.parametrize("file_name", ["", "node1.eu-west", "node1.log.old", "/", "."])
async def test_typed_name_is_kept(qtbot: QtBot, monitor: Monitor, file_name: str) -> None:
    dialog = open_dialog(qtbot, monitor)
    user.fill(dialog.path, file_name)
    assert dialog.format is Format.CSV

    for choice in (dialog.includes_all, dialog.formats.buttons[Format.MARKDOWN]):
        user.click(choice)

    assert dialog.path.text() == file_name
    await wait_for_tasks()


async def test_folder_and_format_are_remembered(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    settings = QSettings(str(tmp_path / "window.ini"), QSettings.Format.IniFormat)

    # The suffix selects the format, regardless of case.
    await save(open_dialog(qtbot, monitor, settings=settings), tmp_path / "a.MD")
    assert (tmp_path / "a.MD").read_text("utf-8").startswith("# ")

    next_dialog = open_dialog(qtbot, monitor, settings=settings)
    suggested_path = Path(next_dialog.path.text())
    assert suggested_path.parent == tmp_path
    assert suggested_path.suffix == ".md"
    assert next_dialog.format == Format.MARKDOWN
    await wait_for_tasks()


@pytest.mark.parametrize("answer", ["Cancel", "Replace"])
async def test_overwrite_needs_confirmation(qtbot: QtBot, monitor: Monitor, tmp_path: Path, answer: str) -> None:
    path = tmp_path / "a.csv"
    path.write_text("old")
    dialog = open_dialog(qtbot, monitor)

    await save(dialog, path)
    assert path.read_text("utf-8") == "old"

    user.answer(dialog, answer)
    await wait_for_tasks()
    assert (path.read_text("utf-8") == "old") is (answer == "Cancel")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("query", "arguments"),
    [
        (Query(), ()),
        (Query(frozenset({RowKind.ELECTIONS, RowKind.MEMBERSHIP})), ("--kind", "elections", "--kind", "membership")),
        (Query(ALL_KINDS, parse_filter("node4 /removed/")), ("--kind", "all", "--text", "node4 /removed/")),
    ],
)
async def test_output_matches_cli_export(
    qtbot: QtBot, tmp_path: Path, query: Query, arguments: tuple[str, ...]
) -> None:
    recording = tmp_path / "a.helios"
    dialog_csv = tmp_path / "window.csv"
    cli_csv = tmp_path / "command.csv"
    observations, _texts = play_stream([(name, 2) for name in ("added", "error", "Leader", "status", "removed")])
    write_journal(recording, observations)
    replay = await open_replay(recording, ClusterConfig("Test", (), Credentials()))

    await save(open_dialog(qtbot, replay, query), dialog_csv)
    options = ("export", str(recording), "--utc", "--out", str(cli_csv), *arguments)
    process = await asyncio.create_subprocess_exec(sys.executable, "-m", "helios_desktop", *options)
    assert await process.wait() == 0

    assert "node4 was removed" in dialog_csv.read_text("utf-8")
    assert dialog_csv.read_bytes() == cli_csv.read_bytes()


async def test_default_name_has_a_counter_only_if_taken(
    qtbot: QtBot, monitor: Monitor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(QStandardPaths, "writableLocation", lambda _kind: str(tmp_path))
    taken = default_path(monitor, ".md", str(tmp_path / "deleted"))
    taken.touch()
    (tmp_path / f"{taken.stem}-2.md").touch()
    dialog = open_dialog(qtbot, monitor)
    assert dialog.path.text() == str(tmp_path / f"{taken.stem}.csv")

    for file_format, ending in ((Format.MARKDOWN, "-3.md"), (Format.JSON, ".json")):
        user.click(dialog.formats.buttons[file_format])
        assert dialog.path.text() == str(tmp_path / f"{taken.stem}{ending}")
    await wait_for_tasks()


async def test_markdown_size_includes_the_summary(qtbot: QtBot, monitor: Monitor, tmp_path: Path) -> None:
    dialog = open_dialog(qtbot, monitor)
    user.click(dialog.formats.buttons[Format.MARKDOWN])
    await wait_for_tasks()
    estimate = dialog.size_note.text()

    await save(dialog, tmp_path / "a.md")

    assert estimate == f"2 rows, about {size_text(len((tmp_path / 'a.md').read_text('utf-8')))}"


@pytest.mark.slow
@pytest.mark.parametrize("name", OFFERED_FORMATS)
async def test_full_disk_keeps_existing_file(qtbot: QtBot, replay: Replay, tmp_path: Path, name: str) -> None:
    resource = pytest.importorskip("resource", reason="Windows has no file size limit")
    path = tmp_path / "out" / f"a{OFFERED_FORMATS[name].suffix}"
    path.parent.mkdir()
    path.write_text("old")
    dialog = open_dialog(qtbot, replay, Query())
    user.click(dialog.formats.buttons[name])
    await save(dialog, path)

    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    with opened(replay.recording_path):  # creates the source's shared-memory file, which the limit would prevent
        resource.setrlimit(resource.RLIMIT_FSIZE, (100, limits[1]))
        try:
            user.answer(dialog, "Replace")
            await wait_for_tasks()
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)

    cause, next_step = dialog.message.text().removeprefix(f"Cannot write {path}: ").split(". ")
    assert cause.endswith("a quota is exceeded" if name == "recording" else "the disk is full")
    assert "choose another folder" in next_step.lower()
    assert names_in(path.parent) == [path.name]
    assert path.read_text("utf-8") == "old"
    assert dialog.save_button.isEnabled()


@pytest.mark.parametrize(
    "text", ["https://evil.example/a_b", "www.evil.example", "a@evil.example", "`http://a.example`|\\http://b.example"]
)
def test_markdown_does_not_link_server_text(qtbot: QtBot, text: str) -> None:
    view = QTextEdit()
    qtbot.addWidget(view)
    error = Event("error", 0, "", "node1", "", ServerError(f"see {text} now"), tick(0))
    row = event_row(0, error)

    view.setMarkdown(TABLE_HEAD + markdown_line(row, None))

    assert "href" not in view.toHtml()
    assert row.text in view.toPlainText()


async def test_markdown_counts_grouped_rows(qtbot: QtBot, live: FakeCluster, tmp_path: Path) -> None:
    for number in range(24):
        live.now_s += 0.1
        live.frame("node1", "error", {"error": f"fault {number % 12}"})

    with mock.patch("helios_desktop.core.export.event_source.Timeline", wraps=Timeline) as timeline_class:
        dialog = open_dialog(qtbot, live.monitor, Query(frozenset({RowKind.ERRORS})))
        await wait_for_tasks()
        assert dialog.size_note.text().startswith("24 rows")

        user.click(dialog.formats.buttons[Format.MARKDOWN])
        await wait_for_tasks()
        assert dialog.size_note.text().partition(",")[0] == "12 rows"

        await save(dialog, tmp_path / "rows.md")
    assert (tmp_path / "rows.md").read_text("utf-8").count("fault ") == 12

    # Counting, previewing and saving share one timeline.
    assert timeline_class.call_count == 1


@pytest.mark.parametrize(
    ("name", "title"), [("ticket.md", "# Latency spike: 80"), ("report.html", "<h1>Latency spike: 80")]
)
async def test_summary_is_about_the_chosen_spike(qtbot: QtBot, tmp_path: Path, name: str, title: str) -> None:
    driver = SpecDriver()
    for step in range(30):
        driver.frame(GATEWAY, "latency", latency_example({5: 80, 20: 200}.get(step, 2.5)))
        driver.run(5)
    view = ViewContext(Navigator(), DARK, TimeStyle.UTC)
    path = record(tmp_path / "spikes.helios", driver.observations)
    show(view, await open_replay(path, ClusterConfig("Test", (), Credentials())))
    lower_spike = next(row for row in rows_of(build_live_timeline(driver.observations)) if row.spike)
    chosen = ExportRange("This latency spike", TimeWindow(), about=(lower_spike.key, lower_spike.at_ns))
    dialog = ExportDialog(view, strict_tasks(), Query(), ([chosen], chosen))
    qtbot.addWidget(dialog, before_close_func=lambda _dialog: dialog.reject())  # qtbot holds it only weakly
    dialog.open()

    assert title in await saved_text(dialog, tmp_path / name)


@pytest.mark.parametrize(
    ("typed", "name"),
    [
        ("outage", "outage.md"),
        ("prod-10.0.0.5", "prod-10.0.0.5.md"),
        ("a.CSV", "a.CSV"),
        ("a.log", "a.log"),
        ("a.", "a.md"),
        ("a.csv.", "a.csv"),
    ],
)
async def test_bare_name_is_completed(
    qtbot: QtBot, monitor: Monitor, settings: QSettings, tmp_path: Path, typed: str, name: str
) -> None:
    folder = tmp_path / "exports"
    folder.mkdir()
    settings.setValue("export/folder", str(folder))
    dialog = open_dialog(qtbot, monitor, settings=settings)
    user.click(dialog.formats.buttons[Format.MARKDOWN.value])

    await save(dialog, Path(typed))

    assert names_in(folder) == [name]
    assert str(folder / name) in dialog.message.text()


@posix_files
@pytest.mark.parametrize("suffix", slow_except([".csv", ".html", ".helios"], ".helios"))
@pytest.mark.parametrize(
    ("name", "error"),
    [
        pytest.param("pipe", "it is a device or a pipe", id="pipe"),
        pytest.param("missing/a", "the folder does not exist", id="missing"),
        pytest.param("x" * 300, "too long", id="long", marks=pytest.mark.slow),
    ],
)
async def test_all_formats_check_the_path_alike(
    qtbot: QtBot, replay: Replay, tmp_path: Path, suffix: str, name: str, error: str
) -> None:
    os.mkfifo(tmp_path / f"pipe{suffix}")
    dialog = open_dialog(qtbot, replay, Query())

    await save(dialog, tmp_path / f"{name}{suffix}")

    assert dialog.message.text().startswith(f"Cannot write {tmp_path / name}{suffix}")
    assert error in dialog.message.text()


# Each option reaches the output, in every format that offers it.

ALL_FORMATS: tuple[FileFormat, ...] = (*Format, REPORT, RECORDING)
Opener = Callable[[], ExportDialog]


@pytest_asyncio.fixture
async def open_on_errors(qtbot: QtBot, tmp_path: Path) -> Opener:
    """Return a function that opens the dialog on a timeline filtered to three errors. The graphs show the second."""
    messages = [
        frame(second, {"type": "error", "data": {"message": f"{name} problem"}})
        for second, name in ((1.2, "early"), (5.2, "middle"), (11.2, "late"))
    ]
    messages.append(frame(6.2, {"type": "peer_change", "data": {"peer_id": "node4", "event_type": "added"}}))
    messages.append(frame(7.2, {"type": "uptime", "data": {"current_uptime": "77h0m0s"}}))
    path = tmp_path / "source.helios"
    write_journal(path, sorted([*scenario(12), *messages], key=lambda observation: observation.received_ns))

    replay = await open_replay(path, ClusterConfig("Test", (), Credentials()))
    visible = TimeWindow(START_NS + 4 * NS, START_NS + 8 * NS)
    return lambda: open_dialog(qtbot, replay, Query(frozenset({RowKind.ERRORS})), visible=visible)


async def saved_text(dialog: ExportDialog, path: Path) -> str:
    await save(dialog, path)
    return text_of(path)


def text_of(path: Path) -> str:
    """Return a file's text, or a recording's messages."""
    if path.suffix != RECORDING.suffix:
        return path.read_text("utf-8")
    with opened(path) as reader:
        return "\n".join(observation.text for _seq, observation in reader.observations())


async def before_and_after(
    open_on_errors: Opener, folder: Path, file_format: FileFormat, option: Callable[[ExportDialog], QAbstractButton]
) -> tuple[str, str]:
    """Return the output with the defaults, and with an option that is clicked after a failed attempt to save."""
    before = await saved_text(open_on_errors(), folder / f"before{file_format.suffix}")

    dialog = open_on_errors()
    await save(dialog, folder / "missing" / f"first{file_format.suffix}")
    assert dialog.isVisible()
    user.click(option(dialog))
    return before, await saved_text(dialog, folder / f"after{file_format.suffix}")


@pytest.mark.parametrize("file_format", ALL_FORMATS, ids=lambda choice: choice.value)
async def test_range_option(open_on_errors: Opener, tmp_path: Path, file_format: FileFormat) -> None:
    before, after = await before_and_after(open_on_errors, tmp_path, file_format, lambda form: form.ranges.button(1))

    problems = ["early problem", "middle problem", "late problem"]
    assert [problem for problem in problems if problem in before] == problems
    assert [problem for problem in problems if problem in after] == ["middle problem"]


@pytest.mark.parametrize("file_format", Format)
async def test_selected_rows_option(qtbot: QtBot, monitor: Monitor, tmp_path: Path, file_format: Format) -> None:
    monitor.log.extend([event(4)])
    view = ViewContext(Navigator(), DARK, TimeStyle.UTC)
    show(view, monitor)
    first, last = (event_row(monitor.log.end - 5 + number, event(number)) for number in (0, 4))
    dialog = ExportDialog(
        view, strict_tasks(), MEMBERSHIP, export_ranges(view, MEMBERSHIP, TimeWindow(), [first, last])
    )
    qtbot.addWidget(dialog, before_close_func=lambda _dialog: dialog.reject())  # qtbot holds it only weakly
    dialog.open()

    user.click(dialog.ranges.buttons()[-1])
    text = await saved_text(dialog, tmp_path / f"rows{file_format.suffix}")

    assert [f"p{number} was added" in text for number in (0, 2, 4)] == [True, False, True]


@pytest.mark.parametrize("file_format", Format)
async def test_filter_option(open_on_errors: Opener, tmp_path: Path, file_format: Format) -> None:
    before, after = await before_and_after(open_on_errors, tmp_path, file_format, lambda form: form.applies_filter)

    row = "node4 was added to the cluster"
    assert before.count(row) == (file_format is Format.MARKDOWN), "only a ticket's summary covers the whole range"
    assert after.count(row) > before.count(row)


@pytest.mark.parametrize("file_format", Format)
async def test_all_messages_option(open_on_errors: Opener, tmp_path: Path, file_format: Format) -> None:
    before, after = await before_and_after(open_on_errors, tmp_path, file_format, lambda form: form.includes_all)

    assert ("commit 12" in before, "commit 12" in after) == (False, True)


@sets_time_zone
@pytest.mark.parametrize("file_format", ALL_FORMATS, ids=lambda choice: choice.value)
async def test_utc_option(open_on_errors: Opener, tmp_path: Path, file_format: FileFormat) -> None:
    with local_zone("JST-9"):
        if file_format in (Format.JSON, Format.EVENTS, RECORDING):
            dialog = open_on_errors()
            assert "19:30:" not in await saved_text(dialog, tmp_path / f"out{file_format.suffix}")
            assert not dialog.is_utc.isEnabled()
            return
        before, after = await before_and_after(open_on_errors, tmp_path, file_format, lambda form: form.is_utc)

    assert ("10:30:05" in before, "19:30:05" in before) == (True, False)
    assert "19:30:05" in after


@pytest.mark.parametrize("file_format", [Format.CSV, Format.JSON, Format.MARKDOWN])
async def test_copy_follows_the_options(open_on_errors: Opener, file_format: Format) -> None:
    dialog = open_on_errors()
    for button in (dialog.formats.buttons[file_format], dialog.ranges.button(1), dialog.applies_filter):
        user.click(button)
    await wait_for_tasks()

    user.click(dialog.copy)
    await wait_for_tasks()

    text = QGuiApplication.clipboard().text()
    assert ("node4 was added" in text, "early problem" in text) == (True, False)


@pytest.mark.parametrize("file_format", ALL_FORMATS, ids=lambda choice: choice.value)
async def test_second_save_after_cancelling(open_on_errors: Opener, tmp_path: Path, file_format: FileFormat) -> None:
    dialog = open_on_errors()
    user.fill(dialog.path, str(tmp_path / "first.csv"))
    await wait_for_tasks()
    with mock.patch.object(export_dialog, "run_with_progress", side_effect=ExportCancelled):
        user.click(dialog.save_button)
        user.click(dialog.cancel)
        await wait_for_tasks()
    assert dialog.isVisible()

    assert "late problem" in await saved_text(dialog, tmp_path / f"second{file_format.suffix}")
    assert not (tmp_path / "first.csv").exists()


@pytest.mark.slow
async def test_preview_does_not_wait_for_what_changed(
    qtbot: QtBot, replay: Replay, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_finish = threading.Event()

    def summary_lines(_history, _notes, _zone, progress):
        progress(0.4)
        may_finish.wait()
        return ["queue: 1 → 9"]

    monkeypatch.setattr("helios_desktop.core.export.exporter.summary_lines", summary_lines)
    dialog = open_dialog(qtbot, replay, Query())
    user.click(dialog.formats.buttons[Format.MARKDOWN])
    try:
        await until(lambda: dialog.preview_note.text().endswith("40%"))
        assert "## Timeline" in preview_of(dialog)
        assert dialog.copy.isEnabled()
    finally:
        may_finish.set()

    await until(lambda: "queue: 1 → 9" in preview_of(dialog))
    assert dialog.preview_note.text().startswith("first ")
