"""Helpers for inspecting directories and recordings."""

import contextlib
import sqlite3
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.reader import JournalReader

FIXTURES: Final = Path(__file__).parents[1] / "fixtures"


def names_in(folder: Path) -> list[str]:
    """Return a sorted directory listing."""
    return sorted(path.name for path in folder.iterdir())


def notes_in(path: Path) -> list[Note]:
    """Return the notes of a recording."""
    with JournalReader(path) as reader:
        return reader.notes()


def observations_in(path: Path) -> int:
    """Return the number of observations in a recording, or 0 if it is not readable yet."""
    try:
        with contextlib.closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as connection:
            return int(connection.execute("SELECT coalesce(sum(last_seq - first_seq + 1), 0) FROM chunk").fetchone()[0])
    except sqlite3.Error:
        return 0
