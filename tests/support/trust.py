"""Build client `Tls` settings and server SSL contexts from trustme certificates."""

import atexit
import functools
import ssl
import tempfile
from pathlib import Path

import trustme

from helios_desktop.core.sources.net.tls import Tls


@functools.cache
def _folder() -> str:
    folder = tempfile.TemporaryDirectory()
    atexit.register(folder.cleanup)
    return folder.name


def pem_file(blob: trustme.Blob) -> str:
    """Write a blob to a temporary file that is deleted at exit, and return its path."""
    path = str(Path(tempfile.mkdtemp(dir=_folder())) / "file.pem")
    blob.write_to_path(path)
    return path


def trusting(authority: trustme.CA, client: trustme.LeafCert | None = None) -> Tls:
    """Return TLS settings that trust only `authority`, with an optional client certificate."""
    return Tls(pem_file(authority.cert_pem), pem_file(client.private_key_and_cert_chain_pem) if client else "")


def server_tls(authority: trustme.CA, *names: str) -> ssl.SSLContext:
    """Return a server context with a certificate from `authority` for `names` (by default, 127.0.0.1)."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert(*names or ["127.0.0.1"]).configure_cert(context)
    return context
