"""Connects the history bar with the controllers for replays, bookmarks and saving."""

from collections.abc import Callable
from pathlib import Path

from PySide6.QtWidgets import QWidget

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data, needs_history, needs_replay
from helios_desktop.qt.history.history_bar import HistoryBar
from helios_desktop.qt.history.notes_controller import NotesController
from helios_desktop.qt.history.replay_controller import ReplayController
from helios_desktop.qt.history.saving_dialogs import SaveController
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.view import ViewContext


class HistoryController:
    """The window places `history`. `close` this when the window's tasks are closed.

    show:      is called with each replay that is to be shown; event_reached: with the event that it was moved to
    selected:  returns the number of the selected event
    saved:     is called with each recording that the user saved
    """

    def __init__(
        self,
        host: AppInterface,
        window: QWidget,
        tasks: Tasks,
        view: ViewContext,
        *,
        graph_range: Callable[[], tuple[int, int]],
        show: Callable[[Replay], None],
        event_reached: Callable[[int], None],
        selected: Callable[[], int | None],
        say: Callable[[str], None],
        saved: Callable[[Path], None],
    ) -> None:
        self._selected = selected
        self._view = view
        self.history = HistoryBar(view, graph_range)
        self.replay_controller = ReplayController(host, window, tasks, show=show, event_reached=event_reached, say=say)
        self.notes_controller = NotesController(window, tasks, say=say, changed=self.history.reload, go=self.go_to_note)
        self.saving = SaveController(window, tasks, say, saved, view.file_written.emit)
        controls = self.history.controls
        controls.play_toggled.connect(self.replay_controller.toggle_play)
        controls.speed_chosen.connect(self.replay_controller.set_speed)
        controls.stepped.connect(self.replay_controller.step)
        self.history.seek_requested.connect(self.replay_controller.seek)
        view.appearance_changed.connect(self._apply_appearance)
        self._apply_appearance()

    @property
    def replay(self) -> Replay | None:
        """The shown replay."""
        return self.replay_controller.replay

    def set_source(self, source: ClusterSource | None, live: ClusterSource | None) -> None:
        """Follow this source. `live` continues behind a replay, and may be the same source."""
        replay = source if isinstance(source, Replay) else None
        self.replay_controller.set_source(replay, live)
        self.history.show_source(live)
        self.notes_controller.set_source(source, live)
        self.saving.set_source(source, live)

    def _apply_appearance(self) -> None:
        for part in (self.notes_controller, self.saving):
            part.set_time_style(self._view.times)

    def create_actions(self) -> tuple[Action, ...]:
        """Return the actions for recordings, replays and bookmarks."""
        return (
            Action(
                "recording.open",
                "&Open a recording…",
                self.replay_controller.ask,
                MenuSection.RECORDINGS,
                "Ctrl+O",
                synonyms="replay load history",
            ),
            Action(
                "recording.save",
                "Sa&ve a recording…",
                self._save,
                MenuSection.RECORDINGS,
                "Ctrl+S",
                needs=needs_history,
                synonyms="export",
            ),
            Action(
                "recording.report",
                "&Incident report…",
                self._report,
                MenuSection.RECORDINGS,
                needs=needs_history,
                synonyms="postmortem html export",
            ),
            Action(
                "replay.next",
                "N&ext event of the replay",
                lambda: self.replay_controller.step(True),
                MenuSection.EVENTS,
                "Alt+Right",
                needs=needs_replay,
            ),
            Action(
                "replay.previous",
                "P&revious event of the replay",
                lambda: self.replay_controller.step(False),
                MenuSection.EVENTS,
                "Alt+Left",
                needs=needs_replay,
            ),
            Action(
                "notes.bookmark",
                "&Bookmark this…",
                self._bookmark,
                MenuSection.NOTES,
                "Ctrl+B",
                needs=needs_data,
                synonyms="note annotate mark",
            ),
            Action(
                "notes.list",
                "Book&marks and notes…",
                self.notes_controller.show_list,
                MenuSection.NOTES,
                "Ctrl+Shift+B",
                needs=needs_history,
            ),
        )

    def go_to_note(self, note: Note) -> None:
        """Go to the event or the time of a bookmark."""
        if note.event is not None and self.replay is not None:
            self.replay_controller.seek_event(note.event)
        else:
            self.replay_controller.seek(note.at_ns)

    async def close(self) -> None:
        """Close all files."""
        self.history.close_files()
        await self.replay_controller.close()

    def _bookmark(self) -> None:
        if (story := self._view.story) is not None:
            self.notes_controller.bookmark(None, story.span_ns)
        else:
            self.notes_controller.bookmark(self._selected(), self.history.selected_range)

    def _save(self) -> None:
        self.saving.save_recording(self.history.selected_range, self.history.shown_range, self._view.story)

    def _report(self) -> None:
        self.saving.write_report(self.history.selected_range, self.history.shown_range, self._view.story)
