"""Reads what messages need from a certificate (RFC 5280). Pure, and nothing is verified.

Python's `ssl` decodes only the certificate of a server that it trusts, but the interesting ones are the others.
"""

import base64
import re
from datetime import UTC, datetime
from ipaddress import ip_address
from typing import Final, NamedTuple

from helios_desktop.core.sources.net.failures import detail_of

_PEM: Final = re.compile(rb"-----BEGIN CERTIFICATE-----([^-]*)-----END")
_VERSION, _EXTENSIONS, _UTC_TIME, _DNS_NAME, _IP_ADDRESS = 0xA0, 0xA3, 0x17, 0x82, 0x87
"""Tags of DER."""
_COMMON_NAME, _ORGANISATION, _ALTERNATIVE_NAMES, _USAGES = map(bytes.fromhex, ("550403", "55040a", "551d11", "551d25"))
"""Object identifiers, as DER encodes them."""
_FOR_CLIENTS: Final = frozenset({bytes.fromhex("2b06010505070302"), bytes.fromhex("551d2500")})
"""The usages `clientAuth` and `anyExtendedKeyUsage`."""
_MAX_NAME_CHARACTERS: Final = 64


class X509(NamedTuple):
    """A certificate. All its texts are printable and short.

    subject, issuer:          the common name, otherwise the organisation
    valid_from_s, expires_s:  seconds since the epoch
    hosts:                    the DNS names and IP addresses that it is for
    """

    subject: str
    issuer: str
    valid_from_s: int
    expires_s: int
    hosts: tuple[str, ...]
    is_for_clients: bool


def read_pem(content: bytes) -> X509 | None:
    """Return the first certificate in a PEM file; None if there is none."""
    match = _PEM.search(content)
    try:
        return None if match is None else read_der(base64.b64decode(match[1]))
    except ValueError:
        return None


def read_der(content: bytes) -> X509 | None:
    """Return the certificate; None if it is malformed."""
    try:
        fields = _elements(_values(_values(content)[0])[0])
        _serial, _algorithm, issuer, validity, subject, *_rest = (value for tag, value in fields if tag != _VERSION)
        valid_from_s, expires_s = (_time(tag, value) for tag, value in _elements(validity))
        listed = next((_values(_values(value)[0]) for tag, value in fields if tag == _EXTENSIONS), [])
        extensions = {parts[0]: _values(parts[-1])[0] for parts in map(_values, listed) if _is_needed(parts[0])}
        hosts = tuple(
            _text(value) if tag == _DNS_NAME else str(ip_address(value))
            for tag, value in _elements(extensions.get(_ALTERNATIVE_NAMES, b""))
            if tag in {_DNS_NAME, _IP_ADDRESS}
        )
        is_for_clients = _USAGES not in extensions or not _FOR_CLIENTS.isdisjoint(_values(extensions[_USAGES]))
        return X509(_name(subject), _name(issuer), valid_from_s, expires_s, hosts, is_for_clients)
    except (ValueError, IndexError):
        return None


def _is_needed(extension: bytes) -> bool:
    return extension in {_ALTERNATIVE_NAMES, _USAGES}


def _elements(content: bytes) -> list[tuple[int, bytes]]:
    """Return the tag and the value of each element, without looking into the values."""
    elements, position = [], 0
    while position < len(content):
        tag, length = content[position : position + 2]
        position += 2
        if length >= 0x80:  # the other bits count the bytes of the length
            start, position = position, position + length - 0x80
            length = int.from_bytes(content[start:position])
        elements.append((tag, content[position : position + length]))
        position += length
    return elements


def _values(content: bytes) -> list[bytes]:
    return [value for _tag, value in _elements(content)]


def _time(tag: int, value: bytes) -> int:
    text = value.decode()
    if tag == _UTC_TIME:
        text = ("19" if text >= "50" else "20") + text
    return int(datetime.strptime(text, "%Y%m%d%H%M%SZ").replace(tzinfo=UTC).timestamp())


def _name(content: bytes) -> str:
    pairs = (_values(pair) for part in _values(content) for pair in _values(part))
    fields = {pair[0]: pair[1] for pair in pairs}
    return _text(fields.get(_COMMON_NAME) or fields.get(_ORGANISATION) or b"") or "without a name"


def _text(value: bytes) -> str:
    return detail_of(value.decode(errors="replace"), _MAX_NAME_CHARACTERS)
