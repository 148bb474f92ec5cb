"""The desktop app, from start to exit."""

import asyncio
import os
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import QBuffer, QSettings, QTimer
from PySide6.QtGui import QImageWriter
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoError, retention_limits
from helios_desktop.core.config.resolve import (
    ApprovalNeededError,
    InvalidOptionError,
    ResolveError,
    SourceOptions,
    resolve_cluster,
)
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.sources.net.endpoint import Ask, Question
from helios_desktop.core.system.atomic_file import write_atomically
from helios_desktop.core.system.log_file import log_path
from helios_desktop.core.system.process import exit_signals
from helios_desktop.core.system.terminal import has_terminal_stream
from helios_desktop.core.system.unexpected_errors import ErrorReporter
from helios_desktop.core.system.version import PROGRAM
from helios_desktop.demo.demo_cluster import why_no_demo
from helios_desktop.qt import loop
from helios_desktop.qt.app.alert_controller import AlertController
from helios_desktop.qt.app.program import Program
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.app.single_instance import OpenRequest, SingleInstance
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.loop import first_paint
from helios_desktop.qt.style.theme import THEMES, load_fonts
from helios_desktop.qt.window.main_window import MainWindow, window_settings
from helios_system.tasks import Tasks, uninterrupted

SESSION_FILE: Final = "last_open.json"
"""The session file is next to the folder of the journals."""
_LOAD_TIMEOUT_S: Final = 60.0


class StartError(Exception):
    """The app cannot do what the command line specifies. The message is a sentence for the user."""


@dataclass(frozen=True)
class Screenshot:
    """Draw the window offscreen with `size` (width and height), save it in `path` after `after_s` seconds, and exit."""

    path: Path
    after_s: float
    size: tuple[int, int]


@dataclass(frozen=True)
class StartOptions:
    """How the app is started.

    Attributes:
        request: What the command line asks to open.
        resolve: Returns the cluster that `request` names. It can ask for a password, and raises `ResolveError`.
        theme: "dark" or "light"; None for the theme in the settings.
        screenshot: None for a window on the screen.
    """

    request: OpenRequest
    resolve: Callable[[SavedClusters, Secrets, Ask | None], Awaitable[ClusterConfig]]
    theme: str | None
    screenshot: Screenshot | None


def run(start: StartOptions, opened: Callable[[MainWindow], None] = lambda window: None) -> int:
    """Open the window, wait until it is closed, and return the exit code.

    Args:
        start: What to open. If the app is already running, its window opens this instead, and the exit code is 0.
        opened: Called with the new window before it is shown.

    Raises:
        StartError: The screenshot cannot be written, or there was an internal error while it was made.
        RecordingError: The recording cannot be opened. Without a terminal, the window shows this instead.
        ResolveError: The cluster cannot be resolved. Without a terminal, only a wrong option is raised.
    """
    app = QApplication([PROGRAM])
    app.setApplicationName(PROGRAM)
    app.setDesktopFileName(PROGRAM)

    instance = None if start.screenshot else SingleInstance(journal_folder().parent)
    if instance is not None and instance.forward(start.request):
        print("Helios Desktop is already running, and opens this in its window.", file=sys.stderr)
        return 0

    load_fonts()
    return loop.run(lambda: _main(start, app, opened, instance), app, exit_signals())


async def _main(
    start: StartOptions,
    app: QApplication,
    opened: Callable[[MainWindow], None],
    instance: SingleInstance | None,
) -> int:
    """Run the app. Without an `instance`, it draws into a picture, and neither reads nor changes the user's files."""
    with tempfile.TemporaryDirectory(prefix="helios-") as folder:
        scratch = Path(folder)
        if instance is None:
            layout = QSettings(str(scratch / "window.ini"), QSettings.Format.IniFormat)
            settings = LiveSettings(SettingsFile(scratch))
            journals = scratch / "journals"
        else:
            layout = window_settings()
            settings = LiveSettings(SettingsFile())
            journals = journal_folder()

        program = Program(
            start.request.demo,
            time.time_ns,
            SavedClusters(),
            Secrets(),
            journals=journals,
            scratch=scratch,
            limits=lambda: _limits(settings),
        )
        session = SessionRestore(program, SessionFile(journals.parent / SESSION_FILE))
        theme = THEMES[start.theme] if start.theme else None
        host = WindowHost(app, program, session, layout, settings, theme)
        window = host.window
        if instance is not None:
            session.ask = window.questions.ask
        notifications = AlertController(app, program, window, settings)

        # The error can occur while Qt paints, when the layout must not change.
        errors = ErrorReporter(lambda text: QTimer.singleShot(0, window, partial(window.show_error, text)))
        asyncio.get_running_loop().set_exception_handler(errors.handle_loop_error)
        requests = Tasks()

        async def shut_down() -> None:
            if instance is not None:
                instance.close()
            await requests.close()
            await notifications.close()
            await host.shut_down()
            await program.fleet.end()

        if start.screenshot is not None:
            window.resize(*start.screenshot.size)
        window.start_page.show_demo_starting("requested", is_true=start.request.source.is_demo)
        opened(window)
        window.show()

        try:
            await first_paint(window)
            settings.watch(program.saved_clusters.path)
            if instance is not None:
                notifications.begin()
                instance.serve(lambda request: requests.start(_open_request(request, program, host)))
                requests.start(program.apply_retention(), "retention")
            await _show(start, host, session)
        finally:
            # A logout closes the window, sends a signal and ends the display, all at about the same time.
            await uninterrupted(shut_down())

    if start.screenshot is not None and errors.has_reported:
        raise StartError(f"Saved {start.screenshot.path}, but there was an internal error: see {log_path()}.")
    return 0


async def _show(start: StartOptions, host: WindowHost, session: SessionRestore) -> None:
    """Open what the command line specifies, or restore the last session. Return when the window is closed."""
    window = host.window
    request = start.request
    try:
        await _open(start, host)
    except InvalidOptionError:
        raise
    except (RecordingError, ResolveError) as error:
        if start.screenshot is not None or has_terminal_stream():
            raise
        # After a double click, nobody would see why the program has ended.
        _show_start_error(window, error)
    except DemoError as error:
        _show_start_error(window, error)

    if start.screenshot is not None:
        await asyncio.sleep(start.screenshot.after_s)
        await _wait_until_loaded(window)
        _save_picture(window, start.screenshot.path)
        return

    has_request = request.recording or request.source.is_given or request.link
    restores = host.settings.current.window.reopen and not has_request
    tasks = Tasks()
    tasks.start(session.run(window.show_error, restores=restores), "session")
    try:
        await window.wait_closed()
    finally:
        await tasks.close()


async def _open(start: StartOptions, host: WindowHost) -> None:
    """Show the recording, the cluster or the link on the command line."""
    window = host.window
    request = start.request
    if request.recording:
        await host.open_recording(request.recording, reanalyzes=request.reanalyzes)
    elif request.source.is_demo:
        try:
            await host.start_demo()
        finally:
            window.start_page.show_demo_starting("requested", is_true=False)
    elif request.source.name:
        # The window covers the terminal, where a question would go unnoticed.
        ask = None if start.screenshot else window.questions.ask
        try:
            config = await start.resolve(host.saved_clusters, host.secrets, ask)
        except ApprovalNeededError as error:
            if start.screenshot:
                raise
            config = error.config
        await host.connect(config)
    elif request.link:
        window.follow_link(request.link)


def _show_start_error(window: MainWindow, error: Exception) -> None:
    window.show_error(str(error))
    print(f"{PROGRAM}: {error}", file=sys.stderr)


def _limits(settings: LiveSettings) -> RetentionLimits:
    """Return the retention limits. The threads that write journals call this."""
    current, problems = settings.read
    return retention_limits(current.recording, is_valid=not problems)


async def _open_request(request: OpenRequest, program: Program, host: WindowHost) -> None:
    """Bring the window to the front, and open what another start asked for."""
    window = host.window
    if request.activation_token:
        # Qt takes the token from here. It can expire while a large file is opened, so it is used first.
        os.environ["XDG_ACTIVATION_TOKEN"] = request.activation_token
    window.bring_to_front()

    try:
        if request.recording:
            window.show_error("")
            await host.open_recording(request.recording, reanalyzes=request.reanalyzes)
        elif request.source.is_demo:
            program.demo_options = request.demo
            window.view.navigator.show(await program.fleet.open_demo())
        elif request.source.name:
            await _open_forwarded_cluster(request.source, program, host)
        elif request.link:
            window.follow_link(request.link)
    except OSError as error:
        window.show_error(why_no_demo(error))
    except (ResolveError, RecordingError) as error:
        window.show_error(str(error))


async def _open_forwarded_cluster(source: SourceOptions, program: Program, host: WindowHost) -> None:
    """Show the cluster that a second launch names. An open cluster keeps its settings, also during an outage.

    Only explicit options change them, and only if the cluster has no working connection.
    """
    # The user is not at the terminal of this process, so credentials and approvals are asked for in the window.
    try:
        config = await resolve_cluster(
            source, saved_clusters=program.saved_clusters, secrets=program.secrets, environment={}, prompt=_leave_empty
        )
    except ApprovalNeededError as error:
        config = error.config

    window = host.window
    window.show_error("")
    cluster = program.fleet.find(config)
    has_options = source != SourceOptions(name=source.name)
    if cluster is not None and not cluster.is_dead and (cluster.is_connected or not has_options):
        window.view.navigator.show(cluster)
        if cluster.monitor is not None and cluster.monitor.can_reconfigure:
            window.request_approval(cluster, config.addresses)
        if has_options:
            window.show_error("Options ignored: this cluster is already connected. To change it, use Edit connection.")
    elif config.lacks_login:
        window.sign_in(config)
    else:
        await host.connect(config)


async def _leave_empty(_question: Question) -> str:
    return ""


async def _wait_until_loaded(window: MainWindow) -> None:
    """Wait for the panels' background reads, which can outlast `Screenshot.after_s` on a busy machine."""
    panels = window.panels
    deadline_s = time.monotonic() + _LOAD_TIMEOUT_S
    while time.monotonic() < deadline_s:
        window.pacer.refresh()
        if not (window.view.is_loading or panels.charts.is_loading or panels.timeline.is_loading):
            return
        await asyncio.sleep(0.1)


def _save_picture(window: MainWindow, path: Path) -> None:
    window.pacer.refresh()
    picture = QBuffer()
    writer = QImageWriter(picture, os.fsencode(path.suffix.removeprefix(".").lower()))
    if not writer.write(window.grab().toImage()):
        raise StartError(f"Cannot write {path}: the file name does not end in .png.")
    try:
        write_atomically(path, bytes(picture.data().data()))
    except OSError as error:
        raise StartError(f"Cannot write {path}: {error.strerror}.") from None
