"""A stored secret needs approval for a new host, and for weaker TLS."""

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.qt.connect.stored_login import StoredLogin
from helios_desktop.qt.connect.targets import unsaved_cluster


@pytest.mark.parametrize(
    ("addresses", "tls", "hosts"),
    [
        ("https://A:2", Tls(), []),
        ("https://a:1", Tls(cert_file="client.pem"), []),
        ("https://a:1 https://b:1", Tls(), ["b"]),
        ("http://a:1", Tls(), ["a"]),
        ("https://a:1", Tls(skips_verify=True), ["a"]),
        ("http://a:2379", Tls(server_name="b"), ["a"]),
    ],
)
def test_hosts_that_need_approval(addresses: str, tls: Tls, hosts: list[str]) -> None:
    login = StoredLogin(Credentials(token="hush"), [SavedCluster(id="", name="", addresses=("https://a:1",))])
    config = ClusterConfig("", parse_addresses(addresses), login.credentials, tls=tls)
    assert login.unapproved_hosts(config) == hosts

    login.approved.append(unsaved_cluster(config))
    assert login.unapproved_hosts(config) == []
