"""`helios-desktop check` and `doctor`: test the connection to a cluster, or this machine, step by step."""

import asyncio
import contextlib
import random
from collections.abc import Callable, Iterator, Sequence
from contextlib import aclosing
from typing import Final, TextIO

from helios_desktop.cli.bundle import BundleFile, entries, write_bundle
from helios_desktop.cli.diagnostics import DiagnosticResult, DiagnosticStep, Machine, examine
from helios_desktop.cli.diagnostics import step_name as diagnostic_name
from helios_desktop.cli.options import BugReportOptions, CheckOptions
from helios_desktop.cli.output import (
    CommandError,
    CommandResult,
    ExitCode,
    Output,
    StopReason,
    caught_signals,
    is_utf_8,
    print_message,
    write_all,
)
from helios_desktop.cli.watch import exit_code_for
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.export.events_file import json_line
from helios_desktop.core.journal.recording import RecordingError
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.check import check
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.monitor.notifications import Notifier, TargetResult, target_name
from helios_desktop.core.sources.check import STATUS_WITHIN_S, CheckResult, CheckStep, Outcome, step_name
from helios_desktop.core.system.atomic_file import ExportError
from helios_desktop.core.system.tasks import in_background
from helios_desktop.core.system.terminal import printable

_SIGNS: Final = {Outcome.OK: "✓", Outcome.FAILED: "✗", Outcome.SKIPPED: "–", Outcome.NOTE: "!"}
_ASCII_SIGNS: Final = {Outcome.OK: "+", Outcome.FAILED: "x", Outcome.SKIPPED: "-", Outcome.NOTE: "!"}
_DURATION_WIDTH: Final = len("15000 ms")
_CHECK_NAME_WIDTH: Final = max(len(step_name(step)) for step in CheckStep)
_DIAGNOSTIC_NAME_WIDTH: Final = max(len(diagnostic_name(step)) for step in DiagnosticStep)
CLOSING_S: Final = 4.0
"""How long to wait until an interrupted check has closed its connection."""


async def check_all(
    target: ClusterConfig, options: CheckOptions, *, now_ns: Callable[[], int], out: TextIO, err: TextIO
) -> int:
    """Check all gateways of `target`, one after the other, and write one line per step to `out`.

    Returns the exit code for the first step that failed. Ctrl-C stops the check and closes its connection.
    """
    is_done = asyncio.Event()
    stopped: list[CommandResult] = []

    def stop(result: CommandResult) -> None:
        stopped.append(result)
        is_done.set()

    output = Output(out, stop)
    checking = asyncio.create_task(_check_gateways(target, options, now_ns, output, has_unicode=is_utf_8(out)))
    checking.add_done_callback(lambda _checking: is_done.set())
    with caught_signals(stop):
        await is_done.wait()
        checking.cancel()
        await asyncio.wait({checking}, timeout=CLOSING_S)
    output.flush()
    if not stopped:
        return checking.result()
    result = stopped[0]
    if result.reason is StopReason.INTERRUPTED and err.isatty():
        err.write("\n")  # after the ^C that the terminal shows
    if result.error is not None:
        print_message(err, result.error)
    err.flush()
    return result.code


async def _check_gateways(
    target: ClusterConfig, options: CheckOptions, now_ns: Callable[[], int], output: Output, *, has_unicode: bool
) -> ExitCode:
    code = ExitCode.SUCCESS
    for address in target.addresses:
        if not options.as_json:
            output.write(printable(address.host_and_port))
        async with aclosing(check(target, address, now_ns=now_ns, watch_s=options.watch_s)) as results:
            async for result in results:
                output.write(_check_line(result, as_json=options.as_json, has_unicode=has_unicode))
                if result.outcome is Outcome.FAILED and code is ExitCode.SUCCESS:
                    # Whatever the cause is, the connection worked if only the status is missing.
                    is_connected = result.step is CheckStep.STATUS
                    code = ExitCode.NO_STATUS if is_connected else exit_code_for(result.cause)
    if options.compares_data and code is ExitCode.SUCCESS:
        if not options.as_json:
            output.write("Comparing the data of all members. This can take minutes.")
        monitor = Monitor(target, now_ns=now_ns, rng=random.SystemRandom())
        return await _compare_data(monitor, output, as_json=options.as_json, has_unicode=has_unicode)
    return code


async def _compare_data(monitor: Monitor, output: Output, *, as_json: bool, has_unicode: bool) -> ExitCode:
    """Compare the data of all members that respond, and write the result."""
    is_complete = asyncio.Event()

    def on_observation(_observation: Observation, _events: object) -> None:
        state = monitor.state
        reporting = {one.node for one in state.observers.values() if one.report.status is not None}
        if state.members and state.members <= reporting:
            is_complete.set()

    monitor.listen(on_observation)
    async with in_background(monitor.run(), "monitor"):
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(STATUS_WITHIN_S):
                await is_complete.wait()
        result = await monitor.compare_data()
    if as_json:
        compared = result.compared
        record = {
            "type": "data_comparison",
            "revision": None if compared is None else compared.revision,
            "same": [] if compared is None else [list(group) for group in compared.groups],
            "confirmed": compared is not None and compared.is_confirmed,
            "missing": list(result.not_compared),
            "errors": [f"{node}: {reason}" for node, reason in result.not_compared.items()],
        }
        output.write(json_line(record, is_ascii=not has_unicode).rstrip("\n"))
    else:
        for line in result.lines:
            output.write(printable(line))
    return ExitCode.SUCCESS if result.is_same else ExitCode.FAILURE


def _check_line(result: CheckResult, *, as_json: bool, has_unicode: bool) -> str:
    if as_json:
        record = {"type": "check", "gateway": result.gateway} | _step_record(result) | {"cause": result.cause}
        return json_line(record, is_ascii=not has_unicode).rstrip("\n")
    return _step_lines(step_name(result.step).ljust(_CHECK_NAME_WIDTH), result, has_unicode=has_unicode)


async def doctor(machine: Machine, *, as_json: bool, out: TextIO) -> int:
    """Check this machine and write one line per step to `out`. Returns the exit code, which is 1 if a step failed."""
    results = await _examine(machine, out, as_json=as_json)
    return ExitCode.FAILURE if any(result.outcome is Outcome.FAILED for result in results) else ExitCode.SUCCESS


async def create_bug_report(
    machine: Machine, options: BugReportOptions, *, confirm: Callable[[str], bool] | None, out: TextIO
) -> int:
    """Check this machine, show what the bug report contains, and write it if the user confirms.

    confirm: asks the user a question; None without a terminal

    Returns the exit code. Raises `CommandError`.
    """
    results = await _examine(machine, out, as_json=False)
    try:
        files = entries(machine, results, has_hosts=options.has_hosts, recording=options.recording)
    except RecordingError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None
    write_all(out, ["", *_content_lines(files, shows_content=options.shows_content), ""])
    if not options.is_confirmed:
        if confirm is None:
            raise CommandError(ExitCode.USAGE, "Not a terminal: add --yes to write the file.")
        if not confirm(f"Write this to {options.path}? [y/N] "):
            raise CommandError(ExitCode.FAILURE, "Cancelled; no file was written.")
    try:
        write_bundle(options.path, files)
    except ExportError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None
    write_all(out, [f"Saved {options.path}. It was not sent: attach it to your report."])
    return ExitCode.SUCCESS


def alert_settings(file: SettingsFile) -> AlertSettings:
    """Return the settings of alerts. Raises `CommandError` if there is neither a webhook nor a command."""
    settings, mistakes = file.read()
    if not settings.alerts.webhook.strip() and not settings.alerts.command.strip():
        sentence = "No webhook and no command for alerts is set. Set one in the section [alerts] of {path}."
        lines = [f"Line {one.line}: {one.reason}" for one in mistakes]
        raise CommandError(ExitCode.FAILURE, " ".join([sentence.format(path=file.path), *lines]))
    return settings.alerts


async def send_test_alert(file: SettingsFile, *, as_json: bool, out: TextIO) -> int:
    """Send a test alert to the targets in the settings, and write one line per target to `out`.

    Returns the exit code, which is 1 if a target failed. Raises `CommandError` if no target is set.
    """
    settings = alert_settings(file)
    results = await Notifier(lambda: settings).send_test()
    for result in results:
        if as_json:
            record = {"type": "test_alert"} | _step_record(result)
            write_all(out, [json_line(record, is_ascii=not is_utf_8(out)).rstrip("\n")])
        else:
            write_all(out, [_step_lines(target_name(result.step), result, has_unicode=is_utf_8(out))])
    return ExitCode.FAILURE if any(result.outcome is Outcome.FAILED for result in results) else ExitCode.SUCCESS


async def _examine(machine: Machine, out: TextIO, *, as_json: bool) -> Sequence[DiagnosticResult]:
    results = []
    async for result in examine(machine):
        results.append(result)
        if as_json:
            line = json_line({"type": "doctor"} | _step_record(result), is_ascii=not is_utf_8(out)).rstrip("\n")
        else:
            name = diagnostic_name(result.step).ljust(_DIAGNOSTIC_NAME_WIDTH)
            line = _step_lines(name, result, has_unicode=is_utf_8(out))
        write_all(out, [line])
    return results


def _content_lines(files: Sequence[BundleFile], *, shows_content: bool) -> Iterator[str]:
    """Yield the files of the bug report with their sizes, and with their text if `shows_content`."""
    yield "The bug report contains:" if shows_content else "The bug report contains (--show prints all of it):"
    for file in files:
        yield f"{file.size:>9}  {file.name}"
        if shows_content and file.source is None:
            yield from (f"{'':>11}{line}" for line in file.text.splitlines())


def _step_lines(name: str, result: CheckResult | DiagnosticResult | TargetResult, *, has_unicode: bool) -> str:
    """Return a line with the sign, the padded name, the duration and the text, and the advice in a line below."""
    duration = "" if result.outcome is Outcome.SKIPPED else f"{result.took_s * 1000:.0f} ms"
    sign = (_SIGNS if has_unicode else _ASCII_SIGNS)[result.outcome]
    head = f"{sign} {name}  {duration.rjust(_DURATION_WIDTH)}  "
    line = head + printable(result.text)
    return f"{line}\n{' ' * len(head)}{printable(result.advice)}" if result.advice else line


def _step_record(result: CheckResult | DiagnosticResult | TargetResult) -> dict[str, object]:
    """Return the keys that `--json` prints in all these commands. Scripts depend on them."""
    return {
        "step": result.step,
        "outcome": result.outcome,
        "took_s": round(result.took_s, 6),
        "text": result.text,
        "advice": result.advice,
    }
