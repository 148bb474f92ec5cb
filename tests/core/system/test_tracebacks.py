"""Logged tracebacks omit data values and are truncated."""

import errno
from collections.abc import Callable
from pathlib import Path

import pytest

from helios_desktop.core.system.tracebacks import traceback_text

SECRET = "hunter2"


def raised(fail: Callable[[], object]) -> BaseException:
    with pytest.raises((KeyError, AttributeError, RecursionError)) as caught:
        fail()
    return caught.value


def deep(password: str) -> None:
    token = {password: SECRET}
    try:
        raise ConnectionRefusedError(errno.ECONNREFUSED, f"https://ada:{SECRET}@prod", SECRET)
    except OSError as error:
        raise KeyError(f"{token}") from error


def test_traceback_has_error_types_and_lines_but_no_data() -> None:
    text = traceback_text(raised(lambda: deep(SECRET)))
    assert SECRET not in text
    assert "prod" not in text
    assert text.startswith("KeyError\n")
    assert "caused by: ConnectionRefusedError ECONNREFUSED\n" in text.replace("WSA", "")  # the prefix of Windows
    assert "test_tracebacks.py:" in text
    assert " deep\n" in text


def test_name_of_a_missing_attribute_is_included() -> None:
    assert traceback_text(raised(lambda: Path().nowhere)).startswith("AttributeError nowhere\n")


def test_exception_group_lists_its_members() -> None:
    group = ExceptionGroup(SECRET, [ValueError(SECRET), TypeError(SECRET)])
    assert traceback_text(group) == "ExceptionGroup\none of them: ValueError\none of them: TypeError\n"


@pytest.mark.slow
def test_long_traceback_is_shortened_in_the_middle() -> None:
    def again() -> None:
        again()

    lines = traceback_text(raised(again)).splitlines()
    assert lines[0] == "RecursionError"
    assert any(" more …" in line for line in lines)
    assert len(lines) < 60
