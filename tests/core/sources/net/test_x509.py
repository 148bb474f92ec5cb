"""Parsing untrusted certificates."""

import ssl
from datetime import UTC, datetime

import pytest
import trustme
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.sources.net.x509 import X509, read_der, read_pem

FROM, UNTIL = datetime(1999, 1, 2, tzinfo=UTC), datetime(2060, 3, 4, tzinfo=UTC)
"""Validity dates that cover both DER time encodings: before 2050, and from 2050 on."""
ISSUED = trustme.CA(organization_name="Ours").issue_cert(
    "one.example", "::1", "ada@example.com", common_name="one\n\x1b[2J", not_before=FROM, not_after=UNTIL
)
PEM = ISSUED.cert_chain_pems[0].bytes()
DER = ssl.PEM_cert_to_DER_cert(PEM.decode())
ENCRYPTED_KEY = ISSUED.private_key_pem.bytes().replace(
    b"-----\n", b"-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n", 1
)
SAVED_FILES = {
    "bundle": PEM + trustme.CA().cert_pem.bytes(),
    "truncated bundle": PEM + PEM[:200],
    "key after": PEM + ISSUED.private_key_pem.bytes(),
    "encrypted key before": ENCRYPTED_KEY + PEM,
    "CRLF": PEM.replace(b"\n", b"\r\n"),
    "BOM": b"\xef\xbb\xbf" + PEM,
    "Latin-1 text before": b"Bag Attributes\n    friendlyName: Z\xfcrich\n-----\n" + PEM,
    "indented": PEM.replace(b"\n", b"\n  "),
    "trailing spaces": PEM.replace(b"\n", b" \n"),
    "no final newline": PEM.rstrip(),
}


def test_certificate_after_key_has_printable_names() -> None:
    assert read_pem(ISSUED.private_key_and_cert_chain_pem.bytes()) == X509(
        "one [2J", "Ours", int(FROM.timestamp()), int(UNTIL.timestamp()), ("one.example", "::1"), is_for_clients=True
    )
    assert read_pem(ISSUED.private_key_pem.bytes()) is None


@pytest.mark.parametrize("name", SAVED_FILES)
def test_first_certificate_is_found(name: str) -> None:
    certificate = read_pem(SAVED_FILES[name])

    assert certificate is not None
    assert certificate == read_der(DER)


@given(st.integers(0, len(DER)), st.binary(max_size=4), st.integers(0, 8))
def test_damaged_certificate_raises_no_error(position: int, insertion: bytes, removed_count: int) -> None:
    certificate = read_der(DER[:position] + insertion + DER[position + removed_count :])
    assert certificate is None or "".join((certificate.subject, certificate.issuer, *certificate.hosts)).isprintable()
