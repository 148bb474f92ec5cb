"""The demo cluster of `helios-desktop`: a gateway with a simulation, in the same process."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials

if TYPE_CHECKING:
    from helios_desktop.demo.embedded_gateway import EmbeddedGateway


@dataclass(frozen=True)
class DemoOptions:
    """The cluster that `--demo` starts.

    Attributes:
        nodes: The number of nodes at the start, 1 to 9.
        seed: The seed of the simulation; None for a random seed.
        speed: Simulated seconds per second, 1 to 50.
        has_random_faults: Whether nodes join, crash and transfer leadership at random.
        has_past: Whether the simulation begins about five minutes ago. The cluster is then paused until the first
            monitor has read the observations of those minutes.
    """

    nodes: int = 3
    seed: int | None = None
    speed: float = 1.0
    has_random_faults: bool = False
    has_past: bool = False


@dataclass(frozen=True)
class DemoCluster:
    """A running demo cluster.

    Attributes:
        gateway: The address and the login of its gateway.
        access: The client with which the window injects faults.
    """

    gateway: "EmbeddedGateway"
    access: DemoAccess

    def config(self) -> ClusterConfig:
        """Return the connection settings for the current members of the cluster."""
        return ClusterConfig(
            "Simulated cluster",
            (parse_address(self.gateway.url),),
            Credentials(self.gateway.username, self.gateway.password),
            environment="DEMO",
            follows_members=True,
            first_members=self.gateway.members(),
            past=self.gateway.past,
        )


@asynccontextmanager
async def demo_cluster(options: DemoOptions) -> AsyncIterator[DemoCluster]:
    """Serve a simulated cluster on a free loopback port, in this event loop. Raises OSError if that is impossible."""
    # The gateway takes a quarter of a second to load, so the window is painted first.
    from helios_desktop.demo.embedded_gateway import embedded_gateway  # noqa: PLC0415 - see above
    from helios_desktop.demo.fault_client import DemoClient  # noqa: PLC0415 - see above

    async with embedded_gateway(**asdict(options)) as gateway:
        yield DemoCluster(gateway, DemoClient(gateway.url, gateway.username, gateway.password))


def why_no_demo(error: OSError) -> str:
    """Return "The demo cluster cannot start: REASON." for an error that `demo_cluster` has raised."""
    return f"The demo cluster cannot start: {error.strerror or error}."
