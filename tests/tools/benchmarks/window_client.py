"""GUI process for `busy-window`: monitor and record one gateway briefly, then print the measurements.

`python -m tests.tools.benchmarks.window_client PORT MESSAGES FOLDER` prints `ready` before the messages are
due, and one JSON object at the end.
"""

import asyncio
import sys
import threading
import time
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import QCoreApplication, QEvent, QObject, QPointF, Qt
from PySide6.QtGui import QMouseEvent

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.plugins import register_plugins
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.waiting import until
from tests.tools.benchmarks.whole_program import measure_program

CLICK_EVERY_S: Final = 0.5
SETTLE_S: Final = 1.0


class Watcher(QObject):
    """Measures click-to-repaint latency."""

    def __init__(self, window: MainWindow) -> None:
        super().__init__(window)
        # Each chip of the timeline draws other rows, and none pauses the view.
        self._buttons = tuple(window.panels.timeline.header.chips.buttons.values())[:3]
        self._clicks = 0
        self.answers: list[float] = []
        self._clicked_at: float | None = None
        self._is_answered = False
        window.installEventFilter(self)
        for button in self._buttons:
            button.clicked.connect(self._answer)

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:  # noqa: N802 - Qt's own name
        """Record the latency at the first repaint request after a click is handled."""
        if event.type() == QEvent.Type.UpdateRequest and self._is_answered and self._clicked_at is not None:
            self.answers.append(time.perf_counter() - self._clicked_at)
            self._clicked_at = None
            self._is_answered = False
        return False

    def click(self) -> None:
        """Post a click. Called from another thread, since real input also originates outside the GUI thread."""
        if self._clicked_at is not None:
            return
        self._clicks += 1
        button = self._buttons[self._clicks % len(self._buttons)]
        self._clicked_at = time.perf_counter()
        at = QPointF(button.width() / 2, button.height() / 2)
        for kind, buttons in (
            (QEvent.Type.MouseButtonPress, Qt.MouseButton.LeftButton),
            (QEvent.Type.MouseButtonRelease, Qt.MouseButton.NoButton),
        ):
            event = QMouseEvent(kind, at, at, Qt.MouseButton.LeftButton, buttons, Qt.KeyboardModifier.NoModifier)
            QCoreApplication.postEvent(button, event)

    def _answer(self) -> None:
        self._is_answered = self._clicked_at is not None


async def measure(window: MainWindow, host: WindowHost, port: int, messages: int) -> dict[str, object]:
    """Monitor the gateway until all messages are received and written to disk."""
    watcher = Watcher(window)
    target = ClusterConfig("bench", (Address("http", "127.0.0.1", port),), Credentials(token="bench"))
    await host.connect(target)
    monitor = window.view.live
    assert isinstance(monitor, Monitor)
    await until(lambda: _seen(monitor) > 0)
    await asyncio.sleep(SETTLE_S)
    stop = threading.Event()
    clicking = threading.Thread(target=_click_on, args=(watcher, stop), daemon=True)
    start_s = time.perf_counter()
    print("ready", flush=True)
    clicking.start()
    await until(lambda: _seen(monitor) > messages)
    took_s = time.perf_counter() - start_s
    stop.set()
    clicking.join()
    assert monitor.recording is not None
    unrecorded = await monitor.close_recording()
    return {
        "took_s": took_s,
        "clicks_s": watcher.answers,
        "lost": unrecorded + sum(observer.traffic.lost for observer in monitor.state.observers.values()),
    }


def _seen(monitor: Monitor) -> int:
    return sum(observer.traffic.messages for observer in monitor.state.observers.values())


def _click_on(watcher: Watcher, stop: threading.Event) -> None:
    while not stop.wait(CLICK_EVERY_S):
        watcher.click()


if __name__ == "__main__":
    register_plugins()
    measured = partial(measure, port=int(sys.argv[1]), messages=int(sys.argv[2]))
    sys.exit(measure_program(Path(sys.argv[3]), DemoOptions(), measured))
