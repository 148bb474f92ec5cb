"""Unpacked copies of the release fixtures. A test that uses one runs once for each release."""

from pathlib import Path

import pytest

from tests.compatibility.releases import RELEASES, releases_with_homes, unpack, use_home


@pytest.fixture(params=sorted(RELEASES.iterdir()), ids=lambda folder: folder.name)
def release(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """All of a release's files. The user directories are empty."""
    unpack(request.param, tmp_path)
    use_home(tmp_path / "home", monkeypatch)
    return tmp_path


@pytest.fixture(params=releases_with_homes(), ids=lambda folder: folder.name)
def app_home(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The user directories, as a release's window left them."""
    unpack(request.param / "app", tmp_path)
    use_home(tmp_path, monkeypatch)
    return tmp_path


@pytest.fixture(params=releases_with_homes(), ids=lambda folder: folder.name)
def recorder_home(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The user directories, as a release's recorder left them."""
    unpack(request.param / "recorder", tmp_path)
    use_home(tmp_path, monkeypatch)
    return tmp_path
