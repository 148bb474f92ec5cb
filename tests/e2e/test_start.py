"""Modules imported at startup, and options that exit immediately."""

import os
import subprocess
import sys

import pytest

from tests.support.programs import needs_qt

VERSION = """
import sys
from helios_desktop.__main__ import main

sys.argv[1:] = ["--version"]
assert main() == 0
print(sorted({"click", "asyncio", "msgspec", "numpy", "PySide6"} & set(sys.modules)))
"""

HELP = """
import sys
from helios_desktop.cli.main import main

assert main(["--help"]) == 0
large = {"aiohttp", "numpy", "PySide6", "helios_desktop.cli.commands.tail", "helios_desktop.etcd"}
print(sorted(large & set(sys.modules)))
"""

MODULES = """
import sys
import helios_desktop.qt.app.startup
from helios_desktop.cli.main import COMMANDS, load_command

for name in COMMANDS:
    load_command(name)

print(sorted({"aiohttp"} & set(sys.modules)))
"""

QT = """
import builtins
from helios_desktop.cli.commands.window import _gui_startup_problem

plain = builtins.__import__
assert _gui_startup_problem() == ""
print(builtins.__import__ is plain)
"""


def run(program: str) -> list[str]:
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split(
        "\n"
    )


def test_version_option_loads_no_large_modules() -> None:
    version, modules, _end = run(VERSION)
    assert version.startswith("helios-desktop ")
    assert modules == "[]"


@pytest.mark.slow
@needs_qt
def test_http_client_is_imported_lazily() -> None:
    modules, _end = run(MODULES)
    assert modules == "[]"


@pytest.mark.slow
@needs_qt
def test_window_is_loaded_without_the_import_hook_of_pyside() -> None:
    assert run(QT)[0] == "True"


@pytest.mark.slow
def test_help_loads_no_command_and_no_large_modules() -> None:
    assert run(HELP)[-2] == "[]"


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--help", "--version"])
def test_closed_pipe_is_not_an_error(option: str) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as pipe:
        process = subprocess.run([sys.executable, "-m", "helios_desktop", option], stdout=pipe, stderr=subprocess.PIPE)
    assert process.returncode == 0
    assert process.stderr == b""
