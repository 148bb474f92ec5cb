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
from helios_desktop.core.model.timestamps import format_timestamp
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data, needs_history
from helios_desktop.qt.commands.commands import shown_keys
from helios_desktop.qt.timeline.event_model import TimelineModel

MOST: Final = 2_000
"""Events that can be read while the window waits."""


class Copying:
    """Copies the selected rows of `model` in their order, or calls `say` with the reason why that is impossible.

    `history` returns the file with the events, None if there is none.
    """

    def __init__(
        self,
        model: TimelineModel,
        chosen: QItemSelectionModel,
        history: Callable[[], Path | None],
        say: Callable[[str], None],
    ) -> None:
        self.model = model
        self._chosen = chosen
        self._history = history
        self._say = say

    def create_actions(self) -> tuple[Action, ...]:
        """Return the commands without a key in the list."""
        json, command = "Copy the selected rows as &JSON", "&Copy the selected rows as a command"
        record, written = (
            "One JSON object per line, with all details of the event",
            "The command that prints these events in a terminal",
        )
        return (
            Action("timeline.copy_json", json, self.json, MenuSection.EVENTS, tip=record, needs=needs_data),
            Action(
                "timeline.copy_command", command, self.command, MenuSection.EVENTS, tip=written, needs=needs_history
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
        self._copy(event.observation.text for event in self._events() if event.observation.text)

    def command(self) -> None:
        """Copy the command that prints the same events in a terminal."""
        path = self._history()
        if path is None:
            self._say("Cannot copy a command: nothing is recorded for this cluster.")
            return
        numbers = self._numbers()
        rows = [row for one in numbers if (row := self.model.cache.row(one, lambda: numbers)) is not None]
        self._copy([command_line(path, rows)] if rows else [])

    def _events(self) -> Iterable[Event]:
        found = (self.model.cache.event(number) for number in self._numbers())
        return (event for event in found if event is not None)

    def _numbers(self) -> list[int]:
        runs = [self.model.rows.run_at(row).tolist() for row in self._rows()]
        return self._few([number for run in runs for number in run])

    def _rows(self) -> list[int]:
        chosen = self._chosen.selection()
        if not chosen.count():
            self._say("Nothing to copy: select a row first.")
        ranges = sorted((chosen.at(place).top(), chosen.at(place).bottom()) for place in range(chosen.count()))
        return self._few([row for top, bottom in ranges for row in range(top, bottom + 1)])

    def _few(self, found: list[int]) -> list[int]:
        if len(found) <= MOST:
            return found
        sentence = (
            f"{count_text(len(found))} events are too many for the clipboard (maximum {count_text(MOST)}). "
            "Use Export… instead."
        )
        self._say(sentence)
        return []

    def _copy(self, lines: Iterable[str]) -> None:
        text = "\n".join(lines)
        if text:
            QGuiApplication.clipboard().setText(text)


def filter_choices(chosen: EventFilter, event: JournalRow) -> list[tuple[str, EventFilter]]:
    """Return the filters that a right click on an event offers, with their names."""
    only, but = "Only {value}", "Not {value}"
    choices = []
    if event.node:
        node = frozenset({event.node})
        choices += [
            (only.format(value=event.node), replace(chosen, nodes=node)),
            (but.format(value=event.node), replace(chosen, hidden_nodes=chosen.hidden_nodes | node)),
        ]
    alone = frozenset({event.type})
    choices += [
        (only.format(value=event.type), replace(chosen, types=alone, hidden_types=frozenset())),
        (but.format(value=event.type), replace(chosen, hidden_types=chosen.hidden_types | alone)),
    ]
    if event.observer and event.observer != event.node:
        source = frozenset({event.observer})
        choices.append((f"Only from {event.observer}", replace(chosen, observers=source)))
    return [
        *choices,
        ("Since here", replace(chosen, since_ns=event.at_ns)),
        ("Until here", replace(chosen, until_ns=event.at_ns + 1)),
    ]


def event_menu(
    row: int,
    copying: Copying,
    chosen: EventFilter,
    choose: Callable[[EventFilter], None],
    toggle: Callable[[int], None],
    parent: QWidget,
) -> QMenu:
    """Return what a right click on an event offers; empty if the event was deleted. `toggle` groups repeats."""
    model = copying.model
    menu = QMenu(parent)
    menu.aboutToHide.connect(menu.deleteLater)
    event = model.row_at(row)
    if event is None:
        return menu
    for text, other in filter_choices(chosen, event):
        menu.addAction(text.replace("&", "&&"), partial(choose, other))
    if chosen != EventFilter():
        menu.addAction("Clear the filter", partial(choose, EventFilter()))
    menu.addSeparator()
    count, number = model.count_at(row), model.number_at(row)

    def toggle_row() -> None:
        # Rows can be added or removed while the menu is open.
        place = model.row_of(number)
        if place is not None:
            toggle(place)

    if count > 1:
        menu.addAction((f"Expand {count_text(count)}"), toggle_row)
    elif model.rows.is_unfolded(row):
        menu.addAction("Group repeats", toggle_row)
    menu.addAction("Copy as text" + "\t" + shown_keys("Ctrl+C"), copying.text)
    menu.addAction("Copy as JSON", copying.json)
    menu.addAction("Copy raw message", copying.raw)
    menu.addAction("Copy as command", copying.command)
    return menu


def command_line(path: Path, rows: Sequence[JournalRow]) -> str:
    """Return `helios-desktop tail` with the times, types and nodes of the rows, at least one."""
    since_ns, until_ns = min(row.at_ns for row in rows), max(row.at_ns for row in rows) + 1
    words = ["helios-desktop", "tail", str(path)]
    words += ["--since", format_timestamp(since_ns), "--until", format_timestamp(until_ns)]
    words += ["--type", ",".join(sorted({row.type for row in rows}))]
    nodes = {row.node for row in rows}
    # Events without a node cannot be selected by node.
    if "" not in nodes:
        words += ["--node", ",".join(sorted(nodes))]
    return shlex.join(words)
