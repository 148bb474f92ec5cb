"""Describes the files for TLS in a few words, as soon as they are chosen. Without Qt."""

from pathlib import Path
from typing import Final, NamedTuple

from helios_desktop.core.model.formatting import TimeStyle, date_text
from helios_desktop.core.sources.net.tls import Tls, TrustError
from helios_desktop.core.sources.net.x509 import read_pem
from helios_protocol.timestamps import NS

_MAX_BYTES: Final = 2**20
_KEY: Final = b"PRIVATE KEY-----"


class FileNote(NamedTuple):
    """The note below the field of a TLS file.

    Attributes:
        text: What the file is, or what is wrong with it; "" for no note.
        is_problem: The text is shown as an error.
        is_unreadable: The path does not lead to a readable file.
    """

    text: str = ""
    is_problem: bool = False
    is_unreadable: bool = False


class _UnusableError(Exception):
    """The message is the text of a `FileNote`."""


def describe_certificate(path: str, now_s: float, *, is_client: bool) -> FileNote:
    """Describe the first certificate in a file. An unreadable file results in a note, not in an exception.

    Args:
        path: A PEM file.
        now_s: The time at which the certificate must be valid, in seconds since the epoch.
        is_client: True for a client certificate, False for a CA file. A bundle of CAs is not checked.
    """
    try:
        content = _read(path)
    except _UnusableError as error:
        return FileNote(str(error), is_problem=True, is_unreadable=True)

    certificate = read_pem(content)
    if certificate is None:
        problem = "A private key, not a PEM certificate" if _KEY in content else "Not a PEM certificate"
        return FileNote(problem, is_problem=True)

    subject = certificate.subject
    count = content.count(b"-----BEGIN CERTIFICATE")
    if count > 1 and not is_client:
        return FileNote(f"{count} certificates; the first is {subject}")

    if certificate.expires_s < now_s:
        return FileNote(f"{subject}, expired", is_problem=True)
    if certificate.valid_from_s > now_s:
        return FileNote(f"{subject}, not valid before {day_text(certificate.valid_from_s)}", is_problem=True)
    if is_client and not certificate.is_for_clients:
        return FileNote(f"{subject}, not for clients", is_problem=True)
    return FileNote(f"{subject}, valid until {day_text(certificate.expires_s)}")


def describe_key(path: str, cert_path: str) -> FileNote:
    """Describe a private key, and whether it matches the client certificate. An unreadable key results in a note.

    Args:
        path: The PEM file of the key; "" to look for the key in the certificate's file.
        cert_path: The PEM file of the client certificate; "" for none.
    """
    certificate = _read_if_possible(cert_path)
    has_certificate = read_pem(certificate) is not None
    if not path and _KEY not in certificate:
        return FileNote("Needed for the client certificate" if has_certificate else "")

    try:
        content = _read(path) if path else certificate
    except _UnusableError as error:
        return FileNote(str(error), is_problem=True, is_unreadable=True)

    if _KEY not in content:
        return FileNote("Not a PEM private key", is_problem=True)
    if b"ENCRYPTED" in content:
        return FileNote("Encrypted: use a key without a passphrase", is_problem=True)
    if not has_certificate:
        return FileNote("A private key; it needs its certificate")

    try:
        Tls(cert_path, cert_path, path).load()  # with any CA file, the system's certificates are not read
    except TrustError:
        return FileNote("Does not match the client certificate", is_problem=True)
    return FileNote("Matches the client certificate" if path else "In the file of the client certificate")


def day_text(time_s: int) -> str:
    """Return the UTC date, such as `2026-11-23`, of a time in seconds since the epoch."""
    return date_text(time_s * NS, TimeStyle.UTC)


def _read_if_possible(path: str) -> bytes:
    try:
        return _read(path)
    except _UnusableError:
        return b""


def _read(path: str) -> bytes:
    """Read a regular file. Others are refused, because a pipe or a device could block the window."""
    file = Path(path)
    try:
        file.stat()
        if not file.is_file():
            raise _UnusableError("Not a file")
        with file.open("rb") as stream:
            return stream.read(_MAX_BYTES)
    except OSError as error:
        raise _UnusableError(f"Cannot read it: {error.strerror}") from None
    except ValueError:
        raise _UnusableError("Not a file name") from None
