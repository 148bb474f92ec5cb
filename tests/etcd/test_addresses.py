"""Tests for parsing etcdctl endpoints."""

import pytest

from helios_desktop.core.config.cluster_config import with_tls
from helios_desktop.core.sources.address_parser import parse_address, parse_addresses
from helios_desktop.core.sources.net.address import AddressError
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.etcd.addresses import PORTS, etcd_endpoints
from helios_desktop.etcd.distributions import DISTRIBUTIONS


@pytest.mark.parametrize(
    ("text", "without_files", "with_files"),
    [
        ("https://one:2379/", "etcds://one:2379", "etcds://one:2379"),
        ("one:12379", "etcd://one:12379", "etcds://one:12379"),
        ("http://one:2379", "etcd+http://one:2379", "etcd+http://one:2379"),
        ("unix:/run/etcd.sock", "unix:///run/etcd.sock", "unixs:///run/etcd.sock"),
        ("unixs://localhost:0", "unixs://localhost:0", "unixs://localhost:0"),
        ("wss://one:4001", "wss://one:4001", "wss://one:4001"),
        ("https://one:8443", "https://one:8443", "https://one:8443"),
    ],
)
def test_endpoint_is_etcd_by_its_port_and_can_be_read_back(text: str, without_files: str, with_files: str) -> None:
    address = parse_address(text)
    assert str(address) == without_files
    assert str(*with_tls([address], Tls("ca.crt"))) == with_files
    assert parse_address(without_files) == address


def test_port_of_each_distribution_is_known() -> None:
    assert {distribution.port for distribution in DISTRIBUTIONS} <= PORTS


def test_other_ports_are_etcd_after_a_known_one_or_as_endpoints() -> None:
    assert str(parse_addresses("https://one:2379,https://one:2479")[1]) == "etcds://one:2479"
    addresses = parse_addresses(etcd_endpoints("unix:one.sock, two:1,https://three:1"))
    assert [str(address) for address in addresses] == ["unix://one.sock", "etcd://two:1", "etcds://three:1"]


@pytest.mark.parametrize("text", ["unix://", "unix:///run/", "unix://a\0b", "unix://" + "a" * 200])
def test_invalid_socket_is_refused(text: str) -> None:
    with pytest.raises(AddressError, match="Invalid socket address"):
        parse_address(text)
