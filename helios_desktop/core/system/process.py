"""The process of either program: its environment, interpreter, limits, signals, supervisor and children."""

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
"""These variables hold secrets, including those of related tools. ETCDCTL_USER can be `name:password`."""


def take_secrets(environment: MutableMapping[str, str]) -> dict[str, str]:
    """Remove passwords and tokens from `environment`, so that no child process inherits them.

    Returns:
        The removed values by the name of their variable, such as HELIOS_PASSWORD.
    """
    return {name: environment.pop(name) for name in list(environment) if _SECRET_VARIABLE.fullmatch(name)}


def restore_library_path(environment: MutableMapping[str, str]) -> None:
    """Undo what PyInstaller has changed, so that child processes load the system's libraries.

    This process is not affected: the dynamic linker has read the variable at the start.

    Call it once, and only in a PyInstaller build: otherwise it deletes the user's own `LD_LIBRARY_PATH`.

    Args:
        environment: The variables to change in place, usually `os.environ`.
    """
    original = environment.pop("LD_LIBRARY_PATH_ORIG", None)
    if original is None:
        environment.pop("LD_LIBRARY_PATH", None)
    else:
        environment["LD_LIBRARY_PATH"] = original

    # If this program starts itself, the new process has to set the path again.
    environment["PYINSTALLER_RESET_ENVIRONMENT"] = "1"


SWITCH_INTERVAL_S: Final = 0.001
"""A thread keeps the interpreter for this long while others wait.

With Python's default of 5 ms, the event loop waits for the thread that writes the recording so often that it handles a
quarter fewer messages.
"""

GC_THRESHOLD: Final = 20_000
"""This many new containers start a garbage collection. A message creates a few, and hardly ever a reference cycle."""


def tune() -> None:
    """Set Python's thread switch interval and garbage collection threshold. Call it once, at the start.

    On macOS, this also disables App Nap, which would delay timers while the program is in the background.
    """
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    gc.set_threshold(GC_THRESHOLD, 10, 10)
    if sys.platform == "darwin":
        import appnope  # noqa: PLC0415 - installed only there

        appnope.nope()


def send_datagram(path: str, message: bytes, timeout_s: float) -> None:
    """Send a message to a unix socket, such as systemd's. Errors are ignored, and Windows sends nothing.

    Args:
        path: The socket's path. An abstract name begins with a null character.
        message: The content of one datagram.
        timeout_s: How long the call can block if the receiver's queue is full.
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
    """Return the signals that ask this process to exit. SIGHUP is not one of them under `nohup`, which ignores it."""
    optional = (number for number in _OPTIONAL_SIGNALS if signal.getsignal(number) is not signal.SIG_IGN)
    return (signal.SIGINT, signal.SIGTERM, *optional)


EXIT_DEADLINE_S: Final = 5.0
"""An exit can take this long. It needs a deadline: a thread cannot be stopped, and a write to a full pipe blocks."""


def exit_now(code: int) -> None:
    """End the process with the exit status `code`, without cleaning up."""
    if sys.platform == "win32":
        # WORKAROUND(PySide6 6.12): `os._exit` would unload Qt, which can hang. Remove this when unloading is safe.
        kernel = ctypes.windll.kernel32
        kernel.TerminateProcess(ctypes.c_void_p(kernel.GetCurrentProcess()), code)
    os._exit(code)


def start_exit_deadline(code: int) -> threading.Timer:
    """End the process with this code after `EXIT_DEADLINE_S`, without cleaning up, unless the timer is cancelled."""
    deadline = threading.Timer(EXIT_DEADLINE_S, exit_now, [code])
    deadline.daemon = True
    deadline.start()
    return deadline
