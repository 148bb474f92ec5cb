"""The windows of the desktop app. Each shows one of the open clusters; the app exits with its last window."""

from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Final

from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.config.saved_clusters import Profile, Profiles
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.journal.recording import RecordingError
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.monitor.recorded import saved_journal
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.app.program import Program
from helios_desktop.qt.app.session_restore import Reopening
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.window.appearance import Appearance
from helios_desktop.qt.window.main_window import MainWindow
from helios_gateway.demo_cluster import why_no_demo

_GEOMETRY_KEY: Final = "geometry"
"""Position and size of the first window. Another window with the same ones would cover it."""


class WindowHost:
    """Implements `AppInterface` for one window. Call `join` before the window is shown, and `leave` after it is closed.

    If the cluster in the window is closed, the next one in the list takes its place. An empty window shows the first
    cluster that is opened.
    """

    def __init__(
        self,
        program: Program,
        reopening: Reopening,
        settings: LiveSettings,
        *,
        open_window: Callable[[OpenCluster], object],
        close_windows: Callable[[], None],
    ) -> None:
        self._program = program
        self._reopening = reopening
        self.settings = settings
        self._open_window = open_window
        self._close_windows = close_windows
        self._window: MainWindow | None = None
        self._shown: OpenCluster | None = None
        self._last_sentence = ""
        self._opened = self.opened
        self._stop = program.fleet.listen(self._on_fleet_changed)

    def join(self, window: MainWindow) -> None:
        """Set the window in which clusters are shown."""
        self._window = window

    def leave(self) -> None:
        """Stop showing clusters."""
        self._stop()
        self._window = None

    @property
    def profiles(self) -> Profiles:
        """The saved clusters."""
        return self._program.profiles

    @property
    def secrets(self) -> Secrets:
        """The saved passwords and tokens."""
        return self._program.secrets

    def journal_of(self, profile: Profile) -> Path:
        """Return where a saved cluster is recorded."""
        return saved_journal(profile.id, self._program.journals)

    @property
    def opened(self) -> tuple[OpenCluster, ...]:
        """All open clusters."""
        return self._program.fleet.opened

    @property
    def shown(self) -> OpenCluster | None:
        """The cluster in this window."""
        return self._shown

    @property
    def waiting(self) -> tuple[Profile, ...]:
        """The clusters of the last session that need the user to sign in."""
        return self._reopening.waiting

    @property
    def demo(self) -> DemoAccess | None:
        """The gateway of the demo, if this window shows the demo cluster."""
        return None if self._shown is None else self._shown.demo

    async def start_demo(self) -> str | None:
        """Open the demo cluster and show it. Return an error message, or None."""
        try:
            self.show(await self._program.fleet.open_demo())
        except OSError as error:
            return why_no_demo(error)
        return None

    async def connect(self, target: ClusterConfig) -> str | None:
        """Open a cluster and show it. The window shows whether it can be reached."""
        self.show(await self._program.fleet.open(target))
        return None

    async def open_recording(self, path: Path) -> str | None:
        """Show a recording. Return a message if it cannot be opened or is incomplete."""
        try:
            return await self.show_recording(path) or None
        except RecordingError as error:
            return str(error)

    async def show_recording(self, path: Path) -> str:
        """Show a recording. Return a message about missing parts, "" if it is complete. Raises `RecordingError`."""
        replay, sentence = await self._program.open_recording(path)
        if self._window is None:
            await replay.close()
        else:
            self._window.show_replay(replay, path)
        return sentence

    def show(self, opened: OpenCluster) -> None:
        """Show this cluster in the window. If it is shown already, the window stays paused; a replay is closed."""
        window = self._window
        is_shown = window is not None and window.shown is not None and window.shown is opened.monitor
        if opened is not self._shown or not is_shown:
            self._select(opened)
        elif window is not None:
            window.show_page()

    def show_in_new_window(self, opened: OpenCluster) -> None:
        """Show this cluster in a new window."""
        self._open_window(opened)

    async def reconnect(self, opened: OpenCluster) -> str | None:
        """Connect again immediately. Return an error message, or None."""
        try:
            await self._program.fleet.reconnect(opened)
        except OSError as error:
            return why_no_demo(error)
        return None

    async def close(self, opened: OpenCluster) -> None:
        """Stop watching a cluster."""
        await self._program.fleet.close(opened)

    def discard(self, profile: Profile) -> None:
        """Remove a cluster from `waiting`."""
        self._reopening.discard(profile)

    def quit(self) -> None:
        """Close all windows."""
        self._close_windows()

    def _select(self, opened: OpenCluster | None) -> None:
        self._shown = self._reopening.shown = opened
        self._last_sentence = ""
        if self._window is not None:
            self._window.show_monitor(None if opened is None else opened.monitor)
        self._show_message()

    def _show_message(self) -> None:
        """Show a new message of the cluster once, so that the user can dismiss it."""
        sentence = "" if self._shown is None else self._shown.message
        if self._window is not None and sentence and sentence != self._last_sentence:
            self._window.say(sentence)
        self._last_sentence = sentence

    def _on_fleet_changed(self) -> None:
        """Update the window after a cluster was opened or closed, or has a new monitor or message."""
        before, self._opened = self._opened, self.opened
        window, shown = self._window, self._shown
        if window is None:
            return
        if shown is None:
            first = next((opened for opened in self._opened if opened.monitor), None)
            if window.shown is None and first is not None:
                self._select(first)
        elif shown not in self._opened:
            position = min(before.index(shown), len(self._opened) - 1)
            self._select(self._opened[position] if self._opened else None)
        elif shown.monitor is not window.live:
            self._select(shown)
        self._show_message()
        window.pacer.note()


class Windows:
    """Opens windows, and cleans up after each one when the user or `close` closes it.

    The layout of the first window is saved in `layout`. Changes to the layout of other windows are not saved.
    """

    def __init__(
        self,
        app: QApplication,
        program: Program,
        reopening: Reopening,
        layout: QSettings,
        settings: LiveSettings,
        theme: Theme | None,
    ) -> None:
        self._app = app
        self._program = program
        self._reopening = reopening
        self._layout = layout
        self._settings = settings
        self._looks = Appearance(app, settings, theme)
        self._hosts: dict[MainWindow, WindowHost] = {}
        self._tasks = Tasks()
        self._numbers = count(1)
        self.joined: Callable[[MainWindow], None] = lambda window: None
        """Called with each window before it is shown."""

    @property
    def windows(self) -> tuple[MainWindow, ...]:
        """All open windows."""
        return tuple(self._hosts)

    def open(self, opened: OpenCluster | None = None) -> tuple[MainWindow, WindowHost]:
        """Open a new window on this cluster, and return it with its host.

        It is created now and shown in the next turn of the loop, so that the other windows freeze for a shorter time.
        """
        host = WindowHost(
            self._program, self._reopening, self._settings, open_window=self.open, close_windows=self.quit
        )
        window = MainWindow(host, self._app, self._next_layout(), looks=self._looks)
        host.join(window)
        self.joined(window)
        if opened is not None:
            host.show(opened)
        self._hosts[window] = host
        self._tasks.start(self._run(window, host), "window")
        return window, host

    def free(self) -> tuple[MainWindow, WindowHost]:
        """Return a window that shows nothing with its host, and open one if needed."""
        return next(((window, host) for window, host in self._hosts.items() if window.shown is None), None) or (
            self.open()
        )

    def show(self, opened: OpenCluster) -> MainWindow:
        """Return the window that shows this cluster. If there is none, use an empty one, or open one."""
        window = next((window for window in self._hosts if window.live is opened.monitor), None)
        if window is None:
            window, host = self.free()
            host.show(opened)
        return window

    def bring_up(self, opened: OpenCluster | None = None) -> MainWindow:
        """Bring the window with this cluster to the front. If there is none, choose the active or the first window."""
        active = self._app.activeWindow()
        window = min(
            self._hosts,
            key=lambda window: (opened is None or window.live is not opened.monitor, window is not active),
        )
        window.bring_up()
        return window

    def say(self, sentence: str) -> None:
        """Show an error in all windows."""
        for window in self._hosts:
            window.say(sentence)

    async def wait_closed(self) -> None:
        """Wait until all windows are closed."""
        await self._tasks.wait()

    def quit(self) -> None:
        """Close all windows, as the user would."""
        for window in self.windows:
            window.close()

    async def close(self) -> None:
        """Close all windows and wait until they have cleaned up. Do not open any after that."""
        self.quit()
        await self.wait_closed()

    async def _run(self, window: MainWindow, host: WindowHost) -> None:
        if not window.is_closed:
            window.show()
        await window.wait_closed()
        host.leave()
        await window.shut_down()
        window.deleteLater()
        del self._hosts[window]

    def _next_layout(self) -> QSettings:
        number = next(self._numbers)
        if number == 1:
            return self._layout
        layout = QSettings(str(self._program.scratch / f"window-{number}.ini"), QSettings.Format.IniFormat)
        for key in self._layout.allKeys():
            if key != _GEOMETRY_KEY:
                layout.setValue(key, self._layout.value(key))
        return layout
