"""The address of a server. `address_parser.py` reads the forms in which users write it."""

import ipaddress
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final, Literal
from urllib.parse import urlsplit

from helios_desktop.core.model.observation import HELIOS_SOURCE

Scheme = Literal["http", "https", "ssh"]

OTHER_PORTS: Final[set[int]] = set()
"""These are all `LiveSource.ports`. On these, the address of a Helios gateway needs `ws://` or `wss://`."""

_INVALID: Final = "This is not a server address: enter host:port or https://host:port, like localhost:8080."
_HOST_NAME: Final = re.compile(r"[^\s/?#@\\:%\[\]<>\"'`^{|}\x00-\x20]+")
_SSH_HOST: Final = re.compile(r"\w[\w.-]{0,252}", re.ASCII)
_SSH_USER: Final = re.compile(r"(\w[\w.@-]{0,99})?", re.ASCII)
_SSH_LOCATION: Final = re.compile(r"(?:\[([^]]*)\]|([^:]*))(?::([0-9]{1,5}))?")
_INVALID_SSH: Final = "This is not an SSH address: enter ssh://[user@]host[:port], like ssh://admin@cp1."
_INVALID_JUMP_HOST: Final = "This is not a jump host: enter [user@]host[:port], like admin@bastion."
WILDCARD_HOSTS: Final = frozenset({"0.0.0.0", "::"})  # noqa: S104 - nothing listens here
"""A server can listen on these, but they name no machine."""
MAX_PORT: Final = 65535


class AddressError(ValueError):
    """The text is not a valid address. The message is a sentence for the user and contains no secret."""


@dataclass(frozen=True)
class Address:
    """The address of one server: a gateway or a member.

    Attributes:
        scheme: The transport. `ws://` and the schemes of sources are mapped to "http" or "https".
        host: A name or an IP address; IPv6 without brackets, with its zone if it has one: `fe80::1%eth0`. With SSH, it
            can be an alias from ssh's configuration.
        port: The TCP port. With SSH, 0 leaves the choice to ssh's configuration.
        path: The prefix that a reverse proxy adds to the gateway's own paths, without a final slash; "" for none. With
            SSH, "" for the server on `host`, or `/host:port` for a server that is reached from there.
        source: The `Source.name` of the kind of server.
        user: The account for SSH, "" for the one that `ssh` chooses.
        is_socket: The host is the path of a unix socket, and the port is 0.
        is_plain: The user wrote `http://`, so TLS stays off even if there are certificates.

    Raises:
        AddressError: An SSH address is invalid. No part is allowed to be an option of `ssh` or mean anything to a
            shell.
    """

    scheme: Scheme
    host: str
    port: int
    path: str = ""
    source: str = HELIOS_SOURCE
    user: str = ""
    is_socket: bool = False
    is_plain: bool = field(default=False, compare=False)

    def __post_init__(self) -> None:
        if not self.is_ssh:
            return
        if not (is_ssh_host(self.host) and _SSH_USER.fullmatch(self.user) and 0 <= self.port <= MAX_PORT):
            raise AddressError(_INVALID_SSH)
        if self.path:
            _host, target_port = self.ssh_target
            if not (self.path.startswith("/") and target_port):
                raise AddressError(_INVALID_SSH)

    @property
    def is_helios(self) -> bool:
        """Return whether the server is a Helios gateway, or a recorder."""
        return self.source == HELIOS_SOURCE

    @property
    def is_ssh(self) -> bool:
        """Return whether the server is reached by logging in to a machine."""
        return self.scheme == "ssh"

    @property
    def ssh_target(self) -> tuple[str, int]:
        """The host and port of the server to reach from the SSH host; ("", 0) if the address names no such server.

        For `ssh://bastion/10.0.0.1:2379`, this is ("10.0.0.1", 2379).
        """
        return _split_ssh_location(self.path[1:]) if self.path else ("", 0)

    @property
    def host_and_port(self) -> str:
        """Return `localhost:8080` or `[::1]:8080`; only the host if SSH chooses the port; the path of a socket."""
        if self.is_socket:
            return self.host
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.is_ssh and not self.port else f"{host}:{self.port}"

    @property
    def server_name(self) -> str:
        """Return the host without the zone of an IPv6 address, which has a meaning on this machine only.

        As in etcdctl, the host of a socket is its file name without a port: `/run/localhost:2379`.
        """
        if self.is_socket:
            return self.host.rpartition("/")[2].partition(":")[0]
        return self.host.partition("%")[0]

    @property
    def name(self) -> str:
        """Return `host:port` and the path prefix, which identify a gateway within its cluster."""
        return self.host_and_port + self.path

    @property
    def place(self) -> str:
        """Return a normalized `name` for comparisons. For example, `127.0.0.1` and `::1` become `localhost`."""
        host = self.host if self.is_socket else self.host.lower().removesuffix(".")
        with suppress(ValueError):
            host = str(ipaddress.ip_address(host))
        return f"{'localhost' if host in {'127.0.0.1', '::1'} else host}:{self.port}{self.path}"

    @property
    def is_loopback(self) -> bool:
        """Return whether the host is a loopback address or a name of this machine."""
        name = self.host.lower().removesuffix(".")
        if self.is_socket or name == "localhost" or name.endswith(".localhost"):
            return True
        try:
            address = ipaddress.ip_address(self.host)
        except ValueError:
            return False
        mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
        return (mapped or address).is_loopback

    @property
    def may_be_local(self) -> bool:
        """Return False if the host is the IP address of another machine. A name is known only once it is resolved."""
        return self.is_loopback or not is_ip(self.host)

    @property
    def is_encrypted(self) -> bool:
        """Return whether the connection uses TLS or SSH."""
        return self.scheme == "https" or self.is_ssh

    def http_url(self, path: str) -> str:
        """Return the URL of one of the gateway's paths, which begins with a slash."""
        return f"{self.scheme}://{self.host_and_port}{self.path}{path}"

    def __str__(self) -> str:
        if self.is_ssh:
            return f"ssh://{self.user}{'@' if self.user else ''}{self.name}"
        gateway_scheme = "ws" if self.port in OTHER_PORTS else "http"
        if self.is_socket:
            scheme = "unix"
        elif self.is_helios:
            scheme = gateway_scheme
        else:
            scheme = self.source
        if self.is_plain:
            scheme += "+http"
        return f"{scheme}{'s' if self.is_encrypted else ''}://{self.host_and_port}{self.path}"


def short_name(addresses: Sequence[Address]) -> str:
    """Return a short label for a cluster: `host:port`, or `host:port + 2` if it has two more gateways.

    Returns "" if there are none, as in a recording without a readable address.
    """
    if not addresses:
        return ""
    first = addresses[0].name
    others = len(addresses) - 1
    return f"{first} + {others}" if others else first


def is_ip(host: str) -> bool:
    """Return whether the host is an IP address, and not a name."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _is_host(host: str) -> bool:
    if ":" not in host:
        return _HOST_NAME.fullmatch(host) is not None
    address, has_zone, zone = host.partition("%")
    try:
        ipaddress.IPv6Address(address)
    except ValueError:
        return False
    return not has_zone or _HOST_NAME.fullmatch(zone) is not None


def is_ssh_host(host: str) -> bool:
    """Return whether a host name or IP address is safe to pass to `ssh`.

    `ssh` puts it into the shell commands of its configuration, and expands `%`.
    """
    return ("%" not in host and _is_host(host)) if ":" in host else _SSH_HOST.fullmatch(host) is not None


def _split_ssh_location(text: str) -> tuple[str, int]:
    match = _SSH_LOCATION.fullmatch(text)
    if match is None:
        raise AddressError(_INVALID_SSH)

    bracketed_host, plain_host, port = match.groups(default="")
    host = bracketed_host or plain_host
    if not is_ssh_host(host) or (port and not 0 < int(port) <= MAX_PORT):
        raise AddressError(_INVALID_SSH)
    return host, int(port or 0)


def ssh_address(text: str, source: str = HELIOS_SOURCE) -> Address:
    """Parse an SSH address without its scheme.

    Args:
        text: `[user@]host[:port][/host:port]`: the machine to log in to, and optionally a server to reach from there.
        source: The `Source.name` of the kind of server.

    Raises:
        AddressError: The text is invalid, or contains a password.
    """
    user, _at, location = text.rpartition("@")
    if ":" in user:
        raise AddressError("An address must not contain a password: remove it. You are asked if SSH needs one.")
    location, slash, target = location.rstrip("/").partition("/")
    return Address("ssh", *_split_ssh_location(location), slash + target, source, user)


def parse_jump_hosts(text: str) -> tuple[Address, ...]:
    """Parse the value of `ssh -J`: `[user@]host[:port]`, several with commas, or "" for none. Raises `AddressError`."""
    parts = text.split(",") if text.strip() else []
    try:
        hosts = tuple(ssh_address(part.strip().removeprefix("ssh://")) for part in parts)
    except AddressError:
        raise AddressError(_INVALID_JUMP_HOST) from None
    if any(host.path for host in hosts):
        raise AddressError(_INVALID_JUMP_HOST)
    return hosts


def jump_hosts_text(hosts: Sequence[Address]) -> str:
    """Return the value of `ssh -J` for these hosts."""
    return ",".join(str(host).removeprefix("ssh://") for host in hosts)


def split_location(text: str) -> tuple[str, int | None, str]:
    """Split `host:port/path`, which is an address without its scheme.

    Returns:
        The host without brackets, the port or None, and the path with its leading slash or "".

    Raises:
        AddressError: The text is invalid, or has a username, a query or a fragment.
    """
    try:
        parts = urlsplit(f"//{text}")
        has_user = "@" in parts.netloc
        port = None if has_user else parts.port
    except ValueError:
        raise AddressError(_INVALID) from None
    if has_user:
        raise AddressError(
            "An address must not contain a username or password: remove everything up to the “@”. "
            "To log in with SSH, begin it with ssh://."
        )
    if parts.query or parts.fragment:
        raise AddressError("An address must not contain a query: remove everything from “?” or “#” on.")
    host = (parts.hostname or "").replace("%25", "%")  # the separator of a zone is escaped in a URL (RFC 6874)
    if not _is_host(host) or port == 0 or any(character.isspace() for character in parts.path):
        raise AddressError(_INVALID)
    return host, port, parts.path
