"""Create, extend or repair a virtual environment: `python -m helios_packaging.environment PURPOSE FOLDER [qt]`."""

import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from helios_packaging.installers import Installer, failure, hashed, run, say
from helios_packaging.lock import PROJECT, PYPROJECT, Pin, build_tools, select

EXTRAS: Final = {
    "demo": ("etcd",),
    "cluster": ("etcd", "examples"),
    "fleet": ("etcd", "nats"),
    "server": ("etcd", "nats", "uvloop"),
    "test": ("test",),
    "check": ("check",),
}


def prepare(purpose: str, folder: Path, *, has_gui: bool) -> None:
    """Install whatever `folder` lacks for a purpose. Other packages are kept. Exit if that fails."""
    python = folder.resolve() / "bin" / "python"
    has_gui = has_gui or purpose == "check"  # mypy needs Qt's types, even where Qt cannot be loaded
    tools = build_tools()
    packages = [pin for pin in select(EXTRAS[purpose], has_gui=has_gui) if pin not in tools]
    pins = tools + packages
    is_same_python = _output(python, "-c", "import sys; print(sys.version)") == sys.version
    if is_same_python and not _unsatisfied(python, pins):
        return

    say(f"Installing the packages for make {purpose}{', with Qt,' if has_gui else ''} into {folder} …")
    installer = Installer()
    # This also rewrites the activation scripts, which contain the folder's path.
    if not run(sys.executable, "-m", "venv", "--without-pip", *([] if is_same_python else ["--clear"]), folder):
        raise failure("Python cannot create a virtual environment")

    names = _unsatisfied(python, pins)
    # Most modules are never imported, so compiling on first import is faster. A service may lack write access.
    compile_option = "--compile" if purpose == "server" else "--no-compile"
    for stage in (tools, packages):  # packages without a wheel are built with the installed tools
        if needed_pins := [pin for pin in stage if pin.name in names]:
            installer.install(python, compile_option, *hashed(needed_pins, folder))
    if PROJECT in names:
        installer.install(python, "--editable", ".")
    say("The environment is ready.")


def _unsatisfied(python: Path, pins: Sequence[Pin]) -> set[str]:
    project = f"{PROJECT}=={PYPROJECT['project']['version']}"
    names = _output(python, "-m", "helios_packaging.audit", project, *(pin.requirement for pin in pins))
    if names is None:  # the environment is empty, or too damaged to check itself
        return {PROJECT, *(pin.name for pin in pins)}
    return set(names.split())


def _output(*command: str | Path) -> str | None:
    try:
        return subprocess.check_output(command, text=True, stderr=subprocess.DEVNULL).strip()  # noqa: S603 - our own commands
    except OSError, subprocess.CalledProcessError:
        return None


if __name__ == "__main__":
    try:
        prepare(sys.argv[1], Path(sys.argv[2]), has_gui="qt" in sys.argv[3:])
    except KeyboardInterrupt:
        sys.exit("Interrupted. Run make again to continue.")
