"""The `doctor` command, and reporting of unhandled errors and crashes."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.without_qt import WITHOUT_QT, run
from tests.support.systems import posix_processes

pytestmark = pytest.mark.slow

FAILING = """
import sys
from helios_desktop import __main__
from helios_desktop.cli.commands import doctor

def fail(*files, **options):
    raise LookupError("hunter2")

doctor.doctor = fail
sys.argv[1:] = ["doctor"]
sys.exit(__main__.main())
"""
LOG = ".local/state/helios-desktop/helios-desktop.log"
KILLED = FAILING.replace('raise LookupError("hunter2")', "import ctypes; ctypes.string_at(0)")


def test_doctor_works_without_qt_and_without_a_display(tmp_path: Path) -> None:
    code, out, err = run(["-c", WITHOUT_QT, "doctor", "--json"], {}, tmp_path)
    steps = {record["step"]: record["outcome"] for record in map(json.loads, out.splitlines())}
    assert code == 0
    assert err == ""
    assert steps["windows"] == "note"
    assert steps["settings"] == "ok"


def test_unhandled_error_logs_traceback_without_data(tmp_path: Path) -> None:
    code, out, err = run(["-c", FAILING], {}, tmp_path)
    assert code == 1
    assert out == ""
    assert err.count("\n") == 1
    assert "LookupError" in err
    log = tmp_path / LOG
    assert str(log) in err
    assert "LookupError\n" in log.read_text()
    assert "hunter2" not in err + log.read_text()


@posix_processes
def test_crash_of_the_interpreter_is_in_the_log(tmp_path: Path) -> None:
    process = subprocess.run([sys.executable, "-c", KILLED], env={"HOME": str(tmp_path)}, capture_output=True)
    assert process.returncode < 0
    assert "Segmentation fault" in (tmp_path / LOG).read_text()
