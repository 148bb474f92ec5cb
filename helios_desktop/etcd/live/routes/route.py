"""How the bytes get to an etcd member and back. A route opens streams; only `client.py` writes to them."""

import asyncio
from collections.abc import Sequence
from typing import Protocol

from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.etcd.live.responses import Member


class PortConnection(Protocol):
    """An open connection to one port of a member. It is closed through the transport that its protocol was given."""

    @property
    def may_carry_secrets(self) -> bool:
        """Whether the stream is encrypted or stays on this machine, or the user has allowed plain text."""

    async def explain(self, error: BaseException | None) -> Failure:
        """Return why the stream has ended.

        `error` is the argument of `connection_lost`. This can take a few seconds.
        """


class Route(Protocol):
    """The way to one member. Create it on a running event loop, and `close` it. Failures are raised as `CallError`."""

    @property
    def keeps_streams(self) -> bool:
        """Whether a stream stays open after a timeout, and a new one is not cheap.

        Over TCP it is closed, since a new connection works sooner after lost packets than the old one.
        """

    async def prepare(self) -> None:
        """Return when streams can be opened. There is no time limit, because the user may have to answer a question."""

    def retry_now(self) -> None:
        """Let the next `prepare` skip its backoff, and try again what was refused or cancelled."""

    def skip_backoff(self) -> None:
        """Let the next `prepare` skip its backoff, but not try again what was refused or cancelled."""

    async def open_api(self, protocol: asyncio.Protocol) -> PortConnection:
        """Connect `protocol` to the client port, for HTTP/2."""

    def metrics_ports(self) -> Sequence[Address]:
        """Return where the member may serve its metrics, the most likely first."""

    async def open_metrics(self, port: Address, protocol: asyncio.Protocol) -> PortConnection:
        """Connect `protocol` to one of `metrics_ports`, for HTTP/1.1."""

    async def measure_connect(self, timeout_s: float) -> float | None:
        """Return how many seconds a round trip to the member's machine takes; None if this route cannot show that.

        It must work without the member's process, so that it shows the state of the network and the machine.
        """

    async def read_certificate_expiry(self) -> int | None:
        """Return when the member's certificate expires, in seconds since the epoch; None if that is unknown.

        If it has expired and is therefore not trusted, return any time in the past.
        """

    def addresses_of(self, member: Member) -> Sequence[Address]:
        """Return the addresses at which another session may find a member. Its URLs are hostile."""

    def tool_access(self) -> ToolAccess:
        """Return how `etcdctl` reaches the member in the same way, without a user. A stream must have been opened."""

    async def close(self) -> None:
        """Release all that the route holds."""
