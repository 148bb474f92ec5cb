"""Access to a demo cluster without a gateway."""

from collections.abc import Mapping

import msgspec

from helios_desktop.core.config.cluster_config import DemoError
from helios_gateway.simulation.engine.faults import Fault, FaultError
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster


class FakeDemo:
    """A demo client that records its faults, and injects them into a simulation whose clock stands still."""

    url = "http://127.0.0.1:4242"
    username = "admin"
    password = "drowssap"

    def __init__(self) -> None:
        self._cluster = SimulatedCluster(Simulation(seed=1, nodes=3, is_stable=True), now_ns=lambda: 0)
        self.faults: list[dict[str, object]] = []
        self.error: str | None = None

    def active_faults(self) -> list[Mapping[str, object]]:
        """Return the simulation's faults."""
        return self._cluster.active_faults()

    async def fault(self, fault: Mapping[str, object]) -> None:
        """Record and inject the fault. Raise `DemoError` if `error` is set or the simulation refuses."""
        self.faults.append(dict(fault))
        if self.error:
            raise DemoError(self.error)
        try:
            await self._cluster.apply(msgspec.convert(fault, Fault))
        except FaultError as error:
            raise DemoError(str(error)) from error
