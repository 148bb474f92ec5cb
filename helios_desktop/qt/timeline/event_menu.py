"""What can be done with the selected events: filter by them, and copy them as text, JSON, raw message or command."""

import shlex
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace
from PySide6.QtCore import QItemSelectionModel
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QMenu, QWidget

from helios_desktop.core.export.event_json import event_record
from helios_desktop.core.export.events_file import json_line
from helios_desktop.core.journal.events import JournalRow
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import count_text, plain_numbers
from helios_desktop.core.model.observation import as_quoted
from helios_desktop.core.model.timestamps import format_timestamp
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data, needs_history
from helios_desktop.qt.commands.commands import shown_keys
from helios_desktop.qt.timeline.event_model import TimelineModel

MAX_COPIED: Final = 2_000
"""Maximum number of events for the clipboard. The window waits while they are read."""


class EventCopier:
    """Copies the selected rows of `model` in their order, or calls `say` with the reason why that is impossible.

    `history` returns the file with the events, None if there is none.
    """

    def __init__(
        self,
        model: TimelineModel,
        selection: QItemSelectionModel,
        history: Callable[[], Path | None],
        say: Callable[[str], None],
    ) -> None:
        self.model = model
        self._selection = selection
        self._history = history
        self._say = say

    def create_actions(self) -> tuple[Action, ...]:
        """Return the copy commands of the main menu."""
        return (
            Action(
                "timeline.copy_json",
                "Copy the selected rows as &JSON",
                self.json,
                MenuSection.EVENTS,
                tip="One JSON object per line, with all details of the event",
                needs=needs_data,
            ),
            Action(
                "timeline.copy_command",
                "&Copy the selected rows as a command",
                self.command,
                MenuSection.EVENTS,
                tip="The command that prints these events in a terminal",
                needs=needs_history,
            ),
        )

    def text(self) -> None:
        """Copy the rows as text."""
        self._copy(plain_numbers(self.model.line(row)) for row in self._rows())

    def json(self) -> None:
        """Copy all details of each event, one JSON object per line."""
        self._copy(json_line(event_record(event)).rstrip("\n") for event in self._events())

    def raw(self) -> None:
        """Copy the raw messages."""
        self._copy(filter(None, (as_quoted(event.observation, {}).text for event in self._events())))

    def command(self) -> None:
        """Copy the command that prints the same events in a terminal."""
        path = self._history()
        if path is None:
            self._say("Cannot copy a command: nothing is recorded for this cluster.")
            return
        numbers = self._numbers()
        rows = [row for number in numbers if (row := self.model.cache.row(number, lambda: numbers)) is not None]
        self._copy([command_line(path, rows)] if rows else [])

    def _events(self) -> Iterable[Event]:
        found = (self.model.cache.event(number) for number in self._numbers())
        return (event for event in found if event is not None)

    def _numbers(self) -> list[int]:
        runs = [self.model.rows.run_at(row).tolist() for row in self._rows()]
        return self._within_limit([number for run in runs for number in run])

    def _rows(self) -> list[int]:
        selected = self._selection.selection()
        if not selected.count():
            self._say("Nothing to copy: select a row first.")
        ranges = sorted((selected.at(at).top(), selected.at(at).bottom()) for at in range(selected.count()))
        return self._within_limit([row for top, bottom in ranges for row in range(top, bottom + 1)])

    def _within_limit(self, found: list[int]) -> list[int]:
        if len(found) <= MAX_COPIED:
            return found
        self._say(
            f"{count_text(len(found))} events are too many for the clipboard (maximum {count_text(MAX_COPIED)}). "
            "Use Export… instead."
        )
        return []

    def _copy(self, lines: Iterable[str]) -> None:
        text = "\n".join(lines)
        if text:
            QGuiApplication.clipboard().setText(text)


def filter_choices(event_filter: EventFilter, event: JournalRow) -> list[tuple[str, EventFilter]]:
    """Return the filters that a right click on an event offers, with their names."""
    choices = []
    if event.node:
        node = frozenset({event.node})
        choices += [
            (f"Only {event.node}", replace(event_filter, nodes=node)),
            (f"Not {event.node}", replace(event_filter, hidden_nodes=event_filter.hidden_nodes | node)),
        ]
    types = frozenset({event.type})
    choices += [
        (f"Only {event.type}", replace(event_filter, types=types, hidden_types=frozenset())),
        (f"Not {event.type}", replace(event_filter, hidden_types=event_filter.hidden_types | types)),
    ]
    if event.observer and event.observer != event.node:
        source = frozenset({event.observer})
        choices.append((f"Only from {event.observer}", replace(event_filter, observers=source)))
    return [
        *choices,
        ("Since here", replace(event_filter, since_ns=event.at_ns)),
        ("Until here", replace(event_filter, until_ns=event.at_ns + 1)),
    ]


def event_menu(
    row: int,
    copier: EventCopier,
    event_filter: EventFilter,
    choose: Callable[[EventFilter], None],
    toggle: Callable[[int], None],
    parent: QWidget,
) -> QMenu:
    """Return what a right click on an event offers; empty if the event was deleted. `toggle` groups repeats."""
    model = copier.model
    menu = QMenu(parent)
    menu.aboutToHide.connect(menu.deleteLater)
    event = model.row_at(row)
    if event is None:
        return menu
    for text, other in filter_choices(event_filter, event):
        menu.addAction(text.replace("&", "&&"), partial(choose, other))
    if event_filter != EventFilter():
        menu.addAction("Clear the filter", partial(choose, EventFilter()))
    menu.addSeparator()
    count, number = model.count_at(row), model.number_at(row)

    def toggle_row() -> None:
        # Rows can be added or removed while the menu is open.
        place = model.row_of(number)
        if place is not None:
            toggle(place)

    if count > 1:
        menu.addAction(f"Expand {count_text(count)}", toggle_row)
    elif model.rows.is_expanded(row):
        menu.addAction("Group repeats", toggle_row)
    menu.addAction("Copy as text\t" + shown_keys("Ctrl+C"), copier.text)
    menu.addAction("Copy as JSON", copier.json)
    menu.addAction("Copy raw message", copier.raw)
    menu.addAction("Copy as command", copier.command)
    return menu


def command_line(path: Path, rows: Sequence[JournalRow]) -> str:
    """Return `helios-desktop tail` with the times, types and nodes of one or more rows."""
    since_ns, until_ns = min(row.at_ns for row in rows), max(row.at_ns for row in rows) + 1
    words = ["helios-desktop", "tail", str(path)]
    words += ["--since", format_timestamp(since_ns), "--until", format_timestamp(until_ns)]
    words += ["--type", ",".join(sorted({row.type for row in rows}))]
    nodes = {row.node for row in rows}
    # Events without a node cannot be selected by node.
    if "" not in nodes:
        words += ["--node", ",".join(sorted(nodes))]
    return shlex.join(words)
