"""What the Connect dialog can connect to: the fields of each choice, and how it reads addresses. Without Qt."""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.sources.address_parser import (
    LinkError,
    address_in,
    parse_address,
    parse_addresses,
    split_addresses,
)
from helios_desktop.core.sources.net.address import Address, AddressError, etcd_endpoints

FILES: Final = ("ca_file", "cert_file", "key_file")
_LOGIN: Final = ("username", "password")
_VERIFICATION: Final = ("server_name", "skips_verify")
_SSH_COMMAND: Final = re.compile(r"\A\s*ssh +")


@dataclass(frozen=True)
class DialogChoice:
    """A button at the top of the dialog."""

    title: str
    subtitle: str


@dataclass(frozen=True)
class ConnectChoice(DialogChoice):
    """One kind of cluster, and the way to it.

    label, example, hint: before, in and below the field for the addresses
    rows:                 the names of the rows of `ConnectForm` that follow it
    more_title:           opens `more_rows`
    has:                  whether an address is of this kind
    qualify:              returns an address with the scheme that makes it one of this kind
    """

    label: str
    example: str
    hint: str
    rows: tuple[str, ...]
    more_title: str
    more_rows: tuple[str, ...]
    has: Callable[[Address], bool]
    qualify: Callable[[str], str]

    def read(self, text: str) -> tuple[str, ...]:
        """Return the addresses in a text, so that they are of this kind also when saved. They are not checked."""
        parts = _parts(text)
        with suppress(AddressError):
            if all(map(self.has, parse_addresses("\n".join(parts)))):
                return parts
        return tuple(map(self.qualify, parts)) or ("",)


def _as_gateway(text: str) -> str:
    """On a port of etcd, a gateway needs ws:// or wss://."""
    with suppress(AddressError):
        address = parse_address(text)
        if address.source and ("://" not in text or text.lower().startswith("http")):
            is_plain = address.is_plain or (address.is_loopback and not address.is_encrypted)
            return f"{'ws' if is_plain else 'wss'}://{address.name}"
    return text


GATEWAY: Final = ConnectChoice(
    "Helios gateway",
    "Address and login",
    "Addresses",
    "https://gateway.example.com:8443",
    "One per line: each node's gateway, or a recorder.",
    (*_LOGIN, "name"),
    "Token, certificates, label",
    ("token", *FILES, *_VERIFICATION),
    has=lambda address: not address.source,
    qualify=_as_gateway,
)
ETCD: Final = ConnectChoice(
    "etcd",
    "Endpoints and certificates",
    "Endpoints",
    "https://10.0.0.1:2379",
    "One is enough. The other members are found and saved.",
    (*FILES, "name"),
    "Username, password, TLS server name",
    (*_LOGIN, *_VERIFICATION, "metrics_port"),
    has=lambda address: bool(address.source) and not address.is_ssh,
    qualify=etcd_endpoints,
)
SSH: Final = ConnectChoice(
    "etcd over SSH",
    "SSH login only",
    "Hosts",
    "ubuntu@cp-1.example.com",
    "One per line, as for ssh. Your SSH config and agent are used.",
    ("jump_host", "certificates", *FILES, "name"),
    "etcd user, TLS server name, metrics port",
    (*_LOGIN, *_VERIFICATION, "metrics_port"),
    has=lambda address: address.is_ssh,
    qualify=lambda text: text if "://" in text else f"ssh://{text}",
)
CHOICES: Final = (GATEWAY, ETCD, SSH)
LOGS: Final = DialogChoice("Log files", "For a past etcd incident")
"""This choice has no addresses, so `LogFiles` replaces the form."""


def choice_of(addresses: Sequence[Address]) -> ConnectChoice:
    """Return the choice for at least one address. If they are mixed, the last in `CHOICES` counts."""
    return next(choice for choice in reversed(CHOICES) if any(map(choice.has, addresses)))


def guess_choice(text: str, chosen: ConnectChoice) -> ConnectChoice:
    """Return the choice that a text shows; `chosen`, which is the user's, if it fits that as well."""
    first = next(iter(_parts(text)), "")
    if _SSH_COMMAND.match(text) or ("@" in first and "://" not in first):
        return SSH
    try:
        found = choice_of([parse_address(first)])
    except AddressError:
        return chosen
    if found is not GATEWAY or text.lstrip().lower().startswith(("ws://", "wss://", "helios://")):
        return found
    return GATEWAY if chosen is SSH and "://" in first else chosen


def _parts(text: str) -> tuple[str, ...]:
    """Split a text into addresses. It can also be a link, or be copied with the `ssh` before it."""
    with suppress(LinkError):
        return (address_in(text),)
    return split_addresses(_SSH_COMMAND.sub("", text))
