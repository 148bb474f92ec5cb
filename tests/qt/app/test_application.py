"""The application's window host: cluster selection, theme and shutdown."""

import asyncio
import os
import re
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp import web
from aiohttp.typedefs import Handler
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication, QLabel, QMessageBox

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.credential_store import CredentialStore
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.config.secrets import WAITING
from helios_desktop.core.monitor.journaling import watch
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.example import write_example
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.qt.app.application import Application
from helios_desktop.qt.connect.config_builder import make_config
from helios_desktop.qt.start_page.rows import recent_recordings
from helios_desktop.qt.style.theme import LIGHT
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.widgets.progress_dialog import ProgressDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.endpoints import CLUSTERS_PATH, RECORDER_HEADER
from helios_system.tasks import in_background
from tests.support.qt.steps import wait_for_selection
from tests.support.qt.user import answer, choose_action, choose_in, click, press, wait_for_child
from tests.support.recorder import running_recorder
from tests.support.spec_server import PASSWORD, USERNAME, spec_server
from tests.support.waiting import until

pytestmark = pytest.mark.slow


def cluster(name: str, port: int) -> ClusterConfig:
    """Return the config of a cluster without a gateway. It is monitored and recorded anyway."""
    return ClusterConfig(name, (parse_address(f"http://127.0.0.1:{port}"),), Credentials("ops", "pw"))


async def test_open_cluster_replaces_all_clusters_page(app: Application, window: MainWindow) -> None:
    await app.connect(cluster("a", 9))
    window.view.navigator.toggle_all_clusters()
    await app.connect(cluster("a", 9))
    assert window.pages.currentWidget() is window.panels


async def test_closing_a_cluster_shows_the_next_one_or_the_start_page(app: Application, window: MainWindow) -> None:
    for name, port in (("a", 9), ("b", 10), ("c", 11)):
        await app.connect(cluster(name, port))
    window.view.navigator.show(app.open_clusters.opened[1])
    for name in "bac":
        assert window.windowTitle() == f"{name} · Helios Desktop"
        press(window, "Ctrl+W")
        sentence = f"{name} was closed, and is no longer monitored."
        await until(lambda sentence=sentence: window.panels.banner.text == sentence)
    assert app.open_clusters.opened == ()
    assert window.pages.currentWidget() is window.start_page


async def test_chosen_theme_and_times_are_applied_and_saved(app: Application, window: MainWindow) -> None:
    choose_action(window.commands["theme.light"])
    choose_action(window.commands["times.local"])
    assert window.commands["theme.light"].isChecked()
    assert window.commands["times.local"].isChecked()
    assert window.panels.grab().toImage().pixelColor(0, 0) == LIGHT.background
    assert app.settings.current.window.theme == "light"
    assert app.settings.current.window.times == "local"


async def test_quit_closes_the_window_and_saves_its_layout(window: MainWindow, settings: QSettings) -> None:
    choose_action(window.commands["program.quit"])
    assert window.isHidden()
    assert settings.value("geometry") is not None


async def test_example_has_summary_and_is_not_in_recents(window: MainWindow, settings: QSettings) -> None:
    window.show()
    click(window.start_page.example)
    await until(lambda: {"disk", "slow"} <= set(re.findall(r"\w+", " ".join(window.panels.header.headline))))
    assert isinstance(window.view.source, Replay)
    assert recent_recordings(settings) == ()


async def test_window_indicates_demo_history_loading(
    app: Application, window: MainWindow, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_run = asyncio.Event()
    run = app.open_clusters._run

    async def run_later(*arguments: Any) -> None:
        await may_run.wait()
        await run(*arguments)

    monkeypatch.setattr(app.open_clusters, "_run", run_later)
    app.demo_options = DemoOptions(nodes=1, seed=1, has_past=True)
    starting = asyncio.ensure_future(app.start_demo())
    window.show()
    await until(lambda: window.start_page.headline[0] == "Starting the demo…")
    assert not window.start_page.demo.isVisible()
    assert window.view.source is None
    may_run.set()
    await starting
    assert window.view.health.headline == "Healthy"
    press(window, "Ctrl+W")
    await until(lambda: window.start_page.headline[0] == "Helios Desktop")


async def test_full_range_is_restored_after_incident(app: Application, window: MainWindow, tmp_path: Path) -> None:
    incident = write_example(tmp_path / "slow.helios")
    window.show()
    await app.open_recording(tmp_path / "slow.helios", window)
    window.view.navigator.open_incident(incident)
    await wait_for_selection(window)
    assert window.view.incident == incident
    await until(lambda: (row := window.panels.timeline.rows.current) is not None and row.incident is not None)
    press(window, "Esc")
    QApplication.sendPostedEvents()
    replay = window.view.source
    scale = window.panels.charts.scale
    assert isinstance(replay, Replay)
    assert window.panels.header.range.text() == "All time"
    assert (scale.since_ns, scale.until_ns) == pytest.approx((replay.first_ns, replay.last_ns), abs=10**6)


async def test_reanalyze_shows_its_progress(
    app: Application, window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shares: list[float] = []
    monkeypatch.setattr(ProgressDialog, "show_progress", lambda _dialog, done: shares.append(done))
    write_example(path := tmp_path / "slow.helios")
    await app.open_recording(path, window, reanalyzes=True)
    assert shares[0] == 0
    assert shares[-1] == 1
    assert isinstance(window.view.source, Replay)


@pytest.mark.parametrize("reanalyzes", [False, True])
async def test_cancelled_opening_is_no_error(
    app: Application, window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reanalyzes: bool
) -> None:
    monkeypatch.setattr(ProgressDialog, "show_progress", lambda dialog, _done: dialog.reject())
    write_example(path := tmp_path / "slow.helios")
    await app.open_recording(path, window, reanalyzes=reanalyzes)
    assert window.view.source is None
    assert window.panels.banner.text == ""


async def test_example_is_a_command_too(window: MainWindow) -> None:
    choose_action(window.commands["recording.example"])
    await until(lambda: window.view.replay is not None and window.panels.charts.range.is_whole)


@pytest.mark.parametrize("later", ["", "The file was saved."])
async def test_banner_names_the_keyring_until_it_responds(app: Application, window: MainWindow, later: str) -> None:
    banner = window.panels.banner
    app.messages.error.emit(WAITING)
    assert banner.text == WAITING
    if later:
        app.messages.error.emit(later)
    app.messages.withdrawn.emit(WAITING)
    assert banner.text == later


async def test_reconnect_replaces_failed_monitor(
    app: Application, window: MainWindow, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(asyncio.get_running_loop(), "call_exception_handler", Mock())
        patch.setattr(Monitor, "run", AsyncMock(side_effect=RuntimeError("a bug")))
        await app.connect(cluster("a", 9))
        await until(lambda: "a bug" in window.panels.banner.text)
    stopped_monitor = window.view.live
    choose_action(window.commands["cluster.reconnect"])
    await until(lambda: window.view.live not in (None, stopped_monitor))
    assert "a bug" not in window.panels.banner.text
    assert [open_cluster.is_dead for open_cluster in app.opened] == [False]


async def test_escape_cancels_loading_file(app: Application, window: MainWindow, tmp_path: Path) -> None:
    write_example(tmp_path / "example.helios")
    opening = asyncio.create_task(app.open_recording(tmp_path / "example.helios", window))
    await asyncio.sleep(0)
    window.view.navigator.go_back()
    await opening
    assert window.view.source is None


@pytest.mark.parametrize("is_saved", [False, True])
async def test_one_login_opens_recorder_clusters(
    app: Application, window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_saved: bool
) -> None:
    banner = window.panels.banner
    names = ["orders", "billing", "search"]
    login = Credentials("admin", "admin123")
    store = CredentialStore(app.secrets)
    async with running_recorder(tmp_path / "recorder", monkeypatch, *names) as recorder:
        saved = SavedCluster(
            id="old" if is_saved else "", name="orders", addresses=(recorder.ports[""].url,), username="admin"
        )
        if is_saved:
            app.saved_clusters.save(saved)
            await store.save(saved, login)
        await app.connect(make_config(saved, login))
        await until(lambda: "other clusters: billing, search." in banner.text)

        menu = banner.open_clusters.menu()
        menu.popup(banner.pos())
        choose_in(menu, "All (2)")
        if is_saved:
            names = ["orders", "orders/billing", "orders/search"]
        await until(
            lambda: [each.shown_config.name for each in app.opened if each.monitor and each.monitor.is_relayed] == names
        )

        assert [await store.load(each) for each in app.saved_clusters.list()] == ([login] * 3 if is_saved else [])
        window.view.navigator.show(app.opened[0])
        await until(banner.isHidden)


async def test_huge_list_of_clusters_is_bounded_and_redacted(app: Application, window: MainWindow) -> None:
    body = {"clusters": [{"name": name} for name in ("first", f"echo {PASSWORD}", *map(str, range(500_000)))]}

    @web.middleware
    async def recorder(request: web.Request, handler: Handler) -> web.StreamResponse:
        return web.json_response(body) if request.path == CLUSTERS_PATH else await handler(request)

    banner = window.panels.banner
    async with spec_server(recorder) as server:
        server.socket_headers[RECORDER_HEADER] = "first"
        await app.connect(ClusterConfig("lab", (parse_address(server.url),), Credentials(USERNAME, PASSWORD)))
        await until(lambda: "other clusters: 0, 1" in banner.text)

        menu = banner.open_clusters.menu()
        menu.popup(banner.pos())
        choose_in(menu, "All (198 listed of 500,001)")
        assert "Open 198 clusters?" in (await wait_for_child(window, QMessageBox)).text()
        answer(window, "Cancel")
        await until(lambda: not window.findChildren(QMessageBox))

        assert len(app.opened) == 1


async def test_locked_history_can_be_opened(app: Application, window: MainWindow) -> None:
    banner = window.panels.banner
    others: list[Monitor] = []
    async with spec_server() as server:
        config = ClusterConfig("a", (parse_address(server.url),), Credentials(USERNAME, PASSWORD))
        async with in_background(watch(config, app.journals, app.now_ns, others.append, print), "other process"):
            await until(lambda: others and others[0].state.members)
            await others[0].flush_recording()

            await app.connect(config)
            await until(lambda: f"PID {os.getpid()}" in banner.text)
            assert "history is not shown" in banner.text

            press(window, "Ctrl+E")
            dialog = await wait_for_child(window, ExportDialog)
            assert any("Earlier rows are missing" in label.text() for label in dialog.findChildren(QLabel))
            dialog.reject()

            click(banner.open_history)
            await until(lambda: window.view.replay is not None and window.view.replay.state.members)


async def test_start_page_marks_a_simulated_history(app: Application, window: MainWindow) -> None:
    async with spec_server() as server:
        for is_simulated in (True, False):
            server.is_simulated = is_simulated
            await app.connect(ClusterConfig("a", (parse_address(server.url),), Credentials(USERNAME, PASSWORD)))
            await until(lambda: window.view.latest.health.leader)
            await app.close(app.opened[0])

    def origins() -> list[str]:
        return [row.accessibleName().split(", ")[1] for row in window.start_page.recordings]

    window.start_page.hide()
    window.start_page.show()  # the journal may have been closed after the page had read it
    await until(lambda: origins() == ["History", "Simulated history"])
