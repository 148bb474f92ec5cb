"""Construction and teardown of the main window and the services behind it."""

import asyncio
import time
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import QSettings, QTimer
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.cluster_config import retention_limits
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.system.unexpected_errors import ErrorReporter
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.qt.app.alert_controller import AlertController
from helios_desktop.qt.app.cluster_manager import ClusterManager
from helios_desktop.qt.app.second_launch import open_forwarded_request
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.app.single_instance import OpenRequest, SingleInstance
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import THEMES
from helios_desktop.qt.window.main_window import window_settings
from helios_system.tasks import Tasks

SESSION_FILE: Final = "last_open.json"
"""Name of the session file, which is stored next to the journal folder."""


class AppComponents:
    """Container for the main window, cluster monitors, settings and alerts. Requires a running event loop.

    Args:
        app: The Qt application.
        instance: The socket that receives requests when the app is launched again. Pass None for screenshot mode. That
            mode delivers no alerts, and stores its settings, layout and journals in `scratch`.
        scratch: A temporary folder, which the caller removes after `shut_down`.
        demo: Options for the demo cluster.
        theme: "dark" or "light", or None for the configured theme.

    Attributes:
        host: Opens clusters and recordings in `host.window`, which is initially hidden.
        errors: Logs the event loop's unhandled exceptions, and shows them in the window.
    """

    def __init__(
        self, app: QApplication, instance: SingleInstance | None, scratch: Path, *, demo: DemoOptions, theme: str | None
    ) -> None:
        self._instance = instance
        self._tasks = Tasks()
        self._session_tasks = Tasks()

        if instance is None:
            layout = QSettings(str(scratch / "window.ini"), QSettings.Format.IniFormat)
            settings = LiveSettings(SettingsFile(scratch))
            journals = scratch / "journals"
        else:
            layout = window_settings()
            settings = LiveSettings(SettingsFile())
            journals = journal_folder()

        self._manager = ClusterManager(
            demo,
            time.time_ns,
            SavedClusters(),
            Secrets(),
            journals=journals,
            scratch=scratch,
            limits=lambda: _limits(settings),
        )
        self._session = SessionRestore(self._manager, SessionFile(journals.parent / SESSION_FILE))
        self.host = WindowHost(app, self._manager, self._session, layout, settings, THEMES[theme] if theme else None)
        window = self.host.window
        self._session.ask = window.questions.ask
        self._alerts = AlertController(app, self._manager, window, settings)

        # Defer the banner: the error may occur during painting, when the layout must not change.
        self.errors = ErrorReporter(lambda text: QTimer.singleShot(0, window, partial(window.show_error, text)))
        asyncio.get_running_loop().set_exception_handler(self.errors.handle_loop_error)

    def start_services(self) -> None:
        """Start the background services.

        They watch the settings file, deliver alerts, delete expired history, and handle the requests that are forwarded
        when the app is launched again.
        """
        manager = self._manager
        self.host.settings.watch(manager.saved_clusters.path)
        if self._instance is not None:
            self._alerts.begin()
            self._instance.serve(lambda request: self._tasks.start(open_forwarded_request(request, manager, self.host)))
            self._tasks.start(manager.apply_retention(), "retention")

    def start_session(self, request: OpenRequest) -> None:
        """Start saving the list of open clusters to the session file whenever it changes.

        The previous session's clusters are reopened if the `window.reopen` setting is on, unless `request` names a
        cluster, recording or link.
        """
        has_request = request.recording or request.source.is_given or request.link
        restores = self.host.settings.current.window.reopen and not has_request
        self._session_tasks.start(self._session.run(self.host.window.show_error, restores=restores), "session")

    async def shut_down(self) -> None:
        """Save the session, stop the services, close the window, and stop all monitors and the demo gateway."""
        await self._session_tasks.close()
        if self._instance is not None:
            self._instance.close()
        await self._tasks.close()
        await self._alerts.close()
        await self.host.shut_down()
        await self._manager.fleet.end()


def _limits(settings: LiveSettings) -> RetentionLimits:
    """Return the retention limits. Called from journal writer threads."""
    current, problems = settings.read
    return retention_limits(current.recording, is_valid=not problems)
