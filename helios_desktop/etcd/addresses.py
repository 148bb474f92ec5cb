"""The addresses of etcd: as etcdctl takes them, and legacy `ssh://` ones. Proxies are found as by etcdctl, too."""

import re
from typing import Final

from helios_desktop.core.sources.net.address import Address, AddressError, ssh_address
from helios_desktop.core.sources.net.proxies import first_set, matches

NAME: Final = "etcd"
PORTS: Final = frozenset({2379, 4001, 12379, 22379, 32379})
"""These are the client ports of etcd's distributions, and of the local clusters in its documentation."""

_SOCKET: Final = re.compile(r"unix(s?):(?://)?(.*)", re.IGNORECASE | re.DOTALL)
_MAX_SOCKET_BYTES: Final = 107
_ENDPOINT_SCHEME: Final = re.compile(r"([\w+]+://)?")


def parse_own_address(text: str) -> Address | None:
    """Parse a unix socket or a legacy `ssh://` address; None for any other. Raises `AddressError`."""
    scheme, separator, rest = text.partition("://")
    return ssh_address(rest, NAME) if separator and scheme.lower() == "ssh" else socket_address(text)


def socket_address(text: str) -> Address | None:
    """Parse `unix://path` or `unix:path`, with `unixs` for TLS; None for another scheme. Raises `AddressError`."""
    match = _SOCKET.fullmatch(text)
    if match is None:
        return None
    address = Address("https" if match[1] else "http", match[2], 0, source=NAME, is_socket=True)
    if not (address.server_name and match[2].isprintable() and len(match[2].encode()) <= _MAX_SOCKET_BYTES):
        raise AddressError(f"This is not a socket: enter unix:///path, with at most {_MAX_SOCKET_BYTES} characters.")
    return address


def etcd_endpoints(text: str) -> str:
    """Return the value of etcdctl's `--endpoints` as addresses that are those of etcd on any port."""
    parts = (part.strip() for part in text.split(",") if part.strip())
    return ",".join(part if _SOCKET.match(part) else _ENDPOINT_SCHEME.sub(_etcd_scheme, part, 1) for part in parts)


def _etcd_scheme(match: re.Match[str]) -> str:
    return {"": "etcd://", "http://": "etcd+http://", "https://": "etcds://"}.get(match[0].lower(), match[0])


def find_proxy(address: Address) -> tuple[str, str]:
    """Return the variable with the proxy, and its value. gRPC reads the same ones with and without TLS.

    In NO_PROXY, entries can have a port, and `.domain` and `*.domain` match only subdomains.
    """
    _variable, text = first_set("NO_PROXY", "no_proxy")
    entries = [entry.strip().removesuffix(f":{address.port}") for entry in text.split(",")]
    is_bypassed = "*" in entries or any(matches(address.server_name, entry.replace("*.", ".", 1)) for entry in entries)
    return ("", "") if is_bypassed else first_set("HTTPS_PROXY", "https_proxy")
