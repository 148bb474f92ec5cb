"""Entry point of `helios-desktop` and `python -m helios_desktop`."""

import io
import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from helios_desktop.core.system.terminal import escaped_output

INTERRUPTED = 130


class _StandardError(io.FileIO):
    """Ignores write errors, because the terminal may close while files still have to be finished."""

    def write(self, data: Any) -> int:
        """Return the number of bytes, whether they were written or not."""
        try:
            return super().write(data) or 0
        except OSError:
            return len(data)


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
        from helios_desktop.core.system.root import use_own_folders  # noqa: PLC0415 - not needed for --version

        # Before any library reads the environment.
        use_own_folders("helios-desktop")
        tune()
        from helios_desktop.cli.main import main as run  # noqa: PLC0415 - it takes a while to load

        return run()
    except KeyboardInterrupt:
        return INTERRUPTED


def _prepare_process() -> None:
    """Make sure that there are standard streams and a home directory, and that numpy starts without extra threads."""
    # A shell can start the program with closed streams (`>&-`).
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open("w", encoding="utf-8"))  # noqa: SIM115 - until the process ends
    errors = sys.stderr
    raw = io.BufferedWriter(_StandardError(errors.fileno(), "w", closefd=False))
    sys.stderr = io.TextIOWrapper(raw, errors.encoding, "backslashreplace", line_buffering=True)
    # Nothing here multiplies matrices, but numpy would start a thread per core for that, which takes a while.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if sys.platform != "win32" and not os.environ.get("HOME", "").startswith("/"):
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
