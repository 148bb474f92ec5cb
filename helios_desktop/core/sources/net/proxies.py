"""Finds the HTTP proxy for an address in the environment: as etcdctl does for etcd, and as curl does for the rest."""

import os
import re
from contextlib import suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from ipaddress import ip_address, ip_network
from typing import Final

from yarl import URL

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of, status_text

_CURL_VARIABLES: Final = {
    "http": ("http_proxy", "all_proxy", "ALL_PROXY"),  # curl ignores HTTP_PROXY, which a CGI request can set
    "https": ("https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"),
}


@dataclass(frozen=True, slots=True)
class Proxy:
    """A proxy, and the environment variable that names it. The URL can contain a password."""

    variable: str
    url: URL = field(repr=False)

    def failure(self, detail: str, diagnosis: Diagnosis = Diagnosis.NONE) -> Failure:
        """Return a failure of this proxy, which names the variable."""
        return Failure(Cause.PROXY, detail_of(f"{detail}; set by {self.variable}"), diagnosis=diagnosis)

    def refusal(self, status: int) -> Failure:
        """Return the failure for an HTTP status that this proxy has sent."""
        needs_login = status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED
        return self.failure(status_text(status), Diagnosis.PROXY_NEEDS_LOGIN if needs_login else Diagnosis.NONE)


def proxy_of(address: Address) -> Proxy | None:
    """Return the proxy for `address`, None if it is connected to directly; this machine always is.

    Raises `CallError` if the URL is invalid, or the proxy is of a kind that is not supported.
    """
    if address.is_loopback or address.is_ssh:
        return None
    if address.source == "etcd":
        # gRPC reads these variables with and without TLS.
        variable, text = _first_set("HTTPS_PROXY", "https_proxy")
        is_bypassed = _does_etcdctl_bypass(address)
    else:
        variable, text = _first_set(*_CURL_VARIABLES[address.scheme])
        is_bypassed = _does_curl_bypass(address)
    if not text or is_bypassed:
        return None
    if re.search(r"[/?#].*@", text.split("://", 1)[-1]):
        # A part of the login would be taken for the host, and so be sent to DNS and shown in errors.
        raise CallError(Proxy(variable, URL()).failure("invalid URL: percent-encode / ? # in its login"))
    with suppress(ValueError):
        url = URL(text if "://" in text else f"http://{text}")
        if url.scheme in {"http", "https"} and url.host:
            return Proxy(variable, url)
    raise CallError(Proxy(variable, URL()).failure("only http:// and https:// proxies are supported"))


def through(proxy: Proxy | None) -> str:
    """Return the end of a detail if either the server or this proxy can be at fault; "" without a proxy."""
    return "" if proxy is None else f", through the proxy in {proxy.variable}"


def _first_set(*variables: str) -> tuple[str, str]:
    return next(((name, os.environ[name]) for name in variables if os.environ.get(name)), ("", ""))


def _does_curl_bypass(address: Address) -> bool:
    """Entries have no port, dots around them are ignored, and `*` counts only as the whole value."""
    _variable, text = _first_set("no_proxy", "NO_PROXY")
    host = address.server_name.rstrip(".")
    return text == "*" or any(_matches(host, entry.strip(".")) for entry in re.split(r"[\s,]+", text))


def _does_etcdctl_bypass(address: Address) -> bool:
    """Entries can have a port, and `.domain` and `*.domain` match only subdomains."""
    _variable, text = _first_set("NO_PROXY", "no_proxy")
    entries = [entry.strip().removesuffix(f":{address.port}") for entry in text.split(",")]
    return "*" in entries or any(_matches(address.server_name, entry.replace("*.", ".", 1)) for entry in entries)


def _matches(host: str, entry: str) -> bool:
    """Return whether an entry is the host, its domain or its network."""
    try:
        ip = ip_address(host)
    except ValueError:
        host, entry = host.lower(), entry.lower()
        return bool(entry) and (host == entry or host.endswith(f".{entry.removeprefix('.')}"))
    with suppress(ValueError):
        return ip in ip_network(entry.strip("[]"), strict=False)
    return False
