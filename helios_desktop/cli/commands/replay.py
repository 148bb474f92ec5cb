"""`helios-desktop replay`: shows a recording in the window, whatever its name is."""

from collections.abc import Coroutine
from pathlib import Path
from typing import Any

from helios_desktop.cli import options as shared
from helios_desktop.cli.commands.window import open_window, window_options
from helios_desktop.cli.source_options import GivenSource


@shared.command("replay")
@shared.recording
@window_options
def command(recording: Path, **options: Any) -> int | Coroutine[Any, Any, int]:
    """Show a recording in the window."""
    return open_window(GivenSource(recording=recording), **options)
