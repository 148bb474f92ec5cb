"""Simulate a week of headless use, over real sockets, against servers that implement only the Helios protocol.

Each message is in the timeline and export exactly once, or falls in a gap that both report, or is older
than the retention. Each election and observable membership change has one row.
"""

import asyncio
import json
import math
import shutil
import sqlite3
import time
from collections import Counter
from collections.abc import Callable, Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, closing
from dataclasses import dataclass, field
from functools import partial, wraps
from itertools import count
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any, Final
from unittest.mock import Mock, patch

import pytest
from hypothesis import Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.retention import DAY_S, RetentionLimits
from helios_desktop.core.model.observation import RECEIVING, tick
from helios_desktop.core.monitor.journal_lookup import apply_retention
from helios_desktop.core.monitor.journaling import describe_run, watch
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.monitor.open_clusters import OnMessage, OnMonitor, OpenClusters
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.system.files import remove
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.support.long_history import zero_page
from tests.support.spec_server import PASSWORD, USERNAME, SpecServer, spec_server
from tests.support.timelines import rows_of
from tests.support.waiting import until

KEEP_S: Final = DAY_S
GAPS: Final = {"no_data", "monitor_suspended", "connection_lost", "connection_failed"}
MEANWHILE: Final = st.sets(st.sampled_from(["election", "member"]))
GATEWAYS: Final = st.sampled_from([(0, 1), (1, 0), (0,), (1,)])


@dataclass
class _Cluster:
    """Model of a cluster's true state and the events that the monitor must report.

    Attributes:
        sent: Send time of each message, keyed by text unique to its row.
        changes: Time by which each election or new member was observable, keyed the same way.
        seen: Row text for the term and members when the monitor last saw the cluster.
    """

    members: list[str]
    term: int = 100
    sent: dict[str, int] = field(default_factory=dict)
    changes: dict[str, int] = field(default_factory=dict)
    seen: set[str] = field(default_factory=set)
    seen_ns: int = 0

    @property
    def leader(self) -> str:
        return self.members[self.term % 2]

    def status(self, gateway: int) -> dict[str, object]:
        node = self.members[gateway]
        role = {"node_id": node, "state": "Leader" if node == self.leader else "Follower", "leader": self.leader}
        peers = [other for other in self.members if other != node]
        return role | {"term": self.term, "commit_index": 7, "last_applied": 7, "peers": peers}


def step(action: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Wrap an async rule to run on the event loop, then reconnect, send more messages and check the invariants."""

    @wraps(action)
    def run(self: _Week, **arguments: object) -> None:
        self.runner.run(action(self, **arguments))
        self.runner.run(self.settle())
        self.check()

    return run


class _Week(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.runner = asyncio.Runner()
        self.stack = AsyncExitStack()
        self.folder = Path(self.stack.enter_context(TemporaryDirectory()), "journals")
        self.shift_ns = time.time_ns() - time.monotonic_ns() - round(60 * DAY_S * NS)
        self.stack.enter_context(patch("helios_desktop.core.monitor.clock.elapsed_ns", self.now_ns))
        self.stack.enter_context(patch("tests.support.spec_server.TIMESTAMP", ""))  # its date would stop retention
        self.cluster = _Cluster([f"prod{number}" for number in range(3)])
        self.servers: list[SpecServer] = []
        self.gateways: tuple[int, ...] = (0, 1)
        self.host = "127.0.0.1"
        self.name = ""
        self.credentials = Credentials(USERNAME, PASSWORD)
        self.numbers = count(10_000)
        self.deleted_until_ns = 0
        self.open_clusters = OpenClusters(self.watch, Mock())

    def teardown(self) -> None:
        with self.runner:
            self.runner.run(self.open_clusters.end())
            self.runner.run(self.stack.aclose())

    def now_ns(self) -> int:
        return time.monotonic_ns() + self.shift_ns

    async def watch(self, config: ClusterConfig, on_monitor: OnMonitor, on_message: OnMessage) -> None:
        await watch(config, self.folder, self.now_ns, on_monitor, on_message, lambda: RetentionLimits(age_s=math.inf))

    @property
    def monitor(self) -> Monitor:
        (open_cluster,) = self.open_clusters.opened
        assert open_cluster.monitor is not None
        assert not open_cluster.message
        return open_cluster.monitor

    # What the user does, and what happens

    @initialize()
    @step
    async def start(self) -> None:
        self.servers = [await self.stack.enter_async_context(spec_server()) for _ in range(2)]
        await self.change(set())
        await self.connect()

    @rule(hours=st.sampled_from([0, 14]), meanwhile=MEANWHILE, crashes=st.booleans(), expires=st.booleans())
    @step
    async def restart(self, hours: int, meanwhile: set[str], crashes: bool, expires: bool) -> None:
        journal = self.journal
        crash_copy = self.folder.with_name("unended")
        with closing(sqlite3.connect(journal)) as source, closing(sqlite3.connect(crash_copy)) as target:
            source.backup(target)
        await self.open_clusters.end()
        if crashes:
            shutil.copy(crash_copy, journal)
        await self.stay_away(hours, meanwhile)
        if expires:
            apply_retention(self.folder, self.now_ns(), KEEP_S)
            self.deleted_until_ns = self.now_ns() - round(KEEP_S * NS)
        self.open_clusters = OpenClusters(self.watch, Mock())
        await self.connect()

    @rule(hours=st.sampled_from([0, 14]), meanwhile=MEANWHILE)
    @step
    async def lose_connections(self, hours: int, meanwhile: set[str]) -> None:
        """Simulate an outage in which a proxy returns errors and the laptop may sleep."""
        for server in self.servers:
            await server.stop()
        await until(lambda: not self.connected())
        await self.stay_away(hours, meanwhile)
        for server in self.servers:
            server.is_running = True
        self.monitor.reconnect_now()

    @rule(name=st.sampled_from(["prod", "Production"]))
    @step
    async def give_name(self, name: str) -> None:
        self.name = name
        await self.connect()

    @rule(gateways=GATEWAYS, host=st.sampled_from(["127.0.0.1", "localhost"]))
    @step
    async def edit_addresses(self, gateways: tuple[int, ...], host: str) -> None:
        # Without a name, a common address is all that leads to a history.
        if self.name or {*self.gateways} & {*gateways}:
            only_adds = host == self.host and {*self.gateways} <= {*gateways}
            monitor = self.monitor
            self.gateways = gateways
            self.host = host
            await self.connect()
            assert self.monitor is monitor or not only_adds, "adding a gateway has made a gap"

            # An edit can replace a session, whose old socket then still looks connected.
            edited_ns = self.now_ns()
            await until(lambda: self.connected(since_ns=edited_ns) == len(gateways))

    @rule()
    @step
    async def log_in(self) -> None:
        token = f"token-{next(self.numbers)}"
        for server in self.servers:
            server.tokens.append(token)
        self.credentials = Credentials(USERNAME, PASSWORD, token)
        await self.connect()
        # The old sockets close in the background, so the state still looks connected at this point.
        await until(lambda: all(token in self.servers[gateway].sockets for gateway in self.gateways))

    @rule()
    @step
    async def turn_snapshots_off_and_on(self) -> None:
        monitor = self.monitor
        topics = self.monitor.topics
        monitor.subscribe(topics - {Topic.SNAPSHOT})
        await until(lambda: any(span.until_ns is None for span in monitor.state.off_spans))
        await until(partial(self.sends_snapshots, is_on=False))
        await self.send_messages()
        monitor.subscribe(topics)
        await until(partial(self.sends_snapshots, is_on=True))

    @precondition(lambda self: len(self.cluster.members) < 9)
    @rule(change=st.sampled_from(["election", "member"]))
    @step
    async def change_while_watched(self, change: str) -> None:
        await self.change({change})

    @rule()
    @step
    async def mistype_an_address(self) -> None:
        """Start once with another cluster's address by mistake, then correct it and open the other cluster."""
        for mistake in ("localhost:9", ""):
            await self.open_clusters.end()
            self.open_clusters = OpenClusters(self.watch, Mock())
            await self.connect(mistake)
            await self.monitor.flush_recording()
        journal = self.journal
        other = await self.open_clusters.open(ClusterConfig("other", parse_addresses("localhost:9"), Credentials()))
        assert other.monitor is not None
        assert other.monitor.recording_path not in (None, journal)
        await self.open_clusters.close(other)

    @precondition(lambda self: len(self.gateways) == 2)
    @rule()
    @step
    async def start_while_a_node_is_blank(self) -> None:
        """Restart while the first node to respond has a different name and no peers."""
        journal = self.journal
        (blank, other) = self.servers
        await self.open_clusters.end()
        blank.status = _Cluster(["default", "unused"], term=2).status(0) | {"peers": []}
        await other.stop()
        self.open_clusters = OpenClusters(self.watch, Mock())
        await self.connect()
        await until(lambda: "default" in self.monitor.state.members)
        other.is_running = True
        self.monitor.reconnect_now()
        await until(lambda: self.cluster.leader in self.monitor.state.members)
        assert self.journal == journal
        blank.status = self.cluster.status(0)

    @rule(table=st.sampled_from(["chunk", "event", "checkpoint"]))
    @step
    async def damage_a_page(self, table: str) -> None:
        journal = self.journal
        await self.open_clusters.end()
        zero_page(journal, table)
        self.cluster.sent, self.cluster.changes, self.cluster.seen = {}, {}, set()
        self.open_clusters = OpenClusters(self.watch, Mock())
        await self.connect()
        await until(lambda: (status := self.monitor.recording) and status.set_aside and status.is_recording)

    @rule()
    @step
    async def sleep_with_a_wrong_date(self) -> None:
        """Briefly open another cluster with the clock a year ahead, and suspend the laptop for 2 h."""
        await self.open_clusters.end()
        started_ns = self.now_ns() + round(365 * DAY_S * NS)
        config = ClusterConfig("other", parse_addresses("other:1"), Credentials())
        path = self.folder / "other.journal"
        appender = JournalAppender(path, describe_run(config, started_ns))
        await appender.open()
        monitor = Monitor(config, now_ns=lambda: started_ns, rng=Random(1), appender=appender)
        monitor.apply(tick(started_ns), tick(woke_ns := started_ns + 2 * 3_600 * NS))
        await monitor.close_recording()
        apply_retention(self.folder, woke_ns, 30 * DAY_S)
        remove(path)
        self.open_clusters = OpenClusters(self.watch, Mock())
        await self.connect()

    # Their parts

    @property
    def journal(self) -> Path:
        assert self.monitor.recording_path is not None
        return self.monitor.recording_path

    def connected(self, since_ns: int = 0) -> int:
        state = self.monitor.state
        observers = (observer for observer in state.observers.values() if observer.report.reported_ns > since_ns)
        return sum(observer.connection.phase in RECEIVING and not observer.freshness.is_stale for observer in observers)

    def sends_snapshots(self, *, is_on: bool) -> bool:
        subscriptions = (self.servers[gateway].subscriptions for gateway in self.gateways)
        return all((not requests or requests[-1][1]["snapshot"]) is is_on for requests in subscriptions)

    async def connect(self, mistake: str = "") -> None:
        urls = ",".join(self.servers[gateway].url.replace("127.0.0.1", self.host) for gateway in self.gateways)
        urls += f",{mistake}" * bool(mistake)
        config = ClusterConfig(self.name or urls, parse_addresses(urls), self.credentials, saved_id=self.name and "id")
        await self.open_clusters.open(config)

    async def stay_away(self, hours: int, meanwhile: set[str]) -> None:
        await self.change(meanwhile)
        await self.send_messages()
        self.shift_ns += hours * 3_600 * NS

    async def change(self, changes: set[str]) -> None:
        cluster = self.cluster
        cluster.term += "election" in changes
        if "member" in changes:
            cluster.members.append(f"new{next(self.numbers)}")
        for gateway, server in enumerate(self.servers):
            server.status = cluster.status(gateway)
        if "election" in changes:
            state_change = {"old_state": "Candidate", "new_state": "Leader", "term": cluster.term}
            await self.servers[cluster.term % 2].push("state_change", state_change)
        if "member" in changes:
            await self.servers[0].push("peer_change", {"event_type": "added", "peer_id": cluster.members[-1]})

    async def send_messages(self) -> str:
        """Send a snapshot and an error, and return the text of the error."""
        server = self.servers[self.gateways[0]]
        number = next(self.numbers)
        if self.cluster.seen:
            self.cluster.sent |= dict.fromkeys((f"index {number}", f"failure {number}"), self.now_ns())
        await server.push("snapshot", {"index": number, "term": self.cluster.term})
        await server.push("error", {"error": f"failure {number}"})
        return f"failure {number}"

    def knows_cluster(self) -> bool:
        state = self.monitor.state
        cluster = self.cluster
        is_current = (state.health.leader, state.health.term) == (cluster.leader, cluster.term)
        has_members = {*cluster.members} <= state.members.keys()
        return is_current and has_members and self.connected() == len(self.gateways)

    async def settle(self) -> None:
        cluster = self.cluster
        begun_ns = self.now_ns()
        await until(self.knows_cluster)
        facts = {f"became leader, term {cluster.term}", *(f"{node} was added" for node in cluster.members)}
        if cluster.seen and self.deleted_until_ns < cluster.seen_ns:
            cluster.changes |= dict.fromkeys(facts - cluster.seen, begun_ns)
        cluster.seen, cluster.seen_ns = facts, self.now_ns()
        text = await self.send_messages()
        await until(lambda: any(text in event.observation.text for event in self.monitor.log.events(0)))
        await self.monitor.flush_recording()

    def rows(self) -> list[Row]:
        with JournalReader(self.journal) as reader:
            return rows_of(read_timeline(reader))

    def check(self) -> None:
        # The writer thread may still store a last tick between two reads.
        earlier_rows = self.rows()
        exported = Counter(self.exported())
        rows = self.rows()
        assert exported in [Counter(plain_numbers(row.text) for row in read) for read in (earlier_rows, rows)]
        known_since_ns = self.deleted_until_ns and max(self.deleted_until_ns, rows[0].at_ns)
        for message_text, at_ns in self.cluster.sent.items():
            times = sum(message_text in row.text for row in rows)
            is_excused = at_ns < known_since_ns or is_in_gap(rows, message_text, at_ns)
            assert times == 1 or (times == 0 and is_excused), (message_text, [row.text for row in rows])
        changes = [row.text for row in rows if row.kind in {RowKind.ELECTIONS, RowKind.MEMBERSHIP}]
        for message_text, at_ns in self.cluster.changes.items():
            assert at_ns < self.deleted_until_ns or sum(message_text in text for text in changes) == 1, (
                message_text,
                changes,
            )

    def exported(self) -> list[str]:
        path = self.folder.with_name("rows.jsonl")
        request = ExportRequest(Format.EVENTS, self.now_ns())
        write_export(path, EventSource(self.journal), request, progress=Mock())
        return [line["summary"] for line in map(json.loads, path.read_text("utf-8").splitlines()) if "kind" in line]


def is_in_gap(rows: list[Row], message_text: str, at_ns: int) -> bool:
    toggles = [row.text for row in rows if row.type == "subscription" and row.at_ns <= at_ns]
    is_off = message_text.startswith("index") and any("off" in text for text in toggles[-1:])
    return is_off or any(row.type in GAPS and row.at_ns <= at_ns <= row.until_ns for row in rows)


@pytest.mark.slow
def test_nothing_is_lost_or_mixed_up_in_a_week() -> None:
    few = settings(max_examples=settings().max_examples // 10, stateful_step_count=12, phases=[Phase.generate])
    # A thread of its own, because pytest-asyncio owns the event loop of this one.
    with ThreadPoolExecutor(1) as thread:
        thread.submit(run_state_machine_as_test, _Week, settings=few).result()


@pytest.mark.slow
def test_damage_to_an_old_page_is_found_at_the_next_start() -> None:
    """The few randomly generated weeks are too short to produce a table with old pages."""

    def run() -> None:
        week = _Week()
        try:
            week.start()
            for _batch in range(40):
                week.runner.run(week.settle())
            week.damage_a_page(table="event")
        finally:
            week.teardown()

    with ThreadPoolExecutor(1) as thread:
        thread.submit(run).result()
