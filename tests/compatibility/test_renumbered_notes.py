"""Recordings up to 0.13.0 have no `subscribe` events. Reanalyzing adds them, which renumbers the later events."""

import lzma
from contextlib import closing
from pathlib import Path
from sqlite3 import connect

import pytest

from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.notes import new_note, put
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.recordings.note_links import noted_events
from helios_desktop.core.recordings.saving import rebuild
from tests.compatibility.releases import RELEASES


@pytest.mark.slow
def test_notes_stay_on_their_events(tmp_path: Path) -> None:
    old = tmp_path / "old.helios"
    old.write_bytes(lzma.decompress((RELEASES / "0.13.0/demo.helios.xz").read_bytes()))
    with opened(old) as reader:
        events = list(Search(reader, EventFilter(types=frozenset({"subscribe", "state_change", "status"}))).stored())
    assert {event.type for event in events} == {"state_change", "status"}
    noted = [event for event in events if event.type == "state_change"] + events[-3:]
    with closing(connect(old)) as connection, connection:
        connection.execute("DELETE FROM note")
        for place, event in enumerate(noted, 1):
            put(connection, new_note(str(event.id), place * 1_000, event.at_ns, event=event.id))

    rebuild(old, tmp_path / "new.helios", 0)

    with opened(tmp_path / "new.helios") as reader:
        new_events = noted_events(reader)
        found = {int(note.text): new_events[note.event] for note in reader.notes() if note.event is not None}
    assert any(number != event.id for number, event in found.items())
    assert {number: (event.type, event.node, event.raw) for number, event in found.items()} == {
        event.id: (event.type, event.node, event.raw) for event in noted
    }
