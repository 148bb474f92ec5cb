"""NATS fails, refuses a gateway, or has damaged data, while two gateways in this process watch a simulation."""

import asyncio
import signal
import time
import zlib
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any

import nats
import pytest
from nats.aio.client import Client
from nats.js.api import DiscardPolicy, StreamConfig
from nats.js.client import JetStreamContext
from nats.js.errors import NotFoundError

from helios_desktop.core.alerts.channels import DeliveryError, Notification
from helios_desktop.core.alerts.conditions import DELAYS_S
from helios_desktop.core.alerts.notification_log import SentAlert
from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import tick
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.monitor.recorded import journal_of
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.recorder.nats import stream as shared_stream
from helios_gateway.recorder.nats.access import NatsAccess
from helios_gateway.recorder.nats.storage import pack
from helios_gateway.recorder.observed_cluster import ObservedCluster
from helios_gateway.simulation.engine.faults import Start, Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from tests.e2e.nats.gateways import NatsServer
from tests.gateway.served import until

pytestmark = pytest.mark.real_server

NAME = f"helios-orders-{FOLD_VERSION}"


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[NatsServer]:
    server = NatsServer(tmp_path)
    server.start()
    yield server
    server.kill()


@pytest.fixture
async def stream(server: NatsServer) -> AsyncIterator[JetStreamContext]:
    async def ignore(_error: Exception) -> None:
        """The server is still starting."""

    client = await nats.connect(
        f"nats://127.0.0.1:{server.port}", max_reconnect_attempts=-1, reconnect_time_wait=0.1, error_cb=ignore
    )
    yield client.jetstream()
    await client.close()


@dataclass
class Pair:
    """Two gateways with journals of their own, and what their alert command has accepted or refused."""

    nodes: SimulatedCluster
    clusters: list[ObservedCluster] = field(default_factory=list)
    tasks: list[asyncio.Task[None]] = field(default_factory=list)
    delivered: list[Notification] = field(default_factory=list)
    refused: list[Notification] | None = None

    async def deliver(self, _channel: object, _settings: object, notification: Notification) -> None:
        """Stand in for the command."""
        if self.refused is not None:
            self.refused.append(notification)
            raise DeliveryError("Refused.", "")
        self.delivered.append(notification)

    def holder(self) -> int | None:
        """Return the index of the gateway that observes for both."""
        return next((n for n, one in enumerate(self.clusters) if one._stream and one._stream.is_holder), None)

    def streams(self) -> set[str]:
        """Return the streams that the gateways follow."""
        return {one._stream._replica.stream for one in self.clusters if one._stream and one._stream._replica}

    async def see_the_present(self) -> None:
        """Wait until both know something newer than this moment."""
        now_ns = time.time_ns()
        await until(lambda: all(has_members(one) and monitor_of(one).state.now_ns > now_ns for one in self.clusters))

    async def share(self, *, instead_of: set[str] | None = None) -> None:
        """Wait until both follow one stream that is being written."""
        await until(lambda: self.holder() is not None and len(self.streams()) == 1 and self.streams() != instead_of)
        await self.see_the_present()

    async def check_journals(self) -> None:
        """End the gateways. Their journals must be in order, and have no incident."""
        assert not any(monitor_of(one).state.open_incidents for one in self.clusters)
        await self.stop()
        for cluster in self.clusters:
            with JournalReader(journal_of(cluster._config, journal_folder())) as reader:
                times = [observation.received_ns for _seq, observation in reader.observations()]
            assert times
            assert all(earlier <= later for earlier, later in pairwise(times))

    async def stop(self) -> None:
        """End the gateways."""
        for task in self.tasks:
            task.cancel()
        await asyncio.wait(self.tasks)


@pytest.fixture
async def pair(server: NatsServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Pair]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    monkeypatch.setattr(shared_stream, "CHECKPOINT_S", 1.0)
    monkeypatch.setattr(shared_stream, "_REJOIN_S", 0.1)
    monkeypatch.setattr("helios_desktop.core.alerts.conditions.DELAYS_S", {**DELAYS_S, "incident": 0.0})
    (tmp_path / "settings.toml").write_text('[alerts]\ncommand = "page"\n')
    made = Pair(SimulatedCluster(Simulation(seed=7, nodes=3, is_calm=True), now_ns=make_clock()))
    monkeypatch.setattr("helios_desktop.core.alerts.notifier.deliver", made.deliver)
    gateway = Gateway({"": made.nodes}, GatewayOptions(DEMO_ACCOUNTS, port=0, node=None, limits=Limits(status_s=0.2)))
    async with gateway.serving():
        addresses = tuple(parse_address(port.url) for port in gateway.ports.values())
        for user in ("user0", "user1"):
            config = ClusterConfig("orders", addresses, Credentials("admin", "admin123"), saved_id=user)
            access = NatsAccess((f"nats://127.0.0.1:{server.port}",), user, "secret")
            made.clusters.append(ObservedCluster(config, SettingsFile(tmp_path), access))
        made.tasks = [asyncio.create_task(cluster.run()) for cluster in made.clusters]
        try:
            await made.share()
            yield made
        finally:
            await made.stop()


def has_members(cluster: ObservedCluster) -> bool:
    """Return whether the gateway knows the cluster."""
    return len(cluster.members()) == 3


def monitor_of(cluster: ObservedCluster) -> Monitor:
    """Return the monitor of a gateway that has members."""
    assert cluster._monitor is not None
    return cluster._monitor


async def test_both_alert_while_nats_hangs_and_each_alert_ends_after_they_have_joined(
    pair: Pair, server: NatsServer
) -> None:
    before = pair.streams()
    server.send(signal.SIGSTOP)
    await pair.nodes.apply(Stop("node3"))
    await until(lambda: len(pair.delivered) >= 2)
    assert all("running standalone" in cluster.sharing_problem for cluster in pair.clusters)
    server.send(signal.SIGCONT)
    await pair.share(instead_of=before)
    assert not any(cluster.sharing_problem for cluster in pair.clusters)
    assert not any(one.until_ns for one in pair.delivered)
    await pair.nodes.apply(Start("node3"))
    await until(lambda: {one.id for one in pair.delivered} == {one.id for one in pair.delivered if one.until_ns})
    await pair.check_journals()


async def test_holder_that_is_refused_observes_alone_and_returns_as_a_follower(pair: Pair, server: NatsServer) -> None:
    holder, before = pair.holder(), pair.streams()
    assert holder is not None
    server.configure(f'authorization {{ user: "user{1 - holder}", password: "secret" }}')
    await until(lambda: "credential nats.password" in pair.clusters[holder].sharing_problem)
    await pair.see_the_present()
    server.configure()
    await pair.share()
    assert (pair.holder(), pair.streams(), pair.delivered) == (1 - holder, before, [])
    await pair.check_journals()


async def test_next_holder_sends_only_what_is_missing(pair: Pair) -> None:
    holder = pair.holder()
    assert holder is not None
    notifier = pair.clusters[1 - holder].notifier
    assert notifier is not None
    await pair.nodes.apply(Stop("node3"))
    await until(lambda: bool(pair.delivered))
    pair.refused = []
    await pair.nodes.apply(Start("node3"))
    await until(lambda: bool(pair.refused) and any(entry.resolved for entry in notifier.shared_log.values()))
    pair.tasks[holder].cancel()
    await asyncio.wait({pair.tasks[holder]})
    pair.refused = None
    await until(lambda: len(pair.delivered) > 1)
    active, resolved = pair.delivered
    assert (resolved.id, resolved.until_ns is None) == (active.id, False)


async def test_damaged_stream_is_reported_and_replaced(
    pair: Pair, stream: JetStreamContext, caplog: pytest.LogCaptureFixture
) -> None:
    sealed = replace((await stream.stream_info(NAME)).config, sealed=True)
    attacks: list[tuple[Callable[[], Awaitable[object]], str]] = [
        (partial(stream.publish, NAME, zlib.compress(b"[" + b" " * 50_000_000 + b"]")), "is damaged"),
        (partial(stream.publish, NAME, pack([tick(9 * 10**18)])), "ahead of this machine's clock"),
        (partial(stream.publish, NAME, pack([tick(1)])), "the time goes back"),
        (partial(stream.update_stream, sealed), "running standalone"),
        (partial(stream.delete_stream, NAME), "was deleted"),
    ]
    for attack, report in attacks:
        before = pair.streams()
        caplog.clear()
        await attack()
        await pair.share(instead_of=before)
        assert report in caplog.text
    assert not pair.delivered
    await pair.check_journals()


async def test_damaged_lease_and_notification_log_are_replaced(pair: Pair, stream: JetStreamContext) -> None:
    async def has_other_value(bucket: str, key: str, value: bytes) -> bool:
        with suppress(NotFoundError):
            return (await stream.get_last_msg(f"KV_{bucket}", f"$KV.{bucket}.{key}")).data != value
        return False

    endless = Notification("orders", "", "forged", Severity.CRITICAL, "Forged.", 1, repeat=2**31)
    for bucket, key, value in (
        ("helios-orders-alerts", "log", b"garbage"),
        ("helios-orders-alerts", "log", pack({"forged": SentAlert("incident", "", endless)})),
        (f"{NAME}-lease", "holder", b"nobody"),
    ):
        await stream.publish(f"$KV.{bucket}.{key}", value)
        await until(partial(has_other_value, bucket, key, value))
    await stream.update_stream(
        StreamConfig(f"KV_{NAME}-lease", subjects=[f"$KV.{NAME}-lease.>"], max_msg_size=1, discard=DiscardPolicy.NEW)
    )

    async def is_repaired() -> bool:
        with suppress(NotFoundError):
            return (await stream.stream_info(f"KV_{NAME}-lease")).config.max_msg_size != 1
        return False

    await until(is_repaired)
    await pair.share()
    assert not any(one.notifier.shared_log for one in pair.clusters if one.notifier)


async def test_gateway_ends_also_while_a_message_arrives(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    arrived = asyncio.Event()

    async def receive(client: Client, *arguments: Any) -> None:
        await process_message(client, *arguments)
        arrived.set()

    process_message = Client._process_msg
    monkeypatch.setattr(Client, "_process_msg", receive)
    watched = pair.clusters[0]
    assert watched._stream is not None
    for steps in range(6):
        another = ObservedCluster(watched._config, watched._settings, watched._stream._access)
        running = asyncio.create_task(another.run())
        await until(partial(has_members, another))
        arrived.clear()
        await arrived.wait()
        for _step in range(steps):
            await asyncio.sleep(0)  # the cancellation can arrive at any step of the event loop
        running.cancel()
        await asyncio.wait({running})
