"""Entry point of `helios-desktop` and `python -m helios_desktop`.

`cli/main.py` parses the command line. Without a subcommand, `cli/commands/window.py` calls `run()` in
`qt/app/startup.py`. Start reading there: it creates the `QApplication` and the qasync event loop, shows the window,
starts the demo gateway or connects to a cluster, and shuts down.
"""

import atexit
import os
import sys
from contextlib import ExitStack, suppress

from helios_desktop.core.system.terminal import escaped_output, prepare_streams
from helios_desktop.core.system.version import version_line

INTERRUPTED = 130


def main() -> int:
    """Run the GUI or a subcommand, and return the exit code. After Ctrl-C, a POSIX process then dies of SIGINT."""
    # Exit handlers run in reverse order, so this one runs after all other cleanup.
    last_steps = ExitStack()
    atexit.register(last_steps.close)

    try:
        code = _run()
    except KeyboardInterrupt:
        code = INTERRUPTED
    except SystemExit as request:
        if request.code != INTERRUPTED:
            raise
        code = INTERRUPTED

    if code == INTERRUPTED and os.name == "posix":
        last_steps.callback(_die_of_sigint)
    return code


def _run() -> int:
    prepare_streams()
    if sys.argv[1:] == ["--version"]:
        with suppress(OSError):  # the full CLI below reports write errors
            os.write(sys.stdout.fileno(), f"{version_line()}\n".encode())
            return 0

    with escaped_output():
        from helios_desktop.core.system import environment, process  # noqa: PLC0415 - keeps --version fast

        environment.prepare_environment()
        process.tune()

        from helios_desktop.cli.main import main as run_gui_or_subcommand  # noqa: PLC0415 - needs the setup above

        return run_gui_or_subcommand()


def _die_of_sigint() -> None:
    from helios_desktop.core.system.process import exit_now  # noqa: PLC0415 - keeps --version fast

    with suppress(OSError, ValueError):
        sys.stdout.flush()
    exit_now(INTERRUPTED)


if __name__ == "__main__":
    sys.exit(main())
