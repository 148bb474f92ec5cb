"""The real program on the folder of a test, without a keyring."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path

from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.export.formats import Format
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.qt.app.program import Program
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.qt.user import click, opened
from tests.support.waiting import until

Start = Callable[[], AbstractAsyncContextManager[MainWindow]]


def program_in(folder: Path, secrets: Secrets | None = None) -> Program:
    """Return a program that keeps its saved clusters and its journals in this folder."""
    saved = SavedClusters(folder)
    secrets = secrets or Secrets(lambda: None)
    return Program(DemoOptions(), make_clock(), saved, secrets, journals=folder / "journals", scratch=folder)


def plain(text: str) -> str:
    return " ".join(text.split())


def timeline(window: MainWindow) -> str:
    """Return all rows of the timeline, unfolded."""
    return "\n".join(plain(row.text) for row in window.panels.timeline.page.rows)


async def export(window: MainWindow, file_format: Format, path: Path) -> str:
    """Export all rows of the timeline with the dialog, and return the file."""
    click(window.panels.timeline.header.export)
    dialog = await opened(window, ExportDialog)
    click(dialog.scopes[-1])
    click(dialog.formats.buttons[file_format])
    dialog.path.setText(str(path))
    await until(dialog.save_button.isEnabled)
    click(dialog.save_button)
    await until(lambda: not window.findChildren(ExportDialog))
    return path.read_text("utf-8-sig")  # noqa: ASYNC240 - a small file
