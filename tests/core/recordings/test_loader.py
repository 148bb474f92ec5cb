"""Opening recordings in the GUI, either directly or as a copy rebuilt from the observations."""

import asyncio
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import RunInfo
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.projection.projection import ClusterProjection, blank_projection
from helios_desktop.core.recordings.loader import RecordingLoader
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.timestamps import NS
from tests.support.journal_checks import damage_page_of
from tests.support.journals import frame, write_journal
from tests.tools.benchmarks.store_server import spec_message

BEGIN_NS = 1_800_000_000 * NS
SECONDS = 3_000
ABOUT = {"cluster": "prod-eu", "environment": "PROD", "sources": "http://a.example:8080\nhttp://b.example:8080"}


async def recorded(path: Path, reducer_version: int = REDUCER_VERSION) -> ClusterProjection:
    """Record some three thousand frames and ticks, and return their projection."""
    appender = JournalAppender(path, RunInfo(BEGIN_NS, "test", reducer_version, ABOUT))
    await appender.open()
    projection = blank_projection(BEGIN_NS, appender.first_event)
    observations = [connection_observation("node1", 1, BEGIN_NS, ConnectionChange(Phase.LIVE))]
    for second in range(SECONDS):
        at_ns = BEGIN_NS + second * NS
        observations.append(Observation("node1", 1, at_ns + 1, Kind.FRAME, spec_message(second)))
        observations.append(tick(at_ns + NS // 2))
    for observation in observations:
        appender.record(projection.apply(observation))
    assert await appender.close() == 0
    return projection


def content_of(path: Path) -> bytes:
    return path.read_bytes()


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("original")
    asyncio.run(recorded(folder / "a.journal"))
    save(folder / "a.journal", folder / "a.helios", BEGIN_NS)
    return folder / "a.helios"


@pytest.fixture
def recording(original: Path, tmp_path: Path) -> Path:
    return Path(shutil.copy(original, tmp_path))


@pytest.fixture
def opener(tmp_path: Path) -> RecordingLoader:
    (tmp_path / "scratch").mkdir()
    return RecordingLoader(tmp_path / "scratch")


@pytest.mark.slow
async def test_an_intact_recording_is_opened_directly(recording: Path, opener: RecordingLoader) -> None:
    before = content_of(recording)
    replay, sentence = await opener.open(recording, BEGIN_NS)
    assert sentence == ""
    assert replay.recording_path == recording
    assert replay.config.name == "prod-eu"
    assert replay.config.environment == "PROD"
    assert [address.host for address in replay.config.addresses] == ["a.example", "b.example"]
    assert replay.config.credentials == Credentials()
    assert replay.state.observers["node1"].traffic.messages == SECONDS
    assert content_of(recording) == before


@pytest.mark.slow
async def test_damaged_observations_fail_without_changing_file(recording: Path, opener: RecordingLoader) -> None:
    damage_page_of(recording, "chunk", is_root=False)
    content = content_of(recording)
    with pytest.raises(RecordingError, match=r"a\.helios is damaged .* sqlite3 \S+/a\.helios \.recover$"):
        await opener.open(recording, BEGIN_NS)
    assert content_of(recording) == content


@pytest.mark.slow
async def test_mid_file_damage_is_detected_on_open(recording: Path, opener: RecordingLoader) -> None:
    damage_page_of(recording, "event_type", is_root=True)
    replay, sentence = await opener.open(recording, BEGIN_NS)
    assert "is damaged. This is a temporary copy" in sentence
    with JournalReader(replay.recording_path) as reader:
        assert reader.extent().observations == 2 * SECONDS + 1


@pytest.mark.slow
async def test_newer_recording_is_reprocessed_only_on_request(tmp_path: Path, opener: RecordingLoader) -> None:
    path = tmp_path / "old.journal"
    projection = await recorded(path, reducer_version=REDUCER_VERSION + 1)
    replay, sentence = await opener.open(path, BEGIN_NS)
    assert sentence.startswith("Recorded by a later version: update Helios Desktop")
    assert replay.recording_path == path
    replay, _sentence = await opener.open(path, BEGIN_NS, reanalyzes=True)
    with JournalReader(replay.recording_path) as reader:
        assert {run.fold for run in reader.runs()} == {REDUCER_VERSION}
        assert reader.extent().events == projection.log.end - projection.log.start


async def test_a_file_that_is_not_a_recording_is_rejected(tmp_path: Path, opener: RecordingLoader) -> None:
    text = tmp_path / "a.txt"
    other = tmp_path / "other.db"
    empty = tmp_path / "empty.helios"
    text.write_text("nothing of ours\n" * 100)
    with closing(sqlite3.connect(other)) as connection, connection:
        connection.execute("CREATE TABLE t (x)")
    connection.close()
    empty.touch()
    for path in (text, other, empty, tmp_path, tmp_path / "absent.helios"):
        with pytest.raises(RecordingError) as raised:
            await opener.open(path, BEGIN_NS)
        assert str(path) in str(raised.value)
        assert str(raised.value).endswith(".")
    assert text.read_text("utf-8").startswith("nothing of ours")


@pytest.mark.slow
async def test_temporary_folder_is_created_on_demand(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "a.helios"
    write_journal(path, [frame(0, "{broken")])
    temporary = tmp_path / "temporary"
    monkeypatch.setattr("tempfile.tempdir", str(temporary))
    loader = RecordingLoader(None)

    await loader.open(path, 0)
    with pytest.raises(RecordingError, match="Cannot make a temporary copy"):
        await loader.open(path, 0, reanalyzes=True)

    temporary.mkdir()
    copy, _warning = await loader.open(path, 0, reanalyzes=True)
    assert copy.recording_path.is_relative_to(temporary)
    loader.close()
    assert not list(temporary.iterdir())
