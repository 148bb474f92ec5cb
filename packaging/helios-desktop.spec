# PyInstaller: both programs in one folder, with all that they need except system libraries.
# Called by make-packages.sh and windows/make-installer.sh, in an environment with the built wheel, without test
# dependencies.

import sys
from importlib.metadata import version
from itertools import chain
from pathlib import Path

from PyInstaller.building.api import COLLECT, EXE, PYZ
from PyInstaller.building.build_main import Analysis
from PyInstaller.utils.hooks import collect_data_files, collect_submodules, copy_metadata

sys.path.insert(0, SPECPATH)  # noqa: F821 - given by PyInstaller
from helios_packaging.documents import bundled_distributions  # noqa: E402 - found through the line above

ROOT = Path(SPECPATH).parent  # noqa: F821 - given by PyInstaller
VERSION = version("helios-desktop")

DISTRIBUTIONS = ("helios-desktop", *bundled_distributions())
# PyInstaller identifies a script by its file name, so the two files named __main__.py cannot be the scripts.
SCRIPTS = {script.stem: script for script in sorted((ROOT / "packaging/launchers").glob("*.py"))}

# Imported by some dependency, but never used here.
EXCLUDED = ["IPython", "matplotlib", "pytest", "scipy", "setuptools", "tkinter"]

# The hook for Qt loads it into every process, although the gateway and most commands do not need it, and the wheel of
# PySide6 works without the hook. The other hook is for `multiprocessing`, which is not used.
UNUSED_HOOKS = {"pyi_rth_pyside6", "pyi_rth_multiprocessing"}

analysis = Analysis(
    [str(script) for script in SCRIPTS.values()],
    # With their metadata, the versions of all distributions can be read.
    datas=[
        *collect_data_files("helios_resources"),
        *collect_data_files("helios_gateway"),
        *chain(*map(copy_metadata, DISTRIBUTIONS)),
    ],
    # The commands and the rules are imported by their names.
    hiddenimports=[
        *collect_submodules("helios_desktop.cli.commands"),
        *collect_submodules("helios_desktop.core.cluster.rules"),
        *collect_submodules("helios_desktop.etcd.rules"),
        # PyInstaller cannot see the imports of compiled modules.
        *(collect_submodules("dbus_fast") if "dbus-fast" in DISTRIBUTIONS else ()),
    ],
    excludes=EXCLUDED,
    noarchive=False,
)
archive = PYZ(analysis.pure)


def program(name, script, **options):
    """Return a program that runs one of `SCRIPTS`. The options are those of `EXE`."""
    unused = (SCRIPTS.keys() - {script}) | UNUSED_HOOKS
    scripts = [entry for entry in analysis.scripts if entry[0] not in unused]
    return EXE(archive, scripts, name=name, exclude_binaries=True, **options)


def version_resource(description):
    """Return what Windows shows in a file's properties. The description is its name in the taskbar."""
    from PyInstaller.utils.win32 import versioninfo  # only on Windows

    numbers = (*map(int, VERSION.split(".")), 0)
    texts = {"ProductName": "Helios Desktop", "ProductVersion": VERSION, "FileDescription": description}
    # 0409 is English, and 04B0 Unicode.
    table = versioninfo.StringTable("040904B0", [versioninfo.StringStruct(*item) for item in texts.items()])
    language = versioninfo.VarStruct("Translation", [0x0409, 0x04B0])
    return versioninfo.VSVersionInfo(
        ffi=versioninfo.FixedFileInfo(filevers=numbers, prodvers=numbers),
        kids=[versioninfo.StringFileInfo([table]), versioninfo.VarFileInfo([language])],
    )


if sys.platform == "win32":
    icon = str(ROOT / "build/windows/helios-desktop.ico")
    # With its own analysis, this small program does not get a copy of `archive`.
    path_tool = Analysis([str(ROOT / "packaging/windows/helios-path.py")])
    programs = [
        # A program either has a console or not. The commands need one, and the Start menu must not open one.
        program("helios-window", "helios-desktop", console=False, icon=icon, version=version_resource("Helios Desktop")),
        program("helios-desktop", "helios-desktop", icon=icon, version=version_resource("Helios Desktop")),
        program("helios-gateway", "helios-gateway", icon=icon, version=version_resource("Helios Gateway")),
        EXE(PYZ(path_tool.pure), path_tool.scripts, name="helios-path", exclude_binaries=True, icon=icon),
    ]
else:
    programs = [program(name, name) for name in SCRIPTS]

COLLECT(*programs, analysis.binaries, analysis.datas, name="helios-desktop")
