"""Chooses the route for an address."""

from helios_desktop.core.sources.etcd.direct import DirectRoute
from helios_desktop.core.sources.etcd.route import Route
from helios_desktop.core.sources.etcd.ssh_route import SshRoute
from helios_desktop.core.sources.source import Endpoint


def open_route(endpoint: Endpoint) -> Route:
    """Return the route to one member."""
    return SshRoute(endpoint) if endpoint.address.is_ssh else DirectRoute(endpoint)
