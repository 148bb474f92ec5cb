"""The etcd of this machine is found like etcdctl does."""

from pathlib import Path

import pytest

from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.etcd import access
from helios_desktop.core.sources.etcd.access import local_access
from helios_desktop.core.sources.source import LocalAccess


def test_etcdctl_variables_are_read() -> None:
    variables = {
        "ETCDCTL_ENDPOINTS": "https://one:2379,two:2379,http://three:2379",
        "ETCDCTL_CACERT": "ca.crt",
        "ETCDCTL_CERT": "client.crt",
        "ETCDCTL_KEY": "client.key",
        "ETCDCTL_USER": "root:secret:word",
    }
    found = local_access(variables, True)
    addresses = "etcds://one:2379,etcd://two:2379,etcd+http://three:2379"
    assert found == LocalAccess(addresses, "ca.crt", "client.crt", "client.key", "root", "secret:word")
    assert local_access({"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "other"}, True).password == "other"


def test_kubeadm_files_are_used_without_variables(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = tuple(str(tmp_path / name) for name in ("ca.crt", "client.crt", "client.key"))
    monkeypatch.setattr(access, "_CERTIFICATES", (("/absent/ca.crt", "", ""), files))
    assert local_access({}, True) == LocalAccess("etcd://127.0.0.1:2379")
    Path(files[0]).touch()
    assert local_access({}, True) == LocalAccess("etcd://127.0.0.1:2379", *files)
    assert local_access({}, False).ca_file == ""
    assert local_access({"ETCDCTL_ENDPOINTS": "other:2379"}, True).ca_file == ""


def test_scheme_of_the_first_etcd_address_is_that_of_all() -> None:
    first, second = parse_addresses("etcd://10.0.0.1,10.0.0.2:2380")
    assert (str(first), str(second)) == ("etcd://10.0.0.1:2379", "etcd://10.0.0.2:2380")
    (encrypted,) = parse_addresses("etcds://10.0.0.1")
    assert (encrypted.is_encrypted, str(encrypted)) == (True, "etcds://10.0.0.1:2379")
