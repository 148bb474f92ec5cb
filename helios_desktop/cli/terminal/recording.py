"""Shows a recording, or logs, in the terminal: its incidents, and the cluster at its end."""

import sys
import time
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode, StopReason
from helios_desktop.cli.terminal.app import TerminalView
from helios_desktop.cli.terminal.page import Choices
from helios_desktop.cli.terminal.session import is_ascii_terminal, lent_to_textual
from helios_desktop.cli.terminal.view_state import ViewReader, listed_of
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import RecordingError, opened, unreadable
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.recordings.opening import Opener
from helios_desktop.core.sources.log_warnings import WARNINGS_TITLE
from helios_desktop.core.system.threads import in_thread
from helios_desktop.core.timeline.row import Row
from helios_desktop.core.timeline.timeline import read_timeline


async def show_recording_view(path: Path) -> int:
    """Show the view until the user quits. Returns the exit code. Raises `CommandError`."""
    async with AsyncExitStack() as stack:
        opener = Opener(Path(stack.enter_context(TemporaryDirectory(prefix="helios-"))))
        try:
            replay, message = await opener.open(path, time.time_ns())
            incidents, rows = await in_thread(partial(_read_lists, replay.recording_path))
        except RecordingError as error:
            raise CommandError(ExitCode.FAILURE, str(error)) from None
        except FAILURES as error:
            raise CommandError(ExitCode.FAILURE, str(unreadable(path, error))) from None
        view_reader = ViewReader(replay, (incidents, rows))
        notices = list(filter(None, [message, " ".join(replay.config.remarks[1:])]))
        if count := sum(warning.count for warning in replay.warnings):
            notices.append(f"{WARNINGS_TITLE}: {count}. helios-desktop incidents lists them.")
        worst = max(incidents, key=lambda incident: (incident.severity, incident.since_ns), default=None)
        choices = Choices(selected=None if worst is None else worst.key)
        view = TerminalView(view_reader, choices, notices, is_ascii=is_ascii_terminal(sys.stderr))
        with lent_to_textual(sys.stderr):
            reason = await view.run_async(mouse=False)
    if view.error is not None:
        raise view.error
    return CommandResult(reason or StopReason.FINISHED).code


def _read_lists(path: Path) -> tuple[list[Incident], list[Row]]:
    with opened(path) as reader:
        return listed_of(read_timeline(reader))
