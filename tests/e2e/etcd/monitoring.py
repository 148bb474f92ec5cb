"""Monitor a real etcd cluster during a test."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.tls import Tls
from helios_system.tasks import in_background
from tests.support.etcd.cluster import Cluster
from tests.support.monitors import live_monitor


@asynccontextmanager
async def monitored(
    *clusters: Cluster, files: Tls | None = None, login: Credentials | None = None
) -> AsyncIterator[tuple[Monitor, list[Incident]]]:
    """Run one monitor against the first member of each cluster. Yield the monitor and a list of its incidents."""
    members = [next(iter(cluster.members.values())) for cluster in clusters]
    addresses = tuple(parse_address(member.url.replace("http", "etcd")) for member in members)
    config = ClusterConfig("Test", addresses, login or Credentials(), tls=files or Tls())
    monitor = live_monitor(config)
    incidents: list[Incident] = []

    def on_events(_observation: Observation, events: tuple[Event, ...]) -> None:
        incidents.extend(event.body for event in events if isinstance(event.body, Incident))

    monitor.listen(on_events)
    try:
        async with in_background(monitor.run(), "monitor"):
            yield monitor, incidents
    finally:
        # pytest shows this if the test fails.
        print(monitor.state.health.text, *(incident.text() for incident in incidents), sep="\n")


def reporting(monitor: Monitor) -> list[str]:
    """Return the addresses of the members that have sent a status."""
    return [observer.name for observer in monitor.state.observers.values() if observer.report.status is not None]
