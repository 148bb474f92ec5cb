"""Tests for the etcdctl options in suggested commands."""

import pytest

from helios_desktop.core.model.member_report import Capabilities
from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.sources.net.address import Address
from helios_desktop.etcd.live.etcdctl import command_placeholders, etcdctl_options, with_user


@pytest.mark.parametrize(
    ("address", "options"),
    [
        (Address("http", "127.0.0.1", 2379), " --endpoints=http://127.0.0.1:2379"),
        (Address("http", "/run/etcd:0", 0, is_socket=True), " --endpoints=unix:///run/etcd:0"),
        (Address("https", "::1", 2379), " '--endpoints=https://[::1]:2379' --cacert=/ca --cert=/both --key=/both"),
    ],
)
def test_etcdctl_gets_endpoint_and_minimal_options(address: Address, options: str) -> None:
    access = with_user(ToolAccess(etcdctl_options(address, "/ca", "/both", "", skips_verify=False)), "ada")
    command = command_placeholders(Capabilities(tool=access), "")["etcdctl"]
    assert command == f'env -i PATH="$PATH" etcdctl{options} --user=ada'
