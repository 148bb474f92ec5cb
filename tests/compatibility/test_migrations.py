"""Idempotence and version selection of the migrations, on the recordings and journals of every release."""

import lzma
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from helios_desktop.core.cluster.checkpoint import MAX_STATE_BYTES, restore
from helios_desktop.core.journal.chunk import inflate
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.migrations.incidents import upgrade_body
from helios_desktop.core.migrations.samples import upgrade_samples
from helios_desktop.core.migrations.state import upgrade_state
from helios_desktop.core.model.compression import decompress
from helios_desktop.core.model.event import SerializedBody
from helios_desktop.core.projection.history.series_store import decode_samples
from tests.compatibility.releases import RELEASES

pytestmark = pytest.mark.slow


FILES = sorted((*RELEASES.glob("*/*.helios.xz"), *RELEASES.rglob("*.journal.xz")))


@pytest.fixture(params=FILES, ids=lambda path: path.relative_to(RELEASES).as_posix())
def reader(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[JournalReader]:
    path = tmp_path / "recording.helios"
    path.write_bytes(lzma.decompress(request.param.read_bytes()))
    with opened(path) as recording:
        yield recording


def test_state_upgrade_is_idempotent(reader: JournalReader) -> None:
    for blob, reducer_version in reader.select("SELECT state, fold FROM checkpoint"):
        upgraded = upgrade_state(decompress(blob, MAX_STATE_BYTES), reducer_version)
        assert upgrade_state(upgraded, reducer_version) == upgraded


def test_skipped_state_steps_are_unnecessary(reader: JournalReader) -> None:
    for blob, reducer_version in reader.select("SELECT state, fold FROM checkpoint"):
        assert restore(blob, reducer_version) == restore(blob, reducer_version=None)


def test_samples_need_no_second_upgrade(reader: JournalReader) -> None:
    """Version 0 repeats the selected steps, and also runs the skipped ones."""
    for blob, reducer_version in reader.select("SELECT samples, fold FROM checkpoint"):
        upgraded = upgrade_samples(inflate(blob), reducer_version)
        assert upgrade_samples(upgraded, reducer_version=0) == upgraded


def test_reader_upgrades_samples(reader: JournalReader) -> None:
    for run, seq in reader.select("SELECT run, seq FROM checkpoint"):
        checkpoint = reader.checkpoint(seq)
        (row,) = reader.samples(run, seq, limit=1)

        assert checkpoint is not None
        assert decode_samples(checkpoint.samples) == decode_samples(row.samples)


def test_incident_upgrade_is_idempotent(reader: JournalReader) -> None:
    rows = list(reader.select("SELECT details FROM event WHERE type LIKE 'incident%' OR type = 'outage'"))
    assert rows

    for (details,) in rows:
        fact = msgspec.json.decode(details, type=dict[str, msgspec.Raw])["fact"]
        upgraded = upgrade_body(msgspec.json.decode(fact, type=SerializedBody))
        assert upgrade_body(upgraded) == upgraded
