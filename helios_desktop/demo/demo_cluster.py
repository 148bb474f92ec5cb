"""Configure and start the in-process demo cluster."""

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
    """Options for the demo cluster.

    Attributes:
        nodes: Initial number of nodes, 1 to 9.
        seed: Simulation seed, or None to pick one at random.
        speed: Simulated seconds per real second, 1 to 50.
        has_random_faults: Whether nodes join, crash and transfer leadership at random.
        has_past: Whether to generate about five minutes of history. The cluster stays paused until the first monitor
            has consumed that history.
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
        gateway: The gateway's address and credentials.
        access: The fault injection client.
    """

    gateway: EmbeddedGateway
    access: DemoAccess

    def config(self) -> ClusterConfig:
        """Return the connection settings for the current members of the cluster."""
        return ClusterConfig(
            "Simulated cluster",
            (parse_address(self.gateway.url),),
            Credentials(self.gateway.username, self.gateway.password),
            environment="DEMO",
            follows_members=True,
            first_members=self.gateway.cluster.members(),
            seed_history=self.gateway.past,
        )


@asynccontextmanager
async def demo_cluster(options: DemoOptions) -> AsyncIterator[DemoCluster]:
    """Serve a simulated cluster on a free loopback port in the current event loop. Raises `OSError` on failure."""
    # Importing the gateway takes about 250 ms, so defer it until the window has been painted.
    from helios_desktop.demo.embedded_gateway import embedded_gateway  # noqa: PLC0415 - see above
    from helios_desktop.demo.fault_client import EmbeddedDemoClient  # noqa: PLC0415 - see above

    async with embedded_gateway(**asdict(options)) as gateway:
        yield DemoCluster(gateway, EmbeddedDemoClient(gateway))


def format_demo_error(error: OSError) -> str:
    """Format an error raised by `demo_cluster` as a user-facing message."""
    return f"The demo cluster cannot start: {error.strerror or error}."
