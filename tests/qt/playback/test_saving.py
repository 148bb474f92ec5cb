"""Saving a recording or a report, completely or in part, with progress and Cancel."""

import asyncio
import itertools
from collections.abc import Callable
from operator import attrgetter
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent, QSettings, Qt, QUrl
from PySide6.QtGui import QDesktopServices
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QFileDialog
from shiboken6 import isValid

from helios_desktop.core.export.formats import Format
from helios_desktop.core.journal.files import CancelledError
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.recordings.saving import estimate_size
from helios_desktop.core.system.atomic_file import ExportCancelled
from helios_desktop.core.system.threads import is_cancelled
from helios_desktop.core.text.formatting import time_text
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.core.timeline.timeline import read_timeline
from helios_desktop.qt.start_page.rows import recent_recordings
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.export_files import OFFERED_FORMATS, RECORDING, save_report
from helios_desktop.qt.timeline.export_ranges import ExportRange, export_ranges
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, FakeCluster
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn
from tests.support.qt.user import answer, choose_action, click, press, wait_for_child
from tests.support.reports import read_page, record
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.spec_server import latency_example
from tests.support.timelines import rows_of
from tests.support.waiting import until


def chosen_in(dialog: ExportDialog) -> str:
    return next(button.text() for button in dialog.ranges.buttons() if button.isChecked())


def dialog_of(window: MainWindow) -> ExportDialog:
    return next(dialog for dialog in window.findChildren(ExportDialog) if dialog.isVisible())


def start_writing(window: MainWindow, command: str, path: Path) -> ExportDialog:
    choose_action(window.commands[command])
    dialog = dialog_of(window)
    dialog.path.setText(str(path))
    dialog.start()
    return dialog


@pytest.mark.slow
async def test_saved_recording_opens(
    window: MainWindow, settings: QSettings, fake: FakeCluster, tmp_path: Path
) -> None:
    press(window, "Ctrl+S")
    dialog = dialog_of(window)
    assert chosen_in(dialog) == "All time"
    await until(lambda: dialog.size_note.text().startswith("About "))
    assert dialog.path.text().endswith(".helios")
    target = tmp_path / "saved.helios"
    dialog.path.setText(str(target))
    click(dialog.save_button)
    assert dialog.is_writing
    await until(lambda: window.panels.banner.text.startswith("Saved "))
    assert not window.panels.banner.open_file.isVisible()
    assert [recording.path for recording in recent_recordings(settings)] == [target]
    assert settings.value("export/format") is None, "Ctrl+S does not change the format that Export… suggests"
    assert estimate_size(tmp_path / "demo.journal", TimeWindow()) == pytest.approx(target.stat().st_size, rel=0.5)
    replay = await open_replay(target, fake.monitor.config)
    window.view.navigator.open_file(replay)
    assert "[DEMO RECORDING]" in window.windowTitle()


@pytest.mark.slow
async def test_open_dialog_starts_in_save_directory(window: MainWindow, tmp_path: Path) -> None:
    async def folder_to_open() -> Path:
        choose_action(window.commands["recording.open"])
        picker = await wait_for_child(window, QFileDialog)
        folder = Path(picker.directory().absolutePath())
        picker.reject()
        await until(lambda: not window.playback_controller._is_opening)
        return folder

    first = await folder_to_open()
    choose_action(window.commands["recording.save"])
    assert Path(dialog_of(window).path.text()).parent == first
    dialog_of(window).reject()
    (other := tmp_path / "other").mkdir()
    start_writing(window, "recording.save", other / "saved.helios")
    await until(lambda: window.panels.banner.text.startswith("Saved "))
    assert await folder_to_open() == other


async def test_format_changes_neither_range_nor_layout(window: MainWindow) -> None:
    window.panels.timeline.header.chips.choose(RowKind.ELECTIONS)
    press(window, "Ctrl+E")
    dialog = dialog_of(window)
    click(dialog.ranges.button(1))
    await until(dialog.preview.toPlainText)
    layout = dialog.size(), dialog.path.geometry()
    assert [button.text() for button in dialog.formats.buttons.values()] == [
        "CSV",
        "JSON",
        "Markdown",
        "HTML report",
        "Recording",
    ]

    for name, file_format in OFFERED_FORMATS.items():
        click(dialog.formats.buttons[name])
        QApplication.sendPostedEvents(None, QEvent.Type.LayoutRequest)
        assert chosen_in(dialog) == "Visible range"
        assert dialog.path.text().endswith(file_format.suffix)
        assert (dialog.size(), dialog.path.geometry()) == layout
        for widget in (dialog.applies_filter, dialog.includes_all, dialog.preview, dialog.copy):
            assert widget.isVisible() is isinstance(file_format, Format)
    dialog.reject()


@pytest.mark.slow
async def test_selected_range_is_the_default(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    window.panels.charts.range.select(fake.now_s - 20, fake.now_s - 10)
    range_ns = ensure_drawn(window.panels.charts).visible_ns()
    choose_action(window.commands["recording.save"])
    dialog = dialog_of(window)
    assert chosen_in(dialog) == "Visible range"
    dialog.path.setText(str(tmp_path / "part.helios"))
    dialog.start()
    await until(lambda: not dialog.is_writing)
    with JournalReader(tmp_path / "part.helios") as part, JournalReader(tmp_path / "demo.journal") as journal:
        extent = part.extent()
        all_there_is = journal.extent()
    assert extent.first_ns is not None
    assert extent.last_ns is not None
    assert range_ns[0] <= extent.first_ns <= extent.last_ns < range_ns[1]
    assert 0 < extent.observations < all_there_is.observations


@pytest.mark.slow
async def test_a_report_is_one_page(window: MainWindow, tmp_path: Path) -> None:
    start_writing(window, "recording.report", tmp_path / "report.html")
    await until(lambda: window.panels.banner.text.startswith("Report saved"))
    assert (tmp_path / "report.html").read_bytes().lower().startswith(b"<!doctype html>")
    assert not any(child.isVisible() for child in window.findChildren(ExportDialog))
    click(window.panels.banner.dismiss)
    assert "Report saved" not in window.panels.banner.text


@pytest.mark.slow
async def test_cancel_stops_saving_and_leaves_no_file(
    window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:

    def slow_save(*_args: object, **_more: object) -> None:
        while not is_cancelled.get()():
            pass
        raise CancelledError

    monkeypatch.setattr("helios_desktop.qt.timeline.export_files.save", slow_save)
    dialog = start_writing(window, "recording.save", tmp_path / "x.helios")
    await asyncio.sleep(0)
    assert not dialog.save_button.isEnabled()
    assert dialog.progress.isVisible()
    QTest.keyClick(dialog, Qt.Key.Key_Escape)
    assert dialog.isVisible()
    await until(lambda: not dialog.is_writing)
    assert dialog.message.text() == "Cancelled; no file was written."
    click(dialog.cancel)
    assert not any(child.isVisible() for child in window.findChildren(ExportDialog))


@pytest.mark.slow
async def test_a_window_that_closes_ends_its_export_first(
    window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    finished_paths: list[Path] = []

    def slow_export(path: Path, *_more: object, progress: Callable[[float], None]) -> int:
        while not is_cancelled.get()():
            progress(0.5)
        finished_paths.append(path)
        raise ExportCancelled

    monkeypatch.setattr("helios_desktop.qt.timeline.export_files.write_export", slow_export)
    dialog = window.panels.timeline.open_export()
    assert dialog is not None
    dialog.path.setText(str(tmp_path / "x.jsonl"))
    dialog.start()
    await until(lambda: dialog.progress.value() > 0)
    window.close()
    await window.shut_down()
    assert finished_paths == [tmp_path / "x.jsonl"]


@pytest.mark.slow
async def test_journal_cannot_be_overwritten(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    link = tmp_path / "link.helios"
    link.hardlink_to(str(fake.monitor.recording_path))
    choose_action(window.commands["recording.save"])
    dialog = dialog_of(window)
    dialog.path.setText(str(link))
    assert dialog.message.text() == "This file already exists."
    dialog.start()
    answer(dialog, "Replace")
    await until(lambda: not dialog.is_writing)
    assert dialog.message.text().endswith(" is the source recording. Choose another file name.")
    dialog.path.setText("")
    dialog.start()
    assert dialog.message.text() == "Enter a file name."
    dialog.reject()


@pytest.mark.slow
async def test_saving_needs_a_recording(window: MainWindow) -> None:
    show(window.view, FakeCluster().monitor)
    assert not any(window.commands[name].isEnabled() for name in ("recording.save", "recording.report", "notes.list"))
    press(window, "Ctrl+E")
    dialog = dialog_of(window)
    click(dialog.formats.buttons[RECORDING.value])
    assert dialog.format_note.text().startswith("Nothing is recorded")
    assert not dialog.save_button.isEnabled()
    dialog.reject()


async def test_report_is_about_the_shown_incident_and_can_be_opened(
    window: MainWindow, fake: FakeCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    urls: list[QUrl] = []
    monkeypatch.setattr(QDesktopServices, "openUrl", urls.append)
    *_earlier, incident = (event.body for event in fake.monitor.log.events(0) if isinstance(event.body, Incident))
    window.view.navigator.open_incident(incident)
    await until(lambda: window.view.description is not None)
    choose_action(window.commands["recording.report"])
    dialog = dialog_of(window)
    assert chosen_in(dialog) == "This incident"
    dialog.path.setText(str(tmp_path / "report.html"))
    dialog.start()
    banner = window.panels.banner
    await until(banner.open_file.isVisible)
    assert "<h1>node1 was not responding" in (tmp_path / "report.html").read_text("utf-8")
    click(banner.open_file)
    assert [url.toLocalFile() for url in urls] == [str(tmp_path / "report.html")]
    assert banner.text.startswith("Cannot open ")


@pytest.mark.slow
async def test_report_shows_its_progress_and_can_be_cancelled(
    window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.core.export.report.render", lambda *_values: itertools.repeat(""))
    dialog = start_writing(window, "recording.report", tmp_path / "endless.html")
    await until(lambda: dialog.progress.maximum() / 2 < dialog.progress.value() < dialog.progress.maximum())
    click(dialog.cancel)
    await until(lambda: not dialog.is_writing)
    assert dialog.message.text() == "Cancelled; no file was written."
    assert not (tmp_path / "endless.html").exists()


@pytest.mark.slow
async def test_dialog_that_writes_does_not_cancel_a_logout(
    window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.core.export.report.render", lambda *_values: itertools.repeat(""))
    dialog = start_writing(window, "recording.report", tmp_path / "endless.html")
    assert dialog.close()
    QApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)
    assert isValid(dialog)
    await until(lambda: not dialog.is_writing)
    QApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)
    assert not isValid(dialog)
    assert not (tmp_path / "endless.html").exists()


@pytest.mark.slow
async def test_report_offers_the_last_incident(window: MainWindow) -> None:
    await until(lambda: bool(window.view.periods))
    choose_action(window.commands["recording.report"])
    assert [button.text() for button in dialog_of(window).ranges.buttons()] == [
        "All time",
        "Visible range",
        "Last incident",
    ]


@pytest.mark.slow
async def test_range_around_an_incident_does_not_end_in_the_future(window: MainWindow, fake: FakeCluster) -> None:
    view = window.view
    *_earlier, incident = (event.body for event in fake.monitor.log.events(0) if isinstance(event.body, Incident))
    view.navigator.open_incident(incident)
    await until(lambda: view.description is not None)
    assert view.description is not None
    assert view.description.range_ns[1] > view.end_ns + NS

    choose_action(window.commands["recording.report"])
    detail = dialog_of(window).ranges.buttons()[-1].accessibleDescription()
    assert f"to {time_text(view.end_ns, view.times)}" in detail


async def test_report_is_about_the_chosen_spike(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    driver = SpecDriver()
    for latency_ms in [*[2.5] * 6, 900, 900, *[2.5] * 3, 80, 80, *[2.5] * 3]:
        driver.frame(GATEWAY, "latency", latency_example(latency_ms))
        driver.run(5)
    source = record(tmp_path / "spikes.helios", driver.observations)
    with JournalReader(source) as reader:
        _higher, lower = sorted((row for row in rows_of(read_timeline(reader)) if row.spike), key=attrgetter("at_ns"))
    window.view.navigator.open_file(await open_replay(source, fake.monitor.config))
    window.view.navigator.open_row(lower)
    ranges, default = export_ranges(window.view, Query(), TimeWindow())

    def title(time_range: ExportRange) -> str:
        save_report(source, time_range, None, tmp_path / "report.html", lambda _done: None)
        return read_page((tmp_path / "report.html").read_text("utf-8")).one("h1").text

    assert "Latency spike: 80 ms" in title(default)
    assert "Latency spike: 900 ms" in title(ranges[0])
