"""A cluster whose messages the test sends, and a fake application that records the calls of the window."""

import json
import random
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, cast

from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess, DemoError
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.fleet import Fleet, OpenCluster
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.timeline.row import event_row
from helios_desktop.demo.fault_client import DemoClient
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.view_context import ViewContext
from helios_protocol.endpoints import RestCall
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import Topic
from helios_system.tasks import Tasks

NS = 1_000_000_000
START_S = 1_700_000_000


class SpyMonitor(Monitor):
    """A monitor that does not run, and records its calls."""

    def __init__(
        self, config: ClusterConfig, now_ns: Callable[[], int], appender: JournalAppender | None = None
    ) -> None:
        super().__init__(config, now_ns=now_ns, rng=random.Random(1), appender=appender)
        self.asked: list[frozenset[Topic]] = []
        self.reconnects = 0
        self.disconnects = 0

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Remember it too."""
        super().subscribe(topics)
        self.asked.append(topics)

    def reconnect_now(self) -> None:
        """Count it."""
        self.reconnects += 1

    def disconnect(self) -> None:
        """Count it."""
        self.disconnects += 1


class RecordingMonitor(SpyMonitor):
    """A monitor whose recording stands as the test says."""

    status: RecordingStatus | None = None

    @property
    def recording(self) -> RecordingStatus | None:
        """What the test says."""
        return self.status

    @property
    def recording_path(self) -> Path | None:
        """A path that is not read."""
        return None if self.status is None else Path("/recordings/demo.journal")


class FakeCluster:
    """The messages of the gateways of one cluster, on a clock that the test moves; by default one, of the demo.

    A `appender` must be open, and its run must have begun at `start_s`.
    """

    def __init__(
        self,
        *addresses: str,
        name: str = "Demo",
        environment: str = "DEMO",
        start_s: float = START_S,
        appender: JournalAppender | None = None,
    ) -> None:
        self.now_s = start_s
        gateways = tuple(parse_address(address) for address in addresses or ("http://127.0.0.1:8080",))
        config = ClusterConfig(name, gateways, Credentials("admin", "hush"), environment=environment)
        self.monitor = SpyMonitor(config, lambda: self.now_ns, appender)

    @property
    def now_ns(self) -> int:
        """The present."""
        return round(self.now_s * NS)

    def see(self, observation: Observation) -> None:
        """Take in one observation."""
        self.monitor.apply(observation)  # as a session does

    def phase(self, observer: str, phase: Phase, cause: Cause = Cause.NONE, **more: Any) -> None:
        """Let an observer's connection enter a phase."""
        self.see(connection_observation(observer, 1, self.now_ns, ConnectionChange(phase, cause, **more)))

    def tick(self) -> None:
        """Let the monitor know that time went by."""
        self.see(tick(self.now_ns))

    def wait(self, seconds: int) -> None:
        """Let so many seconds go by without a message, with a tick each."""
        for _second in range(seconds):
            self.now_s += 1
            self.tick()

    def frame(self, observer: str, message_type: str, data: object) -> None:
        """Let an observer receive a message."""
        text = json.dumps({"type": message_type, "timestamp": "2023-11-14T22:13:20Z", "data": data})
        self.see(Observation(observer, 1, self.now_ns, Kind.FRAME, text))

    def rest(self, observer: str, call: RestCall, text: str, status: int = 200) -> None:
        """Let an observer receive an answer over REST."""
        self.see(Observation(observer, 1, self.now_ns, Kind.REST, text, call.source, status))

    def sent_subscribe(self, observer: str, topics: frozenset[Topic]) -> None:
        """Let an observer's session have sent a subscribe."""
        self.see(Observation(observer, 1, self.now_ns, Kind.SENT, subscribe_frame(topics)))

    def status(self, node: str, *, leader: str = "node1", term: int = 4, commit: int = 104_221) -> None:
        """Let a node's own gateway send its status."""
        peers = [peer for peer in ("node1", "node2", "node3") if peer != node]
        state = "Leader" if node == leader else "Follower"
        facts = {"term": term, "commit_index": commit, "last_applied": commit, "leader": leader, "peers": peers}
        self.frame(node, "status", {"node_id": node, "state": state, **facts})

    def go_live(self) -> None:
        """Bring all three gateways live; node1 leads."""
        for node in ("node1", "node2", "node3"):
            self.phase(node, Phase.SYNCING)
            self.phase(node, Phase.LIVE)
            self.status(node)
        self.tick()


def strict_tasks() -> Tasks:
    """Tasks of which none may fail: an error is one of the test, which pytest-qt finds."""

    def fail(error: BaseException) -> None:
        sys.excepthook(type(error), error, error.__traceback__)

    return Tasks(fail)


class FakeDemo(DemoClient):
    """A demo whose faults are only written down; `error` is the message of what it raises."""

    def __init__(self) -> None:
        super().__init__("http://127.0.0.1:4242", "admin", "drowssap")
        self.faults: list[dict[str, object]] = []
        self.error: str | None = None

    async def fault(self, fault: Mapping[str, object]) -> None:
        """Write it down."""
        self.faults.append(dict(fault))
        if self.error:
            raise DemoError(self.error)


class FakeHost:
    """A program that only writes down what the window asks for; `error` is the message of what it raises."""

    def __init__(self, folder: Path) -> None:
        self.saved_clusters = SavedClusters(folder)
        self.secrets = Secrets(lambda: None)
        self.settings = LiveSettings(SettingsFile(folder))
        self.journals = folder / "journals"
        self.now_ns = 0
        self.mutes = Mutes(self.journals, lambda: self.now_ns, lambda: self.now_ns)
        self.demos = 0
        self.configs: list[ClusterConfig] = []
        self.recordings: list[Path] = []
        self.error: str | None = None
        self.opened: tuple[OpenCluster, ...] = ()
        self.asked: list[tuple[str, OpenCluster | SavedCluster | None]] = []

    async def start_demo(self) -> None:
        """Count it."""
        self.demos += 1
        if self.error:
            raise DemoError(self.error)

    async def connect(self, config: ClusterConfig) -> None:
        """Write it down."""
        self.configs.append(config)

    async def reconfigure(self, _cluster: OpenCluster, config: ClusterConfig) -> None:
        """Write it down."""
        self.configs.append(config)

    async def close(self, cluster: OpenCluster) -> None:
        """Remove it from the open clusters."""
        self.opened = tuple(other for other in self.opened if other is not cluster)

    async def open_recording(self, path: Path) -> None:
        """Write it down."""
        self.recordings.append(path)
        if self.error:
            raise RecordingError(self.error)

    def open(self, fake: FakeCluster) -> OpenCluster:
        """Let a cluster be open."""
        self.opened = (*self.opened, open_cluster(fake.monitor))
        return self.opened[-1]


def open_cluster(source: ClusterSource, demo: DemoAccess | None = None) -> OpenCluster:
    """Return an open cluster that the test feeds."""
    opened = OpenCluster(source.config, demo)
    opened.monitor = cast("Monitor", source)
    return opened


def add_to_fleet(fleet: Fleet, opened: OpenCluster) -> None:
    """List an open cluster without the task that would run its monitor."""
    fleet._opened[opened] = None
    fleet._notify()


def show(view: ViewContext, source: ClusterSource | None, demo: DemoAccess | None = None) -> None:
    """Show a replay as a file, or anything else as the only open cluster."""
    if isinstance(source, Replay):
        view.navigator.open_file(source)
        assert view.replay is source, "the live cluster's own journal is not shown as a file"
    elif source is None:
        view.navigator.follow_clusters(())
        view.navigator.go_live()
    else:
        view.navigator.show(open_cluster(source, demo))


def view_of(fake: FakeCluster, times: TimeStyle = TimeStyle.UTC) -> ViewContext:
    """Return what the parts of a window that shows this cluster share."""
    view = ViewContext(DARK, times)
    show(view, fake.monitor)
    return view


def select_event(view: ViewContext, number: int) -> None:
    """Select the row of an event that is in memory, but not its time."""
    assert view.source is not None
    view.navigator.select_time(view.navigator.selected_ns, event_row(number, view.source.log[number]))
