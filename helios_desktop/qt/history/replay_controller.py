"""Opens recordings and seeks in them. One seek runs at a time; of those that wait, only the latest is kept."""

from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Any, Final

from PySide6.QtWidgets import QDialog, QWidget

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import unreadable
from helios_desktop.core.journal.paths import RECORDING_SUFFIX, SUFFIX
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.core.recordings.state_at import EmptyError
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.widgets.dialogs import FilesDialog, show_dialog

_AT_END_NS: Final = NS
"""A seek this close to the present keeps the live view."""
_FILTERS: Final = (
    f"Recordings and logs (*{RECORDING_SUFFIX} *.log *.log.* *.txt *.gz *.tgz *.xz *.tar *.zip)",
    f"Recordings and local history (*{RECORDING_SUFFIX} *{SUFFIX})",
    "All files (*)",
)

Move = Callable[[], Coroutine[Any, Any, None]]


class ReplayController:
    """Controls the shown replay. It has no access to the live cluster.

    show:          called with each replay to show
    event_reached: called with the number of an event to which the replay was moved
    say:           shows an error
    """

    def __init__(
        self,
        host: AppInterface,
        window: QWidget,
        tasks: Tasks,
        *,
        show: Callable[[Replay], None],
        event_reached: Callable[[int], None],
        say: Callable[[str], None],
    ) -> None:
        self._host = host
        self._window = window
        self._tasks = tasks
        self._show = show
        self._event_reached = event_reached
        self._say = say
        self._replay: Replay | None = None
        self._live: ClusterSource | None = None
        self._next: Move | None = None
        self._generation = 0  # results of moves from an earlier generation are ignored
        self._is_moving = False
        self._is_opening = False
        self._closing = Tasks()
        self._visit_ns: int | None = None
        self.leaves_visit: Callable[[], None] = lambda: None
        """Called before the user moves the replay."""

    @property
    def replay(self) -> Replay | None:
        """The shown replay; None in the live view."""
        return self._replay

    def set_source(self, replay: Replay | None, live: ClusterSource | None) -> None:
        """Control this replay, and close the previous one. `live` is the source whose recording can be opened."""
        before, self._replay, self._live = self._replay, replay, live
        self.forget()
        if replay is None or (before is not None and before is not replay):
            self._visit_ns = None
        if before is not None and before is not replay:
            # Not among the window's tasks, which are cancelled at its end.
            self._closing.start(before.close())
        if replay is not None:
            replay.failed = partial(self._show_error, source=replay)

    async def close(self) -> None:
        """Close the file."""
        if self._replay is not None:
            self.set_source(None, None)
        await self._closing.wait()

    # Moving

    def seek(self, at_ns: int) -> None:
        """Go to this time, in the replay or in the recording of the live cluster."""
        self._end_visit()
        live = self._live
        if self._replay is None and (live is None or at_ns >= live.now_ns() - _AT_END_NS):
            self.forget()
            return
        self._move(partial(self._seek, at_ns))

    def visit(self, since_ns: int, until_ns: int) -> None:
        """Go to the end of a time range, so that all of it is known. If the user plays next, it begins at its start."""
        self.pause()
        self._visit_ns = since_ns
        self._move(partial(self._seek_recorded, until_ns))

    def _end_visit(self) -> None:
        self._visit_ns = None
        self.leaves_visit()

    def forget(self) -> None:
        """Drop the waiting move, and do not show a replay that is still being opened."""
        self._next = None
        self._generation += 1

    def seek_event(self, number: int) -> None:
        """Go to the time of this event in the replay."""
        if self._replay is not None:
            self._end_visit()
            self._replay.pause()
            self._move(partial(self._seek_event, number))

    def step(self, forwards: bool) -> None:
        """Go to the next event, or to the previous one."""
        if self._replay is not None:
            self._end_visit()
            self._replay.pause()
            self._move(partial(self._step, forwards))

    def toggle_play(self) -> None:
        """Play or pause."""
        replay = self._replay
        if replay is None:
            return
        if replay.is_playing:
            replay.pause()
        elif (start_ns := self._visit_ns) is not None:
            self._end_visit()
            self._move(partial(self._play_from, start_ns))
        else:
            replay.play()
        replay.moved()

    def pause(self) -> None:
        """Pause the replay if it is playing."""
        if self._replay is not None and self._replay.is_playing:
            self._replay.pause()
            self._replay.moved()

    def set_speed(self, speed: float) -> None:
        """Set the speed, in seconds of the recording per second."""
        if self._replay is not None:
            self._replay.speed = speed

    def _move(self, move: Move) -> None:
        self._next = move
        if not self._is_moving:
            self._is_moving = True
            self._tasks.start(self._run_moves())

    async def _run_moves(self) -> None:
        try:
            while self._next is not None:
                move, self._next = self._next, None
                await move()
        finally:
            self._is_moving = False

    async def _seek(self, at_ns: int) -> None:
        replay, live, generation = self._replay, self._live, self._generation
        try:
            if replay is not None:
                await self._follow_end(replay)
                await replay.seek(at_ns)
            elif live is not None and live.history is not None:
                opened = await open_replay(live.history, live.config, at_ns)
                if generation == self._generation:
                    later = self._next
                    self._show(opened)
                    self._next = later
                else:
                    await opened.close()  # the user went elsewhere meanwhile
        except (*FAILURES, EmptyError) as error:
            if generation == self._generation:
                self._show_error(error, replay or live)

    async def _seek_recorded(self, at_ns: int) -> None:
        """Go to a time, or to the last observation before it, whose state says nothing about a gap that follows."""
        await self._seek(at_ns)
        if (replay := self._replay) is not None and self._next is None and replay.state.now_ns < replay.now_ns():
            await self._seek(replay.state.now_ns)

    async def _play_from(self, at_ns: int) -> None:
        replay = self._replay
        await self._seek(at_ns)
        if replay is self._replay and self._visit_ns is None:
            self.toggle_play()

    async def _seek_event(self, number: int) -> None:
        replay = self._replay
        if replay is None:
            return
        try:
            if not await replay.seek_event(number):
                self._say("This event is no longer in the recording: it was deleted by retention.")
            elif replay is self._replay:
                self._event_reached(number)
        except FAILURES as error:
            self._show_error(error, replay)

    async def _step(self, forwards: bool) -> None:
        replay = self._replay
        if replay is None:
            return
        try:
            await self._follow_end(replay)
            number = await replay.step(forwards)
        except FAILURES as error:
            self._show_error(error, replay)
            return
        if number is not None and replay is self._replay:
            self._event_reached(number)

    async def _follow_end(self, replay: Replay) -> None:
        """Read the new end of the file, if the live cluster behind the replay is recorded in it."""
        if self._live is not None and self._live.history == replay.history:
            await replay.refresh_end()

    def _show_error(self, error: Exception, source: ClusterSource | None) -> None:
        path = None if source is None else source.history
        if path is None or source is not (self._replay or self._live):
            return  # it is not shown any more
        if isinstance(error, EmptyError):
            self._say("Cannot replay: nothing is recorded yet.")
        elif isinstance(error, FAILURES):
            self._say(str(unreadable(path, error)))

    # Opening

    def ask(self) -> None:
        """Ask for a recording or logs, and open them."""
        if not self._is_opening:
            self._tasks.start(self._ask())

    def open(self, *paths: Path) -> None:
        """Open this recording, or these logs."""
        if not self._is_opening:
            self._tasks.start(self._open(*paths))

    async def _ask(self) -> None:
        dialog = FilesDialog(self._window, "Open a recording or logs")
        dialog.setNameFilters(_FILTERS)
        self._is_opening = True
        try:
            result = await show_dialog(dialog)
            chosen = dialog.selectedFiles()
        finally:
            self._is_opening = False
            dialog.deleteLater()
        if result == QDialog.DialogCode.Accepted and chosen:
            await self._open(*map(Path, chosen))

    async def _open(self, *paths: Path) -> None:
        self._is_opening = True
        try:
            sentence = await self._host.open_recording(*paths)
        finally:
            self._is_opening = False
        if sentence:
            self._say(sentence)
