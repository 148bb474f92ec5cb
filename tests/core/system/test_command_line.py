"""Both commands exit without a traceback on output errors and invalid shell completion requests."""

import errno
import io
import os
import subprocess
import sys
from pathlib import Path

import pytest

from helios_desktop.cli import main as desktop
from helios_desktop.core.system.command_line import completion_variable
from helios_desktop.service import cli as gateway

MAINS = {"helios-desktop": desktop.main, "helios-gateway": gateway.main}


class _FullDisk(io.BytesIO):
    """A stream whose first flush after a write fails with ENOSPC."""

    def flush(self) -> None:
        if self.tell():
            self.seek(0)
            raise OSError(errno.ENOSPC, "No space left on device")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "completion"),
    [
        ("helios-gateway --help", ""),
        ("helios-gateway user --help", ""),
        ("helios-gateway user add --help", ""),
        ("helios-gateway user add ada --accounts accounts --password-file password", ""),
        ("helios-gateway --print-config", ""),
        ("helios-gateway --check-config", ""),
        ("helios-gateway", "zsh_source"),
        ("helios-desktop", "zsh_source"),
    ],
)
def test_output_to_a_full_disk_is_an_error(
    line: str, completion: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    name, *arguments = line.split()
    monkeypatch.chdir(tmp_path)
    Path("password").write_text("correct horse battery")
    monkeypatch.setenv(completion_variable(name), completion)
    with monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", io.TextIOWrapper(_FullDisk(), "utf-8"))
        assert MAINS[name](arguments) == 1
    error = "Cannot write the output: No space left on device. Choose another destination."
    assert capsys.readouterr().err == f"{name}: {error}\n"


@pytest.mark.slow
@pytest.mark.parametrize("line", ["--help", "--print-config"])
def test_closed_pipe_is_no_error(line: str) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "wb") as pipe:
        command = [sys.executable, "-m", "helios_desktop.service", *line.split()]
        process = subprocess.run(command, stdout=pipe, stderr=subprocess.PIPE)
    assert process.returncode == 0
    assert process.stderr == b""


@pytest.mark.parametrize("name", MAINS)
@pytest.mark.parametrize("variables", [{}, {"COMP_WORDS": "a"}, {"COMP_WORDS": "a", "COMP_CWORD": "last"}])
def test_completion_without_valid_words_is_a_usage_error(
    name: str, variables: dict[str, str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    for variable, value in (variables | {completion_variable(name): "bash_complete"}).items():
        monkeypatch.setenv(variable, value)
    assert MAINS[name]([]) == 2
    assert f"unset {completion_variable(name)}" in capsys.readouterr().err
