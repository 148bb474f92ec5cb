"""Creates the SSH connections of a test."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Ask, Endpoint
from helios_desktop.etcd.ssh.machine import SshMachine, SshMachines


@asynccontextmanager
async def machines_of(ask: Ask | None, *hosts: str) -> AsyncIterator[list[SshMachine]]:
    """A host such as `Prod>cp2` stands for a peer that is reached with the settings of an alias."""
    user = object()
    machines = SshMachines.acquire(Endpoint(parse_address("ssh://Prod"), Credentials(), ask=ask), user)
    try:
        parts = (host.partition(">") for host in hosts)
        yield [machines.use(user, parse_address(f"ssh://{alias}"), peer) for alias, _, peer in parts]
    finally:
        await machines.release(user)
