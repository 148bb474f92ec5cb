"""Tests for discovering the local etcd configuration."""

import os
import sys
from pathlib import Path

import pytest

from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.source import LocalAccess
from helios_desktop.etcd.distributions import DISTRIBUTIONS, Distribution
from helios_desktop.etcd.live import local_config
from helios_desktop.etcd.live.local_config import local_access
from tests.support.systems import posix_files

KOPS = "srv/kubernetes/kube-apiserver"
KOPS_FILES = ("etcd-ca.crt", "etcd-client.crt", "etcd-client.key")


async def test_etcdctl_variables_are_read() -> None:
    variables = {
        "ETCDCTL_ENDPOINTS": "https://one:2379,two:2379,http://three:2379",
        "ETCDCTL_CACERT": "ca.crt",
        "ETCDCTL_CERT": "client.crt",
        "ETCDCTL_KEY": "client.key",
        "ETCDCTL_USER": "root:secret:word",
    }
    access = await local_access(variables, True)
    addresses = "etcds://one:2379,etcd://two:2379,etcd+http://three:2379"
    assert access == LocalAccess(addresses, "ca.crt", "client.crt", "client.key", "root", "secret:word")
    assert (await local_access({"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "other"}, True)).password == "other"


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The root folder of a machine called node2, on which no port is open."""
    distributions = [
        Distribution(
            distribution.name,
            f"{tmp_path}{distribution.ca_file}",
            f"{tmp_path}{distribution.cert_file}",
            f"{tmp_path}{distribution.key_file}",
            distribution.port,
        )
        for distribution in DISTRIBUTIONS
    ]
    monkeypatch.setattr(local_config, "DISTRIBUTIONS", distributions)
    monkeypatch.setattr(local_config, "_SOCKET_TABLES", (tmp_path / "tcp",))
    monkeypatch.setattr("platform.node", lambda: "node2.example.com")
    return tmp_path


def install(folder: Path, *names: str, changed_s: int = 0) -> list[str]:
    folder.mkdir(parents=True)
    for name in names:
        (folder / name).touch()
        os.utime(folder / name, (changed_s, changed_s))
    return [str(folder / name) for name in names]


@posix_files
async def test_files_of_a_distribution_are_used_without_variables(machine: Path) -> None:
    assert await local_access({}, True) == LocalAccess("etcd://127.0.0.1:2379")
    files = install(machine / KOPS, *KOPS_FILES)
    assert await local_access({}, True) == LocalAccess("etcd://127.0.0.1:4001", files[0], files[1], files[2])
    assert (await local_access({}, False)).ca_file == ""
    assert (await local_access({"ETCDCTL_ENDPOINTS": "other:2379"}, True)).ca_file == ""


@posix_files
async def test_certificate_with_the_name_of_this_machine_is_preferred(machine: Path) -> None:
    names = [f"admin-node{number}{ending}.pem" for number in (2, 1) for ending in ("", "-key")]
    files = install(machine / "etc/ssl/etcd/ssl", "ca.pem", *names)
    assert await local_access({}, True) == LocalAccess("etcd://127.0.0.1:2379", files[0], files[1], files[2])


@pytest.mark.parametrize(("changed_s", "port"), [(1, "2379"), (3, "4001")])
async def test_latest_installation_is_used_if_no_member_runs(machine: Path, changed_s: int, port: str) -> None:
    install(machine / "system/secrets/etcd", "ca.crt", "admin.crt", "admin.key", changed_s=2)
    install(machine / KOPS, *KOPS_FILES, changed_s=changed_s)
    assert (await local_access({}, True)).addresses.endswith(port)


@pytest.mark.skipif(sys.byteorder != "little", reason="the table has the byte order of the machine")
@pytest.mark.parametrize(
    ("sockets", "host"),
    [
        (["0500000A:094B 00000000:0000 0A"], "10.0.0.5"),
        (["0500000A:094B 00000000:0000 0A", f"{'0' * 24}01000000:094B {'0' * 32}:0000 0A"], "[::1]"),
        (["00000000:094B 00000000:0000 0A"], "127.0.0.1"),
        (["0500000A:094B 0600000A:9000 01", "0500000A:094C 00000000:0000 0A"], "127.0.0.1"),
    ],
)
async def test_host_is_one_on_which_the_port_is_open(machine: Path, sockets: list[str], host: str) -> None:
    (machine / "tcp").write_text("".join(f"   {number}: {line} 0\n" for number, line in enumerate(sockets)))
    assert (await local_access({}, True)).addresses == f"etcd://{host}:2379"


@posix_files
async def test_key_that_only_root_can_read_needs_sudo(machine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    key = install(machine / KOPS, *KOPS_FILES)[2]
    monkeypatch.setattr(os, "access", lambda path, _mode: path != key)  # the tests may run as root
    problem = (await local_access({}, True)).problem
    assert f"only root can read the certificates of kOps ({key}). Run this with sudo" in problem


def test_first_address_scheme_applies_to_all() -> None:
    first, second = parse_addresses("etcd://10.0.0.1,10.0.0.2:2380")
    assert str(first) == "etcd://10.0.0.1:2379"
    assert str(second) == "etcd://10.0.0.2:2380"
    (tls_address,) = parse_addresses("etcds://10.0.0.1")
    assert tls_address.is_encrypted is True
    assert str(tls_address) == "etcds://10.0.0.1:2379"
