"""The options that the commands of advice give to etcdctl."""

import pytest

from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.etcd.etcdctl import etcdctl_command, etcdctl_options, ssh_arguments, with_login


@pytest.mark.parametrize(
    ("address", "options"),
    [
        (Address("http", "127.0.0.1", 2379), ""),
        (Address("http", "/run/etcd:0", 0, is_socket=True), " --endpoints=unix:///run/etcd:0"),
        (Address("https", "::1", 2379), " '--endpoints=https://[::1]:2379' --cacert=/ca --cert=/both --key=/both"),
    ],
)
def test_only_options_that_are_needed_are_given(address: Address, options: str) -> None:
    access = ToolAccess(etcdctl_options(address, "/ca", "/both", "", skips_verify=False))
    assert etcdctl_command(access) == f"etcdctl{options}"


@pytest.mark.parametrize(("host", "command"), [("", "etcdctl --user=ada"), ("cp1", "etcdctl --cacert=/ca --user=ada")])
def test_option_is_left_out_if_etcdctl_gets_it_from_its_environment(host: str, command: str) -> None:
    assert etcdctl_command(with_login(ToolAccess({"cacert": "/ca"}, host), "ada", {"ETCDCTL_CACERT"})) == command


@pytest.mark.parametrize(("host", "jump"), [("-oProxyCommand=x", "b"), ("a", "-oProxyCommand=x"), ("a", "$(x)")])
def test_login_from_a_recording_cannot_run_a_command(host: str, jump: str) -> None:
    assert ssh_arguments(ToolAccess(host=host, ssh_settings={"ProxyJump": jump})) == ()


def test_option_from_a_recording_cannot_control_the_terminal() -> None:
    assert etcdctl_command(ToolAccess({"key": "\x1b[2K", "cert": "a;b"})) == "etcdctl '--cert=a;b'"
