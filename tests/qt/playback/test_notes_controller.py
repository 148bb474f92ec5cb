"""Notes: on an event, an instant or a range, in a live journal and in a recording."""

from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QLabel

from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.playback.notes_controller import NoteDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.files import notes_in
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn
from tests.support.qt.steps import click_event
from tests.support.qt.user import click, click_row, press, wait_for_child
from tests.support.recordings import events_of, record_failover
from tests.support.reducer_driver import STOPPED
from tests.support.waiting import until

pytestmark = pytest.mark.slow


def journal_of(fake: FakeCluster) -> Path:
    assert fake.monitor.recording_path is not None
    return fake.monitor.recording_path


async def noted(window: MainWindow, text: str) -> None:
    """Press B, and save the note with this text."""
    window.activateWindow()  # which the offscreen platform does not do by itself when a dialog closes
    await until(window.isActiveWindow)
    press(window, "Ctrl+B")
    dialog = await wait_for_child(window, NoteDialog)
    dialog.edit.setPlainText(text)
    QTest.keyClick(dialog.edit, Qt.Key.Key_Return)
    await until(lambda: not dialog.isVisible())


async def test_note_at_current_time(window: MainWindow, fake: FakeCluster) -> None:
    await noted(window, "")
    await until(lambda: len(notes_in(journal_of(fake))) == 1)
    (note,) = notes_in(journal_of(fake))
    assert note.at_ns == fake.now_ns
    assert note.until_ns is None
    assert note.event is None
    assert note.text == ""


async def test_note_at_current_time_with_open_incident(window: MainWindow, fake: FakeCluster) -> None:
    for _period in range(4):
        fake.wait(5)
        fake.frame("node1", "error", STOPPED)
        fake.tick()
    window.view.navigator.open_incident(fake.monitor.state.open_incidents[0])
    await until(lambda: window.view.description is not None)

    await noted(window, "Paged.")
    await until(lambda: len(notes_in(journal_of(fake))) == 1)
    (note,) = notes_in(journal_of(fake))
    assert (note.at_ns, note.until_ns) == (fake.now_ns, None)


async def test_note_on_the_selected_event_at_its_time(window: MainWindow, fake: FakeCluster) -> None:
    (number,) = events_of(journal_of(fake), "leader_lost")
    await click_event(window, number)
    press(window, "Ctrl+B")
    dialog = await wait_for_child(window, NoteDialog)
    assert "node1" in dialog.on.text()
    dialog.edit.setPlainText("Here\nit began")
    click(dialog.save)
    await until(lambda: len(notes_in(journal_of(fake))) == 1)
    (note,) = notes_in(journal_of(fake))
    assert note.at_ns == fake.monitor.log[number].at_ns
    assert note.event == number
    assert note.text == "Here\nit began"


async def test_note_on_the_selected_range(window: MainWindow, fake: FakeCluster) -> None:
    window.panels.charts.range.select(fake.now_s - 20, fake.now_s - 10)
    range_ns = ensure_drawn(window.panels.charts).visible_ns()
    await noted(window, "all of it")
    await until(lambda: len(notes_in(journal_of(fake))) == 1)
    (note,) = notes_in(journal_of(fake))
    assert (note.at_ns, note.until_ns) == range_ns
    assert note.event is None


async def test_recording_note_does_not_affect_live_journal(
    window: MainWindow, fake: FakeCluster, tmp_path: Path
) -> None:
    other = await record_failover(tmp_path / "other.journal")
    await other.monitor.close_recording()
    replay = await open_replay(tmp_path / "other.journal", other.monitor.config)
    window.view.navigator.open_file(replay)
    await noted(window, "in the recording")
    await until(lambda: len(notes_in(tmp_path / "other.journal")) == 1)
    assert notes_in(tmp_path / "other.journal")[0].at_ns == replay.now_ns()
    assert notes_in(journal_of(fake)) == []


async def test_cancel_saves_no_note(window: MainWindow, fake: FakeCluster) -> None:
    press(window, "Ctrl+B")
    dialog = await wait_for_child(window, NoteDialog)
    dialog.reject()
    await until(lambda: not window.findChildren(NoteDialog))
    await noted(window, "second")
    await until(lambda: len(notes_in(journal_of(fake))) == 1)


async def test_notes_are_listed_edited_removed_and_opened(window: MainWindow, fake: FakeCluster) -> None:
    (number,) = events_of(journal_of(fake), "leader_lost")
    await click_event(window, number)
    await noted(window, "lost")
    window.playback_controller.notes_controller.show_list()
    notes = window.playback_controller.notes_controller.list
    await until(lambda: len(notes.model.rows) == 1)
    assert notes.model.data(notes.model.index(0, 1)) == "lost"
    assert "node1" in str(notes.model.data(notes.model.index(0, 2)))
    click_row(notes.table, notes.model.index(0, 0))
    click(notes.edit)
    dialog = await wait_for_child(window, NoteDialog)
    assert dialog.text == "lost"
    dialog.edit.setPlainText("lost for good")
    dialog.accept()
    await until(lambda: [note.text for note in notes.model.rows] == ["lost for good"])
    assert len(notes_in(journal_of(fake))) == 1
    QTest.keyClick(notes.table, Qt.Key.Key_Return)
    assert window.view.navigator.selected_ns == notes.model.rows[0].at_ns
    click(notes.remove)
    await until(lambda: notes.model.rows == [])
    assert notes_in(journal_of(fake)) == []
    assert "No notes yet" in notes.whole.text()


async def test_note_is_on_the_graphs_of_its_cluster_only(window: MainWindow) -> None:
    await noted(window, "the lease expired")
    charts = window.panels.charts
    await until(lambda: [note.text for note in charts.notes] == ["the lease expired"])
    show(window.view, FakeCluster().monitor)
    assert not charts.notes


async def test_notes_need_a_recording(window: MainWindow) -> None:
    show(window.view, FakeCluster().monitor)
    press(window, "Ctrl+B")
    await until(window.panels.banner.isVisible)
    assert "nothing is recorded" in window.panels.banner.text


async def test_notes_of_the_previous_cluster_are_not_shown(window: MainWindow) -> None:
    await noted(window, "the lease expired")
    notes = window.playback_controller.notes_controller.list.model
    graphs = window.panels.charts
    window.playback_controller.notes_controller.show_list()
    await until(lambda: bool(notes.rows and graphs.notes))
    show(window.view, FakeCluster().monitor)
    assert notes.rows == []
    assert graphs.notes == ()


async def test_text_is_kept_if_a_note_cannot_be_written(
    window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = await record_failover(tmp_path / "other.journal")
    await other.monitor.close_recording()
    window.view.navigator.open_file(await open_replay(tmp_path / "other.journal", other.monitor.config))

    def refuse(path: Path, _note: Note) -> None:
        raise RecordingError(f"The note was not kept in {path}.")

    monkeypatch.setattr("helios_desktop.qt.playback.notes_controller.add_note", refuse)
    await noted(window, "the lease expired")
    retry_dialog = await wait_for_child(window, NoteDialog)
    assert retry_dialog.text == "the lease expired"
    assert any("The note was not kept" in label.text() for label in retry_dialog.findChildren(QLabel))
    monkeypatch.undo()
    retry_dialog.accept()
    await until(lambda: [note.text for note in notes_in(tmp_path / "other.journal")] == ["the lease expired"])
