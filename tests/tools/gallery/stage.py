"""Set up a window with a simulated cluster in a given state."""

import asyncio
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from PySide6.QtCore import QEvent, QObject, QSettings
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.journal.notes import new_note
from helios_desktop.qt.clusters.all_clusters import AllClustersPage
from helios_desktop.qt.commands.palette import Palette
from helios_desktop.qt.inspector.side_panel import SidePanel
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.window.appearance import Appearance
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import NS
from tests.support.qt.fakes import FakeHost, select_event
from tests.support.qt.steps import wait_for_selection
from tests.support.recordings import open_recorder, wait_until_written
from tests.support.waiting import until
from tests.support.window import main_window
from tests.tools.gallery.clusters import GalleryCluster
from tests.tools.gallery.states import State

SIZE_PX: Final = (1280, 800)
_LONGEST_S: Final = 60.0
_QUIET_S: Final = 0.05
PROFILES: Final = (
    SavedCluster(id="ap", name="prod-ap", addresses=("https://10.20.0.11:8443",), environment="PROD"),
    SavedCluster(id="us", name="prod-us", addresses=("https://10.30.0.11:8443",), environment="PROD"),
    SavedCluster(
        id="stage",
        name="Staging for the payments ledger of the European region",
        addresses=("https://raft-storage-01.eu-central-1b.stage.example-company.internal:8443",),
        environment="STAGE",
    ),
)


class Stage:
    """The window and cluster to capture. `cluster` is None if no cluster is open."""

    def __init__(self, window: MainWindow, looks: Appearance, host: FakeHost, cluster: GalleryCluster | None) -> None:
        self.window = window
        self.looks = looks
        self.host = host
        self.cluster = cluster
        self.size = window.size()

    async def put_away(self, shown: QWidget) -> None:
        """Close any opened widget and restore the window's previous state."""
        self.window.view.navigator.open_node(None)
        if self.window.view.navigator.incident is not None:
            self.window.view.navigator.go_live()
        if isinstance(shown, SidePanel):
            self.window.view.navigator.open_page(None)
        elif isinstance(shown, AllClustersPage) and self.cluster is not None:
            self.window.view.navigator.go_back()
        elif shown.window() is not self.window or isinstance(shown, Palette):
            shown.close()
        elif self.window.size() != self.size or self.window.isFullScreen():
            self.window.showNormal()
            self.window.resize(self.size)
        await self.settle()

    async def find[W: QWidget](self, kind: type[W], parent: QWidget | None = None) -> W:
        """Wait for a visible widget of type `kind` and return it."""
        await until(lambda: any(child.isVisible() for child in (parent or self.window).findChildren(kind)))
        return next(child for child in (parent or self.window).findChildren(kind) if child.isVisible())

    async def settle(self) -> None:
        """Wait until repainting stops."""
        watch = _Paints()
        app = QApplication.instance()
        assert app is not None
        app.installEventFilter(watch)
        try:
            async with asyncio.timeout(_LONGEST_S):
                while watch.take():  # noqa: ASYNC110 - Qt has no event for it
                    await asyncio.sleep(_QUIET_S)
        finally:
            app.removeEventFilter(watch)


class _Paints(QObject):
    """An event filter that detects paint events."""

    def __init__(self) -> None:
        super().__init__()
        self._is_painted = True

    def take(self) -> bool:
        """Return whether anything was painted since the last call."""
        was, self._is_painted = self._is_painted, False
        return was

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:  # noqa: N802 - Qt's
        """Record paint events without consuming them."""
        if event.type() is QEvent.Type.Paint:
            self._is_painted = True
        return False


@asynccontextmanager
async def staged(
    app: QApplication, state: State, theme: Theme, size_px: tuple[int, int] = SIZE_PX
) -> AsyncIterator[Stage]:
    """Open the window in the given state, and close it on exit."""
    with tempfile.TemporaryDirectory(prefix="helios-") as home:
        folder = Path(home)
        host = FakeHost(folder / "config")
        for saved_cluster in PROFILES:
            host.saved_clusters.save(saved_cluster)
        appender = await open_recorder(folder / "cluster.journal")
        cluster = await state.open_cluster(appender)
        if cluster is not None:
            open_cluster = host.open(cluster.fake)
            if open_cluster.config.environment == "DEMO":
                open_cluster.demo = FakeDemo()
        settings = QSettings(str(folder / "window.ini"), QSettings.Format.IniFormat)
        try:
            async with main_window(host, app, settings, theme) as window:
                window.resize(*size_px)
                stage = Stage(window, window.appearance, host, cluster)
                if cluster is not None:
                    await _enter(stage, cluster, state)
                window.show()
                window.activateWindow()
                await stage.settle()
                yield stage
        finally:
            await (appender.close() if cluster is None else cluster.fake.monitor.close_recording())


async def _enter(stage: Stage, cluster: GalleryCluster, state: State) -> None:
    """Show the cluster and perform the state's user actions."""
    window = stage.window
    fake = cluster.fake
    log = fake.monitor.log
    numbers = {event.type: number for number, event in enumerate(log.events(0), log.first)}
    if leader_lost := numbers.get("leader_lost"):
        fake.monitor.put_note(new_note("Who pulled the plug?", fake.now_ns, log[leader_lost].at_ns, event=leader_lost))
    await wait_until_written(fake)
    window.view.navigator.show(stage.host.opened[0])
    if state.selects:
        select_event(window.view, numbers[state.selects])
    match state.then:
        case "hold":
            window.view.navigator.pause()
            await cluster.run(state.goes_on_s)
        case "replay":
            window.view.navigator.select_time(fake.now_ns - 17 * NS)
            await wait_for_selection(window)
        case "faults":
            window.view.navigator.open_page("demo")
        case _:
            pass
    window.throttle.refresh()
