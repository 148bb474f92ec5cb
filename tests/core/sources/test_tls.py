"""TLS certificates from a CA file."""

from pathlib import Path

import pytest
import trustme

from helios_desktop.core.config.cluster_config import check_tls_files
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.tls import Tls, TrustError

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
