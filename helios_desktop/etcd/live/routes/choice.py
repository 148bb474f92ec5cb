"""Chooses the route for an address."""

from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.etcd.live.routes.direct import DirectRoute
from helios_desktop.etcd.live.routes.route import Route
from helios_desktop.etcd.live.routes.ssh_route import SshRoute


def open_route(endpoint: Endpoint) -> Route:
    """Return the route to one member."""
    return SshRoute(endpoint) if endpoint.address.is_ssh else DirectRoute(endpoint)
