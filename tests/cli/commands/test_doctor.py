"""`doctor`: output, exit codes, and the test alert."""

import io
import json
import shlex
import sys
from collections.abc import Callable

import pytest

from helios_desktop.cli.commands.doctor import doctor, send_test_alert
from helios_desktop.cli.diagnostics import DiagnosticStep, Machine, QtFacts
from helios_desktop.cli.exit_codes import CommandError, ExitCode
from tests.cli.conftest import machine, with_windows

__all__ = ["machine", "with_windows"]  # fixtures


async def test_doctor_prints_a_line_per_step_and_hints_below(machine: Machine) -> None:
    out = io.StringIO()
    assert await doctor(machine, as_json=False, out=out) == ExitCode.SUCCESS
    lines = out.getvalue().splitlines()
    assert lines[0].startswith("✓ Versions ")
    assert "  Helios Desktop 0.1.0, " in lines[0]
    place = next(place for place, line in enumerate(lines) if line.startswith("! Keyring"))
    assert lines[place + 1].strip().startswith("Install and unlock one")


async def test_failed_step_sets_exit_code_and_json_has_an_object_per_step(
    with_windows: Callable[[QtFacts], Machine],
) -> None:
    out = io.StringIO()
    broken = with_windows(QtFacts(failure="no plugin"))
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
    with pytest.raises(CommandError, match=r"No alert webhook .* Line 2: “webhook” must be") as error:
        await send_test_alert(machine.settings, as_json=False, out=io.StringIO())
    assert error.value.code is ExitCode.FAILURE
