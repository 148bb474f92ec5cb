"""Reads etcd's log on its own machine: from the journal, and from the files of its pod.

One fixed script does that, over SSH or here. Its arguments are numbers and the names in `distributions.py`.
"""

import re
from collections.abc import Sequence
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd.distributions import LOG_FILES, LOG_UNITS
from helios_desktop.core.sources.etcd.logs.line import LogFile
from helios_desktop.core.sources.etcd.logs.parsing import parse_log
from helios_desktop.core.sources.etcd.logs.redaction import safe_text
from helios_desktop.core.sources.ssh.process import Process
from helios_desktop.core.system.threads import in_thread

READ_TIMEOUT_S: Final = 30
SCRIPT: Final = (
    'now=$(date +%s); echo "$now"; since=$((now - $1)); size=$2;'
    ' limit=$(command -v timeout >/dev/null && echo timeout "$5");'
    ' { echo "==> journal <==";'
    ' { $limit journalctl -qar -o cat --no-pager -S "@$since" $3 | head -c "$size"; echo; } | tac;'
    ' for file in $(ls -t $4); do [ "$(stat -Lc %Y "$file")" -ge "$since" ] || break; echo; echo "==> $file <==";'
    ' case $file in *.gz) $limit gzip -cd "$file" | tail -c "$size";; *) $limit tail -c "$size" "$file";; esac;'
    ' done; } 2>/dev/null </dev/null | head -c "$6"'
)
"""Prints the time of the machine, and the end of each log after its name, the newest file first."""
_PARTS: Final = 3
"""The script prints at most this many times the size: the journal, and the files of two containers."""
_HEADING: Final = re.compile(rb"^==> (.{1,300}) <==$", re.MULTILINE)
_TIME: Final = re.compile(rb"\d{1,11}$", re.MULTILINE)


class LogRequest(NamedTuple):
    """Which part of a log to read: what is at most `age_s` old, and of that the last `max_bytes` of each file."""

    age_s: int
    max_bytes: int

    @property
    def total_bytes(self) -> int:
        """The most that `SCRIPT` prints."""
        return _PARTS * self.max_bytes

    @property
    def arguments(self) -> Sequence[str]:
        """Those of `SCRIPT`."""
        units = " ".join(f"-u {unit}" for unit in LOG_UNITS)
        values = (self.age_s, self.max_bytes, units, " ".join(LOG_FILES), READ_TIMEOUT_S, self.total_bytes)
        return [str(value) for value in values]


class NodeLog(NamedTuple):
    """The lines of a `LogRequest`. Their numbers count from where the reading began.

    now_ns: when they were read, by the clock of their machine and in whole seconds
    """

    files: Sequence[LogFile] = ()
    now_ns: int = 0


async def parse_output(output: bytes, request: LogRequest) -> NodeLog:
    """Return what `SCRIPT` has printed. It is hostile."""
    return await in_thread(partial(_parsed, output, request.age_s))


def _parsed(output: bytes, age_s: int) -> NodeLog:
    now = _TIME.match(output)
    if now is None:
        return NodeLog()
    since_ns, parts = (int(now[0]) - age_s) * NS, _HEADING.split(output)
    files = [
        replace(file, lines=tuple(line for line in file.lines if line.at_ns >= since_ns))
        for name, content in zip(parts[1::2], parts[2::2], strict=True)
        for file in parse_log(safe_text(name.decode(errors="replace")), [content])
        if file.total
    ]
    return NodeLog(files, int(now[0]) * NS)


async def read_here(request: LogRequest) -> NodeLog:
    """Read the log on this machine, as far as this user is allowed to. Raises `CallError`."""
    output = bytearray()
    process = Process(output.extend)
    variables = {"LC_ALL": "C", "PATH": "/usr/bin:/bin"}
    await process.start(("/bin/sh", "-c", SCRIPT, "helios-desktop", *request.arguments), variables)
    await process.finish(READ_TIMEOUT_S)
    return await parse_output(bytes(output), request)
