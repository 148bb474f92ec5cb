"""The clusters in the fixtures. Tests expect these values in the files of old releases too, so they must not change."""

from dataclasses import replace
from typing import Final

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.plugins import register_plugins
from helios_protocol.topics import Topic

register_plugins()

PASSWORD: Final = "only for this fixture"
TOKEN: Final = "only-for-this-fixture"

ORDERS: Final = SavedCluster(
    id="orders",
    name="Orders",
    addresses=("etcds://10.0.0.1:2379", "etcds://10.0.0.2:2379"),
    username="ops",
    environment="PROD",
    colour="#c00000",
    ca_file="ca.crt",
    cert_file="client.crt",
    key_file="client.key",
    tls_server_name="etcd.example.com",
    insecure_skip_tls_verify=True,
    metrics_port=2381,
    allows_plain_text=True,
    topics=frozenset({Topic.STATUS}),
    opaque_token_life_s=60.0,
    login_path="/api/auth/login",
)
"""A saved cluster in which no field has its default."""
BILLING: Final = SavedCluster(
    id="billing",
    name="Billing",
    addresses=("https://billing.example.com:8443",),
    ca_file="/etc/billing/ca.crt",
    tls_server_name="raft.example.com",
)
"""A saved cluster with a token."""
PAYMENTS: Final = SavedCluster(
    id="payments",
    name="Payments (Zürich)",
    addresses=("https://10.20.0.11:8443", "https://10.20.0.12:8443", "https://10.20.0.13:8443"),
    username="ops",
    environment="PROD",
)
"""A saved cluster with a password and a history."""

SAVED: Final = ClusterConfig(
    PAYMENTS.name,
    parse_addresses("\n".join(PAYMENTS.addresses)),
    Credentials("ops", PASSWORD),
    environment=PAYMENTS.environment,
    saved_id=PAYMENTS.id,
)
RECORDED: Final = replace(SAVED, is_unattended=True)
BY_ADDRESS: Final = ClusterConfig(
    "10.30.0.11:8443 + 2",
    parse_addresses("https://10.30.0.11:8443\nhttps://10.30.0.12:8443\nhttps://10.30.0.13:8443"),
    Credentials(),
)
ETCD: Final = ClusterConfig("Locks", parse_addresses("etcd://a:1"), Credentials("ops", PASSWORD), saved_id="locks")
"""A cluster that names only the first member of `FakeEtcdCluster`."""
