"""Several windows of one program: each on a cluster of its own or on the same, all with the same looks."""

import asyncio
import gc
import weakref
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent, QObject, QSettings, QTimer
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import Profiles
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.credentials import Credentials
from helios_desktop.qt.app.program import Program
from helios_desktop.qt.app.session_restore import LastOpenFile, Reopening
from helios_desktop.qt.app.windows import Windows
from helios_desktop.qt.clusters.saved_clusters import recent_recordings
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import DARK, LIGHT
from helios_gateway.demo_cluster import DemoOptions
from tests.qt.recordings import Until

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


def cluster(name: str, port: int) -> ClusterConfig:
    """A cluster without a gateway. It is monitored and recorded anyway."""
    return ClusterConfig(name, (parse_address(f"http://127.0.0.1:{port}"),), Credentials("ops", "pw"))


class Shows(QObject):
    """Knows whether a window was ever shown."""

    def __init__(self, window: QWidget) -> None:
        super().__init__()
        self.has_seen = False
        window.installEventFilter(self)

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Qt's."""
        self.has_seen = self.has_seen or event.type() is QEvent.Type.Show
        return False


@pytest.fixture
async def program(tmp_path: Path) -> AsyncIterator[Program]:
    """Give a program on folders of its own, without a keyring."""
    profiles, secrets = Profiles(tmp_path), Secrets(lambda: None)
    made = Program(DemoOptions(), make_clock(), profiles, secrets, journals=tmp_path / "journals", scratch=tmp_path)
    yield made
    await made.fleet.end()


@pytest.fixture
async def windows(qapp: QApplication, program: Program, settings: QSettings, tmp_path: Path) -> AsyncIterator[Windows]:
    """Give its windows, of which none is open."""
    reopening = Reopening(program, LastOpenFile(tmp_path / "last_open.json"))
    made = Windows(qapp, program, reopening, settings, LiveSettings(SettingsFile(tmp_path)), DARK)
    yield made
    await made.close()


async def test_each_window_shows_a_cluster_and_the_last_one_that_is_closed_ends_the_program(
    windows: Windows, program: Program
) -> None:
    first, host = windows.open()
    assert await host.connect(cluster("a", 9)) is None
    other = await program.fleet.open(cluster("b", 10))
    second, _host = windows.open(other)
    assert [window.windowTitle() for window in (first, second)] == ["a · Helios", "b · Helios"]
    ending = asyncio.create_task(windows.wait_closed())
    first.close()
    await asyncio.sleep(0)
    assert second.isVisible()
    assert not ending.done()
    assert len(program.fleet.opened) == 2
    second.close()
    async with asyncio.timeout(60):
        await ending


async def test_two_windows_on_one_cluster_share_its_monitor(windows: Windows, program: Program, until: Until) -> None:
    first, host = windows.open()
    await host.connect(cluster("a", 9))
    (opened,) = program.fleet.opened
    host.show_in_new_window(opened)
    second = next(window for window in windows.windows if window is not first)
    assert isinstance(first.live, Monitor)
    assert second.live is first.live
    second.close()
    await until(lambda: windows.windows == (first,))
    assert first.live is opened.monitor


async def test_cluster_that_is_open_is_shown_instead_of_the_page_of_all_clusters(windows: Windows) -> None:
    window, host = windows.open()
    await host.connect(cluster("a", 9))
    window.show_all_clusters()
    await host.connect(cluster("a", 9))
    assert window.pages.currentWidget() is window.panels


async def test_closing_a_cluster_leads_to_the_next_one_and_the_last_to_the_first_page(
    windows: Windows, program: Program
) -> None:
    window, host = windows.open()
    beside, _host = windows.open()
    for name, port in (("a", 9), ("b", 10), ("c", 11)):
        await host.connect(cluster(name, port))
    a, b, c = program.fleet.opened
    assert beside.live is a.monitor  # it showed nothing, and now the first that there was
    host.show(b)
    await host.close(b)
    assert host.shown is c
    assert window.live is c.monitor
    await host.close(c)
    await host.close(a)
    assert program.fleet.opened == ()
    for one in (window, beside):
        assert one.pages.currentWidget() is one.welcome


async def test_looks_that_are_chosen_in_one_window_hold_for_all(windows: Windows) -> None:
    first, host = windows.open()
    second, _host = windows.open()
    first.commands["theme.light"].trigger()
    second.commands["times.local"].trigger()
    third, _host = windows.open()
    for window in (first, second, third):
        window.commands.look()
        assert window.commands["theme.light"].isChecked()
        assert window.commands["times.local"].isChecked()
        assert window.panels.grab().toImage().pixelColor(0, 0) == LIGHT.background
    assert (host.settings.now.window.theme, host.settings.now.window.times) == ("light", "local")


async def test_only_the_first_windows_layout_is_kept(windows: Windows, settings: QSettings, until: Until) -> None:
    first, second = (windows.open()[0] for _window in range(2))
    second.close()
    await until(lambda: len(windows.windows) == 1)
    assert settings.value("geometry") is None
    first.close()
    assert settings.value("geometry") is not None


async def test_quit_closes_all_windows(windows: Windows) -> None:
    window, _host = windows.open()
    windows.open()
    window.commands["program.quit"].trigger()
    async with asyncio.timeout(60):
        await windows.wait_closed()


async def test_a_window_that_is_closed_before_it_was_shown_never_is(windows: Windows, until: Until) -> None:
    windows.open()
    await until(windows.windows[0].isVisible)
    late, _host = windows.open()
    watch = Shows(late)
    late.close()
    await until(lambda: late not in windows.windows)
    assert not watch.has_seen


async def test_a_window_that_is_closed_leaves_no_widget_timer_task_or_listener(
    windows: Windows, program: Program, until: Until
) -> None:
    first, host = windows.open()
    await host.connect(cluster("a", 9))
    (opened,) = program.fleet.opened
    watched = opened.monitor
    assert isinstance(watched, Monitor)
    await until(lambda: bool(watched.state.observers))  # the session has started its tasks
    listeners, tasks = len(watched._listeners), len(asyncio.all_tasks())
    window, _host = windows.open(opened)
    assert len(watched._listeners) > listeners
    left = [weakref.ref(one) for one in (window, *window.findChildren(QObject))]
    assert any(isinstance(one(), QTimer) for one in left)
    window.close()
    del window, _host

    def are_gone() -> bool:
        gc.collect()
        return all(one() is None for one in left)

    await until(are_gone)
    await until(lambda: len(asyncio.all_tasks()) <= tasks)
    assert len(watched._listeners) == listeners
    assert first.isVisible()


async def test_example_of_the_start_page_plays_and_is_no_recent_recording(
    windows: Windows, settings: QSettings, until: Until
) -> None:
    window, _host = windows.open()
    window.welcome.example.replay.click()
    await until(lambda: isinstance(window.shown, Replay))
    assert isinstance(window.shown, Replay)
    assert window.shown.is_playing
    assert recent_recordings(settings) == ()
