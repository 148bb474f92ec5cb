"""Finds the HTTP proxy for an address in the environment: as curl does, unless its source has other rules."""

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
"""Returns the name and the value of the variable with the proxy for an address; ("", "") for none."""
PROXY_FINDERS: Final[dict[str, FindProxy]] = {}
"""This maps the name of each source to its `Source.find_proxy`."""
_CURL_VARIABLES: Final = {
    "http": ("http_proxy", "all_proxy", "ALL_PROXY"),  # curl ignores HTTP_PROXY, which a CGI request can set
    "https": ("https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"),
}


@dataclass(frozen=True, slots=True)
class Proxy:
    """A proxy, and the environment variable that names it. The URL can contain a password."""

    variable: str
    url: "URL" = field(repr=False)

    def failure(self, detail: str, diagnosis: Diagnosis = Diagnosis.NONE) -> Failure:
        """Return a `Cause.PROXY` failure.

        Args:
            detail: What went wrong, without secrets. The name of the proxy's environment variable is appended.
            diagnosis: A refinement of the cause, if any.
        """
        return Failure(Cause.PROXY, detail_of(f"{detail}; set by {self.variable}"), diagnosis=diagnosis)

    def refusal(self, status: int) -> Failure:
        """Return the failure for an HTTP status that this proxy has sent."""
        needs_login = status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED
        return self.failure(status_text(status), Diagnosis.PROXY_NEEDS_LOGIN if needs_login else Diagnosis.NONE)


def proxy_of(address: Address) -> Proxy | None:
    """Return the proxy for `address`, None if it is connected to directly; this machine always is.

    Raises `CallError` if the URL is invalid, or the proxy is of a kind that is not supported.
    """
    if address.is_loopback:
        return None
    variable, text = PROXY_FINDERS.get(address.source, _find_as_curl)(address)
    if not text:
        return None
    from yarl import URL  # noqa: PLC0415 - it would delay each start

    if re.search(r"[/?#].*@", text.split("://", 1)[-1]):
        # A part of the login would be taken for the host, and so be sent to DNS and shown in errors.
        raise CallError(Proxy(variable, URL()).failure("invalid URL: percent-encode / ? # in its login"))
    with suppress(ValueError):
        url = URL(text if "://" in text else f"http://{text}")
        if url.scheme in {"http", "https"} and url.host:
            return Proxy(variable, url)
    raise CallError(Proxy(variable, URL()).failure("only http:// and https:// proxies are supported"))


def through(proxy: Proxy | None) -> str:
    """Return a suffix for a failure's detail, like ", through the proxy in https_proxy"; "" without a proxy."""
    return "" if proxy is None else f", through the proxy in {proxy.variable}"


def first_set(*variables: str) -> tuple[str, str]:
    """Return the name and the value of the first of these environment variables that is set; otherwise ("", "")."""
    return next(((name, os.environ[name]) for name in variables if os.environ.get(name)), ("", ""))


def _find_as_curl(address: Address) -> tuple[str, str]:
    """In no_proxy, entries have no port, dots around them are ignored, and `*` counts only as the whole value."""
    _variable, text = first_set("no_proxy", "NO_PROXY")
    host = address.server_name.rstrip(".")
    is_bypassed = text == "*" or any(matches(host, entry.strip(".")) for entry in re.split(r"[\s,]+", text))
    return ("", "") if is_bypassed else first_set(*_CURL_VARIABLES[address.scheme])


def matches(host: str, entry: str) -> bool:
    """Return whether an entry of `no_proxy` is the host itself, a parent domain, or a CIDR network that contains it."""
    if not is_ip(host):
        host = host.lower()
        entry = entry.lower()
        return bool(entry) and (host == entry or host.endswith(f".{entry.removeprefix('.')}"))
    with suppress(ValueError):
        return ip_address(host) in ip_network(entry.strip("[]"), strict=False)
    return False
