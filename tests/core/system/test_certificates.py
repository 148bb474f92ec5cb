"""Connections without a CA file. On Linux, the code for the other systems runs with truststore's OpenSSL backend."""

import asyncio
import socket
import ssl
import sys
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import Mock

import pytest
import trustme

from helios_desktop.core.model.observation import Diagnosis
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.streams import Receiver, open_stream
from helios_desktop.core.sources.net.tls import HTTP_2, Tls
from helios_desktop.core.sources.net.tls_diagnosis import diagnose
from helios_desktop.core.system import certificates
from tests.support.programs import import_uvloop

AUTHORITY = trustme.CA()
VALID = AUTHORITY.issue_cert("127.0.0.1")
EXPIRED = AUTHORITY.issue_cert("127.0.0.1", not_after=datetime(2020, 1, 1, tzinfo=UTC))
FUTURE = AUTHORITY.issue_cert("127.0.0.1", not_before=datetime(2200, 1, 1, tzinfo=UTC))


@asynccontextmanager
async def serving(certificate: trustme.LeafCert, clients: ssl.VerifyMode = ssl.CERT_NONE) -> AsyncIterator[Address]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    certificate.configure_cert(context)
    AUTHORITY.configure_trust(context)
    context.verify_mode = clients
    context.set_alpn_protocols([HTTP_2])

    def serve(listener: ssl.SSLSocket) -> None:
        with suppress(OSError), listener.accept()[0] as connection:
            connection.sendall(b"hello")
            connection.recv(1)

    with context.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as listener:
        thread = threading.Thread(target=serve, args=[listener], daemon=True)
        thread.start()
        yield Address("https", *listener.getsockname())
        await asyncio.to_thread(thread.join)


async def connect(tls: Tls, certificate: trustme.LeafCert = VALID) -> None:
    """Assert that the server accepts this client for gRPC. It requires a client certificate if `tls` has one."""
    async with serving(certificate, ssl.CERT_REQUIRED if tls.cert_file else ssl.CERT_NONE) as address:
        transport = await open_stream(address, receiver := Receiver(), tls.context(HTTP_2), tls.name_of(address))
        protocol = transport.get_extra_info("ssl_object").selected_alpn_protocol()
        await receiver.wait_for()
        transport.abort()
    assert protocol == HTTP_2
    assert bytes(receiver.received) == b"hello"


@pytest.fixture(autouse=True)
def _without_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def bundle(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The distribution's certificates, at a path that OpenSSL does not know, as in a package built elsewhere."""
    if sys.platform != "linux":
        pytest.skip("a test must not change the Keychain or the store of Windows")
    AUTHORITY.cert_pem.write_to_path(path := tmp_path / "bundle.pem")
    monkeypatch.setattr(ssl, "get_default_verify_paths", lambda: Mock(cafile=None, capath=None))
    monkeypatch.setattr("truststore._openssl._CA_FILE_CANDIDATES", [str(path)])
    return path


@pytest.mark.slow
@pytest.mark.parametrize("loop", ["asyncio", pytest.param("uvloop", marks=pytest.mark.slow)])
@pytest.mark.parametrize("platform", ["linux", "darwin"])
def test_system_certificates_verify_server_with_mtls(
    bundle: Path, monkeypatch: pytest.MonkeyPatch, platform: str, loop: str
) -> None:
    monkeypatch.setattr(certificates, "sys", Mock(platform=platform))
    VALID.private_key_and_cert_chain_pem.write_to_path(client := bundle.with_name("client.pem"))
    tls = Tls(cert_file=str(client))
    with asyncio.Runner(loop_factory=import_uvloop().new_event_loop if loop == "uvloop" else None) as runner:
        runner.run(connect(tls))
        for untrusted_cert in (trustme.CA().issue_cert("127.0.0.1"), AUTHORITY.issue_cert("other.example"), EXPIRED):
            with pytest.raises(ssl.SSLCertVerificationError):
                runner.run(connect(tls, untrusted_cert))


async def test_system_certificates_are_not_read_for_each_connection(bundle: Path) -> None:
    await connect(tls := Tls())
    await asyncio.to_thread(bundle.write_text, "reading this would fail")
    await connect(tls)


async def test_ssl_cert_file_is_trusted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ssl.SSLCertVerificationError):
        await connect(Tls())
    AUTHORITY.cert_pem.write_to_path(tmp_path / "ca.pem")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    await connect(Tls())


@pytest.mark.parametrize(
    ("code", "certificate", "diagnosis"),
    [
        (0x800B0109, VALID, Diagnosis.UNKNOWN_ISSUER),
        (0x800B010F, VALID, Diagnosis.WRONG_SERVER_NAME),
        (0x800B0101, EXPIRED, Diagnosis.SERVER_CERTIFICATE_EXPIRED),
        (0x800B0101, FUTURE, Diagnosis.SERVER_CERTIFICATE_NOT_YET_VALID),
        (-67843, VALID, Diagnosis.UNKNOWN_ISSUER),
        (-67602, VALID, Diagnosis.WRONG_SERVER_NAME),
        (-67818, VALID, Diagnosis.CA_EXPIRED),
    ],
)
async def test_codes_of_windows_and_macos_are_diagnosed(
    code: int, certificate: trustme.LeafCert, diagnosis: Diagnosis, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.core.sources.net.tls_diagnosis.PROBE_TIMEOUT_S", None)
    error = ssl.SSLCertVerificationError()
    error.verify_code = code
    error.verify_message = "in the language of the system"
    async with serving(certificate) as address:
        assert (await diagnose(error, address, Tls())).diagnosis is diagnosis


@pytest.mark.parametrize("kind", [ssl.SSLError, ssl.SSLCertVerificationError])
async def test_error_of_truststore_without_a_code_is_reported(kind: type[ssl.SSLError]) -> None:
    failure = await diagnose(kind("Peer sent no certificates"), Address("https", "127.0.0.1", 9), Tls())
    assert failure.detail.endswith(": Peer sent no certificates")


async def test_ca_file_replaces_the_system_certificates(bundle: Path) -> None:
    trustme.CA().cert_pem.write_to_path(ca_path := bundle.with_name("own.pem"))
    with pytest.raises(ssl.SSLCertVerificationError):
        await connect(Tls(str(ca_path)))
