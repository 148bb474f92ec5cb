"""After a restart, the app shows the user's cluster, prompts for its password and restores its subscriptions."""

from pathlib import Path

import pytest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.qt.app.session_restore import LastCluster, LastSession, SessionFile
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.qt.app import Start
from tests.support.qt.steps import add_gateway
from tests.support.qt.user import click, fill
from tests.support.spec_server import PASSWORD, USERNAME, spec_server
from tests.support.waiting import until

pytestmark = pytest.mark.slow


async def log_in(window: MainWindow, name: str) -> None:
    await until(lambda: isinstance(QApplication.activeModalWidget(), ConnectDialog))
    dialog = QApplication.activeModalWidget()
    header = window.panels.header
    assert isinstance(dialog, ConnectDialog)
    await until(header.log_in.isVisible)
    assert header.cluster.text() == name
    assert dialog.form.username.text() == USERNAME
    fill(dialog.form.password, PASSWORD)
    click(dialog.accept_button)
    await until(lambda: "node1 is leader" in " ".join(header.headline))


@pytest.mark.parametrize("name", ["prod", ""], ids=["saved", "unsaved"])
async def test_prompts_for_password_and_keeps_subscriptions(
    start: Start, last: SessionFile, tmp_path: Path, name: str
) -> None:
    async with spec_server() as server, spec_server() as other:
        cluster = SavedCluster(id=name, name=name, addresses=(server.url,), username=USERNAME)
        if name:
            SavedClusters(tmp_path).save(cluster)
        name = name or server.url.removeprefix("http://")
        last.write(LastSession((LastCluster(is_shown=True), LastCluster(cluster))))
        async with start() as window:
            await log_in(window, name)
            bar = window.panels.subscriptions
            click(bar.switches[Topic.LATENCY])
        async with start() as window:
            await log_in(window, name)
            bar = window.panels.subscriptions
            assert bar.topics == ALL_TOPICS - {Topic.LATENCY}
            click(bar.switches[Topic.UPTIME])
            await add_gateway(window, other.url)
            await until(lambda: len(window.view.state.observers) == 2 and bar.monitor is not None and bar.isVisible())
            assert bar.topics == ALL_TOPICS - {Topic.LATENCY, Topic.UPTIME}


async def test_every_cluster_that_needs_a_password_is_named(start: Start, last: SessionFile) -> None:
    async with spec_server() as server_a, spec_server() as server_b:
        first, second = (server.url.removeprefix("http://") for server in (server_a, server_b))
        clusters = (
            SavedCluster(id="", name="", addresses=(server.url,), username=USERNAME) for server in (server_a, server_b)
        )
        last.write(LastSession(tuple(map(LastCluster, clusters))))
        async with start() as window:
            banner = window.panels.banner
            await log_in(window, first)
            await until(lambda: banner.text == f"Not monitored until you log in: {second}.")
            click(banner.go_to)
            await log_in(window, second)
            assert "Not monitored" not in banner.text
