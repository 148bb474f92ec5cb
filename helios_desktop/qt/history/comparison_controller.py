"""Compares the state of the cluster at two points in time, in a thread, and shows the differences."""

from collections.abc import Callable, Iterator, Sequence
from datetime import tzinfo
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import QObject, QTimer, Signal
from PySide6.QtWidgets import QWidget

from helios_desktop.core.cluster.diff import FactChange
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import unreadable
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import TimeStyle, date_time_text, time_text, zone_of
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.monitor.cluster_source import ClusterSource, opened_recording
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.recordings.state_at import NOW, Comparison, EmptyError, compare, reporting_event
from helios_desktop.core.recordings.time_arguments import BeforeEnd, Instant, InstantError
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import in_thread
from helios_desktop.qt.history.changes_dialog import ChangesDialog
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import bring_up
from helios_desktop.qt.widgets.fields import Choice

REPEAT_MS: Final = 5_000
"""How often a comparison with the present is repeated: once per status period."""
_MAX_BOOKMARKS: Final = 30
_MINUTE_NS: Final = 60_000_000_000
_AGO_MINUTES: Final = (1, 10, 60)
_MAX_NOTE_CHARACTERS: Final = 32
_NOW_TEXT: Final = "Now"
_START_TEXT: Final = "Start of the recording"
_END_TEXT: Final = "End of the recording"


class ComparisonController(QObject):
    """Owns `dialog`, a non-modal child of the window.

    `selected` returns the selected event: the times before and after it are offered.
    """

    event_activated = Signal(object)
    """The user wants to see this event, which reported a change."""
    instant_activated = Signal(object)
    """The user wants to see this time (ns) of a change for which there is no event."""

    def __init__(
        self, window: QWidget, tasks: Tasks, theme: Theme, selected: Callable[[], Event | None] = lambda: None
    ) -> None:
        super().__init__(window)
        self._selected = selected
        self._tasks = tasks
        self._source: ClusterSource | None = None
        self._opened: Replay | None = None
        self._style = TimeStyle.UTC
        self._event: Event | None = None
        self._span_ns: tuple[int, int] | None = None
        self._notes: Sequence[Note] = ()
        self._shown: Comparison | None = None
        self._is_due = False
        self._is_comparing = False
        self._repeat_timer = QTimer(self, interval=REPEAT_MS)
        self.dialog = ChangesDialog(theme, window)
        self.dialog.compare_requested.connect(self._request_comparison)
        self.dialog.evidence_requested.connect(lambda change: self._tasks.start(self._find_evidence(change)))
        self.dialog.finished.connect(lambda _result: self._repeat_timer.stop())
        self._repeat_timer.timeout.connect(self.follow)
        self._update_choices()
        self._choose(_ago_text(10), _NOW_TEXT)

    def set_source(self, source: ClusterSource | None, live: ClusterSource | None = None) -> None:
        """Compare times of this source. `live` continues behind a replay, and may be the same source."""
        old_path = None if self._source is None else self._source.history
        is_other_file = old_path != (None if source is None else source.history)
        self._source, self._opened = source, opened_recording(source, live)
        if is_other_file:
            self._event, self._span_ns, self._notes = None, None, ()
            self._update_choices()
            if self._opened is None:
                self._choose(_ago_text(10), _NOW_TEXT)
            else:  # it is shown from its start, before which there is nothing
                self._choose(_START_TEXT, _END_TEXT)
        if source is None:
            self.dialog.close()
        else:
            self._request_comparison()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self.dialog.set_theme(theme)

    def set_time_style(self, style: TimeStyle) -> None:
        """Use this format for times, also in the input fields."""
        self._style = style
        self._update_choices()
        self.dialog.set_time_style(style)

    def show(self) -> None:
        """Open the dialog with the last selected times."""
        bring_up(self.dialog)
        self._repeat_timer.start()
        self._request_comparison()

    def show_since(self, event: Event) -> None:
        """Show what changed since immediately before this event."""
        self._event = event
        self._update_choices()
        self._choose(self._event_texts(event)[0], _NOW_TEXT)
        self.show()

    def set_cursors(self, span_ns: tuple[int, int] | None) -> None:
        """Compare the times of the cursors in the graphs. None removes them from the list."""
        self._span_ns = span_ns
        self._update_choices()
        if span_ns is not None:
            self._choose(*self._span_texts(span_ns))
            self._request_comparison()

    # The times that can be selected

    def _choose(self, first: str, last: str) -> None:
        self.dialog.first.choose(first)
        self.dialog.last.choose(last)

    def _update_choices(self) -> None:
        choices = tuple(self._choices())
        for field in (self.dialog.first, self.dialog.last):
            field.offer(choices)

    def _choices(self) -> Iterator[Choice]:
        yield Choice(_NOW_TEXT, NOW)
        for minutes in _AGO_MINUTES:
            yield Choice(_ago_text(minutes), BeforeEnd(minutes * _MINUTE_NS))
        if self._opened is not None:
            yield Choice(_START_TEXT, self._opened.first_ns - 1)  # so that `compare` finds the first known leader
            yield Choice(_END_TEXT, self._opened.last_ns)
        if self._event is not None:
            before, after = self._event_texts(self._event)
            # An inferred event happened some time after `after_ns`, when the old state was last seen.
            yield Choice(before, self._event.at_ns - 1 if self._event.after_ns is None else self._event.after_ns)
            yield Choice(after, self._event.at_ns)
        if self._span_ns is not None:
            for text, at_ns in zip(self._span_texts(self._span_ns), self._span_ns, strict=True):
                yield Choice(text, at_ns)
        for note in self._notes[-_MAX_BOOKMARKS:]:
            yield Choice(self._note_text(note), note.at_ns)

    def _event_texts(self, event: Event) -> tuple[str, str]:
        at = time_text(event.at_ns, self._style, with_zone=True)
        return f"Before {event.type}, {at}", f"After {event.type}, {at}"

    def _span_texts(self, span_ns: tuple[int, int]) -> tuple[str, str]:
        first, last = (time_text(at_ns, self._style, with_zone=True) for at_ns in span_ns)
        return f"Earlier cursor, {first}", f"Later cursor, {last}"

    def _note_text(self, note: Note) -> str:
        words = " ".join(note.text.split()) or "bookmark"
        words = words if len(words) <= _MAX_NOTE_CHARACTERS else words[: _MAX_NOTE_CHARACTERS - 1] + "…"
        return f"{date_time_text(note.at_ns, self._style)}  {words}"

    # Comparing

    def follow(self) -> None:
        """Compare again if one of the times is the present."""
        source, shown = self._source, self._shown
        if source is not None and shown is not None and shown.after is not source.state:
            try:
                instants = self._instants()
            except InstantError:
                return
            if any(isinstance(instant, BeforeEnd) for instant in instants):
                self._request_comparison()

    def _instants(self) -> tuple[Instant, Instant]:
        return self.dialog.first.instant(), self.dialog.last.instant()

    def _request_comparison(self) -> None:
        self._is_due = True
        if self.dialog.isVisible() and not self._is_comparing:
            self._is_comparing = True
            self._tasks.start(self._compare_while_due())

    async def _compare_while_due(self) -> None:
        try:
            while self._is_due:
                self._is_due = False
                await self._compare()
        finally:
            self._is_comparing = False

    async def _compare(self) -> None:
        source = self._source
        path = None if source is None else source.history
        if source is None or path is None:
            self.dialog.show_problem("Cannot compare: nothing is recorded for this cluster.")
            return
        try:
            read = partial(_read, path, self._instants(), source.now_ns(), source.state, zone_of(self._style))
            found, notes = await in_thread(read)
        except InstantError as error:
            self.dialog.show_problem(str(error))
        except EmptyError:
            self.dialog.show_problem("Cannot compare: nothing is recorded yet.")
        except FAILURES as error:
            self.dialog.show_problem(str(unreadable(path, error)))
        else:
            if source is self._source:
                self._shown = found
                event = self._selected() or self._event
                if notes != self._notes or event is not self._event:
                    self._notes, self._event = notes, event
                    self._update_choices()
                self.dialog.show_comparison(found)

    async def _find_evidence(self, change: FactChange) -> None:
        source, shown = self._source, self._shown
        if source is None or source.history is None or shown is None:
            return
        try:
            number = await in_thread(partial(_read_reporting_event, source.history, change, shown))
        except FAILURES as error:
            self.dialog.show_problem(str(unreadable(source.history, error)))
            return
        if self._source is None or self._source.history != source.history:
            return  # another cluster is shown by now, whose events have the same numbers
        if number is not None:
            self.event_activated.emit(number)
        else:
            self.instant_activated.emit(change.after.at_ns or shown.after.now_ns)


def _ago_text(minutes: int) -> str:
    return f"{plural(minutes, 'minute')} ago"


def _read(
    path: Path, instants: tuple[Instant, Instant], now_ns: int, state: ClusterState, zone: tzinfo | None
) -> tuple[Comparison, list[Note]]:
    with JournalReader(path) as reader:
        return compare(reader, instants, now_ns, state, zone), reader.notes()


def _read_reporting_event(path: Path, change: FactChange, shown: Comparison) -> int | None:
    with JournalReader(path) as reader:
        return reporting_event(reader, change, shown.difference)
