"""Run the tests with Python and Qt for Windows under Wine. This does not verify timing, sleep or appearance."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import click

_ROOT: Final = Path(__file__).parents[2]
_SCRIPTS: Final = _ROOT / "packaging" / "windows"
_FOLDER: Final = (_ROOT / "build" / "wine").resolve()
_PYTHON: Final = _FOLDER / "python"
_ACCEPTANCE_TESTS: Final = ("tests/test_acceptance.py", "-o", "qt_log_ignore=EnableNonClientDpiScaling|DpiAwareness")
"""Qt warns that Wine cannot scale per monitor."""


def _install() -> None:
    """Install missing components and update the packages. The project is installed in editable mode."""
    for packages in ("--requirements=requirements.lock", "--editable=."):
        if code := subprocess.call([_SCRIPTS / "install-python.sh", _PYTHON, packages]):
            sys.exit(code)


def _pytest(qt_platform: str, *arguments: str) -> int:
    """Return the exit code of pytest."""
    variables = (
        # Wine drops the variables that begin with QT_, and takes them from WINEQT_.
        f"WINEQT_QPA_PLATFORM={qt_platform}",
        f"WINEQT_QPA_FONTDIR=Z:{_ROOT}/resources/helios_resources/fonts",
        # pytest keeps paths in the compiled files, so Linux must not get these.
        f"PYTHONPYCACHEPREFIX=Z:{_FOLDER}/compiled",
    )
    pytest = ("wine", str(_PYTHON / "python.exe"), "-m", "pytest", *arguments)
    return subprocess.call([_SCRIPTS / "with-wine.sh", _FOLDER / "prefix", "env", *variables, *pytest])


@click.command(context_settings={"ignore_unknown_options": True})
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
def main(arguments: tuple[str, ...]) -> None:
    """Test launch, demo, connect and export in a real window, then run the quick tests. ARGUMENTS replace both.

    The first run installs about 2 GB into build/wine.
    """
    _install()
    acceptance_code = 0 if arguments else _pytest("windows", *_ACCEPTANCE_TESTS)
    sys.exit(_pytest("offscreen", *arguments) or acceptance_code)


if __name__ == "__main__":
    main()
