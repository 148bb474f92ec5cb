# PyInstaller: both programs in one folder, with all that they need except system libraries.
# Called by make-packages.sh, in an environment with the built wheel, without test dependencies.
#
# The parts for Windows and macOS are written from the documentation of PyInstaller, and are untested.

import sys
from itertools import chain
from pathlib import Path

from PyInstaller.building.api import COLLECT, EXE, PYZ
from PyInstaller.building.build_main import Analysis
from PyInstaller.building.osx import BUNDLE
from PyInstaller.utils.hooks import collect_data_files, collect_submodules, copy_metadata

sys.path.insert(0, SPECPATH)  # noqa: F821 - given by PyInstaller
from helios_packaging.documents import bundled_distributions  # noqa: E402 - found through the line above

ROOT = Path(SPECPATH).parent  # noqa: F821 - given by PyInstaller
VERSION = next(iter((ROOT / "dist").glob("helios_desktop-*.whl"))).name.split("-")[1]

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
        # So are the widgets that Textual adds to each screen, and the widths of characters.
        *collect_submodules("textual.widgets"),
        *collect_submodules("rich._unicode_data"),
        # PyInstaller cannot see the imports of compiled modules.
        *(collect_submodules("dbus_fast") if "dbus-fast" in DISTRIBUTIONS else ()),
    ],
    excludes=EXCLUDED,
    noarchive=False,
)
archive = PYZ(analysis.pure)
icon = {"win32": "helios-desktop.ico", "darwin": "helios-desktop.icns"}.get(sys.platform)

programs = []
for name in SCRIPTS:
    others = SCRIPTS.keys() - {name}
    programs.append(
        EXE(
            archive,
            [entry for entry in analysis.scripts if entry[0] not in others | UNUSED_HOOKS],
            name=name,
            exclude_binaries=True,
            # On Windows, a program either has a console or not, and most commands need one.
            console=True,
            icon=icon and str(ROOT / "build/package/files/icons" / icon),
        )
    )
folder = COLLECT(*programs, analysis.binaries, analysis.datas, name="helios-desktop")

if sys.platform == "darwin":
    # File types and links are not declared: macOS passes them in an event that the program does not handle.
    BUNDLE(
        folder,
        name="Helios Desktop.app",
        icon=str(ROOT / "build/package/files/icons" / icon),
        bundle_identifier="helios-desktop",
        version=VERSION,
        info_plist={"NSHighResolutionCapable": True, "CFBundleDisplayName": "Helios Desktop"},
    )
