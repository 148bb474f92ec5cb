"""Shows a recording, or logs, in the terminal: its incidents, and the cluster at its end."""

import sys
import time
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode, StopReason
from helios_desktop.cli.terminal.app import TerminalView
from helios_desktop.cli.terminal.moment import MAX_ROWS, Moments
from helios_desktop.cli.terminal.page import Choices
from helios_desktop.cli.terminal.session import is_ascii_terminal, lent_to_textual
from helios_desktop.core.journal.copying import Within
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import RecordingError, unreadable
from helios_desktop.core.recordings.opening import Opener
from helios_desktop.core.recordings.recorded_incidents import all_incident_rows, last_changes
from helios_desktop.core.sources.log_warnings import WARNINGS_TITLE
from helios_desktop.core.system.threads import in_thread


async def show_recording_view(path: Path) -> int:
    """Show the view until the user quits. Returns the exit code. Raises `CommandError`."""
    async with AsyncExitStack() as stack:
        opener = Opener(Path(stack.enter_context(TemporaryDirectory(prefix="helios-"))))
        try:
            replay, sentence = await opener.open(path, time.time_ns())
            stack.push_async_callback(replay.close)
            await replay.seek(replay.last_ns)
            rows = await in_thread(partial(all_incident_rows, replay.history, Within()))
            events = await in_thread(partial(last_changes, replay.history, MAX_ROWS))
        except RecordingError as error:
            raise CommandError(ExitCode.FAILURE, str(error)) from None
        except FAILURES as error:
            raise CommandError(ExitCode.FAILURE, str(unreadable(path, error))) from None
        moments = Moments(replay, [row.incident for row in rows], events)
        notices = list(filter(None, [sentence, " ".join(replay.remarks[1:])]))
        if count := sum(warning.count for warning in replay.warnings):
            notices.append(f"{WARNINGS_TITLE}: {count}. helios-desktop incidents lists them.")
        worst = max(rows, key=lambda row: (row.severity, row.at_ns), default=None)
        choices = Choices(selected=None if worst is None else worst.incident.key)
        view = TerminalView(moments, choices, notices, is_ascii=is_ascii_terminal(sys.stderr))
        with lent_to_textual(sys.stderr):
            reason = await view.run_async(mouse=False)
    if view.error is not None:
        raise view.error
    return CommandResult(reason or StopReason.FINISHED).code
