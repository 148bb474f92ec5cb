"""Saved data from versions with SSH access still loads."""

from pathlib import Path

import msgspec
import pytest

from helios_desktop.core.config.cluster_config import with_tls
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase, ToolAccess
from helios_desktop.core.sources.address_parser import parse_address, parse_addresses
from helios_desktop.core.sources.net.address import Address, AddressError
from helios_desktop.core.sources.net.tls import Tls


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("ssh://Prod_CP1", Address("ssh", "Prod_CP1", 0, "", "etcd")),
        ("SSH://admin@cp1:2222/", Address("ssh", "cp1", 2222, "", "etcd", "admin")),
        ("ssh://a.b@example.com@[fd00::1]", Address("ssh", "fd00::1", 0, "", "etcd", "a.b@example.com")),
        ("ssh://admin@cp1/[fd00::2]:2379", Address("ssh", "cp1", 0, "/[fd00::2]:2379", "etcd", "admin")),
    ],
)
def test_ssh_address_is_parsed_and_survives_a_round_trip(text: str, address: Address) -> None:
    assert parse_address(text) == address
    assert parse_addresses(str(address)) == (address,)
    assert address.is_encrypted
    assert with_tls([address], Tls("ca.crt")) == (address,)


def test_first_user_and_port_apply_to_schemeless_hosts() -> None:
    addresses = parse_addresses("ssh://admin@cp1:2222,cp2,root@cp3:22,ssh://cp4")
    texts = [str(address) for address in addresses]
    assert texts == ["ssh://admin@cp1:2222", "ssh://admin@cp2:2222", "ssh://root@cp3:22", "ssh://cp4"]
    assert parse_addresses(",".join(texts)) == addresses


def test_password_is_refused_and_not_repeated() -> None:
    with pytest.raises(AddressError, match="Invalid address") as exc_info:
        parse_addresses("ssh://admin:hunter/2@cp1")
    assert "hunter" not in str(exc_info.value)


def test_saved_entry_survives_renames(tmp_path: Path) -> None:
    ssh_keys = 'addresses = ["ssh://ada@cp1"]\njump_host = "bastion"\n'
    saved_clusters = SavedClusters(tmp_path)
    saved_clusters.path.write_text(
        f'[profiles.a]\nname = "a"\n{ssh_keys}[profiles.b]\nname = "b"\naddresses = ["gw:1"]\n'
    )

    for cluster in saved_clusters.list():
        saved_clusters.save(msgspec.structs.replace(cluster, name=f"new {cluster.name}"))

    assert [cluster.name for cluster in saved_clusters.list()] == ["new a", "new b"]
    assert ssh_keys in saved_clusters.path.read_text()


@pytest.mark.parametrize("diagnosis", ["ssh_session_limit", "sudo_wrong_password", "node_without_bash"])
def test_recorded_failure_loads(diagnosis: str) -> None:
    tool = {"host": "cp1", "needs_sudo": True, "ssh_settings": {"User": "ada"}}
    text = msgspec.json.encode({"phase": "rejected", "cause": "ssh_unusable", "diagnosis": diagnosis, "tool": tool})

    change = msgspec.json.decode(text, type=ConnectionChange)

    assert change == ConnectionChange(Phase.REJECTED, Cause.SSH_UNUSABLE, tool=ToolAccess(host="cp1"))
