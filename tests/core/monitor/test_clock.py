"""System clock changes while a cluster is being monitored and recorded."""

import asyncio
import json
import random
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.manifest import compute_manifest
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import OpenResult, RunInfo
from helios_desktop.core.model.event import Event, LeaderChange, MonitorSuspended
from helios_desktop.core.model.observation import (
    ClockChange,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_change,
    connection_observation,
    tick,
)
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.seek import position_at
from helios_protocol.timestamps import NS
from tests.core.monitor.constants import CONFIG, START_NS

HOURS_NS = 8 * 3_600 * NS


class MonitorWithClock:
    """A monitor with an adjustable system clock. `steady_ns` is the time used by its sessions."""

    def __init__(self, appender: JournalAppender | None = None) -> None:
        self.steady_ns = START_NS
        self.clock_error_ns = 0
        self.monitor = Monitor(
            CONFIG,
            now_ns=lambda: self.steady_ns,
            rng=random.Random(1),
            appender=appender,
            wall_ns=lambda: self.steady_ns + self.clock_error_ns,
        )
        self.seen: list[Observation] = []
        self.events: list[Event] = []
        self.monitor.listen(self._see)

    def _see(self, observation: Observation, events: tuple[Event, ...]) -> None:
        self.seen.append(observation)
        self.events += events

    def connect(self) -> None:
        """Make the session live, with a token valid for one hour."""
        change = ConnectionChange(Phase.LIVE, token_expires_at_ns=self.steady_ns + 3_600 * NS)
        self.monitor._on_observation(connection_observation("node1", 1, self.steady_ns, change))

    def run(self, seconds: int) -> None:
        """Advance the clock, with one leader status per second."""
        status = {"node_id": "node1", "state": "Leader", "term": 5, "commit_index": 7, "leader": "node1", "peers": []}
        for _second in range(seconds):
            self.steady_ns += NS
            text = json.dumps({"type": "status", "timestamp": "", "data": status})
            self.monitor._on_observation(Observation("node1", 1, self.steady_ns, Kind.FRAME, text))
            self.tick()

    def tick(self) -> None:
        """Run the monitor's once-per-second tick."""
        self.monitor.feed.prepare_tick()
        self.monitor._on_observation(tick(self.steady_ns))

    def types(self) -> list[str]:
        """Return the types of the inferred events."""
        return [event.type for event in self.events if event.is_derived]


@pytest.fixture
async def appender(tmp_path: Path) -> AsyncIterator[JournalAppender]:
    journal_appender = JournalAppender(tmp_path / "a.journal", RunInfo(START_NS, "test", REDUCER_VERSION))
    assert await journal_appender.open() is OpenResult.RECORDING
    yield journal_appender
    await journal_appender.close()


@pytest.mark.parametrize("by_ns", [HOURS_NS, -HOURS_NS])
async def test_times_follow_a_clock_change_and_ages_stay(by_ns: int) -> None:
    machine = MonitorWithClock()
    machine.connect()
    machine.run(10)
    monitor = machine.monitor
    end = machine.monitor.log.end
    jumps: list[int] = []
    monitor.listen_to_jumps(lambda: jumps.append(monitor.log.end))
    machine.clock_error_ns = by_ns
    machine.run(10)
    assert machine.types() == ["leader_change", "clock_changed"]
    (clock_event,) = (event for event in machine.events if event.body == ClockChange(by_ns))
    assert clock_event.at_ns == START_NS + 11 * NS + by_ns
    assert monitor.now_ns() == monitor.state.now_ns == START_NS + 20 * NS + by_ns
    assert monitor.state.leaderships[-1].since_ns == START_NS + NS + by_ns, "it has been the leader for 19 s"
    assert monitor.state.observers["node1"].connection.token_expires_at_ns == START_NS + 3_600 * NS + by_ns
    assert jumps == [end + 1], "one status came before the next tick"
    assert monitor.log.first == end + 1, "event numbers go on"
    (_key, terms), *_others = ((key, series) for key, series in monitor.series.items() if key.kind == "term")
    assert terms.times_s[0] >= (START_NS + by_ns) / NS


async def test_session_times_are_converted_after_a_clock_change() -> None:
    machine = MonitorWithClock()
    machine.clock_error_ns = HOURS_NS
    machine.tick()
    machine.connect()
    change = connection_change(machine.seen[-1])
    assert change.token_expires_at_ns == machine.seen[-1].received_ns + 3_600 * NS
    assert machine.seen[-1].received_ns == START_NS + HOURS_NS


async def test_slow_correction_by_ntp_is_followed_without_an_event() -> None:
    machine = MonitorWithClock()
    machine.connect()
    for _minute in range(60):
        machine.clock_error_ns -= NS // 2
        machine.run(1)
    assert machine.types() == ["leader_change"]
    assert machine.monitor.now_ns() == START_NS + 30 * NS
    times = [observation.received_ns for observation in machine.seen]
    assert times == sorted(times)


async def test_suspend_is_not_clock_change() -> None:
    machine = MonitorWithClock()
    machine.run(2)
    machine.steady_ns += HOURS_NS  # it continues during sleep, as does the wall clock
    machine.tick()
    assert [event.type for event in machine.events if isinstance(event.body, MonitorSuspended | ClockChange)] == [
        "monitor_suspended"
    ]


@pytest.mark.slow
@pytest.mark.parametrize("by_ns", [HOURS_NS, -HOURS_NS])
async def test_recording_continues_after_a_clock_change(appender: JournalAppender, by_ns: int) -> None:
    machine = MonitorWithClock(appender)
    machine.connect()
    machine.run(10)
    machine.clock_error_ns = by_ns
    machine.run(10)
    await machine.monitor.close_recording()
    with JournalReader(appender.path) as reader:
        first, second = reader.runs()
        assert first.ended_ns == START_NS + 11 * NS
        assert second.started_ns == START_NS + 11 * NS + by_ns
        rows = reader.rows(range(reader.first_event(), reader.end_event())).values()
        assert [row.type for row in rows if row.is_derived] == ["leader_change", "clock_changed"]
        assert [row.id for row in rows] == sorted(row.id for row in rows)
        assert reader.span_ns() == (min(START_NS, START_NS + 11 * NS + by_ns), START_NS + 20 * NS + by_ns)
        assert compute_manifest(reader).gaps == ()
        at_ns = START_NS + 15 * NS + by_ns
        state = position_at(reader, reader.seq_at(at_ns)).projection.state
        assert state.now_ns == at_ns
        assert state.leaderships[-1].since_ns == START_NS + NS + by_ns
    result = await asyncio.to_thread(save, appender.path, appender.path.with_name("b.helios"), 0)
    assert result.gaps == ()
    assert result.last_ns == START_NS + 20 * NS + by_ns
    assert LeaderChange(None, "node1", 5) in [event.body for event in machine.events]
