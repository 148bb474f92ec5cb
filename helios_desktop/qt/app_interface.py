"""The interface that the application provides to its window."""

from pathlib import Path
from typing import Protocol

from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.qt.live_settings import LiveSettings


class AppInterface(Protocol):
    """The application's services for a window: settings, saved clusters, and opening clusters and recordings.

    `WindowHost` implements this protocol. The window runs the async methods in its own tasks. The application notifies
    the window's navigator when the list of open clusters changes.
    """

    saved_clusters: SavedClusters
    secrets: Secrets
    settings: LiveSettings
    mutes: Mutes
    journals: Path
    """The folder of the journals. It may not exist yet."""

    @property
    def opened(self) -> tuple[OpenCluster, ...]:
        """All clusters that are open, in the order in which they were opened."""

    async def start_demo(self) -> None:
        """Open and show the demo cluster.

        Raises:
            DemoError: The demo cannot be started.
        """

    async def connect(self, config: ClusterConfig) -> None:
        """Start to monitor a cluster, and show it, without waiting for the connection.

        An unreachable cluster raises no error: the window shows the problem.
        """

    async def reconfigure(self, cluster: OpenCluster, config: ClusterConfig) -> None:
        """Apply new settings to an open cluster. Its history continues."""

    async def close(self, cluster: OpenCluster) -> None:
        """Stop monitoring a cluster, and tell the user."""

    async def open_recording(self, path: Path) -> None:
        """Load and show a recording, unless the user cancels. The live cluster is still monitored.

        Raises:
            RecordingError: The file cannot be read.
        """
