"""Client address helpers: loopback detection, rate limit keys and X-Forwarded-For parsing."""

import ipaddress
from typing import Final

MAX_PORT: Final = 65_535
ANY_ADDRESS: Final = frozenset({"", "0.0.0.0", "::"})  # noqa: S104 - only compared


def is_loopback(host: str) -> bool:
    """Return whether `host` is "localhost" or a loopback address."""
    if host == "localhost":
        return True
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    # WORKAROUND(Python 3.12): an IPv6 socket reports IPv4 clients as mapped addresses, which `is_loopback` ignores.
    # Remove this when Python 3.13 is required.
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return (mapped or address).is_loopback


def rate_key(host: str) -> str:
    """Return the rate limit key for an address: the IPv4 address itself, or the /64 network for IPv6.

    A single household usually controls an entire /64, so it could evade a per-address limit by switching addresses.

    `host` is an IP address without a port or brackets; any other text is returned unchanged. An IPv6 key looks like
    `2001:db8::/64`.
    """
    try:
        address = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return host
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    return str(ipaddress.ip_network((int(address) >> 64 << 64, 64)))


def forwarded_for(chain: str) -> str | None:
    """Return the client's IP address from X-Forwarded-For: the last entry that is not loopback, without its port.

    Earlier entries are supplied by the client, so they cannot be trusted.

    Args:
        chain: The header's value, such as "203.0.113.7, 127.0.0.1".

    Returns:
        The address, or None if there is no such entry or it is not an IP address.
    """
    for entry in reversed(chain.split(",")):
        host = _without_port(entry.strip())
        try:
            address = ipaddress.ip_address(host)
        except ValueError:
            return None
        if not address.is_loopback:
            return host
    return None


def _without_port(entry: str) -> str:
    """Remove the port that some proxies add, and the brackets of an IPv6 address."""
    if entry.startswith("["):
        return entry[1:].partition("]")[0]
    return entry.partition(":")[0] if entry.count(":") == 1 else entry
