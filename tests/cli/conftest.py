"""The standard streams of a command, and a machine for the checks of `doctor`."""

from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.cli.diagnostics import Machine, QtFacts, Screen, Versions
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from tests.cli.scripted import OutputStream

WINDOWS = QtFacts(
    qt="6.10.2", platform="xcb", has_display=True, screens=(Screen(1920, 1080, 2.0), Screen(1280, 800, 1.0)), draws=True
)
VERSIONS = Versions("0.1.0", "CPython 3.12.1", "Linux", {"aiohttp": "3.13", "uvloop": ""}, frozenset({"aiohttp"}))


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    """Return a machine that passes all checks, without any user files."""
    return Machine(
        lambda: VERSIONS,
        lambda: WINDOWS,
        Secrets(lambda: None),
        SettingsFile(tmp_path / "config"),
        SavedClusters(tmp_path / "config"),
        tmp_path / "journals",
        tmp_path / "state" / "helios-desktop.log",
    )


@pytest.fixture
def with_windows(machine: Machine) -> Callable[[QtFacts], Machine]:
    """Return a function that changes what Qt can do on the machine."""
    return lambda facts: replace(machine, probe_qt=lambda: facts)


@pytest.fixture
def out() -> OutputStream:
    """The standard output."""
    return OutputStream()


@pytest.fixture
def err() -> OutputStream:
    """The standard error."""
    return OutputStream()
