"""Chooses the route for an address."""

from helios_desktop.core.sources.etcd.routes.direct import DirectRoute
from helios_desktop.core.sources.etcd.routes.route import Route
from helios_desktop.core.sources.etcd.routes.ssh_route import SshRoute
from helios_desktop.core.sources.net.endpoint import Endpoint


def open_route(endpoint: Endpoint) -> Route:
    """Return the route to one member."""
    return SshRoute(endpoint) if endpoint.address.is_ssh else DirectRoute(endpoint)
