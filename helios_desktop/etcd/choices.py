"""What the Connect dialog offers for etcd."""

from typing import Final

from helios_desktop.core.config.choices import FILES, LOGIN, VERIFICATION, ConnectChoice
from helios_desktop.etcd.addresses import NAME, etcd_endpoints

ETCD: Final = ConnectChoice(
    "etcd",
    "Endpoints and certificates",
    "Endpoints",
    "https://10.0.0.1:2379",
    "One is enough. The other members are found and saved.",
    (*FILES, "name"),
    "Username, password, TLS server name",
    (*LOGIN, *VERIFICATION, "metrics_port"),
    has=lambda address: address.source == NAME and not address.is_ssh,
    qualify=etcd_endpoints,
)
SSH: Final = ConnectChoice(
    "etcd over SSH",
    "SSH login only",
    "Hosts",
    "ubuntu@cp-1.example.com",
    "One per line, as for ssh. Your SSH config and agent are used.",
    ("jump_host", "certificates", *FILES, "name"),
    "etcd user, TLS server name, metrics port",
    (*LOGIN, *VERIFICATION, "metrics_port"),
    has=lambda address: address.is_ssh,
    qualify=lambda text: text if "://" in text else f"ssh://{text}",
    is_ssh=True,
)
