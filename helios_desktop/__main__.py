"""Entry point of `helios-desktop` and `python -m helios_desktop`."""

import os
import sys
from contextlib import suppress
from pathlib import Path

from helios_desktop.core.system.terminal import escaped_output, prepare_streams
from helios_system.portable import IS_WINDOWS

INTERRUPTED = 130


def main() -> int:
    """Run the program and return its exit code. Ctrl-C exits without a traceback, even while modules are loading."""
    _prepare_process()
    with escaped_output():
        return _run()


def _run() -> int:
    if sys.argv[1:] == ["--version"]:
        # Scripts use this option often, so it does not load the rest of the program.
        from helios_desktop.core.system.version import version_line  # noqa: PLC0415 - see above

        with suppress(OSError):  # the full program below reports it
            os.write(sys.stdout.fileno(), f"{version_line()}\n".encode())
            return 0

    try:
        from helios_desktop.core.system.process import tune  # noqa: PLC0415 - not needed for --version
        from helios_system.root import use_own_folders  # noqa: PLC0415 - not needed for --version

        # Before any library reads the environment.
        use_own_folders("helios-desktop")
        tune()
        from helios_desktop.cli.main import main as run  # noqa: PLC0415 - it takes a while to load

        return run()
    except KeyboardInterrupt:
        return INTERRUPTED


def _prepare_process() -> None:
    """Make sure that there are standard streams and a home directory, and that numpy starts without extra threads."""
    prepare_streams()
    # Nothing here multiplies matrices, but numpy would start a thread per core for that, which takes a while.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if not IS_WINDOWS and not os.environ.get("HOME", "").startswith("/"):
        os.environ["HOME"] = _home()


def _home() -> str:
    """Return the home directory of a user who has no usable HOME, as in some containers."""
    os.environ.pop("HOME", None)
    try:
        return str(Path.home())
    except RuntimeError:
        # There is no entry in /etc/passwd either, so settings have their defaults, and nothing can be saved.
        return "/nonexistent"


if __name__ == "__main__":
    sys.exit(main())
