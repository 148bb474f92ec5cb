"""Behaviour of `make` when system packages are missing."""

import os
import sys
from pathlib import Path

import pytest

from helios_desktop.core.system import system_libraries
from helios_packaging import system_check

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="elsewhere Qt needs no system libraries")


@pytest.fixture(autouse=True)
def _bare_system(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a normal user with X11. Two libraries are missing until the file `installed` exists."""
    lacking = {"libGL.so.1", "libxcb-cursor.so.0"}
    monkeypatch.setattr(system_libraries, "_can_load", lambda name: name not in lacking or Path("installed").exists())
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "build").mkdir()
    for name, value in {"PATH": str(tmp_path), "DISPLAY": ":0", "WAYLAND_DISPLAY": "", "QT_QPA_PLATFORM": ""}.items():
        monkeypatch.setenv(name, value)


def add_manager(name: str) -> None:
    Path(name).write_text('#!/bin/sh\necho "$@" >>installed\n')
    Path(name).chmod(0o755)


def test_venv_and_libraries_are_named_in_one_command(monkeypatch: pytest.MonkeyPatch) -> None:
    add_manager("apt-get")
    monkeypatch.setitem(sys.modules, "ensurepip", None)
    assert str(system_check.main("demo")).endswith(f"python3.{sys.version_info.minor}-venv libgl1 libxcb-cursor0")
    assert not Path("installed").exists()


@pytest.mark.parametrize(
    ("manager", "packages"), [("dnf", "libglvnd-glx xcb-util-cursor"), ("pacman", "libglvnd xcb-util-cursor")]
)
def test_install_command_fits_distribution(manager: str, packages: str) -> None:
    add_manager(manager)

    error = str(system_check.main("package"))

    assert f"sudo {manager} " in error
    assert error.endswith(packages)


def test_demo_continues_without_qt(capsys: pytest.CaptureFixture[str]) -> None:
    assert system_check.main("demo") is None
    assert capsys.readouterr().out == ""


def test_headless_demo_gets_qt(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    add_manager("apt-get")
    monkeypatch.setenv("DISPLAY", "")
    monkeypatch.setattr(os, "geteuid", lambda: 0)

    assert system_check.main("demo") is None

    assert capsys.readouterr().out == "qt\n"
    assert Path("installed").read_text("utf-8").endswith("--no-install-recommends libgl1\n")


def test_root_installs_missing_packages(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    add_manager("apt-get")
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert system_check.main("demo") is None
    assert capsys.readouterr().out == "qt\n"
    assert (
        Path("installed").read_text("utf-8") == "update\ninstall --yes --no-install-recommends libgl1 libxcb-cursor0\n"
    )


@pytest.mark.parametrize(("purpose", "display"), [("cluster", ""), ("server", ":0")])
def test_qt_is_not_mentioned_if_there_will_be_no_window(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, purpose: str, display: str
) -> None:
    monkeypatch.setenv("DISPLAY", display)
    assert (system_check.main(purpose), *capsys.readouterr()) == (None, "", "")
