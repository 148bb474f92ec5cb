"""The log file: private, shared by several processes, and without secrets."""

import logging
from pathlib import Path

import pytest

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.system import log_file
from helios_desktop.core.system.log_file import logging_to
from tests.support.systems import assert_mode

LOG = logging.getLogger("helios_desktop.test")
TOKEN = "0123456789abcdef0123456789abcdef"


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "state" / "helios-desktop.log"


@pytest.mark.parametrize(
    "text",
    [
        f"GET https://gateway:8443/ws/cluster?node=node1&token={TOKEN}",
        "wss://ada:hunter2@gateway/ws",
        "{'Authorization': 'Bearer hunter2'}",
        '{"username": "ada", "password": "hunter2"}',
        "Set-Cookie: hunter2",
        f"unknown session {TOKEN}",
        "eyJhbGciOiJIUzI1NiJ9.hunter2.hunter2",
    ],
)
def test_secret_in_a_value_is_not_logged(path: Path, text: str) -> None:
    with logging_to(path, "info"):
        LOG.info("failed: %s", text)
        LOG.info("failed: %s", ValueError(text))
        LOG.error("unexpected error", exc_info=ValueError(text))
    log_text = path.read_text("utf-8")
    assert log_text.count("failed: ") == 2
    assert "ValueError" in log_text
    assert "hunter2" not in log_text
    assert TOKEN not in log_text


def test_log_file_is_private_and_has_the_wanted_level(path: Path) -> None:
    with logging_to(path, "warning"):
        LOG.info("too detailed")
        LOG.warning("%s after %d s", Cause.REFUSED, 3)
    LOG.error("after the program")
    (line,) = path.read_text("utf-8").splitlines()
    assert line.endswith(" helios_desktop.test: refused after 3 s")
    assert_mode(path, 0o600)
    assert_mode(path.parent, 0o700)


def test_rotation_keeps_the_lines_of_all_processes(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_file, "MAX_BYTES", 1)
    record = LOG.makeRecord(LOG.name, logging.INFO, "", 0, "line %d", (1,), None)
    path.parent.mkdir()
    # Each process has a handler of its own.
    first = log_file._SharedFileHandler(path)
    second = log_file._SharedFileHandler(path)
    for handler in (first, second):
        handler.emit(record)  # the second one rotates the file that the first one still has open
    monkeypatch.setattr(log_file, "MAX_BYTES", 1_000)
    first.emit(record)
    first.close()
    second.close()
    older = path.with_name(f"{path.name}.1")
    assert_mode(older, 0o600)
    assert len(older.read_text("utf-8").splitlines()) == 1
    assert len(path.read_text("utf-8").splitlines()) == 2


def test_program_works_without_a_log_file(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "file").touch()
    with logging_to(tmp_path / "file" / "helios-desktop.log", "info"):
        LOG.error("lost")
    assert capfd.readouterr().err == ""
