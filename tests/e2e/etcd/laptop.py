"""A headless desktop app, run as a process that tests can kill: `laptop.py URL FOLDER`."""

import asyncio
import sys
import time
from pathlib import Path

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.monitor.journaling import journal_of, watch
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.plugins import register_plugins

PASSWORD = "correct horse battery"


def cluster_at(url: str) -> ClusterConfig:
    """Return the cluster behind the gateway at this address."""
    return ClusterConfig("orders", (parse_address(url),), Credentials("ada", PASSWORD))


def journal_at(url: str, folder: Path) -> Path:
    """Return the journal that this program writes."""
    return journal_of(cluster_at(url), folder)


if __name__ == "__main__":
    register_plugins()
    asyncio.run(watch(cluster_at(sys.argv[1]), Path(sys.argv[2]), time.time_ns, lambda _monitor: None, print))
