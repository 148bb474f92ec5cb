"""A chosen file is described, whatever it is."""

import time
from datetime import UTC, datetime
from pathlib import Path

import trustme

from helios_desktop.qt.connect.certificate_files import FileNote, describe_certificate, describe_key


def test_each_mistake_with_a_file_is_named(tmp_path: Path) -> None:
    ca = trustme.CA()
    (cert, key, other, both) = (str(tmp_path / name) for name in ("cert", "key", "other", "both"))
    leaf = ca.issue_cert("one", common_name="ada", not_after=datetime(2020, 1, 1, tzinfo=UTC))
    leaf.cert_chain_pems[0].write_to_path(cert)
    leaf.private_key_pem.write_to_path(key)
    leaf.private_key_and_cert_chain_pem.write_to_path(both)
    ca.private_key_pem.write_to_path(other)
    for path, text in {
        cert: "ada, expired",
        key: "A private key, not a PEM certificate",
        str(tmp_path): "Not a file",
        "a\0b": "Not a file name",
    }.items():
        assert describe_certificate(path, time.time(), is_client=True) == FileNote(
            text, True, is_unreadable=path not in {cert, key}
        )
    assert describe_key(key, cert) == FileNote("Matches the client certificate", False)
    assert describe_key("", both) == FileNote("In the file of the client certificate", False)
    assert describe_key(other, cert) == FileNote("Does not match the client certificate", True)
    assert describe_key(cert, cert) == FileNote("Not a PEM private key", True)
