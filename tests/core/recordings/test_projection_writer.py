"""Checkpoints at the start of each hour, which is the unit of a download."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import RunInfo
from helios_desktop.core.model.observation import Kind, Observation, tick
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.seek import replay_steps
from helios_protocol.endpoints import MAX_RECORDING_NS
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS
from tests.support.scripted_monitor import OBSERVER, START_NS, STATUS, ScriptedMonitor

HOUR_NS = (START_NS // MAX_RECORDING_NS + 1) * MAX_RECORDING_NS


@pytest.mark.parametrize(("since_ns", "is_replayed"), [(HOUR_NS, False), (HOUR_NS + 2 * NS, True)])
async def test_whole_hour_is_saved_without_a_replay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, since_ns: int, is_replayed: bool
) -> None:
    journal = tmp_path / "a.journal"
    appender = JournalAppender(journal, RunInfo(START_NS, "0.1.0", REDUCER_VERSION, {}))
    await appender.open()
    monitor = ScriptedMonitor([], ALL_TOPICS, OBSERVER, appender)
    for at_ns in range(HOUR_NS - 4 * NS, HOUR_NS + 4 * NS, NS):
        monitor.apply(Observation(OBSERVER, 1, at_ns, Kind.FRAME, STATUS), tick(at_ns + 1))
    await appender.close()
    replay = Mock(wraps=replay_steps)
    monkeypatch.setattr("helios_desktop.core.recordings.slice_start.replay_steps", replay)

    save(journal, tmp_path / "part.helios", HOUR_NS, since_ns=since_ns, until_ns=HOUR_NS + MAX_RECORDING_NS)

    assert replay.called is is_replayed
    with JournalReader(tmp_path / "part.helios") as reader:
        assert next(iter(reader.observations()))[1].received_ns == since_ns
