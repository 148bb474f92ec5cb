"""Faults that the window injects into the demo."""

from helios_gateway.demo.embedded_gateway import embedded_gateway
from helios_gateway.demo.fault_client import DemoClient


async def test_rejected_fault_returns_the_reason_as_a_sentence() -> None:
    async with embedded_gateway(nodes=3, seed=1) as gateway:
        client = DemoClient(gateway.url, gateway.username, gateway.password)
        stop = {"fault": "stop", "node": "node3"}
        assert await client.fault(stop) is None
        assert await client.fault(stop) == "The demo server rejected the fault: node3 is not running"
