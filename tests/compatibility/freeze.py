"""Generate a release's fixtures: `python -m tests.compatibility.freeze`. Earlier fixtures never change.

This needs Qt's libraries and `nats-server`. To cover a new stored format, write it in `formats`, read it in a test, and
list it in `test_releases.py`.
"""

import asyncio
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from helios_desktop.core.system.version import program_version
from helios_desktop.qt import load_qt
from tests.compatibility.formats import configuration, histories, recordings, shared_data
from tests.compatibility.formats.clusters import BY_ADDRESS, RECORDED, SAVED
from tests.compatibility.releases import RELEASES, pack, project_version, use_home
from tests.support.nats.processes import NATS_SERVER
from tests.support.programs import missing


def _write_app(home: Path) -> None:
    configuration.write_settings()
    configuration.write_saved_clusters()
    asyncio.run(configuration.write_keyring(home))
    asyncio.run(histories.write_histories(home, SAVED, BY_ADDRESS))
    asyncio.run(histories.write_members())

    load_qt()
    from tests.compatibility.formats import window  # noqa: PLC0415 - imports Qt

    window.write_window(home)
    histories.write_mutes()  # last, because a window deletes the mutes that have expired


def _write_recorder(home: Path) -> None:
    configuration.write_recorder(home)
    asyncio.run(histories.write_histories(home, RECORDED))
    asyncio.run(shared_data.write_shared_data(home))


def freeze(target: Path) -> None:
    """Write the fixtures into a new folder."""
    with TemporaryDirectory() as name, pytest.MonkeyPatch.context() as monkeypatch:
        scratch = Path(name)
        for home, write in ((scratch / "app", _write_app), (scratch / "recorder", _write_recorder)):
            home.mkdir(mode=0o700)
            use_home(home, monkeypatch)
            write(home)
        recordings.write_recordings(scratch)
        configuration.write_defaults(scratch)
        pack(scratch, target)


if __name__ == "__main__":
    if program_version() != project_version():
        sys.exit(f"Version {program_version()} is installed, not {project_version()}. Install the project again.")
    if (RELEASES / project_version()).exists():
        sys.exit(f"Version {project_version()} has its fixtures. Raise the version in pyproject.toml first.")
    if not NATS_SERVER:
        sys.exit(missing("NATS"))
    freeze(RELEASES / project_version())
