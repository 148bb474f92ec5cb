"""A real cluster behind `etcd gateway`, which is a TCP load balancer, and behind `etcd grpc-proxy`."""

import socket
import subprocess
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from unittest.mock import patch

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.health import Health, Reachability
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.etcd.live.members import MemberFinder
from helios_system.tasks import in_background
from tests.support.etcd.cluster import ETCD, Cluster, free_port
from tests.support.monitors import live_monitor
from tests.support.waiting import until

pytestmark = pytest.mark.real_server

BALANCER = ("gateway", "start")
HIDING_PROXY = ("grpc-proxy", "start")
PROXY = (*HIDING_PROXY, "--advertise-client-url=")


def is_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@asynccontextmanager
async def through(front: tuple[str, ...], cluster: Cluster) -> AsyncIterator[tuple[Monitor, subprocess.Popen[bytes]]]:
    """Start the cluster behind the `front` proxy, and monitor it until all members have sent a status."""
    await cluster.start()
    await cluster.repair()
    port = free_port()
    endpoints = ",".join(f"127.0.0.1:{member.port}" for member in cluster.members.values())
    command = [ETCD, *front, f"--endpoints={endpoints}", f"--listen-addr=127.0.0.1:{port}"]
    config = ClusterConfig("Test", (parse_address(f"etcd://127.0.0.1:{port}"),), Credentials())
    monitor = live_monitor(config)
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:  # noqa: ASYNC220 - it does not wait
        try:
            await until(lambda: is_open(port))
            async with in_background(monitor.run(), "monitor"):
                await until(
                    lambda: len({item.node for item in monitor.state.observers.values() if item.report.status}) == 3
                )
                yield monitor, process
        finally:
            process.kill()


async def test_reachable_members_are_monitored_directly(
    create_cluster: Callable[..., Cluster],
) -> None:
    async with through(PROXY, create_cluster()) as (monitor, front):
        await until(lambda: monitor.state.health.level is Health.HEALTHY)
        front.kill()
        killed_ns = monitor.now_ns()
        await until(
            lambda: all(
                observer.report.reported_ns > killed_ns + 10**9 for observer in monitor.state.observers.values()
            )
        )


@pytest.mark.parametrize("front", [BALANCER, PROXY], ids=["balancer", "proxy"])
async def test_hidden_members_are_monitored_via_balancer(
    front: tuple[str, ...], create_cluster: Callable[..., Cluster]
) -> None:
    cluster = create_cluster()
    with patch.object(MemberFinder, "_sender_at", return_value=""):
        async with through(front, cluster) as (monitor, process):
            await until(lambda: monitor.state.health.level is Health.HEALTHY)
            leader = await cluster.wait_for_leader()
            leader.kill()
            await until(lambda: monitor.state.health.leader not in {None, leader.name})
            await until(lambda: monitor.state.health.members[leader.name].reachability is not Reachability.REACHABLE)
            process.kill()
            await until(
                lambda: all(observer.connection.phase is Phase.BACKOFF for observer in monitor.state.observers.values())
            )
            # That would be evidence that the members have stopped.
            assert all(observer.connection.cause is not Cause.REFUSED for observer in monitor.state.observers.values())


async def test_hidden_member_list_is_not_healthy(create_cluster: Callable[..., Cluster]) -> None:
    cluster = create_cluster()
    async with through(HIDING_PROXY, cluster) as (monitor, _process):
        await until(lambda: "hides the member list" in monitor.state.health.text)
        health = monitor.state.health
    assert health.level == Health.UNKNOWN
    assert health.tolerance is None
    assert len(health.members) == 3
    assert health.leader is not None
