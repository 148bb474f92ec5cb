"""`doctor`: output, exit codes, and the bug report, which is written only if the user confirms."""

import io
import json
import shlex
import sys
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from helios_desktop.cli.arguments import parse
from helios_desktop.cli.check import create_bug_report, doctor, send_test_alert
from helios_desktop.cli.diagnostics import DiagnosticStep, Machine, WindowFacts
from helios_desktop.cli.options import BugReportOptions, DoctorOptions
from helios_desktop.cli.output import CommandError, ExitCode
from tests.cli.conftest import machine, with_windows

__all__ = ["machine", "with_windows"]  # fixtures


def test_doctor_options(capsys: pytest.CaptureFixture[str]) -> None:
    assert parse(["doctor", "--json"]).doctor == DoctorOptions(as_json=True)
    assert parse(["doctor", "--send-test-alert"]).doctor == DoctorOptions(sends_test_alert=True)
    arguments = ["doctor", "--bundle", "a.zip", "--yes", "--with-hosts", "--with-recording", "b.helios"]
    options = BugReportOptions(Path("a.zip"), is_confirmed=True, has_hosts=True, recording=Path("b.helios"))
    assert parse(arguments).doctor == DoctorOptions(bug_report=options)
    for wrong in (["--show"], ["--bundle", "a.zip", "--json"], ["--bundle", "a.zip", "--send-test-alert"]):
        with pytest.raises(SystemExit) as ended:
            parse(["doctor", *wrong])
        assert ended.value.code == ExitCode.USAGE
    assert "--bundle" in capsys.readouterr().err


async def test_doctor_prints_a_line_per_step_and_hints_below(machine: Machine) -> None:
    out = io.StringIO()
    assert await doctor(machine, as_json=False, out=out) == ExitCode.SUCCESS
    lines = out.getvalue().splitlines()
    assert lines[0].startswith("✓ Versions ")
    assert "  Helios Desktop 0.1.0, " in lines[0]
    place = next(place for place, line in enumerate(lines) if line.startswith("! Keyring"))
    assert lines[place + 1].strip().startswith("Install and unlock one")


async def test_failed_step_sets_exit_code_and_json_has_an_object_per_step(
    with_windows: Callable[[WindowFacts], Machine],
) -> None:
    out = io.StringIO()
    broken = with_windows(WindowFacts(failure="no plugin"))
    assert await doctor(broken, as_json=True, out=out) == ExitCode.FAILURE
    records = [json.loads(line) for line in out.getvalue().splitlines()]
    assert [record["step"] for record in records] == list(DiagnosticStep)
    assert records[1] | {"took_s": 0} == {
        "type": "doctor",
        "step": "windows",
        "outcome": "failed",
        "took_s": 0,
        "text": "Qt crashed: no plugin",
        "advice": records[1]["advice"],
    }


async def test_bug_report_is_shown_before_the_confirmation(machine: Machine, tmp_path: Path) -> None:
    out, path = io.StringIO(), tmp_path / "report.zip"
    shown: list[str] = []

    def confirm(_question: str) -> bool:
        shown.append(out.getvalue())
        return not path.exists()

    options = BugReportOptions(path, shows_content=True)
    assert await create_bug_report(machine, options, confirm=confirm, out=out) == ExitCode.SUCCESS
    assert "versions.json" in shown[0]
    assert '"aiohttp": "3.13"' in shown[0]
    with zipfile.ZipFile(path) as packed:
        assert all(name in shown[0] for name in packed.namelist())
    with pytest.raises(CommandError, match="no file was written"):
        await create_bug_report(machine, options, confirm=confirm, out=out)


async def test_bug_report_without_terminal_needs_yes_option(machine: Machine, tmp_path: Path) -> None:
    out, path = io.StringIO(), tmp_path / "report.zip"
    with pytest.raises(CommandError, match="--yes") as refused:
        await create_bug_report(machine, BugReportOptions(path), confirm=None, out=out)
    assert refused.value.code is ExitCode.USAGE
    assert not path.exists()
    assert (
        await create_bug_report(machine, BugReportOptions(path, is_confirmed=True), confirm=None, out=out)
        == ExitCode.SUCCESS
    )
    assert path.exists()


async def test_bug_report_with_missing_recording_fails(machine: Machine, tmp_path: Path) -> None:
    options = BugReportOptions(tmp_path / "report.zip", is_confirmed=True, recording=tmp_path / "none.helios")
    with pytest.raises(CommandError, match=r"none\.helios"):
        await create_bug_report(machine, options, confirm=None, out=io.StringIO())


async def test_test_alert_prints_a_line_per_target_and_sets_the_exit_code(machine: Machine) -> None:
    def command(code: str) -> str:
        return shlex.join([sys.executable, "-c", code])

    out = io.StringIO()
    machine.settings.put(("alerts", "command"), command(""))
    assert await send_test_alert(machine.settings, as_json=False, out=out) == ExitCode.SUCCESS
    assert out.getvalue().startswith("✓ Command ")
    out = io.StringIO()
    machine.settings.put(("alerts", "command"), command("raise SystemExit(1)"))
    assert await send_test_alert(machine.settings, as_json=True, out=out) == ExitCode.FAILURE
    record = json.loads(out.getvalue())
    assert (record["type"], record["step"], record["outcome"]) == ("test_alert", "command", "failed")


async def test_test_alert_without_a_target_names_the_mistakes_in_the_settings(machine: Machine) -> None:
    machine.settings.path.parent.mkdir()
    machine.settings.path.write_text('[alerts]\nwebhook = "chat.example.com"')
    with pytest.raises(CommandError, match=r"No webhook .* Line 2: “webhook” must be") as error:
        await send_test_alert(machine.settings, as_json=False, out=io.StringIO())
    assert error.value.code is ExitCode.FAILURE
