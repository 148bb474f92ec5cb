"""Platform compatibility helpers. Most Windows behaviour can be tested on any platform."""

import errno
import os
import subprocess
import sys
from itertools import pairwise
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_system import compat


@pytest.mark.parametrize(
    ("is_windows", "command", "words"),
    [
        (True, r'"C:\My Tools\a.exe" \\server\b "C:\" #ops', [r"C:\My Tools\a.exe", r"\\server\b", "C:\\", "#ops"]),
        (False, r"my\ tool 'a\b' #ops", ["my tool", r"a\b", "#ops"]),
    ],
)
def test_backslash_in_a_command_is_kept_on_windows(
    monkeypatch: pytest.MonkeyPatch, is_windows: bool, command: str, words: list[str]
) -> None:
    monkeypatch.setattr(compat, "IS_WINDOWS", is_windows)
    assert compat.split_command(command) == words


@pytest.fixture
def tools(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a folder in PATH. The working directory contains planted programs."""
    for name in ("tools/page", "tools/page.exe", "cwd/page.exe", "cwd/planted.exe", "cwd/bin/planted.exe"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.chdir(tmp_path / "cwd")
    monkeypatch.setenv("PATH", os.pathsep.join(["", ".", "bin", f'"{tmp_path / "tools"}"']))
    return tmp_path / "tools"


@pytest.mark.parametrize("name", ["page", "page.exe"])
def test_windows_lookup_finds_program(tools: Path, name: str) -> None:
    assert compat.find_windows_program(name) == tools / "page.exe"
    assert compat.find_windows_program(str(tools / name)) == tools / "page.exe"


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize("program", ["planted", "planted.exe", "./page.exe", "bin/planted", "C:planted", ""])
def test_windows_lookup_ignores_cwd(program: str) -> None:
    with pytest.raises(FileNotFoundError):
        compat.find_windows_program(program)


def test_powershell_quotes_malicious_argument(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(compat, "IS_WINDOWS", True)
    assert compat.join_command(["tail", r"C:\a.helios", "a';b’$(c)", ""]) == r"tail C:\a.helios 'a'';b’’$(c)' ''"


def test_sqlite_uri_of_a_network_drive_has_no_host() -> None:
    path = Mock(as_uri=lambda: "file://server/share/a")
    assert compat.sqlite_uri(path) == "file:////server/share/a"


def test_refused_connection_has_the_same_text_on_all_systems() -> None:
    error = ConnectionRefusedError(errno.EINVAL, "The remote computer refused the network connection", None, 1225)
    for refusal in (error, ConnectionRefusedError(errno.ECONNREFUSED, "Connect call failed ('::1', 1)")):
        assert compat.os_error_message(refusal) == "Connection refused"


def test_clock_has_steps_below_a_millisecond() -> None:
    times_ns = sorted({compat.elapsed_ns() for _reading in range(1_000)})
    assert min(later - earlier for earlier, later in pairwise(times_ns)) < 1_000_000


def test_pipes_get_utf_8_and_plain_line_ends() -> None:
    program = (
        "import sys; from helios_desktop.core.system.terminal import prepare_streams; prepare_streams(); "
        "print(chr(0x2192)); print(chr(0x201C), file=sys.stderr)"
    )
    process = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, env=os.environ | {"LC_ALL": "C.UTF-8"}
    )
    assert process.stdout.decode() == "→\n"
    assert process.stderr.decode() == "“\n"
