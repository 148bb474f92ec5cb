"""Turns the bytes of a log file into the lines that matter. Pure."""

import re
from collections.abc import Iterable
from datetime import datetime
from typing import Any, Final

import msgspec

from helios_desktop.core.sources.etcd.logs.line import LogFile, LogLine
from helios_desktop.core.sources.etcd.logs.messages import kind_of
from helios_desktop.core.sources.etcd.logs.redaction import kept_fields, scrubbed
from helios_desktop.core.sources.etcd.logs.thinning import joined_ranges

_decode: Final = msgspec.json.Decoder(dict[str, Any]).decode
_HOST: Final = re.compile(r" (\S+) \S+: $")


def parse_log(name: str, chunks: Iterable[bytes]) -> list[LogFile]:
    """Return a `LogFile` for each host in a file, or one with a `total` of 0 if it has no line of etcd."""
    lines, seconds, total, unreadable, host = [], set(), 0, 0, ""
    for number, text in enumerate(b"".join(chunks).decode(errors="replace").split("\n"), 1):
        start = text.find('{"level":"')
        if start < 0:
            continue
        try:
            fields = _decode(text[start:])
            at_ns = round(datetime.fromisoformat(fields["ts"]).timestamp() * 1e6) * 1000
        except (ValueError, KeyError, TypeError):
            unreadable += 1
            continue
        if found := _HOST.search(text[:start]):
            host = found[1]
        total += 1
        seconds.add((at_ns // 10**9,) * 2)
        if kind_of(fields["msg"], fields["level"]):
            lines.append(LogLine(name, number, at_ns, fields["level"], scrubbed(fields["msg"]), kept_fields(fields)))
    return [LogFile(name, host, tuple(lines), tuple(joined_ranges(seconds, 50_000)), total, unreadable)]
