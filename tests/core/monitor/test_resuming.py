"""Opening a cluster continues from its journal's last state, or else starts anew and logs why."""

import logging
import shutil
import sqlite3
import time
import zlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.gaps import CRASHED
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.journal.writer import PUT_GAP
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.health import Health
from helios_desktop.core.monitor.first_connection import FirstConnection
from helios_desktop.core.monitor.journaling import Journaling
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.saving import rebuild, save
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials, RefusedPasswords
from helios_desktop.core.timeline.row import Query
from helios_desktop.core.timeline.timeline import LiveFeed, Timeline, read_timeline
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from helios_system.tasks import in_background
from tests.support.spec_server import PASSWORD, USERNAME, SpecServer, spec_server
from tests.support.timelines import rows_of
from tests.support.waiting import until

DAY_NS = 86_400 * NS


@asynccontextmanager
async def launched(
    server: SpecServer, folder: Path, day: int, topics: frozenset[Topic] = ALL_TOPICS
) -> AsyncIterator[Monitor]:
    config = ClusterConfig("Test", (parse_address(server.url),), Credentials(USERNAME, PASSWORD), topics=topics)
    journaling = Journaling(config, folder, lambda: time.time_ns() + day * DAY_NS, RetentionLimits, RefusedPasswords())
    async with journaling.open_monitor() as monitor:
        yield monitor


async def watch_once(server: SpecServer, folder: Path, day: int, topics: frozenset[Topic] = ALL_TOPICS) -> Monitor:
    async with launched(server, folder, day, topics) as monitor, in_background(monitor.run(), "monitor"):
        await until(lambda: monitor.state.health.leader)
    return monitor


def texts_in(path: Path, words: str = "") -> list[str]:
    with JournalReader(path) as reader:
        return [row.text for row in rows_of(read_timeline(reader), Query(filter=EventFilter(text=words)))]


def journal_in(folder: Path) -> Path:
    (path,) = folder.glob("*.journal")
    return path


def change(folder: Path, statement: str, *values: object) -> None:
    with closing(sqlite3.connect(journal_in(folder))) as connection, connection:
        connection.execute(statement, values)


async def test_time_lost_to_a_full_disk_keeps_its_reason_after_a_launch(tmp_path: Path) -> None:
    async with spec_server() as server:
        last = await watch_once(server, tmp_path, 0)
        change(tmp_path, PUT_GAP, last.state.now_ns + NS, last.state.now_ns + DAY_NS, "disk full", 5)
        await watch_once(server, tmp_path, 2)

    assert [text for text in texts_in(journal_in(tmp_path)) if text.startswith("No data.")] == [
        "No data. Nothing was recorded: disk full.",
        "No data. The cluster was not being monitored.",
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("statement", "reasons"),
    [
        ("SELECT 1", ["The cluster was not being monitored."]),
        ("UPDATE run SET ended_ns = NULL", [f"Nothing was recorded: {CRASHED}."]),
        (
            """INSERT INTO gap (since_ns, until_ns, reason, lost)
            SELECT max(last_ns) + 1, max(last_ns) + 3600000000000, 'disk full', 5 FROM chunk""",
            ["Nothing was recorded: disk full.", "The cluster was not being monitored."],
        ),
    ],
    ids=["quit", "crash", "loss"],
)
async def test_time_between_runs_has_its_reason_before_anything_is_written(
    tmp_path: Path, statement: str, reasons: list[str]
) -> None:
    async with spec_server() as server:
        await watch_once(server, tmp_path, 0)
        change(tmp_path, statement)
        unwritten = shutil.copyfile(journal_in(tmp_path), tmp_path / "unwritten")
        monitor = await watch_once(server, tmp_path, 1)

    for path in (unwritten, journal_in(tmp_path)):
        with JournalReader(path) as reader:
            timeline = Timeline(reader)
            timeline.update(LiveFeed().take(monitor.log, monitor.state, monitor.state.now_ns))
            assert [row.rest for row in rows_of(timeline, Query()) if row.type == "no_data"] == reasons


@pytest.mark.parametrize("has_crashed", [False, True])
async def test_restored_state_is_no_good_news(tmp_path: Path, has_crashed: bool) -> None:
    async with spec_server() as server:
        last = await watch_once(server, tmp_path, 0)
        if has_crashed:
            change(tmp_path, "DELETE FROM checkpoint")
            change(tmp_path, "UPDATE run SET ended_ns = NULL")

        async with launched(server, tmp_path, 1) as monitor:
            state = monitor.state
            assert state.members == last.state.members
            assert state.last_sleep is not None
            assert state.last_sleep.since_ns == last.state.now_ns
            assert state.health.level is Health.UNKNOWN

            connection = FirstConnection()
            monitor.listen(lambda _observation, events: connection.update(monitor.state, events))
            async with in_background(monitor.run(), "monitor"):
                await until(lambda: connection.is_established)
                assert monitor.state.returned_ns >= state.launched_ns


@pytest.mark.parametrize(
    ("day", "state", "version", "reason"),
    [
        (-1, None, REDUCER_VERSION, "is from the future"),
        (1, b"damaged", REDUCER_VERSION, "cannot be read"),
        (1, zlib.compress(b'{"now_ns": 1, "observers": {}}'), REDUCER_VERSION + 1, "cannot be read"),
    ],
    ids=["future", "damaged", "other version"],
)
async def test_unusable_state_gives_a_fresh_start(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, day: int, state: bytes | None, version: int, reason: str
) -> None:
    async with spec_server() as server:
        await watch_once(server, tmp_path, 0)
        change(tmp_path, "UPDATE checkpoint SET state = coalesce(?, state), fold = ?", state, version)
        with caplog.at_level(logging.WARNING):
            monitor = await watch_once(server, tmp_path, day)

    assert not monitor.state.launched_ns
    assert reason in caplog.text


async def test_timeline_tells_what_happened_meanwhile(tmp_path: Path) -> None:
    topics = ALL_TOPICS - {Topic.LATENCY}
    async with spec_server() as server:
        first = await watch_once(server, tmp_path, 0, topics=topics)
        async with launched(server, tmp_path, 1, topics=topics):
            pass  # this run reaches no gateway
        server.status["term"] = 9
        last = await watch_once(server, tmp_path, 2, topics=topics)

    path = journal_in(tmp_path)
    found = "node1 became leader, term 9 (while not monitored)"
    texts = texts_in(path)
    assert sorted(text.partition(".")[0] for text in texts) == [
        "Monitoring resumed",
        "No data",
        "Recording started",
        "Subscription turned off: Latency",
        found,
    ]
    assert last.state.off_spans == first.state.off_spans
    assert texts_in(path, "not monitored")[-1] == found

    rebuild(path, tmp_path / "rebuilt.helios", last.state.now_ns)
    assert texts_in(tmp_path / "rebuilt.helios") == texts

    save(path, tmp_path / "today.helios", last.state.now_ns, since_ns=last.state.launched_ns)
    rebuild(tmp_path / "today.helios", tmp_path / "rebuilt today.helios", last.state.now_ns)
    assert texts_in(tmp_path / "rebuilt today.helios") == ["Recording started.", found]
