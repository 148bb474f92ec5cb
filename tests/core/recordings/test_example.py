"""The bundled example recording."""

from pathlib import Path

import pytest

from helios_desktop.core.journal.files import opened
from helios_desktop.core.recordings.example import write_example
from helios_desktop.core.recordings.loader import version_notice


@pytest.mark.slow
def test_example_shows_resolved_slow_disk(tmp_path: Path) -> None:
    incident = write_example(tmp_path / "example.helios")
    assert incident.cause == "slow_disk"
    assert incident.main.is_probable is False
    assert incident.until_ns is not None
    with opened(tmp_path / "example.helios") as reader:
        assert not version_notice(reader)
