"""Saving, editing and deleting notes, either through the journal's recorder or directly in a file."""

import sqlite3
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.journal import appender
from helios_desktop.core.journal.appender import add_note, remove_note
from helios_desktop.core.journal.database import create_recording, open_journal
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.notes import MAX_CHARACTERS, Note, PutNote, RemoveNote, new_note, sanitize_text
from helios_desktop.core.journal.writer import Writer
from tests.core.journal.stream import NS, START_NS
from tests.support.files import notes_in


@pytest.fixture
def recording(tmp_path: Path) -> Path:
    path = tmp_path / "some.helios"
    create_recording(path).close()
    return path


def test_notes_are_read_in_order_of_time(recording: Path) -> None:
    on_range = new_note("odd", START_NS + 9 * NS, START_NS + 2 * NS, until_ns=START_NS + 3 * NS)
    on_event = new_note("", START_NS + 10 * NS, START_NS + NS, event=77)
    on_instant = new_note("here it began", START_NS + 11 * NS, START_NS)
    for note in (on_range, on_event, on_instant):
        add_note(recording, note)
    assert notes_in(recording) == [on_instant, on_event, on_range]
    assert [path.name for path in recording.parent.iterdir()] == ["some.helios"]


def test_note_is_replaced_by_id_and_deleted(recording: Path) -> None:
    note = new_note("first", START_NS, START_NS)
    add_note(recording, note)
    edited_note = Note(note.id, note.at_ns, None, None, "second", START_NS + NS)
    add_note(recording, edited_note)
    assert notes_in(recording) == [edited_note]
    remove_note(recording, note.id)
    assert notes_in(recording) == []


def test_recorder_writes_notes_in_order(tmp_path: Path) -> None:
    path = tmp_path / "some.journal"
    first_note = new_note("one", START_NS, START_NS)
    two = new_note("two", START_NS + NS, START_NS)
    with closing(open_journal(path)) as connection:
        Writer(connection).write([PutNote(first_note), PutNote(two), RemoveNote(first_note.id)])
    assert notes_in(path) == [two]


def test_note_in_a_file_that_cannot_be_written_is_an_error(recording: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(appender, "BUSY_TIMEOUT_S", 0.01)
    with closing(sqlite3.connect(recording)) as other:
        other.execute("BEGIN EXCLUSIVE")
        other.execute("ROLLBACK")
        other.execute("BEGIN IMMEDIATE")
        with pytest.raises(RecordingError) as raised:
            add_note(recording, new_note("lost", START_NS, START_NS))
    assert str(raised.value) == (
        f"Note not saved in {recording}: another program has locked the file. "
        "Save a copy of the recording in a writable folder."
    )
    assert notes_in(recording) == []


def test_note_in_a_read_only_file_is_an_error(recording: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def connect_to_read(address: str, *, uri: bool, timeout: float) -> sqlite3.Connection:
        # Like a read-only disk, which permissions cannot simulate for root.
        return sqlite3.connect(address.replace("mode=rw", "mode=ro"), uri=uri, timeout=timeout)

    monkeypatch.setattr(appender, "sqlite3", SimpleNamespace(connect=connect_to_read))
    with pytest.raises(RecordingError, match=r"the disk is read-only\. Save a copy"):
        add_note(recording, new_note("lost", START_NS, START_NS))


def test_note_in_a_foreign_file_is_an_error(tmp_path: Path) -> None:
    path = tmp_path / "letter.txt"
    path.write_text("Dear reader, this is not a database.")
    with pytest.raises(RecordingError, match="not a Helios Desktop recording"):
        add_note(path, new_note("lost", START_NS, START_NS))
    with pytest.raises(RecordingError, match="not found"):
        remove_note(tmp_path / "gone.helios", 1)
    assert [path.name for path in tmp_path.iterdir()] == ["letter.txt"]


@given(st.text(st.characters(exclude_categories=())))
def test_note_text_is_sanitized_and_truncated(text: str) -> None:
    tidy = sanitize_text(text)
    assert len(tidy) <= MAX_CHARACTERS
    assert all(item in "\n\t" or item.isprintable() or item.isspace() or ord(item) > 0xA0 for item in tidy)
    assert not set(tidy) & set("\x00\x1b\x85\u2028\u202e\u2066\u200f")
    tidy.encode()
    assert sanitize_text(tidy) == tidy


def test_long_note_is_cut_and_keeps_line_breaks() -> None:
    assert sanitize_text("  a\r\nb\tc\rd ") == "a\nb\tc\nd"
    assert sanitize_text("x" * (MAX_CHARACTERS + 1)) == "x" * (MAX_CHARACTERS - 1) + "…"
