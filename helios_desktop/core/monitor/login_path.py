"""Remember the URL path at which a saved cluster's gateway accepts logins."""

import contextlib

from msgspec import structs

from helios_desktop.core.config.saved_clusters import SavedClusterError, SavedClusters
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.monitor import Monitor


def remember_login_path(monitor: Monitor, saved_clusters: SavedClusters) -> None:
    """Add a listener to `monitor` that saves the URL path of a successful login.

    The saved path is tried first at the next login. Call this once per monitor.

    Nothing is saved if the cluster is not in `saved_clusters`, or if its gateways use different paths. Errors while
    saving are ignored.
    """
    saved_id = monitor.config.saved_id
    last_path = monitor.config.login_path

    def save_new_path(observation: Observation, _events: tuple[Event, ...]) -> None:
        nonlocal last_path
        if observation.kind is not Kind.CONNECTION:
            return
        paths = {observer.connection.login_path for observer in monitor.state.observers.values()} - {""}
        if len(paths) == 1 and last_path not in paths:
            (last_path,) = paths
            with contextlib.suppress(SavedClusterError):
                saved_cluster = saved_clusters.by_id(saved_id)
                if saved_cluster is not None and saved_cluster.login_path != last_path:
                    saved_clusters.save(structs.replace(saved_cluster, login_path=last_path))

    if saved_id:
        monitor.listen(save_new_path)
