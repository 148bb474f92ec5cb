"""Parses gateway addresses: as users type them, from saved clusters, and from `helios://HOST:PORT` links."""

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal
from urllib.parse import quote, urlsplit

from helios_desktop.core.sources.helios.rest import LOGIN_PATHS, SOCKET_PATH, RestCall
from helios_desktop.core.sources.registry import SOURCES

Scheme = Literal["http", "https"]

_SCHEMES: Final[dict[str, Scheme]] = {"http": "http", "ws": "http", "https": "https", "wss": "https"}
_DEFAULT_PORTS: Final[dict[Scheme, int]] = {"http": 80, "https": 443}
_SOCKET_SCHEMES: Final[dict[Scheme, str]] = {"http": "ws", "https": "wss"}
_EXPLICIT_SCHEME: Final = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*)://")
_SECRET_KEY: Final = re.compile(r"(?:^|[?&;#])(?:access_)?(?:token|password|passwd|secret|jwt)=", re.IGNORECASE)
_API_PATHS: Final = (SOCKET_PATH, *LOGIN_PATHS, *RestCall)
"""Users copy these together with the address, so they are removed."""
_INVALID: Final = "This is not a gateway address: enter host:port or https://host:port, like localhost:8080."
_SEPARATORS: Final = re.compile(r"[\s,]+")
_ZONED: Final = re.compile(r"([0-9a-f:.]+%[\w.-]+)(:\d+)?", re.IGNORECASE | re.ASCII)
"""An IPv6 address with a zone and an optional port: `fe80::1%eth0:8080`."""
_HOST_NAME: Final = re.compile(r"[^\s/?#@\\:%\[\]<>\"'`^{|}\x00-\x20]+")
_LINK_SCHEME: Final = "helios:"
_LINK: Final = re.compile(r"helios://([a-z0-9.-]{1,253}|\[[0-9a-f:.]{2,45}\]):(\d{1,5})/?", re.ASCII | re.IGNORECASE)
"""Only ASCII letters: others can imitate a host name that the user knows."""


class AddressError(ValueError):
    """The text is not a valid address. The message is a sentence for the user and contains no secret."""


class LinkError(ValueError):
    """The link is invalid. The message is a sentence for the user and repeats nothing from the link."""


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

    def socket_url(self, node: str | None, since: str = "") -> str:
        """Return the URL of the WebSocket for `node`, resuming after the message `since` if it is not empty."""
        parameters = {"node": node or "", "since": since}
        query = "&".join(f"{key}={quote(value, safe='')}" for key, value in parameters.items() if value)
        url = f"{_SOCKET_SCHEMES[self.scheme]}://{self.host_and_port}{self.path}{SOCKET_PATH}"
        return f"{url}?{query}" if query else url

    def __str__(self) -> str:
        if not self.source:
            return self.http_url("")
        return f"{self.source}{'s' if self.is_encrypted else ''}://{self.host_and_port}{self.path}"


def parse_address(text: str) -> Address:
    """Parse `http://host`, `wss://host:8443/prefix`, `host:8080`, `[::1]:8080`, `::1` or `[fe80::1%eth0]:8080`.

    Without a scheme, this machine is contacted over http and any other over https. Quotes around the address and the
    paths of the gateway's own API are removed. Raises `AddressError` for anything else, and for an address that
    contains a username or a token.
    """
    text = text.strip(" \t\r\n\"'<>\ufeff")
    if not text:
        raise AddressError("The address is empty. Enter one like localhost:8080.")
    explicit = _EXPLICIT_SCHEME.match(text)
    name = "" if explicit is None else explicit[1].lower()
    source = SOURCES.get(name) or SOURCES.get(name.removesuffix("s"))
    if name and name not in _SCHEMES and source is None:
        raise AddressError(f"Unsupported scheme “{name}”: use http, https, ws or wss.")
    if _SECRET_KEY.search(text) is not None:
        raise AddressError("An address must not contain a token or password: remove it, and sign in instead.")
    try:
        parts = urlsplit(text if explicit is not None else f"//{_bracketed(text)}")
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
    path = _prefix(parts.path)
    if name and source is not None:
        return Address("http" if name == source.name else "https", host, port or source.default_port, path, source.name)
    is_local = Address("http", host, 80).is_loopback
    scheme = _SCHEMES[name] if name else "http" if is_local else "https"
    return Address(scheme, host, port or _DEFAULT_PORTS[scheme], path)


def parse_server_name(text: str) -> str:
    """Return the host in a host name, an address or a URL, "" for an empty text. Raises `AddressError`."""
    return parse_address(text).server_name if text.strip() else ""


def split_addresses(text: str) -> tuple[str, ...]:
    """Split a text at commas, spaces and line ends. The parts are not checked."""
    return tuple(part for part in _SEPARATORS.split(text) if part)


def parse_addresses(text: str) -> tuple[Address, ...]:
    """Parse the addresses of a cluster's gateways; there must be at least one.

    Raises `AddressError` for the first address that is invalid or a duplicate. If there are several, the message
    contains its number.
    """
    parts = split_addresses(text)
    scheme = _EXPLICIT_SCHEME.match(text.strip())
    if scheme is not None and scheme[1].lower() not in _SCHEMES:
        # As in `etcd://one:2379,two:2379`: the scheme of another source is that of all addresses.
        parts = tuple(part if "://" in part else scheme[0] + part for part in parts)
    if len(parts) < 2:
        return (parse_address("".join(parts)),)
    addresses: dict[str, Address] = {}
    for number, part in enumerate(parts, 1):
        try:
            address = parse_address(part)
        except AddressError as error:
            raise AddressError(f"Address {number}: {error}") from None
        if address.name in addresses:
            first = list(addresses).index(address.name) + 1
            raise AddressError(f"Address {number} is the same gateway as address {first}: remove one of them.")
        addresses[address.name] = address
    return tuple(addresses.values())


def short_name(addresses: Sequence[Address]) -> str:
    """Return a short label for a cluster: `host:port`, or `host:port + 2` if it has two more gateways.

    Returns "" if there are none, as in a recording without a readable address.
    """
    if not addresses:
        return ""
    first, others = addresses[0].name, len(addresses) - 1
    return f"{first} + {others}" if others else first


def is_link(text: str) -> bool:
    """Return whether the text is meant as a `helios:` link, valid or not."""
    return text.strip().lower().startswith(_LINK_SCHEME)


def address_in(link: str) -> str:
    """Return the `HOST:PORT` of a link. Raises `LinkError`.

    Links come from anywhere: show the address to the user, and never connect to it without asking.
    """
    match = _LINK.fullmatch(link.strip())
    try:
        if match is not None:
            address = f"{match[1].lower()}:{match[2]}"
            parse_address(address)
            return address
    except AddressError:
        pass
    raise LinkError("Invalid link: it must be helios://HOST:PORT, without username, password, path or query.")


def _bracketed(text: str) -> str:
    zoned = _ZONED.fullmatch(text)
    if zoned is not None:
        return f"[{zoned[1]}]{zoned[2] or ''}"
    try:
        return f"[{ipaddress.IPv6Address(text)}]"
    except ValueError:
        return text


def _is_host(host: str) -> bool:
    if ":" not in host:
        return _HOST_NAME.fullmatch(host) is not None
    address, has_zone, zone = host.partition("%")
    try:
        ipaddress.IPv6Address(address)
    except ValueError:
        return False
    return not has_zone or _HOST_NAME.fullmatch(zone) is not None


def _prefix(path: str) -> str:
    path = path.rstrip("/")
    api_path = next((known for known in _API_PATHS if path.endswith(known)), "")
    return path.removesuffix(api_path).rstrip("/")
