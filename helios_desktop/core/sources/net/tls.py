"""TLS for all sources: the trusted certificates, the client certificate, and their renewal without a restart."""

import errno
import functools
import logging
import os
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.x509 import X509, read_pem
from helios_desktop.core.system.certificates import system_context

HTTP_1: Final = "http/1.1"
HTTP_2: Final = "h2"
"""These are the names of the protocols in ALPN."""

NOT_VERIFIED: Final = "Certificates are not verified, so anyone on the network path can pose as this cluster."
NOT_VERIFIED_ADVICE: Final = "Set a CA file instead of skipping the verification."

_log = logging.getLogger(__name__)


class TrustError(ValueError):
    """The CA file, the client certificate or its key cannot be used. The message is a sentence for the user."""


@dataclass(frozen=True)
class Tls:
    """The TLS settings for the servers of one cluster. Files are in PEM format, "" for none.

    Attributes:
        ca_file: Certificates to trust instead of the system's.
        cert_file: The client certificate.
        key_file: The client's private key; "" if it is in `cert_file`.
        server_name: The name in the servers' certificates, "" for the host of each address.
        skips_verify: Accept any certificate, so that anyone on the network path can pose as the server.
    """

    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    server_name: str = ""
    skips_verify: bool = False
    _contexts: dict[str, tuple[object, ssl.SSLContext]] = field(
        default_factory=dict, init=False, repr=False, compare=False
    )
    """Per protocol, this has the last version of the files tried, and the last context that could be loaded."""

    @property
    def is_requested(self) -> bool:
        """Whether there is a setting that makes sense only with TLS."""
        return self != Tls()

    def name_of(self, address: Address) -> str:
        """Return the name that the certificate of this server must have."""
        return self.server_name or address.server_name

    def context(self, protocol: str = HTTP_1) -> ssl.SSLContext:
        """Return the context for a new connection. It is the same object until one of the files changes.

        Certificate and key are never renewed at the same instant. So if the files cannot be loaded, the last context
        stays in use.

        Args:
            protocol: The ALPN protocol to offer: `HTTP_1` or `HTTP_2`.

        Raises:
            TrustError: The files cannot be loaded, and there is no earlier context.
        """
        version = tuple(_version(path) for path in (self.ca_file, self.cert_file, self.key_file) if path)
        tried, context = self._contexts.get(protocol, (None, None))
        if context is None:
            context = self.load(protocol)
        elif version != tried:
            try:
                context = self.load(protocol)
            except TrustError as error:
                _log.warning("the earlier certificates stay in use: %s", error)
        self._contexts[protocol] = version, context
        return context

    def load(self, protocol: str = HTTP_1) -> ssl.SSLContext:
        """Read the certificate files, and return a new client context. Use `context` to get a cached context.

        Args:
            protocol: The ALPN protocol to offer: `HTTP_1` or `HTTP_2`.

        Raises:
            TrustError: A file is unreadable or invalid.
        """
        path = self.ca_file
        try:
            with _readable(path) as ca_file:
                # macOS rejects some certificates even without verification, so that is left to OpenSSL, too.
                context = ssl.create_default_context(cafile=ca_file) if path or self.skips_verify else system_context()
            if self.cert_file:
                path = self.cert_file
                with _readable(path) as cert_file, _readable(self.key_file or path) as key_file:
                    context.load_cert_chain(cert_file, key_file, password=self._no_password)
        except TrustError:
            raise
        except OSError as error:
            # WORKAROUND(OpenSSL 3): it tries to seek in a pipe, and that harmless error then hides the real one.
            # Remove the test for ESPIPE when an invalid pipe raises `SSLError`.
            if isinstance(error, ssl.SSLError) or error.errno == errno.ESPIPE:
                raise TrustError(self._invalid(path)) from None
            # OpenSSL does not say which of the two files it cannot read.
            if self.key_file and path == self.cert_file and os.access(path, os.R_OK):
                path = self.key_file
            reason = error.strerror or os.strerror(error.errno or 0)
            raise TrustError(f"Cannot read {path}: {reason}. Check the path and its permissions.") from None
        except ValueError:  # the file of saved clusters can contain a null character
            raise TrustError(f"Cannot read {path}: invalid file name. Check the path and its permissions.") from None

        # Go, and so etcdctl, accepts a CA without a key usage, and trusts an intermediate CA by itself.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if self.skips_verify:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        context.set_alpn_protocols([protocol])
        return context

    def _invalid(self, path: str) -> str:
        if path != self.cert_file:
            return f"{path} contains no certificates. Choose a PEM file."
        if not self.key_file:
            return f"{path} does not contain both a certificate and its private key. Specify the key's file, too."
        return f"{path} and its private key do not match, or are not PEM files. Check both."

    def _no_password(self) -> str:
        """Prevent OpenSSL from asking for the password of a key at the terminal."""
        path = self.key_file or self.cert_file
        raise TrustError(f"The private key in {path} is encrypted. Use a key without a passphrase.")


SYSTEM_TLS: Final = Tls()
"""These are the settings for servers that belong to no cluster, such as proxies and webhooks."""


@contextmanager
def _readable(path: str) -> Iterator[str]:
    """Yield a path that can be read once, also if this is a pipe that was read before, as with `<(…)` in a shell.

    The copy is another pipe, since a private key must not reach the disk. Raises OSError.
    """
    if not path or not Path(path).is_fifo():  # "" would be the current folder, which may be forbidden
        yield path
        return
    content = _pipe_content(path)
    (reading, writing) = os.pipe()

    def fill() -> None:
        with os.fdopen(writing, "wb") as pipe:
            pipe.write(content)

    threading.Thread(target=fill, daemon=True).start()  # a bundle of CAs is larger than a pipe's buffer
    try:
        yield f"/dev/fd/{reading}"
    finally:
        with os.fdopen(reading, "rb") as rest:
            rest.read()


@functools.cache
def _pipe_content(path: str) -> bytes:
    return Path(path).read_bytes()


def _version(path: str) -> object:
    """Return a value that changes if the file is written or replaced, or a link to it is."""
    try:
        status = Path(path).stat()
    except (OSError, ValueError):
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def client_certificate(tls: Tls) -> X509 | None:
    """Return the client certificate as it is in its file now; None if there is none."""
    try:
        with _readable(tls.cert_file) as path:
            return read_pem(Path(path).read_bytes()) if path else None
    except OSError:
        return None
