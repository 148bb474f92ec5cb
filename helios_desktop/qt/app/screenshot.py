"""Save an image of the main window for `--screenshot`."""

import asyncio
import os
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from PySide6.QtCore import QBuffer
from PySide6.QtGui import QImageWriter

from helios_desktop.core.system.atomic_file import write_atomically
from helios_desktop.qt.window.main_window import MainWindow

_LOAD_TIMEOUT_S: Final = 60.0


class ScreenshotError(Exception):
    """Raised if the screenshot cannot be saved or an internal error occurs. The message is suitable for display."""


@dataclass(frozen=True)
class Screenshot:
    """Options for an offscreen screenshot: output path, delay in seconds, and window size (width, height)."""

    path: Path
    after_s: float
    size: tuple[int, int]


async def take_screenshot(window: MainWindow, screenshot: Screenshot) -> None:
    """Save an image of `window` once the delay has passed and its panels have loaded. Raises `ScreenshotError`."""
    await asyncio.sleep(screenshot.after_s)
    await _wait_until_loaded(window)
    _save_image(window, screenshot.path)


async def _wait_until_loaded(window: MainWindow) -> None:
    """Wait for the panels' background reads, which can outlast the screenshot delay on a busy machine."""
    panels = window.panels
    deadline_s = time.monotonic() + _LOAD_TIMEOUT_S
    for part in (window.view, panels.timeline, panels.charts):
        # Refresh only once per part: with a live cluster, every refresh starts another read.
        window.throttle.refresh()
        while part.is_loading and time.monotonic() < deadline_s:  # noqa: ASYNC110 - there is no signal to wait for
            await asyncio.sleep(0.05)


def _save_image(window: MainWindow, path: Path) -> None:
    window.throttle.refresh()
    buffer = QBuffer()
    writer = QImageWriter(buffer, os.fsencode(path.suffix.removeprefix(".").lower()))
    if not writer.write(window.grab().toImage()):
        raise ScreenshotError(f"Cannot write {path}: the file name does not end in .png.")
    try:
        write_atomically(path, bytes(buffer.data().data()))
    except OSError as error:
        raise ScreenshotError(f"Cannot write {path}: {error.strerror}.") from None
