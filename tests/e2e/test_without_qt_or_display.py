"""Without Qt or a display, commands work, and the window fails with a clear message."""

import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

from tests.e2e.conftest import given_time
from tests.e2e.without_qt import WITHOUT_QT, run
from tests.support.programs import needs_qt
from tests.support.systems import linux_proc


@pytest.mark.slow
def test_commands_work_without_qt(tmp_path: Path) -> None:
    command = ["-c", WITHOUT_QT, "tail", "--demo", "--type", "status", "--for"]
    code, out, _ = given_time(
        lambda seconds: run([*command, f"{seconds:g}"], {}, tmp_path), lambda done: "Leader" in done[1]
    )
    assert code == 0
    assert "Leader" in out


@pytest.mark.slow
def test_window_without_qt_gives_install_hint(tmp_path: Path) -> None:
    code, _, err = run(["-c", WITHOUT_QT], {"DISPLAY": ":99"}, tmp_path)
    assert code == 1
    assert "uv tool install ." in err


@pytest.mark.slow
def test_cluster_without_qt_is_shown_in_the_terminal(tmp_path: Path) -> None:
    code, _, err = run(["-c", WITHOUT_QT, "http://127.0.0.1:1", "--user", "ada"], {"DISPLAY": ":99"}, tmp_path)
    assert code == 2
    assert "no terminal to ask for" in err
    assert "The GUI needs Qt" in err


WITH_LIBRARIES = """
import sys

# Machines differ in the libraries that they have: here all are installed but the first argument.
from helios_desktop.core.system import system_libraries
system_libraries._can_load = lambda library: library != sys.argv[1]
from helios_desktop.cli.main import main
sys.exit(main(sys.argv[2:]))
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere Qt needs no system libraries")
@pytest.mark.parametrize(
    ("display", "library", "package"),
    [
        ("DISPLAY", "libxcb-icccm.so.4", "libxcb-icccm4"),
        ("WAYLAND_DISPLAY", "libwayland-cursor.so.0", "libwayland-cursor0"),
    ],
)
def test_window_names_the_missing_system_library(tmp_path: Path, display: str, library: str, package: str) -> None:
    code, _, err = run(["-c", WITH_LIBRARIES, library], {display: ":99", "PATH": ""}, tmp_path)
    assert code == 1
    assert err.count("\n") == 1
    assert f"missing: {library}." in err
    assert f"apt-get install --yes --no-install-recommends {package} " in err


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere Qt needs no system libraries")
def test_missing_library_falls_back_to_terminal(tmp_path: Path) -> None:
    program = ["-c", WITH_LIBRARIES, "libGL.so.1", "http://127.0.0.1:1", "--user", "ada"]
    _, _, err = run(program, {"DISPLAY": ":99"}, tmp_path)
    assert "missing: libGL.so.1." in err
    assert "no terminal to ask for" in err


@pytest.mark.slow
@pytest.mark.skipif(sys.platform in ("win32", "darwin"), reason="these always have a display")
def test_window_without_display_suggests_alternatives(tmp_path: Path) -> None:
    code, _, err = run(["-m", "helios_desktop"], {}, tmp_path)
    assert code == 1
    assert "No display found" in err
    assert "helios-desktop --demo" in err


@pytest.mark.slow
@pytest.mark.skipif(sys.platform in ("win32", "darwin"), reason="these always have a display")
def test_typo_without_display_suggests_command(tmp_path: Path) -> None:
    code, _, err = run(["-m", "helios_desktop", "docter"], {}, tmp_path)
    assert code == 1
    assert ("`doctor`" in err) is True


@pytest.mark.slow
@pytest.mark.skipif(sys.platform in ("win32", "darwin"), reason="these always have a display")
def test_etcd_argument_is_not_treated_as_typo(tmp_path: Path) -> None:
    endpoint = {"ETCDCTL_ENDPOINTS": "http://no-such-host.invalid:1", "RES_OPTIONS": "timeout:1 attempts:1"}
    code, _, err = run(["-m", "helios_desktop", "etcd"], endpoint, tmp_path)
    assert code == 3
    assert ("no-such-host" in err) is True
    assert not list(tmp_path.rglob("*.journal")), "the shortcut records nothing"


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux uses X11 and Wayland")
@needs_qt
@pytest.mark.parametrize(
    "displays",
    [
        {"DISPLAY": ":32123"},
        {"WAYLAND_DISPLAY": ":32123"},
        # Qt tries X11 after Wayland, so a stale WAYLAND_DISPLAY alone is no reason to give up.
        {"WAYLAND_DISPLAY": "stale", "DISPLAY": ":32123"},
        {"QT_QPA_PLATFORM": "wayland;xcb", "DISPLAY": ":32123"},
    ],
    ids="+".join,
)
def test_unreachable_display_is_an_error_and_not_a_crash(tmp_path: Path, displays: dict[str, str]) -> None:
    code, _, err = run(["-c", WITH_LIBRARIES, ""], displays, tmp_path)
    assert code == 1
    assert err.count("\n") == 1
    assert "Cannot connect to the display :32123" in err
    _, out, _ = run(["-c", WITH_LIBRARIES, "", "doctor"], displays, tmp_path)
    assert "Cannot connect to the display :32123" in out


WITHOUT_PASSWD_ENTRY = """
import pwd, sys

def unknown(uid):
    raise KeyError(f"getpwuid(): uid not found: {uid}")

pwd.getpwuid = unknown
from helios_desktop.__main__ import main
sys.argv[1:1] = ["tail", "--demo", "--type", "status", "--for"]
sys.exit(main())
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no passwd entries")
@pytest.mark.parametrize("home", [None, "", "."])
def test_tail_works_without_a_home_directory_and_passwd_entry(tmp_path: Path, home: str | None) -> None:
    environment = {"PATH": "/usr/bin:/bin"} | ({} if home is None else {"HOME": home})
    command = [sys.executable, "-c", WITHOUT_PASSWD_ENTRY]
    start = partial(subprocess.run, env=environment, cwd=tmp_path, capture_output=True, text=True)
    done = given_time(lambda seconds: start([*command, f"{seconds:g}"]), lambda done: "Leader" in done.stdout)
    assert done.returncode == 0, done.stderr
    assert "Leader" in done.stdout


TOUR = ["--demo", "--or-terminal"]


@pytest.mark.slow
@needs_qt
@pytest.mark.skipif(sys.platform in ("win32", "darwin"), reason="these always have a display")
def test_tour_saves_screenshot(tmp_path: Path) -> None:
    home = tmp_path / "home"  # the export dialog suggests this folder, but the files belong in the working directory
    home.mkdir()
    code, out, err = run(["-m", "helios_desktop", *TOUR], {"HOME": str(home)}, tmp_path)

    assert code == 0, err
    assert out.startswith("Cannot open a window")
    assert out.splitlines()[-1].startswith("No window was opened. No display found.")
    assert err == ""
    assert "Screenshot: build/demo/window.png" in out
    assert "subscri" in (tmp_path / "build/demo/timeline.csv").read_text("utf-8")
    assert not [path for path in tmp_path.rglob("*") if path.suffix in {".journal", ".toml", ".ini", ".json"}]
    assert (tmp_path / "build/demo/window.png").read_bytes().startswith(b"\x89PNG")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere Qt needs no system libraries")
def test_tour_names_missing_library(tmp_path: Path) -> None:
    code, out, err = run(["-c", WITH_LIBRARIES, "libGL.so.1", *TOUR], {}, tmp_path)

    assert code == 0, err
    assert "No display found" in out.splitlines()[-2]
    assert "missing: libGL.so.1. To install them: " in out.splitlines()[-1]
    assert (tmp_path / "build/demo/timeline.csv").exists()


@pytest.mark.slow
@pytest.mark.skipif(sys.platform in ("win32", "darwin"), reason="these always have a display")
def test_demo_in_terminal_runs_until_ctrl_c(tmp_path: Path) -> None:
    controller, device = os.openpty()
    command = [sys.executable, "-m", "helios_desktop", "--demo"]
    with (
        os.fdopen(controller, encoding="utf-8") as screen,
        subprocess.Popen(command, stdout=device, env={"HOME": str(tmp_path)}) as process,
    ):
        os.close(device)
        try:
            assert any(" Leader " in line for line in screen)
        finally:
            process.send_signal(signal.SIGINT)

    assert process.returncode == -signal.SIGINT


@pytest.mark.slow
@needs_qt
def test_screenshot_needs_no_display(tmp_path: Path) -> None:
    picture = tmp_path / "window.png"
    program = ["-m", "helios_desktop", "--demo", "--screenshot", str(picture), "--after", "2", "--size", "1000x700"]
    code, _, _ = run(program, {"QT_QPA_PLATFORM": ""}, tmp_path)  # empty is the same as not set
    assert code == 0
    header = picture.read_bytes()[16:24]
    assert int.from_bytes(header[:4]) == 1000
    assert int.from_bytes(header[4:]) == 700


PRINT_HEADLINE_AND_FONTS = """
import sys
from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget
from helios_desktop.qt.app import startup
from functools import partial
from helios_desktop.cli.main import main

def print_fonts(window):
    print(sorted({widget.font().family() for widget in [window, *window.findChildren(QWidget)]}))
    window.close()

def opened(window):
    print(window.start_page.headline[0])
    QTimer.singleShot(200, lambda: print_fonts(window))

startup.run = partial(startup.run, opened=opened)
main(sys.argv[1:])
"""


@needs_qt
@pytest.mark.slow
def test_window_uses_only_bundled_fonts(tmp_path: Path) -> None:
    code, out, _ = run(["-c", PRINT_HEADLINE_AND_FONTS], {"QT_QPA_PLATFORM": "offscreen"}, tmp_path)
    assert code == 0
    assert out == "Helios Desktop\n['Inter']\n"


@pytest.mark.slow
@needs_qt
def test_first_demo_screenshot_has_no_start_prompt(tmp_path: Path) -> None:
    code, out, _ = run(["-c", PRINT_HEADLINE_AND_FONTS, "--demo"], {"QT_QPA_PLATFORM": "offscreen"}, tmp_path)
    assert code == 0
    assert out.splitlines()[0] == "Starting the demo…"


@pytest.mark.slow
@needs_qt
@linux_proc
def test_unwritable_screenshot_is_an_error(tmp_path: Path) -> None:
    program = ["-m", "helios_desktop", "--demo", "--screenshot", "/proc/window.png", "--after", "1"]
    code, _, err = run(program, {}, tmp_path)
    assert code == 1
    assert "Cannot write /proc/window.png" in err


@pytest.mark.slow
@needs_qt
@pytest.mark.skipif(sys.platform in ("win32", "darwin"), reason="these always have a display")
def test_tour_survives_broken_platform_plugin(tmp_path: Path) -> None:
    program = f"from PySide6.QtCore import QCoreApplication\nQCoreApplication.setLibraryPaths(['.']){WITH_LIBRARIES}"
    code, out, err = run(["-c", program, "", *TOUR], {}, tmp_path)

    assert code == 0, err
    assert "No screenshot was saved. Cannot load Qt's offscreen plugin" in out.splitlines()[-1]


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux uses X11 and Wayland")
@needs_qt
@pytest.mark.parametrize(
    ("library", "has_qt", "variables", "reason"),
    [
        ("", True, {}, "No display found"),
        ("", True, {"DISPLAY": ":32123"}, "Cannot connect to the display :32123"),
        ("", True, {"QT_QPA_PLATFORM": "absent"}, 'platform plugin "absent"'),
        ("", True, {"QT_QPA_PLATFORM": "offscreen"}, "Unset QT_QPA_PLATFORM"),
        ("libxcb-cursor.so.0", True, {"DISPLAY": ":32123"}, "missing: libxcb-cursor"),
        ("libxcb-cursor.so.0", False, {"DISPLAY": ":32123"}, "missing: libxcb-cursor"),
        ("", False, {"DISPLAY": ":32123"}, "The GUI needs Qt"),
    ],
)
def test_failed_tour_ends_with_the_reason_for_no_window(
    tmp_path: Path, library: str, has_qt: bool, variables: dict[str, str], reason: str
) -> None:
    (tmp_path / "build").touch()  # the tour cannot create its output folder
    program = WITH_LIBRARIES if has_qt else f"import sys; sys.modules['PySide6'] = None{WITH_LIBRARIES}"

    code, out, err = run(["-c", program, library, *TOUR], variables, tmp_path)

    assert code == 1
    assert "Cannot write to build/demo" in err
    introduction, *_, last_line = out.splitlines()
    assert "scripted tour" in introduction
    assert reason in last_line
    assert out.count(reason) == 1
