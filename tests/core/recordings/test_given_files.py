"""Which files are a recording and which are logs, and the temporary recording of logs."""

from pathlib import Path

import pytest

from helios_desktop.api import read_recording
from helios_desktop.core.journal.files import CancelledError, RecordingError
from helios_desktop.core.recordings.given_files import as_recording, only_recording
from tests.support.cancelling import cancelled_if
from tests.support.etcd.real_logs import REAL
from tests.support.systems import assert_mode

STOPS = REAL / "stops.tar.xz"


def test_content_decides_between_our_journal_and_that_of_systemd(tmp_path: Path) -> None:
    path = tmp_path / "cp1.journal"
    path.write_bytes(b"Dec 25 19:36:59 cp1 etcd[812]: {}\n")
    assert only_recording([path]) is None
    path.write_bytes(b"SQLite format 3\0")
    assert only_recording([path]) == path
    with pytest.raises(RecordingError, match="Several recordings"):
        only_recording([path, tmp_path / "a.helios"])


def test_recording_of_logs_is_private_and_can_be_cancelled(tmp_path: Path) -> None:
    with cancelled_if(lambda: True), pytest.raises(CancelledError):
        as_recording([STOPS], tmp_path, lambda _done: None)
    assert not any(path.is_file() for path in tmp_path.rglob("*"))
    path = as_recording([STOPS], tmp_path, lambda _done: None)
    assert_mode(path.parent, 0o700)


def test_python_api_reads_logs() -> None:
    found = read_recording(STOPS)
    assert found.incidents[0].cause == "stopped"
    assert found.incidents[0].faults[0].node == "cp2"
    assert "3 files" in found.remarks[0]
