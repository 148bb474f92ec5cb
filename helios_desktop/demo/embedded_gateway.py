"""Run a gateway with a simulated cluster inside the current process."""

import secrets
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from helios_desktop.demo.seed_history import DemoHistory
from helios_gateway.accounts.accounts import Account, AccountRole, FixedAccounts
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.simulation import DEMO_SETTINGS, Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster


@dataclass(frozen=True, slots=True)
class EmbeddedGateway:
    """The address and credentials of a running demo gateway.

    Attributes:
        url: The base URL, such as `http://127.0.0.1:41234`.
        username: The name of the only account, which is an admin.
        password: The account's randomly generated password.
        cluster: The simulated cluster.
        past: The generated history, or None if none was requested.
    """

    url: str
    username: str
    password: str = field(repr=False)
    cluster: SimulatedCluster = field(repr=False)
    past: DemoHistory | None


@asynccontextmanager
async def embedded_gateway(
    *,
    nodes: int = 3,
    seed: int | None = None,
    has_random_faults: bool = False,
    speed: float = 1.0,
    has_past: bool = False,
) -> AsyncIterator[EmbeddedGateway]:
    """Serve a simulated cluster on a free loopback port, protected by a random password.

    Args:
        nodes: Initial number of nodes, 1 to 9.
        seed: Simulation seed, or None to pick one at random.
        has_random_faults: Whether nodes join, crash and transfer leadership at random.
        speed: Simulated seconds per real second.
        has_past: Whether to generate about five minutes of history. The simulation stays paused until the caller has
            exhausted `EmbeddedGateway.past.observations`.

    Yields:
        The address and credentials. The gateway runs in the current event loop until the context exits.

    Raises:
        PortError: No port can be opened.
        ValueError: `nodes` is out of range.
    """
    if seed is None:
        seed = secrets.randbits(32)
    simulation = Simulation(seed=seed, nodes=nodes, is_stable=True, settings=DEMO_SETTINGS)

    def on_live() -> None:
        if has_random_faults:
            simulation.start_random_faults()

    if has_past:
        past = DemoHistory(simulation, now_ns=time.time_ns, speed=speed, on_live=on_live)
        cluster = past.cluster
    else:
        past = None
        cluster = SimulatedCluster(simulation, now_ns=time.time_ns, speed=speed)
        on_live()

    admin = Account("admin", AccountRole.ADMIN)
    password = secrets.token_urlsafe(18)
    # The only client is in the same process and hardly ever reconnects, so a small replay buffer is enough.
    limits = Limits(ring_bytes=64 << 10)
    gateway = Gateway({"": cluster}, GatewayOptions(FixedAccounts({admin: password}), port=0, limits=limits))
    async with gateway.serving():
        yield EmbeddedGateway(gateway.ports["node1"].url, admin.username, password, cluster, past)
