"""The headless tour, performed with the controls of the real window. Imports Qt."""

import sys
from typing import Final

from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.cli.output import write_all
from helios_desktop.cli.source_options import ResolvedSource
from helios_desktop.cli.tour import SCREENSHOT, TIMELINE, Tour
from helios_desktop.core.system.atomic_file import ExportError
from helios_desktop.qt.app import offscreen, startup
from helios_desktop.qt.app.screenshot import Screenshot, ScreenshotError, take_screenshot
from helios_desktop.qt.app.single_instance import OpenRequest
from helios_desktop.qt.window.layout import SIZE
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.topics import Topic

_RANGE_S: Final = 120
"""Time range of the graphs. At the default of five minutes, the failover would be a sliver."""
_SCREENSHOT_DELAY_S: Final = 3.0
"""Time for the new leader's latency lines to begin."""


class WindowTour(Tour):
    """Tour of a window that shows the demo cluster. Raises `CommandError` if it does not."""

    def __init__(self, window: MainWindow, screenshot: Screenshot) -> None:
        if window.view.demo is None or window.view.live is None:
            raise CommandError(ExitCode.FAILURE, "The tour failed, because the demo did not start.")
        super().__init__(window.view.demo, window.view.live, sys.stdout)
        self._window = window
        self._screenshot_options = screenshot
        window.panels.charts.range.follow(_RANGE_S)

    def _toggle(self, topic: Topic) -> None:
        self._window.throttle.refresh()
        self._window.panels.subscriptions.switches[topic].click()

    async def _fault(self, _fault: str, _node: str | None) -> None:
        self._window.throttle.refresh()
        self._window.panels.demo.leader.click()  # stops the leader, or restarts the stopped node

    async def _screenshot(self) -> None:
        await take_screenshot(self._window, self._screenshot_options)

    async def _export(self) -> str:
        dialog = self._window.panels.timeline.open_export()
        if dialog is None:
            raise ExportError("The window has nothing to export.")
        confirmations: list[str] = []
        dialog.written.connect(lambda message, _path: confirmations.append(message))
        dialog.path.setText(str(TIMELINE.absolute()))  # a relative path would start at the suggested folder
        dialog.save_button.click()

        await self._wait_for("the export", lambda _state: not dialog.is_writing)
        if not confirmations:
            raise ExportError(dialog.message.text())
        return confirmations[0]


def run_window_tour(source: ResolvedSource) -> int:
    """Open the window on the qasync loop, run the tour in it, and return the exit code. Raises `CommandError`."""
    offscreen.hide_dialog_warnings()
    request = OpenRequest(source=source.cluster, demo=source.demo)
    screenshot = Screenshot(SCREENSHOT, _SCREENSHOT_DELAY_S, SIZE)
    is_complete = False

    async def drive(window: MainWindow, screenshot: Screenshot) -> None:
        nonlocal is_complete
        await WindowTour(window, screenshot).run()
        write_all(sys.stdout, [f"Screenshot: {SCREENSHOT} (the live window, just after the failover)"])
        is_complete = True

    try:
        code = startup.run(startup.StartOptions(request, source.resolve, None, screenshot, drive))
    except ScreenshotError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None
    # The window treats SIGTERM as a normal exit.
    return code if code or is_complete else ExitCode.TERMINATED
