"""The choice decides what an address means, and an address that is clear selects its choice."""

import pytest

from helios_desktop.core.config.connection_types import GATEWAY, ConnectionType, choice_of, guess_choice
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.etcd.connection_types import ETCD


@pytest.mark.parametrize(
    ("text", "chosen", "expected"),
    [
        ("ssh://cp1", GATEWAY, ETCD),
        ("https://one:2379,https://two:2379", GATEWAY, ETCD),
        ("unix:///run/etcd.sock", GATEWAY, ETCD),
        ("helios://one:8443", ETCD, GATEWAY),
        ("https://one:8443", ETCD, ETCD),
        ("https://me:pw@one", GATEWAY, GATEWAY),
    ],
)
def test_an_address_selects_its_choice(text: str, chosen: ConnectionType, expected: ConnectionType) -> None:
    assert guess_choice(text, chosen) is expected


@pytest.mark.parametrize(
    ("choice", "text", "saved"),
    [
        (GATEWAY, "helios://one:8443", ("one:8443",)),
        (GATEWAY, "https://one:2379 localhost:2379", ("wss://one:2379", "ws://localhost:2379")),
        (ETCD, "https://one:2379", ("https://one:2379",)),
        (ETCD, "https://one:8443, two", ("etcds://one:8443", "etcd://two")),
        (ETCD, "ssh://ada@cp1,cp2", ("ssh://ada@cp1", "cp2")),
    ],
)
def test_saved_addresses_are_read_back_as_the_same_choice(
    choice: ConnectionType, text: str, saved: tuple[str, ...]
) -> None:
    assert choice.read(text) == saved
    assert choice_of(parse_addresses("\n".join(saved))) is choice
