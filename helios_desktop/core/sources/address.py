"""The address of a server. `address_parser.py` reads the forms in which users write it."""

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal
from urllib.parse import urlsplit

Scheme = Literal["http", "https"]

_INVALID: Final = "This is not a gateway address: enter host:port or https://host:port, like localhost:8080."
_HOST_NAME: Final = re.compile(r"[^\s/?#@\\:%\[\]<>\"'`^{|}\x00-\x20]+")


class AddressError(ValueError):
    """The text is not a valid address. The message is a sentence for the user and contains no secret."""


@dataclass(frozen=True)
class Address:
    """The address of one gateway.

    host: a name or an IP address; IPv6 without brackets, with its zone if it has one: `fe80::1%eth0`
    source: the name of the source, "" for a Helios gateway
    path: the prefix that a reverse proxy adds to the gateway's own paths, without a final slash; "" for none
    """

    scheme: Scheme
    host: str
    port: int
    path: str = ""
    source: str = ""

    @property
    def host_and_port(self) -> str:
        """Return `localhost:8080` or `[::1]:8080`."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def server_name(self) -> str:
        """Return the host without the zone of an IPv6 address, which has a meaning on this machine only."""
        return self.host.partition("%")[0]

    @property
    def name(self) -> str:
        """Return `host:port` and the path prefix, which identify a gateway within its cluster."""
        return self.host_and_port + self.path

    @property
    def is_loopback(self) -> bool:
        """Return whether the host is a loopback address or a name of this machine."""
        name = self.host.lower().removesuffix(".")
        if name == "localhost" or name.endswith(".localhost"):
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
        try:
            ipaddress.ip_address(self.host)
        except ValueError:
            return True
        return self.is_loopback

    @property
    def is_encrypted(self) -> bool:
        """Return whether the connection uses TLS."""
        return self.scheme == "https"

    def http_url(self, path: str) -> str:
        """Return the URL of one of the gateway's paths, which begins with a slash."""
        return f"{self.scheme}://{self.host_and_port}{self.path}{path}"

    def __str__(self) -> str:
        if not self.source:
            return self.http_url("")
        return f"{self.source}{'s' if self.is_encrypted else ''}://{self.host_and_port}{self.path}"


def short_name(addresses: Sequence[Address]) -> str:
    """Return a short label for a cluster: `host:port`, or `host:port + 2` if it has two more gateways.

    Returns "" if there are none, as in a recording without a readable address.
    """
    if not addresses:
        return ""
    first, others = addresses[0].name, len(addresses) - 1
    return f"{first} + {others}" if others else first


def _is_host(host: str) -> bool:
    if ":" not in host:
        return _HOST_NAME.fullmatch(host) is not None
    address, has_zone, zone = host.partition("%")
    try:
        ipaddress.IPv6Address(address)
    except ValueError:
        return False
    return not has_zone or _HOST_NAME.fullmatch(zone) is not None


def split_location(text: str) -> tuple[str, int | None, str]:
    """Return host, port and path of `host:port/path`, which is an address without its scheme. Raises `AddressError`."""
    try:
        parts = urlsplit(f"//{text}")
        has_user = "@" in parts.netloc
        port = None if has_user else parts.port
    except ValueError:
        raise AddressError(_INVALID) from None
    if has_user:
        raise AddressError("An address must not contain a username or password: remove everything up to the “@”.")
    if parts.query or parts.fragment:
        raise AddressError("An address must not contain a query: remove everything from “?” or “#” on.")
    host = (parts.hostname or "").replace("%25", "%")  # the separator of a zone is escaped in a URL (RFC 6874)
    if not _is_host(host) or port == 0 or any(character.isspace() for character in parts.path):
        raise AddressError(_INVALID)
    return host, port, parts.path
