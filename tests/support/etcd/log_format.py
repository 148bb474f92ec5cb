"""Lines as etcd writes them."""

import json
from datetime import UTC, datetime
from typing import Final

from helios_desktop.etcd.logs.parse.line import LogFile
from helios_desktop.etcd.logs.parse.parser import parse_log

START_S: Final = 1_767_225_600
"""2026-01-01T00:00:00Z"""
LEADER: Final = "61bafb7819993ab became leader at term 12"


def written(message: str, at_s: float = 0, level: str = "info", fields: dict[str, object] | None = None) -> str:
    """Return a line of JSON, `at_s` seconds after the start."""
    at = f"{datetime.fromtimestamp(START_S + at_s, UTC):%Y-%m-%dT%H:%M:%S.%f}Z"
    line = {"level": level, "ts": at, "caller": "etcdserver/server.go:1", "msg": message, **(fields or {})}
    return json.dumps(line, separators=(",", ":"))


def parsed(*lines: str) -> LogFile:
    """Return what is kept of the lines of one member."""
    (file,) = parse_log("etcd.log", ["".join(f"{line}\n" for line in lines).encode()])
    return file


def after_start_s(at_ns: int) -> float:
    """Return the seconds since the start."""
    return (at_ns - START_S * 10**9) / 1e9
