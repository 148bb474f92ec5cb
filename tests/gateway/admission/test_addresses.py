"""Client address classification."""

import pytest

from helios_gateway.admission.addresses import is_loopback


@pytest.mark.parametrize(
    ("host", "is_here"),
    [
        ("localhost", True),
        ("127.0.0.1", True),
        ("127.8.8.8", True),
        ("::1", True),
        ("::ffff:127.0.0.1", True),
        ("::ffff:192.0.2.1", False),
        ("192.0.2.1", False),
        ("fe80::1", False),
        ("localhost.example", False),
        ("", False),
    ],
)
def test_all_loopback_addresses_are_recognised(host: str, *, is_here: bool) -> None:
    assert is_loopback(host) == is_here
