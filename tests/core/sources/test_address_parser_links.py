"""Links can specify a gateway address and nothing else."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.sources.address_parser import LinkError, is_link, parse_address, parse_link


@pytest.mark.parametrize(
    ("link", "address"),
    [
        ("helios://gw1.example:8443", "gw1.example:8443"),
        ("HELIOS://Gw1.Example:8443/", "gw1.example:8443"),
        ("helios://[::1]:8080", "[::1]:8080"),
        ("helios://10.0.0.7:80", "10.0.0.7:80"),
    ],
)
def test_link_contains_an_address(link: str, address: str) -> None:
    assert parse_link(link) == address


@pytest.mark.parametrize(
    "link",
    [
        "helios://",
        "helios:gw:8443",
        "helios://gw",
        "helios://gw:0",
        "helios://gw:99999",
        "helios://ada:s3cret@gw:8443",
        "helios://gw:8443?token=s3cret",
        "helios://gw:8443/ws/cluster",
        "helios://gw:8443#s3cret",
        "helios://gw:8443,evil:8443",
        "helios://gw:8443 --allow-plain-text",
        "helios://gw:8443\n--allow-plain-text",
        "helios://gаteway:8443",  # with a Cyrillic letter
        "helios://%67w:8443",
        "helios://[::1%25eth0]:8443",
        "helios://https://gw:8443",
        "helios://ssh://cp1:22",
        "helios:ssh://cp1:22",
        "helios://gw:8443,ssh://cp1:22",
    ],
)
def test_invalid_links_are_rejected_without_repeating_them(link: str) -> None:
    assert is_link(link)
    with pytest.raises(LinkError, match="Invalid link") as raised:
        parse_link(link)
    assert "s3cret" not in str(raised.value)


@given(st.text().map("helios://".__add__))
def test_any_link_is_a_plain_address_or_rejected(link: str) -> None:
    try:
        address = parse_link(link)
    except LinkError:
        return
    assert parse_address(address).path == ""
    assert not set(address) & set("@/?# ,%\\")
