"""Runs the tests with Python and Qt for Windows, under Wine. That proves nothing about timing, sleep or appearance."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from subprocess import PIPE, STDOUT
from typing import Final

import click

_ROOT: Final = Path(__file__).parents[2]
_FOLDER: Final = (_ROOT / "build" / "wine").resolve()
_PYTHON: Final = _FOLDER / "python"
_PACKAGES: Final = _PYTHON / "Lib" / "site-packages"
_PYTHON_VERSION: Final = "3.11"
"""For later versions the lock has Qt 6.12, which aborts in Wine 8."""
_ICU_VERSION: Final = 78
_PROGRAMS: Final = ("wine", "objdump", "ld", "xvfb-run", "xauth", "micromamba", "uv")
_MAIN_TASKS: Final = ("tests/qt/app/test_main_tasks.py", "-o", "qt_log_ignore=EnableNonClientDpiScaling|DpiAwareness")
"""Qt warns that Wine cannot scale per monitor."""
_ON_SCREEN: Final = (
    *("xvfb-run", "--auto-servernum", "--server-args=-screen 0 1920x1200x24"),
    *("sh", "-c", '"$@"; code=$?; wineserver --wait; exit $code', "sh"),  # Wine's own programs still need the screen
)
_ENVIRONMENT: Final = {
    "DISPLAY": "",
    "WINEPREFIX": str(_FOLDER / "prefix"),
    "WINEDEBUG": "-all",
    # No downloads, no menu entries, and no debugger that waits after a crash. numpy aborts with Wine's own C library.
    "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe,winedbg.exe=;ucrtbase=n,b",
    # Wine drops the variables that begin with QT_, and takes them from WINEQT_.
    "WINEQT_QPA_FONTDIR": f"Z:{_ROOT}/resources/helios_resources/fonts",
    "LC_ALL": "C.UTF-8",  # for file names. The programs still get the code page 1252
}


def _run(*command: str | Path) -> None:
    if code := subprocess.call(command, cwd=_ROOT):
        raise click.ClickException(f"{command[0]} failed with code {code}. To start again, delete {_FOLDER}.")


def _install() -> None:
    """Create what is missing, and update the packages. The project is linked, not copied."""
    if not (_PYTHON / "python.exe").exists():
        wanted = f"python={_PYTHON_VERSION}", f"icu={_ICU_VERSION}"
        _run("micromamba", "create", "-qy", "-p", _PYTHON, "--platform", "win-64", "-c", "conda-forge", *wanted)
    target = "--python-platform=x86_64-pc-windows-msvc", f"--python-version={_PYTHON_VERSION}", f"--target={_PACKAGES}"
    for packages in ("--requirements=requirements.lock", "--editable=."):
        _run("uv", "pip", "install", "--quiet", "--no-deps", "--python", sys.executable, *target, packages)
    if not (ready := _FOLDER / "ready").exists():
        _add_system_libraries()
        _run(*_ON_SCREEN, "wine", "winecfg", "-v", "win10")
        ready.touch()


def _add_system_libraries() -> None:
    """Wine 8 lacks two libraries of Windows that Qt and cryptography need. Forward their functions to others."""
    imports = subprocess.check_output(["objdump", "-p", _PACKAGES / "PySide6" / "Qt6Core.dll"], text=True)
    needed = re.findall(r"(?i)ucnv_\w+", imports)
    libraries = {
        "icuuc": [f"{name} = icuuc{_ICU_VERSION}.{name}_{_ICU_VERSION}" for name in needed],
        "bcryptprimitives": ["ProcessPrng = advapi32.SystemFunction036"],
    }
    for name, exports in libraries.items():
        definition = _FOLDER / f"{name}.def"
        definition.write_text("\n".join(["EXPORTS", *exports, ""]), "ascii")
        _run("ld", "-m", "i386pep", "--shared", "-e", "0", "-o", _PYTHON / f"{name}.dll", definition)
    for library in (_PYTHON / "Library" / "bin").glob(f"icu??{_ICU_VERSION}.dll"):
        shutil.copy(library, _PYTHON)


def _pytest(qt_platform: str, *arguments: str) -> int:
    """Return the exit code of pytest. It gets pipes, because Python does not start with a file of Linux as a stream."""
    command = ["wine", str(_PYTHON / "python.exe"), "-m", "pytest", *arguments]
    command = command if qt_platform == "offscreen" else [*_ON_SCREEN, *command]
    environment = os.environ | {"WINEQT_QPA_PLATFORM": qt_platform}
    with subprocess.Popen(command, cwd=_ROOT, env=environment, stdin=PIPE, stdout=PIPE, stderr=STDOUT) as run:
        assert run.stdout is not None
        while output := os.read(run.stdout.fileno(), 65_536):
            print(output.decode("cp1252", "replace").replace("\r", ""), end="", flush=True)
    return run.returncode


@click.command(context_settings={"ignore_unknown_options": True})
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
def main(arguments: tuple[str, ...]) -> None:
    """Test launch, demo, connect and export in a real window, then run the quick tests. ARGUMENTS replace both.

    The first run installs about 2 GB into build/wine.
    """
    if absent := [name for name in _PROGRAMS if not shutil.which(name)]:
        raise click.ClickException(f"Not installed: {', '.join(absent)}. CONTRIBUTING.md lists the packages.")
    for name in [name for name in os.environ if name.startswith("PYTHON")]:
        del os.environ[name]  # they are meant for this Python; PYTHONUTF8 would hide mistakes
    os.environ.update(_ENVIRONMENT)
    _install()
    # pytest keeps paths in the compiled files, so Linux must not get these.
    os.environ["PYTHONPYCACHEPREFIX"] = f"Z:{_FOLDER}/compiled"
    main_tasks = 0 if arguments else _pytest("windows", *_MAIN_TASKS)
    sys.exit(_pytest("offscreen", *arguments) or main_tasks)


if __name__ == "__main__":
    main()
