"""The interface that the application provides to its window."""

from pathlib import Path
from typing import Protocol

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.qt.live_settings import LiveSettings


class AppInterface(Protocol):
    """Implemented by `WindowHost`. The window runs the coroutines as its tasks.

    Several clusters can be open. The application tells the window's navigator when they change.
    """

    @property
    def saved_clusters(self) -> SavedClusters:
        """The saved clusters."""

    @property
    def secrets(self) -> Secrets:
        """The saved clusters' passwords and tokens."""

    @property
    def settings(self) -> LiveSettings:
        """The user's settings."""

    @property
    def journals(self) -> Path:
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
        """Open and show a cluster. Return once it is connecting."""

    async def open_recording(self, *paths: Path) -> None:
        """Show a recording, or logs. The live cluster is still monitored.

        Raises:
            RecordingError: The files cannot be read.
        """
