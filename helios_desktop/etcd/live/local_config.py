"""Discover local etcd connection settings from etcdctl's environment variables and known certificate paths."""

import asyncio
import ipaddress
import os
import platform
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.core.sources.source import LocalAccess
from helios_desktop.etcd.addresses import etcd_endpoints
from helios_desktop.etcd.distributions import DEFAULT_PORT, DISTRIBUTIONS, Distribution

_LOOPBACK: Final = "127.0.0.1"
_SOCKET_TABLES: Final = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
_LISTENING: Final = re.compile(r"^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 0A ", re.MULTILINE)
_HANDSHAKE_TIMEOUT_S: Final = 1.5
_PLAIN: Final = Distribution("", "", "", "")


async def local_access(environment: Mapping[str, str], searches_files: bool) -> LocalAccess:
    """Return the connection settings that `etcdctl` would use.

    If `searches_files` is true and the environment sets no certificate or endpoint, fall back to the certificates of an
    installed distribution.
    """
    username, has_password, password = environment.get("ETCDCTL_USER", "").partition(":")
    access = LocalAccess(
        addresses=etcd_endpoints(environment.get("ETCDCTL_ENDPOINTS", f"{_LOOPBACK}:{DEFAULT_PORT}")),
        ca_file=environment.get("ETCDCTL_CACERT", ""),
        cert_file=environment.get("ETCDCTL_CERT", ""),
        key_file=environment.get("ETCDCTL_KEY", ""),
        username=username,
        password=password if has_password else environment.get("ETCDCTL_PASSWORD", ""),
        skips_verify=environment.get("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "").lower() in {"1", "t", "true"},
    )
    if not searches_files or access.ca_file or access.cert_file or "ETCDCTL_ENDPOINTS" in environment:
        return access

    installed = [distribution for distribution in map(_resolve_installed, DISTRIBUTIONS) if distribution is not None]
    distribution = await _find_running(installed)
    access = replace(access, addresses=str(_local_address(distribution.port)))
    if distribution is _PLAIN:
        return access

    access = replace(
        access, ca_file=distribution.ca_file, cert_file=distribution.cert_file, key_file=distribution.key_file
    )
    if path := _first_unreadable_file(distribution):
        problem = f"Permission denied: only root can read the certificates of {distribution.name} ({path})."
        return replace(access, problem=f"{problem} Run this with sudo.")
    return access


def _resolve_installed(distribution: Distribution) -> Distribution | None:
    """Resolve a distribution's file names on this host, or return None if it is not installed.

    An unreadable directory is assumed to contain the files.
    """
    prefix, star, suffix = distribution.key_file.partition("*")
    try:
        Path(distribution.ca_file).stat()
        if not star:
            Path(distribution.key_file).stat()
            return distribution
        paths = sorted(str(path) for path in Path(prefix).parent.iterdir() if path.match(distribution.key_file))
    except PermissionError:
        return distribution
    except OSError:
        return None
    # A host may have the certificates of all nodes. Any of them works, but its own is renewed first.
    names = [path.removeprefix(prefix).removesuffix(suffix) for path in paths]
    own = platform.node().partition(".")[0]
    name = min(names, key=lambda name: name.partition(".")[0] != own, default=None)
    if name is None:
        return None
    return distribution._replace(cert_file=distribution.cert_file.replace("*", name), key_file=prefix + name + suffix)


def _first_unreadable_file(distribution: Distribution) -> str:
    """Return the first of the distribution's files that this user cannot read, or "" if there is none."""
    paths = (distribution.ca_file, distribution.cert_file, distribution.key_file)
    return next((path for path in paths if not os.access(path, os.R_OK)), "")


async def _find_running(installed: Sequence[Distribution]) -> Distribution:
    """Determine which of the installed distributions is running.

    Files alone do not show this, because they can be left over from an earlier installation. If no member responds, the
    distribution with the newest certificate is chosen.
    """
    listening = [distribution for distribution in installed if _listening_hosts(distribution.port)]
    readable = [distribution for distribution in listening if not _first_unreadable_file(distribution)]
    causes = await asyncio.gather(
        *(
            _handshake(distribution.port, Tls(distribution.ca_file, distribution.cert_file, distribution.key_file))
            for distribution in readable
        )
    )
    if Cause.NONE in causes:
        return readable[causes.index(Cause.NONE)]

    if installed and _listening_hosts(DEFAULT_PORT):
        is_plain = await _handshake(DEFAULT_PORT, Tls(skips_verify=True)) not in {Cause.NONE, Cause.TIMEOUT}
        if is_plain:
            return _PLAIN

    foreign = [distribution for distribution, cause in zip(readable, causes, strict=True) if cause is Cause.TLS]
    return max(
        listening or installed,
        key=lambda distribution: (distribution not in foreign, _changed_s(distribution)),
        default=_PLAIN,
    )


def _changed_s(distribution: Distribution) -> float:
    try:
        return Path(distribution.cert_file).stat().st_mtime
    except OSError:
        return 0.0


async def _handshake(port: int, tls: Tls) -> Cause:
    """Try a TLS handshake with a local port, and return the failure cause, or `Cause.NONE` on success."""
    # Import lazily, because aiohttp would add 0.2 s to startup.
    from helios_desktop.etcd.live.connector import Connector  # noqa: PLC0415 - see above

    connector = Connector(Endpoint(replace(_local_address(port), scheme="https"), Credentials(), tls))
    try:
        async with asyncio.timeout(_HANDSHAKE_TIMEOUT_S):
            await connector.read_certificate_expiry()
    except TimeoutError:
        return Cause.TIMEOUT
    except CallError as error:
        return error.failure.cause
    return Cause.NONE


def _local_address(port: int) -> Address:
    return Address("http", next(iter(_listening_hosts(port)), _LOOPBACK), port, source="etcd")


def _listening_hosts(port: int) -> list[str]:
    """Return the local addresses listening on a port, loopback first. The list is always empty except on Linux."""
    addresses = [address for address, open_port in _listening_sockets() if open_port == port]
    addresses = [ipaddress.ip_address(_LOOPBACK) if address.is_unspecified else address for address in addresses]
    addresses.sort(key=lambda address: (not address.is_loopback, address.version, address.packed))
    return [str(address) for address in addresses]


def _listening_sockets() -> Iterator[tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, int]]:
    for table in _SOCKET_TABLES:
        with suppress(OSError):
            for host, port in _LISTENING.findall(table.read_text("ascii")):
                # The address is encoded as 32-bit words in host byte order.
                words = (int(host[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(host), 8))
                yield ipaddress.ip_address(b"".join(words)), int(port, 16)
