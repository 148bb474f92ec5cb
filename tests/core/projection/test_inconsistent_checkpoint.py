"""Tests that well-typed checkpoints that violate reducer invariants cause no internal error."""

import json
import sqlite3
import zlib
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION, restore, store
from helios_desktop.core.cluster.observer_state import RateSample, Traffic
from helios_desktop.core.diagnosis import evaluation
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.observation import tick
from helios_desktop.core.projection.checkpoint_recovery import restore_checked
from helios_desktop.core.recordings.seek import position_at, state_at
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.core.cluster.checkpoints import relay_checkpoint
from tests.core.cluster.mutations import SOURCES, mutated, real
from tests.support import reports as reported
from tests.support.command_line import run


def recording(path: Path, source: str, monkeypatch: pytest.MonkeyPatch) -> Path:
    before, _state, following = real(source)
    monkeypatch.setattr(reported, "CHECKPOINT_EVERY", len(before))
    return reported.record(path, before + following)


def put(path: Path, checkpoint: bytes) -> None:
    with closing(sqlite3.connect(path)) as connection, connection:
        assert connection.execute("UPDATE checkpoint SET state = ?", (checkpoint,)).rowcount


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
def test_consistent_checkpoint_keeps_its_conclusions(source: str) -> None:
    checkpoint = store(real(source)[1])
    assert restore_checked(checkpoint, REDUCER_VERSION) == restore(checkpoint)


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
def test_monitor_continues_from_any_checkpoint_of_a_recorder(source: str) -> None:
    _before, state, following = real(source)
    resume_count = 0
    for change, checkpoint in mutated(state, every=3):
        if (monitor := relay_checkpoint(state, checkpoint)).is_relayed:
            monitor.feed.on_relayed(following)
            assert monitor.state.now_ns >= following[-1].received_ns, change
            resume_count += 1
    assert resume_count > 100


@pytest.mark.slow
def test_inconsistency_that_shows_only_later_is_repaired(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    _before, state, following = real("etcd")
    # Only a tick after the next message reads the counts of an idle connection.
    samples = RateSample(state.now_ns, ()), RateSample(state.now_ns, (0,) * len(Topic))
    idle = {name: replace(item, traffic=Traffic(rate_samples=samples)) for name, item in state.observers.items()}
    checkpoint = store(replace(state, observers=idle))
    assert restore_checked(checkpoint, REDUCER_VERSION) == restore(checkpoint)
    monitor = relay_checkpoint(state, checkpoint)
    monitor.feed.on_relayed(following)
    put(path := recording(tmp_path / "a.helios", "etcd", monkeypatch), checkpoint)
    with JournalReader(path) as reader:
        last = reader.seq_at(following[-1].received_ns)
        ends = [monitor.state, position_at(reader, last).projection.state, state_at(reader, reader.runs()[0], last)]
    assert [(end.now_ns, end.members) for end in ends] == [(following[-1].received_ns, state.members)] * 3


def test_reducer_error_propagates(monkeypatch: pytest.MonkeyPatch) -> None:
    state = real("helios")[1]
    monitor = relay_checkpoint(state, store(state))
    monkeypatch.setattr(evaluation, "evaluate_health", lambda *_arguments: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        monitor.feed.on_relayed([tick(state.now_ns + NS)])


@pytest.mark.slow
@pytest.mark.parametrize("part", ["topics", "nodes", "members", "spans", "counts", "statuses", "faults"])
async def test_commands_read_a_recording_whose_checkpoint_lacks_a_part(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, part: str
) -> None:
    def emptied(fields: dict[str, object]) -> dict[str, object]:
        return {key: type(value)() if key == part else value for key, value in fields.items()}

    state = json.loads(zlib.decompress(store(real("etcd")[1])), object_hook=emptied)
    put(path := recording(tmp_path / "a.helios", "etcd", monkeypatch), zlib.compress(json.dumps(state).encode()))
    for command in (["info"], ["incidents"], ["report", "--out", f"{path}.html"], ["export", "--out", f"{path}.json"]):
        await run([*command, str(path)])
    assert Path(f"{path}.html").stat().st_size  # noqa: ASYNC240 - a test
