"""*Log files* in the Connect dialog."""

import subprocess
from pathlib import Path

import pytest
from PySide6.QtWidgets import QMenu

from helios_desktop.core.config.choices import LOGS
from helios_desktop.etcd.choices import ETCD
from helios_desktop.etcd.logs import _COMMANDS
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster, FakeHost, show
from tests.support.qt import user
from tests.support.qt.user import opened
from tests.support.systems import posix_shell
from tests.support.waiting import until


@posix_shell
@pytest.mark.parametrize("command", [command for _title, command in _COMMANDS])
def test_command_that_saves_a_log_overwrites_no_file(tmp_path: Path, command: str) -> None:
    for text in ("first", "second"):
        subprocess.run(["bash", "-c", f"sudo() {{ echo {text}; }}; {command}"], cwd=tmp_path, check=False)
    assert [path.read_text("utf-8") for path in tmp_path.glob("cp1.*")] == ["first\n"]


@pytest.mark.slow
async def test_files_are_opened_and_stay_listed_after_a_failure(
    window: MainWindow, host: FakeHost, tmp_path: Path
) -> None:
    paths = [tmp_path / "cp1.log", tmp_path / "notes.txt"]
    host.error = "notes.txt is not an etcd log."
    user.choose(window, "File", "Open log files")
    dialog = await opened(window, ConnectDialog)
    user.click(dialog.accept_button)
    assert dialog.logs.note.text() == "Add at least one file or folder."
    dialog.logs.add([*paths, paths[0]])
    user.click(dialog.accept_button)
    dialog = await opened(window, ConnectDialog)
    assert host.recordings == paths
    assert dialog.logs.note.text() == host.error
    host.error = None
    user.click_row(dialog.logs.list, dialog.logs.list.model().index(1, 0))
    user.click(dialog.logs.remove)
    user.click(dialog.accept_button)
    await until(lambda: host.recordings == [*paths, paths[0]])


async def test_logs_are_opened_without_a_connection_test(window: MainWindow) -> None:
    file_menu = window.menuBar().findChildren(QMenu)[0]
    assert file_menu.actions()[0].text() == "&Connect to a cluster…"
    user.choose(window, "File", "Connect to a cluster")
    dialog = await opened(window, ConnectDialog)
    for choice, button, has_test in ((LOGS, "Open", False), (ETCD, "Connect", True)):
        user.click(dialog.form.choices.buttons[choice])
        assert dialog.accept_button.text() == button
        assert dialog.test.button.isVisible() == has_test
    dialog.reject()


@pytest.mark.slow
async def test_helios_cluster_has_the_logs_only_in_the_palette(window: MainWindow, live: FakeCluster) -> None:
    show(window.view, live.monitor)
    absent = {action.id for action in window.commands if not window.commands[action.id].isVisible()}
    assert absent == {"cluster.logs", "cluster.compare_data", "recording.example"}

    user.press(window, "Ctrl+K")
    user.fill(window.command_controller.palette.field, "Open log files")
    user.press(window, "Return")
    dialog = await opened(window, ConnectDialog)
    assert dialog.has_logs
    dialog.reject()
