"""TLS certificates from a CA file."""

from pathlib import Path

import pytest
import trustme

from helios_desktop.core.config.cluster_config import CertificateFiles, TrustError, make_tls_context
from helios_desktop.core.sources.address import Address

ENCRYPTED = Address("https", "raft.example.com", 8443)
PLAIN = Address("http", "localhost", 8080)


def test_certificates_of_the_ca_file_replace_the_systems(tmp_path: Path) -> None:
    authority = tmp_path / "ca.pem"
    trustme.CA().cert_pem.write_to_path(str(authority))
    context = make_tls_context([ENCRYPTED], CertificateFiles(str(authority)))
    assert context is not None
    assert len(context.get_ca_certs()) == 1
    assert context.check_hostname


def test_system_certificates_are_used_without_a_ca_file() -> None:
    assert make_tls_context([ENCRYPTED], CertificateFiles()) is None


def test_ca_file_is_not_read_without_tls(tmp_path: Path) -> None:
    assert make_tls_context([PLAIN], CertificateFiles(str(tmp_path / "absent.pem"))) is None


def test_ca_file_is_read_if_any_gateway_uses_tls(tmp_path: Path) -> None:
    authority = tmp_path / "ca.pem"
    trustme.CA().cert_pem.write_to_path(str(authority))
    assert make_tls_context([PLAIN, ENCRYPTED], CertificateFiles(str(authority))) is not None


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
        make_tls_context([ENCRYPTED], CertificateFiles(str(path)))
    assert str(caught.value).startswith(message.format(path=path))


def test_folder_is_not_a_ca_file(tmp_path: Path) -> None:
    with pytest.raises(TrustError) as caught:
        make_tls_context([ENCRYPTED], CertificateFiles(str(tmp_path)))
    assert str(tmp_path) in str(caught.value)


def test_invalid_path_of_a_ca_file_is_reported() -> None:
    with pytest.raises(TrustError):
        make_tls_context([ENCRYPTED], CertificateFiles("ca\0.pem"))
