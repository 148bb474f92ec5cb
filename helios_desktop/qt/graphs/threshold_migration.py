"""Move the thresholds that 0.13.0 kept in `window.ini` to `settings.toml`."""

import logging
import re
from typing import Final

from helios_desktop.core.config.cluster_names import places_in
from helios_desktop.core.config.saved_clusters import SavedClusterError, SavedClusters
from helios_desktop.core.config.settings_file import SettingsError
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.qt.live_settings import LiveSettings

_KEY_SUFFIX: Final = re.compile(r"( \+ \d+)?( \(simulated\))?\Z")
"""The parts of a `settings_key_of` result that follow the cluster's ID or first address."""

_log = logging.getLogger(__name__)


def adopt_threshold(settings: LiveSettings, cluster_key: str, graph: str, limit: float) -> bool:
    """Save an old threshold without an alert, unless the graph has a newer one. Return False if that failed.

    Args:
        settings: The user's settings.
        cluster_key: The cluster's key in `window.ini`.
        graph: The graph's `threshold_key`.
        limit: The value above which the graph was highlighted.
    """
    name = _KEY_SUFFIX.sub("", cluster_key)
    try:
        saved_cluster = SavedClusters(settings.file.path.parent).by_id(name)
        keys = (places_in(name) or (name,)) if saved_cluster is None else saved_cluster.settings_keys
        settings.file.add_threshold(keys, graph, Threshold(above=limit, notify=False))
    except (SavedClusterError, SettingsError) as error:
        _log.warning("a threshold stays in window.ini until the next launch: %s", error)
        return False
    settings.reload()
    return True
