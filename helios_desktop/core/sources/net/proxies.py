"""Finds the HTTP proxy for an address in the environment."""

import re
from ipaddress import ip_address, ip_network
from typing import Final
from urllib.request import getproxies_environment

from yarl import URL

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import CallError, Failure

_SCHEMES: Final = frozenset({"http", "https"})


def proxy_of(address: Address) -> URL | None:
    """Return the proxy for `address`, None if it is connected to directly; this machine always is.

    `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` count, in lower case too. The URL can contain a password.
    Raises `CallError` if the proxy is of a kind that is not supported.
    """
    proxies = getproxies_environment()
    text = proxies.get(address.scheme) or proxies.get("all")
    if not text or address.is_loopback or _bypasses_proxy(address, proxies.get("no", "")):
        return None
    try:
        proxy = URL(text if "://" in text else f"http://{text}")
        is_usable = proxy.scheme in _SCHEMES and bool(proxy.host)
    except ValueError:
        is_usable = False
    if not is_usable:
        raise CallError(Failure(Cause.PROXY, "only http:// and https:// proxies are supported"))
    return proxy


def _bypasses_proxy(address: Address, no_proxy: str) -> bool:
    """Return whether `NO_PROXY` lists the host, its domain or its network, or is `*`."""
    host = address.server_name.rstrip(".").lower()
    for entry in re.split(r"[\s,]+", no_proxy.lower()):
        name = entry.removesuffix(f":{address.port}").removeprefix("*").strip(".")
        if entry == "*" or (name and f".{host}".endswith(f".{name}")):
            return True
        try:
            if ip_address(host) in ip_network(name.strip("[]"), strict=False):
                return True
        except ValueError:
            continue
    return False
