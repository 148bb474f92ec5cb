"""Unexpected errors in any thread or in the event loop are logged, and shown once."""

import asyncio
import faulthandler
import sys
import threading
from pathlib import Path

import pytest

from helios_desktop.core.system.log_file import log_path
from helios_desktop.core.system.unexpected_errors import ErrorReporter
from tests.support.systems import STATE_HOME


def fail() -> None:
    raise KeyError("hunter2")


def test_errors_of_all_threads_are_reported_even_without_a_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(STATE_HOME, str(tmp_path / "absent"))
    monkeypatch.setattr(faulthandler, "enable", lambda _file: None)  # pytest uses it
    monkeypatch.setattr(faulthandler, "disable", lambda: None)
    messages: list[str] = []
    before = sys.excepthook, threading.excepthook
    with ErrorReporter(messages.append).installed():
        thread = threading.Thread(target=fail)
        thread.start()
        thread.join()
        sys.excepthook(ValueError, ValueError(), None)
    assert ["KeyError" in messages[0], "ValueError" in messages[1]] == [True, True]
    assert (sys.excepthook, threading.excepthook) == before


async def test_repeated_error_in_a_callback_is_logged_and_shown_once(caplog: pytest.LogCaptureFixture) -> None:
    messages: list[str] = []
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(ErrorReporter(messages.append).handle_loop_error)
    for _attempt in range(3):
        loop.call_soon(fail)
    await asyncio.sleep(0)
    assert caplog.messages == ["unhandled error"]
    assert messages == [f"Internal error (KeyError): the details are in {log_path()}."]
