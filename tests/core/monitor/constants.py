"""Constants shared by the monitor tests."""

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.timestamps import NS

START_NS = 1_800_000_000 * NS
CONFIG = ClusterConfig("Test", (parse_address("http://127.0.0.1:8080"),), Credentials())
