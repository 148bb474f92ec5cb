"""`helios-desktop replay`: shows a recording in the window, whatever its name is."""

from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any

from helios_desktop.cli import options as shared
from helios_desktop.cli.commands.window import open_window, window_options
from helios_desktop.cli.file_arguments import files_argument, sort_files
from helios_desktop.cli.source_options import GivenSource


@shared.command("replay")
@files_argument
@window_options
def command(files: Sequence[Path], **options: Any) -> int | Coroutine[Any, Any, int]:
    """Show a recording, or etcd's logs, in the window."""
    recording, logs = sort_files(files)
    return open_window(GivenSource(recording=recording, logs=logs), **options)
