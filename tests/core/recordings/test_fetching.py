"""Backfilling a local journal from a gateway's recording of the same captured cluster."""

import sqlite3
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.files import NothingRecordedError, RecordingError
from helios_desktop.core.journal.manifest import missing_spans
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.retention import Retention, RetentionLimits
from helios_desktop.core.journal.writer import NOT_FETCHED, NewRun, Writer
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.projection.history.event_log import EventLog
from helios_desktop.core.projection.history.series_store import new_samples
from helios_desktop.core.projection.projection import ClusterProjection, blank_projection
from helios_desktop.core.recordings import saving
from helios_desktop.core.recordings.fetching import download_part, fetch_history
from helios_desktop.core.recordings.projection_writer import checkpoint_of
from helios_desktop.core.recordings.recorded_incidents import read_incident_rows
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.seek import position_at, run_ends
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.endpoints import RecordingResult
from helios_protocol.timestamps import NS
from tests.support import reports as reported
from tests.support.journal_checks import check_journal_integrity
from tests.support.reducer_driver import load_capture
from tests.support.timelines import rows_of

pytestmark = pytest.mark.slow


class Pair:
    """A gateway with a complete recording, and a laptop that intermittently monitors the cluster through it."""

    def __init__(self, observations: list[Observation], folder: Path) -> None:
        self.seen = observations
        self.length_ns = observations[-1].received_ns - observations[0].received_ns
        self.restarted = 0
        """Index of the first observation after the gateway's restart."""
        self.gateway = reported.record(folder / "gateway.helios", observations)
        self.laptop = folder / "laptop.journal"
        self.refuses = Random(0)
        self.is_reachable = True

    def restart_gateway(self, at: int) -> None:
        """Start a new gateway run at observation index `at`."""
        self.restarted = at
        reported.record(self.gateway, self.seen[:at], self.seen[at:])

    def watch(self, first: int, end: int) -> None:
        """Record a connection attempt on the laptop, followed by the observations `[first:end]`."""
        begin = self.restarted if first > self.restarted else 0
        gateway_projection = blank_projection(self.seen[begin].received_ns)
        for observation in self.seen[begin:first]:
            gateway_projection.apply(observation)
        now_ns = gateway_projection.state.now_ns
        with closing(open_journal(self.laptop)) as connection:
            writer = Writer(connection)
            began_ns = now_ns - NS
            attempt = blank_projection(began_ns, max(began_ns // 1_000, writer.last_event + 1))
            writer.begin_run(began_ns, attempt.log.end, "0.1.0", REDUCER_VERSION, crash_gap="killed")
            connecting = connection_observation("gateway", 0, began_ns, ConnectionChange(Phase.CONNECTING))
            writer.write([attempt.apply(connecting), attempt.apply(tick(began_ns + 1))])
            local_projection = ClusterProjection(
                gateway_projection.state,
                EventLog(start=max(attempt.log.end, now_ns // 1_000)),
                gateway_projection.series,
            )
            start = NewRun(now_ns, now_ns, local_projection.log.end, history_since_ns=now_ns - self.length_ns)
            writer.write([start, checkpoint_of(local_projection, {})])
            for item in self.seen[first:end]:
                writer.write([local_projection.apply(item)])

    async def download(self, since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        """Save a time range of the gateway's recording, unless the gateway is unreachable."""
        if not self.is_reachable and self.refuses.random() < 0.3:
            raise CallError(Failure(Cause.REFUSED))
        try:
            save(self.gateway, target, 0, since_ns=since_ns, until_ns=until_ns)
        except NothingRecordedError:
            return RecordingResult(has_data=False)
        return RecordingResult(has_data=True)


@pytest.fixture
def pair(captures: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Pair:
    monkeypatch.setattr("helios_desktop.core.recordings.fetching.MAX_RECORDING_NS", 5 * NS)
    monkeypatch.setattr(reported, "CHECKPOINT_EVERY", 20)
    observations = load_capture(captures / "leader_stopped_election_upstream_wiring.jsonl")
    # A real clock does not give two observations the same nanosecond.
    return Pair(
        [replace(item, received_ns=item.received_ns + number) for number, item in enumerate(observations)], tmp_path
    )


async def test_listener_is_not_called_for_every_part(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.recordings.fetching.MAX_RECORDING_NS", NS)
    pair.watch(len(pair.seen) - 2, len(pair.seen))
    insert = Mock(wraps=saving.insert)
    monkeypatch.setattr("helios_desktop.core.recordings.fetching.insert", insert)
    announced_counts: list[int] = []

    await fetch_history(pair.laptop, pair.download, lambda: announced_counts.append(insert.call_count))

    assert 4 < insert.call_count < 16
    assert announced_counts == [count for count in (1, 2, 4, 8) if count <= insert.call_count] + [insert.call_count]


@pytest.mark.parametrize("seed", range(8))
async def test_nothing_is_missing_and_nothing_appears_twice(pair: Pair, seed: int) -> None:
    rng = Random(seed)
    pair.refuses = rng
    ends = sorted(rng.sample(range(1, len(pair.seen)), 6))
    for first, end in zip(ends[::2], ends[1::2], strict=True):
        pair.watch(first, end)
        pair.is_reachable = False
        try:
            await fetch_history(pair.laptop, pair.download, lambda: None)
        except CallError:
            continue
    pair.is_reachable = True
    await fetch_history(pair.laptop, pair.download, lambda: None)
    with JournalReader(pair.laptop) as local_reader, JournalReader(pair.gateway) as gateway_reader:
        assert [item for _seq, item in local_reader.observations()] == pair.seen[: ends[-1]]
        for reader in (local_reader, gateway_reader):
            assert not reader.gaps()
        last = [
            [seq for seq, _observation in reader.observations()][ends[-1] - 1]
            for reader in (local_reader, gateway_reader)
        ]
        places = [
            position_at(reader, seq).projection
            for reader, seq in zip((local_reader, gateway_reader), last, strict=True)
        ]
        assert places[0].state == places[1].state
        assert new_samples(places[0].series, {}) == new_samples(places[1].series, {})
    with closing(open_journal(pair.laptop)) as connection:
        check_journal_integrity(connection)


async def test_fetching_continues_where_the_gateway_was_restarted(pair: Pair) -> None:
    hour_ns = 5 * NS
    restart_index = next(
        at for at, item in enumerate(pair.seen) if item.received_ns // hour_ns > pair.seen[0].received_ns // hour_ns + 1
    )
    pair.gateway.unlink()
    pair.restart_gateway(restart_index)
    pair.watch(len(pair.seen) - 10, len(pair.seen))
    restarted_ns = pair.seen[restart_index].received_ns

    async def download(since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        if until_ns <= restarted_ns:
            raise CallError(Failure(Cause.REFUSED))
        return await pair.download(since_ns, until_ns, target)

    with pytest.raises(CallError):
        await fetch_history(pair.laptop, download, lambda: None)
    await fetch_history(pair.laptop, pair.download, lambda: None)
    with JournalReader(pair.laptop) as reader:
        assert [item for _seq, item in reader.observations()] == pair.seen
        assert not reader.gaps()
    with closing(open_journal(pair.laptop)) as connection:
        check_journal_integrity(connection)


async def test_fetching_ends_when_retention_deletes_the_oldest_part(pair: Pair) -> None:
    pair.watch(len(pair.seen) - 10, len(pair.seen))

    def retain() -> None:
        retention = Retention(pair.laptop, lambda: RetentionLimits(size_bytes=0, free_bytes=0))
        with closing(open_journal(pair.laptop)) as connection:
            retention.step(connection)

    with pytest.raises(RecordingError, match="Cannot add older data"):
        await fetch_history(pair.laptop, pair.download, retain)
    with JournalReader(pair.laptop) as reader:
        assert not reader.gaps()


async def test_second_connect_to_a_gateway_leaves_one_gap(pair: Pair) -> None:
    pair.watch(40, 40)
    pair.watch(50, 60)
    await fetch_history(pair.laptop, pair.download, lambda: None)
    with JournalReader(pair.laptop) as reader:
        assert [item for _seq, item in reader.observations()] == pair.seen[:60]
        assert not reader.gaps()


@pytest.mark.parametrize(
    "change",
    [
        "UPDATE checkpoint SET samples = x'00'",
        "UPDATE checkpoint SET next_event = 'x'",
        "UPDATE chunk SET first_seq = 9223372036854775807",
    ],
)
async def test_damaged_recording_of_a_gateway_is_refused(pair: Pair, change: str) -> None:
    pair.watch(len(pair.seen) - 10, len(pair.seen))

    async def download(since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        result = await pair.download(since_ns, until_ns, target)
        with closing(sqlite3.connect(target)) as connection, connection:
            connection.execute(change)
        return result

    with pytest.raises(RecordingError, match="damaged"):
        await fetch_history(pair.laptop, download, lambda: None)


async def test_download_of_another_range_is_refused(pair: Pair) -> None:
    pair.watch(len(pair.seen) - 10, len(pair.seen))

    async def download(since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        return await pair.download(since_ns, until_ns + 60 * NS, target)

    with suppress(RecordingError):
        await fetch_history(pair.laptop, download, lambda: None)

    with JournalReader(pair.laptop) as reader:
        assert [item for _seq, item in reader.observations()] == pair.seen[-10:]


@pytest.mark.parametrize(
    "change",
    [
        "UPDATE event SET at_ns = 1",
        "UPDATE chunk SET last_ns = :until_ns",
        "INSERT INTO gap VALUES (NULL, 1, 2, 'disk full', 0)",
    ],
)
async def test_row_outside_the_range_is_refused(pair: Pair, tmp_path: Path, change: str) -> None:
    async def download(since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        result = await pair.download(since_ns, until_ns, target)
        with closing(sqlite3.connect(target)) as connection, connection:
            connection.execute(change, {"until_ns": until_ns})
        return result

    with pytest.raises(RecordingError, match="outside the requested"):
        await download_part(download, pair.seen[0].received_ns, pair.seen[-1].received_ns, tmp_path / "part.helios")


async def test_honest_download_passes_at_any_boundary(pair: Pair, tmp_path: Path) -> None:
    with JournalReader(pair.gateway) as reader:
        starts_ns = {event.at_ns + 1 for event in reader.notable_events("1")}
    for start_ns in starts_ns:
        await download_part(pair.download, start_ns, start_ns + 5 * NS, tmp_path / f"{start_ns}.helios")


async def test_gap_that_a_gateway_will_fill_is_not_fetched_again(pair: Pair) -> None:
    pair.watch(len(pair.seen) - 10, len(pair.seen))
    since_ns = pair.seen[0].received_ns
    with closing(sqlite3.connect(pair.gateway)) as connection, connection:
        connection.execute("INSERT INTO gap VALUES (NULL, ?, ?, ?, 0)", (since_ns, since_ns + NS, NOT_FETCHED))
    await fetch_history(pair.laptop, pair.download, lambda: None)
    with JournalReader(pair.laptop) as reader:
        assert [item for _seq, item in reader.observations()] == pair.seen


async def test_part_is_requested_again_as_often_as_the_gateway_asks(tmp_path: Path) -> None:
    waits_s = [0.001] * 20

    async def download(_since_ns: int, _until_ns: int, _target: Path) -> RecordingResult:
        if waits_s:
            raise CallError(Failure(Cause.SERVER_ERROR, "503", waits_s.pop()))
        return RecordingResult(has_data=False)

    assert await download_part(download, 0, 1, tmp_path) == RecordingResult(has_data=False)
    assert not waits_s
    waits_s.append(86_400)
    with pytest.raises(CallError):
        await download_part(download, 0, 1, tmp_path)


async def test_other_recorders_history_leaves_no_gap(pair: Pair) -> None:
    pair.watch(len(pair.seen) - 20, len(pair.seen))
    pair.gateway.unlink()
    reported.record(pair.gateway, [replace(item, received_ns=item.received_ns + 1_000) for item in pair.seen])

    await fetch_history(pair.laptop, pair.download, lambda: None)

    with JournalReader(pair.laptop) as reader:
        fetched, live = run_ends(reader, reader.runs())
        assert fetched.now_ns < live.now_ns
        assert "no_data" not in {row.type for row in rows_of(read_timeline(reader))}


async def test_time_that_awaits_backfill_is_not_called_unmonitored(pair: Pair) -> None:
    reasons = list[set[str]]()

    def note_reasons() -> None:
        with JournalReader(pair.laptop) as reader:
            reasons.append({gap.reason for gap in missing_spans(reader, reader.runs())})

    pair.watch(1, 20)
    await fetch_history(pair.laptop, pair.download, lambda: None)
    pair.watch(len(pair.seen) - 10, len(pair.seen))
    note_reasons()
    await fetch_history(pair.laptop, pair.download, note_reasons)

    *during, after = reasons
    assert set.union(*during) == {NOT_FETCHED}
    assert not after


@pytest.mark.parametrize("partial_attempts", [1, 2, 3])
async def test_partial_hour_is_retried_and_blocks_nothing(
    pair: Pair, monkeypatch: pytest.MonkeyPatch, partial_attempts: int
) -> None:
    """The first downloads of one hour lack most of it. Two retries are allowed."""
    monkeypatch.setattr("helios_desktop.core.recordings.fetching._RETRY_DELAYS_S", (0, 0))
    pair.watch(len(pair.seen) - 10, len(pair.seen))
    hour_ns = (pair.seen[len(pair.seen) // 2].received_ns // (5 * NS)) * 5 * NS
    hole = range(hour_ns, hour_ns + 4 * NS)
    attempts = list[list[Observation]]()

    def recorded() -> list[Observation]:
        with JournalReader(pair.laptop) as reader:
            return [item for _seq, item in reader.observations()]

    async def download(since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        if since_ns == hour_ns:
            attempts.append(recorded())
            if len(attempts) <= partial_attempts:
                return replace(await pair.download(hole.stop, until_ns, target), is_partial=True)
        return await pair.download(since_ns, until_ns, target)

    await fetch_history(pair.laptop, download, lambda: None)

    before_retry = [item for item in attempts[1] if item.received_ns < hour_ns + 5 * NS]
    assert before_retry == [item for item in pair.seen if item.received_ns < hour_ns] != []
    if partial_attempts == 3:
        assert recorded() == [item for item in pair.seen if item.received_ns not in hole]
        with JournalReader(pair.laptop) as reader:
            assert [(gap.since_ns, gap.reason) for gap in reader.gaps()] == [(hour_ns, NOT_FETCHED)]
        await fetch_history(pair.laptop, download, lambda: None)
    assert recorded() == pair.seen
    with JournalReader(pair.laptop) as reader:
        assert not reader.gaps()
    with closing(open_journal(pair.laptop)) as connection:
        check_journal_integrity(connection)


async def test_other_recorders_history_continues_an_open_incident(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.recordings.fetching.MAX_RECORDING_NS", 20 * NS)
    (expected,) = read_incident_rows(pair.gateway)
    opened = next(at for at, item in enumerate(pair.seen) if item.received_ns > expected.incident.opened_ns)
    pair.watch(1, opened)
    await fetch_history(pair.laptop, pair.download, lambda: None)
    with closing(open_journal(pair.laptop)) as connection:
        # The app reconnects to a restarted recorder.
        now_ns = pair.seen[-1].received_ns + NS
        writer = Writer(connection)
        writer.begin_run(now_ns, writer.last_event + 1, "0.1.0", REDUCER_VERSION)
        restarted = blank_projection(now_ns, now_ns // 1_000)
        start = NewRun(now_ns, now_ns, restarted.log.end, history_since_ns=0)
        writer.write([start, checkpoint_of(restarted, {}), restarted.apply(tick(now_ns + 1))])
    pair.gateway.unlink()
    reported.record(pair.gateway, [replace(item, received_ns=item.received_ns - 1_000) for item in pair.seen])

    await fetch_history(pair.laptop, pair.download, lambda: None)

    (row,) = read_incident_rows(pair.laptop)
    assert (row.sentence, row.state) == (expected.sentence, expected.state)
    assert row.duration_ns == pytest.approx(expected.duration_ns, abs=NS)
    with JournalReader(pair.laptop) as reader:
        assert "no_data" not in {row.type for row in rows_of(read_timeline(reader))}


async def test_short_partial_hour_is_retried(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.recordings.fetching._RETRY_DELAYS_S", (0,))
    first = max(at for at, item in enumerate(pair.seen) if item.received_ns % (5 * NS) < 2 * NS)
    pair.watch(first + 1, len(pair.seen))
    responses = [RecordingResult(has_data=False, is_partial=True)]

    async def download(since_ns: int, until_ns: int, target: Path) -> RecordingResult:
        return responses.pop() if responses else await pair.download(since_ns, until_ns, target)

    await fetch_history(pair.laptop, download, lambda: None)

    with JournalReader(pair.laptop) as reader:
        assert [item for _seq, item in reader.observations()] == pair.seen
