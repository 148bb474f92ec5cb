"""Select an HTTP proxy from environment variables.

Selection follows curl's rules by default. A data source plugin can register its own rules for its addresses.
"""

import os
import re
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from ipaddress import ip_address, ip_network
from typing import TYPE_CHECKING, Final

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import Address, is_ip
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of, status_text

if TYPE_CHECKING:
    from yarl import URL

FindProxy = Callable[[Address], tuple[str, str]]
"""Function that selects the proxy environment variable for an address.

Returns the variable's name and value, or ("", "") for a direct connection.
"""
PROXY_FINDERS: Final[dict[str, FindProxy]] = {}
"""Proxy selection functions that data sources have registered in place of curl's rules, keyed by source name."""
_CURL_VARIABLES: Final = {
    "http": ("http_proxy", "all_proxy", "ALL_PROXY"),  # curl ignores HTTP_PROXY, which a CGI request can set
    "https": ("https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"),
}


@dataclass(frozen=True, slots=True)
class Proxy:
    """A proxy URL and the environment variable it came from. The URL may contain a password."""

    variable: str
    url: URL = field(repr=False)

    def failure(self, detail: str, diagnosis: Diagnosis = Diagnosis.NONE) -> Failure:
        """Return a connection failure attributed to this proxy.

        Args:
            detail: Error description, without secrets. The name of the proxy's environment variable is appended.
            diagnosis: A refinement of the cause, if any.
        """
        return Failure(Cause.PROXY, detail_of(f"{detail}; set by {self.variable}"), diagnosis=diagnosis)

    def refusal(self, status: int) -> Failure:
        """Convert an HTTP error status from this proxy to a `Failure`."""
        needs_login = status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED
        return self.failure(status_text(status), Diagnosis.PROXY_NEEDS_LOGIN if needs_login else Diagnosis.NONE)


def proxy_of(address: Address) -> Proxy | None:
    """Return the proxy for `address`, or None for a direct connection. Loopback addresses are never proxied.

    Raises `CallError` if the proxy URL is invalid or has an unsupported scheme.
    """
    if address.is_loopback:
        return None
    variable, text = PROXY_FINDERS.get(address.source, _find_as_curl)(address)
    if not text:
        return None
    from yarl import URL  # noqa: PLC0415 - keeps startup fast

    if re.search(r"[/?#].*@", text.split("://", 1)[-1]):
        # Part of the credentials would be parsed as the host, leaking it to DNS and error messages.
        raise CallError(Proxy(variable, URL()).failure("invalid URL: percent-encode / ? # in its login"))
    with suppress(ValueError):
        url = URL(text if "://" in text else f"http://{text}")
        if url.scheme in {"http", "https"} and url.host:
            return Proxy(variable, url)
    raise CallError(Proxy(variable, URL()).failure("only http:// and https:// proxies are supported"))


def proxy_suffix(proxy: Proxy | None) -> str:
    """Return a failure detail suffix such as ", through the proxy in https_proxy", or "" without a proxy."""
    return "" if proxy is None else f", through the proxy in {proxy.variable}"


def first_set(*variables: str) -> tuple[str, str]:
    """Return the name and value of the first non-empty environment variable in `variables`, or ("", "")."""
    return next(((name, os.environ[name]) for name in variables if os.environ.get(name)), ("", ""))


def _find_as_curl(address: Address) -> tuple[str, str]:
    """Return the name and value of the proxy variable that curl would use, or ("", "") for a direct connection.

    Hosts listed in `no_proxy` bypass the proxy. Its entries cannot specify a port, and their leading and trailing dots
    are ignored. `*` matches all hosts, but only if it is the variable's entire value.
    """
    _variable, text = first_set("no_proxy", "NO_PROXY")
    host = address.server_name.rstrip(".")
    is_bypassed = text == "*" or any(matches(host, entry.strip(".")) for entry in re.split(r"[\s,]+", text))
    return ("", "") if is_bypassed else first_set(*_CURL_VARIABLES[address.scheme])


def matches(host: str, entry: str) -> bool:
    """Return whether a `no_proxy` entry matches `host`.

    The entry can be the host itself, a parent domain, or a CIDR network that contains the host.
    """
    if not is_ip(host):
        host = host.lower()
        entry = entry.lower()
        return bool(entry) and (host == entry or host.endswith(f".{entry.removeprefix('.')}"))
    with suppress(ValueError):
        return ip_address(host) in ip_network(entry.strip("[]"), strict=False)
    return False
