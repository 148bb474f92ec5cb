"""`helios-desktop doctor`: checks this machine, or sends a test alert."""

import os
import sys
from typing import Final, TextIO

import click
import msgspec

from helios_desktop.cli import options as shared
from helios_desktop.cli.diagnostics import (
    PROBE_OPTION,
    DiagnosticStep,
    Machine,
    QtFacts,
    examine,
    probe_qt,
    versions,
)
from helios_desktop.cli.diagnostics import step_name as diagnostic_name
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.cli.live_cluster import alert_settings
from helios_desktop.cli.output import json_text, write_all
from helios_desktop.cli.step_lines import step_lines, step_record
from helios_desktop.core.alerts.channels import channel_name, send_test
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.sources.check_results import Outcome
from helios_desktop.core.system.log_file import log_path
from helios_desktop.core.system.system_libraries import has_display

_DIAGNOSTIC_NAME_WIDTH: Final = max(len(diagnostic_name(step)) for step in DiagnosticStep)


@shared.command("doctor")
@shared.json_lines
@click.option(
    "--send-test-alert",
    "sends_test_alert",
    is_flag=True,
    help="Only send a test alert to the webhook and the command in the settings.",
)
@click.option(PROBE_OPTION, "is_probe", is_flag=True, hidden=True)
async def command(*, as_json: bool, sends_test_alert: bool, is_probe: bool) -> int:
    """Check whether this machine has everything that the program needs."""
    if is_probe:
        write_all(sys.stdout, [msgspec.json.encode(_load_qt()).decode()])
        return ExitCode.SUCCESS
    if sends_test_alert:
        return await send_test_alert(SettingsFile(), as_json=as_json, out=sys.stdout)
    machine = Machine(versions, probe_qt, Secrets(), SettingsFile(), SavedClusters(), journal_folder(), log_path())
    return await doctor(machine, as_json=as_json, out=sys.stdout)


async def doctor(machine: Machine, *, as_json: bool, out: TextIO) -> int:
    """Check this machine and write one line per step to `out`. Returns the exit code, which is 1 if a step failed."""
    code = ExitCode.SUCCESS
    async for result in examine(machine):
        if result.outcome is Outcome.FAILED:
            code = ExitCode.FAILURE
        name = diagnostic_name(result.step).ljust(_DIAGNOSTIC_NAME_WIDTH)
        record = {"type": "doctor"} | step_record(result)
        write_all(out, [json_text(record, out) if as_json else step_lines(name, result, out)])
    return code


async def send_test_alert(file: SettingsFile, *, as_json: bool, out: TextIO) -> int:
    """Send a test alert to the channels in the settings, and write one line per channel to `out`.

    Returns the exit code, which is 1 if a channel failed. Raises `CommandError` if no channel is set.
    """
    results = await send_test(alert_settings(file))
    for result in results:
        record = {"type": "test_alert"} | step_record(result)
        write_all(out, [json_text(record, out) if as_json else step_lines(channel_name(result.step), result, out)])
    return ExitCode.FAILURE if any(result.outcome is Outcome.FAILED for result in results) else ExitCode.SUCCESS


def _load_qt() -> QtFacts:
    """Find out what Qt can do, offscreen if there is no display. Qt can abort this process."""
    is_on_screen = has_display()
    if not is_on_screen:
        os.environ["QT_QPA_PLATFORM"] = "offscreen"
    try:
        from helios_desktop.qt.app.probe import probe  # noqa: PLC0415 - Qt is optional
    except ModuleNotFoundError as error:
        return QtFacts(missing=error.name or str(error))
    except ImportError as error:
        return QtFacts(failure=str(error))
    return msgspec.convert(probe() | {"has_display": is_on_screen}, QtFacts)
