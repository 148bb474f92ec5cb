"""Gateway logging: one line per record, as text or JSON."""

import json
import logging
import sys
from typing import Any

import pytest

from helios_gateway import logs
from tests.support.programs import import_uvloop


def record(message: str, *args: object, **facts: Any) -> logging.LogRecord:
    log_record = logging.LogRecord("helios_gateway.websocket.hub", logging.WARNING, __file__, 1, message, args, None)
    log_record.created = 1_800_000_000.25
    log_record.msecs = 250.0
    if facts:
        setattr(log_record, logs.EXTRA_FIELDS, facts)
    return log_record


def failed() -> logging.LogRecord:
    log_record = record("a part failed")
    try:
        int("broken on purpose")
    except ValueError:
        log_record.exc_info = sys.exc_info()
    return log_record


def test_json_log_has_time_in_utc_level_and_extra_fields() -> None:
    line = logs.JsonLines().format(record("%s of %d", "one", 2, status=404, path="/a"))
    assert json.loads(line) == {
        "at": "2027-01-15T08:00:00.250Z",
        "level": "warning",
        "logger": "helios_gateway.websocket.hub",
        "message": "one of 2",
        "status": 404,
        "path": "/a",
    }


def test_json_log_has_the_traceback_on_one_line() -> None:
    line = logs.JsonLines().format(failed())
    assert "\n" not in line
    assert "ValueError: invalid literal" in json.loads(line)["exception"]


@pytest.mark.parametrize("form", [logs.TextLines(), logs.JsonLines()], ids=["text", "json"])
def test_clients_cannot_forge_log_lines(form: logging.Formatter) -> None:
    line = form.format(record("who: %s", "x\nhelios-gateway: ERROR: forged\x1b[2J"))
    assert "\n" not in line
    assert "\x1b" not in line


def test_reconfiguring_does_not_duplicate_handler() -> None:
    logs.reset()  # a service that an earlier test has reloaded leaves its handler
    root = logging.getLogger()
    before = root.handlers[:]
    level = root.level
    try:
        logs.configure("info", "text")
        logs.configure("error", "json")
        mine = [handler for handler in root.handlers if handler not in before]
        assert [type(handler.formatter) for handler in mine] == [logs.JsonLines]
        assert root.level == logging.ERROR
        logs.reset()
        assert root.handlers == before
    finally:
        root.handlers[:] = before
        root.setLevel(level)


@pytest.mark.slow
def test_uvloop_is_used_if_installed(monkeypatch: pytest.MonkeyPatch) -> None:
    uvloop = import_uvloop()
    from helios_desktop.service.service import _loop_factory  # noqa: PLC0415 - after the loop that it needs

    assert _loop_factory() is uvloop.new_event_loop
    monkeypatch.setitem(sys.modules, "uvloop", None)
    assert _loop_factory() is None
