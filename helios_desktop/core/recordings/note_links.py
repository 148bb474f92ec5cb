"""Keep notes on their events when a recording is rebuilt, which can renumber the events."""

from collections.abc import Mapping

from msgspec.structs import replace

from helios_desktop.core.journal.events import StoredEvent
from helios_desktop.core.journal.files import NewFile
from helios_desktop.core.journal.notes import put
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event_filter import EventFilter


def noted_events(reader: JournalReader) -> Mapping[int, StoredEvent]:
    """Return the events that have notes, by number."""
    return reader.rows(note.event for note in reader.notes() if note.event is not None)


def reattach_notes(new: NewFile, old_events: Mapping[int, StoredEvent]) -> None:
    """Point each note at its event's new number. If the event no longer exists, the note keeps only its time.

    Args:
        new: The rebuilt recording, whose notes still have the old numbers.
        old_events: The `noted_events` of the original.
    """
    with JournalReader(new.path) as reader, reader.snapshot():
        notes = reader.notes()
        numbers = {number: _new_number(reader, old) for number, old in old_events.items()}
    with new.connection:
        for note in notes:
            if note.event is not None:
                put(new.connection, replace(note, event=numbers.get(note.event)))


def _new_number(reader: JournalReader, old: StoredEvent) -> int | None:
    """Find an event in the rebuilt recording. Its wording may have changed, so that only breaks ties."""
    same_time = EventFilter(since_ns=old.at_ns, until_ns=old.at_ns + 1, types=frozenset({old.type}))
    candidates = [new for new in Search(reader, same_time).stored() if new.observer == old.observer]

    def likeness(new: StoredEvent) -> tuple[bool, ...]:
        return new.raw == old.raw, new.node == old.node, new.summary == old.summary, new.seq == old.seq

    return max(candidates, key=likeness).id if candidates else None
