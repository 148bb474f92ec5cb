"""Parsing of gateway addresses."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.sources.address_parser import parse_address, parse_addresses
from helios_desktop.core.sources.helios.rest import socket_url
from helios_desktop.core.sources.net.address import Address, AddressError, short_name


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("http://localhost:8080", Address("http", "localhost", 8080)),
        ("ws://localhost:8080/ws/cluster", Address("http", "localhost", 8080)),
        ("wss://raft.example.com", Address("https", "raft.example.com", 443)),
        ("HTTPS://Raft.Example.com:8443/", Address("https", "raft.example.com", 8443)),
        ("https://example.com/helios/ws/cluster/", Address("https", "example.com", 443, "/helios")),
        ("https://example.com/helios/", Address("https", "example.com", 443, "/helios")),
        ("localhost:8080", Address("http", "localhost", 8080)),
        ("127.0.0.1:8080", Address("http", "127.0.0.1", 8080)),
        ("raft.example.com:8443", Address("https", "raft.example.com", 8443)),
        ("::1", Address("http", "::1", 80)),
        ("[::1]:8080", Address("http", "::1", 8080)),
        ("  10.0.0.7:8443\n", Address("https", "10.0.0.7", 8443)),
        ('"https://raft.example.com:8443"', Address("https", "raft.example.com", 8443)),
        ("<https://raft.example.com:8443/>", Address("https", "raft.example.com", 8443)),
        ("https://example.com/helios/api/v1/auth/login", Address("https", "example.com", 443, "/helios")),
        ("localhost:8080/api/auth/login/", Address("http", "localhost", 8080)),
        ("localhost:8080/admin/cluster/uptime/history", Address("http", "localhost", 8080)),
        ("https://example.com/admin", Address("https", "example.com", 443, "/admin")),
        ("[fe80::1%eth0]:8080", Address("https", "fe80::1%eth0", 8080)),
        ("fe80::1%eth0", Address("https", "fe80::1%eth0", 443)),
        ("fe80::1%eth0:8080", Address("https", "fe80::1%eth0", 8080)),
        ("http://[FE80::1%25eth0]:8080", Address("http", "fe80::1%eth0", 8080)),
    ],
)
def test_common_address_formats_are_parsed(text: str, address: Address) -> None:
    assert parse_address(text) == address


@pytest.mark.parametrize(
    "text",
    ["", "   ", "http://", "ftp://example.com", "http://example.com:99999", "localhost:0", "a b:80", "http://[::1",
     "http://exa<mple:80", "localhost:8080/?node=node1", "localhost:80/#x", "http://[fe80::zz]:80",
     "[fe80::1%]:80", "[fe80::1%a%b]:80", "[fe80::1%\x1b[1m]:80", "localhost:-1"],
)  # fmt: skip
def test_invalid_addresses_are_rejected(text: str) -> None:
    with pytest.raises(AddressError, match=r"\w.*\."):
        parse_address(text)


@pytest.mark.parametrize(
    "text",
    [
        "http://admin:hunter2@example.com",
        "admin:hunter2@example.com:8080",
        "http://hunter2@example.com",
        "ws://localhost:8080/ws/cluster?token=hunter2",
        "localhost:8080?a=b&TOKEN=hunter2",
        "http://localhost#access_token=hunter2",
    ],
)
def test_secret_in_address_is_rejected_and_not_echoed(text: str) -> None:
    with pytest.raises(AddressError, match="must not contain") as refusal:
        parse_address(text)
    assert "hunter2" not in str(refusal.value)


@pytest.mark.parametrize(
    ("host", "is_loopback"),
    [
        ("localhost", True),
        ("LOCALHOST.", True),
        ("node1.localhost", True),
        ("127.3.2.1", True),
        ("::1", True),
        ("::ffff:127.0.0.1", True),
        ("localhost.example.com", False),
        ("127.0.0.1.example.com", False),
        ("10.0.0.1", False),
        ("::ffff:10.0.0.1", False),
        ("0.0.0.0", False),
    ],
)
def test_loopback_addresses_are_recognised(host: str, is_loopback: bool) -> None:
    assert Address("http", host, 80).is_loopback is is_loopback


def test_urls_contain_path_node_and_resume_position() -> None:
    address = Address("https", "::1", 8443, "/helios")
    assert address.http_url("/api/auth/login") == "https://[::1]:8443/helios/api/auth/login"
    assert socket_url(address, None) == "wss://[::1]:8443/helios/ws/cluster"
    assert socket_url(address, "node 1&token=x") == "wss://[::1]:8443/helios/ws/cluster?node=node%201%26token%3Dx"
    assert socket_url(address, None, "a1:42") == "wss://[::1]:8443/helios/ws/cluster?since=a1%3A42"
    assert socket_url(address, "n&1", "a1:42") == "wss://[::1]:8443/helios/ws/cluster?node=n%261&since=a1%3A42"


@pytest.mark.slow
@given(st.text(max_size=60))
def test_any_text_is_an_address_or_raises_address_error(text: str) -> None:
    try:
        address = parse_address(text)
    except AddressError:
        return
    assert parse_address(str(address)) == address


# Several


@pytest.mark.parametrize(
    "text",
    [
        "a:1,b:2,c:3",
        " a:1 b:2\tc:3 ",
        "a:1\nb:2\r\nc:3\n",
        "a:1, b:2 ,\n\n,c:3,",
        "https://a:1 wss://b:2/ws/cluster c:3",
    ],
)
def test_gateways_are_separated_by_commas_spaces_or_lines(text: str) -> None:
    assert parse_addresses(text) == tuple(Address("https", host, port) for host, port in (("a", 1), ("b", 2), ("c", 3)))


def test_error_for_a_single_address_has_no_number() -> None:
    assert parse_addresses(" localhost:8080,\n") == (Address("http", "localhost", 8080),)
    for text, pattern in (
        ("", "^The address is empty"),
        (" ,\n", "^The address is empty"),
        ("ftp://a", "^Unsupported scheme “ftp”"),
        ("s://a", "^Unsupported scheme “s”"),
    ):
        with pytest.raises(AddressError, match=pattern):
            parse_addresses(text)


def test_error_for_several_addresses_contains_the_number() -> None:
    with pytest.raises(AddressError, match=r"^Address 2: An address must not contain a user") as refusal:
        parse_addresses("a:1\nhttps://me:hunter2@b:2\nc:3")
    assert "hunter2" not in str(refusal.value)


@pytest.mark.parametrize("twin", ["a:1", "http://a:1", "wss://A:1/ws/cluster"])
def test_duplicate_gateways_are_rejected(twin: str) -> None:
    with pytest.raises(AddressError, match=r"^Address 3 is the same server as address 2: .*\.$"):
        parse_addresses(f"b:2, https://a:1, {twin}")


def test_gateways_behind_one_proxy_differ_by_path_prefix() -> None:
    first, second = parse_addresses("https://proxy/node1 https://proxy/node2/ws/cluster")
    assert first.name == "proxy:443/node1"
    assert second.name == "proxy:443/node2"


@pytest.mark.parametrize(("text", "name"), [("a:1", "a:1"), ("a:1 b:2", "a:1 + 1"), ("[::1]:5 b:2 c:3", "[::1]:5 + 2")])
def test_several_gateways_have_a_short_name(text: str, name: str) -> None:
    assert short_name(parse_addresses(text)) == name


@given(st.text(alphabet="ab:1,/ \n@?.", max_size=40))
def test_any_text_is_unique_addresses_or_raises_address_error(text: str) -> None:
    try:
        addresses = parse_addresses(text)
    except AddressError:
        return
    assert addresses
    assert len({address.name for address in addresses}) == len(addresses)
    assert parse_addresses(" ".join(str(address) for address in addresses)) == addresses


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("localhost: 8080", "port is missing"),
        ("etcd://db: 2379", "port is missing"),
        ("[::1]: 8080", "port is missing"),
        ("localhost 8080", "port needs its host"),
        ("https://gw 8443/helios", "port needs its host"),
        ("gw:8080,8081", "port needs its host"),
        ("etcd://db 2379", "port needs its host"),
        ("localhost :8080", "Invalid address"),
        ("http: //gw:8080", "scheme is incomplete"),
        ("https//gw:8443", "scheme is incomplete"),
        ("10.0.0. 1:8080", "Invalid IP address"),
        ("192.168.1:8080", "Invalid IP address"),
        ("010.0.0.1:8080", "Invalid IP address"),
    ],
)
def test_typo_does_not_name_another_server(text: str, cause: str) -> None:
    with pytest.raises(AddressError, match=cause):
        parse_addresses(text)
