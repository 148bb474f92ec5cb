"""The Helios monitor works in a copy of the project without etcd support and the recorder."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.support.programs import needs_qt

pytestmark = pytest.mark.slow

ROOT: Final = Path(__file__).parents[2]
PARTS: Final = ("helios_desktop/etcd", "helios_desktop/service/recorder")
REGISTRATIONS: Final = {"helios_desktop/plugins.py": r"\bETCD\b", "helios_desktop/service/plugins.py": "open_recorder"}
"""Files that register the optional components, mapped to a regex that matches the registration lines."""
MAX_LINES: Final = 4


def copy_without_parts(copy: Path) -> None:
    for folder in ("helios_desktop", "server", "resources", "tests", "packaging", "docs"):
        shutil.copytree(ROOT / folder, copy / folder, ignore=shutil.ignore_patterns("__pycache__", "*.xz"))
    shutil.copy(ROOT / "pyproject.toml", copy)
    for part in PARTS:
        shutil.rmtree(copy / part)
    for name, mark in REGISTRATIONS.items():
        lines = (copy / name).read_text("utf-8").splitlines(keepends=True)
        kept_lines = [line for line in lines if not re.search(mark, line)]
        assert 0 < len(lines) - len(kept_lines) <= MAX_LINES
        (copy / name).write_text("".join(kept_lines), "utf-8")


@needs_qt
def test_app_works_without_etcd_and_recorder(tmp_path: Path) -> None:
    copy_without_parts(tmp_path)
    paths = os.pathsep.join(str(tmp_path / folder) for folder in (".", "server", "resources"))
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "COV_"))}

    def run(*arguments: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, *arguments]
        return subprocess.run(
            command, cwd=tmp_path, env=environment | {"PYTHONPATH": paths}, capture_output=True, encoding="utf-8"
        )

    for package in ("helios_desktop.etcd", "helios_desktop.service.recorder"):
        assert "ModuleNotFoundError" in run("-c", f"import {package}").stderr
    for program in (("helios_desktop", "--help"), ("helios_desktop.service", "--check-config")):
        app_run = run("-m", *program)
        assert app_run.returncode == 0, app_run.stderr
    test_run = run("-m", "pytest", "-q", "-x", "tests/test_acceptance.py")
    assert test_run.returncode == 0, test_run.stdout
    assert "skipped" not in test_run.stdout
