"""Install packages with the locked version of uv, or with pip if that fails. Both use pip's network settings.

`python -m helios_packaging.installers ARGUMENT...` runs that uv with its own settings, for locking: an extra index in
pip's settings may lack the hashes for other platforms.
"""

import ast
import os
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from helios_packaging.lock import ROOT, Pin, read_lock

LOG: Final = ROOT / "build" / "setup.log"
_TOOLS: Final = ROOT / "build" / f"installers-3.{sys.version_info.minor}"
_PIP: Final = (_TOOLS / "bin" / "python", "-m", "pip", "--disable-pip-version-check")
_UV: Final = _TOOLS / "bin" / "uv"
_UV_VARIABLES: Final = {
    "index-url": ["UV_DEFAULT_INDEX"],
    "extra-index-url": ["UV_INDEX"],
    "trusted-host": ["UV_INSECURE_HOST"],
    "no-index": ["UV_OFFLINE"],
    "cert": ["SSL_CERT_FILE"],
    "client-cert": ["SSL_CLIENT_CERT"],
    "proxy": ["HTTP_PROXY", "HTTPS_PROXY"],
}


def say(text: str) -> None:
    """Print a line of progress."""
    sys.stderr.write(f"{text}\n")


def run(*command: str | Path, variables: Mapping[str, str] | None = None) -> bool:
    """Run a command with its output in `LOG`, and return whether it succeeded."""
    environment = {**os.environ, **(variables or {})}
    with LOG.open("a", encoding="utf-8") as log:
        try:
            return subprocess.call(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log) == 0  # noqa: S603 - our own commands
        except OSError as error:
            log.write(f"{error}\n")
            return False


def failure(problem: str) -> SystemExit:
    """Return an error with the last line of `LOG` as its cause."""
    lines = LOG.read_text("utf-8", "replace").strip().splitlines()
    cause = next((line for line in reversed(lines) if line.startswith("ERROR")), lines[-1] if lines else "no output")
    return SystemExit(f"{problem}: {cause} (details in {LOG.relative_to(ROOT)})")


def uv_variables(pip_config: str) -> dict[str, str]:
    """Translate the output of `pip config list` to environment variables for uv, which ignores pip's settings."""
    entries = dict(line.split("=", 1) for line in pip_config.splitlines())
    # Search all indexes, as pip does. The hashes rule out a substituted package.
    variables = {"UV_INDEX_STRATEGY": "unsafe-best-match"}
    for section in ("global", "install", ":env:"):  # in increasing precedence
        for option, names in _UV_VARIABLES.items():
            if value := entries.get(f"{section}.{option}"):
                variables |= dict.fromkeys(names, ast.literal_eval(value).strip().replace("\n", " "))
        if links := entries.get(f"{section}.find-links"):
            variables["UV_FIND_LINKS"] = ",".join(ast.literal_eval(links).split())
    return variables


def hashed(pins: Iterable[Pin], folder: Path) -> tuple[str | Path, ...]:
    """Write the pins to a file in `folder`, and return the installer arguments for it."""
    path = folder / "requirements.txt"
    path.write_text("".join(map(str, pins)), "utf-8")
    return "--require-hashes", "--requirement", path


class Installer:
    """Sets up pip and uv in their own environment, so that they survive changes to the project's environment."""

    def __init__(self) -> None:
        LOG.parent.mkdir(exist_ok=True)
        if not (_TOOLS.exists() and run(*_PIP, "--version")) and not run(
            sys.executable, "-m", "venv", "--clear", _TOOLS
        ):
            raise failure("Python cannot create a virtual environment")

        # The settings can contain passwords, so they stay out of the log and off the command line.
        settings = subprocess.run([*_PIP, "config", "list"], capture_output=True, text=True, check=False)  # noqa: S603 - our own command
        self._variables = uv_variables(settings.stdout if settings.returncode == 0 else "")
        pins = (pin for pin in read_lock() if pin.name == "uv")
        self.has_uv = run(*_PIP, "install", "--only-binary", ":all:", *hashed(pins, _TOOLS))

    def install(self, python: Path, *arguments: str | Path) -> None:
        """Install or reinstall packages for `python`, without their dependencies. Exit if that fails.

        Build backends must already be installed for `python`. An isolated build would download its backend from any
        configured index, without a pin or a hash.
        """
        options = ("--no-deps", "--no-build-isolation", "--force-reinstall", *arguments)
        if self.has_uv:
            if run(_UV, "pip", "install", "--python", python, *options, variables=self._variables):
                return
            say("uv failed. Trying pip, which is slower …")
            self.has_uv = False
        # Without --use-pep517, pip before 23.1 falls back to the deprecated `setup.py install`.
        if not run(*_PIP, "--python", python, "install", "--use-pep517", *options):
            raise failure("The packages could not be installed")


if __name__ == "__main__":
    if not (Installer().has_uv and _UV.exists()):
        raise failure("uv could not be installed")
    os.execv(_UV, [str(_UV), *sys.argv[1:]])  # noqa: S606 - the caller's own arguments
