"""Parse X.509 certificates for diagnostic messages, without verifying them.

Python's `ssl` module only decodes trusted certificates, but diagnostics mostly concern untrusted ones.
"""

import warnings
from typing import Final, NamedTuple

from helios_desktop.core.sources.net.failures import detail_of

_MAX_NAME_CHARACTERS: Final = 64


class X509(NamedTuple):
    """Summary of an X.509 certificate. All strings are sanitized and truncated.

    Attributes:
        subject: The owner's common name, or its organisation if it has none. "without a name" if both are missing.
        issuer: The CA's name, chosen in the same way as `subject`.
        valid_from_s: Start of the validity period, as Unix time.
        expires_s: End of the validity period, as Unix time.
        hosts: The DNS names and IP addresses among the subject alternative names.
        is_for_clients: Whether the certificate allows client authentication. Always True without an extended key usage
            extension.
    """

    subject: str
    issuer: str
    valid_from_s: int
    expires_s: int
    hosts: tuple[str, ...]
    is_for_clients: bool


def read_pem(content: bytes) -> X509 | None:
    """Parse the first certificate in PEM data, or return None if it is missing or malformed."""
    return _read(content, is_pem=True)


def read_der(content: bytes) -> X509 | None:
    """Parse a DER-encoded certificate, or return None if it is malformed."""
    return _read(content, is_pem=False)


def _read(content: bytes, *, is_pem: bool) -> X509 | None:
    from cryptography import x509  # noqa: PLC0415 - rarely needed
    from cryptography.x509.oid import ExtendedKeyUsageOID  # noqa: PLC0415 - rarely needed

    def name_of(name: x509.Name) -> str:
        attributes = name.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
        attributes = attributes or name.get_attributes_for_oid(x509.NameOID.ORGANIZATION_NAME)
        return _short(attributes[-1].value if attributes else "") or "without a name"

    load = x509.load_pem_x509_certificate if is_pem else x509.load_der_x509_certificate
    try:
        # Suppress RFC 5280 warnings, which would let an untrusted server trigger terminal output.
        with warnings.catch_warnings(action="ignore"):
            certificate = load(content)
            subject = name_of(certificate.subject)
            issuer = name_of(certificate.issuer)
            extensions = {type(extension.value): extension.value for extension in certificate.extensions}
            valid_from = certificate.not_valid_before_utc
            expires = certificate.not_valid_after_utc
    except Exception:  # noqa: BLE001 - besides ValueError, it raises TypeError, KeyError and several classes of its own
        return None

    names = extensions.get(x509.SubjectAlternativeName, ())
    hosts = tuple(_short(name.value) for name in names if isinstance(name, x509.DNSName | x509.IPAddress))
    for_clients = {ExtendedKeyUsageOID.CLIENT_AUTH, ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE}
    is_for_clients = not for_clients.isdisjoint(extensions.get(x509.ExtendedKeyUsage, for_clients))
    return X509(subject, issuer, int(valid_from.timestamp()), int(expires.timestamp()), hosts, is_for_clients)


def _short(value: object) -> str:
    return detail_of(str(value), _MAX_NAME_CHARACTERS)
