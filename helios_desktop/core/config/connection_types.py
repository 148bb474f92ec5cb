"""What the Connect dialog can connect to: the fields of each choice, and how it reads addresses."""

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
from helios_desktop.core.sources.net.address import Address, AddressError

FILES: Final = ("ca_file", "cert_file", "key_file")
LOGIN: Final = ("username", "password")
VERIFICATION: Final = ("server_name", "skips_verify")


@dataclass(frozen=True)
class ConnectionType:
    """One kind of cluster in the Connect dialog, and how to reach it.

    Attributes:
        title: The text of the radio button.
        subtitle: The note below the radio button.
        label: The label of the address field.
        example: The placeholder in the address field.
        hint: The help below the address field.
        rows: The names of the rows of `ConnectForm` that follow the address field.
        more_title: The title that expands `more_rows`.
        more_rows: The names of the rows for advanced settings.
        has: Returns whether an address is of this kind.
        qualify: Returns an address with the scheme that makes it one of this kind.
    """

    title: str
    subtitle: str
    label: str
    example: str
    hint: str
    rows: tuple[str, ...]
    more_title: str
    more_rows: tuple[str, ...]
    has: Callable[[Address], bool]
    qualify: Callable[[str], str]

    def read(self, text: str) -> tuple[str, ...]:
        """Split a text into addresses, with this kind's scheme added if needed.

        The addresses are not validated. An empty text returns `("",)`.
        """
        parts = _parts(text)
        with suppress(AddressError):
            if all(map(self.has, parse_addresses("\n".join(parts)))):
                return parts
        return tuple(map(self.qualify, parts)) or ("",)


def _as_gateway(text: str) -> str:
    """On a port of another source, a gateway needs ws:// or wss://."""
    with suppress(AddressError):
        address = parse_address(text)
        if not address.is_helios and ("://" not in text or text.lower().startswith("http")):
            is_plain = address.is_plain or (address.is_loopback and not address.is_encrypted)
            return f"{'ws' if is_plain else 'wss'}://{address.name}"
    return text


GATEWAY: Final = ConnectionType(
    title="Helios gateway",
    subtitle="Address and login",
    label="Addresses",
    example="https://gateway.example.com:8443",
    hint="One per line: each node's gateway, or a recorder.",
    rows=(*LOGIN, "name"),
    more_title="Token, certificates, label",
    more_rows=("token", *FILES, *VERIFICATION),
    has=lambda address: address.is_helios,
    qualify=_as_gateway,
)
CHOICES: Final = [GATEWAY]
"""Plugins add their own choices to these."""


def choice_of(addresses: Sequence[Address]) -> ConnectionType:
    """Return the kind of cluster that the Connect dialog selects for these addresses; `GATEWAY` if none matches.

    If the addresses are of several kinds, the last kind in `CHOICES` is returned.
    """
    return next((choice for choice in reversed(CHOICES) if any(map(choice.has, addresses))), GATEWAY)


def guess_choice(text: str, chosen: ConnectionType) -> ConnectionType:
    """Return the choice that the first address in `text` implies; the user's `chosen` if it is ambiguous or invalid."""
    first = next(iter(_parts(text)), "")
    try:
        found = choice_of([parse_address(first)])
    except AddressError:
        return chosen
    if found is not GATEWAY or text.lstrip().lower().startswith(("ws://", "wss://", "helios://")):
        return found
    return chosen


def _parts(text: str) -> tuple[str, ...]:
    """Split a text into addresses. It can also be a link."""
    with suppress(LinkError):
        return (address_in(text),)
    return split_addresses(text)
