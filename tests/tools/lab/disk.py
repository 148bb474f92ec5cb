"""Run a program with simulated disk latency: `disk.py FILE PROGRAM...`. Requires Linux on x86-64.

Each fdatasync takes 5 to 30 ms, and one in a thousand 100 to 400 ms. While FILE contains a number, each takes about
that many seconds. Unlike `strace`, this costs nothing for other system calls.
"""

import contextlib
import ctypes
import os
import random
import select
import struct
import sys
import threading
from pathlib import Path
from typing import Final

if sys.platform != "win32":  # the kept runs are judged there too
    import fcntl

# See seccomp_unotify(2).
_SECCOMP, _FDATASYNC, _SET_FILTER, _NEW_LISTENER, _CONTINUE = 317, 75, 1, 8, 1
_RECEIVE, _SEND = 0xC0502100, 0xC0182101
_FILTER: Final = (
    (0x20, 0, 0, 0),  # load the number of the call
    (0x15, 0, 1, _FDATASYNC),  # skip a step if it differs
    (0x06, 0, 0, 0x7FC00000),  # notify
    (0x06, 0, 0, 0x7FFF0000),  # allow
)


def _delay_s(setting: Path) -> float:
    with contextlib.suppress(OSError, ValueError):
        return float(setting.read_text()) * random.uniform(0.8, 1.2)
    if random.random() < 0.001:
        return random.uniform(0.1, 0.4)
    return min(0.03, 0.005 + random.expovariate(1 / 0.005))


def _release(listener: int, call: bytearray) -> None:
    with contextlib.suppress(OSError):  # the caller has ended
        fcntl.ioctl(listener, _SEND, bytes(call[:8]) + struct.pack("qiI", 0, 0, _CONTINUE))


def _run(setting: Path, command: list[str]) -> None:
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in _FILTER))
    program = struct.pack("HP", len(_FILTER), ctypes.addressof(code))
    listener = ctypes.CDLL(None).syscall(_SECCOMP, _SET_FILTER, _NEW_LISTENER, program)
    if listener < 0:
        sys.exit("seccomp has no notifications here")
    parent = os.getpid()
    if os.fork():  # the command keeps the process id, so that signals reach it
        os.execvp(command[0], command)  # noqa: S606 - it is the purpose
    while os.getppid() == parent:
        if select.select([listener], [], [], 1)[0]:
            with contextlib.suppress(OSError):
                fcntl.ioctl(listener, _RECEIVE, call := bytearray(80))
                threading.Timer(_delay_s(setting), _release, [listener, call]).start()


if __name__ == "__main__":
    _run(Path(sys.argv[1]), sys.argv[2:])
