"""Starts `helios-desktop`: reads the command line, prepares the process, and runs the command or opens the window."""

import asyncio
import ctypes
import logging
import os
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace

from helios_desktop.cli.arguments import parse
from helios_desktop.cli.options import Command, Options, command_like
from helios_desktop.cli.output import CommandError, ExitCode
from helios_desktop.cli.targets import named_target
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.resolve import InvalidSourceError, ResolveError
from helios_desktop.core.config.saved_clusters import Profiles
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.system.crash_log import CrashLog
from helios_desktop.core.system.log_file import logging_to
from helios_desktop.core.system.process import take_secrets, tune
from helios_desktop.core.system.version import PROGRAM
from helios_gateway.demo_cluster import demo_cluster

_log = logging.getLogger(__name__)


def main(argv: Sequence[str] | None = None) -> int:
    """Run `helios-desktop` and return its exit code. `--help`, `--version` and usage errors raise SystemExit."""
    options = replace(parse(sys.argv[1:] if argv is None else argv), environment=take_secrets(os.environ))
    # Recordings and exports describe a cluster. A chmod after creation would leave them readable for a moment.
    os.umask(0o077)
    if options.doctor.probes_display:
        return _probe_display()
    tune()
    faults = CrashLog()
    with logging_to(faults.log, options.log_level), faults.caught(_print_crash):
        _log.info("%s started", options.command)
        try:
            if options.command is Command.WINDOW:
                return _open_window(options, faults)
            return asyncio.run(_run_command(options, faults))
        except ResolveError as error:
            _print_message(str(error))
            return ExitCode.USAGE if isinstance(error, InvalidSourceError) else ExitCode.FAILURE
        except CommandError as error:
            _log.error("%s failed with exit code %d: %s", options.command, error.code, error)
            _print_message(str(error))
            return error.code
        except Exception as error:  # noqa: BLE001 - the user gets a sentence, and the crash report the traceback
            faults.report(error, _print_crash)
            return ExitCode.FAILURE
        finally:
            _log.info("%s exited", options.command)


def _print_message(message: str) -> None:
    print(f"helios-desktop: {message}", file=sys.stderr)


def _print_crash(message: str) -> None:
    command = f"{PROGRAM} doctor --bundle report.zip"
    _print_message(f"{message} Create a bug report: {command}")


async def _run_command(options: Options, faults: CrashLog) -> int:
    asyncio.get_running_loop().set_exception_handler(faults.handler(_print_crash))
    # This loads every command, which would delay the window.
    from helios_desktop.cli import run_command  # noqa: PLC0415 - see above

    if options.command is Command.DOCTOR:
        return await run_command.run_doctor(options.doctor, faults)
    if options.recording is not None:
        return await run_command.run_on_recording(options, options.recording)
    async with _target(options) as target:
        return await run_command.run_on_cluster(options, target, Profiles())


@asynccontextmanager
async def _target(options: Options) -> AsyncIterator[ClusterConfig]:
    if options.source.is_demo:
        async with demo_cluster(options.demo) as demo:
            yield demo.target()
    else:
        # `check` also works without credentials, up to the step that needs them.
        allows_anonymous = options.command is Command.CHECK
        yield await named_target(options, Profiles(), Secrets(), allows_anonymous=allows_anonymous)


def _open_window(options: Options, faults: CrashLog) -> int:
    is_offscreen = options.window.screenshot is not None
    if not is_offscreen and not _has_display():
        if not options.window.falls_back_to_terminal:
            if command := command_like(options.source.name):
                sentence = f"There is no display for a window. Did you mean the command “{command}”?"
                raise CommandError(ExitCode.FAILURE, sentence)
            if options.source.is_given:
                return asyncio.run(_run_command(options, faults))
            raise CommandError(
                ExitCode.FAILURE,
                "There is no display for a window. "
                "Use “helios-desktop tail” in this terminal, or --screenshot FILE for a picture.",
            )
        is_offscreen = True
    if is_offscreen:
        os.environ["QT_QPA_PLATFORM"] = os.environ.get("QT_QPA_PLATFORM") or "offscreen"
    try:
        # Qt is optional, and takes a while to load.
        from helios_desktop.qt import load_qt  # noqa: PLC0415 - see above

        load_qt()
        from helios_desktop.qt.app import desktop  # noqa: PLC0415 - see above
    except ModuleNotFoundError as error:
        if options.source.name and not is_offscreen:
            # A server that is reached with `ssh -X` has a display, but often no Qt.
            return asyncio.run(_run_command(options, faults))
        if getattr(sys, "frozen", False):
            sentence = f"This package has no window. Specify a cluster to see it in this terminal: {PROGRAM} etcd"
            raise CommandError(ExitCode.FAILURE, sentence) from None
        sentence = "The window needs the extra “gui” ({name} is missing). In the project's folder, run: {command}"
        command = "pip install '.[gui]'"
        raise CommandError(ExitCode.FAILURE, sentence.format(name=error.name, command=command)) from None
    except ImportError as error:
        _check_system_libraries()
        sentence = "Cannot load Qt: {reason}. To reinstall it, run in the project's folder: {command}"
        command = "pip install --force-reinstall '.[gui]'"
        raise CommandError(ExitCode.FAILURE, sentence.format(reason=error, command=command)) from None
    _check_system_libraries()
    if not _can_connect_to_x11():
        sentence = "Cannot connect to the display {display}. Check that it is running, or use “{command}”."
        display, command = os.environ.get("DISPLAY", ""), f"{PROGRAM} tail"
        raise CommandError(ExitCode.FAILURE, sentence.format(display=display, command=command))
    return desktop.run(options, faults, is_offscreen=is_offscreen)


def _probe_display() -> int:
    """Test Qt for `doctor`, in a process of its own. Without a display, draw offscreen."""
    from helios_desktop.cli.run_command import print_window_facts  # noqa: PLC0415 - it loads Qt

    has_display = _has_display()
    if not has_display:
        os.environ["QT_QPA_PLATFORM"] = "offscreen"
    return print_window_facts(has_display=has_display)


def _has_display() -> bool:
    if sys.platform in ("win32", "darwin"):
        return True
    return any(os.environ.get(name) for name in ("DISPLAY", "WAYLAND_DISPLAY", "QT_QPA_PLATFORM"))


def _can_connect_to_x11() -> bool:
    """Return False if the window needs an X server and there is none. Qt would abort the process."""
    platform = os.environ.get("QT_QPA_PLATFORM") or ("wayland" if os.environ.get("WAYLAND_DISPLAY") else "xcb")
    if sys.platform != "linux" or not platform.startswith("xcb"):
        return True
    xcb = ctypes.CDLL("libxcb.so.1")
    xcb.xcb_connect.restype = ctypes.c_void_p
    # The connection stays open: an X server without any client may reset, and refuses connections meanwhile.
    return not xcb.xcb_connection_has_error(ctypes.c_void_p(xcb.xcb_connect(None, None)))


def _check_system_libraries() -> None:
    """Raise `CommandError` if a system library is missing. Qt would end the process without naming it."""
    from helios_desktop.core.system.system_libraries import install_command, missing_libraries  # noqa: PLC0415 - no command needs it

    if missing := missing_libraries():
        sentence = "The window needs system libraries that are missing: {names}. On Debian or Ubuntu: {command}"
        command = install_command(missing.values())
        raise CommandError(ExitCode.FAILURE, sentence.format(names=", ".join(missing), command=command))
