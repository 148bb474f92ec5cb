"""What the Connect dialog offers for etcd."""

from typing import Final

from helios_desktop.core.config.choices import FILES, LOGIN, VERIFICATION, ConnectChoice
from helios_desktop.etcd.addresses import NAME, etcd_endpoints

ETCD: Final = ConnectChoice(
    title="etcd",
    subtitle="Endpoints and certificates",
    label="Endpoints",
    example="https://10.0.0.1:2379",
    hint="One is enough. The other members are found and saved.",
    rows=(*FILES, "name"),
    more_title="Username, password, TLS server name",
    more_rows=(*LOGIN, *VERIFICATION, "metrics_port"),
    has=lambda address: address.source == NAME and not address.is_ssh,
    qualify=etcd_endpoints,
)
SSH: Final = ConnectChoice(
    title="etcd over SSH",
    subtitle="SSH login only",
    label="Hosts",
    example="ubuntu@cp-1.example.com",
    hint="One per line, as for ssh. Your SSH config and agent are used.",
    rows=("jump_host", "certificates", *FILES, "name"),
    more_title="etcd user, TLS server name, metrics port",
    more_rows=(*LOGIN, *VERIFICATION, "metrics_port"),
    has=lambda address: address.is_ssh,
    qualify=lambda text: text if "://" in text else f"ssh://{text}",
    is_ssh=True,
)
