"""Parsing of `ssh://` addresses."""

from dataclasses import replace

import pytest

from helios_desktop.core.config.cluster_config import with_tls
from helios_desktop.core.sources.address_parser import parse_address, parse_addresses
from helios_desktop.core.sources.net.address import Address, AddressError
from helios_desktop.core.sources.net.tls import Tls


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("ssh://Prod_CP1", Address("ssh", "Prod_CP1", 0, "", "etcd")),
        ("SSH://admin@cp1:2222/", Address("ssh", "cp1", 2222, "", "etcd", "admin")),
        ("ssh://a.b@example.com@[fd00::1]", Address("ssh", "fd00::1", 0, "", "etcd", "a.b@example.com")),
        ("ssh://admin@cp1/[fd00::2]:2379", Address("ssh", "cp1", 0, "/[fd00::2]:2379", "etcd", "admin")),
    ],
)
def test_ssh_address_is_parsed_and_survives_a_round_trip(text: str, address: Address) -> None:
    assert parse_address(text) == address
    assert parse_addresses(str(address)) == (address,)
    assert address.is_encrypted
    assert with_tls([address], Tls("ca.crt")) == (address,)


def test_user_and_port_of_the_first_host_apply_to_those_without_a_scheme() -> None:
    addresses = parse_addresses("ssh://admin@cp1:2222,cp2,root@cp3:22,ssh://cp4")
    texts = [str(address) for address in addresses]
    assert texts == ["ssh://admin@cp1:2222", "ssh://admin@cp2:2222", "ssh://root@cp3:22", "ssh://cp4"]
    assert parse_addresses(",".join(texts)) == addresses


def test_password_is_refused_and_not_repeated() -> None:
    with pytest.raises(AddressError, match="must not contain a password") as raised:
        parse_addresses("ssh://admin:hunter/2@cp1")
    assert "hunter" not in str(raised.value)


@pytest.mark.parametrize(
    "location",
    ["", "-oProxyCommand=x", "-l@cp1", "a$(id)", "a`id`", "a;b", "a%h", "$(id)@cp1", "cp1:0", "cp1:65536", "cp1:x",
     "[fe80::1%$(id)]", "cp1/etcd", "cp1/a$(id):2379", "cp1/-a:2379", "cp1?x=1", "cp\N{CYRILLIC SMALL LETTER A}"],
)  # fmt: skip
def test_nothing_can_be_an_option_or_reach_a_shell(location: str) -> None:
    with pytest.raises(AddressError, match="not an SSH address"):
        parse_address(f"ssh://{location}")


def test_derived_address_is_checked_too() -> None:
    with pytest.raises(AddressError):
        replace(parse_address("ssh://cp1"), path="/a$(id):2379")
