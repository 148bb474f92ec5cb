"""Loading and reloading TLS certificates and keys."""

import os
import sys
import threading
from pathlib import Path
from unittest.mock import Mock

import pytest
import trustme
from cryptography.hazmat.primitives import serialization

from helios_desktop.core.config.cluster_config import check_tls_files
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.tls import HTTP_2, Tls, TrustError, client_certificate
from helios_system.pem_files import MAX_PEM_BYTES

ENCRYPTED = Address("https", "raft.example.com", 8443)
PLAIN = Address("http", "localhost", 8080)


def test_certificates_of_the_ca_file_replace_the_systems(tmp_path: Path) -> None:
    authority = tmp_path / "ca.pem"
    trustme.CA().cert_pem.write_to_path(str(authority))
    context = Tls(str(authority)).context()
    assert len(context.get_ca_certs()) == 1
    assert context.check_hostname


def test_files_are_read_only_if_a_server_uses_tls(tmp_path: Path) -> None:
    tls = Tls(str(tmp_path / "absent.pem"))
    check_tls_files([PLAIN], tls)
    with pytest.raises(TrustError):
        check_tls_files([PLAIN, ENCRYPTED], tls)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "Cannot read {path}: No such file or directory"),
        ("", "{path} contains no certificates"),
        ("no certificate", "{path} contains no certificates"),
        ("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "{path} contains no certificates"),
    ],
)
def test_invalid_ca_file_is_reported_with_its_path(tmp_path: Path, content: str | None, message: str) -> None:
    path = tmp_path / "ca.pem"
    if content is not None:
        path.write_text(content)
    with pytest.raises(TrustError) as caught:
        Tls(str(path)).context()
    assert str(caught.value).startswith(message.format(path=path))


def test_folder_is_not_a_ca_file(tmp_path: Path) -> None:
    with pytest.raises(TrustError) as caught:
        Tls(str(tmp_path)).context()
    assert str(tmp_path) in str(caught.value)


def test_invalid_path_of_a_ca_file_is_reported() -> None:
    with pytest.raises(TrustError):
        Tls("ca\0.pem").context()


def test_old_certificate_is_used_until_both_files_renew(tmp_path: Path) -> None:
    authority = trustme.CA()
    certificate = tmp_path / "client.crt"
    key = tmp_path / "client.key"
    old = authority.issue_cert("old")
    new = authority.issue_cert("new")
    tls = Tls("", str(certificate), str(key))
    old.cert_chain_pems[0].write_to_path(certificate)
    with pytest.raises(TrustError, match=r"Cannot read \S*client.key: No such file"):
        tls.context()
    old.private_key_pem.write_to_path(key)
    first = tls.context()
    assert tls.context() is first
    new.cert_chain_pems[0].write_to_path(certificate)
    assert tls.context() is first
    new.private_key_pem.write_to_path(key)
    assert tls.context() is not first


def pipe_with(content: bytes, path: Path) -> str:
    """Return the path of a pipe from which this content can be read once."""
    if sys.platform == "win32":
        pytest.skip("Windows has no pipes in its file system")
    os.mkfifo(path)
    threading.Thread(target=path.write_bytes, args=[content], daemon=True).start()
    return str(path)


def test_pipes_can_be_used_for_several_protocols(tmp_path: Path) -> None:
    authority = trustme.CA()
    bundle = b"# larger than the buffer of a pipe\n" * 10_000 + authority.cert_pem.bytes()
    client = authority.issue_cert("client").private_key_and_cert_chain_pem.bytes()
    tls = Tls(pipe_with(bundle, tmp_path / "ca"), pipe_with(client, tmp_path / "client"))
    assert len(tls.context().get_ca_certs()) == len(tls.context(HTTP_2).get_ca_certs()) == 1
    certificate = client_certificate(tls)
    assert certificate is not None
    assert certificate.hosts == ("client",)


def test_wrong_key_in_a_pipe_is_reported(tmp_path: Path) -> None:
    certificate = pipe_with(trustme.CA().cert_pem.bytes(), tmp_path / "certificate")
    key = pipe_with(trustme.CA().private_key_pem.bytes(), tmp_path / "key")
    with pytest.raises(TrustError, match="do not match"):
        Tls("", certificate, key).context()


def test_encrypted_key_is_refused_without_prompt(tmp_path: Path) -> None:
    client_cert = trustme.CA().issue_cert("client")
    certificate = tmp_path / "client.pem"
    key = tmp_path / "client.key"
    certificate.write_bytes(client_cert.cert_chain_pems[0].bytes())
    private = serialization.load_pem_private_key(client_cert.private_key_pem.bytes(), None)
    encryption = serialization.BestAvailableEncryption(b"passphrase")
    key.write_bytes(private.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption))
    with pytest.raises(TrustError, match=r"client\.key is encrypted"):
        Tls(cert_file=str(certificate), key_file=str(key)).context()


def test_no_ca_file_needs_no_access_to_the_current_folder(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Path, "is_fifo", Mock(side_effect=PermissionError))  # as after `sudo -u` in root's home
    assert Tls().context().check_hostname


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no /dev")
@pytest.mark.parametrize("tls", [Tls("/dev/zero"), Tls(cert_file="/dev/zero", key_file=__file__)])
def test_device_is_refused(tls: Tls) -> None:
    with pytest.raises(TrustError, match="/dev/zero: It is a device"):
        tls.context()
    assert client_certificate(tls) is None


def test_oversized_file_is_refused(tmp_path: Path) -> None:
    key = tmp_path / "key.pem"
    key.touch()
    os.truncate(key, MAX_PEM_BYTES + 1)

    with pytest.raises(TrustError, match=r"key\.pem: A PEM file must not be larger than 16 MB"):
        Tls(cert_file=__file__, key_file=str(key)).context()
