"""The interface that the application provides to its window."""

from pathlib import Path
from typing import Protocol

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.qt.live_settings import LiveSettings


class AppInterface(Protocol):
    """Implemented by `WindowHost`. The window runs the coroutines as its tasks.

    Several clusters can be open. The application calls `MainWindow.show_monitor` if the shown cluster changes, and
    notifies the window's pacer if others do.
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

    def journal_of(self, saved_cluster: SavedCluster) -> Path:
        """Return the path of the journal of a saved cluster. The file may not exist yet."""

    @property
    def opened(self) -> tuple[OpenCluster, ...]:
        """All clusters that are open, in the order in which they were opened."""

    @property
    def shown(self) -> OpenCluster | None:
        """The cluster that the window shows."""

    @property
    def waiting(self) -> tuple[SavedCluster, ...]:
        """Clusters of the last session that need a login. Without an id if they are not saved."""

    @property
    def demo(self) -> DemoAccess | None:
        """The gateway that this program started; None unless the window shows its cluster."""

    async def start_demo(self) -> str | None:
        """Open and show the demo cluster. Return None, or a sentence with the reason for a failure."""

    async def connect(self, config: ClusterConfig) -> str | None:
        """Open and show a cluster. Return None once it is connecting, or a sentence with the reason for a failure."""

    async def open_recording(self, *paths: Path) -> str | None:
        """Show a recording, or logs, with `MainWindow.show_replay`. Return None, or why it failed as a sentence.

        The live cluster continues. The window closes the replay when it shows something else.
        """

    def show(self, opened: OpenCluster) -> None:
        """Show this cluster in the window."""

    async def close(self, opened: OpenCluster) -> None:
        """Close a cluster. If it is shown, the window switches to another one."""

    def discard(self, saved_cluster: SavedCluster) -> None:
        """Remove a cluster from `waiting`."""
