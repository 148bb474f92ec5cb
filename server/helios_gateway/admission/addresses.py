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
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def rate_key(host: str) -> str:
    """Return the key under which a client address is rate limited.

    An IPv4 address is its own key. An IPv6 address is reduced to its /64 network, such as `2001:db8::/64`. One
    household usually controls an entire /64, and could otherwise evade the limit by switching addresses.

    Args:
        host: An IP address without a port or brackets. Any other text is returned unchanged.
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
    """Extract the client's IP address from an X-Forwarded-For header.

    The last non-loopback entry is used. Earlier entries are supplied by the client, so they cannot be trusted.

    Args:
        chain: The header's value, such as "203.0.113.7, 127.0.0.1".

    Returns:
        The address without its port, or None if all entries are loopback or the selected entry is malformed.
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
