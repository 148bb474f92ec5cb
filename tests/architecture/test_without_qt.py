"""The test suite in the environment that `make test` creates if Qt's system libraries are missing."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="only Linux can lack the libraries")]

ROOT = Path(__file__).parents[2]
ADVICE = "Skipped the tests that need Qt's libraries. To get them: sudo "
Pytest = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture(scope="module")
def run_pytest(tmp_path_factory: pytest.TempPathFactory) -> Pytest:
    """Return a function that runs pytest without PySide6, and with a libGL that cannot be loaded."""
    folder = tmp_path_factory.mktemp("without-qt")
    (folder / "libGL.so.1").touch()
    env = {name: value for name, value in os.environ.items() if name != "CI" and not name.startswith("PYTEST_")}
    env |= {"LD_LIBRARY_PATH": str(folder), "PYTHONPATH": "packaging"}
    setup = [sys.executable, "-m", "helios_packaging.environment", "test", str(folder / "venv")]
    subprocess.run(setup, cwd=ROOT, env=env, check=True)
    assert not list(folder.glob("venv/lib/*/site-packages/PySide6"))

    def run(*arguments: str) -> subprocess.CompletedProcess[str]:
        command = [str(folder / "venv/bin/pytest"), "-n0", "-q", "-p", "no:cacheprovider", *arguments]
        return subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True)

    return run


def test_quick_tier_skips_only_gui_modules(run_pytest: Pytest, tmp_path: Path) -> None:
    report = tmp_path / "report.xml"

    process = run_pytest("-k", "test_sampling.py or test_main.py or test_doctor.py", f"--junitxml={report}")

    assert process.returncode == 0, process.stdout
    assert process.stdout.splitlines()[-2].startswith(ADVICE)
    cases = ET.parse(report).iterfind(".//testcase[skipped]")  # noqa: S314 - pytest's own report
    assert {case.get("name") for case in cases} == {
        "tests.cli.test_window_arguments",
        "tests.qt",
        "tests.test_acceptance",
    }


def test_docs_and_packaging_tests_are_collected(run_pytest: Pytest) -> None:
    process = run_pytest("--collect-only", "tests/docs", "tests/packaging")
    assert process.returncode == 0, process.stdout


def test_gui_folder_gives_advice_instead_of_a_traceback(run_pytest: Pytest) -> None:
    assert run_pytest("tests/qt").stderr.startswith(ADVICE)
