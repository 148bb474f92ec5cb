"""Logs that a test writes line by line. They go through the real parser."""

import json
from collections.abc import Iterable, Mapping
from typing import Final

from helios_desktop.etcd.logs.findings.symptoms import MemberLines
from helios_desktop.etcd.logs.parse.parser import parse_log
from helios_protocol.timestamps import NS, format_timestamp

ZERO_NS: Final = 1_790_000_000 * NS


def logged(at_s: float, msg: str, fields: Mapping[str, object] = {}, level: str = "warn") -> tuple[float, str]:
    """Return a line with its time."""
    line = {
        "level": level,
        "ts": format_timestamp(ZERO_NS + round(at_s * NS)),
        "caller": "etcdserver/x.go:1",
        "msg": msg,
    }
    return at_s, json.dumps({**line, **fields}, separators=(",", ":"))


def start(at_s: float, version: str = "3.5.16", name: str = "a") -> tuple[float, str]:
    return logged(at_s, "starting an etcd server", {"name": name, "etcd-version": version}, "info")


def ready(at_s: float) -> tuple[float, str]:
    return logged(at_s, "ready to serve client requests", level="info")


def fatal(at_s: float, error: str, msg: str = "discovery failed") -> tuple[float, str]:
    return logged(at_s, msg, {"error": error} if error else {}, "fatal")


def text_of(lines: Iterable[tuple[float, str]]) -> str:
    """Return the lines in the order of time."""
    return "".join(f"{text}\n" for _at_s, text in sorted(lines, key=lambda line: line[0]))


def member(*lines: tuple[float, str], name: str = "a", end_s: float = 1000) -> MemberLines:
    """Return what is kept of the lines."""
    (file,) = parse_log(f"{name}.log", [text_of(lines).encode()])
    return MemberLines(name, file.lines, ZERO_NS + round(end_s * NS))


def seconds(at_ns: int | None) -> float | None:
    return None if at_ns is None else round((at_ns - ZERO_NS) / NS, 1)
