"""TLS: certificates and their renewal while the gateway is running, and clients without TLS."""

import asyncio
import contextlib
import errno
import logging
import os
import socket
import ssl
import subprocess
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import trustme
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.certificates import CertificateError, Certificates
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from tests.support.gateway import Socket, is_alive, log_in
from tests.support.systems import NO_SUCH_FILE, loopback_addresses, posix_files
from tests.support.waiting import until


class Authority:
    """A test CA that writes a certificate file and a key file."""

    def __init__(self, directory: Path) -> None:
        self._ca = trustme.CA()
        self.certificate = directory / "certificate.pem"
        self.key = directory / "key.pem"
        self.trust = ssl.create_default_context()
        self._ca.configure_trust(self.trust)
        self.renew()

    def issue(self) -> trustme.LeafCert:
        """Issue a certificate for localhost."""
        return self._ca.issue_cert("localhost", "127.0.0.1")

    def renew(self) -> None:
        """Replace both files, as a renewal does."""
        leaf = self.issue()
        self.put(self.certificate, leaf.cert_chain_pems[0].bytes())
        self.put(self.key, leaf.private_key_pem.bytes())

    def put(self, path: Path, content: bytes) -> None:
        """Replace one file."""
        new = path.with_suffix(".new")
        new.touch(0o600)
        new.write_bytes(content)
        new.replace(path)


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


@pytest.fixture
def certificates(authority: Authority) -> Certificates:
    return Certificates(authority.certificate, authority.key)


@dataclass
class Secure:
    """A gateway over TLS, and a session that trusts it."""

    gateway: Gateway
    port: int
    http: aiohttp.ClientSession
    trust: ssl.SSLContext

    async def open(self) -> Socket:
        """Log in and return a socket that has received its initial status."""
        url = self.gateway.ports["node1"].url
        headers = {"Authorization": f"Bearer {await log_in(url, ssl=self.trust)}"}
        socket = await self.http.ws_connect(f"{url}/ws/cluster", headers=headers)
        assert (await socket.receive_json(timeout=60))["type"] == "status"
        return socket

    async def until_renewed(self, serial: Any) -> None:
        """Wait until new clients receive a certificate whose serial number differs from `serial`."""

        async def is_renewed() -> bool:
            return bool(await self.serial_shown() != serial)

        await until(is_renewed)

    async def serial_shown(self, host: str = "127.0.0.1") -> Any:
        """Return the serial number of the certificate presented to a new client."""
        reader, writer = await asyncio.open_connection(host, self.port, ssl=self.trust)
        serial = writer.get_extra_info("ssl_object").getpeercert()["serialNumber"]
        writer.close()
        with contextlib.suppress(OSError):
            await writer.wait_closed()
        await reader.read()
        return serial


@pytest.fixture
async def secure(authority: Authority, certificates: Certificates) -> AsyncIterator[Secure]:
    cluster = SimulatedCluster(Simulation(seed=1, is_stable=True), now_ns=lambda: 1_800_000_000_000_000_000)
    limits = Limits(header_s=2.0)
    gateway = Gateway({"": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=0, limits=limits, tls=certificates.context))
    connector = aiohttp.TCPConnector(ssl=authority.trust)
    async with gateway.serving(), aiohttp.ClientSession(connector=connector) as http:
        yield Secure(gateway, gateway.ports["node1"].number, http, authority.trust)


async def silent(port: int, source: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect from the loopback address `source` and send nothing."""
    return await asyncio.open_connection("127.0.0.1", port, local_addr=(source, 0))


@pytest.mark.slow
@loopback_addresses
@pytest.mark.usefixtures("endless_grace")
async def test_pending_handshakes_count_against_address_limit(
    authority: Authority, certificates: Certificates, caplog: pytest.LogCaptureFixture
) -> None:
    cluster = SimulatedCluster(Simulation(seed=1, is_stable=True), now_ns=lambda: 1_800_000_000_000_000_000)
    limits = Limits(header_s=2.0, connections=12, connections_per_address=8)
    gateway = Gateway({"": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=0, limits=limits, tls=certificates.context))
    async with gateway.serving():
        port = gateway.ports["node1"].number
        silence = [await silent(port, "127.0.0.7") for _ in range(20)]
        await until(lambda: gateway.metrics.refused["connections"] == 12)
        # Clients above the limit are disconnected immediately, without a handshake.
        await until(lambda: sum(reader.at_eof() for reader, _writer in silence) == 12)
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=authority.trust)
        writer.write(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        assert b" 200 " in await reader.readline()
        writer.close()
        # After their timeout, they no longer count.
        async with asyncio.timeout(60):
            assert [await reader.read() for reader, _writer in silence] == [b""] * 20
        new_connections = [await silent(port, "127.0.0.7") for _ in range(8)]
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=authority.trust)
        assert gateway.metrics.refused["connections"] == 12
        for _reader, item in [*silence, *new_connections, (reader, writer)]:
            item.close()
    assert "which is the maximum" in caplog.text


@pytest.mark.parametrize("code", [errno.ECONNABORTED, errno.ECONNRESET, errno.ENOTCONN])
async def test_disconnect_before_accept_blocks_no_others(
    secure: Secure, code: int, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """Simulates macOS, Windows and Wine; Linux returns the dead connection."""
    accept = socket.socket.accept
    failures_left = 3

    def accept_after_some(listener: socket.socket) -> tuple[socket.socket, Any]:
        nonlocal failures_left
        if failures_left:
            failures_left -= 1
            raise OSError(code, os.strerror(code))
        return accept(listener)

    monkeypatch.setattr(socket.socket, "accept", accept_after_some)
    await secure.serial_shown()
    assert failures_left == 0
    assert caplog.messages == []


async def test_login_and_socket_work_over_tls(secure: Secure) -> None:
    assert secure.gateway.ports["node1"].url == f"https://127.0.0.1:{secure.port}"
    async with await secure.open() as socket:
        assert await is_alive(socket)


async def test_closing_a_websocket_over_tls_logs_no_error(secure: Secure, caplog: pytest.LogCaptureFixture) -> None:
    hub = secure.gateway.hub
    connections = secure.gateway.client_limits.connections
    for closing_side in ("client", "gateway", "both"):
        async with await secure.open() as socket:
            if closing_side != "client":
                hub.close()
            if closing_side == "both":
                connection = socket._response.connection
                assert connection is not None
                assert connection.transport is not None
                connection.transport.abort()
        await until(lambda: hub.client_count("node1") == 0)
    await secure.http.close()
    await until(lambda: len(connections) == 0)
    assert [record.getMessage() for record in caplog.records] == []


def test_tls_before_1_2_is_rejected(certificates: Certificates) -> None:
    assert certificates.context.minimum_version is ssl.TLSVersion.TLSv1_2


@pytest.mark.slow
@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"], ids=["without a name", "with a name"])
async def test_renewed_certificate_keeps_open_sockets(
    secure: Secure, authority: Authority, certificates: Certificates, host: str
) -> None:
    async with await secure.open() as socket:
        before = await secure.serial_shown(host)
        assert await secure.serial_shown(host) == before
        authority.renew()
        certificates.reload()
        after = await secure.serial_shown(host)
        assert after != before
        assert await is_alive(socket)


async def test_changed_certificate_is_loaded_without_a_signal(
    secure: Secure, authority: Authority, certificates: Certificates
) -> None:
    before = await secure.serial_shown()
    watching = asyncio.create_task(certificates.watch(0.01))
    authority.renew()
    await secure.until_renewed(before)
    watching.cancel()


async def test_incomplete_certificate_renewal_is_logged_once(
    secure: Secure, authority: Authority, certificates: Certificates, caplog: pytest.LogCaptureFixture
) -> None:
    before = await secure.serial_shown()
    looks = 0
    look = certificates._file_versions

    def counted() -> Any:
        nonlocal looks
        looks += 1
        return look()

    certificates._file_versions = counted
    watching = asyncio.create_task(certificates.watch(0.005))
    leaf = authority.issue()
    authority.put(authority.certificate, leaf.cert_chain_pems[0].bytes())
    await until(lambda: "does not belong to the certificate" in caplog.text)
    previous_looks = looks
    await until(lambda: looks > previous_looks + 5)
    assert caplog.text.count("the previous certificate stays in use") == 1
    assert await secure.serial_shown() == before
    authority.put(authority.key, leaf.private_key_pem.bytes())
    await secure.until_renewed(before)
    watching.cancel()


def test_temporarily_missing_certificate_does_not_fail(authority: Authority, certificates: Certificates) -> None:
    authority.key.unlink()
    with pytest.raises(CertificateError, match=f"cannot read .*: (The system |File )?({NO_SUCH_FILE})"):
        certificates.reload()
    authority.renew()
    certificates.reload()


def test_invalid_certificate_error_messages(authority: Authority, tmp_path: Path) -> None:
    other = authority.issue()
    mine = (authority.certificate, authority.key)
    foreign = tmp_path / "foreign.pem"
    encrypted_key = tmp_path / "encrypted.pem"
    nonsense = tmp_path / "nonsense.pem"
    foreign.write_bytes(other.private_key_pem.bytes())
    key = load_pem_private_key(authority.key.read_bytes(), None)
    secret = BestAvailableEncryption(b"key-secret")
    encrypted_key.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, secret))
    nonsense.write_text("no PEM")
    for path in (foreign, encrypted_key, nonsense):
        path.chmod(0o600)
    for certificate, key_file, message in [
        (mine[0], foreign, "foreign.pem does not belong to the certificate in"),
        (mine[0], encrypted_key, "encrypted.pem is encrypted: use an unencrypted one"),
        (nonsense, mine[1], "are not a PEM certificate and its PEM key"),
        (mine[0], nonsense, "are not a PEM certificate and its PEM key"),
        (tmp_path, mine[1], "cannot read"),
    ]:
        with pytest.raises(CertificateError) as exc_info:
            Certificates(certificate, key_file)
        assert message in str(exc_info.value)
        assert "\n" not in str(exc_info.value)


@pytest.mark.slow
@posix_files
@pytest.mark.parametrize(
    ("mode", "uid", "euid", "chmod"),
    [
        (0o640, 1000, 1000, "600"),
        (0o604, 1000, 1000, "600"),
        (0o620, 1000, 0, "600"),
        (0o644, 0, 0, "600"),
        (0o644, 0, 1000, "640"),
        (0o660, 0, 1000, "640"),
    ],
)
def test_readable_tls_key_is_rejected_with_the_chmod_command(
    tmp_path: Path, mode: int, uid: int, euid: int, chmod: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "it's private"
    folder.mkdir()
    authority = Authority(folder)
    authority.key.chmod(mode)
    as_it_is = Path.stat

    def of_owner(path: Path, **options: Any) -> os.stat_result:
        stat_result = as_it_is(path, **options)
        return os.stat_result((*stat_result[:4], uid, *stat_result[5:10]))

    with monkeypatch.context() as patch:
        patch.setattr(Path, "stat", of_owner)
        patch.setattr(os, "geteuid", lambda: euid)
        with pytest.raises(CertificateError, match=rf"other users can read .*run `chmod {chmod} ") as exc_info:
            Certificates(authority.certificate, authority.key)
        subprocess.run(["sh", "-c", str(exc_info.value).split("`")[1]], check=True)  # it is the test's own file
        Certificates(authority.certificate, authority.key)


@posix_files
async def test_renewed_tls_key_is_used_as_soon_as_it_is_private(
    authority: Authority, caplog: pytest.LogCaptureFixture
) -> None:
    certificates = Certificates(authority.certificate, authority.key)
    caplog.set_level(logging.INFO)
    watching = asyncio.create_task(certificates.watch(0.01))
    authority.key.chmod(0o666)
    await until(lambda: "the previous certificate stays in use: other users can read" in caplog.text)
    authority.key.chmod(0o600)
    await until(lambda: "the certificate was renewed" in caplog.text)
    watching.cancel()


def test_failed_certificate_reload_keeps_the_previous_files(
    authority: Authority, certificates: Certificates, tmp_path: Path
) -> None:
    previous = certificates._current
    with pytest.raises(CertificateError):
        certificates.reload(tmp_path / "gone.pem", authority.key)
    assert certificates._current is previous
    certificates.reload()
    assert certificates._current is not previous


@pytest.mark.slow
async def test_plain_http_and_stuck_handshakes_drop_silently(secure: Secure, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    reader, writer = await asyncio.open_connection("127.0.0.1", secure.port)
    writer.write(b"GET /healthz?token=secret HTTP/1.1\r\nHost: localhost\r\n\r\n")
    async with asyncio.timeout(60):
        with contextlib.suppress(ConnectionResetError):
            assert b"HTTP/1.1 200" not in await reader.read()
    writer.close()
    reader, writer = await asyncio.open_connection("127.0.0.1", secure.port)
    writer.write(b"\x16\x03\x01")
    async with asyncio.timeout(60):
        with contextlib.suppress(ConnectionResetError):
            assert await reader.read() == b""
    writer.close()
    assert "secret" not in caplog.text
    assert not [record for record in caplog.records if record.levelno >= logging.ERROR]


def test_unchanged_certificate_files_have_the_same_version(authority: Authority, certificates: Certificates) -> None:
    before = certificates._file_versions()
    assert certificates._file_versions() == before
    os.utime(authority.key, ns=(1, 1))
    assert certificates._file_versions() != before
