"""The checks of `doctor`: their outcome, text and next step."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.cli import diagnostics
from helios_desktop.cli.diagnostics import (
    DiagnosticResult,
    DiagnosticStep,
    Machine,
    QtFacts,
    examine,
    step_name,
    versions,
)
from helios_desktop.core.sources.check_results import Outcome
from tests.cli.conftest import VERSIONS, WINDOWS


async def results_by_step(machine: Machine) -> dict[DiagnosticStep, DiagnosticResult]:
    return {result.step: result async for result in examine(machine)}


async def test_all_checks_run_in_order_and_have_names(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(diagnostics, "is_clock_synchronised", lambda: True)
    results = await results_by_step(machine)
    assert list(results) == list(DiagnosticStep)
    assert all(step_name(step) for step in DiagnosticStep)
    del results[DiagnosticStep.SSH]  # it depends on this machine
    assert {step for step, result in results.items() if result.outcome is not Outcome.OK} == {DiagnosticStep.KEYRING}
    assert results[DiagnosticStep.DISPLAY].text == "2 screens: 1920×1080 @ 2, 1280×800 @ 1."


@pytest.mark.parametrize(
    ("facts", "step", "outcome", "word"),
    [
        (QtFacts(missing="PySide6"), DiagnosticStep.QT, Outcome.NOTE, "pipx install ."),
        (QtFacts(libraries={"libdbus-1.so.3": "libdbus-1-3"}), DiagnosticStep.QT, Outcome.NOTE, "libdbus-1-3"),
        (QtFacts(failure="no plugin"), DiagnosticStep.QT, Outcome.FAILED, "QT_QPA_PLATFORM"),
        (QtFacts(missing="PySide6"), DiagnosticStep.DRAWING, Outcome.SKIPPED, ""),
        (replace(WINDOWS, has_display=False), DiagnosticStep.DISPLAY, Outcome.NOTE, "helios-desktop SOURCE"),
        (replace(WINDOWS, font_problem="gone"), DiagnosticStep.FONTS, Outcome.FAILED, "Reinstall"),
        (replace(WINDOWS, draws=False), DiagnosticStep.DRAWING, Outcome.FAILED, "Qt"),
    ],
)
async def test_qt_problem_has_a_next_step(
    with_windows: Callable[[QtFacts], Machine],
    facts: QtFacts,
    step: DiagnosticStep,
    outcome: Outcome,
    word: str,
) -> None:
    result = (await results_by_step(with_windows(facts)))[step]
    assert result.outcome is outcome
    assert word in result.advice


@pytest.mark.parametrize(
    ("version", "outcome", "text"),
    [
        ("OpenSSH_10.0p2 Debian-7, OpenSSL 3.5.1", Outcome.OK, "OpenSSH 10.0."),
        ("OpenSSH_8.0p1, OpenSSL 1.1.1k", Outcome.NOTE, "prompts"),
        ("", Outcome.NOTE, "not installed"),
    ],
)
async def test_missing_or_old_ssh_is_a_note(
    machine: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str, outcome: Outcome, text: str
) -> None:
    if version:
        (tmp_path / "ssh").write_text(f"#!/bin/sh\necho '{version}' >&2\n")
        (tmp_path / "ssh").chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    result = (await results_by_step(machine))[DiagnosticStep.SSH]
    assert result.outcome is outcome
    assert text in result.text


async def test_missing_package_is_named(machine: Machine) -> None:
    lacking = replace(VERSIONS, needed=frozenset({"aiohttp", "uvloop"}))
    result = (await results_by_step(replace(machine, versions=lambda: lacking)))[DiagnosticStep.VERSIONS]
    assert result.outcome is Outcome.FAILED
    assert "Missing: uvloop." in result.text


def test_versions_has_the_packages_of_this_program() -> None:
    here = versions()
    assert not here.missing
    assert not any("qt" in name or "side" in name or name == "qasync" for name in here.needed), "servers lack them"
    assert {"aiohttp", "pyside6-essentials"} <= {name.lower() for name in here.packages}
    assert "pytest" not in here.packages


async def test_settings_errors_have_line_numbers_but_no_content(machine: Machine) -> None:
    machine.settings.path.parent.mkdir()
    machine.settings.path.write_text('[window]\ntheme = "hunter2"\nhunter2 = 1\n')
    result = (await results_by_step(machine))[DiagnosticStep.SETTINGS]
    assert result.outcome is Outcome.NOTE
    assert "lines: 2, 3" in result.text
    machine.settings.path.unlink()
    machine.saved_clusters.path.write_text("[profiles.hunter2]\nname = 3\n")
    broken = (await results_by_step(machine))[DiagnosticStep.SETTINGS]
    assert broken.outcome is Outcome.FAILED
    assert "hunter2" not in result.text + result.advice + broken.text + broken.advice


async def test_full_disk_fails(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(diagnostics, "free_bytes", lambda _folder: 5_000_000)
    result = (await results_by_step(machine))[DiagnosticStep.DISK]
    assert result.outcome is Outcome.FAILED
    assert "stops below 1\xa0GB" in result.text


async def test_folder_without_write_permission_is_named(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    access = os.access
    monkeypatch.setattr(
        os,
        "access",
        lambda path, mode: access(path, mode) and (mode == os.F_OK or not Path(path).name.startswith("test_folder")),
    )
    result = (await results_by_step(machine))[DiagnosticStep.FOLDERS]
    assert result.outcome is Outcome.FAILED
    assert "permission denied" in result.text


async def test_inaccessible_folders_do_not_stop_doctor(machine: Machine, tmp_path: Path) -> None:
    """A name that is too long fails as a denied permission does, even for root."""
    inaccessible = tmp_path / ("a" * 300)
    results = await results_by_step(replace(machine, journals=inaccessible, log=inaccessible / "log"))
    assert list(results) == list(DiagnosticStep)


@pytest.mark.parametrize(
    ("is_synchronised", "outcome"), [(True, Outcome.OK), (False, Outcome.NOTE), (None, Outcome.SKIPPED)]
)
async def test_clock_synchronisation(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, is_synchronised: bool | None, outcome: Outcome
) -> None:
    monkeypatch.setattr(diagnostics, "is_clock_synchronised", lambda: is_synchronised)
    assert (await results_by_step(machine))[DiagnosticStep.CLOCK].outcome is outcome


def test_paths_do_not_contain_the_user_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Path, "home", lambda: Path("/home/ada"))
    assert diagnostics.short_path(Path("/home/ada/.config/helios-desktop")) == "~/.config/helios-desktop"
    assert diagnostics.short_path(Path("/srv/data")) == "/srv/data"


@pytest.mark.usefixtures("without_fts5")
async def test_sqlite_without_fts5_is_named(machine: Machine) -> None:
    result = (await results_by_step(machine))[DiagnosticStep.VERSIONS]
    assert result.outcome is Outcome.FAILED
    assert "with FTS5" in result.text


async def test_settings_that_cannot_be_read_are_no_error_in_a_line(machine: Machine) -> None:
    machine.settings.path.mkdir(parents=True)
    result = (await results_by_step(machine))[DiagnosticStep.SETTINGS]
    assert "settings.toml is ignored: cannot read the file" in result.text
