"""Bridge between the main window and the cluster manager.

Handles the window's requests to open or close clusters and recordings.
"""

from collections.abc import Awaitable
from functools import partial
from pathlib import Path

from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoError
from helios_desktop.core.config.secrets import GAVE_UP, WAITING
from helios_desktop.core.journal.files import CancelledError
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Diagnosis, Observation
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.loader import RecordingLoader
from helios_desktop.demo.demo_cluster import format_demo_error
from helios_desktop.qt.app.cluster_manager import ClusterManager
from helios_desktop.qt.app.session_restore import SessionRestore
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.pages import live_of
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.progress_dialog import ProgressDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_system.tasks import Tasks


class WindowHost:
    """`AppInterface` implementation that owns the main window. Call `shut_down` when done.

    Args:
        app: The Qt application, to which the theme is applied.
        manager: The cluster manager.
        session: The session restore service, which is told which cluster is displayed.
        layout: Storage for the window geometry and layout.
        settings: The user's settings.
        theme: An optional theme that overrides the setting until the user chooses another.
    """

    def __init__(
        self,
        app: QApplication,
        manager: ClusterManager,
        session: SessionRestore,
        layout: QSettings,
        settings: LiveSettings,
        theme: Theme | None,
    ) -> None:
        self._manager = manager
        self._session = session
        self._loader = RecordingLoader(manager.scratch)

        self.settings = settings
        self.saved_clusters = manager.saved_clusters
        self.secrets = manager.secrets
        self.journals = manager.journals
        self.mutes = manager.mutes
        self._last_message = ""
        self._last_monitor: Monitor | None = None
        self._tasks = Tasks()

        self.window = MainWindow(self, app, layout, theme)
        self._navigator = self.window.view.navigator
        self._navigator.shown_changed.connect(self._follow_navigator)
        self._navigator.stop_requested.connect(lambda cluster: self._tasks.start(self.close(cluster)))

        manager.secrets.warn = self.window.show_error
        manager.secrets.on_answer = self._withdraw_keyring_warnings
        self._stop_listening = manager.fleet.listen(self._on_fleet_changed)

    def _withdraw_keyring_warnings(self) -> None:
        for warning in (WAITING, GAVE_UP):
            self.window.panels.banner.withdraw(warning)

    async def shut_down(self) -> None:
        """Close the window, and wait until it has stopped its tasks and closed its files."""
        self._stop_listening()
        self.window.close()
        await self.window.shut_down()
        await self._tasks.close()
        self.window.deleteLater()

    @property
    def opened(self) -> tuple[OpenCluster, ...]:
        """All open clusters."""
        return self._manager.fleet.opened

    async def start_demo(self) -> None:
        """Open the demo cluster and show it.

        Raises:
            DemoError: The demo cannot be started.
        """
        try:
            await self._show(self._manager.fleet.open_demo())
        except OSError as error:
            raise DemoError(format_demo_error(error)) from error

    async def connect(self, config: ClusterConfig) -> None:
        """Open a cluster and show it. Connection failures are shown in the GUI rather than raised."""
        if config.begins_history and (replaced := self._navigator.cluster) is not None:
            await self._manager.fleet.close(replaced)  # otherwise its journal would keep recording the new cluster
        await self._show(self._manager.open(config))

    async def reconfigure(self, cluster: OpenCluster, config: ClusterConfig) -> None:
        """Apply new settings to an open cluster, preserving its history."""
        await self._manager.fleet.reconfigure(cluster, config)

    async def _show(self, opening: Awaitable[OpenCluster]) -> None:
        has_gone_back = self._navigator.begin_loading()
        cluster = await opening
        if not has_gone_back():
            self._navigator.show(cluster)

    def _ask_if_login_is_required(self, monitor: Monitor) -> None:
        """Open the sign-in dialog if the first anonymous connection attempt is rejected."""

        def check(_observation: Observation, _events: tuple[Event, ...]) -> None:
            connections = [observer.connection for observer in monitor.state.observers.values()]
            if any(connection.attempt or connection.opened_ns for connection in connections):
                stop()
                if any(connection.diagnosis is Diagnosis.LOGIN_REQUIRED for connection in connections):
                    self.window.log_in(monitor.config)

        stop = monitor.listen(check)

    async def open_recording(self, path: Path, *, reanalyzes: bool = False) -> None:
        """Load a recording and show it, unless the user cancels loading.

        A warning is displayed if the recording is incomplete.

        Args:
            path: The recording or journal.
            reanalyzes: Whether to reanalyze a copy of the recording with the current rules.

        Raises:
            RecordingError: The file cannot be read.
        """
        window = self.window
        has_gone_back = self._navigator.begin_loading()

        def is_unwanted() -> bool:
            return window.is_closed or has_gone_back()

        dialog = ProgressDialog("Analyzing the recording" if reanalyzes else "Opening the recording", window)
        run = partial(dialog.run, should_stop=is_unwanted)
        try:
            replay, warning = await self._loader.open(path, self._manager.now_ns(), reanalyzes=reanalyzes, run=run)
        except CancelledError:
            return

        if not is_unwanted():
            self._navigator.open_file(replay, path)
            if warning:
                window.show_error(warning)

    async def close(self, cluster: OpenCluster) -> None:
        """Stop monitoring a cluster and notify the user."""
        await self._manager.fleet.close(cluster)
        self.window.panels.banner.confirm(f"{cluster.shown_config.name} was closed, and is no longer monitored.")

    def _follow_navigator(self) -> None:
        """Respond to a change of the displayed cluster.

        Record the cluster in the session, show its error message, and prompt for a login or address approval if needed.
        An unchanged error message is not shown again, so it stays hidden after the user dismisses it.
        """
        live = live_of(self._navigator.shown)
        if live is None:
            self._session.shown = None
            self._last_message = ""
            self._last_monitor = None
            return

        self._session.shown = live.cluster
        message = live.cluster.message
        if message and message != self._last_message:
            self.window.show_error(message)
        self._last_message = message

        monitor = live.monitor
        if monitor is not None and monitor is not self._last_monitor:
            if monitor.config.credentials.is_anonymous:
                self._ask_if_login_is_required(monitor)
            elif monitor.config.unapproved:
                self.window.request_approval(live.cluster)
        self._last_monitor = monitor

    def _on_fleet_changed(self) -> None:
        self._navigator.follow_clusters(self.opened)
        self._follow_navigator()
        self.window.throttle.request_refresh()
