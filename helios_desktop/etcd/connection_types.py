"""The etcd connection type for the Connect dialog."""

from typing import Final

from helios_desktop.core.config.connection_types import FILES, LOGIN, VERIFICATION, ConnectionType
from helios_desktop.etcd.addresses import NAME, etcd_endpoints

ETCD: Final = ConnectionType(
    title="etcd",
    subtitle="Endpoints and certificates",
    label="Endpoints",
    example="https://10.0.0.1:2379",
    hint="One is enough. Other members are discovered and saved.",
    rows=(*FILES, "name"),
    more_title="Username, password, TLS server name",
    more_rows=(*LOGIN, *VERIFICATION, "metrics_port"),
    has=lambda address: address.source == NAME,
    qualify=etcd_endpoints,
)
