"""Adding and removing demo cluster members, and closing connections to removed members."""

import asyncio
from contextlib import suppress

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoError
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.demo.embedded_gateway import embedded_gateway
from tests.support.monitors import demo_client, demo_config, monitoring
from tests.support.waiting import until


def _sessions() -> list[str]:
    return sorted(name for task in asyncio.all_tasks() if (name := task.get_name()).startswith("session"))


@pytest.mark.slow
async def test_removed_member_disconnects_until_readded() -> None:
    async with embedded_gateway(seed=4, speed=20) as gateway, monitoring(demo_config(gateway)) as monitor:
        demo = demo_client(gateway)
        three = [f"session node{number}" for number in (1, 2, 3)]
        await until(lambda: len(monitor.state.nodes) == 3 and monitor.state.health.leader is not None)
        epochs = []
        for _time in range(2):
            async with asyncio.timeout(60):
                # Its process can stop a little later than its connection.
                while True:
                    with suppress(DemoError):
                        await demo.fault({"fault": "add", "node": "node4"})
                        break
                    await asyncio.sleep(0.01)
            await until(lambda: _sessions() == [*three, "session node4"])
            await until(lambda: not monitor.state.nodes["node4"].is_stale)
            epochs.append(monitor.state.observers["node4"].connection.epoch)
            await demo.fault({"fault": "remove", "node": "node4"})
            await until(lambda: _sessions() == three)
        # Otherwise the new process would be compared with the old one, for example with its commit index.
        assert epochs[1] > epochs[0]


async def test_one_address_discovers_cluster_with_any_leader() -> None:
    async with embedded_gateway(seed=4, speed=10) as gateway:
        credentials = Credentials(gateway.username, gateway.password)
        address = parse_address(gateway.url)
        demo = demo_client(gateway)
        async with monitoring(ClusterConfig("Test", (address,), credentials)) as monitor:
            await until(lambda: monitor.state.health.headline == "Healthy")
            assert _sessions() == [f"session {address.name}", "session node2", "session node3"]
            await demo.fault({"fault": "stop", "node": "node1"})
            await until(lambda: monitor.state.health.members["node1"].is_lost)
            await until(lambda: monitor.state.health.leader in {"node2", "node3"})
