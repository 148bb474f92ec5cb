"""Runs the commands that need no window, with the standard streams, the clock and the saved settings."""

import os
import random
import sys
import time
from pathlib import Path

import msgspec

from helios_desktop.cli.check import alert_settings, check_all, create_bug_report, doctor, send_test_alert
from helios_desktop.cli.diagnostics import Screen, WindowFacts
from helios_desktop.cli.export import export
from helios_desktop.cli.incidents import incidents_of_recording, print_incidents
from helios_desktop.cli.options import Command, DoctorOptions, Options
from helios_desktop.cli.overview import show_overview
from helios_desktop.cli.prompt import confirm, prompt_at
from helios_desktop.cli.record import RecordedCluster, record
from helios_desktop.cli.recordings import changes, info, merge_recordings, recover, tail_recording, trim
from helios_desktop.cli.tail import tail
from helios_desktop.cli.targets import this_machine
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import Profiles
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.monitor.alerting import ClusterAlerting, notifying
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.login_path import remember_login_path
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.crash_log import CrashLog
from helios_desktop.core.system.version import PROGRAM


async def run_doctor(options: DoctorOptions, faults: CrashLog) -> int:
    """Run `doctor`. Returns the exit code. Raises `CommandError`."""
    if options.sends_test_alert:
        return await send_test_alert(SettingsFile(), as_json=options.as_json, out=sys.stdout)
    machine = this_machine(Secrets(), SettingsFile(), Profiles(), journal_folder(), faults)
    if options.bug_report is None:
        return await doctor(machine, as_json=options.as_json, out=sys.stdout)
    ask = confirm if prompt_at(sys.stdin, sys.stderr) else None
    return await create_bug_report(machine, options.bug_report, confirm=ask, out=sys.stdout)


async def run_on_cluster(options: Options, target: ClusterConfig, profiles: Profiles) -> int:
    """Run the command on a live cluster. Returns the exit code. Raises `CommandError`."""
    if not options.notifies:
        return await _run_on_cluster(options, target, profiles, None)
    async with notifying(alert_settings(SettingsFile())) as alerting:
        return await _run_on_cluster(options, target, profiles, alerting)


async def _run_on_cluster(
    options: Options, target: ClusterConfig, profiles: Profiles, alerting: ClusterAlerting | None
) -> int:
    now_ns = make_clock()

    def make_monitor(recorder: Recorder | None = None) -> Monitor:
        rng = random.SystemRandom()
        monitor = Monitor(target, now_ns=now_ns, rng=rng, recorder=recorder, wall_ns=time.time_ns)
        remember_login_path(monitor, profiles)
        if alerting is not None:
            alerting.follow(monitor)
        return monitor

    if options.fetch is not None:
        from helios_desktop.cli.fetch import fetch  # noqa: PLC0415 - loads the HTTP client, which is slow

        return await fetch(target, options.fetch, now_ns=now_ns, err=sys.stderr)
    cluster = RecordedCluster(target, now_ns, make_monitor)
    if options.export is not None:
        return await export(cluster, options.export, now_ns=now_ns, err=sys.stderr)
    if options.record is not None:
        return await record(cluster, options.record, sys.stderr)
    if options.command is Command.CHECK:
        return await check_all(target, options.check, now_ns=now_ns, out=sys.stdout, err=sys.stderr)
    if options.command is Command.WINDOW:
        return await show_overview(make_monitor(), out=sys.stdout, err=sys.stderr, colour=_has_colours())
    print_events = print_incidents if options.command is Command.INCIDENTS else tail
    return await print_events(make_monitor(), options.tail, out=sys.stdout, err=sys.stderr, colour=_has_colours())


async def run_on_recording(options: Options, path: Path) -> int:
    """Run the command on a recording. Returns the exit code. Raises `CommandError`."""
    if options.export is not None:
        return await export(path, options.export, now_ns=make_clock(), err=sys.stderr)
    if options.copy is not None:
        is_merge = options.command is Command.MERGE
        copy = merge_recordings if is_merge else recover if options.copy.is_recovery else trim
        return await copy(options.copy, now_ns=make_clock()(), err=sys.stderr)
    if options.command is Command.INFO:
        return await info(path, options.info, out=sys.stdout, err=sys.stderr)
    if options.command is Command.CHANGES:
        return await changes(path, options.changes, out=sys.stdout, err=sys.stderr)
    if options.command is Command.INCIDENTS:
        return await incidents_of_recording(
            path, options.tail, now_ns=make_clock()(), out=sys.stdout, err=sys.stderr, colour=_has_colours()
        )
    return await tail_recording(path, options.tail, out=sys.stdout, err=sys.stderr, colour=_has_colours())


def _has_colours() -> bool:
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR")


def print_window_facts(*, has_display: bool) -> int:
    """Check for `doctor` whether windows can be drawn: write a `WindowFacts` as JSON, and return the exit code.

    This has its own process, because Qt can abort it.
    """
    try:
        facts = _find_facts(has_display=has_display)
    except ModuleNotFoundError as error:
        facts = WindowFacts(missing=error.name or str(error))
    except ImportError as error:
        facts = WindowFacts(failure=str(error))
    sys.stdout.write(msgspec.json.encode(facts).decode() + "\n")
    return 0


def _find_facts(*, has_display: bool) -> WindowFacts:
    # Qt is optional. The desktop app also needs the first two packages.
    import pyqtgraph  # noqa: F401, PLC0415
    import qasync  # noqa: F401, PLC0415
    from PySide6.QtCore import qVersion  # noqa: PLC0415
    from PySide6.QtWidgets import QApplication, QLabel  # noqa: PLC0415

    from helios_desktop.qt.style.theme import load_fonts  # noqa: PLC0415

    app = QApplication([PROGRAM])
    font_problem = ""
    try:
        load_fonts()
    except RuntimeError as error:
        font_problem = str(error)
    # White text on black: if all pixels have one colour, nothing was drawn.
    label = QLabel("█")
    label.setStyleSheet("color: white; background: black")
    picture = label.grab().toImage()
    middle = picture.height() // 2
    return WindowFacts(
        qt=qVersion(),
        platform=app.platformName(),
        has_display=has_display,
        screens=tuple(
            Screen(screen.size().width(), screen.size().height(), screen.devicePixelRatio()) for screen in app.screens()
        ),
        font_problem=font_problem,
        draws=len({picture.pixel(x, middle) for x in range(picture.width())}) > 1,
    )
