"""Test doubles that need Qt: a fake application backend that records calls, and views of fake clusters."""

from collections.abc import Callable
from pathlib import Path

from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess, DemoError
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.open_clusters import OpenCluster
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.core.timeline.row import event_row
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.messages import Messages
from helios_desktop.qt.navigation.navigator import Navigator
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.theme import DARK
from tests.support.fakes import FakeCluster, open_cluster


class FakeHost:
    """An application backend that records the GUI's requests. Set `error` to simulate a failure with that message."""

    def __init__(self, folder: Path) -> None:
        self.saved_clusters = SavedClusters(folder)
        self.secrets = Secrets(lambda: None)
        self.settings = LiveSettings(SettingsFile(folder), folder / "journals")
        self.journals = folder / "journals"
        self.now_ns = 0
        self.mutes = Mutes(self.journals, lambda: self.now_ns, lambda: self.now_ns)
        self.demos = 0
        self.messages = Messages()
        self.navigator = Navigator()
        self.configs: list[ClusterConfig] = []
        self.recordings: list[Path] = []
        self.error: str | None = None
        self.opened: tuple[OpenCluster, ...] = ()
        self.asked: list[tuple[str, OpenCluster | SavedCluster | None]] = []

    def listen(self, _listener: Callable[[], None]) -> Callable[[], None]:
        """Ignore the listener."""
        return lambda: None

    async def start_demo(self) -> None:
        """Count the call, and raise `DemoError` if `error` is set."""
        self.demos += 1
        if self.error:
            raise DemoError(self.error)

    async def connect(self, config: ClusterConfig) -> None:
        """Record the configuration without connecting."""
        self.configs.append(config)

    async def reconfigure(self, _cluster: OpenCluster, config: ClusterConfig) -> None:
        """Record the new configuration without applying it."""
        self.configs.append(config)

    async def close(self, cluster: OpenCluster) -> None:
        """Remove a cluster from the list of open clusters."""
        self.opened = tuple(other for other in self.opened if other is not cluster)

    async def open_recording(self, path: Path, _window: object) -> None:
        """Record the path, and raise `RecordingError` if `error` is set."""
        self.recordings.append(path)
        if self.error:
            raise RecordingError(self.error)

    def open(self, fake: FakeCluster) -> OpenCluster:
        """Add a fake cluster to the list of open clusters and return its entry."""
        self.opened = (*self.opened, open_cluster(fake.monitor))
        return self.opened[-1]


def show(view: ViewContext, source: ClusterSource | None, demo: DemoAccess | None = None) -> None:
    """Show a `Replay` as a file, or any other source as the only open cluster. None clears the view."""
    if isinstance(source, Replay):
        view.navigator.open_file(source)
        assert view.replay is source, "the live cluster's own journal is not shown as a file"
    elif source is None:
        view.navigator.follow_clusters(())
        view.navigator.go_live()
    else:
        view.navigator.show(open_cluster(source, demo))


def view_of(fake: FakeCluster, times: TimeStyle = TimeStyle.UTC) -> ViewContext:
    """Return a `ViewContext` that shows the cluster."""
    view = ViewContext(Navigator(), DARK, times)
    show(view, fake.monitor)
    return view


def select_event(view: ViewContext, number: int) -> None:
    """Select an in-memory event's row without changing the selected time."""
    assert view.source is not None
    view.navigator.select_time(view.navigator.selected_ns, event_row(number, view.source.log[number]))
