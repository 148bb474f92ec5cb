"""Checks that this machine has everything the program needs, and says what to do if not.

Users paste the results into bug reports. So they quote nothing that the user wrote, and paths begin with `~`.
"""

import asyncio
import ctypes
import os
import platform
import re
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import datetime
from enum import StrEnum
from importlib.metadata import PackageNotFoundError, requires, version
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.config.saved_clusters import SavedClusterError, SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.config.toml_file import FileError, read_config_text
from helios_desktop.core.journal.errors import UnsupportedSqliteError
from helios_desktop.core.journal.paths import SUFFIX
from helios_desktop.core.journal.retention import GIB, free_bytes
from helios_desktop.core.journal.schema import is_supported
from helios_desktop.core.model.formatting import age_text, amount_text, size_text
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.check_results import Outcome, Verdict, note, ok, skipped
from helios_desktop.core.system.files import size_of
from helios_desktop.core.system.system_libraries import (
    HOW_TO_GET_QT,
    display_problem,
    install_command,
    missing_libraries,
    package_here,
)
from helios_desktop.core.system.version import DISTRIBUTION, program_version

PROBE_OPTION: Final = "--probe-display"
"""The hidden option of `doctor` that makes a process write its `QtFacts` as JSON."""
PROBE_TIMEOUT_S: Final = 20.0
KEYRING_TIMEOUT_S: Final = 10.0
_OPTIONAL: Final = frozenset({"uvloop"})
"""The extras that the program can use."""
_ONLY_FOR_WINDOW: Final = frozenset({"jeepney", "pyqtgraph", "pyside6-essentials", "qasync"})
"""The dependencies that a server can do without."""
_PACKAGE_NAME: Final = re.compile(r"[A-Za-z0-9._-]+")
_EXTRA: Final = re.compile(r"extra == ['\"](\w+)['\"]")
_OPENSSH: Final = re.compile(rb"OpenSSH_\D*(\d+)\.(\d+)")
_MIN_OPENSSH: Final = (8, 4)
"""The first version with SSH_ASKPASS_REQUIRE."""
_TIME_ERROR: Final = 5
"""The result of `adjtimex` on Linux if the clock is not synchronised."""
_TIMEX_BYTES: Final = 512
"""More than `struct timex` needs on any architecture. All zeros means to read only."""
_WITHOUT_QT: Final = skipped("Skipped: Qt is not available.")


class DiagnosticStep(StrEnum):
    """The checks in their order. Programs read the values."""

    VERSIONS = "versions"
    QT = "windows"
    DISPLAY = "display"
    FONTS = "fonts"
    DRAWING = "drawing"
    KEYRING = "keyring"
    SSH = "ssh"
    SETTINGS = "settings"
    FOLDERS = "folders"
    DISK = "disk"
    CLOCK = "clock"


class DiagnosticResult(Struct, frozen=True):
    """The result of one check. `text` is a whole sentence; `advice` is the next step, or ""."""

    step: DiagnosticStep
    outcome: Outcome
    took_s: float
    text: str
    advice: str = ""


class Versions(Struct, frozen=True):
    """Versions of the program and of the packages that it can use.

    packages: version by name; "" if not installed
    needed:   names of the required packages
    """

    program: str
    python: str
    system: str
    packages: dict[str, str]
    needed: frozenset[str]

    @property
    def missing(self) -> tuple[str, ...]:
        """Required packages that are not installed."""
        return tuple(name for name in sorted(self.needed) if not self.packages[name])


class Screen(Struct, frozen=True):
    """One screen: its size in logical pixels, and the number of physical pixels per logical pixel."""

    width: int
    height: int
    scale: float


class QtFacts(Struct, frozen=True, kw_only=True):
    """What Qt can do on this machine. Everything is empty if Qt cannot be loaded.

    missing:      the Python package that is not installed; "" if Qt is
    libraries:    the system libraries that are missing, if Qt failed, and the package of each
    qt:           its version
    platform:     Qt's platform plugin, like `xcb` or `wayland`
    has_display:  whether windows can be shown, and not only drawn into files
    font_problem: why the program's own fonts cannot be loaded
    draws:        whether a test image was drawn
    failure:      why the process that tried it failed
    """

    missing: str = ""
    libraries: dict[str, str] = {}
    qt: str = ""
    platform: str = ""
    has_display: bool = False
    screens: tuple[Screen, ...] = ()
    font_problem: str = ""
    draws: bool = False
    failure: str = ""
    display_problem: str = ""


class Machine(Struct, frozen=True):
    """What the checks examine.

    probe_qt: can take seconds, so it is called in a thread
    """

    versions: Callable[[], Versions]
    probe_qt: Callable[[], QtFacts]
    secrets: Secrets
    settings: SettingsFile
    saved_clusters: SavedClusters
    journals: Path
    log: Path


def step_name(step: DiagnosticStep) -> str:
    """Return the name of a check."""
    return step.name if step is DiagnosticStep.SSH else step.name.capitalize()


async def examine(machine: Machine) -> AsyncIterator[DiagnosticResult]:
    """Run all checks, and yield each result as soon as it is known. Changes nothing, and does not use the network."""
    facts: list[QtFacts] = []

    async def check_qt() -> Verdict:
        facts.append(await asyncio.to_thread(machine.probe_qt))
        return _check_qt(facts[0])

    checks: dict[DiagnosticStep, Callable[[], Verdict | Awaitable[Verdict]]] = {
        DiagnosticStep.VERSIONS: lambda: _check_versions(machine.versions()),
        DiagnosticStep.QT: check_qt,
        DiagnosticStep.DISPLAY: lambda: _check_display(facts[0]),
        DiagnosticStep.FONTS: lambda: _check_fonts(facts[0]),
        DiagnosticStep.DRAWING: lambda: _check_drawing(facts[0]),
        DiagnosticStep.KEYRING: lambda: _check_keyring(machine.secrets),
        DiagnosticStep.SSH: lambda: asyncio.to_thread(_check_ssh),
        DiagnosticStep.SETTINGS: lambda: _check_settings(machine.settings, machine.saved_clusters),
        DiagnosticStep.FOLDERS: lambda: _check_folders(machine),
        DiagnosticStep.DISK: lambda: _check_disk(machine),
        DiagnosticStep.CLOCK: _check_clock,
    }
    for step, run_check in checks.items():
        started = time.monotonic()
        result = run_check()
        finding = result if isinstance(result, Verdict) else await result
        duration_s = 0.0 if finding.outcome is Outcome.SKIPPED else time.monotonic() - started
        yield DiagnosticResult(step, finding.outcome, duration_s, finding.text, finding.advice)


def _failed(text: str, advice: str) -> Verdict:
    return Verdict(Outcome.FAILED, text, advice)


def versions() -> Versions:
    """Return the versions of the installed packages."""
    try:
        requirements = requires(DISTRIBUTION) or []
    except PackageNotFoundError:
        requirements = []
    packages, needed = {}, set()
    for line in requirements:
        extra = _EXTRA.search(line)
        name = _PACKAGE_NAME.match(line)
        if name is None or (extra is not None and extra[1] not in _OPTIONAL):
            continue
        try:
            packages[name[0]] = version(name[0])
        except PackageNotFoundError:
            packages[name[0]] = ""
        if extra is None and name[0].lower() not in _ONLY_FOR_WINDOW:
            needed.add(name[0])
    return Versions(
        program_version(),
        f"{platform.python_implementation()} {platform.python_version()}",
        platform.platform(),
        dict(sorted(packages.items(), key=lambda item: item[0].lower())),
        frozenset(needed),
    )


def _check_versions(found: Versions) -> Verdict:
    text = f"Helios Desktop {found.program}, {found.python}, {found.system}."
    if found.missing:
        missing = f"{text} Missing: {', '.join(found.missing)}."
        return _failed(missing, "Reinstall Helios Desktop.")
    if not is_supported():
        return _failed(f"{text} Cannot record or replay: {UnsupportedSqliteError()}.", UnsupportedSqliteError.ADVICE)
    return ok(text)


def probe_qt() -> QtFacts:
    """Find out in another process what Qt can do, because Qt ends the process if it finds no display.

    Takes about a second, so call it in a thread.
    """
    facts = _run_probe()
    if facts.qt:
        return facts
    libraries = missing_libraries()
    return replace(facts, libraries=libraries, display_problem="" if libraries else display_problem())


def _run_probe() -> QtFacts:
    program = [sys.executable] if getattr(sys, "frozen", False) else [sys.executable, "-m", "helios_desktop"]
    command = [*program, "doctor", PROBE_OPTION]
    try:
        done = subprocess.run(command, capture_output=True, timeout=PROBE_TIMEOUT_S, check=False)  # noqa: S603 - fixed
    except subprocess.TimeoutExpired:
        return QtFacts(failure=f"no response within {age_text(PROBE_TIMEOUT_S * NS)}")
    except OSError as error:
        return QtFacts(failure=error.strerror or str(error))
    try:
        return msgspec.json.decode(done.stdout, type=QtFacts)
    except msgspec.DecodeError:
        messages = done.stderr.decode(errors="replace").strip().splitlines()
        return QtFacts(failure=messages[0] if messages else f"exit code {done.returncode}")


def _check_qt(facts: QtFacts) -> Verdict:
    missing, advice = [*facts.libraries], list[str]()
    if facts.missing:
        missing.insert(0, facts.missing)
        advice.append(HOW_TO_GET_QT)
    if facts.libraries:
        advice.append(f"To install the system libraries: {install_command(facts.libraries.values())}")
    if missing:
        return note(
            f"Qt cannot be loaded (missing: {', '.join(missing)}). The desktop app is not available; "
            "all other commands work.",
            " ".join(advice),
        )
    if facts.display_problem:
        return _failed(facts.display_problem, "Check that it is running, or unset DISPLAY to use the terminal.")
    if facts.failure:
        return _failed(f"Qt crashed: {facts.failure}", "Set QT_QPA_PLATFORM to xcb or wayland, or reinstall Qt.")
    return ok(f"Qt {facts.qt}, platform “{facts.platform}”.")


def _check_display(facts: QtFacts) -> Verdict:
    if not facts.qt:
        return _WITHOUT_QT
    if not facts.has_display:
        return note("No display found.", "“helios-desktop SOURCE” shows a cluster in this terminal.")
    screens = ", ".join(f"{screen.width}×{screen.height} @ {screen.scale:g}" for screen in facts.screens)
    return ok(f"One screen: {screens}." if len(facts.screens) == 1 else f"{len(facts.screens)} screens: {screens}.")


def _check_fonts(facts: QtFacts) -> Verdict:
    if not facts.qt:
        return _WITHOUT_QT
    if facts.font_problem:
        return _failed(f"Cannot load the program's fonts: {facts.font_problem}.", "Reinstall Helios Desktop.")
    return ok("Fonts OK.")


def _check_drawing(facts: QtFacts) -> Verdict:
    if not facts.qt:
        return _WITHOUT_QT
    if not facts.draws:
        return _failed("Qt draws empty windows.", "Reinstall Qt, or install a different version.")
    return ok("Software rendering; no GPU needed.")


async def _check_keyring(secrets: Secrets) -> Verdict:
    try:
        async with asyncio.timeout(KEYRING_TIMEOUT_S):
            await secrets.prepare()
    except TimeoutError:
        return note("The keyring does not respond.", "Unlock it; it may be waiting for its password.")
    if secrets.is_persistent:
        return ok(secrets.where)
    return note(
        secrets.where, "Install and unlock one (GNOME Keyring, KWallet), or use --password-file or --token-file."
    )


def _check_ssh() -> Verdict:
    try:
        done = subprocess.run(["ssh", "-V"], capture_output=True, timeout=PROBE_TIMEOUT_S, check=False)  # noqa: S607 - the user's own
    except (OSError, subprocess.TimeoutExpired):
        done = None
    found = None if done is None else _OPENSSH.match(done.stderr)
    if found is None:
        command = install_command([package_here(("openssh-client", "openssh-clients", "openssh"))])
        return note("OpenSSH is not installed. Only ssh:// needs it.", f"To install it: {command}")
    major, minor = int(found[1]), int(found[2])
    if (major, minor) < _MIN_OPENSSH:
        advice = "For ssh://, use a known host and a key in ssh-agent, or install OpenSSH 8.4 or later."
        return note(f"OpenSSH {major}.{minor} may be unable to pass its prompts to this program.", advice)
    return ok(f"OpenSSH {major}.{minor}.")


def _check_settings(file: SettingsFile, saved_clusters: SavedClusters) -> Verdict:
    try:
        read_config_text(file.path)
    except FileError as error:
        return note(f"{file.path.name} is ignored: {error.reason}")
    _settings, mistakes = file.read()
    if mistakes:
        lines = ", ".join(str(line) for line in sorted({mistake.line for mistake in mistakes}))
        return note(
            f"{file.path.name} has errors (lines: {lines}); these settings are ignored.",
            "See Settings… in the desktop app for details.",
        )
    try:
        count = len(saved_clusters.list())
    except SavedClusterError:
        return _failed(
            f"Cannot read {saved_clusters.path.name}, so there are no saved clusters.",
            "The desktop app shows the error and its line.",
        )
    return ok(f"Settings OK, {plural(count, 'saved cluster')}.")


def _check_folders(machine: Machine) -> Verdict:
    folders = (machine.settings.path.parent, machine.journals, machine.log.parent)
    for folder in folders:
        if not os.access(_nearest_existing(folder), os.W_OK | os.X_OK):
            return _failed(
                f"Cannot write to {short_path(folder)}: permission denied.", "Check its permissions and its owner."
            )
    return ok(
        f"Settings in {short_path(folders[0])}, recordings in {short_path(folders[1])}, the log in "
        f"{short_path(folders[2])}."
    )


def short_path(path: Path) -> str:
    """Return the path, with `~` for the home folder, so that it does not contain the user's name."""
    home = Path.home()
    return f"~/{path.relative_to(home).as_posix()}" if path.is_relative_to(home) else str(path)


def _nearest_existing(folder: Path) -> Path:
    """Return the folder, or its nearest parent that exists."""
    # Before Python 3.14 `Path.exists` raises PermissionError.
    return next(path for path in (folder, *folder.parents) if os.access(path, os.F_OK))


def _check_disk(machine: Machine) -> Verdict:
    min_free_gb = machine.settings.read()[0].recording.free_gb
    free = free_bytes(_nearest_existing(machine.journals))
    used = sum(size_of(path) for path in _journals_in(machine.journals))
    text = f"{size_text(free)} free; recordings use {size_text(used)}."
    if free < min_free_gb * GIB:
        return _failed(f"{text} Recording stops below {amount_text(min_free_gb, 'GB')}.", "Free some space.")
    return ok(text)


def _check_clock() -> Verdict:
    zone = f"{datetime.now().astimezone():%Z, %z}"
    match is_clock_synchronised():
        case None:
            return skipped(f"Skipped: this system does not report time synchronisation ({zone}).")
        case False:
            return note(
                f"No time synchronisation (NTP) detected ({zone}).",
                "“helios-desktop check” shows the clock skew to a cluster.",
            )
        case True:
            return ok(f"The clock is synchronised ({zone}).")


def is_clock_synchronised() -> bool | None:
    """Return whether the system synchronises its clock; None if it does not say."""
    if sys.platform != "linux":
        return None
    try:
        state = ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(_TIMEX_BYTES))
    except (OSError, AttributeError):
        return None
    return None if state < 0 else state != _TIME_ERROR


def _journals_in(folder: Path) -> list[Path]:
    """Return the journals, or none if the folder cannot be read."""
    try:
        return list(folder.glob(f"*{SUFFIX}"))
    except OSError:  # only before Python 3.13
        return []
