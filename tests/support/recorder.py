"""An in-process recorder."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.config.schema import ClusterSettings
from helios_desktop.service.overview import simulate
from helios_desktop.service.recorder.observed_cluster import ObservedCluster
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from tests.support.settings import settings_in
from tests.support.systems import DATA_HOME


@asynccontextmanager
async def running_recorder(folder: Path, monkeypatch: pytest.MonkeyPatch, *names: str) -> AsyncIterator[Gateway]:
    """Serve one simulated cluster under each of `names`, with the demo accounts."""
    monkeypatch.setenv(DATA_HOME, str(folder))
    options = GatewayOptions(DEMO_ACCOUNTS, port=0, node=None, limits=Limits(status_s=0.2))
    nodes = Gateway({"": simulate(ClusterSettings(seed=7))}, options)
    async with nodes.serving():
        addresses = tuple(parse_address(port.url) for port in nodes.ports.values())
        clusters = {}
        for number, name in enumerate(names):
            config = ClusterConfig(name, addresses, Credentials("admin", "admin123"), saved_id=f"cluster{number}")
            clusters[name] = ObservedCluster(config, settings_in(folder), Throttle())
        recorder = Gateway(clusters, GatewayOptions(DEMO_ACCOUNTS, port=0))
        async with recorder.serving():
            yield recorder
