"""Files as arguments: a recording, or logs. Commands get logs as a temporary recording, and need not know of them."""

import inspect
import os
import sys
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from contextvars import ContextVar
from functools import partial, wraps
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import click

from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.cli.history import history_of
from helios_desktop.cli.options import STANDARD_OUTPUT, Callback
from helios_desktop.cli.output import print_message, run_job
from helios_desktop.cli.recordings import check_new_file
from helios_desktop.core.journal.files import RecordingError, opened
from helios_desktop.core.journal.manifest import read_manifest
from helios_desktop.core.recordings.given_files import as_recording, find_files, only_recording
from helios_desktop.core.system.terminal import escaped
from helios_system.portable import join_command

LOGS_HELP: Final = "etcd's logs: files, folders, archives, or - for standard input."
_HISTORY_HELP: Final = "what the window has recorded of a cluster, given its name or an address"
given_logs: Final[ContextVar[Sequence[Path]]] = ContextVar("given_logs", default=())
"""The logs that the recording of this command was made from, if any."""
reanalyze_option: Final = click.option(
    "--reanalyze",
    "reanalyzes",
    is_flag=True,
    help="Judge a copy of a recording by this version's rules.",
)


def sort_files(names: Sequence[str | Path]) -> tuple[Path | None, tuple[Path, ...]]:
    """Return the recording and no logs, or None and the logs. Raises `CommandError`."""
    try:
        paths = find_files(names)
        recording = only_recording(paths)
    except RecordingError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None
    return recording, paths if recording is None else ()


def recording_argument(callback: Callback) -> Callback:
    """Add a recording or logs to a command that is a coroutine function, and pass a recording as `recording`."""

    @wraps(callback)
    async def with_recording(files: Sequence[str], **values: Any) -> Any:
        may_be_cluster = len(files) == 1 and not os.path.exists(files[0])  # noqa: PTH110, ASYNC240 - one stat; Path.exists raises on a long name
        history = history_of(files[0]) if may_be_cluster else None
        recording, logs = sort_files(files if history is None else [history])
        if recording is not None:
            return await callback(recording=recording, **values)
        async with recording_of_logs(logs, values) as made:
            return await callback(recording=made, **values)

    with_recording.__doc__ = (
        f"{inspect.getdoc(callback) or ''}\n\nInstead of a recording, it also reads {_HISTORY_HELP}, or {LOGS_HELP}"
    )
    return click.argument(
        "files", metavar="RECORDING | CLUSTER | LOG...", nargs=-1, required=True, type=click.Path(readable=False)
    )(with_recording)


@asynccontextmanager
async def recording_of_logs(logs: Sequence[Path], options: Mapping[str, Any]) -> AsyncIterator[Path]:
    """Yield a temporary recording of the logs, after printing the remarks about them. Raises `CommandError`.

    Args:
        logs: The paths of the logs.
        options: The command's options. Its output file (`path`, `overwrites`) is checked first, since reading can take
            minutes.
    """
    if (out := options.get("path", STANDARD_OUTPUT)) != STANDARD_OUTPUT:
        check_new_file(out, overwrites=options.get("overwrites", True))
        with suppress(OSError):
            if any(log.exists() and out.samefile(log) for log in logs):
                raise CommandError(ExitCode.FAILURE, f"{out} is one of the logs. Choose another name for --out.")
    with TemporaryDirectory(prefix="helios-") as scratch:
        work = partial(as_recording, logs, Path(scratch))
        path = await run_job(work, "reading logs", err=sys.stderr)
        with opened(path) as reader:
            for remark in read_manifest(reader).remarks:
                print_message(sys.stderr, escaped(remark))
        token = given_logs.set(logs)
        try:
            yield path
        except CommandError as error:
            # The temporary file is gone when the user reads this.
            raise CommandError(error.code, str(error).replace(str(path), join_command(map(str, logs)))) from None
        finally:
            given_logs.reset(token)


@asynccontextmanager
async def judged_recording(path: Path, *, reanalyzes: bool) -> AsyncIterator[Path]:
    """Yield the recording, or for `--reanalyze` a temporary copy with new events. Raises `CommandError`."""
    from helios_desktop.core.recordings import opening, saving  # noqa: PLC0415 - numpy would delay --help

    if not reanalyzes:
        with suppress(RecordingError), opened(path) as reader:  # the command says why it cannot be read
            if remark := opening.version_remark(reader):
                print_message(sys.stderr, remark)
        yield path
        return
    with TemporaryDirectory(prefix="helios-") as scratch:
        copy = Path(scratch, path.name)
        await run_job(partial(saving.rebuild, path, copy, time.time_ns()), "analyzing", err=sys.stderr)
        yield copy
