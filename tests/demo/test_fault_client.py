"""Fault injection from the GUI into the demo."""

import pytest

from helios_desktop.core.config.cluster_config import DemoError
from helios_desktop.demo.embedded_gateway import embedded_gateway
from helios_desktop.demo.fault_client import DemoClient


async def test_rejected_fault_raises_with_the_reason() -> None:
    async with embedded_gateway(nodes=3, seed=1) as gateway:
        client = DemoClient(gateway.url, gateway.username, gateway.password)
        stop = {"fault": "stop", "node": "node3"}
        await client.fault(stop)
        with pytest.raises(DemoError, match=r"^The demo gateway rejected the fault: node3 is not running$"):
            await client.fault(stop)
