"""`/readyz` reports every failure to observe, record or deliver alerts."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.journaling import describe_run, journal_of, watch
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.config.schema import Config
from helios_desktop.service.recorder import observed_cluster, readiness_checks
from helios_desktop.service.recorder.factory import workload_of
from helios_desktop.service.recorder.health import RecorderHealth
from helios_desktop.service.recorder.observed_cluster import ObservedCluster
from helios_desktop.service.recorder.overload import OverloadController
from helios_desktop.service.recorder.readiness import Check
from helios_desktop.service.recorder.readiness_checks import MAX_UNWRITTEN_NS, why_not_observing, why_not_recording
from helios_desktop.service.service import GatewayService, SystemdNotifier
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.faults import Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.timestamps import NS
from helios_system.tasks import in_background
from tests.service.running_service import Manager
from tests.support.alerts.receivers import Chat
from tests.support.gateway import log_in
from tests.support.settings import settings_in
from tests.support.systems import CONFIG_HOME, DATA_HOME, linux_systemd
from tests.support.waiting import until

ADMIN = Credentials("admin", "admin123")
NOWHERE = ClusterConfig("billing", (parse_address("http://127.0.0.1:1"),), ADMIN)


@pytest.fixture
def nodes() -> SimulatedCluster:
    return SimulatedCluster(Simulation(seed=7, nodes=3, is_stable=True), now_ns=make_clock())


@pytest.fixture
async def orders(
    nodes: SimulatedCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[ClusterConfig]:
    monkeypatch.setenv(DATA_HOME, str(tmp_path))
    gateway = Gateway({"": nodes}, GatewayOptions(DEMO_ACCOUNTS, port=0, node=None, limits=Limits(status_s=0.2)))
    async with gateway.serving():
        yield ClusterConfig("orders", tuple(parse_address(port.url) for port in gateway.ports.values()), ADMIN)


@asynccontextmanager
async def serving(folder: Path, *configs: ClusterConfig) -> AsyncIterator[Gateway]:
    clusters = {config.name: ObservedCluster(config, settings_in(folder), Throttle()) for config in configs}
    gateway = Gateway(clusters, GatewayOptions(DEMO_ACCOUNTS, port=0), RecorderHealth(clusters, OverloadController()))
    async with gateway.serving():
        yield gateway


def cluster_of(gateway: Gateway) -> ObservedCluster:
    assert isinstance(gateway.cluster, ObservedCluster)
    return gateway.cluster


def overview_of(gateway: Gateway) -> dict[str, Any]:
    overview = cluster_of(gateway).overview()
    assert overview is not None
    return overview


async def get(gateway: Gateway, path: str = "/readyz", **headers: str) -> tuple[int, str]:
    async with aiohttp.ClientSession() as http, http.get(f"{gateway.ports[''].url}{path}", headers=headers) as response:
        return response.status, (await response.text()).strip()


async def only_problem(gateway: Gateway, text: str) -> str:
    """Wait until the only problem contains `text`, and return the body of `/readyz`, which must fail."""
    await until(lambda: [text in line for line in gateway.health.report()[1]] == [True])
    status, body = await get(gateway)
    assert status == 503
    return body


async def test_cluster_without_data_is_named_only_if_authorized(orders: ClusterConfig, tmp_path: Path) -> None:
    async with serving(tmp_path, orders, NOWHERE) as gateway:
        body = await only_problem(gateway, "Connection refused")
        assert body.startswith("billing: Not observing: 127.0.0.1:1: Connection refused")
        assert await get(gateway, Host="evil.example") == (503, "Not observing: 1 of 2 clusters")
        admin = "Bearer " + await log_in(gateway.ports[""].url, "admin", "admin123")
        viewer = "Bearer " + await log_in(gateway.ports[""].url, "viewer", "viewer123")
        assert "billing" in (await get(gateway, Host="evil.example", Authorization=admin))[1]
        assert "billing" not in (await get(gateway, Host="evil.example", Authorization=viewer))[1]
        assert await get(gateway, "/readyz?exclude=recording&exclude=observing") == (200, "ready")
        assert (await get(gateway, "/readyz?exclude=recording"))[0] == 503


@pytest.mark.slow
async def test_unsupported_cluster_is_reported(
    orders: ClusterConfig, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    reason = "[etcd]"
    unsupported_config = ClusterConfig("k8s", (parse_address("etcd://cp1"),), Credentials(), is_unattended=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, "grpclib", None)
        async with serving(tmp_path, orders, unsupported_config) as gateway:
            body = await only_problem(gateway, reason)

    assert body.startswith("k8s: Not observing")
    assert reason in caplog.text


@pytest.mark.slow
async def test_cluster_whose_members_are_all_down_is_observed(nodes: SimulatedCluster, tmp_path: Path) -> None:
    # One port for all nodes. A node's own port closes with it, and a closed port proves nothing.
    source = Gateway({"": nodes}, GatewayOptions(DEMO_ACCOUNTS, port=0, limits=Limits(status_s=0.2)))
    async with (
        source.serving(),
        serving(tmp_path, ClusterConfig("orders", (parse_address(source.ports["node1"].url),), ADMIN)) as gateway,
    ):
        await until(lambda: gateway.health.is_ready() and all(map(gateway.cluster.is_running, nodes.members())))
        for node in nodes.members():
            nodes.inject(Stop(node))
        await until(lambda: not any(map(gateway.cluster.is_running, nodes.members())))
        await until(lambda: overview_of(gateway)["writes"] == "stopped")
        assert await get(gateway) == (200, "ready")


def test_disk_that_is_full_or_hangs_is_not_recording() -> None:
    status = RecordingStatus(is_recording=True, until_ns=NS)
    assert not why_not_recording(status, NS + MAX_UNWRITTEN_NS)
    assert why_not_recording(status, 2 * NS + MAX_UNWRITTEN_NS).startswith("Nothing was written for 1")
    assert why_not_recording(RecordingStatus(problem="disk full"), NS) == "Disk full."


@pytest.mark.slow
async def test_not_ready_while_the_webhook_fails(
    orders: ClusterConfig, nodes: SimulatedCluster, tmp_path: Path
) -> None:
    (tmp_path / "settings.toml").write_text('[alerts]\nwebhook = "http://127.0.0.1:1/SECRET"\n')
    async with serving(tmp_path, orders) as gateway:
        await until(gateway.health.is_ready)
        for node in nodes.members()[1:]:
            nodes.inject(Stop(node))
        assert "SECRET" not in await only_problem(gateway, "orders: Not delivering: Webhook: Connection refused")
        assert cluster_of(gateway).readiness().due["webhook"] > 0


@pytest.mark.slow
@pytest.mark.parametrize("line", ['webhok = "https://chat/SECRET"', "webhook = https://chat/SECRET"])
async def test_invalid_settings_fail_delivery_check(orders: ClusterConfig, tmp_path: Path, line: str) -> None:
    (tmp_path / "settings.toml").write_text(f"[alerts]\n{line}\n")
    async with serving(tmp_path, orders) as gateway:
        assert "SECRET" not in await only_problem(gateway, "Not delivering: settings.toml has an error in line 2")


@pytest.mark.slow
@linux_systemd
async def test_locked_journal_shows_in_systemd_page_and_heartbeat(
    orders: ClusterConfig, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(CONFIG_HOME, str(tmp_path))
    monkeypatch.setenv("no_proxy", "*")
    other = JournalAppender(journal_of(orders, journal_folder()), describe_run(orders, make_clock()()))
    switch = Chat()
    workload = workload_of({"orders": ObservedCluster(orders, settings_in(), Throttle())}, OverloadController())
    gateway = Gateway(workload.clusters, GatewayOptions(DEMO_ACCOUNTS, port=0), workload.health)
    with closing(Manager(f"@helios-checks-{os.getpid()}")) as systemd:
        notifier = SystemdNotifier({"NOTIFY_SOCKET": systemd.path})
        service = GatewayService(
            gateway, Config(), read_config=Config, certificates=None, notifier=notifier, tasks=workload.tasks
        )
        await other.open()
        async with switch.server, in_background(service.run(lambda: None), "service"):
            SettingsFile().put(("alerts", "heartbeat"), switch.url)
            await until(lambda: cluster_of(gateway).overview() is not None)
            try:
                while not (await systemd.result())[0].startswith("STATUS=orders: Not recording: Another process"):
                    pass
                assert overview_of(gateway)["problems"].startswith("Not recording: Another process")
                assert not switch.paths
            finally:
                await other.close()
            while await systemd.result() != ["STATUS=serving"]:
                pass
            assert await switch.bodies.get() == {}


@pytest.mark.slow
async def test_crash_looping_monitor_is_never_ready(
    orders: ClusterConfig, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempts = 0

    async def fail_twice(*arguments: Any, **options: Any) -> None:
        nonlocal attempts
        attempts += 1
        if attempts <= 2:
            raise RuntimeError
        await watch(*arguments, **options)

    monkeypatch.setattr(observed_cluster, "watch", fail_twice)
    asyncio.get_running_loop().set_exception_handler(lambda _loop, _context: None)
    async with serving(tmp_path, orders) as gateway:
        await until(lambda: gateway.cluster.is_running("node1"))
        assert "Internal error" in cluster_of(gateway).readiness().problems[Check.OBSERVING]


def test_open_incident_does_not_hide_that_no_member_reports(monkeypatch: pytest.MonkeyPatch) -> None:
    health = ClusterHealth(Health.DEGRADED, "m1 is probably starved of CPU")
    monkeypatch.setattr(readiness_checks, "assess", lambda _state, _now_ns: health)
    assert why_not_observing(ClusterState(), 0) == "No node is reporting."
