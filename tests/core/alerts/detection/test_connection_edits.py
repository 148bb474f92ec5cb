"""Editing a connection during a fault changes neither its incidents nor its alerts.

Real sessions connect to gateways that send only documented messages, and alerts go to a real webhook, in virtual time.
The monitors come from `watch` and record to a journal, as in the app.
"""

import asyncio
import random
import sys
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import Mock, patch

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from aiohttp.typedefs import Handler, Middleware

from helios_desktop.core.alerts.alerting import ClusterAlerting
from helios_desktop.core.alerts.delivery.notifier import Notifier
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.writer_thread import OpenResult
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.monitor import clock, journaling
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.monitor.open_clusters import OnMessage, OnMonitor, OpenClusters
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.core.system.files import WriterLock
from helios_protocol.timestamps import NS
from helios_system.tasks import in_background
from tests.support.spec_server import PASSWORD, USERNAME, SpecServer, spec_server
from tests.support.virtual_time import VirtualTimeLoop

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="virtual time needs synchronous loopback delivery")

NODES = ("node1", "node2", "node3")
NODE_FAILURE = ("node3",)
QUORUM_LOSS = ("node2", "node3")
FAULTS = pytest.mark.parametrize("fault", [NODE_FAILURE, QUORUM_LOSS], ids=["node failure", "quorum loss"])
JOURNALS = pytest.mark.parametrize("journal", ["writable", "locked", "unwritable"])


def now_ns() -> int:
    return 1_800_000_000 * NS + round(asyncio.get_running_loop().time() * NS)


class BlockingAppender(JournalAppender):
    """A journal appender for virtual time, which would skip ahead while the writer thread starts."""

    async def open(self) -> OpenResult:
        """Open the journal without yielding to the event loop."""
        with ThreadPoolExecutor() as pool:
            return pool.submit(asyncio.run, super().open()).result()


class Site:
    """A monitored cluster of three nodes, which commits as long as it has a quorum."""

    def __init__(self) -> None:
        self.servers: dict[str, SpecServer] = {}
        self.monitors: list[Monitor] = []
        self.alerts: list[dict[str, Any]] = []
        self.open_clusters = OpenClusters(self._watch, Mock())

    async def start(self, stack: AsyncExitStack, journal: str) -> None:
        """Start the servers, the webhook and the monitor, and wait until the cluster is healthy."""
        for node in NODES:
            server = await stack.enter_async_context(spec_server(self._proxy(node)))
            state = "Leader" if node == "node1" else "Follower"
            server.status |= {"node_id": node, "state": state, "peers": [peer for peer in NODES if peer != node]}
            self.servers[node] = server

        webhook = await stack.enter_async_context(RawTestServer(self._receive))
        settings = AlertSettings(webhook=str(webhook.make_url("/")))
        self.alerting = ClusterAlerting(lambda: settings, Notifier(lambda: settings, None))
        await stack.enter_async_context(in_background(self.alerting.notifier.run(), "notifier"))

        config = ClusterConfig("prod", self.addresses(*NODES), Credentials(USERNAME, PASSWORD), saved_id="prod")
        self._prepare_journal(stack, config, journal)
        stack.push_async_callback(self.open_clusters.end)
        self.cluster = await self.open_clusters.open(config)
        await self.advance(15)
        assert (self.cluster.locked_journal is not None) == (journal == "locked")

    def _prepare_journal(self, stack: AsyncExitStack, config: ClusterConfig, journal: str) -> None:
        stack.enter_context(patch.object(clock, "elapsed_ns", now_ns))
        stack.enter_context(patch.object(journaling, "JournalAppender", BlockingAppender))
        stack.enter_context(patch.object(journaling, "Monitor", partial(Monitor, rng=random.Random(1))))

        self.folder = Path(stack.enter_context(TemporaryDirectory())) / "journals"
        self.lock = WriterLock(journaling.journal_of(config, self.folder))
        stack.callback(self.lock.release)
        if journal == "locked":
            assert self.lock.acquire()
        elif journal == "unwritable":
            self.folder.touch()

    def _proxy(self, node: str) -> Middleware:
        @web.middleware
        async def forward(request: web.Request, handler: Handler) -> web.StreamResponse:
            if not self.servers[node].is_running:
                raise web.HTTPBadGateway
            await asyncio.sleep(1)  # so that the monitor evaluates the cluster while a session reconnects
            return await handler(request)

        return forward

    async def _receive(self, request: web.BaseRequest) -> web.Response:
        alert = await request.json()
        if "not_recording" not in alert["id"]:
            self.alerts.append(alert)
        return web.Response()

    async def _watch(self, config: ClusterConfig, on_monitor: OnMonitor, on_message: OnMessage) -> None:
        def follow(monitor: Monitor) -> None:
            self.monitors.append(monitor)
            on_monitor(monitor)
            self.alerting.follow(monitor)

        await journaling.watch(config, self.folder, now_ns, follow, on_message, refused=self.open_clusters.refused)

    def addresses(self, *nodes: str, host: str = "127.0.0.1") -> tuple[Address, ...]:
        """Return the addresses of these nodes' gateways."""
        return tuple(replace(parse_address(self.servers[node].url), host=host) for node in nodes)

    async def advance(self, seconds: int) -> None:
        """Advance virtual time."""
        for _ in range(seconds):
            if sum(server.is_running for server in self.servers.values()) >= 2:
                for server in self.servers.values():
                    server.status["commit_index"] += 1
                    server.status["last_applied"] += 1
            await asyncio.sleep(1)

    async def edit(self, **changes: Any) -> None:
        """Change the connection, as *Edit connection* does."""
        await self.open_clusters.reconfigure(self.cluster, replace(self.cluster.config, **changes))

    async def sign_in(self) -> None:
        """Enter a token, as *Log in* does."""
        for server in self.servers.values():
            server.tokens.append("new")
        await self.open_clusters.open(replace(self.cluster.config, credentials=Credentials(token="new", is_typed=True)))

    async def change_password(self) -> None:
        """Change the password on both the server and the client."""
        for server in self.servers.values():
            server.login["password"] = "new"
        await self.edit(credentials=Credentials(USERNAME, "new", is_typed=True))

    async def recover(self) -> None:
        """Start all nodes, and wait long enough for any alert to end."""
        for server in self.servers.values():
            server.is_running = True
        await self.advance(70)

    @property
    def notifications(self) -> list[tuple[str, str]]:
        """The status and severity of each notification. All must belong to one alert."""
        assert len({alert["id"] for alert in self.alerts}) == 1
        return [(alert["status"], alert["severity"]) for alert in self.alerts]

    @property
    def statuses(self) -> dict[str, str]:
        """The latest status of each alert, by ID."""
        return {alert["id"]: alert["status"] for alert in self.alerts}

    @property
    def incidents(self) -> list[object]:
        """Each incident's faults and outage count."""
        bodies = (event.body for monitor in self.monitors for event in monitor.log.events(monitor.log.first))
        incidents = {body.key: body for body in bodies if isinstance(body, Incident)}.values()
        return [
            (sorted((fault.node, fault.cause, fault.is_end_seen) for fault in incident.faults), len(incident.outages))
            for incident in incidents
        ]


Action = Callable[[Site], Awaitable[None]]


def during_fault(fault: tuple[str, ...], action: Action, journal: str = "writable") -> Site:
    async def play() -> Site:
        site = Site()
        async with AsyncExitStack() as stack:
            await site.start(stack, journal)
            for node in fault:
                await site.servers[node].stop()
            await site.advance(30)
            await action(site)
        return site

    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        return runner.run(play())


EDITS: dict[str, Action] = {
    "none": lambda site: site.advance(0),
    "name": lambda site: site.edit(name="orders"),
    "password": Site.change_password,
    "log in": Site.sign_in,
    "tls": lambda site: site.edit(tls=Tls(skips_verify=True)),
    "added address": lambda site: site.edit(
        addresses=site.addresses(*NODES) + site.addresses("node1", host="localhost")
    ),
    "live address": lambda site: site.edit(
        addresses=site.addresses("node1", host="localhost") + site.addresses(*NODES[1:])
    ),
    "dead address": lambda site: site.edit(
        addresses=site.addresses(*NODES[:2]) + site.addresses("node3", host="localhost")
    ),
    "all addresses": lambda site: site.edit(addresses=site.addresses(*NODES, host="localhost")),
}


@cache
def run_with_edit(fault: tuple[str, ...], edit: str) -> Site:
    async def action(site: Site) -> None:
        await EDITS[edit](site)
        await site.advance(50)
        assert {status for status, _severity in site.notifications} == {"active"}
        await site.recover()

    return during_fault(fault, action)


@pytest.mark.slow
def test_webhook_gets_alert_and_resolution() -> None:
    site = run_with_edit(NODE_FAILURE, "password")

    assert site.notifications == [("active", "warning"), ("resolved", "warning")]
    assert site.incidents == [([("node3", "silent", True)], 0)]


@pytest.mark.slow
@FAULTS
@pytest.mark.parametrize("edit", [edit for edit in EDITS if edit != "none"])
def test_edit_matches_control(fault: tuple[str, ...], edit: str) -> None:
    control = run_with_edit(fault, "none")

    edited_run = run_with_edit(fault, edit)

    assert edited_run.notifications == control.notifications
    if edit != "all addresses":
        assert edited_run.incidents == control.incidents
        (monitor,) = edited_run.monitors
        assert all(span.until_ns and span.until_ns - span.since_ns < 10 * NS for span in monitor.state.blind_spans)


@pytest.mark.slow
@FAULTS
@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"], ids=["same run", "new run"])
def test_removed_evidence_keeps_alert_open(fault: tuple[str, ...], host: str) -> None:
    async def action(site: Site) -> None:
        sent_count = len(site.alerts)
        await site.edit(addresses=site.addresses(*(node for node in NODES if node not in fault), host=host))
        await site.advance(30)
        await site.recover()

        update, *stall_updates = site.alerts[sent_count:]
        expected_stalls = [True] if fault == QUORUM_LOSS else []
        assert ["commits have stopped on node1" in alert["text"] for alert in stall_updates] == expected_stalls
        assert update["status"] == "active"
        assert f"{site.addresses('node3')[0].name} with Edit connection" in update["text"]
        assert all(gap.until_ns for gap in site.monitors[-1].state.gaps)

        await site.edit(addresses=site.addresses(*NODES, host=host))
        await site.advance(50)

    site = during_fault(fault, action)

    assert site.notifications[-1][0] == "resolved"
    assert "Its end was not observed" in site.alerts[-1]["text"]


@pytest.mark.slow
@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"], ids=["same run", "new run"])
def test_node_removal_resolves_alert(host: str) -> None:
    async def action(site: Site) -> None:
        await site.edit(addresses=site.addresses("node1", "node2", host=host))
        await site.advance(10)
        for node in ("node1", "node2"):
            site.servers[node].status["peers"].remove("node3")
        await site.advance(90)

    site = during_fault(NODE_FAILURE, action)

    assert site.notifications[-1] == ("resolved", "warning")
    assert "was removed" in site.alerts[-1]["text"]


@pytest.mark.slow
def test_other_cluster_does_not_resolve_alert() -> None:
    async def action(site: Site) -> None:
        site.servers["node1"].status |= {"node_id": "other", "leader": "other", "peers": []}
        await site.edit(addresses=site.addresses("node1", host="localhost"))
        await site.advance(60)

    site = during_fault(NODE_FAILURE, action)

    assert site.notifications == [("active", "warning"), ("active", "warning")]


@pytest.mark.slow
@pytest.mark.parametrize(("journal", "alert_count"), [("writable", 1), ("locked", 2), ("unwritable", 2)])
def test_second_incident_keeps_its_alert(monkeypatch: pytest.MonkeyPatch, journal: str, alert_count: int) -> None:
    """The first incident is too old to absorb the second one, and ends before the edit.

    A monitor that has no state to resume from takes the second incident for a first one, and announces it again.
    """
    monkeypatch.setattr("helios_desktop.core.diagnosis.incidents.grouping.LONG_RUNNING_NS", 10 * NS)

    async def action(site: Site) -> None:
        site.servers["node3"].is_running = True
        await site.advance(8)
        await site.servers["node2"].stop()
        await site.advance(60)
        site.alerts = [alert for alert in site.alerts if "health+" in alert["id"]]

        await EDITS["all addresses"](site)
        await site.advance(50)
        assert list(site.statuses.values()) == ["active"] * alert_count
        await site.recover()

    site = during_fault(NODE_FAILURE, action, journal)

    assert list(site.statuses.values()) == ["resolved"] * alert_count
    assert [alert["severity"] for alert in site.alerts] == ["warning", "warning"] * alert_count


@pytest.mark.slow
@JOURNALS
def test_concurrent_incidents_are_both_resolved(monkeypatch: pytest.MonkeyPatch, journal: str) -> None:
    monkeypatch.setattr("helios_desktop.core.diagnosis.incidents.grouping.LONG_RUNNING_NS", 10 * NS)

    async def action(site: Site) -> None:
        await site.servers["node2"].stop()
        await site.advance(30)
        assert len(site.monitors[-1].state.open_incidents) == 2

        await EDITS["all addresses"](site)
        await site.advance(40)
        assert list(site.statuses.values()) == ["active", "active"]
        await site.recover()

    assert list(during_fault(NODE_FAILURE, action, journal).statuses.values()) == ["resolved", "resolved"]


@pytest.mark.slow
def test_removed_typo_ends_connection_alert() -> None:
    async def action(site: Site) -> None:
        await site.edit(addresses=(*site.addresses(*NODES), parse_address("127.0.0.1:1")))
        await site.advance(30)
        await site.edit(addresses=site.addresses(*NODES))
        await site.advance(10)

    site = during_fault((), action)

    assert site.alerts[-1]["text"].startswith("Resolved: prod: The address 127.0.0.1:1 was removed")
    assert [len(server.tokens) for server in site.servers.values()] == [1, 1, 1]


@pytest.mark.slow
def test_removed_member_address_keeps_connection_alert() -> None:
    async def action(site: Site) -> None:
        site.servers["node3"].tokens.clear()
        site.servers["node3"].login = {}
        await site.servers["node3"].stop()
        await site.recover()
        await site.edit(addresses=site.addresses("node1", "node2"))
        await site.advance(30)

    site = during_fault((), action)

    assert site.notifications == [("active", "warning"), ("active", "warning")]
    assert "no longer monitors node3" in site.alerts[-1]["text"]


@pytest.mark.slow
def test_refused_password_is_retried_only_if_typed_again() -> None:
    async def action(site: Site) -> None:
        login = Credentials(USERNAME, "new")
        await site.edit(credentials=login)
        await site.advance(10)
        for server in site.servers.values():
            server.login["password"] = "new"

        await site.edit(credentials=login)
        await site.advance(10)
        assert not site.servers["node1"].sockets

        await site.edit(credentials=replace(login, is_typed=True))
        await site.advance(10)
        assert all(server.sockets for server in site.servers.values())

    assert len(during_fault((), action).monitors) == 1


@pytest.mark.slow
def test_mistyped_password_is_no_recovery() -> None:
    async def action(site: Site) -> None:
        await site.edit(credentials=Credentials(USERNAME, "typo", is_typed=True))
        await site.advance(50)
        await site.change_password()
        await site.advance(40)

    site = during_fault(NODE_FAILURE, action)

    assert {alert["status"] for alert in site.alerts if "incident" in alert["id"]} == {"active"}
    assert len(site.incidents) == 1


@pytest.mark.slow
@JOURNALS
def test_carried_alert_announces_next_outage(journal: str) -> None:
    async def action(site: Site) -> None:
        site.servers["node2"].is_running = True
        await site.advance(35)
        await EDITS["all addresses"](site)
        await site.advance(30)
        site.alerts.clear()

        await site.servers["node2"].stop()
        await site.advance(30)

    assert "Writes are probably stopped" in during_fault(QUORUM_LOSS, action, journal).alerts[-1]["text"]


@pytest.mark.slow
def test_outage_after_taking_over_journal_is_announced() -> None:
    async def action(site: Site) -> None:
        site.servers["node2"].is_running = True
        await site.advance(35)
        site.lock.release()
        await site.advance(30)
        assert len(site.monitors) == 2
        sent_count = len(site.alerts)

        await site.servers["node2"].stop()
        await site.advance(30)
        assert any("Writes are probably stopped" in alert["text"] for alert in site.alerts[sent_count:])
        await site.recover()

    assert list(during_fault(QUORUM_LOSS, action, "locked").statuses.values()) == ["resolved"]


@pytest.mark.slow
def test_carried_alert_waits_for_later_failure() -> None:
    async def action(site: Site) -> None:
        await EDITS["all addresses"](site)
        await site.advance(20)
        await site.servers["node2"].stop()
        await site.advance(20)
        await site.edit(addresses=site.addresses("node1", "node3", host="localhost"))
        site.servers["node3"].is_running = True
        await site.advance(70)

    assert "no longer monitors node2" in during_fault(NODE_FAILURE, action).alerts[-1]["text"]


@pytest.mark.slow
def test_held_alert_has_latest_description() -> None:
    async def action(site: Site) -> None:
        await site.servers["node2"].stop()
        await site.advance(30)
        (before,) = site.alerting.all

        await site.edit(addresses=(parse_address("127.0.0.1:1"),))
        await site.advance(30)

        (after,) = (alert for alert in site.alerting.all if alert.key == before.key)
        assert "node2 and node3 are not responding" in after.text

    during_fault(NODE_FAILURE, action)


@pytest.mark.slow
def test_total_outage_survives_disconnect_and_removal() -> None:
    async def action(site: Site) -> None:
        (monitor,) = site.monitors
        monitor.disconnect()
        await site.advance(20)
        monitor.reconnect_now()
        await site.edit(addresses=site.addresses("node1"))
        site.servers["node1"].is_running = True
        await site.advance(80)

    site = during_fault(NODES, action)
    stall_alert = site.alerts.pop()

    assert "Commits have stopped on node1" in stall_alert["text"]
    assert site.notifications == [("active", "critical"), ("active", "critical")]


@pytest.mark.slow
def test_unidentified_address_needs_new_run() -> None:
    async def action(site: Site) -> None:
        typo = parse_address("127.0.0.1:1")
        await site.edit(addresses=(*site.addresses(*NODES), typo))
        await site.edit(addresses=(*site.addresses(*NODES, host="localhost"), typo))

    assert len(during_fault((), action).monitors) == 2


@pytest.mark.slow
def test_edit_keeps_disconnect() -> None:
    async def action(site: Site) -> None:
        (monitor,) = site.monitors
        monitor.disconnect()
        await site.edit(addresses=site.addresses("node1", "node2"))
        await site.change_password()
        await site.advance(10)
        assert not site.servers["node1"].sockets
        assert monitor.state.is_disconnected

        await site.sign_in()
        await site.advance(5)
        assert site.servers["node1"].sockets

    during_fault((), action)
