"""The script that reads the log on a member's machine."""

import gzip
import subprocess
import sys
import time
from pathlib import Path

import pytest
from tests.support.etcd.log_lines import ZERO_NS, fatal, text_of

from helios_desktop.etcd.live import node_log
from helios_desktop.etcd.live.node_log import SCRIPT, LogRequest, parse_output, read_here
from helios_protocol.timestamps import NS

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="members run on Linux")


@pytest.fixture
def pod(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(node_log, "LOG_FILES", (f"{tmp_path}/*.log*",))
    monkeypatch.setattr(node_log, "LOG_UNITS", ("no-such-unit",))
    return tmp_path


def ago(age_s: float, error: str) -> str:
    return text_of([fatal(time.time() - ZERO_NS / NS - age_s, error)])


async def errors(request: LogRequest) -> set[object]:
    return {line.fields["error"] for file in (await read_here(request)).files for line in file.lines}


async def test_lines_since_a_time_are_read_from_all_files(pod: Path) -> None:
    (pod / "0.log.1.gz").write_bytes(gzip.compress((ago(9000, "old") + ago(60, "rotated")).encode()))
    (pod / "0.log").write_text(ago(0, "new"))
    assert await errors(LogRequest(3600, 10_000)) == {"rotated", "new"}


async def test_only_the_end_of_a_large_file_is_read(pod: Path) -> None:
    (pod / "0.log").write_text(ago(0, "first") + "x\n" * 10_000 + ago(0, "last"))
    assert await errors(LogRequest(3600, 10_000)) == {"last"}


async def test_name_of_a_file_is_no_command(pod: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(pod)
    (pod / "$(touch${IFS}ran);`touch${IFS}ran`.log").write_text(ago(0, "odd"))
    assert await errors(LogRequest(3600, 10_000)) == {"odd"}
    assert not (pod / "ran").exists()


def test_journal_gives_its_time_to_a_line_of_etcd_3_4(pod: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    journalctl = pod / "journalctl"
    journalctl.write_text(
        """#!/bin/sh
case "$*" in *short-iso*) printf '%s cp1 etcd[1]: ' "$(date +%FT%T%z)";; esac
echo peer ab became active
"""
    )
    journalctl.chmod(0o755)
    monkeypatch.setenv("PATH", str(pod), prepend=":")
    request = LogRequest(3600, 10_000)
    output = subprocess.check_output(["sh", "-c", SCRIPT, "sh", *request.arguments])
    (file,) = parse_output([output], request).files
    assert len(file.lines) == 1


@pytest.mark.parametrize("output", [b"", b"Welcome", b"9" * 5000, b"1\n==> \xff <==\n{"])
def test_odd_output_has_no_lines(output: bytes) -> None:
    assert not parse_output([output], LogRequest(1, 1)).files


def test_script_can_pass_through_any_login_shell() -> None:
    assert set(SCRIPT).isdisjoint("!\\\n")


@pytest.mark.parametrize("size", [1, 7, 10_000])
def test_output_can_arrive_in_any_parts(size: int) -> None:
    output = f"{int(time.time())}\n==> one <==\n{ago(0, 'a')}\n==> two <==\n{ago(0, 'b')}".encode()
    log = parse_output((output[at : at + size] for at in range(0, len(output), size)), LogRequest(60, 10_000))
    assert [(line.file, line.number) for file in log.files for line in file.lines] == [("one", 1), ("two", 1)]
