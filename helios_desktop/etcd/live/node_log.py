"""Reads etcd's log on its own machine: from the journal, and from the files of its pod.

One fixed script does that, over SSH or here. Its arguments are numbers and the names in `etcd_distributions.py`.
"""

import asyncio
import re
import socket
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, groupby
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.system.threads import in_thread, is_cancelled
from helios_desktop.etcd.distributions import LOG_FILES, LOG_UNITS
from helios_desktop.etcd.logs.parse.line import LogFile
from helios_desktop.etcd.logs.parse.parser import parse_log
from helios_desktop.etcd.logs.parse.redaction import safe_text
from helios_desktop.etcd.ssh.process import Process
from helios_protocol.timestamps import NS

SCRIPT: Final = (
    'now=$(date +%s); echo "$now"; since=$((now - $1)); size=$2;'
    ' limit=$(command -v timeout >/dev/null && echo timeout "$5");'
    ' { echo "==> journal <==";'
    ' { $limit journalctl -qar -o short-iso --no-pager -S "@$since" $3 | head -c "$size"; echo; } | tac;'
    ' for file in $(ls -t $4); do [ "$(stat -Lc %Y "$file")" -ge "$since" ] || break; echo; echo "==> $file <==";'
    ' case $file in *.gz) $limit gzip -cd "$file" | tail -c "$size";; *) $limit tail -c "$size" "$file";; esac;'
    ' done; } 2>/dev/null </dev/null | head -c "$6"'
)
"""The script prints the time of the machine, and the end of each log after its name, the newest file first.

Each line of the journal needs its time and its program, because etcd 3.4 leaves both to the journal.
"""
_PARTS: Final = 3
"""The script prints at most this many times the size: the journal, and the files of two containers."""
_HEADING: Final = re.compile(rb"^==> (.{1,300}) <==\n", re.MULTILINE)
_MAX_HEADING: Final = 310
_MAX_FILES: Final = 64
_CHUNK: Final = 1 << 18
_POLL_S: Final = 0.1
_TIME: Final = re.compile(rb"\d{1,11}$", re.MULTILINE)


class LogRequest(NamedTuple):
    """Which part of a log to read: what is at most `age_s` old, and of that the last `max_bytes` of each file.

    Attributes:
        on_bytes: Called on the event loop with the size of each part that arrives.
        keeps_earlier: Also return the older lines of these files.
    """

    age_s: int
    max_bytes: int
    timeout_s: int = 30
    on_bytes: Callable[[int], None] = lambda _size: None
    keeps_earlier: bool = False

    @property
    def total_bytes(self) -> int:
        """The most that `SCRIPT` prints."""
        return _PARTS * self.max_bytes

    @property
    def arguments(self) -> Sequence[str]:
        """The arguments of `SCRIPT`."""
        units = " ".join(f"-u {unit}" for unit in LOG_UNITS)
        values = (self.age_s, self.max_bytes, units, " ".join(LOG_FILES), self.timeout_s, self.total_bytes)
        return [str(value) for value in values]


class NodeLog(NamedTuple):
    """The lines of a `LogRequest`. Their numbers count from where the reading began.

    Attributes:
        now_ns: When they were read, by the clock of their machine and in whole seconds.
        offset_ns: How far that clock is ahead of ours, to about a second.
        size: How many bytes were read.
    """

    files: Sequence[LogFile] = ()
    now_ns: int = 0
    offset_ns: int = 0
    size: int = 0


async def read_output(stream: socket.socket, request: LogRequest) -> NodeLog:
    """Return what `SCRIPT` prints, and close the stream. It is hostile, and never stored. Raises `CallError`."""
    loop = asyncio.get_running_loop()
    size = 0

    def receive() -> Iterator[bytes]:
        nonlocal size
        deadline_s = time.monotonic() + 2 * request.timeout_s
        while size < request.total_bytes and not is_cancelled.get()():
            if time.monotonic() > deadline_s:
                raise CallError(Failure(Cause.TIMEOUT, "the log"))
            try:
                chunk = stream.recv(_CHUNK)
            except TimeoutError:
                continue
            except ConnectionError:
                return
            if not chunk:
                return
            size += len(chunk)
            loop.call_soon_threadsafe(request.on_bytes, len(chunk))
            yield chunk

    with stream:
        stream.settimeout(_POLL_S)
        log = await in_thread(partial(parse_output, receive(), request))
    return log._replace(size=size)


def parse_output(chunks: Iterable[bytes], request: LogRequest) -> NodeLog:
    """Return the lines in the output of `SCRIPT`. Only one chunk of it is in memory at a time."""
    parts = _parts(chunks)
    first = next(parts)
    now = _TIME.match(first.content)
    own_ns = time.time_ns()
    if now is None:
        return NodeLog()

    now_ns = int(now[0]) * NS
    since_ns = 0 if request.keeps_earlier else now_ns - request.age_s * NS
    files: list[LogFile] = []
    for (number, name), log_parts in groupby(chain([first], parts), key=lambda part: (part.number, part.name)):
        if number > _MAX_FILES or len(files) > _MAX_FILES:
            break
        for file in parse_log(name, (part.content for part in log_parts)):
            if file.total:
                recent_lines = tuple(line for line in file.lines if line.at_ns >= since_ns)
                files.append(replace(file, lines=recent_lines))
    return NodeLog(files, now_ns, now_ns + NS // 2 - own_ns)


class _Part(NamedTuple):
    """A piece of the output, with the number and the name of the log that it belongs to."""

    number: int
    name: str
    content: bytes


def _parts(chunks: Iterable[bytes]) -> Iterator[_Part]:
    """Split the output at the headings of the logs. What is before the first heading has number 0."""
    number = 0
    name = ""
    rest = b""
    for chunk in chunks:
        # The beginning of a heading waits for its end.
        text = rest + chunk
        end = text.rfind(b"\n") + 1
        if len(text) - end > _MAX_HEADING:
            end = len(text)
        rest = text[end:]

        before, *others = _HEADING.split(text[:end])
        if before:
            yield _Part(number, name, before)
        for heading, content in zip(others[::2], others[1::2], strict=True):
            number += 1
            name = safe_text(heading.decode(errors="replace"))
            yield _Part(number, name, content)
    yield _Part(number, name, rest)


async def read_here(request: LogRequest) -> NodeLog:
    """Read the log on this machine, as far as this user is allowed to. Raises `CallError`."""
    process = Process()
    variables = {"LC_ALL": "C", "PATH": "/usr/bin:/bin"}
    ours, its = socket.socketpair()
    with ours:
        with its:
            command = ("/bin/sh", "-c", SCRIPT, "helios-desktop", *request.arguments)
            await process.start(command, variables, its.fileno())
        try:
            return await read_output(ours, request)
        finally:
            await process.finish()
