"""The route to a member through SSH.

A member that was found in the member list gets a login of its own, so that it stays visible if the user's machine
fails. If that login has never worked, the route goes through another machine.
"""

import asyncio
import contextlib
import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from helios_desktop.core.model.observation import Cause, Diagnosis, ToolAccess
from helios_desktop.core.sources.net.address import WILDCARD_HOSTS, Address, AddressError, split_location
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of
from helios_desktop.core.sources.net.network_errors import CONNECT_ERRORS, failure_of_error
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S, needs_user
from helios_desktop.core.sources.net.tls import HTTP_1, HTTP_2, Tls
from helios_desktop.core.sources.net.tls_diagnosis import rejection
from helios_desktop.etcd.distributions import DEFAULT_PORT, METRICS_PORTS, MetricsPort
from helios_desktop.etcd.live.etcdctl import etcdctl_options
from helios_desktop.etcd.live.responses import Member, split_url
from helios_desktop.etcd.live.routes.ssh_site import Site, inspect_site
from helios_desktop.etcd.ssh.machine import Attempts, PasswordNeededError, SshMachine, SshMachines
from helios_desktop.etcd.ssh.master import SshChannel

_FREE_STREAMS: Final = 3
_NEW_STREAM_S: Final = 5.0
_FORGET_STREAMS_S: Final = 4 * MAX_BACKOFF_S
_CLOSED: Final = Failure(Cause.UNREACHABLE, "etcd closed the connection")


@dataclass
class _Port:
    """The streams to one port. Each new one adds lines to the auth log, so they are spaced out if none lasts.

    Attributes:
        failure: Why the last stream has ended.
    """

    streams: list["SshStream"] = field(default_factory=list)
    failure: Failure = _CLOSED
    count: int = 0
    last_s: float = 0.0

    def count_stream(self) -> None:
        """Raise `CallError` if it is too early for another stream."""
        self.streams = [stream for stream in self.streams if stream.channel.is_open]
        waited_s = time.monotonic() - self.last_s
        if self.streams or waited_s > _FORGET_STREAMS_S:
            self.count = 0

        pause_s = min(MAX_BACKOFF_S, 2 ** min(self.count - 1, 10))
        if self.count >= _FREE_STREAMS and waited_s < pause_s:
            raise CallError(self.failure)
        self.count += 1
        self.last_s = time.monotonic()


@dataclass
class SshStream:
    """See `PortConnection`. With an encrypted `address`, TLS ends here and not on the machine."""

    site: Site
    port: _Port
    address: Address
    tls: Tls
    channel: SshChannel
    transport: asyncio.Transport
    may_carry_secrets: bool
    opened_s: float = field(default_factory=time.monotonic)

    async def explain(self, error: BaseException | None) -> Failure:
        """See `PortConnection`."""
        is_new = time.monotonic() - self.opened_s < _NEW_STREAM_S
        try:
            self.port.failure = await self._find_cause(error, is_new=is_new) or _CLOSED
        except CallError as call_error:
            self.port.failure = call_error.failure

        if not is_new and self.port.failure.cause is not Cause.TLS:
            self.port.count = 0
        return self.port.failure

    async def _find_cause(self, error: BaseException | None, *, is_new: bool) -> Failure | None:
        errors = await self.channel.finish()
        if self.address.is_encrypted:
            return rejection(error, self.address, self.tls)
        if self.site.distribution is not None:
            return self.site.tls_failure(self.site.distribution, errors, is_new=is_new)
        if is_new and await self.site.read_certificate_expiry(self.address) is not None:
            detail = f"etcd uses TLS, but {self.site.machine.name} has no certificates in a known place"
            return Failure(Cause.TLS, detail, diagnosis=Diagnosis.NODE_WITHOUT_CERTIFICATES)
        return None


class SshRoute:
    """A `Route` through an SSH login."""

    keeps_streams = True

    def __init__(self, endpoint: Endpoint) -> None:
        self._site: Site | None = None
        self._endpoint = endpoint
        self._address = endpoint.address
        self._target, self._target_port = endpoint.address.ssh_target
        self._has_own_files = bool(endpoint.tls.ca_file or endpoint.tls.cert_file)

        self._machines = SshMachines.acquire(endpoint, self)
        self._named_machine = self._machines.use(self, self._address)
        self._own: SshMachine | None = None
        """The member's machine, once it has been looked for."""
        self._has_own_worked = False

        self._client_address: Address | None = None
        """Where the client port was found last."""
        self._is_down = False
        self._inspections: defaultdict[SshMachine, Attempts] = defaultdict(
            lambda: Attempts(has_user=endpoint.ask is not None)
        )
        self._ports: defaultdict[int, _Port] = defaultdict(_Port)
        self._preparing = asyncio.Lock()

    @property
    def port(self) -> int:
        """The member's client port."""
        return self._target_port or (DEFAULT_PORT if self._site is None else self._site.default_port)

    @property
    def own_failure(self) -> Failure | None:
        """Why the last login to the member's own machine has failed; None if it has not."""
        return None if self._own is None else self._own.logins.failure

    # Logging in

    async def prepare(self) -> None:
        """Log in and find the certificates, unless that is done."""
        async with self._preparing:
            site = self._site
            if site is not None and site.master.failure is None:
                if not self._is_down or (site.is_local and site.distribution is not None):
                    return

                # If the member has started, its machine may have, too; or it may have just been installed.
                # The way through another machine may never work, so a refused login is repeated when it is due.
                is_retry_due = self._own is not None and _is_final(self.own_failure) and self._own.logins.is_due
                if not is_retry_due:
                    await self.locate()
                if self._own is not None and not _is_final(self.own_failure):
                    self._own.logins.reset()

            self._site = None
            self._site = await self._choose_site()

    def retry_now(self) -> None:
        """See `Route`."""
        self._inspections.clear()
        self._ports.clear()
        for machine in (self._named_machine, self._own or self._named_machine):
            machine.retry_now()

    def skip_backoff(self) -> None:
        """See `Route`."""
        self._ports.clear()
        own = self._own or self._named_machine
        for attempts in (*self._inspections.values(), self._named_machine.logins, own.logins):
            if not _is_final(attempts.failure):
                attempts.reset()

    async def log_in(self) -> SshMachine:
        """Log in to the member's machine, or to another one if that has never worked. Return which it is."""
        own = self._own or await self._find_own_machine()
        self._own = own
        try:
            await own.log_in()
        except CallError as error:
            return await self._log_in_elsewhere(own, error.failure)
        return own

    async def _find_own_machine(self) -> SshMachine:
        if not self._target or Address("http", self._target, 0).is_loopback:
            return self._named_machine
        for machine in list(self._machines):
            with contextlib.suppress(CallError):
                if machine.master is not None and not machine.peer and await machine.has_address(self._target):
                    return self._machines.use(self, machine.address)
        return self._machines.use(self, self._address, self._target)

    async def _log_in_elsewhere(self, own: SshMachine, failure: Failure) -> SshMachine:
        if self._has_own_worked or not own.peer:
            raise CallError(failure)

        others = [
            machine
            for machine in self._machines
            if machine.master is not None and machine.has_served and machine is not own
        ]
        other = others[0] if others and self._named_machine not in others else self._named_machine
        try:
            await self._machines.use(self, other.address, other.peer).log_in()
        except CallError as error:
            raise CallError(error.failure if _is_final(failure) else failure) from None
        return other

    async def _choose_site(self) -> Site:
        machine = await self.log_in()
        try:
            site = await self._inspect(machine)
        except CallError as error:
            if machine is not self._own:
                raise
            site = await self._inspect(await self._log_in_elsewhere(machine, error.failure))

        if site.machine is self._own:
            self._has_own_worked = True
        site.machine.has_served = True
        return site

    async def _inspect(self, machine: SshMachine) -> Site:
        with self._inspections[machine].attempt():
            site = await inspect_site(machine, self._target)
            if not self._has_own_files:
                await site.find_distribution()
            return site

    def prepared_site(self) -> Site:
        """Return the login that `prepare` has chosen. Raises `CallError` if there is none."""
        if self._site is None:
            raise CallError(Failure(Cause.SSH_UNREACHABLE, "not logged in"))
        return self._site

    # Ports and streams

    async def locate(self) -> Address:
        """Return where the machine reaches the client port. Raises `CallError` if nothing listens there."""
        site = self.prepared_site()
        try:
            address = await site.locate(self.port)
        except CallError as error:
            self._is_down = True
            self._ports.clear()
            raise CallError(self._absence(site, error.failure)) from None

        self._is_down = False
        self._client_address = address
        return address

    def _absence(self, site: Site, failure: Failure) -> Failure:
        """Return why the port is closed. A refusal means a stopped member, unless there never was a member here."""
        if failure.cause is not Cause.REFUSED or self._client_address is not None:
            return failure
        if not site.is_local:
            detail = f"no login to {self._target}, and {site.machine.name} cannot connect to its port {self.port}"
            return Failure(Cause.SSH_UNREACHABLE, detail_of(detail))
        if self._target or self._has_own_files or site.distribution is not None or "etcd" in site.programs:
            return failure
        return Failure(Cause.NO_ETCD, f"{site.machine.name}: no known certificates, and nothing on port {self.port}")

    @property
    def is_encrypted(self) -> bool:
        """Whether the client port is expected to use TLS."""
        return self._endpoint.tls.is_requested or (self._site is not None and self._site.distribution is not None)

    async def open_api(self, protocol: asyncio.Protocol) -> SshStream:
        """See `Route`."""
        return await self._open(await self.locate(), protocol, HTTP_2 if self.is_encrypted else "")

    def metrics_ports(self) -> Sequence[Address]:
        """Return the ports of the distribution before the client port, which may serve only gRPC."""
        client_port = MetricsPort(self.port, self.is_encrypted)
        if user_port := self._endpoint.metrics_port:
            ports = [MetricsPort(user_port, is_encrypted=False), MetricsPort(user_port, is_encrypted=True)]
        elif self._site is not None and self._site.distribution is not None:
            ports = [*self._site.distribution.metrics, client_port]
        else:
            ports = [client_port, *METRICS_PORTS]
        if not self.is_encrypted:
            ports = [port for port in ports if not port.is_encrypted]

        host = self._target or self._address.host
        return [Address("https" if is_encrypted else "http", host, port) for port, is_encrypted in ports]

    async def open_metrics(self, port: Address, protocol: asyncio.Protocol) -> SshStream:
        """See `Route`."""
        address = await self.prepared_site().locate(port.port)
        return await self._open(address, protocol, HTTP_1 if port.is_encrypted else "")

    async def _open(self, address: Address, protocol: asyncio.Protocol, alpn: str) -> SshStream:
        """Open a stream, with TLS unless `alpn` is empty."""
        site = self.prepared_site()
        tls = self._endpoint.tls
        port = self._ports[address.port]
        port.count_stream()

        context = None
        try:
            if alpn and site.distribution is not None:
                channel = await site.open_tls(site.distribution, address, alpn, tls)
            else:
                if alpn:
                    address = replace(address, scheme="https")
                    context = tls.context(alpn)
                channel = await site.open_plain(address)
            transport, _protocol = await asyncio.get_running_loop().create_connection(
                lambda: protocol,
                sock=channel.socket,
                ssl=context,
                server_hostname=tls.name_of(address) if context else None,
            )
        except PasswordNeededError:
            self._site = None  # the next `prepare` asks for the password
            raise CallError(Failure(Cause.SSH_UNREACHABLE, "sudo needs another password")) from None
        except CONNECT_ERRORS as error:
            port.failure = rejection(error, address, tls) or failure_of_error(error, address)
            raise CallError(port.failure) from None
        except CallError as error:
            port.failure = error.failure
            raise

        may_carry_secrets = bool(alpn) or site.is_local or self._endpoint.allows_plain_text
        stream = SshStream(site, port, address, tls, channel, transport, may_carry_secrets)
        port.streams.append(stream)
        return stream

    # Information about the member

    async def measure_connect(self, timeout_s: float) -> float | None:
        """Return the round trip to the machine's shell; through another machine, including a handshake from there."""
        site = self.prepared_site()
        since_s = time.perf_counter()
        await site.master.ping(timeout_s)
        if site.master.is_opening:
            return None  # a slow sudo is not a frozen member
        if site.is_local:
            return time.perf_counter() - since_s

        streams = [stream for port in self._ports.values() for stream in port.streams]
        try:
            await self.locate()
        except CallError:
            # This part of the way is TCP, where a new connection works sooner than the old one.
            for stream in streams:
                stream.transport.abort()
            raise
        return time.perf_counter() - since_s

    async def read_certificate_expiry(self) -> int | None:
        """Return when the certificate expires, in seconds since the epoch; None if unknown. Raises `CallError`."""
        if not self.is_encrypted:
            return None
        expires_s = await self.prepared_site().read_certificate_expiry(await self.locate())
        if expires_s is None:
            raise CallError(Failure(Cause.TIMEOUT, "the member has not shown its certificate"))
        return expires_s

    def addresses_of(self, member: Member) -> Sequence[Address]:
        """Return at most one address: the host of its peer URL, since some advertise only loopback to clients."""
        clients = _locations(member.client_urls)
        peers = _locations(member.peer_urls)
        if not clients:
            return ()

        peer_hosts = {peer.host for peer in peers}
        client = next((address for address in clients if address.host in peer_hosts), clients[0])
        host = next((peer.host for peer in peers if not peer.is_loopback), client.host)
        target = replace(client, host=host)
        try:
            return (replace(self._address, path=f"/{target.host_and_port}"),)
        except AddressError:
            return ()

    def tool_access(self) -> ToolAccess:
        """Return how `etcdctl` runs on the member's machine: without options if the certificates are local."""
        site = self._site
        address = self._client_address
        if site is None or address is None:
            return ToolAccess()

        options = {}
        if not self._has_own_files:
            files = ("", "", "")
            if distribution := site.distribution:
                files = (distribution.ca_file, distribution.cert_file, distribution.key_file)
            if self.is_encrypted:
                address = replace(address, scheme="https")
            options = etcdctl_options(address, *files, skips_verify=self._endpoint.tls.skips_verify)

        host, settings = site.machine.for_user
        return ToolAccess(options, host, site.needs_sudo, settings, site.is_local)

    async def close(self) -> None:
        """End the logins that no other route uses."""
        await self._machines.release(self)


def _is_final(failure: Failure | None) -> bool:
    return failure is not None and needs_user(failure.cause, has_worked=True)


def _locations(urls: Sequence[str]) -> list[Address]:
    addresses = []
    for scheme, host_and_port in map(split_url, urls):
        with contextlib.suppress(AddressError):
            host, port, _path = split_location(host_and_port)
            if scheme in {"http", "https"}:
                addresses.append(Address("http", "127.0.0.1" if host in WILDCARD_HOSTS else host, port or DEFAULT_PORT))
    return addresses
