"""Writing without blocking."""

import io
import logging
import sys

import pytest

from helios_gateway import logs
from helios_system import streams
from helios_system.streams import BackgroundStream
from tests.support.held_stream import HeldStream
from tests.support.waiting import until


async def test_write_error_is_raised_by_a_later_call() -> None:
    closed = io.StringIO()
    closed.close()
    stream = BackgroundStream(closed)
    stream.write("text")
    stream.drain()

    with pytest.raises(ValueError, match="closed"):
        stream.flush()


async def test_blocked_log_drops_lines_and_says_how_many(monkeypatch: pytest.MonkeyPatch) -> None:
    held = HeldStream()
    monkeypatch.setattr(sys, "stderr", held)
    monkeypatch.setattr(streams, "MAX_WAITING_WRITES", 2)
    log = logging.getLogger("held")
    logs.configure("warning", "text")

    for number in range(5):
        log.warning("line %d", number)
    held.released.set()

    def is_reported() -> bool:
        log.warning("later")
        return "were dropped" in held.getvalue()

    await until(is_reported)
    logs.reset()
    first, second, notice, *_later = held.getvalue().splitlines()
    assert first.endswith("line 0")
    assert second.endswith("line 1")
    assert "log lines were dropped" in notice
