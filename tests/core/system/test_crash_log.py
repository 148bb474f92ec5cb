"""Crash reports: saved once per error, without data, and limited in number."""

import asyncio
import faulthandler
import sys
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from helios_desktop.core.system import crash_log as module
from helios_desktop.core.system.crash_log import MAX_REPORT_LENGTH, MAX_REPORTS, CrashLog, error_text

SECRET = "hunter2"


@pytest.fixture
def faults(tmp_path: Path) -> CrashLog:
    return CrashLog(tmp_path / "faults")


def raised(fail: Callable[[], object]) -> BaseException:
    with pytest.raises((KeyError, AttributeError, RecursionError)) as caught:
        fail()
    return caught.value


def deep(password: str) -> None:
    token = {password: SECRET}
    try:
        raise ConnectionRefusedError(111, f"https://ada:{SECRET}@prod", SECRET)
    except OSError as error:
        raise KeyError(f"{token}") from error


def test_crash_report_has_error_types_and_lines_but_no_data() -> None:
    text = error_text(raised(lambda: deep(SECRET)))
    assert SECRET not in text
    assert "prod" not in text
    assert text.startswith("KeyError\n")
    assert "caused by: ConnectionRefusedError ECONNREFUSED\n" in text
    assert "test_crash_log.py:" in text
    assert " deep\n" in text


def test_name_of_a_missing_attribute_is_included() -> None:
    assert error_text(raised(lambda: Path().nowhere)).startswith("AttributeError nowhere\n")  # type: ignore[attr-defined]


def test_exception_group_lists_its_members() -> None:
    group = ExceptionGroup(SECRET, [ValueError(SECRET), TypeError(SECRET)])
    assert error_text(group) == "ExceptionGroup\none of them: ValueError\none of them: TypeError\n"


def test_long_traceback_is_shortened_in_the_middle() -> None:
    def again() -> None:
        again()

    lines = error_text(raised(again)).splitlines()
    assert lines[0] == "RecursionError"
    assert any(" more …" in line for line in lines)
    assert len(lines) < 60


def test_repeated_error_is_saved_and_shown_once(faults: CrashLog) -> None:
    messages: list[str] = []
    for _attempt in range(30):
        faults.report(raised(lambda: deep("")), messages.append)
    assert len(messages) == len(faults.reports()) == 1
    assert "KeyError" in messages[0]
    assert SECRET not in messages[0]


def test_crash_reports_are_private(faults: CrashLog) -> None:
    faults.save(ValueError())
    (path,) = faults.reports()
    assert path.stat().st_mode & 0o077 == 0
    assert path.parent.stat().st_mode & 0o077 == 0


def test_number_and_size_are_limited(faults: CrashLog, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "error_text", lambda error: str(error) * MAX_REPORT_LENGTH)
    for number in range(MAX_REPORTS + 3):
        faults.save(type(f"Error{number}", (Exception,), {})(number))
    kept = faults.reports()
    assert len(kept) == MAX_REPORTS
    assert kept[-1].read_text().endswith("7")
    assert all(path.stat().st_size <= MAX_REPORT_LENGTH for path in kept)


def test_next_start_shows_new_crash_reports_once(faults: CrashLog) -> None:
    faults.save(ValueError())
    following = CrashLog(faults.folder)
    assert len(following.unseen()) == 1
    following.mark_seen()
    assert not following.unseen()
    assert len(following.reports()) == 1
    following.delete_all()
    assert not following.reports()


def test_traceback_of_a_crashed_interpreter_becomes_a_crash_report(faults: CrashLog) -> None:
    faults.folder.mkdir()
    source_file = module.__file__
    written = f'Fatal Python error: Segmentation fault\n\nCurrent thread 0x1:\n  File "{source_file}", line 3 in keep\n'
    (faults.folder / "2026-01-01T00-00-00-000000-17.watch").write_text(written)
    (faults.folder / "2026-01-01T00-00-00-000000-18.watch").write_text("")
    (path,) = faults.unseen()
    assert 'File "' not in path.read_text()
    assert "  helios_desktop/core/system/crash_log.py, line 3 in keep\n" in path.read_text()
    assert [path.name[-9:] for path in faults.folder.glob("*.watch")] == ["-18.watch"], (
        "its process may still be running"
    )


def test_unwritable_folder_causes_no_errors(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    faults = CrashLog(tmp_path / "file" / "faults")
    with faults.caught(lambda _message: None):
        assert faults.save(ValueError())
    assert not faults.unseen()
    faults.mark_seen()
    faults.delete_all()


def test_unhandled_errors_of_all_threads_are_saved(faults: CrashLog, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(faulthandler, "enable", lambda _file: None)  # pytest uses it
    monkeypatch.setattr(faulthandler, "disable", lambda: None)
    messages: list[str] = []
    before = sys.excepthook, threading.excepthook
    with faults.caught(messages.append):
        thread = threading.Thread(target=deep, args=("",))
        thread.start()
        thread.join()
        error = ValueError()
        sys.excepthook(ValueError, error, None)
    assert ["KeyError" in messages[0], "ValueError" in messages[1]] == [True, True]
    assert (sys.excepthook, threading.excepthook) == before
    assert not tuple(faults.folder.glob("*.watch"))


async def test_error_in_a_callback_is_saved(faults: CrashLog) -> None:
    messages: list[str] = []
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(faults.handler(messages.append))
    loop.call_soon(deep, "")
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert len(messages) == len(faults.reports()) == 1
