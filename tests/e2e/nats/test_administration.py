"""An administrator deletes what gateways have stored in NATS while they run."""

import asyncio
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import nats
import pytest
from nats.aio.client import Client
from nats.js.client import JetStreamContext

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.series import CAPACITY, Series, SeriesKey
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.credentials import Credentials
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.recorder.nats import stream as shared_stream
from helios_gateway.recorder.nats.access import NatsAccess
from helios_gateway.recorder.nats.lease import Lease
from helios_gateway.recorder.observed_cluster import ObservedCluster
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from tests.e2e.nats.gateways import NatsServer
from tests.gateway.served import until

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


@pytest.fixture
async def clusters(
    server: NatsServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[list[ObservedCluster]]:
    """Two gateways of a simulated cluster. Only the first one records."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    monkeypatch.setattr(shared_stream, "CHECKPOINT_S", 1.0)
    nodes = SimulatedCluster(Simulation(seed=7, nodes=3, is_calm=True), now_ns=make_clock())
    gateway = Gateway({"": nodes}, GatewayOptions(DEMO_ACCOUNTS, port=0, node=None, limits=Limits(status_s=0.2)))
    async with gateway.serving():
        addresses = tuple(parse_address(port.url) for port in gateway.ports.values())
        config = ClusterConfig("orders", addresses, Credentials("admin", "admin123"))
        access = NatsAccess((f"nats://127.0.0.1:{server.port}",))
        made = [ObservedCluster(config, SettingsFile(tmp_path), access) for _gateway in range(2)]
        running = [asyncio.create_task(cluster.run()) for cluster in made]
        await until(lambda: all(map(has_members, made)))
        yield made
        for task in running:
            task.cancel()
        await asyncio.wait(running)


def has_members(cluster: ObservedCluster) -> bool:
    """Return whether the gateway knows the cluster."""
    return len(cluster.members()) == 3


def monitors_of(clusters: list[ObservedCluster]) -> list[Monitor]:
    """Return the monitors, which exist because the clusters have members."""
    return [cluster._monitor for cluster in clusters if cluster._monitor is not None]


@pytest.mark.parametrize("names", [[NAME], [f"KV_{NAME}-lease"]])
async def test_gateways_continue_after_the_stream_or_the_lease_was_deleted(
    clusters: list[ObservedCluster], stream: JetStreamContext, names: list[str]
) -> None:
    for name in names:
        await stream.delete_stream(name)
    await until(partial(have_data, stream, names))
    monitors = monitors_of(clusters)
    deleted_ns = max(monitor.state.now_ns for monitor in monitors)
    await until(lambda: all(monitor.state.now_ns > deleted_ns + 2 * NS for monitor in monitors))
    await until(lambda: all(cluster.is_running(node) for cluster in clusters for node in cluster.members()))
    assert [cluster.members() for cluster in clusters] == [("node1", "node2", "node3")] * 2


async def have_data(stream: JetStreamContext, names: list[str]) -> bool:
    """Return whether the gateways have created these streams again, and written to them."""
    return set(names) <= {info.config.name for info in await stream.streams_info() if info.state.messages}


async def test_checkpoint_is_stored_however_long_the_graphs_are(
    clusters: list[ObservedCluster], stream: JetStreamContext
) -> None:
    rng = Random(1)
    for monitor in monitors_of(clusters):
        for number in range(10):
            series = Series()
            for second in range(CAPACITY):
                series.append(second + rng.random(), rng.random(), origin="", is_after_gap=False)
            monitor.series.put(SeriesKey("gauge", f"{number}", "value"), series)
    await stream.delete_stream(f"KV_{NAME}")
    await until(partial(have_data, stream, [f"KV_{NAME}"]))


async def test_gateway_begins_again_if_the_stream_has_deleted_what_it_missed(
    clusters: list[ObservedCluster], stream: JetStreamContext
) -> None:
    monitor = monitors_of(clusters)[1]
    shared = clusters[1]._stream
    assert shared is not None
    await until(lambda: shared._number > 3)
    await stream.purge_stream(NAME)
    shared._number = 1
    async with asyncio.timeout(60):
        await shared._read(monitor, stream)
    assert shared._number == -1


async def test_gateway_that_had_to_stop_observing_can_begin_again(
    clusters: list[ObservedCluster], server: NatsServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_gateway.recorder.nats.outbox._MAX_WAITING", 50)
    streams = [cluster._stream for cluster in clusters if cluster._stream is not None]
    await until(lambda: any(stream.is_holder for stream in streams))
    (before,) = (stream for stream in streams if stream.is_holder)
    server.kill()  # too much waits for it then
    await until(lambda: not any(stream.is_holder for stream in streams))
    acquire = Lease.acquire

    async def only_the_same_gateway(lease: Lease) -> bool:
        return lease._config is before._lease_bucket and await acquire(lease)

    monkeypatch.setattr(Lease, "acquire", only_the_same_gateway)
    server.start()
    await until(lambda: before.is_holder)
    await until(lambda: all(cluster.is_running(node) for cluster in clusters for node in cluster.members()))


async def test_gateways_continue_after_they_were_rejected(clusters: list[ObservedCluster], server: NatsServer) -> None:
    streams = [cluster._stream for cluster in clusters if cluster._stream is not None]
    server.configure('authorization { token: "new" }')
    await until(lambda: all("credential nats.password" in stream.problem for stream in streams))
    server.configure()
    await until(lambda: not any(stream.problem for stream in streams))
    await until(lambda: all(cluster.is_running(node) for cluster in clusters for node in cluster.members()))


async def test_gateway_ends_also_while_a_message_arrives(
    clusters: list[ObservedCluster], monkeypatch: pytest.MonkeyPatch
) -> None:
    arrived = asyncio.Event()

    async def receive(client: Client, *arguments: Any) -> None:
        await process_message(client, *arguments)
        arrived.set()

    process_message = Client._process_msg
    monkeypatch.setattr(Client, "_process_msg", receive)
    watched = clusters[0]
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
