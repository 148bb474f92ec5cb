"""Generate hours or days of history for a three-node Helios cluster, using a real monitor and virtual time."""

import random
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Final, Literal

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.monitor.journaling import describe_run
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.timestamps import NS
from tests.support.spec_server import EXAMPLES, message_text

ClusterActivity = Literal["calm", "elections", "errors"]
"""Cluster activity on top of snapshots and metrics: none, an election every 20 s, or an error every second."""
NODES: Final = ("node1", "node2", "node3")


def messages_at(
    second: int, activity: ClusterActivity, term: int, rng: random.Random
) -> Iterator[tuple[str, str, object]]:
    """Yield `(node, type, data)` for each message sent during the given second."""
    leader = NODES[term % 3]
    index = 10 * second
    if activity == "elections" and second % 20 == 0:
        steps = (leader, "Follower", "Candidate"), (NODES[(term - 1) % 3], "Leader", "Follower")
        for node, old, new in (*steps, (leader, "Candidate", "Leader")):
            yield node, "state_change", {"old_state": old, "new_state": new, "term": term}
    if activity == "errors":
        yield leader, "error", EXAMPLES["error"]
    for own_second, node in enumerate(NODES, second):
        if own_second % 5 == 0:
            role = {"node_id": node, "state": "Leader" if node == leader else "Follower", "term": term}
            peers = [other for other in NODES if other != node]
            yield (
                node,
                "status",
                role | {"commit_index": index, "last_applied": index, "leader": leader, "peers": peers},
            )
        if own_second % 15 == 0:
            mean_ms = round(2 + rng.random(), 2)
            stats = {"count": 100, "avg_value_ms": mean_ms, "min_value_ms": 1.0, "max_value_ms": 2 * mean_ms}
            yield node, "latency", {"aggregated": {"append_entries": stats}}
        if own_second % 60 == 0:
            yield node, "uptime", {"current_uptime": f"{3_600 + second}s", "total_sessions": 1}
            yield node, "custom_metrics", {"queue_depth": {"type": "gauge", "value": rng.randrange(50)}}
        if own_second % 300 == 0:
            yield node, "snapshot", EXAMPLES["snapshot"] | {"index": index, "term": term}


async def record_days(
    path: Path, end_s: int, length_s: int, activity_at: Callable[[int], ClusterActivity], addresses: str = "localhost:1"
) -> None:
    """Append a run to a journal, with metadata as written by 0.4.0. `activity_at` receives the seconds into the run."""
    start_ns = (end_s - length_s) * NS
    rng = random.Random(1)
    term = 3
    config = ClusterConfig(addresses, parse_addresses(addresses), Credentials())
    appender = JournalAppender(path, describe_run(config, start_ns), limits=lambda: RetentionLimits(age_s=1e10))
    await appender.open()
    monitor = Monitor(config, now_ns=lambda: start_ns, rng=rng, appender=appender)
    monitor.apply(*(connection_observation(node, 1, start_ns, ConnectionChange(Phase.LIVE)) for node in NODES))
    for second in range(1, length_s):
        activity = activity_at(second)
        at_ns = start_ns + second * NS
        term += activity == "elections" and second % 20 == 0
        frames = [
            Observation(node, 1, at_ns + number * 1_000_000, Kind.FRAME, message_text(message_type, data))
            for number, (node, message_type, data) in enumerate(messages_at(second, activity, term, rng))
        ]
        monitor.apply(*frames, tick(at_ns + NS // 2))
        if second % 3_600 == 0:
            await monitor.flush_recording()
    await monitor.flush_recording()
    assert await monitor.close_recording() == 0


def zero_page(journal: Path, table: str) -> None:
    """Simulate disk corruption by zeroing the oldest page of a table or index, which writers never read."""
    with closing(sqlite3.connect(journal)) as connection:
        (page,) = connection.execute("SELECT rootpage FROM sqlite_schema WHERE name = ?", (table,)).fetchone()
        (size,) = connection.execute("PRAGMA page_size").fetchone()
    with journal.open("r+b") as file:
        while True:  # see "B-tree Pages" in SQLite's "Database File Format"
            file.seek((page - 1) * size)
            if (content := file.read(size))[0] not in {2, 5}:
                break
            cell = int.from_bytes(content[12:14])
            page = int.from_bytes(content[cell : cell + 4])
        file.seek((page - 1) * size)
        file.write(bytes(size))
