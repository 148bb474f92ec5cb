"""Process-level utilities: environment cleanup, interpreter tuning, supervisor notification, signals and exit."""

import ctypes
import gc
import os
import re
import signal
import socket
import sys
import threading
from collections.abc import MutableMapping
from contextlib import suppress
from typing import Final

_SECRET_VARIABLE: Final = re.compile(r"(HELIOS|ETCD|ETCDCTL|NATS)_(\w+_)?(PASSWORD|TOKEN)|ETCDCTL_USER")
"""Pattern for environment variables that hold secrets, including variables used by related tools.

ETCDCTL_USER may have the form `name:password`.
"""


def take_secrets(environment: MutableMapping[str, str]) -> dict[str, str]:
    """Remove passwords and tokens from `environment`, so that no child process inherits them.

    Returns:
        The removed values, keyed by variable name, such as HELIOS_PASSWORD.
    """
    return {name: environment.pop(name) for name in list(environment) if _SECRET_VARIABLE.fullmatch(name)}


def restore_library_path(environment: MutableMapping[str, str]) -> None:
    """Undo PyInstaller's change to `LD_LIBRARY_PATH`, so that child processes load the system's libraries.

    This process is not affected: the dynamic linker already read the variable at startup.

    Call this function once, and only in a PyInstaller build. Any other call would delete the user's own
    `LD_LIBRARY_PATH`.

    Args:
        environment: The variables to change in place, usually `os.environ`.
    """
    original = environment.pop("LD_LIBRARY_PATH_ORIG", None)
    if original is None:
        environment.pop("LD_LIBRARY_PATH", None)
    else:
        environment["LD_LIBRARY_PATH"] = original

    # If the application relaunches itself, the new process has to set the path again.
    environment["PYINSTALLER_RESET_ENVIRONMENT"] = "1"


SWITCH_INTERVAL_S: Final = 0.001
"""Interval after which a thread must release the GIL to waiting threads.

With Python's default of 5 ms, the event loop waits for the journal's writer thread so often that it handles a
quarter fewer messages.
"""

GC_THRESHOLD: Final = 20_000
"""Number of container allocations that triggers garbage collection.

This is far above Python's default. Each message allocates a few containers but rarely creates a reference cycle, so
frequent collections would free almost nothing.
"""


def tune() -> None:
    """Set Python's thread switch interval and garbage collection threshold. Call it once at startup.

    On macOS, this also disables App Nap, which would delay timers while the application is in the background.
    """
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    gc.set_threshold(GC_THRESHOLD, 10, 10)
    if sys.platform == "darwin":
        import appnope  # noqa: PLC0415 - only installed on macOS

        appnope.nope()


def send_datagram(path: str, message: bytes, timeout_s: float) -> None:
    """Send a datagram to a Unix socket, such as systemd's, ignoring errors. Does nothing on Windows.

    Args:
        path: The socket's path. An abstract name starts with a null character.
        message: The content of one datagram.
        timeout_s: The maximum time to block if the receiver's queue is full.
    """
    if sys.platform != "win32":
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection:
            connection.settimeout(timeout_s)
            connection.sendto(message, path)


# Windows has neither SIGHUP nor SIGQUIT.
_OPTIONAL_SIGNALS: Final = tuple(
    signal.Signals[name] for name in ("SIGHUP", "SIGQUIT") if name in signal.Signals.__members__
)


def exit_signals() -> tuple[signal.Signals, ...]:
    """Return the signals that should trigger a shutdown.

    SIGINT and SIGTERM are always included. SIGHUP and SIGQUIT are included if the platform has them and they are not
    being ignored. For example, `nohup` ignores SIGHUP.
    """
    optional = (number for number in _OPTIONAL_SIGNALS if signal.getsignal(number) is not signal.SIG_IGN)
    return (signal.SIGINT, signal.SIGTERM, *optional)


EXIT_DEADLINE_S: Final = 5.0
"""Time limit for a graceful shutdown, after which the process is forced to exit.

Shutdown could otherwise hang, because threads cannot be killed and writing to a full pipe blocks.
"""


def exit_now(code: int) -> None:
    """Exit immediately with status `code`, skipping cleanup. On POSIX, status 130 becomes death by SIGINT."""
    if sys.platform == "win32":
        # WORKAROUND(PySide6 6.12): `os._exit` would unload Qt, which can hang. Remove this when unloading is safe.
        kernel = ctypes.windll.kernel32
        kernel.TerminateProcess(ctypes.c_void_p(kernel.GetCurrentProcess()), code)
    elif code == 128 + signal.SIGINT:
        # A shell abandons its script only if the command died of the signal. `signal.signal` needs the main thread.
        ctypes.CDLL(None).signal(signal.SIGINT, ctypes.c_void_p(signal.SIG_DFL))
        signal.raise_signal(signal.SIGINT)
    os._exit(code)


def start_exit_deadline(code: int) -> threading.Timer:
    """Start and return a cancellable timer that forces the process to exit with `code` after `EXIT_DEADLINE_S`."""
    deadline = threading.Timer(EXIT_DEADLINE_S, exit_now, [code])
    deadline.daemon = True
    deadline.start()
    return deadline
