"""Connection types offered by the Connect dialog, with their form fields and address handling."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.sources.address_parser import (
    LinkError,
    parse_address,
    parse_addresses,
    parse_link,
    split_addresses,
)
from helios_desktop.core.sources.net.address import Address, AddressError

FILES: Final = ("ca_file", "cert_file", "key_file")
LOGIN: Final = ("username", "password")
VERIFICATION: Final = ("server_name", "skips_verify")


@dataclass(frozen=True)
class ConnectionType:
    """A connection type that the user can select in the Connect dialog.

    Attributes:
        title: The text of the radio button.
        subtitle: The note below the radio button.
        label: The label of the address field.
        example: The placeholder in the address field.
        hint: The help below the address field.
        rows: The names of the `ConnectForm` rows that follow the address field.
        more_title: The title of the expandable section containing `more_rows`.
        more_rows: The names of the rows for advanced settings.
        has: Returns whether an address belongs to this type.
        qualify: Adds this type's scheme to an address.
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
        """Split the input into addresses, adding this type's scheme where needed.

        The addresses are not validated. Empty input returns `("",)`.
        """
        parts = _parts(text)
        with suppress(AddressError):
            if all(map(self.has, parse_addresses("\n".join(parts)))):
                return parts
        return tuple(map(self.qualify, parts)) or ("",)


def _as_gateway(text: str) -> str:
    """Force an address to be parsed as a Helios gateway by giving it a ws:// or wss:// scheme if necessary.

    For example, `host:2379` would otherwise be taken for an etcd member because of its port.
    """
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
CONNECTION_TYPES: Final = [GATEWAY]
"""Registry of connection types. Plugins append their own."""


def connection_type_of(addresses: Sequence[Address]) -> ConnectionType:
    """Return the connection type for the given addresses, defaulting to `GATEWAY`.

    If several types match, the last one in `CONNECTION_TYPES` wins.
    """
    return next((choice for choice in reversed(CONNECTION_TYPES) if any(map(choice.has, addresses))), GATEWAY)


def guess_connection_type(text: str, chosen: ConnectionType) -> ConnectionType:
    """Infer the connection type from the first address in `text`.

    Return `chosen` if the address is ambiguous or invalid.
    """
    first = next(iter(_parts(text)), "")
    try:
        found = connection_type_of([parse_address(first)])
    except AddressError:
        return chosen
    if found is not GATEWAY or text.lstrip().lower().startswith(("ws://", "wss://", "helios://")):
        return found
    return chosen


def _parts(text: str) -> tuple[str, ...]:
    """Split the input into addresses, or extract the address if the input is a `helios://` link."""
    with suppress(LinkError):
        return (parse_link(text),)
    return split_addresses(text)
